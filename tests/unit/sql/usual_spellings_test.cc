// Column types and windows as other databases write them.
#include "sql/statement.h"

#include <catch2/catch_test_macros.hpp>

#include <string>

namespace weir::sql {
namespace {

Result<CreateView> view_from(const std::string& source) {
    return std::get<CreateView>(
        TRY(parse("CREATE MATERIALIZED VIEW v AS SELECT window_start, count(*) FROM " + source + " GROUP BY 1")));
}

TEST_CASE("a column's type has its usual names") {
    const auto is = [](const std::string& written, const std::string& stored) {
        INFO(written);
        const auto parsed = parse("CREATE STREAM s (a " + written + " NOT NULL)");
        REQUIRE(parsed);
        const auto& stream = std::get<CreateStream>(parsed.value());
        CHECK(canonical(stream).starts_with("CREATE STREAM s (a " + stored + " NOT NULL)"));
        CHECK(canonical(std::get<CreateStream>(parse(canonical(stream)).value())) == canonical(stream));
    };
    is("bigint", "INTEGER");
    is("CHARACTER VARYING(20)", "VARCHAR(20)");
    is("VARCHAR", "TEXT");
    is("DECIMAL(4, 2) EXACT CHECKED", "DECIMAL(4, 2) EXACT CHECKED");
    is("DOUBLE PRECISION", "REAL");
    is("UUID", "TEXT");
    is("JSONB", "JSON");
    is("TIMESTAMP(3) WITH TIME ZONE", "TIMESTAMP");
    is("TIMESTAMPTZ(6)", "TIMESTAMP(6)");
    is("NUMERIC(12,2)", "DECIMAL(12, 2)");
    is("DECIMAL(5)", "DECIMAL(5, 0)");
    is("DECIMAL", "DECIMAL(38, 9)");
    for (const char* type : {"DATE", "TIME", "INTERVAL"})
        is(type, type);
    for (const std::string type : {"DECIMAL(39)", "DECIMAL(2, 3)", "TIMESTAMP(9)", "VARCHAR(", "DATE(1)"})
        CHECK(!parse("CREATE STREAM s (a " + type + ")"));
}

TEST_CASE("windows as Flink, RisingWave and ksqlDB write them") {
    const auto is = [](const std::string& written, const std::string& stored) {
        const auto view = view_from(written);
        CHECK((view ? source_text(view.value()) : view.error().detail).find(stored) != std::string::npos);
    };
    is("TUMBLE(s, INTERVAL '10' SECOND)", "TUMBLE(s, 10s)");
    is("TUMBLE(s, ts, INTERVAL '2 minutes')", "TUMBLE(s, 2m)");
    is("TUMBLE(s, INTERVAL 1 YEAR)", "TUMBLE(s, 12mo)");
    is("TABLE(TUMBLE(TABLE s, DESCRIPTOR(ts), INTERVAL '10' MINUTES))", "TUMBLE(s, 10m)");
    is("HOP(s, INTERVAL '10' MINUTE, INTERVAL '1' MINUTE)", "HOP(s, 10m, 1m)");
    is("HOP(s, ts, INTERVAL '1' MINUTE, INTERVAL '10' MINUTE)", "HOP(s, 10m, 1m)");
    is("HOP(s, ts, 10m, 1m)", "the slide comes first: HOP(s, ts, 1m, 10m)");
    is("SESSION(s, ts, INTERVAL '30' MINUTE)", "SESSION(s, 30m)");
    is("s WINDOW TUMBLING (SIZE 10 SECONDS)", "TUMBLE(s, 10s)");
    is("s WINDOW HOPPING (SIZE 1 HOUR, ADVANCE BY 5 MINUTES)", "HOP(s, 1h, 5m)");
    is("s WINDOW SESSION (60 SECONDS)", "SESSION(s, 1m)");
    is("TUMBLE(s, INTERVAL '0' SECOND)", "above zero");
    for (const std::string length : {"'-1' DAY", "'1 month 1 day'", "'10'", "'999999' WEEK", ""})
        is("TUMBLE(s, INTERVAL " + length + ")", "expected months or a fixed length");
}

TEST_CASE("OFFSET names the day on which weeks start, or a warning does") {
    const auto window = [](const std::string& offset) {
        return view_from("TUMBLE(s, 1w) OFFSET " + offset).value().window;
    };
    constexpr std::int64_t hour_ms = 3'600'000;
    CHECK(window("MONDAY 6h").offset_ms == 102 * hour_ms);
    CHECK(window("sunday").offset_ms == window("3d").offset_ms);
    CHECK(window("THURSDAY 6h").warning.empty());
    CHECK(window("102h").warning.empty());
    CHECK(window("6h").warning.starts_with("these weeks start on Thursday"));
    CHECK(window("-2h").warning.find("OFFSET WEDNESDAY 22h") != std::string::npos);
    CHECK(!view_from("TUMBLE(s, 1d) OFFSET MONDAY"));
    CHECK(!view_from("TUMBLE(s, 1w) OFFSET MONDAY 24h"));
}

}  // namespace
}  // namespace weir::sql
