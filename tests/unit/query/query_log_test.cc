#include "query/query_log.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>

namespace weir::query {
namespace {

struct LogClock final : Clock {
    std::int64_t wall_ms() override { return 1'000'000 + now_us / 1000; }
    std::int64_t monotonic_us() override { return now_us; }
    std::int64_t now_us = 0;
};

struct LoggedQueries {
    void run(const std::string& sql, std::int64_t took_us, Status outcome = {}) {
        QueryLog::Running running(log, clock, ann, sql, clock.now_us);
        clock.now_us += took_us;
        (void)running.end(std::move(outcome));
    }
    // One column of the rows that `asker` sees, sorted.
    std::vector<std::string> column(const Asker& asker, std::string_view name) {
        const TableRows table = log.table(asker, clock);
        const auto at = std::ranges::find(table.columns, name, &TableColumns::value_type::first);
        std::vector<std::string> values;
        for (const auto& row : table.rows) {
            const OwnedValue& value = row.at(static_cast<std::size_t>(at - table.columns.begin()));
            values.push_back(value.type == store::ValueType::integer ? std::to_string(value.integer) : value.text);
        }
        std::ranges::sort(values);
        return values;
    }
    const Asker ann{"ann", "127.0.0.1:1"}, bob{"bob", "127.0.0.1:2"}, ops{"ops", "127.0.0.1:3", true};
    LogClock clock;
    QueryLog log;
};
using LoggedValues = std::vector<std::string>;

TEST_CASE("query log: a running query shows its time since arrival and its rows so far") {
    LoggedQueries queries;
    queries.clock.now_us = 5'000;
    QueryLog::Running running(queries.log, queries.clock, queries.ann, "SELECT 1", 2'000);
    running.count_row();
    queries.clock.now_us = 9'000;
    CHECK(queries.column(queries.ann, "state") == LoggedValues{"running"});
    CHECK(queries.column(queries.ops, "started_at") == LoggedValues{"1000002"});
    CHECK(queries.column(queries.ops, "rows") == LoggedValues{"1"});
    CHECK(queries.column(queries.bob, "id").empty());
    CHECK(running.end({}));
    queries.clock.now_us = 99'000;
    CHECK(queries.column(queries.ann, "elapsed_ms") == LoggedValues{"7"});
}

TEST_CASE("query log: only its own key or an admin cancels a query") {
    LoggedQueries queries;
    QueryLog::Running running(queries.log, queries.clock, queries.ann, "SELECT 1", 0);
    CHECK_FALSE(queries.log.cancel(1, queries.bob));
    CHECK_FALSE(queries.log.cancel(2, queries.ops));
    CHECK_FALSE(running.is_cancelled());
    CHECK(queries.log.cancel(1, queries.ops));
    CHECK(running.is_cancelled());
    CHECK(running.end(Error{Errc::cancelled, "stopped"}).error().detail == "the query was cancelled by the key ops");
    CHECK_FALSE(queries.log.cancel(1, queries.ops));
}

TEST_CASE("query log: it is bounded, and quick queries do not push out slow or failed ones") {
    LoggedQueries queries;
    queries.run("slow", QueryLog::slow_us);
    queries.run("wrong", 1, Error{Errc::invalid_argument, "no"});
    for (std::size_t i = 0; i < 3 * QueryLog::ended_max; ++i)
        queries.run("quick", QueryLog::slow_us - 1);
    LoggedValues want(QueryLog::ended_max, "quick");
    want.insert(want.end(), {"slow", "wrong"});
    CHECK(queries.column(queries.ann, "sql") == want);
    for (std::size_t i = 0; i < 3 * QueryLog::ended_max; ++i)
        queries.run(std::string(2 * QueryLog::text_bytes_max, 'x'), QueryLog::slow_us);
    want.resize(QueryLog::ended_max);
    want.resize(2 * QueryLog::ended_max, std::string(QueryLog::text_bytes_max, 'x'));
    CHECK(queries.column(queries.ann, "sql") == want);
}

}  // namespace
}  // namespace weir::query
