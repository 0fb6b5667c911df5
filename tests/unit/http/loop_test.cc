// Limits and deadlines of the loop, with a clock that the test turns. The loop looks at it twice a second.
#include "base/limits.h"
#include "fakes.h"
#include "http/detail/body_pace.h"
#include "os/process.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>

using namespace weir;
using namespace weir::http::test;
using weir::http::Server;
using weir::http::ServerOptions;

namespace {

// The loop accepts a new connection in one turn and reads it in a later one, so it has read what was sent before.
void wait_until_read(const Door& door) {
    REQUIRE(door.ask(request("GET", "/livez")).status == 200);
}

}  // namespace

TEST_CASE("A head has 10 seconds, an idle connection 75") {
    Door door;
    Client slow = door.client();
    Client idle = door.client();
    CHECK(idle.ask(request("GET", "/livez")).status == 200);
    slow.send("GET / HTTP/1.1\r\nHo");
    CHECK_FALSE(slow.heard(1000));  // at 0 s
    wait_until_read(door);
    door.clock.advance_s(11);
    const Response late = slow.receive();
    CHECK(late.status == 408);
    CHECK(has(late.body, "\"retryable\":true"));
    CHECK(slow.closed());
    CHECK(idle.ask(request("GET", "/livez")).status == 200);
    REQUIRE(door.turn_until_heard(idle, 40));
    CHECK(idle.closed());
}

