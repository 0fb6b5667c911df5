// Which statements are rewritten, and how. That they keep their answers is shown in query/pushed_table_test.cc.
#include "sql/pushdown.h"

#include "sql/tokens.h"

#include <catch2/catch_test_macros.hpp>

#include <array>
#include <string>

using namespace weir;
using namespace weir::sql;

namespace {

std::optional<Pushdown> pushed_down(const std::string& text) {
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
                            [](const std::string& name) { return name != "random" && name != "group_concat"; }});
}

// "groups", "rows top", "parts, rows"; "": nothing is moved.
void is_scanned_as(const std::string& text, const std::string& want, const std::string& want_sql = "") {
    INFO(text);
    constexpr std::array modes = {"rows", "groups", "parts"};
    const Pushdown got = pushed_down(text).value_or(Pushdown{});
    std::string shown;
    for (const PushedScan& scan : got.scans)
        shown += (shown.empty() ? "" : ", ") + std::string(modes.at(static_cast<std::size_t>(scan.mode))) +
                 (scan.top ? " top" : "");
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
    is_scanned_as("SELECT count(*) * 1.0 / (SELECT count(*) FROM s) FROM s GROUP BY n", "groups, groups");
}

TEST_CASE("pushdown: parts are for what SQLite must still join, filter or group") {
    is_scanned_as("SELECT name, sum(n) AS k FROM s JOIN c ON code = n GROUP BY 1", "parts",
                  R"(SELECT name, weir_sum("weir 0 0") AS k FROM "weir 0" AS "s" JOIN c ON code = n GROUP BY 1)");
    is_scanned_as("SELECT path, sum(n) FROM s", "parts");
    is_scanned_as("SELECT path, max(n) FROM s", "rows");  // the path of the first row with that n
    is_scanned_as("SELECT count(*) FROM s GROUP BY path COLLATE NOCASE", "parts");
    is_scanned_as("SELECT DISTINCT path FROM s", "parts");
    is_scanned_as("SELECT rank() OVER (ORDER BY count(*)) FROM s GROUP BY n", "parts");
    is_scanned_as("SELECT count(*) FROM s UNION SELECT sum(n) FROM s ORDER BY 1", "parts, parts");
}

TEST_CASE("pushdown: rows are filtered, and cut to the first of an order") {
    is_scanned_as("SELECT doc->'a'->>'b' AS x FROM s WHERE n = 1 AND random() > 0", "rows",
                  R"(SELECT coalesce("weir 0 member 0", NULL) AS x FROM "weir 0" AS "s" WHERE 1 AND random() > 0)");
    is_scanned_as("SELECT * FROM s ORDER BY ts DESC LIMIT 5", "rows top");
    is_scanned_as("SELECT n FROM s WHERE random() > 0 ORDER BY 1 LIMIT 5", "rows");
    is_scanned_as("SELECT group_concat(path) FROM s ORDER BY n LIMIT 5", "rows");
    is_scanned_as("SELECT sum(code) FROM s JOIN c ON code = n WHERE n > 1", "rows");
}

TEST_CASE("pushdown: other statements stay as they are") {
    for (const char* text : {"SELECT * FROM s LIMIT 5", "SELECT count(*) FROM s NOT INDEXED",
                             "SELECT count(*) FROM s WHERE id IN ('a', 'b')", "SELECT n FROM s WHERE _offset > 5",
                             "SELECT count(*) FROM c", "SELECT count(*) FROM c LEFT JOIN s ON n = code",
                             "SELECT count(*) FROM s RIGHT JOIN c ON n = code", "SELECT count(*) FROM s NATURAL JOIN c",
                             "SELECT (SELECT count(*) FROM s WHERE n = code) FROM c", "SELECT max(rowid) FROM s",
                             "WITH a AS (SELECT count(*) FROM s), s AS (SELECT 1) SELECT * FROM a",
                             "SELECT json_array(json_extract(doc, '$.a')) FROM s WHERE n = 1", "SELECT",
                             "SELECT count(*) FROM s WHERE", ""})
        is_scanned_as(text, "");
    is_scanned_as("SELECT count(*) FROM s WHERE " + std::string(500, '(') + "n" + std::string(500, ')'), "");
}
