#include "sql/difference.h"

#include "sql/definition_text.h"

#include <catch2/catch_test_macros.hpp>

#include <string>
#include <utility>
#include <variant>

namespace weir::sql {
namespace {

CreateStream stream_with(const std::string& columns) {
    auto parsed = parse("CREATE STREAM s (" + columns + ")");
    REQUIRE(parsed.has_value());
    return std::get<CreateStream>(std::move(parsed).value());
}

// Returns the first proposal without its head, or the refusal.
std::string first_alteration(const std::string& stored, const std::string& wanted) {
    const auto found =
        difference(stream_with(stored), stream_with(wanted), false, [](const record::Column&) { return false; });
    if (!found) return found.error().detail;
    if (found.value().alterations.empty()) return "";
    return found.value().alterations[0].statement.substr(std::string("ALTER STREAM s ").size());
}

}  // namespace

TEST_CASE("difference: a column of version 0.3 has the type that it was declared with") {
    CHECK(first_alteration("a DECIMAL(12, 2)", "a DECIMAL(12,2) EXACT").empty());
    CHECK(first_alteration("a DECIMAL(12, 2) EXACT", "a NUMERIC(12, 2)").empty());
    CHECK(first_alteration("a DECIMAL(38, 9)", "a DECIMAL").empty());
    CHECK(first_alteration("a DECIMAL EXACT", "a DECIMAL").empty());
    CHECK(first_alteration("a TIMESTAMP(6)", "a TIMESTAMP(6)").empty());
    CHECK(first_alteration("a TEXT", "a UUID").empty());
    CHECK(first_alteration("a UUID EXACT", "a TEXT") == "ALTER COLUMN a TYPE TEXT");
    CHECK(first_alteration("a INTEGER", "a UUID") == "ALTER COLUMN a TYPE UUID");
    CHECK(first_alteration("a DECIMAL(12, 2)", "a DECIMAL(14, 2)") == "ALTER COLUMN a TYPE DECIMAL(14, 2)");
}

TEST_CASE("difference: a column is known by its path before its name") {
    CHECK(first_alteration("a TEXT, b TEXT NUMBER 7", "b TEXT, a TEXT").empty());
    CHECK(first_alteration("a TEXT", "b TEXT FROM '$.a'") == "RENAME COLUMN a TO b");
    CHECK(first_alteration("a TEXT", "a TEXT FROM KEY") == "ALTER COLUMN a SET FROM KEY");
    CHECK(first_alteration("a TEXT", "a TEXT, b TEXT FROM '$.a'") == "ADD COLUMN b TEXT FROM '$.a'");
    CHECK(first_alteration("a TEXT, b TEXT", "b TEXT FROM '$.a'") == "RENAME COLUMN b TO b_old, RENAME COLUMN a TO b");
    CHECK(first_alteration("a TIMESTAMP, b TIMESTAMP FROM '$.a', EVENT TIME a",
                           "a TIMESTAMP, b TIMESTAMP FROM '$.a', EVENT TIME b")
              .find("EVENT TIME must remain a") != std::string::npos);
}

TEST_CASE("definition text: only the spelling of keywords and functions does not count") {
    CHECK(is_same_sql("SELECT count(*) FROM t GROUP BY a", "select COUNT( * ) -- all\n from \"t\" group by a"));
    CHECK_FALSE(is_same_sql("SELECT userId FROM t", "SELECT userid FROM t"));
    CHECK_FALSE(is_same_sql("SELECT 'a'", "SELECT 'A'"));
    CHECK_FALSE(is_same_sql("SELECT NULL", "SELECT \"NULL\""));
    CHECK_FALSE(is_same_sql("SELECT a", "SELECT a, b"));
}

}  // namespace weir::sql
