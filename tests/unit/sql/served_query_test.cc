#include "sql/served_query.h"

#include <catch2/catch_test_macros.hpp>

#include <string>
#include <vector>

TEST_CASE("served query: a list is read only where it cannot be taken for one value") {
    const auto read = [](const std::string& condition) {
        const weir::sql::ListParameter lists[] = {{":l", "DATE"}};
        const auto text = weir::sql::with_list_subqueries("SELECT " + condition, lists);
        return text ? text.value().substr(7) : "refused";
    };
    CHECK(read("a NOT IN ( :l )") == "a NOT IN ( SELECT CAST(value AS DATE) FROM json_each(:l) )");
    for (const char* same : {":l IS NOT NULL", "json_array_length(:l)", "a IN (:other)", "a IN (':l') -- :l"})
        CHECK(read(same) == same);
    for (const char* wrong : {"a <> :l", "a IN (:l, 1)", "a IN (:l || '')", ":l IN (a)", "a IN :l", ":l IS a"})
        CHECK(read(wrong) == "refused");
}

TEST_CASE("served query: unnamed columns are those that reach the result") {
    const auto f = [](const char* query, const std::vector<std::string>& want) {
        CHECK(weir::sql::unnamed_columns(query) == want);
    };
    f("SELECT a, t.b, c + 1 AS d, sum(e * 2) FROM t", {"sum(e * 2)"});
    f("SELECT a FROM (SELECT a, b + 1 FROM t) WHERE a IN (SELECT max(a) FROM t) UNION SELECT 2", {});
    f("WITH w AS (SELECT a + 1 FROM t) SELECT * FROM (SELECT *, 2 FROM w)", {"2", "a + 1"});
    f("WITH w(n) AS (SELECT a + 1 FROM t) SELECT * FROM w", {});
    f("WITH w AS (SELECT * FROM w) SELECT * FROM w", {});
    f("SHOW TABLES", {});
}
