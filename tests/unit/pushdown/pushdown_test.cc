// Which statements are rewritten, and how. That they keep their answers is shown in query/pushed_table_test.cc.
#include "pushdown/pushdown.h"

#include "binder/tokens.h"

#include <catch2/catch_test_macros.hpp>

#include <array>
#include <string>

using namespace weir;
using namespace weir::sql;

namespace {

std::optional<Pushdown> pushed_down(const std::string& text, bool allows_lookups = false) {
    static const TableShape events = {"s",
                                      {{"id", "TEXT"},
                                       {"ts", "TIMESTAMP"},
                                       {"n", "INTEGER"},
                                       {"path", "TEXT"},
                                       {"doc", "JSON"},
                                       {"_offset", "INTEGER"}}};
    static const TableShape codes = {"c", {{"code", "INTEGER"}, {"name", "TEXT"}}};
    return push_down(text, {[](std::string_view name) {
                                return name == "s" ? &events : name == "c" ? &codes : nullptr;
                            },
                            [](const std::string& name) {
                                return name == "s" ? std::optional(PushdownCatalog::Stream{9, {0}}) : std::nullopt;
                            },
                            [](const std::string& name) { return name != "random" && name != "group_concat"; },
                            [](const std::string&) { return std::optional<std::int64_t>(9); }, allows_lookups});
}

// "firsts window ": what happens before the scan gets its rows.
std::string sources_of(const PushedScan& scan) {
    if (scan.source.empty()) return {};
    std::string shown = sources_of(scan.source[0]) + (scan.source[0].top ? "firsts " : "");
    for (std::size_t i = 0; i < scan.source[0].windows.size(); ++i)
        shown += "window ";
    return shown;
}

// "groups", "rows top", "parts, rows"; "": nothing is moved.
void is_scanned_as(const std::string& text, const std::string& want, const std::string& want_sql = "") {
    INFO(text);
    constexpr std::array modes = {"rows", "groups", "parts"};
    const Pushdown got = pushed_down(text).value_or(Pushdown{});
    std::string shown;
    for (const PushedScan& scan : got.scans)
        shown += (shown.empty() ? "" : ", ") + sources_of(scan) +
                 std::string(modes.at(static_cast<std::size_t>(scan.mode))) +
                 (!scan.top                     ? ""
                  : scan.top->partition.empty() ? " top"
                                                : " firsts") +
                 (scan.finds_by_key ? " by key" : "");
    CHECK(shown == want);
    if (!want_sql.empty()) CHECK(got.sql == want_sql);
}

}  // namespace

TEST_CASE("pushdown: finished groups replace GROUP BY") {
    is_scanned_as(
        "SELECT path, count(*) AS k FROM s WHERE n > ? GROUP BY 1 HAVING k > ? ORDER BY 2 DESC", "groups",
        R"(SELECT path, coalesce("weir 0 1", NULL) AS k FROM "weir 0" AS "s"  WHERE k > ?2 ORDER BY 2 DESC, "s"."path" DESC)");
    is_scanned_as(
        "SELECT doc->>'$.a', median(n), count(DISTINCT path), sum(n * 2) FILTER (WHERE n > 1) FROM s GROUP BY 1",
        "groups");
    is_scanned_as("SELECT upper(path), max(ts) FROM s GROUP BY path", "groups");
    is_scanned_as("SELECT avg(k) FROM (SELECT count(*) AS k FROM s GROUP BY path)", "groups");
    is_scanned_as("SELECT DISTINCT path FROM s", "groups");
    is_scanned_as("SELECT count(*) FROM s UNION SELECT sum(n) FROM s ORDER BY 1", "groups, groups");
    is_scanned_as("SELECT (SELECT max(ts) FROM s WHERE n = code) FROM c", "groups");
    is_scanned_as("SELECT path, sum(n) FROM (SELECT path, n FROM s UNION ALL SELECT name, code FROM c) GROUP BY 1",
                  "groups");
    is_scanned_as("SELECT n FROM s EXCEPT SELECT code FROM c", "groups");
    is_scanned_as("SELECT count(*) * 1.0 / (SELECT count(*) FROM s) FROM s GROUP BY n", "groups, groups");
}

