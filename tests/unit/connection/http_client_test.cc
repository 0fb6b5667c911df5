// The client, which is libcurl, against another implementation: a cpp-httplib server on a free loopback port.
#include "connection/http_client.h"

#include "support/gate.h"
#include "support/ok.h"
#include "support/reserved_port.h"

#include <catch2/catch_test_macros.hpp>
#include <httplib.h>

#include <cstddef>
#include <future>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

namespace weir::connection {
namespace {

using test::ok;

// Records each request, and answers it with `answer`. Declare it before its client, which must disconnect first.
class WebServer {
  public:
    explicit WebServer(httplib::Server::Handler answer) : answer_(std::move(answer)) {
        const httplib::Server::Handler handle = [this](const httplib::Request& request, httplib::Response& response) {
            {
                const std::lock_guard lock(mutex_);
                requests_.push_back(request);
            }
            answer_(request, response);
        };
        server_.Get(".*", handle).Post(".*", handle).Put(".*", handle).Delete(".*", handle);
        server_.set_expect_100_continue_handler([](const httplib::Request& request, httplib::Response& response) {
            if (request.path != "/forbidden") return 100;
            response.set_content("no right", "text/plain");
            response.set_header("Content-Length", "8");  // cpp-httplib does not add it here
            return response.status = 403;
        });
        // Only the client closes a connection, however slow the machine is.
        server_.set_keep_alive_max_count(1'000).set_keep_alive_timeout(600).set_read_timeout(600);
        server_.new_task_queue = [this] {
            running_.set_value();  // stop() has no effect before this
            return new httplib::ThreadPool(2);
        };
        port_ = server_.bind_to_any_port("127.0.0.1");
        REQUIRE(port_ > 0);
        const std::future<void> running = running_.get_future();
        thread_ = std::thread([this] { server_.listen_after_bind(); });
        running.wait();
    }
    WebServer(const WebServer&) = delete;
    WebServer& operator=(const WebServer&) = delete;
    ~WebServer() {
        server_.stop();
        thread_.join();
    }

    std::string address() const { return "127.0.0.1:" + std::to_string(port_); }
    std::string origin() const { return "http://" + address(); }
    std::vector<httplib::Request> requests() {
        const std::lock_guard lock(mutex_);
        return requests_;
    }

  private:
    const httplib::Server::Handler answer_;
    httplib::Server server_;
    int port_ = 0;
    std::promise<void> running_;
    std::mutex mutex_;
    std::vector<httplib::Request> requests_;
    std::thread thread_;
};

// Answers with the request's body, and with the status and the Retry-After that its query names.
void echo(const httplib::Request& request, httplib::Response& response) {
    response.status = request.has_param("status") ? std::stoi(request.get_param_value("status")) : 200;
    if (request.has_param("pause")) response.set_header("Retry-After", request.get_param_value("pause"));
    response.set_header("X-Method", request.method);
    response.set_content(request.body, "application/octet-stream");
}

std::string error_of(const Result<HttpResponse>& outcome) {
    return outcome ? "status " + std::to_string(outcome.value().status) : outcome.error().detail;
}

// Options that repeat a request twice, without waiting.
HttpOptions noting(std::vector<Retry>& retries) {
    return {.on_retry = [&retries](const Retry& retry) {
        retries.push_back(retry);
        return retries.size() < 3;
    }};
}

TEST_CASE("http client: each method arrives with its target and body, over one connection") {
    WebServer server(echo);
    HttpClient client(server.origin(), "");
    const std::string target = "/a/../b//c%2Fd?x=%20&y", bytes("a\0\xff\r\n", 5);
    const std::vector<std::pair<std::string, std::string>> sent{{"POST", bytes}, {"GET", ""},  {"PUT", bytes},
                                                                {"DELETE", ""},  {"POST", ""}, {"DELETE", bytes}};
    for (const auto& [method, body] : sent) {
        CAPTURE(method, body.size());
        const HttpResponse response = ok(client.send({method, target, {}, body}));
        CHECK(response.status == 200);
        CHECK(response.body == body);
        CHECK(response.headers.at("x-method") == method);
        CHECK(client.has_connected());
    }
    const std::vector<httplib::Request> requests = server.requests();
    REQUIRE(requests.size() == sent.size());
    for (const httplib::Request& request : requests) {
        CHECK(request.target == target);
        CHECK(request.remote_port == requests[0].remote_port);
    }
    CHECK_FALSE(requests[1].has_header("Content-Length"));
    CHECK(requests[4].get_header_value("Content-Length") == "0");
}

TEST_CASE("http client: a request has only its own headers") {
    WebServer server(echo);
    HttpClient client(server.origin(), "");
    ok(client.send({"POST", "/", {{"Authorization", "Bearer a b"}, {"Content-Type", "application/json"}}, "{}"}));
    ok(client.send({"POST", "/", {}, "{}"}));
    const std::vector<httplib::Request> requests = server.requests();
    REQUIRE(requests.size() == 2);
    CHECK(requests[0].get_header_value("Authorization") == "Bearer a b");
    CHECK(requests[0].get_header_value("Content-Type") == "application/json");
    CHECK(requests[0].get_header_value("Host") == server.address());
    CHECK(requests[0].get_header_value("User-Agent") == "Weirhouse/" WEIR_VERSION);
    CHECK_FALSE(requests[1].has_header("Authorization"));
    CHECK_FALSE(requests[1].has_header("Content-Type"));
}

TEST_CASE("http client: a line break in a header or a target is not sent") {
    WebServer server(echo);
    HttpClient client(server.origin(), "");
    CHECK(error_of(client.send({"GET", "/", {{"X-A", "1\r\nX-B: 2"}}})) == "the header X-A has a line break");
    for (const char* target : {"", "a", "/a b", "/a\r\nX-B: 2"})
        CHECK(error_of(client.send({"GET", target})).starts_with("the path of a request must begin with a slash"));
    CHECK_FALSE(client.has_connected());
    CHECK(server.requests().empty());
}

TEST_CASE("http client: a long response is cut, unless it is a success for on_body") {
    WebServer server(echo);
    HttpClient client(server.origin(), "");
    std::string body, streamed;
    for (int n = 0; n < 50'000; ++n)
        body += std::to_string(n);
    const std::string head = body.substr(0, HttpResponse::body_bytes_max);
    CHECK(ok(client.send({"POST", "/", {}, body})).body == head);

    const auto append = [&streamed](std::string_view piece) {
        streamed += piece;
        return Status();
    };
    CHECK(ok(client.send({"POST", "/?status=404", {}, body, append})).body == head);
    CHECK(streamed.empty());
    CHECK(ok(client.send({"POST", "/", {}, body, append})).body.empty());
    CHECK((streamed == body));

    const auto refuse = [](std::string_view) { return Status(Error{Errc::too_large, "no room"}); };
    CHECK(error_of(client.send({"POST", "/", {}, body, refuse})) == "no room");
    CHECK(ok(client.send({"POST", "/", {}, "next"})).body == "next");
}

TEST_CASE("http client: a large body waits for 100 Continue only if the request says so") {
    WebServer server(echo);
    HttpClient client(server.origin(), "");
    HttpRequest upload{"PUT", "/", {}, std::string(std::size_t{2} << 20, 'x')};
    CHECK(ok(client.send(upload)).status == 200);
    upload.expects_continue = true;
    CHECK(ok(client.send(upload)).status == 200);
    upload.target = "/forbidden";
    const HttpResponse refusal = ok(client.send(upload));
    CHECK(refusal.status == 403);
    CHECK(refusal.body == "no right");
    const std::vector<httplib::Request> requests = server.requests();
    REQUIRE(requests.size() == 2);
    CHECK_FALSE(requests[0].has_header("Expect"));
    CHECK(requests[1].get_header_value("Expect") == "100-continue");
    CHECK(requests[1].body.size() == upload.body.size());
}

TEST_CASE("http client: no redirect is followed") {
    WebServer elsewhere(echo);
    WebServer server([&elsewhere](const httplib::Request& request, httplib::Response& response) {
        response.set_redirect(elsewhere.origin(), std::stoi(request.get_param_value("status")));
    });
    HttpClient client(server.origin(), "");
    for (const int status : {301, 302, 303, 307, 308}) {
        const HttpResponse response = ok(client.send({"GET", "/?status=" + std::to_string(status)}));
        CHECK(response.status == status);
        CHECK(response.headers.at("location") == elsewhere.origin());
    }
    CHECK(elsewhere.requests().empty());
}

TEST_CASE("http client: only a passing error is repeated, and only with on_retry") {
    WebServer server(echo);
    std::vector<Retry> retries;
    HttpClient client(server.origin(), "", noting(retries)), plain(server.origin(), "");
    const auto attempts = [&](HttpClient& sender, const HttpRequest& request) {
        retries.clear();
        const std::size_t before = server.requests().size();
        ok(sender.send(request));
        return server.requests().size() - before;
    };
    CHECK(attempts(plain, {"GET", "/?status=503"}) == 1);
    for (const std::string status : {"200", "400", "403", "404", "409", "501"})
        CHECK(attempts(client, {"GET", "/?status=" + status}) == 1);
    for (const std::string status : {"408", "429", "500", "502", "503", "504"}) {
        REQUIRE(attempts(client, {"GET", "/?status=" + status}) == 3);
        CHECK(retries[0].why == server.origin() + " answered " + status);
        CHECK(retries[0].pause_ms < retries[1].pause_ms);
        CHECK(retries[1].pause_ms < retries[2].pause_ms);
    }

    const auto meaning = [](Errc code) { return [code](const HttpResponse&) { return Error{code, "explained"}; }; };
    CHECK(attempts(client, {.method = "GET", .target = "/?status=503", .explain = meaning(Errc::already_exists)}) == 1);
    REQUIRE(attempts(client, {.method = "GET", .target = "/?status=400", .explain = meaning(Errc::overloaded)}) == 3);
    CHECK(retries[0].why == "explained");

    // After a long pause, the caller must read its rows again.
    CHECK(attempts(client, {"GET", "/?status=403&pause=60"}) == 1);
    REQUIRE(retries.size() == 1);
    CHECK(retries[0].is_asked);
    CHECK(retries[0].pause_ms == 60'000);
}

TEST_CASE("http client: each attempt is signed anew") {
    WebServer server(echo);
    std::vector<Retry> retries;
    HttpClient client(server.origin(), "", noting(retries));
    int signatures = 0;
    const auto sign = [&signatures](HttpHeaders& headers) {
        if (signatures == 2) return Status(Error{Errc::forbidden, "the key has expired"});
        headers["X-Signature"] += std::to_string(++signatures);
        return Status();
    };
    CHECK(error_of(client.send({.method = "GET", .target = "/?status=503", .on_attempt = sign})) ==
          "the key has expired");
    const std::vector<httplib::Request> requests = server.requests();
    REQUIRE(requests.size() == 2);
    CHECK(requests[0].get_header_value("X-Signature") == "1");
    CHECK(requests[1].get_header_value("X-Signature") == "2");
}

TEST_CASE("http client: a response that breaks off is an error") {
    WebServer server([](const httplib::Request&, httplib::Response& response) {
        response.set_content_provider(8, "text/plain", [](std::size_t offset, std::size_t, httplib::DataSink& sink) {
            return offset == 0 && sink.write("half", 4);
        });
    });
    std::vector<Retry> retries;
    HttpClient client(server.origin(), "", noting(retries));
    std::string streamed;
    const auto append = [&streamed](std::string_view piece) {
        streamed += piece;
        return Status();
    };
    CHECK(error_of(client.send({"GET", "/", {}, "", append})).starts_with(server.origin() + " closed the connection"));
    CHECK(streamed == "half");
    CHECK(retries.empty());  // on_body would get those bytes twice
    CHECK_FALSE(client.send({"GET", "/"}));
    CHECK(retries.size() == 3);
}

TEST_CASE("http client: a silent server ends a request by its timeout, or by cancel()") {
    test::Gate gate;
    gate.close();
    WebServer server([&gate](const httplib::Request&, httplib::Response&) { gate.pass(); });
    SECTION("timeout") {
        HttpClient client(server.origin(), "", {.transfer_s = 1});
        CHECK(error_of(client.send({"GET", "/"})) ==
              server.origin() + " closed the connection, or did not answer within 1 s");
        CHECK(client.has_connected());
    }
    SECTION("cancel") {
        HttpClient client(server.origin(), "", {.transfer_s = 3'600});
        std::thread canceller([&] {
            gate.wait_for_somebody();
            client.cancel();
        });
        const std::string cancelled = "the request to " + server.origin() + " was cancelled";
        CHECK(error_of(client.send({"GET", "/"})) == cancelled);
        canceller.join();
        CHECK(error_of(client.send({"GET", "/"})) == cancelled);
        CHECK(server.requests().size() == 1);
    }
    gate.open();
}

TEST_CASE("http client: a closed port cannot have seen the request") {
    const test::ReservedPort port;
    const std::string origin = "http://127.0.0.1:" + std::to_string(port.number());
    std::vector<Retry> retries;
    HttpClient client(origin, "", noting(retries));
    CHECK(error_of(client.send({"POST", "/", {}, "a"})) == "cannot connect to " + origin);
    CHECK_FALSE(client.has_connected());
    CHECK(retries.size() == 3);
}

TEST_CASE("http client: a connection from a request reaches only an allowed address") {
    WebServer server(echo);
    HttpClient refused(server.origin(), "", {.outbound = Outbound{}});
    CHECK_FALSE(refused.send({"GET", "/"}));
    CHECK(server.requests().empty());
    Outbound outbound;
    outbound.allow.push_back(server.address());
    HttpClient allowed(server.origin(), "", {.outbound = outbound});
    CHECK(ok(allowed.send({"GET", "/"})).status == 200);
}

}  // namespace
}  // namespace weir::connection
