#include "dialect/influx.h"

#include "shown.h"

#include <catch2/catch_test_macros.hpp>

using namespace weir;

namespace {

const std::string arrival = ",\"timestamp\":\"1970-01-01T00:00:01.000000000Z\"}\n";

std::string points_of(std::string_view body, std::int64_t unit_ns = 1) {
    return dialect::test::shown(dialect::read_influx(body, unit_ns, 1000, 10'000));
}

}  // namespace

TEST_CASE("influx: fields keep their types") {
    const auto f = [](const std::string& value, const std::string& want) {
        CHECK(points_of("m v=" + value) == R"({"event_type":"m","tags":{},"fields":{"v":)" + want + "}" + arrival);
    };
    f("1", "1.0");
    f("-0.50", "-0.50");
    f(".5", "0.5");
    f("007.5", "7.5");
    f("1.", "1.0");
    f("1e+78", "1e+78");
    f("-9223372036854775808i", "-9223372036854775808");
    f("18446744073709551615u", "18446744073709551615");
    f("T", "true");
    f("False", "false");
    f(R"("")", R"("")");
    f(R"("\"a\", b=\\ \n")", R"("\"a\", b=\\ \\n")");
    f("\"two\nlines\"", R"("two\u000alines")");
}

TEST_CASE("influx: names, comments and line ends") {
    CHECK(points_of("# note\r\n\n my\\ m,a\\==x\\,y,b=C:\\d\"=  f\\ 1=1i,g=2i \r\n") ==
          R"({"event_type":"my m","tags":{"a=":"x,y","b":"C:\\d\"="},"fields":{"f 1":1,"g":2})" + arrival);
}

TEST_CASE("influx: the time keeps its nanoseconds, and the id never changes") {
    CHECK(points_of("m v=1i 1700000000123456789") ==
          R"({"event_type":"m","tags":{},"fields":{"v":1},"timestamp":"2023-11-14T22:13:20.123456789Z",)"
          R"("event_id":"9f60a641fd63b34d"})"
          "\n");
    const auto f = [](const std::string& time, std::string_view precision, std::string_view want) {
        CHECK(points_of("m v=1 " + time, dialect::influx_unit_ns(precision).value_or(0)).find(want) != want.npos);
    };
    f("1700000000", "s", "2023-11-14T22:13:20.000000000Z");
    f("1", "h", "1970-01-01T01:00:00.000000000Z");
    f("-1", "u", "1969-12-31T23:59:59.999999000Z");
    f("1700000000000", "s", "dead 0");
    CHECK_FALSE(dialect::influx_unit_ns("d"));
}

TEST_CASE("influx: a bad line is a dead letter, and the next one is read") {
    for (const std::string line : {"m", "m ", ",a=1 v=1", "m,a v=1", "m,a= v=1", "m,=b v=1", "m v=", "m v=x", "m v=1,",
                                   "m v=NaN", "m v=1e999", "m v=1.5i", "m v=-1u", "m v=9223372036854775808i",
                                   "m v=\"open", "m v=\"a\"b", "m v=1 1.5", "m v=1 1 1", "{\"a\":1}"}) {
        CHECK(points_of(line + "\nn v=t") ==
              "\n{\"event_type\":\"n\",\"tags\":{},\"fields\":{\"v\":true}" + arrival + "dead 0: " + line + '\n');
    }
    CHECK(points_of("m v=\"" + std::string(2000, '\1') + '"') == "too_large");
}
