#include "sql/difference.h"

#include "sql/statement.h"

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
        difference(stream_with(stored), stream_with(wanted), [](const record::Column&) { return false; });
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

TEST_CASE("difference: a CHECK and a DEFAULT are compared as trees") {
    CHECK(first_alteration("a REAL CHECK (CAST(a AS INTEGER) BETWEEN 1 AND 5)",
                           "a real check ((cast(\"a\" as integer) between 1 and (5)))")
              .empty());
    CHECK(first_alteration("a BOOLEAN DEFAULT (TRUE)", "a BOOLEAN DEFAULT true").empty());
    CHECK(first_alteration("a REAL CHECK (a - (1 - 2) > 0)", "a REAL CHECK (a - 1 - 2 > 0)") ==
          "ALTER COLUMN a SET CHECK (a - 1 - 2 > 0)");
}

TEST_CASE("difference: the stored RETAIN stays unless the statement has one") {
    const auto statement = [](const std::string& rest) {
        return std::get<CreateStream>(parse("CREATE STREAM s (retain TEXT) " + rest).value());
    };
    const auto changes = [&](const std::string& rest) {
        const auto is_kept = [](const record::Column&) { return false; };
        return difference(statement("RETAIN 3d"), statement(rest), is_kept).value().alterations.size();
    };
    CHECK(changes("") == 0);
    CHECK(changes("retain 7d") == 1);
    CHECK(changes("RETAIN FOREVER") == 1);
    CHECK(changes("WITH ('retention.ms' = '604800000')") == 1);
}

TEST_CASE("difference: a file may list any of a column's paths, and adds those that follow them") {
    const std::string both = "b TEXT FROM '$.a' OR '$.b'";
    for (const char* same : {"b TEXT", "b TEXT FROM '$.a'", "b TEXT FROM '$.a' OR '$.b'"})
        CHECK(first_alteration(both, same).empty());
    CHECK(first_alteration(both, "b TEXT FROM '$.b' OR '$.c'") == "ALTER COLUMN b ADD FROM '$.c'");
    CHECK(first_alteration(both, "b TEXT FROM '$.b' OR '$.a'") == "ALTER COLUMN b SET FROM '$.b' OR '$.a'");
    CHECK(first_alteration(both, "b TEXT FROM '$.c'") == "ALTER COLUMN b SET FROM '$.c'");
    CHECK(first_alteration(both, "a TEXT") == "RENAME COLUMN b TO a");
    CHECK(first_alteration("a TEXT", both) == "ALTER COLUMN a ADD FROM '$.b'");
}

}  // namespace weir::sql