TEST_CASE("pushdown: parts are for what SQLite must still join, filter or group") {
    is_scanned_as("SELECT name, sum(n) AS k FROM s JOIN c ON code = n GROUP BY 1", "parts",
                  R"(SELECT name, weir_sum("weir 0 1") AS k FROM "weir 0" AS "s" JOIN c ON code = n GROUP BY 1)");
    is_scanned_as("SELECT path, sum(n) FROM s", "parts");
    is_scanned_as("SELECT path, max(n) FROM s", "rows");  // the path of the first row with that n
    is_scanned_as("SELECT count(*) FROM s GROUP BY path COLLATE NOCASE", "parts");
    is_scanned_as("SELECT rank() OVER (ORDER BY count(*)) FROM s GROUP BY n", "parts");
    is_scanned_as("SELECT DISTINCT path FROM s UNION ALL SELECT name FROM c", "parts");
}

TEST_CASE("pushdown: rows are filtered, and cut to the first of an order") {
    is_scanned_as("SELECT doc->'a'->>'b' AS x FROM s WHERE n = 1 AND random() > 0", "rows",
                  R"(SELECT coalesce("weir 0 member 0", NULL) AS x FROM "weir 0" AS "s" WHERE 1 AND random() > 0)");
    is_scanned_as("SELECT * FROM s ORDER BY ts DESC LIMIT 5", "rows top");
    is_scanned_as("SELECT n FROM s WHERE random() > 0 ORDER BY 1 LIMIT 5", "rows");
    is_scanned_as("SELECT group_concat(path) FROM s ORDER BY n LIMIT 5", "rows");
    is_scanned_as("SELECT sum(code) FROM s JOIN c ON code = n WHERE n > 1", "rows");
}

TEST_CASE("pushdown: every stream of a join or a subquery is scanned") {
    is_scanned_as(
        "SELECT count(*) FROM s a JOIN s b ON a.n = b.n AND b.path = 'x' WHERE a.n > 1", "parts, rows",
        R"sql(SELECT coalesce(sum("weir 0 1"), 0) AS "count(*)" FROM "weir 0" a JOIN "weir 1" b ON a.n = b.n AND 1 WHERE 1)sql");
    is_scanned_as(
        "SELECT name FROM c LEFT JOIN s ON n + 1 = code AND n > 1 WHERE n < 9", "rows",
        R"(SELECT name FROM c LEFT JOIN "weir 0" AS "s" ON n + 1 = code AND (code) = "weir 0 key 0" AND 1 WHERE n < 9)");
    is_scanned_as("SELECT count(*) FROM s JOIN (SELECT code AS n FROM c) USING (n)", "parts");
    is_scanned_as("SELECT count(*) FROM s RIGHT JOIN c ON n = code", "rows");
    is_scanned_as("SELECT count(*) FROM s NATURAL JOIN c", "rows");
    is_scanned_as("SELECT (SELECT count(*) FROM s WHERE n < code) FROM c", "rows");
    is_scanned_as("SELECT sum(count(*)) OVER w FROM s GROUP BY n WINDOW w AS (ORDER BY n)", "parts");
    is_scanned_as("WITH a AS (SELECT n FROM s UNION ALL SELECT doc->>'n' FROM s) SELECT sum(n) FROM a", "rows, rows");
    is_scanned_as("SELECT n FROM c JOIN s ON id = name", "rows by key");
    is_scanned_as("SELECT n FROM (SELECT * FROM s) WHERE id = 'a'", "rows by key");
}

TEST_CASE("pushdown: the first rows of each group") {
    const std::string numbered = "(SELECT *, row_number() OVER (PARTITION BY path ORDER BY ts DESC) AS k FROM s)";
    is_scanned_as("SELECT * FROM " + numbered + " WHERE k = 1", "firsts window rows");
    is_scanned_as("WITH a AS " + numbered + " SELECT * FROM c LEFT JOIN a ON n = code AND ? >= a.k",
                  "firsts window rows");
    is_scanned_as("SELECT * FROM " + numbered + " WHERE k > 1", "window rows");
    is_scanned_as("SELECT * FROM " + numbered + " WHERE n = 1", "window rows");
    is_scanned_as("SELECT * FROM c FULL JOIN " + numbered + " ON k = 1", "window rows");
    is_scanned_as("WITH a AS " + numbered + " SELECT * FROM a, a b WHERE a.k = 1", "window rows");
    is_scanned_as("SELECT * FROM (SELECT *, rank() OVER (PARTITION BY path ORDER BY ts) AS n FROM s) WHERE n = 1",
                  "window rows");
}

