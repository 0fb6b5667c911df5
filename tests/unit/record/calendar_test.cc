#include "record/calendar.h"

#include "record/time.h"

#include <catch2/catch_test_macros.hpp>

#include <cstdint>
#include <string>

namespace weir::record {
namespace {

// "start end" of the day or month around a time.
std::string calendar_span(Calendar::Unit unit, const std::string& zone, const char* time, std::int64_t offset_ms = 0) {
    const auto calendar = Calendar::make(unit, zone, "2025b", offset_ms).value();
    const std::int64_t number = calendar->number_at(parse_rfc3339(time).value_or(0));
    return format_rfc3339(calendar->start_of(number)).substr(0, 16) + " " +
           format_rfc3339(calendar->start_of(number + 1)).substr(0, 16);
}

}  // namespace

TEST_CASE("calendar: a day starts when the local clock first reaches its boundary") {
    const auto day = [](const char* zone, const char* time, std::int64_t offset_ms = 0) {
        return calendar_span(Calendar::Unit::day, zone, time, offset_ms);
    };
    CHECK(day("", "1969-12-31T23:59:59.999Z") == "1969-12-31T00:00 1970-01-01T00:00");
    CHECK(day("Europe/Berlin", "2024-03-30T23:00:00Z") == "2024-03-30T23:00 2024-03-31T22:00");
    CHECK(day("Europe/Berlin", "2024-10-27T22:59:59Z") == "2024-10-26T22:00 2024-10-27T23:00");
    CHECK(day("Europe/Berlin", "2052-03-31T12:00:00Z") == "2052-03-30T23:00 2052-03-31T22:00");
    // 02:30 is left out in March and occurs twice in October.
    CHECK(day("Europe/Berlin", "2024-03-31T01:00:00Z", 9'000'000) == "2024-03-31T01:00 2024-04-01T00:30");
    CHECK(day("Europe/Berlin", "2024-10-27T01:10:00Z", 9'000'000) == "2024-10-27T00:30 2024-10-28T01:30");
    CHECK(day("America/Sao_Paulo", "2018-11-04T03:00:00Z") == "2018-11-04T03:00 2018-11-05T02:00");
    // Samoa left out 2011-12-30.
    CHECK(day("Pacific/Apia", "2011-12-30T09:59:59Z") == "2011-12-29T10:00 2011-12-30T10:00");
    CHECK(day("Pacific/Apia", "2011-12-30T10:00:00Z") == "2011-12-30T10:00 2011-12-31T10:00");
}

TEST_CASE("calendar: months") {
    CHECK(calendar_span(Calendar::Unit::month, "", "2024-02-29T12:00:00Z") == "2024-02-01T00:00 2024-03-01T00:00");
    CHECK(calendar_span(Calendar::Unit::month, "", "1969-12-01T00:00:00Z") == "1969-12-01T00:00 1970-01-01T00:00");
    CHECK(calendar_span(Calendar::Unit::month, "Asia/Kolkata", "2023-12-31T18:30:00Z") ==
          "2023-12-31T18:30 2024-01-31T18:30");
    CHECK(parse_months("12mo") == 12);
    for (const char* text : {"mo", "-1mo", "1m", "1.5mo", "99999999999999999999mo"})
        CHECK_FALSE(parse_months(text));
}

TEST_CASE("calendar: the ends of time, and a zone that does not exist") {
    for (const Calendar::Unit unit : {Calendar::Unit::day, Calendar::Unit::month}) {
        const auto calendar = Calendar::make(unit, "america/new_york", "").value();
        CHECK(calendar->zone() == "America/New_York");
        CHECK(calendar->start_of(calendar->number_at(INT64_MIN)) == INT64_MIN);
        CHECK(calendar->start_of(calendar->number_at(INT64_MAX) + 1) == INT64_MAX);
    }
    CHECK_FALSE(Calendar::make(Calendar::Unit::day, "Europe/Atlantis", ""));
}

}  // namespace weir::record
