#include "sql/tile_query.h"

#include <catch2/catch_test_macros.hpp>

#include <cstdint>
#include <string>

namespace weir::sql {

TEST_CASE("tile query: a comparison with :to includes its whole millisecond") {
    const auto f = [](const std::string& condition, const std::string& want) {
        CHECK(with_whole_last_millisecond("SELECT " + condition) == "SELECT " + want);
    };
    f("t BETWEEN :from AND :to AND a", "(t >= :from AND t < :to + INTERVAL '1 ms') AND a");
    f("t NOT BETWEEN :from AND :to", "(t < :from OR t >= :to + INTERVAL '1 ms')");
    f("t <= :to, :to >= t", "(t < :to + INTERVAL '1 ms'), (t < :to + INTERVAL '1 ms')");
    f("t > :to, :to < t", "(t >= :to + INTERVAL '1 ms'), (t >= :to + INTERVAL '1 ms')");
    for (const char* same : {"t < :to", "t >= :to", "t <= :total", ":to - :from", "'t <= :to'", "t <= :to FROM ("})
        f(same, same);
}

TEST_CASE("tile query: a list becomes literals only behind IN") {
    const std::string values[] = {"a", "it's"};
    CHECK(with_listed_values("SELECT :l IS NULL OR x IN (:l) OR x IN (:m)", "l", values) ==
          "SELECT :l IS NULL OR x IN ('a', 'it''s') OR x IN (:m)");
    CHECK(with_listed_values("SELECT x NOT IN (:l)", "l", {}) == "SELECT x NOT IN (NULL)");
}

TEST_CASE("tile query: a fitting bucket is a multiple of the least one") {
    constexpr std::int64_t hour_ms = 3'600'000;
    CHECK(fitting_bucket(-5, "1s") == "1s");
    CHECK(fitting_bucket(900'000, "1s") == "10s");
    CHECK(fitting_bucket(900'001, "1s") == "30s");
    CHECK(fitting_bucket(168 * hour_ms, "1s") == "3h");
    CHECK(fitting_bucket(168 * hour_ms, "2h") == "2h");
    CHECK(fitting_bucket(200 * hour_ms, "2h") == "12h");
    CHECK(fitting_bucket(hour_ms * hour_ms, "1d") == "12mo");
}

TEST_CASE("tile query: only a size with the mark follows the range") {
    const auto f = [](const std::string& item, const std::string& want) {
        CHECK(with_fitting_buckets("SELECT " + item, 86'400'000) == "SELECT " + want);
    };
    f("bucket(t, '1m' /* auto */)", "bucket(t, '30m' /* auto */)");
    f("bucket(t, '1d'/*auto, at least 1h*/, 'UTC')", "bucket(t, '1h'/*auto, at least 1h*/, 'UTC')");
    for (const char* same : {"bucket(t, '1m')", "bucket(t, '1m' /* automatic */)", "'x' /* auto */", "'1m' /*",
                             "'1m' /* auto, at least 0s */", "'''1m'' /* auto */'", "1 -- '1m' /* auto */"})
        f(same, same);
}

TEST_CASE("tile query: a rate over time ends where it is told to") {
    const auto until = [](const std::string& query) {
        const auto rate = RateOverTime::find(query);
        return rate ? rate->query_until(0) : "none";
    };
    const std::string items = "SELECT bucket(t, '1m') AS m, counter_rate(value) FROM s";
    const std::string end = "t < '1970-01-01T00:00:00.000Z' GROUP BY 1";
    CHECK(until(items + " GROUP BY 1") == items + " WHERE " + end);
    CHECK(until("WITH p AS (" + items + " WHERE a OR b GROUP BY 1) SELECT * FROM p") ==
          "WITH p AS (" + items + " WHERE (a OR b) AND " + end + ") SELECT * FROM p");
    for (const std::string& other : {items + " UNION " + items, "WITH s AS (SELECT 1) " + items, items + " WHERE m > 1",
                                     items + ", u", std::string("SELECT counter_rate(value) FROM s"),
                                     std::string("SELECT bucket(t, '1m'), 'counter_rate(' FROM s")})
        CHECK(until(other) == "none");
}

}  // namespace weir::sql