TEST_CASE("pushdown: window functions, and the filters and groups above them") {
    const std::string visit = " OVER (PARTITION BY path ORDER BY ts)";
    const std::string gaps = "(SELECT path, ts, ts - lag(ts)" + visit + " AS gap FROM s)";
    is_scanned_as("SELECT count(*) FROM " + gaps + " WHERE gap > 9", "window groups");
    is_scanned_as(
        "WITH a AS (SELECT *, sum(gap > 9)" + visit + " AS k FROM " + gaps + ") SELECT max(ts) FROM a GROUP BY path, k",
        "window window groups");
    is_scanned_as("SELECT lead(n)" + visit + ", rank()" + visit + " FROM (SELECT * FROM s WHERE n > 1)", "window rows");
    is_scanned_as("SELECT * FROM " + gaps + " ORDER BY gap DESC LIMIT 3", "window rows top");
    is_scanned_as("SELECT sum(n) OVER (ORDER BY ts ROWS 3 PRECEDING) FROM s", "window rows");
    is_scanned_as("SELECT rank() OVER (ORDER BY path COLLATE NOCASE) FROM s", "rows");
    is_scanned_as("SELECT row_number() OVER () FROM s LIMIT 3", "rows");
    is_scanned_as("SELECT rank()" + visit + " FROM s WHERE id = 'a'", "");
    CHECK_FALSE(pushed_down("SELECT * FROM c JOIN " + gaps + " ON path = name").value_or(Pushdown{}).passes.empty());
    CHECK(pushed_down("SELECT * FROM c JOIN " + gaps + " ON ts = code").value_or(Pushdown{}).passes.empty());
}

TEST_CASE("pushdown: other statements stay as they are") {
    for (const char* text : {"SELECT * FROM s LIMIT 5", "SELECT count(*) FROM s NOT INDEXED",
                             "SELECT count(*) FROM s WHERE id IN ('a', 'b')", "SELECT n FROM s WHERE _offset > 5",
                             "SELECT count(*) FROM c", "SELECT max(rowid) FROM s",
                             "WITH a AS (SELECT count(*) FROM s), s AS (SELECT 1) SELECT * FROM a",
                             "SELECT json_array(json_extract(doc, '$.a')) FROM s WHERE n = 1", "SELECT",
                             "SELECT count(*) FROM s WHERE", ""})
        is_scanned_as(text, "");
    is_scanned_as("SELECT count(*) FROM s WHERE " + std::string(500, '(') + "n" + std::string(500, ')'), "");
}

TEST_CASE("pushdown: the other tables of a grouped join become lookups of its largest stream") {
    const auto lookups = [](const std::string& text) {
        std::string all;
        for (const PushedScan& scan : pushed_down(text, true).value_or(Pushdown{}).scans)
            for (const PushedScan::Lookup& lookup : scan.lookups)
                all += lookup.sql + ";";
        return all;
    };
    CHECK(lookups("SELECT name, sum(n) FROM s JOIN c ON code = n WHERE code > 1 GROUP BY 1") ==
          R"(SELECT "code", 1, "name" FROM c WHERE (code > 1);)");
    CHECK(lookups("SELECT count(*) FROM s LEFT JOIN c ON code = n AND code > 1 WHERE name IS NULL") ==
          R"(SELECT "code", "name" FROM c WHERE (code > 1);)");
    CHECK(lookups("SELECT max(y.name) FROM c y, c x, s WHERE y.code = x.code + 1 AND x.name = path") ==
          R"(SELECT "name", 1, "code" FROM c AS "x";SELECT "code", 1, "name" FROM c AS "y";)");
    for (const std::string text :
         {"SELECT name FROM s JOIN c ON code = n", "SELECT count(*) FROM c LEFT JOIN s ON code = n",
          "SELECT count(*) FROM s JOIN c ON code < n", "SELECT count(*) FROM s LEFT JOIN c ON code = n AND n > 1",
          "SELECT count(*) FROM s FULL JOIN c ON code = n", "SELECT count(*) FROM s a JOIN s b ON a.n = b.n",
          "SELECT count(*) FROM s JOIN c ON name = path COLLATE NOCASE",
          "SELECT count(*) FROM s NOT INDEXED JOIN c ON code = n",
          "SELECT 1 UNION ALL SELECT * FROM (SELECT count(*) FROM s JOIN c ON code = n)"}) {
        INFO(text);
        CHECK(lookups(text).empty());
    }
}
