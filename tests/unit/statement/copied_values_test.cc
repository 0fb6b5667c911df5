#include "statement/writing/copied_values.h"

#include "sql/column_paths.h"
#include "sql/statement.h"

#include <catch2/catch_test_macros.hpp>

#include <cstdint>
#include <string>
#include <string_view>

namespace weir::statement {
namespace {

record::Stream stream_for_copy(const std::string& columns) {
    const std::string text = "CREATE STREAM s (" + columns + ")";
    return sql::stream_of(sql::parse_as<sql::CreateStream>(text).value(), text);
}

bool copy_keeps_values(const record::Stream& source, const std::string& target_columns, std::string_view event,
                       std::int64_t offset) {
    const record::Stream target = stream_for_copy(target_columns);
    CopiedValues values(source, target);
    const Status checked = values.check({.bytes = event, .partition = 0, .offset = offset});
    CHECK((checked || checked.error().code == Errc::conflict));
    return checked.has_value();
}

TEST_CASE("copied values: only a shared column with a past needs a check") {
    record::Stream source = stream_for_copy("a INTEGER, b INTEGER");
    const record::Stream both = stream_for_copy("a INTEGER, b INTEGER"), only_b = stream_for_copy("b INTEGER");
    CHECK(!CopiedValues(source, both).may_change());
    source.schema.columns[0].earlier_paths.push_back({{sql::member_path("old")}, {5}});
    CHECK(CopiedValues(source, both).may_change());
    CHECK(!CopiedValues(source, only_b).may_change());
}

TEST_CASE("copied values: an event that is read by an earlier name is refused, unless the target reads that too") {
    record::Stream source = stream_for_copy("a INTEGER");
    source.schema.columns[0].earlier_paths.push_back({{sql::member_path("old")}, {5}});
    CHECK(!copy_keeps_values(source, "a INTEGER", R"({"old":1})", 4));
    CHECK(!copy_keeps_values(source, "a INTEGER", R"({"old":1,"a":2})", 4));
    CHECK(!copy_keeps_values(source, "a TEXT", R"({"old":1})", 4));
    CHECK(copy_keeps_values(source, "a INTEGER", R"({"old":1})", 5));
    CHECK(copy_keeps_values(source, "a INTEGER", R"({"old":1,"a":1})", 4));
    CHECK(copy_keeps_values(source, "a TEXT", R"({"a":1})", 5));
    CHECK(copy_keeps_values(source, "a INTEGER FROM '$.old' OR '$.a'", R"({"old":1})", 4));
}

TEST_CASE("copied values: an event that has an earlier DEFAULT is refused") {
    record::Stream source = stream_for_copy("a INTEGER DEFAULT 7");
    source.schema.columns[0].earlier_defaults.push_back({"", {5}});
    CHECK(!copy_keeps_values(source, "a INTEGER DEFAULT 7", "{}", 4));
    CHECK(copy_keeps_values(source, "a INTEGER DEFAULT 7", "{}", 5));
    CHECK(copy_keeps_values(source, "a INTEGER DEFAULT 7", R"({"a":1})", 4));
    CHECK(copy_keeps_values(source, "a INTEGER", "{}", 4));
}

}  // namespace
}  // namespace weir::statement
