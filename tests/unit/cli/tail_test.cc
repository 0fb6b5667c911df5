#include "cli/client/tail.h"

#include "capture.h"
#include "fake_server.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <thread>
#include <unistd.h>

namespace weir::cli {
namespace {

constexpr const char* two_events =
    R"({"events":[{"cursor":"0:3:0","partition":1,"offset":7,"append_time":"2025-01-01T00:00:00.000Z","value":{"n":1.50,"n":2}},)"
    R"({"cursor":"0:3:1","partition":0,"offset":2,"append_time":"2025-01-01T00:00:00.001Z","value":{"z":1,"a":9223372036854775808}}],)"
    R"("next":"0:3:2"})";
constexpr const char* no_events = R"({"events":[],"next":"0:3:2"})";

struct RanTail {
    Exit exit;
    std::string out;
    std::vector<test::FakeRequest> seen;
};

RanTail ran_tail(TailOptions options, const test::FakeServer::Handler& handler) {
    test::FakeServer server(handler);
    test::Capture capture;
    Client client(server.choice());
    const Exit exit = run_tail(capture.console, client, options);
    return {exit, capture.out(), server.seen()};
}

test::FakeReply first_then_none(const test::FakeRequest& request) {
    test::FakeReply reply;
    reply.body = request.target.find("0%3A3%3A2") == std::string::npos ? two_events : no_events;
    return reply;
}

TEST_CASE("an event is printed as it was sent") {
    const RanTail r = ran_tail({.streams = {"s"}}, first_then_none);
    CHECK(r.exit == Exit::ok);
    CHECK(r.out == "{\"n\":1.50,\"n\":2}\n{\"z\":1,\"a\":9223372036854775808}\n");
    // The page held less than was wanted, so the end is made sure of.
    REQUIRE(r.seen.size() == 2);
    CHECK(r.seen[0].target == "/v1/streams/s/events?limit=10&last=10");
    CHECK(r.seen[1].target == "/v1/streams/s/events?limit=8&from=0%3A3%3A2");
}

TEST_CASE("pretty, json and csv") {
    CHECK(ran_tail({.streams = {"s"}, .format = TailFormat::csv}, first_then_none).out ==
          "stream,cursor,partition,offset,append_time,value\n"
          "s,0:3:0,1,7,2025-01-01T00:00:00.000Z,\"{\"\"n\"\":1.50,\"\"n\"\":2}\"\n"
          "s,0:3:1,0,2,2025-01-01T00:00:00.001Z,\"{\"\"z\"\":1,\"\"a\"\":9223372036854775808}\"\n");
    CHECK(ran_tail({.streams = {"s"}, .format = TailFormat::pretty}, first_then_none).out ==
          "2025-01-01T00:00:00.000Z  p1:7  {\"n\":1.50,\"n\":2}\n"
          "2025-01-01T00:00:00.001Z  p0:2  {\"z\":1,\"a\":9223372036854775808}\n");
    CHECK(ran_tail({.streams = {"s"}, .format = TailFormat::ndjson}, first_then_none)
              .out.starts_with("{\"stream\":\"s\",\"cursor\":\"0:3:0\",\"partition\":1,\"offset\":7,\"append_time\":"
                               "\"2025-01-01T00:00:"
                               "00.000Z\",\"value\":{\"n\":1.50,\"n\":2}}\n"));
}

TEST_CASE("ndjson is one object a line, also of an event that was sent over several") {
    const auto spread = [](const test::FakeRequest&) {
        test::FakeReply reply;
        reply.body =
            "{\"events\":[{\"cursor\":\"0:3:0\",\"partition\":1,\"offset\":7,\"append_time\":\"t\","
            "\"value\":{\n\"n\":\r\n1}}],\"next\":\"0:3:1\"}";
        return reply;
    };
    const std::string out = ran_tail({.streams = {"s"}, .count = 1, .format = TailFormat::ndjson}, spread).out;
    CHECK(out.ends_with(",\"value\":{ \"n\":  1}}\n"));
    CHECK(std::ranges::count(out, '\n') == 1);
}

TEST_CASE("json is one document: an array of events, or why there are none") {
    const std::string first =
        R"({"stream":"s","cursor":"0:3:0","partition":1,"offset":7,"append_time":"2025-01-01T00:00:00.000Z","value":{"n":1.50,"n":2}})";
    const std::string second =
        R"({"stream":"s","cursor":"0:3:1","partition":0,"offset":2,"append_time":"2025-01-01T00:00:00.001Z","value":{"z":1,"a":9223372036854775808}})";
    const TailOptions options{.streams = {"s"}, .format = TailFormat::json};
    CHECK(ran_tail(options, first_then_none).out == "[" + first + ",\n" + second + "]\n");
    const auto nothing = [](const test::FakeRequest&) {
        test::FakeReply reply;
        reply.body = no_events;
        return reply;
    };
    CHECK(ran_tail(options, nothing).out == "[]\n");
    const std::string error = R"({"error":{"code":"bad_request","status":400,"detail":"no"}})";
    const auto refuse = [](const test::FakeRequest&) {
        test::FakeReply reply;
        reply.status = 400;
        reply.body = R"({"status":400,"code":"bad_request","detail":"no"})";
        return reply;
    };
    CHECK(ran_tail(options, refuse).out == error + "\n");
    // In the place of the next event, where some were printed.
    const RanTail half = ran_tail(options, [&](const test::FakeRequest& request) {
        return request.target.find("0%3A3%3A2") == std::string::npos ? first_then_none(request) : refuse(request);
    });
    CHECK(half.exit == Exit::failed);
    CHECK(half.out == "[" + first + ",\n" + second + ",\n" + error + "]\n");
}

TEST_CASE("the last events of an expression are looked for further and further back") {
    int asked = 0;
    const auto answer = [&](const test::FakeRequest& request) {
        test::FakeReply reply;
        const bool is_old = ++asked >= 3;
        reply.body = is_old ? two_events : no_events;
        reply.body.insert(reply.body.size() - 1, ",\"at_end\":true");
        CHECK(request.target.find("&where=n%20%3E%201") != std::string::npos);
        return reply;
    };
    const RanTail one = ran_tail({.streams = {"s"}, .count = 1, .where = "n > 1"}, answer);
    CHECK(one.exit == Exit::ok);
    CHECK(one.out == "{\"z\":1,\"a\":9223372036854775808}\n");
    CHECK(one.seen.size() == 3);
    asked = 0;
    const RanTail three = ran_tail({.streams = {"s"}, .count = 3, .where = "n > 1"}, answer);
    CHECK(three.out == "{\"n\":1.50,\"n\":2}\n{\"z\":1,\"a\":9223372036854775808}\n");
    CHECK(three.seen.back().target.find("from=beginning") != std::string::npos);
    CHECK(three.seen.size() < 10);
}

TEST_CASE("from the beginning it goes page by page to the end") {
    const RanTail r = ran_tail({.streams = {"s"}, .from = "beginning"}, first_then_none);
    CHECK(r.exit == Exit::ok);
    REQUIRE(r.seen.size() == 2);
    CHECK(r.seen[0].target == "/v1/streams/s/events?limit=1000&from=beginning");
    CHECK(r.seen[1].target == "/v1/streams/s/events?limit=1000&from=0%3A3%3A2");
}

TEST_CASE("-n bounds, also to nothing") {
    const RanTail r = ran_tail({.streams = {"s"}, .from = "beginning", .count = 2}, first_then_none);
    CHECK(r.seen.size() == 1);
    CHECK(r.seen[0].target == "/v1/streams/s/events?limit=2&from=beginning");
    CHECK(ran_tail({.streams = {"s"}, .count = 0}, first_then_none).seen.empty());
}

// A page with the last two events, then a stream of what comes; each connection of it ends behind its reply.
test::FakeReply streaming(const test::FakeRequest& request, const std::string& events) {
    test::FakeReply reply;
    reply.body = two_events;
    if (request.target.find("/tail?") == std::string::npos) return reply;
    reply.headers = "Content-Type: text/event-stream\r\n";
    reply.body = events;
    reply.hang_up_after = true;
    return reply;
}

std::string stream_event(int n) {
    const std::string next = "0:4:" + std::to_string(n + 1);
    return "id: " + next + "\ndata: {\"cursor\":\"0:4:" + std::to_string(n) +
           "\",\"partition\":0,\"offset\":1,\"append_time\":\"x\",\"value\":{\"n\":" + std::to_string(n) + "}}\n\n";
}

TEST_CASE("following goes on where a lost connection ended, until it is stopped") {
    int stop[2];
    REQUIRE(pipe(stop) == 0);
    int asked = 0;
    const RanTail r =
        ran_tail({.streams = {"s"}, .follow = true, .stop_fd = stop[0]}, [&](const test::FakeRequest& request) {
            ++asked;
            if (asked == 3) return streaming(request, "event: live\ndata: {}\n\n" + stream_event(1) + stream_event(2));
            if (asked == 4) CHECK(write(stop[1], "x", 1) == 1);
            return streaming(request, asked == 2 ? ":\nid: 0:4:0\n\n" + stream_event(0) + "data: {\"half" : "");
        });
    CHECK(r.exit == Exit::ok);
    CHECK(r.out == "{\"n\":1.50,\"n\":2}\n{\"z\":1,\"a\":9223372036854775808}\n{\"n\":0}\n{\"n\":1}\n{\"n\":2}\n");
    REQUIRE(r.seen.size() == 4);
    CHECK(r.seen[0].target == "/v1/streams/s/events?limit=10&last=10");
    CHECK(r.seen[1].target == "/v1/streams/s/tail?from=0%3A3%3A2");
    CHECK(r.seen[1].head.find("Last-Event-ID") == std::string::npos);
    CHECK(r.seen[2].head.find("Last-Event-ID: 0:4:1\r\n") != std::string::npos);
    CHECK(r.seen[3].head.find("Last-Event-ID: 0:4:3\r\n") != std::string::npos);
    close(stop[0]);
    close(stop[1]);
}

TEST_CASE("following outlives a node that is away behind a proxy") {
    int asked = 0;
    const RanTail r =
        ran_tail({.streams = {"s"}, .from = "end", .count = 2, .follow = true}, [&](const test::FakeRequest& request) {
            test::FakeReply reply = streaming(request, stream_event(++asked));
            if (asked != 2) return reply;
            reply.status = 502;
            reply.headers = "Content-Type: text/html\r\n";
            reply.body = "<html><h1>Bad Gateway</h1></html>";
            return reply;
        });
    CHECK(r.exit == Exit::ok);
    CHECK(r.out == "{\"n\":1}\n{\"n\":3}\n");
}

TEST_CASE("following from a place, with a bound and an expression, asks for nothing but the stream") {
    const auto handler = [](const test::FakeRequest& request) {
        return streaming(request, stream_event(0) + stream_event(1) + stream_event(2));
    };
    RanTail r =
        ran_tail({.streams = {"s"}, .from = "beginning", .count = 2, .follow = true, .where = "n > 0"}, handler);
    CHECK(r.exit == Exit::ok);
    CHECK(r.out == "{\"n\":0}\n{\"n\":1}\n");
    REQUIRE(r.seen.size() == 1);
    CHECK(r.seen[0].target == "/v1/streams/s/tail?from=beginning&where=n%20%3E%200");
    r = ran_tail({.streams = {"s"}, .from = "0:1:0", .count = 0, .follow = true}, handler);
    CHECK(r.seen.empty());
    r = ran_tail({.streams = {"s"}, .from = "beginning", .where = "n > 0"}, [](const test::FakeRequest& request) {
        test::FakeReply reply;
        const bool first = request.target.find("from=beginning") != std::string::npos;
        reply.body =
            first ? R"({"events":[],"next":"0:9:0","at_end":false})" : R"({"events":[],"next":"0:10:0","at_end":true})";
        return reply;
    });
    REQUIRE(r.seen.size() == 2);  // an empty page is not the end
    CHECK(r.seen[1].target == "/v1/streams/s/events?limit=1000&from=0%3A9%3A0&where=n%20%3E%200");
}

TEST_CASE("what a followed stream says beside events is told; its end by the server is an error, its stop is not") {
    int asked = 0;
    test::FakeServer server([&](const test::FakeRequest& request) {
        ++asked;
        if (asked == 1)
            return streaming(request, "event: end\ndata: {\"code\":\"shutting_down\",\"detail\":\"x\"}\n\n");
        return streaming(request,
                         "event: skipped\ndata: {\"events\":3,\"reason\":\"retention\"}\n\n"
                         "event: skipped\ndata: {\"events\":null,\"reason\":\"retention\"}\n\n"
                         "event: end\ndata: {\"code\":\"not_found\",\"detail\":\"the stream s was dropped\"}\n\n");
    });
    Client client(server.choice());
    test::Capture capture;
    CHECK(run_tail(capture.console, client, {.streams = {"s"}, .from = "end", .follow = true}) == Exit::not_found);
    CHECK(asked == 2);
    CHECK(capture.err() ==
          "weir: 3 events after this position were removed by retention before they could be read\n"
          "weir: events after this position were removed by retention before they could be read\n"
          "error: the stream s was dropped\n");
}

TEST_CASE("following ends when the reader of the output has gone, also without another event") {
    int out[2];
    REQUIRE(pipe(out) == 0);
    // The stream stays open and says nothing.
    int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t length = sizeof address;
    REQUIRE(bind(listener, reinterpret_cast<sockaddr*>(&address), length) == 0);
    REQUIRE(listen(listener, 1) == 0);
    getsockname(listener, reinterpret_cast<sockaddr*>(&address), &length);
    const std::string reply = "HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\n\r\n" + stream_event(0);
    ssize_t sent = 0, printed = 0;  // checked after the joins: Catch2's assertions are not thread-safe
    std::thread server([&] {
        const int fd = accept(listener, nullptr, nullptr);
        sent = send(fd, reply.data(), reply.size(), MSG_NOSIGNAL);
        char byte = 0;
        while (recv(fd, &byte, 1, 0) > 0) {
        }
        close(fd);
    });
    test::Capture capture;
    Console console = capture.console;
    console.out = fdopen(out[1], "w");
    Client client({{"127.0.0.1", ntohs(address.sin_port), ""}, ""});
    std::thread reader([&] {
        char byte = 0;
        printed = read(out[0], &byte, 1);
        close(out[0]);
    });
    CHECK(run_tail(console, client, {.streams = {"s"}, .from = "end", .follow = true}) == Exit::ok);
    reader.join();
    server.join();
    CHECK(sent == static_cast<ssize_t>(reply.size()));
    CHECK(printed == 1);
    close(listener);
    fclose(console.out);
}

// Events of several streams, whose places are interleaved.
test::FakeReply of_stream(const test::FakeRequest& request) {
    const bool is_a = request.target.find("/streams/a/") != std::string::npos;
    const auto event = [](int index) {
        return "{\"cursor\":\"0:" + std::to_string(index) +
               ":0\",\"partition\":0,\"offset\":0,\"append_time\":\"t\",\"value\":" + std::to_string(index) + "}";
    };
    test::FakeReply reply;
    if (request.target.find("/tail?") != std::string::npos) {
        reply.headers = "Content-Type: text/event-stream\r\n";
        const std::string end = "event: end\ndata: {\"code\":\"not_found\",\"detail\":\"a was dropped\"}\n\n";
        reply.body = "id: 0:20:0\ndata: " + event(is_a ? 20 : 21) + "\n\n" + (is_a ? end : "");
        return reply;
    }
    const bool is_first = request.target.find("from=0%3A10") == std::string::npos;
    const int at = is_a ? 9 : 7;  // by number, not by text: 9 is before 10
    reply.body = is_first ? "{\"events\":[" + event(at) + "," + event(at + (is_a ? 1 : 4)) + "],\"next\":\"0:10:0\"}"
                          : R"({"events":[],"next":"0:10:0"})";
    return reply;
}

TEST_CASE("several streams are printed in the order in which their events were stored") {
    RanTail r = ran_tail({.streams = {"a", "bcd"}, .from = "beginning"}, of_stream);
    CHECK(r.exit == Exit::ok);
    CHECK(r.out == "7\n9\n10\n11\n");
    r = ran_tail({.streams = {"a", "bcd"}, .from = "beginning", .count = 1, .format = TailFormat::pretty}, of_stream);
    CHECK(r.seen.size() == 2);  // of each
    r = ran_tail({.streams = {"a", "bcd"}, .format = TailFormat::pretty}, of_stream);
    CHECK(r.out.starts_with("t  bcd  p0:0  7\nt  a    p0:0  9\n"));
}

TEST_CASE("a name that is wrong is told before anything of the others is printed") {
    const RanTail r = ran_tail({.streams = {"a", "typo"}, .from = "beginning"}, [](const test::FakeRequest& request) {
        test::FakeReply reply = of_stream(request);
        if (request.target.find("/streams/typo/") == std::string::npos) return reply;
        reply.status = 404;
        reply.body = R"({"code":"not_found","detail":"there is no stream typo"})";
        return reply;
    });
    CHECK(r.exit == Exit::not_found);
    CHECK(r.out.empty());
}

TEST_CASE("a stream that is dropped ends its part of a tail; the others go on") {
    const RanTail r = ran_tail({.streams = {"a", "b"}, .from = "end", .count = 1, .follow = true}, of_stream);
    CHECK(r.exit == Exit::ok);  // each had its one
    const RanTail all = ran_tail({.streams = {"a", "b"}, .from = "end", .count = 2, .follow = true},
                                 [n = 0](const test::FakeRequest& request) mutable {
                                     // b comes back once, with its second.
                                     test::FakeReply reply = of_stream(request);
                                     reply.hang_up_after =
                                         request.target.find("/streams/b/") != std::string::npos && n++ == 0;
                                     return reply;
                                 });
    CHECK(all.exit == Exit::not_found);
    CHECK(std::ranges::count(all.out, '\n') == 3);
}

TEST_CASE("no such stream") {
    const RanTail r = ran_tail({.streams = {"s"}}, [](const test::FakeRequest&) {
        test::FakeReply reply;
        reply.status = 404;
        reply.body = R"({"code":"not_found","detail":"no stream s"})";
        return reply;
    });
    CHECK(r.exit == Exit::not_found);
}

TEST_CASE("a view is told from a stream that is not there") {
    test::FakeServer server([](const test::FakeRequest& request) {
        test::FakeReply reply;
        if (request.target == "/v1/sql") {
            reply.body = R"({"columns":[{"name":"name"},{"name":"state"}],"rows":[["s_1h","live"]]})";
        } else {
            reply.status = 404;
            reply.body = R"({"code":"not_found","detail":"there is no such stream"})";
        }
        return reply;
    });
    Client client(server.choice());
    const auto said = [&](const char* name) {
        test::Capture capture;
        CHECK(run_tail(capture.console, client, {.streams = {name}}) == Exit::not_found);
        return capture.err();
    };
    CHECK(said("s_1h") ==
          "error: s_1h is a view, not a stream: it has rows instead of events\n"
          "  try: weir sql 'SELECT * FROM s_1h'\n");
    CHECK(said("s_2h") == "error: there is no such stream\n");
}

TEST_CASE("what --from may say") {
    for (const char* text : {"beginning", "end", "0:1:2", "2025-01-01", "2025-01-01T00:00:00Z", "5m", "-5m", "7d"}) {
        INFO(text);
        CHECK(is_from(text));
    }
    for (const char* text :
         {"", "garbage", "-", "begin", "0:1", "0:1:", "0:1:2:3", "0:x:2", "5", "5 parsecs", "2025-13-01"}) {
        INFO(text);
        CHECK_FALSE(is_from(text));
    }
}

TEST_CASE("pages with the value as text, and answers that are no pages") {
    const auto page = parse_tail_page(R"({"events":[{"value":"{\"a\":\"\\u0041\"}"}],"next":"x"})");
    REQUIRE(page);
    CHECK(page.value().events[0].value == R"({"a":"\u0041"})");
    CHECK(page.value().events[0].offset == -1);
    for (const char* body : {"", "[]", "{}", R"({"events":1})", R"({"events":[1]})", R"({"events":[{"value":)"}) {
        INFO(body);
        CHECK_FALSE(parse_tail_page(body));
    }
}

TEST_CASE("ages become times") {
    CHECK(resolve_from("5m", 600'000) == "1970-01-01T00:05:00.000Z");
    CHECK(resolve_from("-5m", 600'000) == "1970-01-01T00:05:00.000Z");
    CHECK(resolve_from("beginning", 0) == "beginning");
    CHECK(resolve_from("0:1:2", 0) == "0:1:2");
    CHECK(resolve_from("2025-01-01T00:00:00Z", 0) == "2025-01-01T00:00:00Z");
}

}  // namespace
}  // namespace weir::cli
