#include "syntax/stale_clause.h"

#include "syntax/parser.h"

#include <catch2/catch_test_macros.hpp>

#include <string>

namespace weir::syntax {
namespace {

TEST_CASE("stale clause: only the last two words count, and only where they cannot be names") {
    const auto f = [](std::string text, const std::string& want) {
        CAPTURE(text);
        CHECK(read_query(text, Grammar::weir).has_value());
        const bool has_clause = text != want;
        CHECK(ends_with_allow_stale(text) == has_clause);
        CHECK(remove_allow_stale(text) == has_clause);
        CHECK(text == want);
    };
    f("SELECT * FROM t ALLOW STALE", "SELECT * FROM t            ");
    f("SELECT 1 allow /* x */ Stale; -- y", "SELECT 1       /* x */      ; -- y");
    f("SELECT * FROM t u LIMIT 1 ALLOW STALE", "SELECT * FROM t u LIMIT 1            ");
    f("SELECT * FROM allow ALLOW STALE", "SELECT * FROM allow            ");
    for (const char* text : {"SELECT * FROM allow stale", "SELECT * FROM t, allow stale", "SELECT allow stale FROM t",
                             "SELECT 'ALLOW STALE'", "SELECT * FROM t -- ALLOW STALE", "SELECT stale FROM t allow"})
        f(text, text);
    CHECK(!read_query("SELECT * FROM (SELECT 1 ALLOW STALE)", Grammar::weir));
}

}  // namespace
}  // namespace weir::syntax
