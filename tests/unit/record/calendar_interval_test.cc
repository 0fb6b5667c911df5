#include "record/calendar_interval.h"

#include "record/time.h"

#include <catch2/catch_test_macros.hpp>

#include <string>

namespace weir::record {
namespace {

TEST_CASE("held intervals sort by their length, and keep their months") {
    std::string before;
    for (const char* text : {"-2 years", "-1 mon 1 day", "-1 ms", "0 s", "29 days", "1 mon", "31 days", "1 year"}) {
        const Interval given = parse_interval(text).value_or(Interval{7, 7});
        const std::string held =
            held_interval(static_cast<double>(given.months), static_cast<double>(given.ms)).value_or("");
        CHECK(interval_of_held(held) == given);
        CHECK(before < held);
        before = held;
    }
    CHECK(interval_of_held(held_interval(1.5, 0).value_or("")) == parse_interval("1 mon 15 days"));
    CHECK(!held_interval(1e7, 0));
    CHECK(!held_interval(0, -1e18));
    for (const char* text : {"", "12", "10000000000000000", "10000000000000000 x", "99999999999999999 0"})
        CHECK(!interval_of_held(text));
}

TEST_CASE("an age counts whole months, and is written as PostgreSQL writes it") {
    const auto f = [](const char* to, const char* from, const char* want) {
        CHECK(postgres_interval_text(age_between(parse_time(to).value_or(0), parse_time(from).value_or(0))) == want);
    };
    f("2026-03-01", "2026-03-01", "00:00:00");
    f("2026-03-01", "2026-01-31", "1 mon 1 day");
    f("2026-03-01", "2026-02-28", "1 day");
    f("2026-03-01", "2024-02-28 12:00:00.5", "2 years 1 day 11:59:59.5");
    f("1968-01-01", "1969-03-02 01:00", "-1 years -2 mons -1 days -01:00:00");
}

TEST_CASE("of a time that a clock shows twice, the last one can be found") {
    const LocalClock clock = LocalClock::of("Europe/Berlin", sql_zone_table).value();
    const auto f = [&clock](const char* shown, const char* want) {
        CHECK(last_time_showing(clock, parse_time(shown).value_or(0)) == parse_time(want));
    };
    f("2026-10-25 01:59", "2026-10-24 23:59");
    f("2026-10-25 02:00", "2026-10-25 01:00");
    f("2026-03-29 02:30", "2026-03-29 01:30");
}

}  // namespace
}  // namespace weir::record
