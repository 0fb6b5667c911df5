// What the names of stored SQL mean after its tables have changed.
#include "sql/bound_sql.h"

#include "binder/tokens.h"

#include <catch2/catch_test_macros.hpp>

#include <sstream>

namespace weir::sql {
namespace {

// Finds the tables t and u with these columns. One without columns does not exist.
FindShape two_tables(const std::string& t, const std::string& u) {
    std::vector<TableShape> shapes{{"t", {}}, {"u", {}}};
    for (TableShape& shape : shapes) {
        std::istringstream names(shape.name == "t" ? t : u);
        for (std::string name; names >> name;)
            shape.columns.emplace_back(name, name == "payload" ? "JSON" : "INTEGER");
    }
    std::erase_if(shapes, [](const TableShape& shape) { return shape.columns.empty(); });
    return [shapes](std::string_view name) { return find_named(shapes, name, &TableShape::name); };
}

TEST_CASE("bound SQL names what has changed its meaning") {
    const auto f = [](const std::string& text, const char* t, const char* u, const std::string& want) {
        CAPTURE(text, t, u);
        const auto drift = BoundSql{text}
                               .bound_to(two_tables("a b payload", "a c"))
                               .drift(two_tables(t, u),
                                      [](const std::string&, const std::string& column) { return column == "moved"; });
        REQUIRE((drift ? drift->error.subject : "") == want);
    };
    f("SELECT b FROM t WHERE a IN (SELECT a FROM u)", "b a z", "c z a", "");
    f("SELECT b FROM t WHERE a IN (SELECT a FROM u)", "a b", "c", "a");
    f("SELECT b FROM t WHERE a IN (SELECT a FROM u)", "a b", "", "");  // the query reports the missing table
    f("SHOW STREAMS; SELECT t.b FROM t", "a payload", "", "t.b");
    f("SELECT m FROM t", "m payload", "", "");
    f("SELECT * FROM t ORDER BY m", "m payload", "", "");
    f("SELECT moved FROM t", "moved payload", "", "moved");
    f("SELECT later FROM u", "", "later", "");
    f("SELECT a + 1 AS d FROM u GROUP BY d", "", "a d", "d");
    f("SELECT a + 1 AS d FROM u ORDER BY d", "", "a d", "");
    f("SELECT b FROM t, u", "b", "b", "b");
    f("SELECT b FROM t SEMI JOIN u ON t.a = c", "a b", "b c", "");
    f("SELECT 1 FROM t SEMI JOIN u ON b = c", "a b", "b c", "b");
    f("SELECT (SELECT 1 FROM json_each(b), u) FROM t", "b", "b", "b");
    f("SELECT 1 FROM t NATURAL JOIN u", "a b", "a b", "NATURAL JOIN");
    f("SELECT 1 FROM t JOIN u USING (a)", "a", "c", "USING (a)");
    f("SELECT * FROM u", "", "z c", "");
    f("SELECT * FROM t, u", "a b c", "a", "c");
    f("SELECT * FROM u ORDER BY 1", "", "c", "ORDER BY 1");
    f("WITH w(x, y) AS (SELECT * FROM u) SELECT x FROM w", "", "z c", "x");
    f("SELECT 1 AS x, 2 AS y UNION ALL SELECT * FROM u", "", "z c", "x");
}

TEST_CASE("only a staging column may take the name of a dropped column that bound SQL reads") {
    const auto drifts = [](const std::string& text, const std::string& taker) {
        TableShape shape{"t", {{"z", "INTEGER"}, {taker, "TEXT"}}};
        shape.identities = {"1.1", "1.2"};
        const FindShape find = [&shape](std::string_view) { return &shape; };
        const BoundSql bound = BoundSql{text}.bound_to(find);
        shape.columns = {{"z", "TEXT"}};
        shape.identities = {"1.2"};
        return bound.drift(find, [](const std::string&, const std::string&) { return false; }).has_value();
    };
    for (const char* text : {"SELECT * FROM t", "SELECT z FROM t"}) {
        CAPTURE(text);
        CHECK(drifts(text, "other"));
        CHECK_FALSE(drifts(text, "_weir_next_1"));
    }
}

TEST_CASE("bound SQL follows a rename, and keeps the names of its results") {
    const auto f = [](const std::string& text, const char* to, const std::string& want) {
        const auto next = BoundSql{text}.bound_to(two_tables("a b payload", "a c")).restated({"u", {{"c", to}}});
        REQUIRE((next ? next.value().sql : "") == want);
    };
    f("SELECT c, c + 1 FROM u; SELECT * FROM u", "d",
      "SELECT d AS c, d + 1 AS \"c + 1\" FROM u; SELECT a, d AS c FROM u");
    f("SELECT 1 FROM t WHERE b IN (SELECT c FROM u)", "d", "SELECT 1 FROM t WHERE b IN (SELECT d FROM u)");
    f("SELECT 1 FROM t, u WHERE b = c", "b", "SELECT 1 FROM t, u WHERE t.b = u.b");
    f("SELECT 1 FROM t, u WHERE m = c", "m", "SELECT 1 FROM t, u WHERE t.payload.m = u.m");
    f("SELECT 1 FROM u JOIN u v USING (c)", "d", "");
}

}  // namespace
}  // namespace weir::sql