TEST_CASE("An empty line behind a body begins no request") {
    Door door;
    Client idle = door.client(), half = door.client();
    CHECK(idle.ask(post("clicks", "{}") + "\r\n").status == 200);
    CHECK(half.ask(post("clicks", "{}") + "\r").status == 200);
    door.clock.advance_s(60);
    CHECK_FALSE(idle.heard(1000));  // no 408
    CHECK(idle.ask(request("GET", "/livez")).status == 200);
    CHECK(half.ask("\n" + request("GET", "/livez")).status == 200);
    CHECK(idle.ask(post("clicks", "{}") + "\r\n").status == 200);
    std::thread stopper([&] { door.server->stop(20'000); });
    CHECK(idle.closed());  // at once: nothing is under way
    stopper.join();
}

TEST_CASE("A body must move 1 KiB a second") {
    Door door;
    Client client = door.client();
    client.send(
        "POST /v1/streams/clicks/events HTTP/1.1\r\nHost: localhost\r\nExpect: 100-continue\r\nContent-Length: "
        "40000\r\n\r\n");
    CHECK(client.receive().status == 100);
    client.send(std::string(20'000, ' '));
    wait_until_read(door);
    door.clock.advance_s(11);
    CHECK_FALSE(client.heard(1000));  // fast enough so far: another window
    client.send(std::string(100, ' '));
    REQUIRE(door.turn_until_heard(client, 6));
    CHECK(client.receive().status == 408);
    CHECK(client.closed());
    CHECK(door.catalog.shard.bodies.empty());
}

TEST_CASE("An answer that nobody reads ends after 30 seconds") {
    Door door;
    std::atomic<bool> cancelled{false};
    door.pool.script([&](const query::QueryRequest&, query::ResultSink& sink) -> Result<query::QuerySummary> {
        sink.columns({{"s", "TEXT"}});
        const std::string row(10'000, 'x');
        while (sink.row({store::Value::of(std::string_view(row))})) {
        }
        cancelled = true;
        return Error{Errc::cancelled, "the client went away"};
    });
    Client client = door.client(4096);
    client.send(request("POST", "/v1/sql?format=ndjson&timeout_ms=3600000", "", "SELECT 1"));
    REQUIRE(client.heard(20'000));
    for (int i = 0; i < 100 && !cancelled; ++i) {
        door.clock.advance_s(20);
        const Client other = door.client();  // hears nothing: paces the turning of the clock
        CHECK_FALSE(other.heard(100));
    }
    CHECK(cancelled);
    CHECK(has(door.ask(request("GET", "/metrics")).body, "weir_http_refused_total{reason=\"write_time\"} 1"));
}

namespace {

// Every query has one row, larger than what sockets take for a client that does not read.
void answers_large(Door& door) {
    door.pool.script([](const query::QueryRequest&, query::ResultSink& sink) -> Result<query::QuerySummary> {
        const std::string text(8'000'000, 'x');
        sink.columns({{"s", "TEXT"}});
        sink.row({store::Value::of(std::string_view(text))});
        return query::QuerySummary{LogIndex(1), false, 0};
    });
}

const std::string ask_large = request("POST", "/v1/sql?timeout_ms=3600000", "", "SELECT 1");

// A server with little room for answers, and a client that does not read its large one.
struct Unread {
    static ServerOptions little_room() {
        ServerOptions options;
        options.memory.answer_bytes_max = 4 << 20;
        return options;
    }
    explicit Unread(const ServerOptions& options = little_room()) : door(options) {
        answers_large(door);
        reader.send(ask_large);
        REQUIRE(reader.heard(20'000));  // else another's answer may come first, and this one is refused
    }
    Door door;
    Client reader = door.client(4096);
};

// Others are refused once the answer waits: what was asked before that is answered.
Response ask_until(const Door& door, int status) {
    Response r;
    for (int i = 0; i < 1'000 && r.status != status; ++i)
        r = door.ask(ask_large);
    return r;
}

}  // namespace

TEST_CASE("Answers that clients do not take have a budget, and small ones need none of it") {
    Unread unread;
    Door& door = unread.door;
    const Response refused = ask_until(door, 503);
    REQUIRE(refused.status == 503);
    CHECK(has(refused.body, "\"code\":\"overloaded\""));
    CHECK_FALSE(refused.field("Retry-After").empty());
    CHECK_FALSE(has(door.metrics.text(), "weir_http_refused_total{reason=\"answer_memory\"} 0\n"));
    CHECK(has(door.metrics.text(), "weir_http_refused_total{reason=\"answer_memory\"}"));
    CHECK(door.ask(post("clicks", "{}")).status == 200);
    const Response late = unread.reader.receive();
    CHECK(late.whole);
    CHECK(late.body.size() > 8'000'000);
    CHECK(ask_until(door, 200).status == 200);
}

TEST_CASE("In a process that is large answers that clients do not take have an eighth of their budget") {
    ServerOptions options;
    options.memory.memory_bytes = limits::mib;          // this process has more
    options.memory.answer_bytes_max = 8 * limits::mib;  // a row that is larger leaves in parts of one
    Unread unread(options);
    CHECK(ask_until(unread.door, 503).status == 503);
    CHECK(unread.reader.receive().whole);
    CHECK(ask_until(unread.door, 200).status == 200);
}

TEST_CASE("Who takes nothing of an answer gives way after 5 seconds once others are refused") {
    Unread stalled;
    Door& door = stalled.door;
    REQUIRE(ask_until(door, 503).status == 503);
    int status = 503;
    for (int seconds = 0; seconds < 24 && status == 503; seconds += 6) {  // 30 are what it has else
        door.clock.advance_s(6);
        const Client other = door.client();  // hears nothing: the loop looks at the clock meanwhile
        CHECK_FALSE(other.heard(700));
        status = door.ask(ask_large).status;
    }
    CHECK(status == 200);
    CHECK_FALSE(stalled.reader.receive().whole);
}

TEST_CASE("Bodies in flight have a budget") {
    ServerOptions options;
    options.memory.body_bytes_max = 1 << 20;
    Door door(options);
    door.catalog.shard.hold = true;
    Client first = door.client();
    first.send(post("clicks", "{\"a\":\"" + std::string(900'000, 'x') + "\"}"));
    while (door.catalog.shard.held() == 0)
        std::this_thread::yield();
    Client second = door.client();
    const Response r = second.ask(post("clicks", "{\"a\":\"" + std::string(900'000, 'x') + "\"}"));
    CHECK(r.status == 503);
    CHECK_FALSE(r.field("Retry-After").empty());
    door.catalog.shard.hold = false;
    door.catalog.shard.release();
    CHECK(first.receive().status == 200);
    CHECK(door.ask(post("clicks", "{\"a\":\"" + std::string(900'000, 'x') + "\"}")).status == 200);
}

TEST_CASE("Who holds much must be quick while others are refused") {
    auto f = [](std::size_t held_bytes, bool is_short, std::int64_t window_s, std::size_t bytes) {
        const http::BodyPace pace = http::body_pace(held_bytes, is_short);
        INFO(held_bytes << (is_short ? ", others are refused" : ""));
        CHECK(pace.window_us == window_s * 1'000'000);
        CHECK(pace.bytes == bytes);
    };
    using limits::kib, limits::mib;
    f(0, false, 10, 10 * kib);
    f(64 * mib, false, 10, 10 * kib);
    f(0, true, 10, 10 * kib);
    f(64 * kib, true, 10, 10 * kib);
    f(80 * kib, true, 10, 10 * kib);
    f(80 * kib + 16, true, 5, 5 * kib + 1);
    f(1 * mib, true, 5, 64 * kib);
    f(64 * mib, true, 5, 4 * mib);
}

TEST_CASE("Bodies find less room beside many streams") {
    ServerOptions options;
    options.memory.body_bytes_max = 73 * limits::mib;
    Door door(options);
    std::vector<record::StreamPtr> streams;
    for (std::uint64_t i = 0; i < 200; ++i)
        streams.push_back(make_stream("s" + std::to_string(i), 10 + i));
    door.catalog.set(std::move(streams));
    const std::string part =
        "POST /v1/streams/s1/events HTTP/1.1\r\nHost: localhost\r\nContent-Length: 38010880\r\n\r\n" +
        std::string(38'000'000, ' ');  // two of them: 72.5 MiB
    Client first = door.client();
    first.send(part);
    while (door.metrics.read("weir_http_body_bytes_in_flight").value < 38'000'000)
        std::this_thread::yield();
    Client second = door.client();
    second.send(part);
    CHECK(second.receive().status == 503);
}

namespace {

Client begins_body(const Door& door, std::size_t declared, std::size_t sent) {
    Client client = door.client();
    client.send("POST /v1/streams/clicks/events HTTP/1.1\r\nHost: localhost\r\nContent-Length: " +
                std::to_string(declared) + "\r\n\r\n" + std::string(sent, ' '));
    return client;
}

}  // namespace

TEST_CASE("Who holds the budget and trickles gives way once others are refused; a small slow body does not") {
    ServerOptions options;
    options.memory.body_bytes_max = 1'100'000;
    Door door(options);
    Client greedy = begins_body(door, 1'000'000, 900'000);
    Client small = begins_body(door, 60'000, 10'000);
    while (door.metrics.read("weir_http_body_bytes_in_flight").value < 1'000'000)
        std::this_thread::yield();
    const std::string body = "{\"a\":\"" + std::string(500'000, 'x') + "\"}";
    CHECK(door.ask(post("clicks", body)).status == 503);
    std::size_t trickled = 0;
    bool heard = false;
    while (!heard && trickled < 45'000) {
        greedy.send(std::string(3'000, ' '));
        small.send(std::string(3'000, ' '));
        trickled += 3'000;
        (void)door.ask(post("clicks", body));  // others go on asking, so the shortage lasts
        door.clock.advance_s(2);
        heard = greedy.heard(600);
    }
    REQUIRE(heard);
    const Response told = greedy.receive();
    CHECK(told.status == 503);  // not its fault: a sender that hears 408 drops its events
    CHECK_FALSE(told.field("Retry-After").empty());
    CHECK(door.ask(post("clicks", body)).status == 200);
    small.send(std::string(50'000 - trickled - 2, ' ') + "{}");
    CHECK(small.receive().status == 200);
}

TEST_CASE("Nothing is in flight when the last connection has closed") {
    Door door;
    Client client = begins_body(door, 1'000'000, 900'000);
    while (door.metrics.read("weir_http_body_bytes_in_flight").value < 900'000)
        std::this_thread::yield();
    client.vanish();
    while (door.metrics.read("weir_http_connections").value > 0)
        std::this_thread::yield();
    CHECK(door.metrics.read("weir_http_body_bytes_in_flight").value == 0);
}

TEST_CASE("What came before others were refused is not measured by the pace that holds from then on") {
    ServerOptions options;
    options.memory.body_bytes_max = 1'100'000;
    Door door(options);
    Client slow = begins_body(door, 1'000'000, 900'000);
    while (door.metrics.read("weir_http_body_bytes_in_flight").value < 900'000)
        std::this_thread::yield();
    door.clock.advance_s(11);
    CHECK_FALSE(slow.heard(1000));  // fast enough: another window of 10 s
    door.clock.advance_s(6);        // of which more has gone by than a quick body has
    CHECK(door.ask(post("clicks", "{\"a\":\"" + std::string(500'000, 'x') + "\"}")).status == 503);
    CHECK_FALSE(slow.heard(1000));
    slow.send(std::string(99'998, ' ') + "{}");
    CHECK(slow.receive().status == 200);
}

TEST_CASE("Compressed SQL that finds no room once it is inflated is refused, and what waits behind it is answered") {
    ServerOptions options;
    options.memory.body_bytes_max = 500'000;
    Door door(options);
    auto ask_padded = [](std::size_t spaces) {
        return request("POST", "/v1/sql", "Content-Type: application/json\r\nContent-Encoding: gzip\r\n",
                       gzipped("{\"query\":\"SELECT 1\"" + std::string(spaces, ' ') + "}"));
    };
    Client client = door.client();
    client.send(ask_padded(900'000) + request("GET", "/livez") + ask_padded(100'000));
    const Response refused = client.receive();
    CHECK(refused.status == 503);
    CHECK(has(refused.body, "\"code\":\"overloaded\""));
    CHECK(client.receive().status == 200);
    CHECK(client.receive().status == 200);
}

TEST_CASE("In a process that is large a large body waits for room, and one event never does") {
    ServerOptions options;
    options.memory.memory_bytes = limits::mib;  // this process has more
    Door door(options);
    const std::string event = "{\"a\":\"" + std::string(9'000'000, 'x') + "\"}\n";
    CHECK(door.ask(post("clicks", event, "application/x-ndjson")).status == 200);
    for (const bool is_compressed : {false, true}) {
        Client client = door.client();
        client.send(is_compressed ? post("clicks", gzipped(event), "application/x-ndjson", "Content-Encoding: gzip\r\n")
                                  : post("clicks", event + event, "application/x-ndjson"));
        CHECK(door.ask(post("clicks", event, "application/x-ndjson")).status == 200);  // passes by
        REQUIRE(door.turn_until_heard(client, 31));
        const Response refused = client.receive();
        CHECK(refused.status == 503);
        CHECK(has(refused.body, "nothing was stored, send fewer at once"));
    }
    CHECK(door.catalog.shard.bodies.size() == 3);
}

TEST_CASE("In a process that is large only one large body is received at a time") {
    ServerOptions options;
    options.memory.memory_bytes = limits::mib;  // this process has more
    Door door(options);
    const std::string event = "{\"a\":\"" + std::string(9'000'000, 'x') + "\"}\n";
    const std::string large = post("clicks", event + event, "application/x-ndjson");
    Client first = door.client();
    first.send(large.substr(0, 17'000'000));
    while (door.metrics.read("weir_http_body_bytes_in_flight").value < 17'000'000)
        std::this_thread::yield();
    const Response refused = door.ask(large);
    CHECK(refused.status == 503);
    CHECK(has(refused.body, "too many bytes of requests are in flight"));
    CHECK(door.ask(post("clicks", event, "application/x-ndjson")).status == 200);
    CHECK_FALSE(first.heard(0));
}

TEST_CASE("A large body that waits for its turn is in flight") {
    ServerOptions options;
    options.memory.body_bytes_max = 100'000'000;
    Door door(options);
    door.catalog.shard.hold = true;
    std::string events;
    for (int i = 0; i < 4; ++i)
        events += "{\"a\":\"" + std::string(9'000'000, 'x') + "\"}\n";
    const std::string large = post("clicks", events, "application/x-ndjson");
    std::vector<Client> senders;
    for (int i = 0; i < 3; ++i) {
        senders.push_back(door.client());
        senders.back().send(large);
    }
    // One is with its shard, the next waits behind it: there is no room for all three.
    bool heard = false;
    for (int i = 0; i < 1'000 && !heard; ++i)
        for (Client& sender : senders)
            heard = heard || sender.heard(10);
    door.catalog.shard.hold = false;
    door.catalog.shard.release();
    std::vector<int> status;
    for (Client& sender : senders)
        status.push_back(sender.receive().status);
    std::sort(status.begin(), status.end());
    CHECK(status == std::vector<int>{200, 200, 503});
}

TEST_CASE("Large bodies take turns, and one that gives up lets the next have it") {
    Door door;
    door.catalog.shard.hold = true;
    const std::string large = post("clicks", "{\"a\":\"" + std::string(9'000'000, 'x') + "\"}");
    std::vector<Client> senders;
    for (int i = 0; i < 9; ++i) {
        senders.push_back(door.client());
        senders.back().send(large);
    }
    while (door.catalog.shard.held() < 2)
        std::this_thread::yield();
    CHECK_FALSE(senders.back().heard(500));
    CHECK(door.catalog.shard.held() <= 7);  // 64 MiB of bodies of 9 MB, with their columns
    CHECK(door.ask(request("GET", "/livez")).status == 200);
    // Whoever waits may go, and nobody is held up by that.
    senders[7].vanish();
    door.catalog.shard.hold = false;
    door.catalog.shard.release();
    for (std::size_t i = 0; i < senders.size(); ++i)
        if (i != 7) CHECK(senders[i].receive().status == 200);
}

TEST_CASE("Heads have a budget, and small ones need none of it") {
    REQUIRE(os::raise_open_files() >= 2'200);  // both ends are in this process
    Door door;
    std::vector<Client> greedy;
    const std::string head = "GET /livez HTTP/1.1\r\nHost: localhost\r\nX: " + std::string(60'000, 'x');
    for (int i = 0; i < 1000; ++i) {
        greedy.push_back(door.client());
        greedy.back().send(head);
    }
    const Response turned_away = greedy.back().receive();
    CHECK(turned_away.status == 503);
    CHECK(has(turned_away.body, "\"code\":\"overloaded\""));
    CHECK(turned_away.field("Retry-After") != "");
    CHECK(greedy.back().closed());
    CHECK(door.ask(post("clicks", "{}")).status == 200);
    // The first came early enough.
    greedy.front().send("\r\n\r\n");
    CHECK(greedy.front().receive().status == 200);
    greedy.clear();
    while (door.metrics.read("weir_http_connections").value > 1)
        std::this_thread::yield();
    CHECK(door.ask(head + "\r\n\r\n").status == 200);
}

TEST_CASE("What waits behind requests that run has a budget too: reading stops there", "[large]") {
    REQUIRE(os::raise_open_files() >= 2'600);  // both ends are in this process
    Door door;
    door.catalog.shard.hold = true;
    std::vector<Client> senders;
    const std::string pad = "X: " + std::string(50'000, 'x') + "\r\n";
    for (std::size_t i = 0; i < 1200; ++i) {
        senders.push_back(door.client());
        senders.back().send(post("clicks", "{\n}"));  // with two lines it joins no group
        senders.back().send(request("GET", "/livez", pad));
    }
    while (door.catalog.shard.held() < senders.size())
        std::this_thread::yield();
    door.catalog.shard.hold = false;
    door.catalog.shard.release();
    for (Client& sender : senders) {
        CHECK(sender.receive().status == 200);
        const int second = sender.receive().status;
        CHECK((second == 200 || second == 503));
    }
}

namespace {

// Queries count themselves and then run until `go`.
void holds_queries(Door& door, const std::atomic<bool>& go, std::atomic<int>& running) {
    door.pool.script([&](const query::QueryRequest&, query::ResultSink& sink) -> Result<query::QuerySummary> {
        ++running;
        while (!go)
            std::this_thread::yield();
        sink.columns({{"a", "INTEGER"}});
        return query::QuerySummary{LogIndex(1), false, 0};
    });
}

}  // namespace

TEST_CASE("The pool's queue is bounded, and probes do not need it") {
    ServerOptions options;
    options.pool_threads = 1;
    options.pool_waiting_max = 1;
    Door door(options);
    std::atomic<bool> go{false};
    std::atomic<int> running{0};
    holds_queries(door, go, running);
    Client one = door.client(), two = door.client(), three = door.client();
    const std::string select = request("POST", "/v1/sql", "", "SELECT 1");
    one.send(select);
    while (running == 0)
        std::this_thread::yield();
    two.send(select);
    // `two` waits in the queue; that can be seen only by what a third gets.
    Response r;
    for (int i = 0; i < 100; ++i) {
        r = door.ask(request("GET", "/livez"));
        CHECK(r.status == 200);
    }
    r = three.ask(select);
    CHECK(r.status == 503);
    CHECK_FALSE(r.field("Retry-After").empty());
    CHECK(door.ask(request("GET", "/readyz")).status == 200);
    CHECK(door.ask(post("clicks", "{}")).status == 200);
    // Queries have threads of their own: a stream is made, defined and described meanwhile.
    CHECK(door.ask(post("fresh", "{}")).status == 200);
    CHECK(door.ask(request("POST", "/v1/sql", "", "DROP STREAM fresh")).status == 200);
    go = true;
    CHECK(one.receive().status == 200);
    CHECK(two.receive().status == 200);
}

TEST_CASE("A query's time runs while it waits for a thread: it is told when it is over, though others go on") {
    ServerOptions options;
    options.pool_threads = 1;
    Door door(options);
    std::atomic<bool> go{false};
    std::atomic<int> running{0};
    holds_queries(door, go, running);
    Client one = door.client(), two = door.client(), three = door.client();
    one.send(request("POST", "/v1/sql", "", "SELECT 1"));
    while (running == 0)
        std::this_thread::yield();
    two.send(request("POST", "/v1/sql?timeout_ms=2000", "", "SELECT 2"));
    three.send(request("GET", "/v1/streams/clicks/events?where=1", ""));
    for (int i = 0; i < 50; ++i)
        CHECK(door.ask(request("GET", "/livez")).status == 200);
    door.clock.advance_s(2);
    Response r = two.receive();
    CHECK(r.status == 408);
    CHECK(has(r.body, "while it waited for its turn"));
    door.clock.advance_s(8);
    r = three.receive();
    CHECK(r.status == 408);
    CHECK(has(r.body, "while it waited for its turn"));
    CHECK(running == 1);
    go = true;
    CHECK(one.receive().status == 200);
    CHECK(two.ask(request("POST", "/v1/sql", "", "SELECT 3")).status == 200);
}

TEST_CASE("A thousand idle connections do not hold up the next") {
    REQUIRE(os::raise_open_files() >= 2'200);  // both ends are in this process
    Door door;
    std::vector<Client> idle;
    for (int i = 0; i < 1000; ++i)
        idle.push_back(door.client());
    for (std::size_t i = 0; i < 100; ++i)
        CHECK(idle[i].send("GET / HT"));
    CHECK(door.ask(post("clicks", "{}")).status == 200);
    for (auto& c : idle)
        c.send("");
    CHECK(idle.back().ask(request("GET", "/livez")).status == 200);
}

TEST_CASE("Stopping lets what is under way finish, and no more") {
    Door door;
    door.catalog.shard.hold = true;
    Client busy = door.client(), idle = door.client();
    CHECK(idle.ask(request("GET", "/livez")).status == 200);
    busy.send(post("clicks", "{}"));
    while (door.catalog.shard.held() == 0)
        std::this_thread::yield();
    std::thread stopper([&] { door.server->stop(20'000); });
    CHECK(idle.closed());
    door.catalog.shard.release();
    const Response r = busy.receive();
    CHECK(r.status == 200);
    CHECK(r.field("Connection") == "close");
    CHECK(busy.closed());
    stopper.join();

    Door other;
    other.catalog.shard.hold = true;
    Client stuck = other.client();
    stuck.send(post("clicks", "{}"));
    while (other.catalog.shard.held() == 0)
        std::this_thread::yield();
    other.server->stop(10);
    CHECK(stuck.closed());
    other.catalog.shard.release();  // an outcome for nobody is harmless
}

TEST_CASE("A shard that does not answer within 30 seconds: outcome unknown") {
    Door door;
    door.catalog.shard.hold = true;
    Client client = door.client();
    client.send(post("clicks", "{\"event_id\":\"a\"}"));
    while (door.catalog.shard.held() == 0)
        std::this_thread::yield();
    door.clock.advance_s(29);
    CHECK_FALSE(client.heard(1200));  // the loop has looked
    REQUIRE(door.turn_until_heard(client, 1));
    const Response r = client.receive();
    INFO(r.head << r.body);
    CHECK(r.status == 504);
    CHECK(r.field("Content-Type") == "application/problem+json");
    CHECK(r.field("Connection") == "close");
    CHECK(has(r.body, "\"code\":\"outcome_unknown\""));
    CHECK(has(r.body, "some or all events may be stored; send them again if DEDUP"));
    CHECK(client.closed());
    // The outcome comes while the connection lingers (this client has not closed its side), and after it has gone.
    Client gone = door.client();
    gone.send(post("clicks", "{\"event_id\":\"b\"}"));
    while (door.catalog.shard.held() < 2)
        std::this_thread::yield();
    REQUIRE(door.turn_until_heard(gone, 31));
    CHECK(gone.receive().status == 504);
    door.catalog.shard.hold = false;
    door.catalog.shard.release();
    CHECK(gone.closed());
    CHECK(door.ask(post("clicks", "{}")).status == 200);
    CHECK(has(door.ask(request("GET", "/metrics")).body, "code=\"504\""));
}

TEST_CASE("A stream that is not made within 30 seconds: nothing was stored") {
    Door door;
    door.catalog.block = true;
    Client client = door.client();
    client.send(post("fresh", "{}"));
    while (door.catalog.ensured == 0)
        std::this_thread::yield();
    REQUIRE(door.turn_until_heard(client, 31));
    const Response r = client.receive();
    CHECK(r.status == 503);
    CHECK(r.field("Connection") == "close");
    door.catalog.block = false;
    CHECK(client.closed());
    CHECK(door.ask(post("clicks", "{}")).status == 200);
    CHECK(door.catalog.shard.bodies.size() == 1);
}

TEST_CASE("Stopping ends the queries that run, before it waits for their threads") {
    auto endless = [](Door& door, std::atomic<int>& running) {
        door.pool.script([&](const query::QueryRequest&, query::ResultSink&) -> Result<query::QuerySummary> {
            ++running;
            while (!door.pool.stopped)
                std::this_thread::yield();
            return Error{Errc::shutting_down, "this node is leaving"};
        });
    };
    const std::string select = request("POST", "/v1/sql", "", "SELECT 1");
    SECTION("the client is told") {
        Door door;
        std::atomic<int> running{0};
        endless(door, running);
        Client client = door.client();
        client.send(select);
        while (running == 0)
            std::this_thread::yield();
        door.server->stop(10);
        const Response r = client.receive();
        CHECK(r.status == 503);
        CHECK(has(r.body, "\"code\":\"shutting_down\""));
        CHECK(client.closed());
    }
    SECTION("nobody is left to be told") {
        Door door;
        std::atomic<int> running{0};
        endless(door, running);
        {
            Client client = door.client();
            client.send(select);
            while (running == 0)
                std::this_thread::yield();
            client.vanish();
        }
        door.server->stop(20'000);  // the last connection has gone, so the drain is over
        CHECK(door.pool.stopped);
    }
    SECTION("more of them than threads") {
        ServerOptions options;
        options.pool_threads = 1;
        Door door(options);
        std::atomic<int> running{0};
        endless(door, running);
        Client one = door.client(), two = door.client();
        CHECK(two.ask(request("GET", "/livez")).status == 200);
        one.send(select);
        while (running == 0)
            std::this_thread::yield();
        two.send(select);
        CHECK(door.ask(request("GET", "/livez")).status == 200);
        door.server->stop(10);
        CHECK(one.receive().status == 503);
        CHECK(two.receive().status == 503);
    }
}

TEST_CASE("Addresses") {
    FakeClock clock;
    FakeCatalog catalog;
    FakePool pool;
    obs::Metrics metrics;
    auto disk = os::make_real_disk();
    auto f = [&](const std::string& listen, bool want) {
        ServerOptions options;
        options.listen = listen;
        auth::Authenticator authenticator({}, metrics, clock);
        std::atomic<bool> stopping{false};
        const statement::Context statements{catalog, pool, pool, clock, authenticator, stopping, {}};
        const auto opened = Server::open(options, {catalog, pool, metrics, *disk, clock}, statements);
        INFO(listen);
        CHECK(opened.has_value() == want);
        return opened ? opened.value()->address() : opened.error().detail;
    };
    CHECK(f("127.0.0.1:0", true) != "127.0.0.1:0");
    CHECK(f("localhost:0", true).starts_with("127.0.0.1:"));
    f("127.0.0.1", false);
    f("127.0.0.1:", false);
    f("127.0.0.1:65536", false);
    f("127.0.0.1:x", false);
    f("nonsense:80", false);
    f("", false);
    Door door;
    CHECK(has(f(door.server->address(), false), "--http"));
}
