#include "record/detail/time_forms.h"

#include "record/detail/json_message.h"
#include "record/time.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::record::detail {
namespace {

void form_is(std::string_view text, std::string_view want) {
    INFO(text);
    const auto ms = parse_time(text);
    REQUIRE(ms.has_value());
    CHECK(format_rfc3339(*ms) == want);
}

void no_form(std::string_view text) {
    INFO(text << " is " << format_rfc3339(parse_time(text).value_or(0)));
    CHECK_FALSE(parse_time(text).has_value());
}

TEST_CASE("a time is read as databases, languages and servers write it") {
    for (const char* text : {"2026-03-05T08:15:00Z",
                             "2026-03-05 08:15:00",
                             "2026-03-05T08:15:00.000999",
                             "2026-03-05 08:15:00+00",
                             "2026-03-05 08:15:00 UTC",
                             "2026-03-05T08:15Z",
                             "20260305T081500Z",
                             "Thu, 05 Mar 2026 08:15:00 GMT",
                             "1772698500",
                             "1772698500000",
                             "1772698500000000",
                             "1772698500000000000",
                             "05.03.2026 08:15",
                             "2026-03-05 08:15:00,000",
                             "2026/03/05 08:15:00",
                             "2026/3/5 8:15",
                             "5.3.2026, 08:15:00",
                             "20260305 08:15",
                             "20260305T0815",
                             "Thu Mar  5 08:15:00 2026",
                             "Thu Mar 5 08:15:00 UTC 2026",
                             "Thu Mar 05 09:15:00 +0100 2026",
                             "Thu Mar 05 2026 09:15:00 GMT+0100 (Central European Standard Time)",
                             "Mar 5, 2026 8:15:00 AM",
                             "5 March 2026 08:15",
                             "05-MAR-2026 08:15:00",
                             "2026-03-05 09:15:00 +0100 CET",
                             "2026-03-05 08:15:00 +0000 UTC",
                             "2026-03-05T09:15+01:00[Europe/Berlin]",
                             "2026-03-05T08:15:00Z[UTC]",
                             "2026-03-05T08:15:00 Z",
                             "2026-03-05 09:15 GMT+1",
                             " 2026-03-05 08:15 ",
                             "1772698500.000",
                             "1.7726985E9"})
        form_is(text, "2026-03-05T08:15:00.000Z");
    form_is("2026-03-05T08:15:00.123456", "2026-03-05T08:15:00.123Z");
    form_is("2026-03-05T08:15:00+0100", "2026-03-05T07:15:00.000Z");
    form_is("05/Mar/2026:08:15:00 +0100", "2026-03-05T07:15:00.000Z");
    form_is("2026-03-05 08:15:00-0330", "2026-03-05T11:45:00.000Z");
    form_is("2026-03-05", "2026-03-05T00:00:00.000Z");
    form_is("05.03.2026", "2026-03-05T00:00:00.000Z");
    form_is("Mar 5 2026 12:05 AM", "2026-03-05T00:05:00.000Z");
    form_is("Mar 5 2026 12:05 pm", "2026-03-05T12:05:00.000Z");
    form_is("Mar 5 2026 11:05 PM", "2026-03-05T23:05:00.000Z");
}

TEST_CASE("what may be several times, or none, is refused") {
    for (const char* text : {"",
                             "3/5/2026 8:15 AM",
                             "03-05-2026",
                             "24-02-29",
                             "20260305",
                             "20260305081500",
                             "20260305081500250",
                             "08:15",
                             "08:15:00",
                             "yesterday",
                             "now",
                             "2026",
                             "2026-03",
                             "2026-W10-4",
                             "2026-02-29",
                             "31.04.2026",
                             "29.02.2026 08:15",
                             "2026-03-05 24:00",
                             "2026-03-05 8:15 CET",
                             "2026-03-05 08:15:00 EST",
                             "Thu Mar  5 08:15:00 CET 2026",
                             "2026-03-05 08:15:00 UTC tomorrow",
                             "2026-03-05 08:15:00 +0100 tomorrow",
                             "2026-03-05 08:15:00 +25",
                             "2026-03-05 08:15:00 +1",
                             "2026-03-05T",
                             "2026-03-05 08:15:",
                             "2026-03-05 13:15 PM",
                             "Mar  5 08:15:00",
                             "Thu",
                             "Foo 5 2026",
                             "5 Mar",
                             "05-Mar-26 08:15:00",
                             "2026-03/05",
                             "2026-03-05x",
                             "1772698500x",
                             "99999999",
                             "-1772698500",
                             "1e400"})
        no_form(text);
}

TEST_CASE("the size of a number says its unit") {
    form_is("100000000", "1973-03-03T09:46:40.000Z");
    form_is("1772698500.25", "2026-03-05T08:15:00.250Z");
    form_is("1772698500.2509999999", "2026-03-05T08:15:00.250Z");
    form_is("99999999999", "5138-11-16T09:46:39.000Z");
    form_is("100000000000", "1973-03-03T09:46:40.000Z");
    form_is("1772698500250.75", "2026-03-05T08:15:00.250Z");
    form_is("100000000000000", "1973-03-03T09:46:40.000Z");
    form_is("100000000000000000", "1973-03-03T09:46:40.000Z");
    form_is("1772698500250000000", "2026-03-05T08:15:00.250Z");
    form_is("1.77269850025E9", "2026-03-05T08:15:00.250Z");
    form_is("1.77269850025e+12", "2026-03-05T08:15:00.250Z");
    form_is("-1772698500250", "1913-10-29T15:44:59.750Z");
}

TEST_CASE("who wrote an unclear time hears what to declare") {
    for (const char* text : {"3/5/2026 8:15 AM", "20260305", "08:15", "yesterday", "2026-03-05 08:15:00 CET", ""}) {
        INFO(text);
        CHECK(time_fault(text).find("FORMAT") != std::string_view::npos);
    }
    CHECK(time_fault("2026-03-05 08:15:00 CET").find("ZONE") != std::string_view::npos);
}

TEST_CASE("the FORMAT that is advised reads the value") {
    const auto f = [](const char* text, const std::string& formats) {
        const std::string advice = time_fault(text);
        CHECK(advice.substr(advice.find("FORMAT")) == "FORMAT " + formats);
    };
    f("14/03/2026", "'%d/%m/%Y'");
    f("3/14/2026 8:15 PM", "'%m/%d/%Y %I:%M %p'");
    f("3/5/2026", "'%d/%m/%Y' or '%m/%d/%Y'");
    f("14-03-2026 08:15:00.250 +0100", "'%d-%m-%Y %H:%M:%S.%f %z'");
    f("14-Mar-99", "'%d-%b-%y'");
    f("14.03.26", "'%d.%m.%y' or '%y.%m.%d'");
    f("20260314", "'%Y%m%d'");
    f("31/31/2026", "can describe other ways to write a time");
}

}  // namespace
}  // namespace weir::record::detail
