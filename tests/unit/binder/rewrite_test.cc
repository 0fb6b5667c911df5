#include "binder/rewrite.h"

#include "base/prng.h"
#include "sql/statement.h"
#include "sql/view_shape.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <map>
#include <string>

namespace weir::sql::rewrite_tests {
namespace {

// access(ts TIMESTAMP, status INTEGER, path TEXT), "my-stream"(ts, n), sys.streams(name, created_at),
// access_1h(window_start, n)
const TableShape* find(std::string_view name) {
    static const std::map<std::string, TableShape, std::less<>> catalog = [] {
        std::map<std::string, TableShape, std::less<>> shapes;
        const auto add = [&](const std::string& table, std::vector<std::pair<std::string, std::string>> columns) {
            shapes[table] = {table, std::move(columns)};
        };
        add("access", {{"ts", "TIMESTAMP"},
                       {"status", "INTEGER"},
                       {"path", "TEXT"},
                       {"_offset", "INTEGER"},
                       {"_append_time", "TIMESTAMP"}});
        shapes["access"].hidden = 2;
        add("offsets", {{"_offset", "TIMESTAMP"}, {"_key", "INTEGER"}});  // a view may call its columns so
        add("my-stream", {{"ts", "TIMESTAMP"}, {"n", "INTEGER"}});
        add("my", {{"x", "TEXT"}});
        add("sys.streams", {{"name", "TEXT"}, {"created_at", "TIMESTAMP"}});
        add("access_1h", {{"window_start", "TIMESTAMP"}, {"n", "INTEGER"}});
        add("texts", {{"ts", "TEXT"}});
        return shapes;
    }();
    const auto exact = catalog.find(name);
    if (exact != catalog.end()) return &exact->second;
    for (const auto& [key, shape] : catalog) {
        if (key.size() == name.size() && std::equal(key.begin(), key.end(), name.begin(), [](char a, char b) {
                return std::tolower(a) == std::tolower(b);
            })) {
            return &shape;
        }
    }
    return nullptr;
}

void rewrites(std::string_view text, std::string_view want) {
    INFO(text);
    auto result = rewrite_query(text, find);
    if (!result) FAIL(result.error().detail);
    CHECK(result.value().sql == want);
}
void unchanged(std::string_view text) {
    rewrites(text, text);
}

void types(std::string_view text, const std::vector<std::string>& want) {
    INFO(text);
    auto result = rewrite_query(text, find);
    if (!result) FAIL(result.error().detail);
    CHECK(result.value().column_types == want);
}

void refuses_query(std::string_view text, std::string_view where, std::string_view said) {
    INFO(text);
    auto result = rewrite_query(text, find);
    REQUIRE_FALSE(result.has_value());
    INFO(result.error().detail);
    CHECK(result.error().position == static_cast<std::int64_t>(where.empty() ? text.size() : text.find(where)));
    CHECK(result.error().detail.find(said) != std::string::npos);
}

// Conditions over the columns of `access`, by chance: times and texts in whatever SQL puts them into.
class ChanceCondition {
  public:
    explicit ChanceCondition(std::uint64_t seed) : prng_(seed) {}

    std::string condition(int depth) {
        return filled(one_of(". = .;. < .;. IS .;. >= . || .;. + . > .;. BETWEEN . AND .;. NOT IN (., .);"
                             "(., .) > (., .);NOT !;! OR ! AND . = .;. LIKE .;. IS NOT NULL"),
                      depth);
    }

  private:
    std::string value(int depth) {
        if (depth <= 0 || prng_.chance(0.2))
            return std::string(one_of("ts;_append_time;path;status;'2015-05-18';5;NULL;?;ts COLLATE nocase;now()"));
        return filled(one_of("(.);(!);+.;-.;. + .;. - .;. || .;. & .;max(., .);nullif(., .);coalesce(., .);lower(.);"
                             "date(.);iif(!, !, .);CASE WHEN ! THEN ! ELSE . END;CASE . WHEN . THEN . ELSE ! END"),
                      depth);
    }

    std::string_view one_of(std::string_view forms) {
        std::uint64_t skipped = prng_.below(1 + static_cast<std::uint64_t>(std::ranges::count(forms, ';')));
        for (; skipped > 0; --skipped)
            forms.remove_prefix(forms.find(';') + 1);
        return forms.substr(0, forms.find(';'));
    }

    // With a value for each '.', and a condition for each '!'.
    std::string filled(std::string_view form, int depth) {
        std::string out;
        for (const char c : form) {
            if (c == '.' || (c == '!' && depth <= 0))
                out += value(depth - 1);
            else if (c == '!')
                out += condition(depth - 1);
            else
                out += c;
        }
        return out;
    }

