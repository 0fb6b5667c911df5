#include "adapters/clickhouse/types.h"
#include "base/encodings.h"

#include <catch2/catch_test_macros.hpp>

#include <string>
#include <string_view>

namespace weir::adapters {
namespace {

template <class T>
std::string in_clickhouse(std::string_view type, T value, Type from = Type::text) {
    std::string out;
    return append_clickhouse_value(out, from, store::Value::of(value), ClickHouseType::named(type)) ? to_hex(out)
                                                                                                    : "refused";
}

}  // namespace

TEST_CASE("a ClickHouse number is exact, or refused at the edge of its type") {
    CHECK(in_clickhouse("Int8", std::int64_t{-128}) == "80");
    CHECK(in_clickhouse("Int8", std::int64_t{128}) == "refused");
    CHECK(in_clickhouse("LowCardinality(Nullable(UInt8))", 255.0) == "ff");
    CHECK(in_clickhouse("UInt8", std::int64_t{-1}) == "refused");
    CHECK(in_clickhouse("Int32", 0.5) == "refused");
    CHECK(in_clickhouse("UInt64", "18446744073709551615") == "ffffffffffffffff");
    CHECK(in_clickhouse("UInt64", "18446744073709551616") == "refused");
    CHECK(in_clickhouse("Int64", "9223372036854775808") == "refused");
    CHECK(in_clickhouse("Int64", "-9223372036854775809") == "refused");
    CHECK(in_clickhouse("Int128", "-18446744073709551616") == "0000000000000000ffffffffffffffff");
    CHECK(in_clickhouse("Decimal(4, 2)", "-0.005") == "ffffffff");
    CHECK(in_clickhouse("Decimal(4, 2)", "99.994") == "0f270000");
    CHECK(in_clickhouse("Decimal(4, 2)", "99.995") == "refused");
    CHECK(in_clickhouse("Float64", std::int64_t{9'007'199'254'740'993}) == "refused");
    CHECK(in_clickhouse("Float32", 1e39) == "refused");
    CHECK(in_clickhouse("Bool", std::int64_t{2}) == "refused");
}

TEST_CASE("a ClickHouse time is cut to its precision, and refused outside of its years") {
    CHECK(in_clickhouse("Date32", "1969-12-31") == "ffffffff");
    CHECK(in_clickhouse("Date", "1969-12-31") == "refused");
    CHECK(in_clickhouse("Date32", "2300-01-01") == "refused");
    CHECK(in_clickhouse("DateTime('Asia/Tokyo')", std::int64_t{1'999}, Type::timestamp) == "01000000");
    CHECK(in_clickhouse("DateTime", std::int64_t{1'700'000'000}, Type::integer) == "00f15365");
    CHECK(in_clickhouse("DateTime", std::int64_t{1'700'000'000'999}, Type::integer) == "00f15365");
    CHECK(in_clickhouse("DateTime", 1'700'000'000.5, Type::real) == "00f15365");
    CHECK(in_clickhouse("DateTime", std::int64_t{0}, Type::integer) == "00000000");
    CHECK(in_clickhouse("DateTime64(3, 'UTC')", "1969-12-31T23:59:59.999999Z") == "ffffffffffffffff");
    CHECK(in_clickhouse("DateTime64(9)", "2263-01-01T00:00:00Z") == "refused");
}

TEST_CASE("ClickHouse gets a UUID in halves") {
    CHECK(in_clickhouse("UUID", "00010203-0405-0607-0809-0a0b0c0d0e0f") == "07060504030201000f0e0d0c0b0a0908");
    CHECK(in_clickhouse("UUID", "none") == "refused");
}

TEST_CASE("the elements of a ClickHouse collection are checked as any other value") {
    const auto encoded = [](std::string_view type, std::string_view json) {
        std::string out;
        return append_clickhouse_json(out, {&json, 1}, ClickHouseType::named(type)) ? to_hex(out) : "refused";
    };
    CHECK(encoded("Array(Nullable(UInt8))", "[7, null]") == "020000000000000000010700");
    CHECK(encoded("Map(String, String)", R"({"\u0041": 1})") == "010000000000000001410131");
    CHECK(encoded("Array(UInt8)", "[300]") == "refused");
    CHECK(encoded("Array(UInt8)", "{}") == "refused");
    CHECK(ClickHouseType::named("Map(Enum8('a), ' = 1, 'b' = 2), Array(LowCardinality(String)))").sent_name ==
          "Map(String, Array(String))");
}

}  // namespace weir::adapters
