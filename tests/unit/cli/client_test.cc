#include "cli/client/client.h"

#include "fake_server.h"
#include "support/reserved_port.h"

#include <catch2/catch_test_macros.hpp>

#include <fcntl.h>
#include <tuple>
#include <unistd.h>

namespace weir::cli {
namespace {

TEST_CASE("server addresses") {
    const auto is = [](const char* text, const char* want) {
        INFO(text);
        const auto got = parse_server(text);
        REQUIRE(got);
        CHECK(got.value().text() == want);
    };
    is("http://127.0.0.1:8080", "http://127.0.0.1:8080");
    is("127.0.0.1:8080/", "http://127.0.0.1:8080");
    is("http://weir.internal", "http://weir.internal:80");
    is("https://weir.internal/base", "https://weir.internal:443/base");
    is("http://[::1]:8080/base/", "http://[::1]:8080/base");
    for (const char* text : {"", "http://", "https://", "http://a:0", "http://a:b", "http://a/b?c", "http://a b"}) {
        INFO(text);
        CHECK_FALSE(parse_server(text));
    }
}

TEST_CASE("HTTP statuses and codes to exit codes") {
    CHECK(exit_of_http(400, "sql_error") == Exit::failed);
    CHECK(exit_of_http(401, "unauthorised") == Exit::unauthorised);
    CHECK(exit_of_http(404, "not_found") == Exit::not_found);
    CHECK(exit_of_http(409, "already_exists") == Exit::conflict);
    CHECK(exit_of_http(408, "deadline") == Exit::timeout);
    CHECK(exit_of_http(504, "outcome_unknown") == Exit::timeout);
    CHECK(exit_of_http(503, "overloaded") == Exit::failed);
    CHECK(exit_of_http(503, "not_leader") == Exit::conflict);
    CHECK(exit_of_http(503, "disk_full") == Exit::disk);
}

TEST_CASE("problems are read, and other bodies are not weir's") {
    const ServerAddress at{"h", 1, ""};
    const Problem problem = problem_of(at, {404, R"({"code":"not_found","detail":"no stream x","position":7})", -1});
    CHECK(problem.exit == Exit::not_found);
    CHECK(problem.detail == "no stream x");
    CHECK(problem.position == 7);
    CHECK(problem_of(at, {503, R"({"code":"overloaded"})", -1}).detail == "the server answered 503");
    for (const char* body : {"<html>", "", "[]", R"({"detail":"x"})"}) {
        INFO(body);
        CHECK(problem_of(at, {404, body, -1}).detail == "http://h:1 answered 404 and is not weir");
        CHECK(problem_of(at, {404, body, -1}).exit == Exit::failed);  // not "not found"
    }
    CHECK(problem_of(at, {401, "<html>", -1}).exit == Exit::unauthorised);  // a proxy's
    CHECK(problem_of(at, {502, "<html>", -1}).exit == Exit::unreachable);
    CHECK(problem_of(at, {502, "<html>", -1}).detail ==
          "a proxy answers at http://h:1 (502), but the server behind it does not");
    CHECK(problem_of(at, {500, std::string(100'000, '['), -1}).detail.size() < 400);
}

TEST_CASE("a request carries the key and brings the answer back") {
    test::FakeServer server([](const test::FakeRequest& request) {
        test::FakeReply reply;
        reply.status = request.target == "/v1/busy" ? 503 : 200;
        reply.headers = reply.status == 503 ? "Retry-After: 2\r\n" : "";
        reply.body = reply.status == 503 ? R"({"code":"overloaded","detail":"full"})" : "[" + request.body + "]";
        return reply;
    });
    ServerChoice choice = server.choice();
    choice.api_key = "k3y";
    Client client(choice);
    const auto good = client.post("/v1/sql", "text/plain", "SELECT 1");
    REQUIRE(good.ok());
    CHECK(good.answer.body == "[SELECT 1]");
    CHECK(server.seen().front().head.find("Authorization: Bearer k3y\r\n") != std::string::npos);
    const auto busy = client.get("/v1/busy");
    CHECK_FALSE(busy.ok());
    CHECK(busy.answered);
    CHECK(busy.answer.retry_after_s == 2);
    CHECK(busy.problem.code == "overloaded");
}

TEST_CASE("nobody there: exit 3 and the address") {
    const weir::test::ReservedPort port;
    const ServerChoice choice{{"127.0.0.1", port.number(), ""}, ""};
    Client client(choice);
    const auto outcome = client.get("/readyz");
    CHECK_FALSE(outcome.answered);
    CHECK(outcome.problem.exit == Exit::unreachable);
    CHECK(outcome.problem.detail.find(choice.address.text()) != std::string::npos);
}

TEST_CASE("an answer that nobody wants any more is given up") {
    test::FakeServer server([](const test::FakeRequest&) {
        test::FakeReply reply;
        reply.bytes =
            "HTTP/1.1 200 OK\r\nContent-Type: text/csv\r\nContent-Length: 100\r\n\r\nn\n1\n";  // the rest never comes
        return reply;
    });
    int ends[2];
    REQUIRE(::pipe2(ends, O_CLOEXEC) == 0);
    Client client(server.choice());
    client.stop_when_readable(ends[0]);
    std::string came;
    const auto ask = [&] {
        return client.post_streamed("/v1/sql", "{}", "text/csv", [&](std::string_view piece) {
            came += piece;
            return ::write(ends[1], "x", 1) == 1;
        });
    };
    for (int i = 0; i < 2; ++i) {  // the second one before anything comes
        const Client::Outcome outcome = ask();
        CHECK_FALSE(outcome.ok());
        CHECK(outcome.problem.exit == Exit::interrupted);
        CHECK(outcome.problem.detail == "cancelled");
        CHECK(came == "n\n1\n");
    }
    ::close(ends[0]);
    ::close(ends[1]);
}

TEST_CASE("one client reads answers of every framing, and connects again after the server closes") {
    const std::vector<std::pair<std::string, bool>> answers{
        {"HTTP/1.1 200 OK\r\nWeir-Stale-Ms: 1500\r\nContent-Length: 3\r\n\r\n[0]", false},
        {"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\n[\r\n2\r\n1]\r\n0\r\n\r\n", false},
        {"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 3\r\n\r\n[2]", true},
        {"HTTP/1.0 200 OK\r\n\r\n[3]", true},
        {"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\n[4]", false}};
    test::FakeServer server([&](const test::FakeRequest& request) {
        test::FakeReply reply;
        std::tie(reply.bytes, reply.hang_up_after) = answers.at(std::stoul(request.target.substr(1)));
        reply.pieces = 3;
        return reply;
    });
    Client client(server.choice());
    for (std::size_t i = 0; i < answers.size(); ++i) {
        const Client::Outcome outcome = client.get("/" + std::to_string(i));
        INFO(outcome.problem.detail);
        CHECK(outcome.ok());
        CHECK(outcome.answer.body == "[" + std::to_string(i) + "]");
        CHECK(outcome.answer.stale_ms == (i == 0 ? 1500 : -1));
    }
}

}  // namespace
}  // namespace weir::cli