    Prng prng_;
};

}  // namespace

TEST_CASE("rewrite: names") {
    unchanged("SELECT * FROM access");
    unchanged("SELECT * FROM nowhere WHERE ts > 'a'");
    rewrites("SELECT * FROM sys.streams", "SELECT * FROM \"sys.streams\"");
    rewrites("SELECT * FROM SYS . streams", "SELECT * FROM \"sys.streams\"");
    rewrites("SELECT sys.streams.name, sys.streams.* FROM SYS.Streams",
             "SELECT \"sys.streams\".name AS \"name\", \"sys.streams\".* FROM \"sys.streams\"");
    rewrites("SELECT * FROM my-stream", "SELECT * FROM \"my-stream\"");
    rewrites("SELECT * FROM my-stream AS m, access JOIN my-stream ON 1",
             "SELECT * FROM \"my-stream\" AS m, access JOIN \"my-stream\" ON 1");
    unchanged("SELECT * FROM \"my-stream\"");
    unchanged("SELECT my-stream FROM my");
    rewrites("SELECT n FROM my-other", "SELECT n FROM my-other");
    unchanged("SELECT * FROM main.access");
    unchanged("SELECT value FROM json_each('[1]')");
    rewrites("SELECT 1; -- done", "SELECT 1");
    rewrites("EXPLAIN QUERY PLAN SELECT * FROM sys.streams;", "EXPLAIN QUERY PLAN SELECT * FROM \"sys.streams\"");
    const auto tables =
        rewrite_query("WITH my AS (SELECT 1) SELECT * FROM my, ACCESS, access a, (SELECT * FROM sys.streams)", find)
            .value()
            .tables;
    CHECK(tables == std::vector<std::string>{"access", "sys.streams"});
}

TEST_CASE("rewrite: a TIMESTAMP is compared in time") {
    rewrites("SELECT * FROM access WHERE ts >= '2015-05-18T00:00:00Z' ORDER BY ts",
             "SELECT * FROM access WHERE ts >= weir_time('2015-05-18T00:00:00Z') ORDER BY ts");
    rewrites("SELECT * FROM access WHERE '2015-05-18' < ts", "SELECT * FROM access WHERE weir_time('2015-05-18') < ts");
    rewrites("SELECT * FROM access WHERE TS BETWEEN '2015-05-18' AND '2015-05-19' AND path = '2015-05-18'",
             "SELECT * FROM access WHERE TS BETWEEN weir_time('2015-05-18') AND weir_time('2015-05-19') AND path = "
             "'2015-05-18'");
    rewrites("SELECT * FROM access WHERE ts NOT BETWEEN ago('1h') AND ?",
             "SELECT * FROM access WHERE ts NOT BETWEEN ago('1h') AND weir_timestamp(?)");
    rewrites("SELECT * FROM access WHERE ts IN ('2015-05-18', ?1, now())",
             "SELECT * FROM access WHERE ts IN (weir_time('2015-05-18'), weir_timestamp(?1), now())");
    rewrites("SELECT * FROM access WHERE ts = :name", "SELECT * FROM access WHERE ts = weir_timestamp(:name)");
    rewrites("SELECT * FROM access a WHERE a.ts != @t AND \"a\".\"ts\" IS NOT '2015-05-18'",
             "SELECT * FROM access a WHERE a.ts != weir_timestamp(@t) AND \"a\".\"ts\" IS NOT weir_time('2015-05-18')");
    rewrites("SELECT * FROM access WHERE ts IS NOT DISTINCT FROM '2015-05-18'",
             "SELECT * FROM access WHERE ts IS NOT DISTINCT FROM weir_time('2015-05-18')");
    rewrites("SELECT * FROM access WHERE _append_time > $t",
             "SELECT * FROM access WHERE _append_time > weir_timestamp($t)");
    rewrites("SELECT max(ts) FROM access HAVING max(ts) > '2015-05-18'",
             "SELECT max(ts) FROM access HAVING max(ts) > weir_time('2015-05-18')");
    rewrites("SELECT * FROM access WHERE bucket(ts, '1h') = '2015-05-18'",
             "SELECT * FROM access WHERE (bucket(ts, '1h') = weir_time('2015-05-18') AND ts >= weir_time('2015-05-18') "
             "AND ts < weir_time('2015-05-18') + 3600000)");
    rewrites("SELECT * FROM access a WHERE status = 200 AND bucket(a.ts, '1m') >= ago('15m') ORDER BY 1",
             "SELECT * FROM access a WHERE status = 200 AND (bucket(a.ts, '1m') >= ago('15m') AND a.ts >= ago('15m')) "
             "ORDER BY 1");
    rewrites("SELECT * FROM access WHERE (bucket(ts, '1d') < '2015-05-18' OR status = 1)",
             "SELECT * FROM access WHERE ((bucket(ts, '1d') < weir_time('2015-05-18') AND ts < weir_time('2015-05-18') "
             "+ 86400000) OR status = 1)");
    // Nothing follows, or nothing that is known.
    for (const char* same : {"SELECT * FROM access WHERE bucket(ts, '1h') <> now()",
                             "SELECT * FROM access WHERE bucket(ts, '1h') = now() + 1",
                             "SELECT * FROM access WHERE 1 + bucket(ts, '1h') = now()",
                             "SELECT * FROM access WHERE bucket(ts, '1h') = now() = 1"})
        unchanged(same);
    rewrites("SELECT bucket(ts, '1h') AS h FROM access WHERE h > '2015-05-18'",
             "SELECT bucket(ts, '1h') AS h FROM access WHERE h > weir_time('2015-05-18')");
    rewrites("SELECT a.ts FROM texts t JOIN access a ON a.ts = '2015-05-18' AND t.ts = '2015-05-18'",
             "SELECT a.ts FROM texts t JOIN access a ON a.ts = weir_time('2015-05-18') AND t.ts = '2015-05-18'");
    rewrites("SELECT * FROM access WHERE '2015-05-18' BETWEEN ts AND ts",
             "SELECT * FROM access WHERE weir_time('2015-05-18') BETWEEN ts AND ts");
    rewrites(
        "SELECT ts > '2015-05-18', CASE WHEN ts < '2015-05-19' THEN 1 END FROM access",
        "SELECT ts > weir_time('2015-05-18') AS \"ts > '2015-05-18'\", CASE WHEN ts < weir_time('2015-05-19') THEN 1 "
        "END AS \"CASE WHEN ts < '2015-05-19' THEN 1 END\" FROM access");
}

TEST_CASE("rewrite: a TIMESTAMP in parentheses of its own") {
    const auto where = [](const std::string& text, const std::string& want) {
        rewrites("SELECT * FROM access a WHERE " + text, "SELECT * FROM access a WHERE " + want);
    };
    const auto same = [&](const std::string& text) { where(text, text); };
    where("(ts) > '2015-05-18'", "(ts) > weir_time('2015-05-18')");
    where("(ts)>'2015-05-18'", "(ts)>weir_time('2015-05-18')");
    where("'2015-05-18' < (ts)", "weir_time('2015-05-18') < (ts)");
    where("'2015-05-18' < ((a.ts))", "weir_time('2015-05-18') < ((a.ts))");
    where("NOT ((ts)) BETWEEN ? AND '2015-05-18'", "NOT ((ts)) BETWEEN weir_timestamp(?) AND weir_time('2015-05-18')");
    where("status = 1 AND (ts) IN ('2015-05-18')", "status = 1 AND (ts) IN (weir_time('2015-05-18'))");
    where("(ts) IS NOT ?1 OR (max(ts)) = ?2", "(ts) IS NOT weir_timestamp(?1) OR (max(ts)) = weir_timestamp(?2)");
    where("((ts) > '2015-05-18')", "((ts) > weir_time('2015-05-18'))");
    where("(ts > '2015-05-18')", "(ts > weir_time('2015-05-18'))");
    where("lower((ts) > '2015-05-18')", "lower((ts) > weir_time('2015-05-18'))");
    rewrites("SELECT (ts) = '2015-05-18' x, (ts) FROM access HAVING (ts) < '2015-05-18'",
             "SELECT (ts) = weir_time('2015-05-18') x, (ts) FROM access HAVING (ts) < weir_time('2015-05-18')");
    // Another expression than the column.
    where("hex(ts) > '2015-05-18' AND \"lower\"(ts) > 'x'",
          "hex(rfc3339(ts)) > '2015-05-18' AND \"lower\"(rfc3339(ts)) > 'x'");
    where("status IN (ts) = 'x' AND 'x' = path", "weir_timestamp(status) IN (ts) = 'x' AND 'x' = path");
    same("'2015-05-18' < typeof(ts) AND ts * 2 > 'x'");
    same("(path) > '2015-05-18'");
    refuses_query("SELECT * FROM access WHERE (ts) > 'yesterday'", "'yesterday'", "compared with a time");
}

TEST_CASE("rewrite: whatever a TIMESTAMP is compared with becomes a time, or is refused") {
    const auto where = [](const std::string& text, const std::string& want) {
        rewrites("SELECT * FROM access a, texts q WHERE " + text, "SELECT * FROM access a, texts q WHERE " + want);
    };
    const auto same = [&](const std::string& text) { where(text, text); };
    // Parentheses, signs and collations around the literal: what builders of queries write.
    where("a.ts >= ('2015-05-18')", "a.ts >= (weir_time('2015-05-18'))");
    where("NOT (a.ts < ((?)))", "NOT (a.ts < ((weir_timestamp(?))))");
    where("a.ts BETWEEN ('2015-05-18') AND (('2015-05-19'))",
          "a.ts BETWEEN (weir_time('2015-05-18')) AND ((weir_time('2015-05-19')))");
    where("a.ts IN (('2015-05-18'), 5)", "a.ts IN ((weir_time('2015-05-18')), 5)");
    where("a.ts >= +'2015-05-18'", "a.ts >= +weir_time('2015-05-18')");
    where("a.ts > '2015-05-18' COLLATE NOCASE", "a.ts > weir_time('2015-05-18') COLLATE NOCASE");
    where("('2015-05-18') < a.ts", "(weir_time('2015-05-18')) < a.ts");
    // A sign in front of the time, behind whatever an operand follows.
    where("+a.ts >= '2015-05-18'", "+a.ts >= weir_time('2015-05-18')");
    where("path = 'x' AND +a.ts = ? OR NOT + a.ts IN ('2015-05-18')",
          "path = 'x' AND +a.ts = weir_timestamp(?) OR NOT + a.ts IN (weir_time('2015-05-18'))");
    where(
        "CASE WHEN +a.ts < '2015-05-18' THEN +a.ts = ? ELSE +a.ts > ? END",
        "CASE WHEN +a.ts < weir_time('2015-05-18') THEN +a.ts = weir_timestamp(?) ELSE +a.ts > weir_timestamp(?) END");
    where("+a.ts COLLATE NOCASE = '2015-05-18' AND +a.ts LIKE '2015%'",
          "+a.ts COLLATE NOCASE = weir_time('2015-05-18') AND rfc3339(+a.ts) LIKE '2015%'");
    same("-a.ts < 'x' AND ~a.ts < 'x'");
    where("status + a.ts = '2015-05-18'", "status + a.ts = weir_time('2015-05-18')");
    // Row values, part by part.
    where("(a.ts, path) >= ('2015-05-18', 'x')", "(a.ts, path) >= (weir_time('2015-05-18'), 'x')");
    where("(path, a.ts) IN (('x', '2015-05-18'), ('y', ?))",
          "(path, a.ts) IN (('x', weir_time('2015-05-18')), ('y', weir_timestamp(?)))");
    // Everything that may be text.
    where("a.ts = q.ts", "a.ts = weir_time(q.ts)");
    where("nothing.t < a.ts", "weir_time(nothing.t) < a.ts");
    where("a.ts > '2015-05-18' || 'T00:00:00Z'", "a.ts > weir_time('2015-05-18' || 'T00:00:00Z')");
    where("a.ts >= datetime('now', '-1 day')", "a.ts >= weir_time(datetime('now', '-1 day'))");
    where("a.ts < (SELECT '2015-05-18')", "a.ts < weir_time((SELECT '2015-05-18'))");
    where("a.ts < CASE WHEN 1 THEN path END", "a.ts < weir_time(CASE WHEN 1 THEN path END)");
    where("a.ts IN (SELECT path FROM access)",
          "a.ts IN (WITH weir_values(weir_0) AS (SELECT path FROM access) SELECT weir_time(weir_0) FROM weir_values)");
    where("(path, a.ts) IN (SELECT 1, ?)",
          "(weir_json_order(path), a.ts) IN (WITH weir_values(weir_0, weir_1) AS (SELECT 1, ?) SELECT weir_0, "
          "weir_time(weir_1) FROM weir_values)");
    where("((SELECT a.ts), 1) IN (SELECT path, 2)",
          "((SELECT a.ts), 1) IN (WITH weir_values(weir_0, weir_1) AS (SELECT path, 2) SELECT weir_time(weir_0), "
          "weir_1 FROM weir_values)");
    same("a.ts IN (SELECT status FROM access)");
    where("a.ts IN (SELECT status FROM access UNION ALL SELECT path FROM access)",
          "a.ts IN (WITH weir_values(weir_0) AS (SELECT status FROM access UNION ALL SELECT path FROM access) SELECT "
          "weir_time(weir_0) FROM weir_values)");
    where("((SELECT path), 1) = (a.ts, 1)", "(weir_time((SELECT path)), 1) = (a.ts, 1)");
    // The time may stand in any column of a query.
    where("(path, '2015-05-18') IN (SELECT path, ts FROM access)",
          "(path, weir_time('2015-05-18')) IN (SELECT path, ts FROM access)");
    where("(SELECT * FROM access) <> (?, '2015-05-18', ?)",
          "(SELECT * FROM access) <> (weir_timestamp(?), '2015-05-18', ?)");
    where("(SELECT path, q.ts) NOT IN (SELECT path, ts FROM access)",
          "(WITH weir_values(weir_0, weir_1) AS (SELECT path, q.ts) SELECT weir_0, weir_time(weir_1) FROM weir_values) "
          "NOT IN (SELECT path, ts FROM access)");
    where("(path, '2015-05-18') IN (SELECT x.*, 'a', ts FROM nowhere x, access)",
          "(path, '2015-05-18') IN (SELECT x.*, 'a', ts FROM nowhere x, access)");
    same("(path, a.ts) IN (SELECT path, ts FROM access)");
    where("q.ts IN (SELECT ts FROM access)", "weir_time(q.ts) IN (SELECT ts FROM access)");
    same("a.ts > (SELECT max(window_start) FROM access_1h) AND a.ts IN (SELECT window_start FROM access_1h)");
    where("a.ts > status AND a.ts = a._append_time AND a.ts < now() - 60000 AND a.ts IS NOT NULL AND a.ts > -5",
          "a.ts > weir_timestamp(status) AND a.ts = a._append_time AND a.ts < now() - 60000 AND a.ts IS NOT NULL AND "
          "a.ts > -5");
    // A time in what answers with one of its arguments, and in sums.
    where("coalesce(a.ts, 0) >= '2015-05-18'", "coalesce(a.ts, 0) >= weir_time('2015-05-18')");
    where("coalesce(path, a.ts) < '2015-05-18'",
          "weir_time(coalesce(path, weir_shown_time(a.ts))) < weir_time('2015-05-18')");
    where("CASE WHEN 1 THEN a.ts ELSE path END < 5",
          "weir_time(CASE WHEN 1 THEN weir_shown_time(a.ts) ELSE path END) < 5");
    where("iif(1, a.ts, now()) > ?", "iif(1, a.ts, now()) > weir_timestamp(?)");
    where("a.ts + 1000 > '2015-05-18'", "a.ts + 1000 > weir_time('2015-05-18')");
    where("(a.ts + 1) * 2 > 'x'", "(a.ts + 1) * 2 > 'x'");
    where("a.ts - '2015-05-18' > 5", "a.ts - weir_time('2015-05-18') > 5");
    where("a.ts < '2015-05-18' + 86400000", "a.ts < weir_time('2015-05-18') + 86400000");
    where("5 * 1000 + ('2015-05-18') <= a.ts", "5 * 1000 + (weir_time('2015-05-18')) <= a.ts");
    where("a.ts BETWEEN '2015-05-18' AND ('2015-05-18' + 5)",
          "a.ts BETWEEN weir_time('2015-05-18') AND (weir_time('2015-05-18') + 5)");
    where("a.ts > '2015-05-18' + '1h'", "a.ts > weir_timestamp('2015-05-18') + weir_interval(3600000)");
    same("a.ts > '5' + 1000");
    same("status > '2015-05-18' + 5");
    where("coalesce(a.ts, '2015-05-18') - a._append_time > 5",
          "coalesce(a.ts, weir_timestamp('2015-05-18')) - a._append_time > 5");
    where("(a.ts - CASE WHEN 1 THEN a.ts ELSE ? END) / 1000 > 5",
          "(a.ts - weir_time(CASE WHEN 1 THEN a.ts ELSE ? END)) / 1000 > 5");
    where("ifnull(a.ts, 0) - 5 > 5 AND a.ts - path > 5", "ifnull(a.ts, 0) - 5 > 5 AND a.ts - weir_number(path) > 5");
    // A time less a time is a number, and stays one as text and beside one.
    same(
        "(a.ts - a._append_time) || ' ms' = 'x' AND max(now() - a.ts) || '' = '5' AND lower(a.ts - a._append_time) = "
        "'x'");
    where("(a.ts - a._append_time) IN (1, 2, '3') AND a.ts - a._append_time LIKE '5%' AND -a.ts + now() = '5'",
          "(a.ts - a._append_time) IN (1, 2, 3) AND a.ts - a._append_time LIKE '5%' AND -a.ts + now() = 5");
    where("(a.ts - epoch_ms('2015-05-18')) || '' = '5' AND a.ts - a._append_time - 5 = '5'",
          "(a.ts - epoch_ms('2015-05-18')) || '' = '5' AND a.ts - a._append_time - 5 = 5");
    where("(a.ts - '2015-05-18') || '' = '5'", "(a.ts - weir_time('2015-05-18')) || '' = '5'");
    where("a.ts + (now() - a.ts) = '2015-05-18'", "a.ts + (now() - a.ts) = weir_time('2015-05-18')");
    where("(5 + a.ts - a.ts + a.ts) || '' = 'x'", "(rfc3339(5 + a.ts - a.ts + a.ts)) || '' = 'x'");
    where("a.ts + 24 * 3600000 > '2015-05-18'", "a.ts + 24 * 3600000 > weir_time('2015-05-18')");
    same("a.ts + 5 & 7 = 'x' AND 5 - a.ts = 'x' AND a.ts + a.ts = 'x'");
    // As text it is what it shows.
    where("a.ts LIKE '2015%' AND path LIKE 'x'", "rfc3339(a.ts) LIKE '2015%' AND path LIKE 'x'");
    where("substr(ts, 1, 10) = '2015-05-18' AND instr(path, 'x') > 0",
          "substr(rfc3339(ts), 1, 10) = '2015-05-18' AND instr(path, 'x') > 0");
    where("ts || 'x' = 'y' AND 'x' || ts = 'y'", "rfc3339(ts) || 'x' = 'y' AND 'x' || rfc3339(ts) = 'y'");
    where("path = 'at ' || ts || replace(min(ts), 'T', ' ')",
          "path = 'at ' || rfc3339(ts) || replace(rfc3339(min(ts)), 'T', ' ')");
    // Also beside a time, which it is compared with as one.
    where("a.ts || '' = a.ts AND a.ts > +a.ts || ''",
          "weir_time(rfc3339(a.ts) || '') = a.ts AND a.ts > weir_time(rfc3339(+a.ts) || '')");
    where("date(a.ts) = '2015-05-18'", "weir_try_timestamp(date(rfc3339(a.ts))) = weir_try_timestamp('2015-05-18')");
    where("strftime('%Y', a.ts) = '2015'", "strftime('%Y', rfc3339(a.ts)) = '2015'");
    where("time(a.ts - a._append_time) = 'x'", "time(rfc3339(a.ts - a._append_time)) = 'x'");
    where("datetime(a.ts / 1000, 'unixepoch') = 'x' AND datetime(a.ts, 'unixepoch') = 'x' AND date(path) = 'x'",
          "datetime(weir_seconds(a.ts / 1000), 'unixepoch') = 'x' AND datetime(rfc3339(a.ts), '+0 days') = 'x' AND "
          "date(path) = 'x'");
    // The answer of another comparison is no time.
    same("'x' = (a.ts > 5) AND 'x' = a.ts > 5 AND 5 < a.ts = 'x' AND 'x' = (a.ts + 1 > 5)");
    where("CASE WHEN 1 THEN a.ts > '2015-05-18' ELSE '2015-05-19' END = '2015-05-19'",
          "CASE WHEN 1 THEN a.ts > weir_time('2015-05-18') ELSE '2015-05-19' END = '2015-05-19'");
    same("substr(CASE WHEN 1 THEN a.ts IS NULL ELSE path END, 1, 5) = iif(a.ts > 5, 'x', path)");
    refuses_query("SELECT * FROM access WHERE ts > ('yesterday')", "'yesterday'", "compared with a time");
    refuses_query("SELECT * FROM access WHERE (ts, 1) > ('yesterday', 1)", "'yesterday'", "compared with a time");
    refuses_query("SELECT 1 FROM my WHERE (x, 'soon') IN (SELECT path, ts FROM access)", "'soon'",
                  "compared with a time");
    refuses_query("SELECT * FROM access WHERE ts - 'soon' > 5", "'soon'", "compared with a time");
    where("a.ts IN texts",
          "a.ts IN (WITH weir_values(weir_0) AS (SELECT * FROM texts) SELECT weir_time(weir_0) FROM weir_values)");
}

TEST_CASE("rewrite: a result's column is called by what the user wrote") {
    rewrites("SELECT max(ts) > '2015-05-18', (SELECT ts = \"path\") FROM access",
             "SELECT max(ts) > weir_time('2015-05-18') AS \"max(ts) > '2015-05-18'\", (SELECT ts = "
             "weir_time(\"path\") AS \"ts = \"\"path\"\"\") AS \"(SELECT ts = \"\"path\"\")\" "
             "FROM access");
    rewrites("SELECT ts > '2015-05-18' AS x, DATE( ts ) FROM access",
             "SELECT ts > weir_time('2015-05-18') AS x, DATE( rfc3339(ts) ) AS \"DATE( ts )\" FROM access");
    // A window or a FILTER ends a call, not the expression around it.
    const auto named = [](const std::string& text, const std::string& item) {
        rewrites("SELECT " + text + " FROM access WINDOW w AS ()",
                 "SELECT " + item + " AS \"" + text + "\" FROM access WINDOW w AS ()");
    };
    named("max(ts) OVER w > '2015-05-18'", "max(ts) OVER w > weir_time('2015-05-18')");
    named("1 + max(ts) FILTER (WHERE 1) OVER (w) - '2015-05-18' IS NULL",
          "1 + max(CASE WHEN 1 THEN ts END) OVER (w) - weir_time('2015-05-18') IS NULL");
    named("max(ts) OVER w > '2015-05-18' AND min(ts) OVER w IN ('2015-05-18')",
          "max(ts) OVER w > weir_time('2015-05-18') AND min(ts) OVER w IN (weir_time('2015-05-18'))");
    named("max(ts) OVER w NOT LIKE '2015%'", "rfc3339(max(ts) OVER w) NOT LIKE '2015%'");
    rewrites("SELECT max(ts) OVER () > '2015-05-18' x, max(ts) OVER () > '2015-05-18' AS y FROM access",
             "SELECT max(ts) OVER () > weir_time('2015-05-18') x, max(ts) OVER () > weir_time('2015-05-18') AS y FROM "
             "access");
}

TEST_CASE("rewrite: tokens that need no space between them stay apart") {
    rewrites("SELECT*FROM\"access\"WHERE ts BETWEEN'2024-01-01'AND'2024-01-02'",
             "SELECT*FROM access WHERE ts BETWEEN weir_time('2024-01-01')AND weir_time('2024-01-02')");
    rewrites("SELECT 1 FROM[my]JOIN[access]\"a\"ON\"path\"=x AND\"ts\"LIKE'2024%'",
             "SELECT 1 FROM my JOIN access\"a\"ON\"path\"=x AND rfc3339(\"ts\")LIKE'2024%'");
    rewrites("SELECT\"ts\"||'x'FROM[my-stream]\"m\"",
             "SELECT rfc3339(\"ts\")||'x' AS \"\"\"ts\"\"||'x'\"FROM\"my-stream\" \"m\"");
    rewrites("SELECT 1 FROM\"my\"'x'", "SELECT 1 FROM my 'x'");  // and no blob
    rewrites("SELECT CASE'2024-01-01'WHEN ts THEN 1 END x FROM access",
             "SELECT CASE weir_time('2024-01-01')WHEN ts THEN 1 END x FROM access");
    const TableShape& shape = *find("access");
    CHECK(rewrite_expression("status=1 AND'2024-01-01'<ts", shape).value() ==
          "status=1 AND weir_time('2024-01-01')<ts");
    // What stands behind such a space is found where the user wrote it.
    const std::string text = "SELECT*FROM\"access\"WHERE\"ts\">'2024-01-01'AND\"ts\"LIKE yyy";
    const RewrittenQuery query = rewrite_query(text, find).value();
    for (const char* word : {"access", "WHERE", "\"ts\"", "AND", "LIKE", "yyy"}) {
        INFO(word);
        const std::size_t quote = word == std::string_view("access") ? 1 : 0;
        CHECK(query.user_position(query.sql.find(word)) == text.find(word) - quote);
    }
    CHECK(query.user_position(query.sql.find("rfc3339")) == text.rfind("\"ts\""));
}

TEST_CASE("rewrite: CASE compares its base") {
    const auto item = [](const std::string& text, const std::string& want) {
        rewrites("SELECT " + text + " x FROM access", "SELECT " + want + " x FROM access");
    };
    const auto same = [&](const std::string& text) { item(text, text); };
    item("CASE ts WHEN '2015-05-18' THEN 'a' WHEN ? THEN 'b' WHEN 5 THEN 'c' ELSE 'd' END",
         "CASE ts WHEN weir_time('2015-05-18') THEN 'a' WHEN weir_timestamp(?) THEN 'b' WHEN 5 THEN 'c' ELSE 'd' END");
    item("case (ts) when '2015-05-18' then 1 end", "case (ts) when weir_time('2015-05-18') then 1 end");
    item("CASE max(ts) WHEN '2015-05-18' THEN 1 END", "CASE max(ts) WHEN weir_time('2015-05-18') THEN 1 END");
    item("CASE '2015-05-18' WHEN ts THEN 1 END", "CASE weir_time('2015-05-18') WHEN ts THEN 1 END");
    item("CASE ts WHEN '2015-05-18' THEN CASE path WHEN 'x' THEN 1 END WHEN '2015-05-19' THEN 2 END",
         "CASE ts WHEN weir_time('2015-05-18') THEN CASE path WHEN 'x' THEN 1 END WHEN weir_time('2015-05-19') THEN 2 "
         "END");
    item("CASE path WHEN 'x' THEN CASE ts WHEN '2015-05-18' THEN 1 END WHEN 'y' THEN 2 END",
         "CASE path WHEN 'x' THEN CASE ts WHEN weir_time('2015-05-18') THEN 1 END WHEN 'y' THEN 2 END");
    same("CASE WHEN ts THEN 1 WHEN 'x' THEN 2 END");
    same("CASE path WHEN 'x' THEN ts WHEN 'y' THEN ts END");
    item("CASE ts + 1 WHEN '2015-05-18' THEN 1 END", "CASE ts + 1 WHEN weir_time('2015-05-18') THEN 1 END");
    same("CASE 'x' WHEN ts > 5 THEN 1 END");
    for (const char* text : {"CASE", "CASE ts", "CASE ts WHEN", "CASE ts WHEN 'x'", "END CASE (ts) WHEN", "x WHEN ts"})
        CHECK(rewrite_expression(text, *find("access")).error().code == Errc::invalid_argument);
    refuses_query("SELECT CASE ts WHEN 'never' THEN 1 END FROM access", "'never'", "compared with a time");
}

TEST_CASE("rewrite: through subqueries and WITH") {
    rewrites("WITH r AS (SELECT ts t, status FROM access) SELECT * FROM r WHERE t > '2015-05-18'",
             "WITH r AS (SELECT ts t, status FROM access) SELECT * FROM r WHERE t > weir_time('2015-05-18')");
    rewrites(
        "WITH r(a, b) AS (SELECT path, ts FROM access) SELECT * FROM r WHERE b > '2015-05-18' AND a > '2015-05-18'",
        "WITH r(a, b) AS (SELECT path, ts FROM access) SELECT * FROM r WHERE b > weir_time('2015-05-18') AND a > "
        "'2015-05-18'");
    rewrites("SELECT * FROM (SELECT * FROM access) x WHERE x.ts > '2015-05-18'",
             "SELECT * FROM (SELECT * FROM access) x WHERE x.ts > weir_time('2015-05-18')");
    rewrites(
        "SELECT * FROM access WHERE status IN (SELECT n FROM my-stream WHERE ts < '2015-05-18') AND ts > '2015-05-18'",
        "SELECT * FROM access WHERE status IN (SELECT n FROM \"my-stream\" WHERE ts < weir_time('2015-05-18')) AND ts "
        "> weir_time('2015-05-18')");
    rewrites(
        "SELECT 1 FROM texts WHERE EXISTS (SELECT 1 FROM access_1h WHERE window_start = '2015-05-18' AND ts = 'a')",
        "SELECT 1 FROM texts WHERE EXISTS (SELECT 1 FROM access_1h WHERE window_start = weir_time('2015-05-18') AND ts "
        "= 'a')");
    rewrites("SELECT ts FROM texts WHERE ts > 'a' UNION ALL SELECT ts FROM access WHERE ts > '2015-05-18'",
             "SELECT ts FROM texts WHERE ts > 'a' UNION ALL SELECT ts FROM access WHERE ts > weir_time('2015-05-18')");
    rewrites("SELECT * FROM (access a JOIN access_1h w ON w.window_start = '2015-05-18') WHERE a.ts > '2015-05-18'",
             "SELECT * FROM (access a JOIN access_1h w ON w.window_start = weir_time('2015-05-18')) WHERE a.ts > "
             "weir_time('2015-05-18')");
    // The items' subqueries know the tables that stand behind them.
    rewrites(
        "SELECT status IS DISTINCT FROM 1 s, (SELECT a.ts FROM my LIMIT 1) > '2015-05-18' x FROM access a",
        "SELECT status IS DISTINCT FROM 1 s, (SELECT a.ts FROM my LIMIT 1) > weir_time('2015-05-18') x FROM access a");
    rewrites(
        "SELECT 1 FROM (SELECT (SELECT (SELECT ts) FROM my LIMIT 1) w FROM access ORDER BY 1) WHERE w > '2015-05-18'",
        "SELECT 1 FROM (SELECT (SELECT (SELECT ts) FROM my LIMIT 1) w FROM access ORDER BY 1) WHERE w > "
        "weir_time('2015-05-18')");
    rewrites("SELECT 1 UNION SELECT (SELECT ts) = '2015-05-18' x FROM (access) UNION SELECT (SELECT ts) = 'a' FROM my",
             "SELECT 1 UNION SELECT (SELECT ts) = weir_time('2015-05-18') x FROM (access) UNION SELECT (SELECT ts) = "
             "'a' FROM my");
    unchanged("WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c) SELECT x FROM c");
    unchanged("WITH access AS (SELECT '1' AS ts) SELECT * FROM access WHERE ts = '1'");
}

TEST_CASE("rewrite: what a query gives on may hold times, and is compared as one") {
    const auto outside = [](const std::string& item, const std::string& condition, const std::string& want) {
        const std::string inner = "SELECT x FROM (SELECT " + item + " AS x FROM access) WHERE ";
        rewrites(inner + condition, inner + want);
    };
    outside("ts + 1", "x > '2020-01-01'", "x > weir_time('2020-01-01')");
    outside("coalesce(path, weir_shown_time(ts))", "x < '2020-01-01'", "weir_time(x) < weir_time('2020-01-01')");
    outside("CASE WHEN status = 1 THEN ts END", "x = ?", "x = weir_timestamp(?)");
    outside("iif(ts > 5, 'a', 'b')", "x = 'a'", "x = 'a'");
    outside("CASE WHEN ts > 5 THEN 'a' END", "x = 'a'", "x = 'a'");
    outside("coalesce(ts, 0) > 5", "x = 'a'", "x = 'a'");
    outside("ts * 2", "x = 'a'", "x = 'a'");
    outside("ts - _append_time", "x || '' = 'a'", "x || '' = 'a'");
    rewrites("WITH r(x) AS (SELECT ts - 5 FROM access) SELECT 1 FROM r WHERE x > '2020-01-01'",
             "WITH r(x) AS (SELECT ts - 5 FROM access) SELECT 1 FROM r WHERE x > weir_time('2020-01-01')");
    refuses_query("SELECT 1 FROM (SELECT ts + 1 AS x FROM access) WHERE x > 'soon'", "'soon'", "compared with a time");
    types("SELECT x, ts + 1 FROM (SELECT ts + 1 AS x FROM access)", {"", ""});  // shown as the number that it is
    // Of a compound each SELECT counts.
    rewrites("SELECT 1 FROM (SELECT ts FROM texts UNION ALL SELECT ts FROM access) WHERE ts > '2020-01-01'",
             "SELECT 1 FROM (SELECT ts FROM texts UNION ALL SELECT ts FROM access) WHERE weir_time(ts) > "
             "weir_time('2020-01-01')");
    rewrites("SELECT 1 FROM (SELECT ts FROM access UNION SELECT ts FROM access) WHERE ts > '2020-01-01'",
             "SELECT 1 FROM (SELECT ts FROM access UNION SELECT ts FROM access) WHERE ts > weir_time('2020-01-01')");
}

TEST_CASE("rewrite: only a stream's own columns are hidden from *") {
    types("SELECT * FROM (SELECT _append_time, status, ts FROM access)", {"TIMESTAMP", "INTEGER", "TIMESTAMP"});
    types("SELECT a.*, 1 FROM (SELECT * FROM (SELECT _offset, ts FROM access)) a", {"INTEGER", "TIMESTAMP", "INTEGER"});
    types("WITH r AS (SELECT status, _append_time FROM access) SELECT * FROM r, access",
          {"INTEGER", "TIMESTAMP", "TIMESTAMP", "INTEGER", "TEXT"});
    types("SELECT * FROM offsets", {"TIMESTAMP", "INTEGER"});
    const std::string with = "WITH r AS (SELECT status, _append_time FROM access), q AS (SELECT * FROM r) ";
    rewrites(with + "SELECT 1 FROM q WHERE _append_time > '2000-01-01'",
             with + "SELECT 1 FROM q WHERE _append_time > weir_time('2000-01-01')");
    rewrites("SELECT ts IN (SELECT * FROM (SELECT _append_time FROM access)) x FROM texts",
             "SELECT weir_time(ts) IN (SELECT * FROM (SELECT _append_time FROM access)) x FROM texts");
    // NATURAL JOIN passes a hidden column over, on either side; USING may name one.
    const std::string text = "(SELECT path AS _append_time FROM access)";
    unchanged("SELECT 1 FROM access NATURAL JOIN " + text);
    unchanged("SELECT 1 FROM " + text + " NATURAL JOIN access");
    refuses_query("SELECT 1 FROM (SELECT _append_time FROM access) NATURAL JOIN " + text, "NATURAL", "write ON");
    refuses_query("SELECT 1 FROM access JOIN " + text + " USING (_append_time)", "USING", "write ON");
}

TEST_CASE("rewrite: a TIMESTAMP is never compared with text without a word") {
    refuses_query("SELECT ts FROM access INTERSECT SELECT ts FROM texts", "INTERSECT", "which it never equals");
    refuses_query("SELECT 1, ts FROM texts EXCEPT SELECT 1, ts FROM access", "EXCEPT", "in column 2");
    refuses_query("SELECT ts FROM access UNION SELECT path FROM access", "UNION", "UNION ALL");
    refuses_query("SELECT 1 FROM access a JOIN texts t USING (ts)", "USING", "write ON a.ts = b.ts");
    refuses_query("SELECT 1 FROM access NATURAL JOIN texts", "NATURAL", "write ON a.ts = b.ts");
    refuses_query("SELECT 1 FROM access NATURAL JOIN (SELECT path AS ts FROM access)", "NATURAL", "write ON");
    unchanged("SELECT ts FROM access UNION SELECT ts FROM access UNION ALL SELECT ts FROM texts");
    unchanged("SELECT 'all', 1 FROM access UNION SELECT ts, 2 FROM access");  // a row with a total
    unchanged("SELECT 1 FROM access a JOIN access b USING (ts, path) NATURAL JOIN access_1h");
}

TEST_CASE("rewrite: what is left alone") {
    unchanged("SELECT * FROM access WHERE path > '2015-05-18'");
    unchanged("SELECT * FROM access WHERE ts > now() AND ts > ago('15m') AND ts = 5 AND ts IS NULL");
    unchanged("SELECT * FROM access WHERE rfc3339(ts) > '2015'");
    unchanged("SELECT * FROM access WHERE x.ts > '2015-05-18'");
    unchanged("SELECT 'ts >= 1', \"ts\" FROM access -- ts > 'a'\n WHERE 1");
    unchanged("SELECT ago('0s'), ago(path), ago(?), bucket(ts, path), bucket(ts, '1h' || '') AS b FROM access");
    unchanged("SELECT ago, bucket FROM access");
}

TEST_CASE("rewrite: what is wrong, and where") {
    refuses_query("DROP STREAM access", "DROP", "expected SELECT");
    refuses_query("SELECT 1; SELECT 2", ";", "one statement");
    refuses_query("SELECT (1", "(1", "has no ')'");
    refuses_query("SELECT 1)", ")", "has no '('");
    refuses_query("SELECT * FROM access WHERE ts > 'yesterday'", "'yesterday'", "compared with a time");
    refuses_query("SELECT * FROM access WHERE ts BETWEEN '2015-05-18' AND 'x'", "'x'", "compared with a time");
    refuses_query("SELECT * FROM TUMBLE(access, 1h)", "TUMBLE", "only be used in CREATE MATERIALIZED VIEW");
    refuses_query("SELECT 'a", "'a", "no closing");
    refuses_query("", "", "expected SELECT");
    refuses_query("SELECT ago('x')", "'x'", "near ''x'': expected a duration");
    refuses_query("SELECT ago(15)", "15", "expected a duration");
    refuses_query("SELECT 1 FROM access WHERE ts > Ago ('a day')", "'a day'", "expected a duration");
    refuses_query("SELECT bucket(ts, 'a day'), count(*) FROM access GROUP BY 1", "'a day'", "expected a duration");
    refuses_query("SELECT bucket(coalesce(ts, 0), '0m') FROM access", "'0m'", "expected a duration");
}

TEST_CASE("rewrite: positions lead back to the user's text") {
    const std::string text = "SELECT zzz FROM sys.streams WHERE created_at > '2015-05-18' AND yyy";
    const RewrittenQuery query = rewrite_query(text, find).value();
    CHECK(query.user_position(query.sql.find("zzz")) == text.find("zzz"));
    CHECK(query.user_position(query.sql.find("yyy")) == text.find("yyy"));
    CHECK(query.user_position(query.sql.find("created_at")) == text.find("created_at"));
    CHECK(query.user_position(query.sql.find("weir_time")) == text.find("'2015"));
    CHECK(query.user_position(query.sql.size()) == text.size());
    const RewrittenQuery later = rewrite_query("  SELECT x", find).value();
    CHECK(later.sql == "SELECT x");
    CHECK(later.user_position(7) == 9);
}

TEST_CASE("rewrite: types of the result's columns") {
    types(
        "SELECT ts, a.ts, min(ts), max(a.ts), bucket(ts, '1h'), now(), ago('1h'), count(*), count(ts), status, path, "
        "ts + 1, nothing FROM access a",
        {"TIMESTAMP", "TIMESTAMP", "TIMESTAMP", "TIMESTAMP", "TIMESTAMP", "TIMESTAMP", "TIMESTAMP", "INTEGER",
         "INTEGER", "INTEGER", "TEXT", "", ""});
    types("SELECT window_start, sum(n), avg(n) FROM access_1h GROUP BY 1", {"TIMESTAMP", "INTEGER", "REAL"});
    types("SELECT * FROM access", {"TIMESTAMP", "INTEGER", "TEXT"});
    types("SELECT 1, * FROM access, nowhere", {"INTEGER", "TIMESTAMP", "INTEGER", "TEXT"});
    types("SELECT path, *, 1 FROM nowhere", {""});
    types("SELECT a.*, w.n FROM access a JOIN access_1h w ON 1", {"TIMESTAMP", "INTEGER", "TEXT", "INTEGER"});
    types("SELECT (SELECT max(ts) FROM access), (ts) FROM access", {"TIMESTAMP", "TIMESTAMP"});
    types("SELECT (SELECT a.ts FROM my), (SELECT path) FROM access a", {"TIMESTAMP", "TEXT"});
    types("WITH r AS (SELECT max(ts) AS m FROM access) SELECT m, min(m) FROM r", {"TIMESTAMP", "TIMESTAMP"});
    types("SELECT ts FROM access UNION SELECT 1", {"TIMESTAMP"});
    types("SELECT max(ts) OVER (), min(ts, 5), max(ts) OVER w + 1 AS x, min(ts) FILTER (WHERE 1) OVER w y FROM access",
          {"TIMESTAMP", "", "", "TIMESTAMP"});
    types("VALUES (1, now())", {"INTEGER", "TIMESTAMP"});
    types("EXPLAIN QUERY PLAN SELECT ts FROM access", {});
}

TEST_CASE("rewrite: expressions over one table") {
    const TableShape& shape = *find("access");
    CHECK(rewrite_expression("ts > '2015-05-18' AND path > '2015-05-18'", shape).value() ==
          "ts > weir_time('2015-05-18') AND path > '2015-05-18'");
    CHECK(rewrite_expression("access.ts BETWEEN ?1 AND ?2", shape).value() ==
          "access.ts BETWEEN weir_timestamp(?1) AND weir_timestamp(?2)");
    CHECK(rewrite_expression("ts > 'x'", shape).error().position == 5);
    CHECK(rewrite_expression("(ts", shape).error().code == Errc::invalid_argument);
}

TEST_CASE("rewrite: what cannot be bound is refused, or left to SQLite") {
    const TableShape& shape = *find("access");
    for (const int semantics : {1, 2, 3, 4}) {
        CHECK(bind_expression("nothing + ? > current_time", shape, semantics).has_value());
        CHECK(bind_expression("ts IN (SELECT 1)", shape, semantics).error().code == Errc::forbidden);
    }
    CHECK(bind_expression("(status, path)", shape, 4, Role::distinct).value().text.sql ==
          "quote(status) || ',' || quote(path)");
    CHECK(bind_expression("status = ANY ('{1}')", shape, 3).error().detail.ends_with("needs SEMANTICS 4"));
    refuses_query("SELECT 1 = ALL (SELECT 1)", "=", "only = ANY and <> ALL");
    types("SELECT * FROM (SELECT NULL UNION ALL SELECT path::boolean FROM access UNION ALL SELECT false)", {"BOOLEAN"});
    types("SELECT 9223372036854775807, 9223372036854775808", {"INTEGER", "DECIMAL"});
}

TEST_CASE("rewrite: an expression that was rewritten stays as it is") {
    const TableShape& shape = *find("access");
    for (const char* text : {
             "ts > '2015-05-18'",
             "(ts) BETWEEN '2015-05-18' AND ? OR '2015-05-18' = (ts)",
             "ts NOT IN ('2015-05-18', '2015-05-19', 5)",
             "CASE ts WHEN '2015-05-18' THEN 'x' WHEN '2015-05-19' THEN 'y' END = 'x'",
             "CASE '2015-05-18' WHEN ts THEN 'x' WHEN '2015-05-19' THEN 'y' END = 'x'",
             "ts = '2015-05-18' = 'x'",
             "'2015-05-18' BETWEEN ts AND '2015-05-19'",
             "ts IN ('2015-05-18', 1 = 'x')",
             "coalesce(path, ts) < path",
             "coalesce(ts, '2015-05-18') - _append_time > 5",
             "(ts - '2015-05-18') || '' = path || (ts - coalesce(ts, path))",
             "'x' = (path = ts)",
             "(ts, path) > ('2015-05-18', 'x')",
             "ts LIKE '2015%' OR ts > '2015-05-18'",
         }) {
        INFO(text);
        const std::string once = rewrite_expression(text, shape, 2).value();
        CHECK(once.find("weir_time") != std::string::npos);
        CHECK(rewrite_expression(once, shape, 2).value() == once);
    }
}

// A stream's CHECK is stored as it was rewritten, and read and rewritten again at every start.
TEST_CASE("rewrite: whatever expression was rewritten stays as it is") {
    const TableShape& shape = *find("access");
    ChanceCondition chance(1);
    int changed = 0;
    for (int i = 0; i < 10'000; ++i) {
        const std::string text = chance.condition(2);
        const auto once = rewrite_expression(text, shape, 2);
        if (!once) continue;  // refused: nothing is stored
        changed += once.value() == text ? 0 : 1;
        const auto twice = rewrite_expression(once.value(), shape, 2);
        INFO(text);
        REQUIRE(twice);
        REQUIRE(twice.value() == once.value());
    }
    CHECK(changed > 1000);
}

TEST_CASE("shapes of streams and views") {
    const Statement stream = parse("CREATE STREAM s (a INTEGER, b REAL, t TIMESTAMP, c TEXT) PARTITIONS 1").value();
    const record::Schema& schema = std::get<CreateStream>(stream).schema;
    const TableShape shape = stream_shape("s", schema);
    REQUIRE(shape.columns.size() == 10);
    CHECK(shape.columns[2] == std::pair<std::string, std::string>("t", "TIMESTAMP"));
    CHECK(shape.columns[6] == std::pair<std::string, std::string>("_append_time", "TIMESTAMP"));
    CHECK(shape.hidden == 6);
    const Statement view =
        parse(
            "CREATE MATERIALIZED VIEW v AS SELECT window_end, c, lower(c) l, bucket(t, '1m') m, "
            "count(*) n, sum(a), sum(b), sum(c), "
            "min(t), max(c), avg(a), arg_max(t, a) o, approx_quantile(a, 0.5) p FROM TUMBLE(s, 1h) GROUP BY 1, 2, 3, 4")
            .value();
    std::string got;
    for (const auto& [name, type] : view_shape(std::get<CreateView>(view), schema).columns)
        got += name + ":" + type + " ";
    CHECK(got ==
          "window_end:TIMESTAMP c:TEXT l:TEXT? m:TIMESTAMP n:INTEGER sum(a):INTEGER sum(b):REAL sum(c):NUMBER? "
          "min(t):TIMESTAMP "
          "max(c):TEXT avg(a):REAL o:TIMESTAMP p:REAL ");
    CHECK(view_shape(std::get<CreateView>(view), schema).hidden == 0);
}

}  // namespace weir::sql::rewrite_tests
