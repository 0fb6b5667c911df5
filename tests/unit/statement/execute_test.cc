#include "statement/execute.h"

#include "statement/doubts.h"
#include "support/fake_catalog.h"

#include <catch2/catch_test_macros.hpp>

#include <atomic>
#include <functional>
#include <string>
#include <utility>
#include <vector>

using namespace weir;
using namespace weir::statement;
using auth::Role;

namespace {

// Answers every query with one row.
struct OneRowPool final : query::Pool {
    Result<query::QuerySummary> run(const query::QueryRequest& request, query::ResultSink& sink) override {
        last = request;
        if (while_running) while_running();
        if (!sink.columns({{"n", "INTEGER"}}) || !sink.row({store::Value::of(std::int64_t{1})}))
            return Error{Errc::cancelled, "stopped"};
        return query::QuerySummary{LogIndex(17), false, 1};
    }
    void stop() override {}
    query::QueryRequest last;
    std::function<void()> while_running;
};

struct CountingSink final : query::ResultSink {
    bool columns(const std::vector<query::QueryColumn>&) override { return true; }
    bool row(const std::vector<store::Value>&) override { return ++rows > 0; }
    int rows = 0;
};

struct World {
    test::FakeClock clock;
    test::FakeCatalog catalog;
    OneRowPool pool, own_pool;
    obs::Metrics metrics;
    auth::Authenticator keys{{}, metrics, clock};
    std::atomic<bool> stopping{false};
    Context context{catalog, pool, own_pool, clock, keys, stopping, [] { return std::string("n2"); }};
    auth::Caller caller{"127.0.0.1:1", "k", Role::admin};
    CountingSink sink;

    Outcome run(Request request) {
        request.arrived_us = clock.monotonic_us();
        request.committed = catalog.shard.committed();
        return execute(context, caller, request, sink);
    }
    // The applied index, or the error's code.
    std::string say(std::string text) {
        const Outcome outcome = run({.text = std::move(text)});
        return outcome.summary ? std::to_string(outcome.summary.value().applied_index.value)
                               : errc_name(outcome.summary.error().code);
    }
};

}  // namespace

TEST_CASE("which doubts refuse which statements") {
    const auto refuses = [](WarningCode code, SqlUse use, bool is_careful) {
        World w;
        w.caller.careful = is_careful;
        return !check_doubts(w.context, w.caller, use, {Warning(code, "a doubt")});
    };
    const auto f = [&](WarningCode code, SqlUse use, bool always, bool if_careful) {
        CAPTURE(name_of(code), static_cast<int>(use));
        CHECK(refuses(code, use, false) == always);
        CHECK(refuses(code, use, true) == if_careful);
    };
    f(WarningCode::not_a_number, SqlUse::query, true, true);
    f(WarningCode::not_a_number, SqlUse::change, true, true);
    f(WarningCode::unequal_to_numbers, SqlUse::change, false, true);
    f(WarningCode::assumed_unit, SqlUse::definition, true, true);
    f(WarningCode::hidden_member, SqlUse::query, false, false);
    f(WarningCode::hidden_member, SqlUse::definition, true, true);
    f(WarningCode::bare_number, SqlUse::definition, false, true);
    f(WarningCode::bare_number, SqlUse::change, true, true);
    f(WarningCode::stops_flows, SqlUse::change, false, true);
    f(WarningCode::behind, SqlUse::change, false, false);
}

TEST_CASE("a failed cast refuses a change, and the error names TRY_CAST") {
    World w;
    Warnings failed{{WarningCode::unreadable_value, "text that is not a number"}};
    const Status refused = check_change(w.context, w.caller, {.text = "UPDATE t SET n = 1"}, failed);
    REQUIRE_FALSE(refused);
    CHECK(refused.error().detail.find("TRY_CAST") != std::string::npos);
}

TEST_CASE("reads go to the workers, definitions to the catalog") {
    World w;
    CHECK(w.say("SELECT 1") == "17");
    CHECK(w.pool.last.sql == "SELECT 1");
    CHECK(w.pool.last.leader == "n2");
    CHECK(w.say("SHOW STREAMS") == "17");
    CHECK_FALSE(w.own_pool.last.sql.empty());
    CHECK(w.say("CREATE STREAM s (a TEXT)") == "21");
    CHECK(w.say("CREATE STREAM IF NOT EXISTS taken (a TEXT)") == "7");
    CHECK(w.say("DROP STREAM clicks") == "22");
    CHECK(w.say("ALTER STREAM clicks SET RETAIN 1d") == "24");
    CHECK(w.say("SELEC") == "invalid_argument");
    CHECK(w.sink.rows == 2);
}

TEST_CASE("a statement needs a role, whatever protocol brought it") {
    World w;
    w.caller.role = Role::sender;
    CHECK(w.say("SELECT 1") == "forbidden");
    w.caller.role = Role::writer;
    CHECK(w.say("SELECT 1") == "17");
    CHECK(w.run({.text = "DROP STREAM clicks"}).cause == Cause::role);
    CHECK(w.run({.text = "SELECT 1", .timeout_ms = limits::sql_timeout_ms_default + 1}).cause == Cause::role);
    w.caller.role = Role::admin;
    w.caller.only_reads = true;
    CHECK(w.run({.text = "DROP STREAM clicks"}).cause == Cause::access);
    CHECK(w.run({.text = "CANCEL QUERY 1"}).cause == Cause::access);
}

TEST_CASE("to a limited key, other streams do not exist") {
    World w;
    w.caller.streams = sql::StreamScope::of({"cl*"}).value();
    CHECK(w.say("DROP STREAM checked") == "not_found");
    CHECK(w.say("DROP STREAM IF EXISTS checked") == "7");
    CHECK(w.say("DROP STREAM clicks") == "22");
    CHECK(w.run({.text = "CREATE STREAM other (a TEXT)"}).cause == Cause::access);
    CHECK(w.say("SELECT 1") == "17");
    CHECK(w.pool.last.scope == w.caller.streams);
}

TEST_CASE("a full disk refuses what creates, and runs what frees space") {
    World w;
    w.catalog.shard.is_disk_full = true;
    CHECK(w.say("CREATE STREAM s (a TEXT)") == "disk_full");
    CHECK(w.say("CREATE STREAM IF NOT EXISTS clicks (a TEXT)") == "21");
    CHECK(w.say("DROP STREAM clicks") == "22");
}

TEST_CASE("a read that cannot see the caller's writes says so, or fails if it named them") {
    World w;
    bool is_behind = false;
    const Request read{.text = "SELECT 1",
                       .on_read = [&](const Freshness& freshness, std::int64_t) { is_behind = freshness.is_behind; }};
    w.catalog.shard.committed_index = 9;
    CHECK(w.run(read).summary);
    CHECK(is_behind);
    CHECK(w.catalog.shard.waited_ms == own_writes_wait_ms);
    CHECK(w.run({.text = "SELECT 1", .min_index = {{ShardId(0), LogIndex(9)}}}).summary.error().code == Errc::deadline);
    w.catalog.shard.visible_index = 9;
    CHECK(w.run(read).summary);
    CHECK_FALSE(is_behind);
}

TEST_CASE("CANCEL QUERY stops a running query before its next row") {
    World w;
    w.pool.while_running = [&] { CHECK(w.say("CANCEL QUERY 1") == "7"); };
    CHECK(w.run({.text = "SELECT 1"}).cause == Cause::cancel_query);
    CHECK(w.sink.rows == 0);
    CHECK(w.say("CANCEL QUERY 1") == "not_found");
}
