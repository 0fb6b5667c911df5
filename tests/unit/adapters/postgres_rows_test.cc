#include "adapters/postgres_rows.h"

#include "base/encodings.h"

#include <catch2/catch_test_macros.hpp>

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace weir::adapters {
namespace {

std::string cells_text(const DatabaseRow& row) {
    std::string text;
    for (const DatabaseCell& cell : row)
        text += cell.state == DatabaseCell::State::text   ? '<' + std::string(cell.text) + '>'
                : cell.state == DatabaseCell::State::null ? "null"
                                                          : "unchanged";
    return text;
}

TEST_CASE("PostgreSQL's values become JSON with all their digits") {
    const auto f = [](const char* type, std::string_view text, const char* want) {
        std::string out;
        append_postgres_json(out, PostgresType::named(type), text);
        CHECK(out == want);
    };
    f("numeric", "-0.12345678901234567890123", "-0.12345678901234567890123");
    f("float8", "1e+100", "1e+100");
    f("float8", "-Infinity", R"("-Infinity")");
    f("timestamptz", "2026-03-05 08:15:00.000001+00", R"("2026-03-05T08:15:00.000001Z")");
    f("timestamp", "0044-03-15 00:00:00 BC", R"("0044-03-15 00:00:00 BC")");
    f("date", "2026-03-05", R"("2026-03-05")");
    f("bytea", "\\x", R"("")");
    f("_bytea", R"({"\\x00ff"})", R"(["AP8="])");
    f("_text", R"({NULL,"NULL","a,}\"\\",""})", R"([null,"NULL","a,}\"\\",""])");
    f("_jsonb", R"({"{\"a\": 1}",2})", R"([{"a": 1},2])");
    f("_bool", "[0:0][1:2]={{t,f}}", "[[true,false]]");
    f("_int4", "{}", "[]");
}

TEST_CASE("PostgreSQL's money and intervals become numbers") {
    const auto f = [](const char* type, int money_places, std::string_view text, const char* want, bool is_exact) {
        const CellNumber number = mirror_form_of({"c", 0, -1, type}, money_places).to_number(text);
        CHECK(number.json == want);
        CHECK(number.is_exact == is_exact);
    };
    f("money", 2, "-$1,234.50", "-1234.50", true);
    f("money", 2, "1.234,50 €", "1234.50", true);
    f("money", 2, "(HK$0.05)", "-0.05", true);
    f("money", 0, "￥1,234", "1234", true);
    f("money", 3, "د.ك. 1,234.500-", "-1234.500", true);
    f("interval", 2, "PT0S", "0", true);
    f("interval", 2, "P1DT-1H-1M-0.0105S", "82739989", true);
    f("interval", 2, "PT0.0099S", "10", true);
    f("interval", 2, "PT0.0094S", "9", false);
    f("interval", 2, "P1MT1M", "2592060000", false);
    f("interval", 2, "P999999999999Y", "", true);
    f("interval", 2, "infinity", "", true);
    CHECK(!mirror_form_of({"c", 0, -1, "interval", true}).to_number);
}

TEST_CASE("a mirror's key keeps all digits") {
    const auto f = [](const char* type, std::int32_t modifier, const char* want, const char* of_key) {
        CHECK(mirrored_type({"c", 0, modifier, type, false}) == want);
        CHECK(mirrored_type({"c", 0, modifier, type, true}) == of_key);
    };
    const auto digits = [](std::int32_t precision, std::int32_t scale) { return (precision << 16 | scale) + 4; };
    f("numeric", -1, "DECIMAL", "DECIMAL");
    f("numeric", digits(18, 0), "DECIMAL(18, 0)", "INTEGER");
    f("numeric", digits(19, 0), "DECIMAL(19, 0)", "DECIMAL(19, 0)");
    f("numeric", digits(39, 2), "DECIMAL", "DECIMAL");
    f("timestamptz", -1, "TIMESTAMP(6)", "TIMESTAMP(6)");
    f("timestamp", 3, "TIMESTAMP", "TIMESTAMP");
    f("_int4", -1, "JSON", "TEXT");
    f("uuid", -1, "TEXT", "TEXT");
}

TEST_CASE("a target names a table or a schema, and is written back the same") {
    const auto f = [](const std::string& target, const char* schema, const char* name, bool has_all) {
        const TablePattern pattern = table_pattern(target);
        CHECK(pattern.schema == schema);
        CHECK(pattern.name == name);
        CHECK(pattern.has_all == has_all);
        if (!has_all && !pattern.schema.empty()) CHECK(table_target(schema, name) == target);
    };
    f("User", "", "User", false);
    f("public.User", "public", "User", false);
    f("public.*", "public", "*", true);
    f(R"(public."*")", "public", "*", false);
    f(R"("a.b"."c""d")", "a.b", R"(c"d)", false);
}

TEST_CASE("a line of COPY has its escapes undone") {
    DatabaseRow row;
    std::string scratch;
    parse_copy_line("a\\tb\t\\N\t\\\\N\t\\n\\\\\t\n", row, scratch);
    CHECK(cells_text(row) == "<a\tb>null<\\N><\n\\><>");
}

TEST_CASE("a replication message is read whole or refused") {
    const std::string head = 'w' + std::string(24, '\0');
    const std::string update = head + from_hex(
                                          "55000040004b0002740000000131"
                                          "6e4e000274000000013275")
                                          .value_or("");
    LogMessage message;
    REQUIRE(parse_wal_message(update, message));
    CHECK(message.kind == LogMessage::Kind::update);
    CHECK(message.tables.at(0) == 16384);
    CHECK(message.has_only_key);
    CHECK(cells_text(message.before) == "<1>null");
    CHECK(cells_text(message.after) == "<2>unchanged");
    for (std::size_t size = 0; size < update.size(); size++)
        CHECK(!parse_wal_message(std::string_view(update).substr(0, size), message));
    CHECK(!parse_wal_message(head + "T\xff\xff\xff\xff", message));
    CHECK(!parse_wal_message(head + '?', message));
    CHECK(lsn_text(lsn_of_text("16/B374D848")) == "16/B374D848");
}

TEST_CASE("a history file says where each earlier timeline ends") {
    const std::string history = "1\t0/3000158\tno recovery target specified\n\n12\tA/B0\tbefore 2\t\n";
    CHECK(timeline_end(history, 1) == 0x3000158);
    CHECK(timeline_end(history, 12) == 0xA000000B0);
    CHECK(timeline_end(history, 2) == 0);
}

}  // namespace
}  // namespace weir::adapters
