#include "fakes.h"
#include "os/inbox.h"
#include "support/gate.h"

#include <catch2/catch_test_macros.hpp>

using namespace weir;
using namespace weir::http;
using namespace weir::http::test;

namespace {

// Three callers, and queries that stop at a gate, but for "SELECT quick".
struct Callers {
    weir::test::Gate gate;
    os::Inbox<std::string> started{SIZE_MAX};
    Door door;

    explicit Callers(std::uint32_t threads, std::uint32_t waiting_max = 256) : door(options(threads, waiting_max)) {
        gate.close();
        door.pool.script([this](const query::QueryRequest& request, query::ResultSink& sink) {
            started.post(std::string(request.sql));
            if (request.sql != "SELECT quick") gate.pass();
            sink.columns({{"a", "INTEGER"}});
            return Result<query::QuerySummary>(query::QuerySummary{LogIndex(1), false, 0});
        });
    }
    ~Callers() { gate.open(); }

    static ServerOptions options(std::uint32_t threads, std::uint32_t waiting_max) {
        ServerOptions options;
        options.pool_threads = threads;
        options.pool_waiting_max = waiting_max;
        for (const char* name : {"hog", "boar", "other"})
            options.rules.keys.push_back({name, os::Sha256().of(name), auth::Role::admin});
        return options;
    }
    static std::string as(const char* who) { return "Authorization: Bearer " + std::string(who) + "\r\n"; }
    Client ask(const char* who, const std::string& sql) {
        Client client = door.client();
        client.send(request("POST", "/v1/sql", as(who), sql));
        return client;
    }
    // What was sent before is running or in its line: the loop reads statements in the order in which they came.
    void settle() { must(door.ask(request("GET", "/v1/cluster", as("other"))).status == 200); }
    std::vector<std::string> next(std::size_t count) {
        std::vector<std::string> out;
        while (out.size() < count) {
            started.wait_for(std::chrono::seconds(20));
            const std::size_t before = out.size();
            started.drain(out);
            must(out.size() > before);
        }
        return out;
    }
};

}  // namespace

// limit: Queries: queries of one caller
TEST_CASE("one caller's queries leave threads to others") {
    Callers c(4);
    std::vector<Client> clients;
    for (int i = 0; i < 10; ++i)
        clients.push_back(c.ask("hog", "SELECT 1"));
    CHECK(c.next(2).size() == 2);
    clients.push_back(c.ask("other", "SELECT 2"));
    CHECK(c.next(1) == std::vector<std::string>{"SELECT 2"});
    c.gate.open();
    for (Client& client : clients)
        CHECK(client.receive().status == 200);
}

TEST_CASE("two callers with queries without end leave a thread to a third") {
    Callers c(4);
    std::vector<Client> clients;
    for (const char* who : {"hog", "boar"}) {
        for (int i = 0; i < 3; ++i)
            clients.push_back(c.ask(who, "SELECT 1"));
        c.settle();
    }
    CHECK(c.next(3).size() == 3);
    // Again and again: what waits does not take the thread that comes free.
    for (int i = 0; i < 3; ++i) {
        CHECK(c.ask("other", "SELECT quick").receive().status == 200);
        CHECK(c.next(1) == std::vector<std::string>{"SELECT quick"});
    }
    c.gate.open();
    for (Client& client : clients)
        CHECK(client.receive().status == 200);
}

TEST_CASE("in the line who has taken least time lately goes first") {
    Callers c(1);
    std::vector<Client> clients;
    clients.push_back(c.ask("hog", "SELECT 1"));
    c.next(1);
    for (const char* sql : {"SELECT 2", "SELECT 3", "SELECT 4"}) {
        clients.push_back(c.ask(std::string_view(sql) == "SELECT 4" ? "other" : "hog", sql));
        c.settle();
    }
    c.door.clock.advance_s(5);
    c.gate.open();
    CHECK(c.next(3) == std::vector<std::string>{"SELECT 4", "SELECT 2", "SELECT 3"});
    for (Client& client : clients)
        CHECK(client.receive().status == 200);
}

TEST_CASE("a query does not wait for a thread of the control plane") {
    Callers c(1);
    c.gate.open();
    c.door.catalog.block = true;
    Client first = c.door.client();
    first.send(post("newcomer", "{}", "application/json", Callers::as("hog")));
    while (c.door.catalog.ensured.load() == 0)
        std::this_thread::yield();
    CHECK(c.ask("other", "SELECT 1").receive().status == 200);
    c.door.catalog.block = false;
    CHECK(first.receive().status == 200);
}

TEST_CASE("a SHOW that waits for an index keeps no thread of the control plane") {
    Callers c(1);
    c.door.catalog.shard.waiting.close();
    Client first = c.door.client();
    first.send(request("POST", "/v1/sql?min_index=0:99&timeout_ms=100", Callers::as("hog"), "SHOW STREAMS"));
    c.door.catalog.shard.waiting.wait_for_somebody();
    Client second = c.door.client();
    second.send(request("GET", "/v1/cluster", Callers::as("other")));
    CHECK(second.receive().status == 200);
    c.door.catalog.shard.waiting.open();
    CHECK(first.receive().status == 408);
}

TEST_CASE("nobody fills the line for others") {
    Callers c(1, 8);
    std::vector<Client> clients;
    clients.push_back(c.ask("hog", "SELECT 1"));
    c.next(1);
    for (int i = 0; i < 4; ++i)
        clients.push_back(c.ask("hog", "SELECT 1"));
    c.settle();
    CHECK(c.ask("hog", "SELECT 1").receive().status == 503);
    clients.push_back(c.ask("other", "SELECT 2"));
    c.settle();
    c.gate.open();
    for (Client& client : clients)
        CHECK(client.receive().status == 200);
}

TEST_CASE("writes that wait keep no thread from others, and one stream's do not fill the line") {
    Callers c(1, 4);
    c.gate.open();
    c.door.statements.insert = [](auto&&...) { return replica::IngestOutcome(); };
    c.door.catalog.shard.waiting.close();
    std::vector<Client> clients;
    const auto insert = [&c](const std::string& query, const std::string& table) {
        Client client = c.door.client();
        client.send(request("POST", "/v1/sql" + query, Callers::as("hog"), "INSERT INTO " + table + " VALUES (1)"));
        return client;
    };
    for (int i = 0; i < 5 + 4; ++i) {
        clients.push_back(insert("?min_index=0:99&timeout_ms=100", i % 2 == 0 ? "slow" : "SLOW"));
        c.settle();
    }
    CHECK(insert("", "slow").receive().status == 503);
    CHECK(insert("", "absent").receive().status == 404);
    CHECK(c.ask("hog", "SELECT quick").receive().status == 200);
    c.door.catalog.shard.waiting.open();
    for (Client& client : clients)
        CHECK(client.receive().status == 408);
}
