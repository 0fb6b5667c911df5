#include "postgres/values.h"

#include "base/encodings.h"

#include <catch2/catch_test_macros.hpp>

#include <cstdint>
#include <string>

namespace weir::postgres {
namespace {

using pgsql::Type;
using store::Value;
using namespace std::string_view_literals;

std::string shown_value(Type type, const Value& value, const TimeZone& zone = {}) {
    std::string out;
    return put_text_value(out, type, value, {zone}) ? out : "does not fit";
}

Value whole_value(std::int64_t value) {
    return Value::of(value);
}

TEST_CASE("values have PostgreSQL's text, and their binary form reads back as the same") {
    const auto f = [](Type type, const Value& value, const std::string& want) {
        CHECK(shown_value(type, value) == want);
        std::string bytes;
        REQUIRE(put_binary_value(bytes, type, value) == (want != "does not fit"));
        if (want == "does not fit" || type == Type::interval) return;
        auto text = parameter_text(type, bytes, true);
        REQUIRE(static_cast<bool>(text));
        CHECK(text.value() == want);
    };
    f(Type::int2, whole_value(-32768), "-32768");
    f(Type::int2, whole_value(32768), "does not fit");
    f(Type::int8, Value::of(3.0), "3");
    f(Type::int8, Value::of(3.5), "does not fit");
    f(Type::int8, Value::of(0x1p63), "does not fit");
    f(Type::int8, Value::of("x"sv), "does not fit");
    f(Type::float8, Value::of(1e15), "1e+15");
    f(Type::float8, Value::of(100000.0), "100000");
    f(Type::float8, Value::of(0.00001), "1e-05");
    f(Type::numeric, whole_value(INT64_MIN), "-9223372036854775808");
    f(Type::numeric, whole_value(0), "0");
    f(Type::numeric, Value::of(0.00001), "0.00001");
    f(Type::numeric, Value::of(1e20), "100000000000000000000");
    f(Type::timestamptz, whole_value(-500), "1969-12-31 23:59:59.5+00");
    f(Type::date, Value::of("1999-12-31"sv), "1999-12-31");
    f(Type::time, Value::of("23:30:00.250"sv), "23:30:00.25");
    f(Type::interval, whole_value(-90'000'000), "-1 days -01:00:00");
    f(Type::text, Value::of("a\0\xff\xc3\xa9"sv), "a\uFFFD\uFFFD\u00e9");
    f(pgsql::array_of(Type::text), Value::of(R"(["a", null, "null", "", "x\"],"])"sv), R"({a,NULL,"null","","x\"],"})");
    f(pgsql::array_of(Type::int8), Value::of("[]"sv), "{}");
    f(pgsql::array_of(Type::int8), Value::of("[[1]]"sv), "does not fit");

    std::string bytes;
    put_binary_value(bytes, Type::numeric, Value::of(-12345.6));
    CHECK(to_hex(bytes) == "0003000140000001000109291770");
    CHECK(!parameter_text(Type::int4, "abc", true));
    CHECK(!parameter_text(Type::text, "\xff", false));
}

TEST_CASE("a time zone with a colon or a prefix counts to the west, as in POSIX") {
    const auto f = [](const char* text, const std::string& want) {
        const auto zone = TimeZone::parse(text);
        CHECK((zone ? shown_value(Type::timestamptz, whole_value(0), *zone) : "refused") == want);
    };
    f("Europe/Berlin", "1970-01-01 01:00:00+01");
    f("GMT-05:30", "1970-01-01 05:30:00+05:30");
    f("+02:00", "1969-12-31 22:00:00-02");
    f("2", "1970-01-01 02:00:00+02");
    f("Etc/GMT+2", "1969-12-31 22:00:00-02");
    f("Mars/Olympus", "refused");
    f("", "refused");
}

}  // namespace
}  // namespace weir::postgres
