#include "record/time_rule.h"

#include "record/time.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::record {
namespace {

std::string read_by(std::string format, std::string zone, std::string_view text) {
    const auto rule = TimeRule::make(std::move(format), std::move(zone), "");
    REQUIRE(rule.has_value());
    const auto ms = rule.value()->read(text);
    return ms ? format_rfc3339(*ms) : "none";
}

std::string why_no_rule(std::string format, std::string zone = "", std::string table = "") {
    const auto rule = TimeRule::make(std::move(format), std::move(zone), std::move(table));
    return rule ? "" : rule.error().detail;
}

TEST_CASE("a time without a year is the latest one up to a day after its arrival") {
    const auto f = [](const char* zone, std::string_view text, std::string_view arrival, std::string_view want) {
        const auto rule = TimeRule::make("%b %d %T", zone, "", "", true).value();
        const auto ms = rule->read_before(text, *parse_time(arrival));
        CHECK((ms ? format_rfc3339(*ms) : "none") == want);
    };
    f("", "Dec 31 23:59:59", "2026-01-01T00:00:01Z", "2025-12-31T23:59:59.000Z");
    f("", "Jan  1 12:00:00", "2025-12-31T12:00:00Z", "2026-01-01T12:00:00.000Z");
    f("", "Jan  1 12:00:01", "2025-12-31T12:00:00Z", "2025-01-01T12:00:01.000Z");
    f("Asia/Tokyo", "Jan  1 01:00:00", "2025-12-30T20:00:00Z", "2025-12-31T16:00:00.000Z");
    f("", "Feb 29 08:00:00", "2027-06-01T00:00:00Z", "2024-02-29T08:00:00.000Z");
    f("", "Feb 30 08:00:00", "2027-06-01T00:00:00Z", "none");
}

TEST_CASE("FORMAT says how a time is written") {
    const auto is = [](std::string format, std::string_view text, std::string_view want) {
        INFO(format << " reads " << text);
        CHECK(read_by(std::move(format), "", text) == want);
    };
    is("%m/%d/%Y %I:%M %p", "3/5/2026 8:15 AM", "2026-03-05T08:15:00.000Z");
    is("%m/%d/%Y %I:%M %p", "3/5/2026 12:15 pm", "2026-03-05T12:15:00.000Z");
    is("%m/%d/%Y %I:%M %p", "3/5/2026 13:15 PM", "none");
    is("%d/%m/%y", "05/03/26", "2026-03-05T00:00:00.000Z");
    is("%d/%m/%y", "05/03/70", "1970-03-05T00:00:00.000Z");
    is("%Y%m%d", "20260305", "2026-03-05T00:00:00.000Z");
    is("%Y%m%d%H%M%S", "20260305081500", "2026-03-05T08:15:00.000Z");
    is("%Y%j", "2026064", "2026-03-05T00:00:00.000Z");
    is("%Y%j", "2026366", "none");
    is("%a %b %e %T %Y", "Thu Mar  5 08:15:00 2026", "2026-03-05T08:15:00.000Z");
    is("%F %T.%f", "2026-03-05 08:15:00.25", "2026-03-05T08:15:00.250Z");
    is("%F %T,%f%z", "2026-03-05 08:15:00,250999+01:00", "2026-03-05T07:15:00.250Z");
    is("%F %R %Z", "2026-03-05 08:15 UTC", "2026-03-05T08:15:00.000Z");
    is("%F %R %Z", "2026-03-05 08:15 CET", "none");
    is("%s", "1772698500", "2026-03-05T08:15:00.000Z");
    is("%s.%f", "1772698500.250", "2026-03-05T08:15:00.250Z");
    is("[%d.%m.%Y]%%", "[05.03.2026]%", "2026-03-05T00:00:00.000Z");
    is("%d.%m.%Y", "05.03.2026 08:15", "none");
    is("%d.%m.%Y", "31.02.2026", "none");
    is("%d.%m.%Y", "2026-03-05", "none");
    is("%d.%m.%Y", "", "none");
    is("%F %z", "2026-03-05 ", "none");
}

TEST_CASE("ZONE is the offset of times that name none") {
    const auto is = [](std::string_view text, std::string_view want, std::string zone = "Europe/Berlin") {
        INFO(text << " in " << zone);
        CHECK(read_by("", std::move(zone), text) == want);
    };
    is("05.03.2026 08:15", "2026-03-05T07:15:00.000Z");
    is("2026-07-05 08:15", "2026-07-05T06:15:00.000Z");
    is("2026-07-05T08:15:00Z", "2026-07-05T08:15:00.000Z");
    is("2026-07-05 08:15 -0500", "2026-07-05T13:15:00.000Z");
    is("1772698500", "2026-03-05T08:15:00.000Z");
    // The clocks went back at three: the first half past two is meant.
    is("2026-10-25 01:59:59", "2026-10-24T23:59:59.000Z");
    is("2026-10-25 02:30", "2026-10-25T00:30:00.000Z");
    is("2026-10-25 03:00", "2026-10-25T02:00:00.000Z");
    // And forward at two: there was no half past two.
    is("2026-03-29 01:59", "2026-03-29T00:59:00.000Z");
    is("2026-03-29 02:30", "2026-03-29T01:30:00.000Z");
    is("2026-03-29 03:00", "2026-03-29T01:00:00.000Z");
    is("1968-07-05 12:00", "1968-07-05T11:00:00.000Z");
    is("1800-01-01 12:00", "1800-01-01T11:06:32.000Z");
    // Behind the end of the table the rules of its last years go on.
    is("2061-07-05 08:15", "2061-07-05T06:15:00.000Z");
    is("2061-10-30 01:30", "2061-10-29T23:30:00.000Z");
    is("2061-10-30 03:30", "2061-10-30T02:30:00.000Z");
    is("2061-01-05 08:15", "2061-01-05T07:15:00.000Z");
    is("2026-07-05 08:15", "2026-07-05T12:15:00.000Z", "america/new_york");
    is("2026-07-05 08:15", "2026-07-05T02:30:00.000Z", "Asia/Kathmandu");
    is("2026-01-05 08:15", "2026-01-04T21:15:00.000Z", "Australia/Sydney");
    is("2026-07-05 08:15", "2026-07-05T08:15:00.000Z", "UTC");
    CHECK(read_by("%d.%m.%Y %H:%M", "Europe/Berlin", "05.03.2026 08:15") == "2026-03-05T07:15:00.000Z");
    CHECK(read_by("%F %R %Z", "Europe/Berlin", "2026-03-05 08:15 CET") == "2026-03-05T07:15:00.000Z");
}

TEST_CASE("what the second reader misread is read or rejected, and its events keep their meaning") {
    const auto is = [](std::string format, std::string_view text, std::string_view want, std::string_view before) {
        INFO(format << " reads " << text);
        const auto rule = TimeRule::make(std::move(format), "Europe/Berlin", "2025b").value();
        const auto now = rule->read(text), then = rule->read(text, ReaderVersion::converting);
        CHECK((now ? format_rfc3339(*now) : "none") == want);
        CHECK((then ? format_rfc3339(*then).substr(0, before.size()) : "none") == before);
    };
    is("", "202603050830", "none", "1976");
    is("%m/%d/%Y", "3/6/26", "none", "0026");
    is("%Y%m%d", "2026111", "none", "2026");
    is("%s", "1772698500000", "none", "1772698500000000");
    is("%F %R %Z", "2026-07-05 12:00 PDT", "none", "2026-07-05T10:00");
    is("%F %R %Z", "2026-10-25 02:30 CET", "2026-10-25T01:30:00.000Z", "2026-10-25T00:30");
    is("%F %R %Z", "2026-10-25 02:30 CEST", "2026-10-25T00:30:00.000Z", "2026-10-25T00:30");
    is("%F %R %Z", "2026-07-05 12:00 +03", "2026-07-05T09:00:00.000Z", "none");
}

TEST_CASE("date serials of spreadsheets") {
    CHECK(read_by("excel", "", "46086.34375") == "2026-03-05T08:15:00.000Z");
    CHECK(read_by("excel", "Europe/Berlin", "46086,3541666667") == "2026-03-05T07:30:00.000Z");
    CHECK(read_by("excel1904", "", "44624") == "2026-03-05T00:00:00.000Z");
    for (const char* text : {"0.5", "60", "-3", "1772698500", "1e999", "2026-03-05"})
        CHECK(read_by("excel", "", text) == "none");
}

TEST_CASE("the newest table has today's rules, also after 2037, and earlier events keep theirs") {
    CHECK(read_by("", "America/Vancouver", "2027-01-15 12:00") == "2027-01-15T19:00:00.000Z");
    CHECK(read_by("", "America/Mexico_City", "2040-07-15 12:00") == "2040-07-15T18:00:00.000Z");
    CHECK(read_by("", "America/Sao_Paulo", "2045-01-15 12:00") == "2045-01-15T15:00:00.000Z");
    CHECK(read_by("", "Australia/Sydney", "2500-01-15 12:00") == "2500-01-15T01:00:00.000Z");
    const auto adopted = TimeRule::make("", "America/Vancouver", "2026f", "2025b").value();
    CHECK(adopted->read("2027-01-15 12:00", ReaderVersion::strict) == parse_time("2027-01-15 19:00"));
    for (const ReaderVersion earlier : {ReaderVersion::converting, ReaderVersion::strict_with_zones_2025b,
                                        ReaderVersion::tombstones_with_zones_2025b})
        CHECK(adopted->read("2027-01-15 12:00", earlier) == parse_time("2027-01-15 20:00"));
}

TEST_CASE("a FORMAT that has a part twice is a mistake") {
    const auto fault = [](const char* format) { return TimeRule::make(format, "", "").value()->format_fault(); };
    for (const char* format : {"%Y-%m-%d %H:%m:%S", "%F %h:%M", "%F %H:%M:%s", "%D %Y", "%F %H:%S"})
        CHECK_FALSE(fault(format).empty());
    for (const char* format : {"%F %T.%f %z", "%s.%f", "%Y%j", "%D %I %p", "%F %%m", "excel"})
        CHECK(fault(format).empty());
}

TEST_CASE("a rule that cannot be meant is refused with its reason") {
    CHECK(why_no_rule("%d.%m.%Y", "Europe/Berlin", "2025b").empty());
    CHECK(why_no_rule("%H:%M").find("year") != std::string::npos);
    CHECK(why_no_rule("%d.%m %H:%M").find("year") != std::string::npos);
    CHECK(why_no_rule("dd.MM.yyyy").find("year") != std::string::npos);
    CHECK(why_no_rule("%Q").find("%Q") != std::string::npos);
    CHECK(why_no_rule("%F %").find("%%") != std::string::npos);
    CHECK(why_no_rule("%F %I:%M").find("%p") != std::string::npos);
    CHECK(why_no_rule("", "Europe/Berlln").find("Europe/Berlln") != std::string::npos);
    CHECK(why_no_rule("", "CEST").find("CEST") != std::string::npos);
    CHECK(why_no_rule("", "Europe/Berlin", "1999a").find("1999a") != std::string::npos);
}

}  // namespace
}  // namespace weir::record
