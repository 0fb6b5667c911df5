#include "record/subtypes.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::record {
namespace {

TEST_CASE("a DATE is a whole day, and a TIME has two digits in each part") {
    CHECK(date_of_text("2026-03-01") == "2026-03-01");
    CHECK(date_of_text("2026-03-01T00:00:00Z") == "2026-03-01");
    for (const char* text : {"2026-03-01T00:00:01Z", "2026-02-30", "1772323200", "soon"})
        CHECK(!date_of_text(text));
    CHECK(time_of_day_of_text("9:05") == "09:05:00");
    CHECK(time_of_day_of_text("23:59:50.250") == "23:59:50.25");
    CHECK(time_of_day_of_text("10:00:00.000") == "10:00:00");
    for (const char* text : {"24:00", "9:5", "09:60", "09:00:00.", "09:00:00Z", "09:00:00.1234567890", ":", "9"})
        CHECK(!time_of_day_of_text(text));
}

TEST_CASE("a DECIMAL has the digits of its event") {
    const auto digits = [](std::string_view token, double value) {
        return digits_of(token, NumberFormat::plain, value);
    };
    CHECK(digits("12345678901234567.89", 12345678901234567.89) == "12345678901234567.89");
    CHECK(digits("\"-0.10\"", -0.1) == "-0.10");
    CHECK(digits("1.5e3", 1500) == "1500");
    CHECK(digits("15E-4", 0.0015) == "0.0015");
    CHECK(digits("", 2.5) == "2.5");
    CHECK(digits("1e999", 2.5) == "2.5");
    CHECK(digits_of("\"$1,234,567,890,123,456.78\"", NumberFormat::money, 1234567890123456.78) ==
          "1234567890123456.78");
}

TEST_CASE("a TIMESTAMP(6) has the microseconds of its event") {
    constexpr std::int64_t ms = 1'772'323'200'123;
    for (const char* token : {"\"2026-03-01T00:00:00.123456Z\"", "\"01.03.2026 01:00:00,123456789+01:00\"",
                              "1772323200.123456", "1772323200123456", "\"1772323200123456789\""})
        CHECK(microseconds_of(token, ms) == ms * 1000 + 456);
    for (const char* token : {"\"2026-03-01T00:00:00.123Z\"", "1772323200123", "", "\"soon\""})
        CHECK(microseconds_of(token, ms) == ms * 1000);
    CHECK(microseconds_of("\"1969-12-31T23:59:59.9995Z\"", -1) == -500);
}

TEST_CASE("microseconds are written with six digits only if they need them") {
    for (const char* text : {"2026-03-01T00:00:00.123456Z", "2026-03-01T00:00:00.120Z", "1969-12-31T23:59:59.999001Z",
                             "0000-01-01T00:00:00.000001Z", "9999-12-31T23:59:59.999999Z"})
        CHECK(format_microseconds(parse_microseconds(text).value_or(0)) == text);
    CHECK(!parse_microseconds("soon"));
    CHECK(floor_milliseconds(-1) == -1);
    CHECK(floor_milliseconds(999) == 0);
}

}  // namespace
}  // namespace weir::record
