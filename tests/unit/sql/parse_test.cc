#include "sql/statement.h"

#include <catch2/catch_test_macros.hpp>

#include <string>

using namespace weir;
using namespace weir::sql;

namespace {

constexpr const char* access_stream = R"(CREATE STREAM access (
      event_id TEXT, event_type TEXT, user_id TEXT,
      method TEXT FROM '$.properties.method', path TEXT FROM '$.properties.path',
      status INTEGER NOT NULL CHECK (status BETWEEN 100 AND 599) FROM '$.properties.status',
      bytes INTEGER CHECK (bytes >= 0) FROM '$.properties.bytes',
      ts TIMESTAMP FROM '$.timestamp',
      EVENT TIME ts DELAY 30m IDLE AFTER 30s,
      DEDUP KEY (event_id) WITHIN 7d
    ) PARTITIONS 4 BY user_id RETAIN 30d ON ERROR DEAD LETTER;)";

CreateStream stream(std::string_view text) {
    INFO(text);
    auto parsed = parse(text);
    if (!parsed) FAIL(parsed.error().detail);
    REQUIRE(std::holds_alternative<CreateStream>(parsed.value()));
    return std::get<CreateStream>(parsed.value());
}

CreateView view(std::string_view text) {
    INFO(text);
    auto parsed = parse(text);
    if (!parsed) FAIL(parsed.error().detail);
    REQUIRE(std::holds_alternative<CreateView>(parsed.value()));
    return std::get<CreateView>(parsed.value());
}

// `where`: a piece of the text; the error's position is where it stands last ("" = the end). `said`: part of the
// detail.
void refuses(Errc code, std::string_view text, std::string_view where, std::string_view said) {
    INFO(text);
    auto parsed = parse(text);
    REQUIRE_FALSE(parsed.has_value());
    INFO(parsed.error().detail);
    CHECK(parsed.error().code == code);
    const std::size_t at = where.empty() ? text.size() : text.rfind(where);
    REQUIRE(at != std::string_view::npos);
    CHECK(parsed.error().position == static_cast<std::int64_t>(at));
    CHECK(parsed.error().detail.find(said) != std::string::npos);
}
void invalid(std::string_view text, std::string_view where, std::string_view said) {
    refuses(Errc::invalid_argument, text, where, said);
}
void unbuilt(std::string_view text, std::string_view where, std::string_view said) {
    refuses(Errc::unsupported, text, where, said);
}

// In `CREATE STREAM s (` ... `)`, and in a view after its FROM.
void invalid_columns(const std::string& columns, std::string_view where, std::string_view said) {
    invalid("CREATE STREAM s (" + columns, where, said);
}
std::string view_of(const std::string& items, const std::string& rest) {
    return "CREATE MATERIALIZED VIEW v AS SELECT " + items + " FROM TUMBLE(s, 1h) " + rest;
}

}  // namespace

TEST_CASE("CREATE STREAM: every clause") {
    const CreateStream s = stream(access_stream);
    CHECK(s.name == "access");
    CHECK_FALSE(s.if_not_exists);
    REQUIRE(s.schema.columns.size() == 8);
    CHECK(s.schema.columns[0].name == "event_id");
    CHECK(s.schema.columns[0].path_text == "$.event_id");
    REQUIRE(s.schema.columns[0].path.size() == 1);
    CHECK(s.schema.columns[0].path[0].name == "event_id");
    const record::Column& status = s.schema.columns[5];
    CHECK(status.type == record::ColumnType::integer);
    CHECK(status.not_null);
    CHECK(status.check_sql == "status BETWEEN 100 AND 599");
    CHECK(status.path_text == "$.properties.status");
    CHECK(status.path.size() == 2);
    CHECK(s.schema.event_time == 7);
    CHECK(s.schema.delay_ms == 1'800'000);
    CHECK(s.schema.idle_after_ms == 30'000);
    CHECK(s.schema.max_future_ms == 3'600'000);
    CHECK(s.schema.dedup_key == std::vector<int>{0});
    CHECK(s.schema.dedup_within_ms == 7LL * 86'400'000);
    CHECK(s.schema.partitions == 4);
    CHECK(s.schema.partition_by == 2);
    CHECK(s.retain_ms == 30LL * 86'400'000);
    CHECK(s.retain_bytes == -1);
    CHECK(s.schema.on_error == record::OnError::dead_letter);
    CHECK_FALSE(s.schema.lenient);
}

TEST_CASE("CREATE STREAM: defaults, order of clauses, quotes") {
    const CreateStream least = stream("create stream s(a text)");
    CHECK(least.schema.partitions == 4);
    CHECK(least.retain_ms == 7LL * 86'400'000);
    CHECK(least.schema.event_time == -1);
    CHECK(least.schema.dedup_key.empty());
    CHECK(least.schema.partition_by == -1);

    const CreateStream s = stream(
        "CREATE STREAM IF NOT EXISTS \"my-stream.v2\" (EVENT TIME t MAX FUTURE 5m DELAY '4s', t TIMESTAMP NOT NULL, "
        "\"a b\" JSON NULL) "
        "ON ERROR REJECT RETAIN 1d MAX 50GB DEDUP KEY (\"A B\", t) WITHIN 24h PARTITIONS 256 -- the end\n;;");
    CHECK(s.name == "my-stream.v2");
    CHECK(s.if_not_exists);
    CHECK(s.schema.event_time == 0);
    CHECK(s.schema.delay_ms == 4000);
    CHECK(s.schema.max_future_ms == 300'000);
    CHECK(s.schema.idle_after_ms == -1);
    CHECK(s.schema.columns[1].path_text == "$.\"a b\"");
    CHECK(s.schema.columns[1].path[0].name == "a b");
    CHECK(s.schema.dedup_key == std::vector<int>{1, 0});
    CHECK(s.schema.partitions == 256);
    CHECK(s.retain_bytes == 50'000'000'000);
    CHECK(s.schema.on_error == record::OnError::reject);
    CHECK(stream("CREATE STREAM s (a TEXT CHECK ( a <> ')' -- why\n AND (a) <> '' ))").schema.columns[0].check_sql ==
          "a <> ')' AND (a) <> ''");
    CHECK(stream("CREATE STREAM s (event TEXT, dedup INTEGER)").schema.columns.size() == 2);
    CHECK(stream("CREATE STREAM s (a JSON FROM '$')").schema.columns[0].path.empty());
    CHECK(stream("CREATE STREAM s (a TEXT) LENIENT").schema.lenient);
    // Each clause is one by itself, whatever stands before it; nothing needs no unit.
    const CreateStream any = stream(
        "CREATE STREAM s (t TIMESTAMP) MAX '5GB' IDLE AFTER 9s MAX FUTURE 2m EVENT TIME t PARTITIONS 2 DELAY 0 RETAIN "
        "2d");
    CHECK(any.retain_bytes == 5'000'000'000);
    CHECK(any.retain_ms == 2 * 86'400'000);
    CHECK(any.schema.idle_after_ms == 9000);
    CHECK(any.schema.max_future_ms == 120'000);
    CHECK(any.schema.delay_ms == 0);
    CHECK(stream("CREATE STREAM s (t TIMESTAMP, EVENT TIME t DELAY 1m) MAX 1KB").retain_bytes == 1000);
    // Equal is allowed, one millisecond more is not.
    CHECK(stream("CREATE STREAM s (a TEXT, DEDUP KEY (a) WITHIN 7d)").schema.dedup_within_ms == 7LL * 86'400'000);
}

TEST_CASE("CREATE STREAM: what is wrong, and where") {
    invalid("CREATE STREM s (a TEXT)", "STREM",
            "near 'STREM': expected STREAM, TABLE, MATERIALIZED, SINK, SOURCE, ALERT; did you mean STREAM?");
    invalid("CREATE STREAM", "", "at the end: expected a name after STREAM");
    invalid("CREATE STREAM 1s (a TEXT)", "1s", "near '1s'");
    invalid("CREATE\u00A0STREAM s (a TEXT)", "CREATE\u00A0STREAM",
            "near 'CREATE\u00A0STREAM', which contains a no-break space: expected");
    invalid("CREATE STREAM IF EXISTS s (a TEXT)", "EXISTS", "expected NOT EXISTS");
    invalid("CREATE STREAM s", "", "expected '('");
    invalid("CREATE STREAM my-stream (a TEXT)", "-", "double quotes");
    invalid("CREATE STREAM \"a b\" (a TEXT)", "\"a b\"", "letters, digits");
    invalid("CREATE STREAM sys (a TEXT)", "sys", "reserved");
    invalid("CREATE STREAM sqlite_x (a TEXT)", "sqlite_x", "are reserved");
    invalid_columns(")", ")", "expected a column, EVENT TIME or DEDUP KEY");
    invalid_columns("a TEXT,)", ")", "expected a column");
    invalid_columns("a TEXT", "", "expected ',' or ')'");
    invalid_columns("a)", ")", "expected the type of column a");
    invalid_columns("a TXET)", "TXET", "did you mean TEXT?");
    invalid_columns("a VARCHR)", "VARCHR", "did you mean VARCHAR?");
    invalid_columns("a LONG)", "LONG", "did you mean INTEGER?");
    invalid_columns("a TEXT FORM '$.b')", "FORM", "did you mean FROM?");
    invalid_columns("a TEXT FROM b)", "b)", "JSON path in quotes");
    invalid_columns("a TEXT FROM '$.b' FROM '$.c')", "FROM '$.c'", "second FROM");
    invalid_columns("a TEXT NOT)", "NOT", "expected ',' or ')'");
    invalid_columns("t TIMESTAMP CHECK /* a  b */ (  t   >  'yesterday' ))", "'yesterday'", "compared with a time");
    invalid_columns("a TEXT CHECK (t = 'never'), t TIMESTAMP CHECK (t > '2015-01-01'))", "'never'", "with a time");
    invalid_columns("\"check\" TEXT CHECK (a = 'x'), a TIMESTAMP)", "'x'", "with a time");
    invalid_columns("a TEXT CHECK a > 1)", "a > 1", "expected '(' after CHECK");
    invalid_columns("a TEXT CHECK ())", "CHECK", "needs an expression");
    invalid_columns("a TEXT CHECK (a", "(a", "'(' after CHECK has no ')'");
    invalid_columns("a TEXT, b TEXT, A TEXT)", "A TEXT", "there is a column a already");
    invalid_columns("_offset INTEGER)", "_offset", "reserved");
    invalid_columns("_PARTITION INTEGER)", "_PARTITION", "reserved");
    invalid_columns("a TEXT, EVENT TIME ts)", "ts)", "there is no column ts");
    invalid_columns("tstamp TIMESTAMP, EVENT TIME tsamp)", "tsamp", "did you mean tstamp?");
    invalid_columns("ts TEXT, EVENT TIME ts)", "ts)", "needs a TIMESTAMP or DATE column; ts is TEXT");
    invalid_columns("ts TIMESTAMP, EVENT TIME ts DELAY 30)", "30", "expected a duration after DELAY");
    invalid_columns("ts TIMESTAMP, EVENT TIME ts DELAI 30m)", "DELAI", "did you mean DELAY?");
    invalid_columns("ts TIMESTAMP, EVENT TIME ts DELAY 1m DELAY 2m)", "DELAY 2m", "DELAY is given twice");
    invalid_columns("ts TIMESTAMP, EVENT TIME ts DELAY 36501d)", "36501d", "may not exceed 36500d");
    invalid_columns("a TEXT 3)", "3", "expected ',' or ')' after a column, FROM, NOT NULL, DEFAULT, CHECK");
    invalid_columns("ts TIMESTAMP, EVENT TIME ts MAX PAST 1h)", "PAST", "expected FUTURE");
    invalid_columns("a TEXT, DEDUP KEY a WITHIN 1d)", "a WITHIN", "expected '('");
    invalid_columns("a TEXT, DEDUP KEY (a))", ")", "expected WITHIN (how long");
    invalid_columns("a TEXT, DEDUP KEY (a, b) WITHIN 1d)", "b)", "there is no column b");
    invalid_columns("a TEXT, DEDUP KEY (a, A) WITHIN 1d)", "A)", "twice");
    invalid_columns("a TEXT, DEDUP KEY (a) WITHIN 0s)", "0s", "remember nothing");
    invalid_columns("a TEXT, DEDUP KEY (a) WITHIN 8d) RETAIN 7d", "8d", "may not exceed RETAIN 7d");
    invalid_columns("a TEXT) RETAIN 1d DEDUP KEY (a) WITHIN 25h", "25h", "may not exceed RETAIN 1d");
    invalid_columns("a TEXT) PARTITIONS 0", "0", "from 1 to 256");
    invalid_columns("a TEXT) PARTITIONS 257", "257", "from 1 to 256");
    invalid_columns("a TEXT) PARTITIONS 4 BY b", "b", "there is no column b");
    invalid_columns("a TEXT) PARTITION 4", "PARTITION", "did you mean PARTITIONS?");
    invalid_columns("a TEXT) PARTITIONS 4 PARTITIONS 5", "PARTITIONS 5", "PARTITIONS is given twice");
    invalid_columns("a TEXT) RETAIN 7x", "7x", "neither a number nor a duration");
    invalid_columns("a TEXT) RETAIN 7d MAX 5", "5",
                    "expected a size after MAX: a number above zero and its unit (B, KB");
    invalid_columns("a TEXT) MAX 5GB RETAIN 7d MAX 6GB", "MAX 6GB", "MAX is given twice");
    invalid_columns("a TEXT) MAX PAST 1h", "PAST", "expected a size after MAX");
    invalid_columns("a TEXT) RETAIN 0", "0", "would keep nothing");
    invalid_columns("a TEXT) RETAIN 7", "7", "a number and its unit (ms, s, m, h, d or w)");
    invalid_columns("a TEXT, t TIMESTAMP) PARTITIONS 2 DELAY 5m", "DELAY", "add EVENT TIME column");
    invalid_columns("a TEXT) ON ERROR DEAD", "DEAD", "expected DEAD LETTER, REJECT, KEEP");
    invalid_columns("a TEXT) ON EROR REJECT", "EROR", "did you mean ERROR?");
    invalid_columns("a TEXT); SELECT 1", "SELECT", "expected the end of the statement");
    invalid_columns("a TEXT DEFAULT b)", "b)", "expected a value after DEFAULT");
    invalid_columns("a TEXT DEFAULT -'x')", "'x'", "expected a value after DEFAULT");
    invalid_columns("a TEXT DEFAULT)", ")", "expected a value after DEFAULT");
    invalid_columns("a TEXT DEFAULT ())", "()", "needs an expression");
    invalid_columns("a TEXT DEFAULT 'x' DEFAULT 'y')", "DEFAULT 'y'", "a second DEFAULT");
    invalid_columns("a TEXT DEFAULT 'x', DEDUP KEY (a) WITHIN 1h)", "'x'", "DEDUP KEY is always rejected");
    invalid_columns("ts TIMESTAMP DEFAULT '2020-01-01', EVENT TIME ts)", "'2020", "EVENT TIME is always rejected");
    unbuilt("CREATE STREAM s (a TEXT PRIMARY KEY)", "PRIMARY", "DEDUP KEY");
    invalid("CREATE OR STREAM s (a TEXT)", "STREAM", "expected REPLACE");
    invalid("CREATE OR REPLACE STREAM IF NOT EXISTS s (a TEXT)", "IF", "cannot be combined");
}

TEST_CASE("CREATE STREAM: 200 columns, not 201") {
    std::string columns = "c0 TEXT";
    for (int i = 1; i < 200; ++i)
        columns += ", c" + std::to_string(i) + " TEXT";
    CHECK(stream("CREATE STREAM s (" + columns + ")").schema.columns.size() == 200);
    invalid_columns(columns + ", last TEXT)", "last", "at most 200 columns");
}

TEST_CASE("CREATE MATERIALIZED VIEW: an hourly view") {
    const CreateView v = view(R"(CREATE MATERIALIZED VIEW access_1h AS
      SELECT window_start, status, count(*) AS n, sum(bytes) AS bytes
      FROM TUMBLE(access, 1h) GROUP BY window_start, status LATENESS 7d EMIT CHANGES;)");
    CHECK(v.name == "access_1h");
    CHECK(v.stream == "access");
    CHECK(v.window.size == 3'600'000);
    CHECK(v.window.offset_ms.value_or(0) == 0);
    CHECK(v.lateness_ms == 7LL * 86'400'000);
    CHECK(v.where_sql.empty());
    REQUIRE(v.keys.size() == 2);
    CHECK(v.keys[0].kind == ViewKey::Kind::window_start);
    CHECK(v.keys[1].kind == ViewKey::Kind::expression);
    CHECK(v.keys[1].sql == "status");
    REQUIRE(v.items.size() == 4);
    CHECK(v.items[0].name == "window_start");
    CHECK(v.items[0].key == 0);
    CHECK(v.items[1].key == 1);
    CHECK(v.items[2].name == "n");
    CHECK(v.items[2].is_aggregate);
    CHECK(v.items[2].aggregate == AggregateKind::count_star);
    CHECK(v.items[3].aggregate == AggregateKind::sum);
    CHECK(v.items[3].argument_sql == "bytes");
}

TEST_CASE("CREATE MATERIALIZED VIEW: GROUP BY by text, column, alias and ordinal") {
    for (const char* group : {"window_start, lower(method)", "WINDOW_START, LOWER( method )", "1, 2", "w, m", "1, m",
                              "\"window_start\", 2"}) {
        const CreateView v =
            view(view_of("window_start w, lower(method) AS m, count(*)", std::string("GROUP BY ") + group));
        REQUIRE(v.keys.size() == 2);
        CHECK(v.keys[0].kind == ViewKey::Kind::window_start);
        CHECK(v.keys[0].name == "w");
        CHECK(v.keys[1].name == "m");
        CHECK(v.items[1].key == 1);
        CHECK(v.items[2].name == "count(*)");
    }
    // The window's other bound comes by itself; a key need not be shown; an alias of an aggregate is no key.
    const CreateView v = view(view_of("window_end, max(bytes) AS bytes",
                                      "OFFSET -15m WHERE a IS NOT DISTINCT FROM 'b' AND CASE WHEN x THEN 1 ELSE 0 END "
                                      "GROUP BY window_start, bytes EMIT CHANGES LATENESS 1m"));
    REQUIRE(v.keys.size() == 3);
    CHECK(v.keys[1].sql == "bytes");
    CHECK(v.keys[2].kind == ViewKey::Kind::window_end);
    CHECK(v.items[0].key == 2);
    CHECK(v.window.offset_ms.value_or(0) == -900'000);
    CHECK(v.where_sql == "a IS NOT DISTINCT FROM 'b' AND CASE WHEN x THEN 1 ELSE 0 END");
    CHECK(v.lateness_ms == 60'000);
    // An item's own text goes before another's alias.
    const CreateView swapped = view(view_of("window_start, lower(a) AS b, b AS c", "GROUP BY 1, lower(a), b"));
    CHECK(swapped.keys[2].sql == "b");
    // min and max of two arguments are scalar.
    CHECK(view(view_of("window_start, min(a, b) AS m", "GROUP BY 1, min(a, b)")).keys[1].sql == "min(a, b)");
    CHECK(view(view_of("window_start, a || b", "GROUP BY 1, a||b")).items[1].name == "a || b");
    CHECK(view("CREATE MATERIALIZED VIEW IF NOT EXISTS v AS SELECT window_start, avg(x) a, min(x) b, count(x) c FROM "
               "TUMBLE(\"a-b\", '90s') GROUP BY 1")
              .stream == "a-b");
}

TEST_CASE("CREATE MATERIALIZED VIEW: what is wrong, and where") {
    const std::string start = "CREATE MATERIALIZED VIEW v AS SELECT ";
    invalid("CREATE MATERIALIZED VEW v AS SELECT 1", "VEW", "expected VIEW; did you mean VIEW?");
    invalid("CREATE MATERIALIZED VIEW v SELECT 1", "SELECT", "expected AS");
    invalid("CREATE MATERIALIZED VIEW sqlite_v AS SELECT 1", "sqlite_v", "reserved");
    invalid(start + "n FORM TUMBLE(s, 1h)", "FORM", "near 'FORM': expected FROM");
    invalid(start + "count(*) FORM TUMBLE(s, 1h)", "FORM", "did you mean FROM?");
    invalid(start + "* FROM TUMBLE(s, 1h)", "*", "SELECT *");
    invalid(start + "a, FROM TUMBLE(s, 1h)", "FROM", "expected an expression");
    invalid(start + "a + FROM TUMBLE(s, 1h)", "FROM", "expected the rest of an expression");
    invalid(start + "a FROM TUMBEL(s, 1h)", "TUMBEL", "did you mean TUMBLE?");
    invalid(start + "a FROM TUMBLE(s)", ")", "expected ',' after the stream");
    invalid(start + "a FROM TUMBLE(s, 1)", "1)", "expected a duration");
    invalid(start + "a FROM TUMBLE(s, 0s)", "0s", "above zero");
    invalid(start + "a FROM TUMBLE(s, 36501d)", "36501d", "the duration after the stream in TUMBLE may not exceed");
    invalid(start + "a FROM TUMBLE(a-b, 1h)", "-b", "double quotes");
    invalid(view_of("window_start", "OFFSET 1h GROUP BY 1"), "1h GROUP", "shorter than the window");
    invalid(view_of("count(*)", ""), "SELECT", "needs GROUP BY window_start");
    invalid(view_of("status, count(*)", "GROUP BY status"), "GROUP", "must contain window_start or window_end");
    invalid(view_of("window_start, status", "GROUP BY window_start"), "status", "'status' is neither an aggregate");
    invalid(view_of("window_start, count(*)", "GROUP BY 1, 2"), "2", "is an aggregate");
    invalid(view_of("window_start, count(*)", "GROUP BY 3"), "3", "there are 2 items");
    invalid(view_of("window_start, 5 AS five", "GROUP BY 1, 2"), "2", "constant");
    invalid(view_of("window_start, a", "GROUP BY 1, a, A"), "A", "twice");
    invalid(view_of("window_start, a AS x, b AS X", "GROUP BY 1, 2, 3"), "b AS X", "called X");
    invalid(view_of("window_start, count(*)", "WERE a > 1 GROUP BY 1"), "WERE", "did you mean WHERE?");
    invalid(view_of("window_start, count(*)", "WHERE a > GROUP BY 1"), "GROUP", "the rest of the condition");
    invalid(view_of("window_start, count(*)", "WHERE (a > 1 GROUP BY 1"), "(a >", "has no ')'");
    invalid(view_of("window_start, count(*)", "GROUP BY 1 LATENES 7d"), "LATENES", "did you mean LATENESS?");
    invalid(view_of("window_start, count(*)", "GROUP BY 1 LATENESS 7"), "7", "expected a duration after LATENESS");
    invalid(view_of("window_start, count(*)", "GROUP BY 1 LATENESS 1d LATENESS 2d"), "LATENESS 2d", "twice");
    invalid(view_of("window_start, count(*)", "GROUP BY 1 EMIT CHANGE"), "CHANGE", "did you mean CHANGES?");
    invalid(view_of("window_start, sum()", "GROUP BY 1"), ") FROM", "sum() needs an expression");
    invalid(view_of("window_start, avg(*)", "GROUP BY 1"), "*", "avg() needs an expression");
    invalid(view_of("window_start, sum(a, b)", "GROUP BY 1"), "a, b", "one argument");
}

TEST_CASE("CREATE MATERIALIZED VIEW: count(DISTINCT), first and last") {
    const CreateView v = view(
        view_of("window_start, count(DISTINCT a + 1) AS d, COUNT( distinct b ), first(c) AS f, last(c)", "GROUP BY 1"));
    REQUIRE(v.items.size() == 5);
    CHECK(v.items[1].aggregate == AggregateKind::count_distinct);
    CHECK(v.items[1].argument_sql == "a + 1");
    CHECK(v.items[2].aggregate == AggregateKind::count_distinct);
    CHECK(v.items[2].name == "COUNT( distinct b )");
    CHECK(v.items[3].aggregate == AggregateKind::first);
    CHECK(v.items[3].argument_sql == "c");
    CHECK(v.items[4].aggregate == AggregateKind::last);
    invalid(view_of("window_start, count(DISTINCT)", "GROUP BY 1"), ") FROM", "count() needs an expression");
    invalid(view_of("window_start, count(DISTINCT *)", "GROUP BY 1"), "*) FROM", "count() needs an expression");
    invalid(view_of("window_start, count(DISTINCT a, b)", "GROUP BY 1"), "a, b", "one argument");
    invalid(view_of("window_start, first()", "GROUP BY 1"), ") FROM", "first() needs an expression");
    invalid(view_of("window_start, last(count(*))", "GROUP BY 1"), "count(*", "inside another aggregate");
}

TEST_CASE("CREATE MATERIALIZED VIEW: aggregates of two arguments") {
    const CreateView v =
        view(view_of("window_start, arg_max(path, bytes) AS a, ARG_MIN(max(a, b), coalesce(c, 1)), "
                     "approx_quantile(a + 1, 0.99) AS p",
                     "GROUP BY 1 HAVING p > 3 AND arg_max(path,bytes) = 'x' AND approx_quantile(a, 1)"));
    REQUIRE(v.items.size() == 4);
    CHECK(v.items[1].aggregate == AggregateKind::arg_max);
    CHECK(v.items[1].argument_sql == "path");
    CHECK(v.items[1].second_sql == "bytes");
    CHECK(v.items[2].aggregate == AggregateKind::arg_min);
    CHECK(v.items[2].argument_sql == "max(a, b)");
    CHECK(v.items[2].second_sql == "coalesce(c, 1)");
    CHECK(v.items[3].aggregate == AggregateKind::approx_quantile);
    CHECK(v.items[3].argument_sql == "a + 1");
    CHECK(v.items[3].quantile == 0.99);
    REQUIRE(v.inner_aggregates.size() == 1);
    CHECK(v.inner_aggregates[0].quantile == 1);
    invalid(view_of("window_start, arg_max(a)", "GROUP BY 1"), "a) FROM", "arg_max(x, y) is the x where y is greatest");
    invalid(view_of("window_start, arg_min(a, )", "GROUP BY 1"), ") FROM", "the rest of an expression");
    invalid(view_of("window_start, arg_max(a, b, c)", "GROUP BY 1"), "a, b, c", "expected two arguments");
    invalid(view_of("window_start, arg_max(a, *)", "GROUP BY 1"), "*", "the rest of an expression");
    invalid(view_of("window_start, approx_quantile(a)", "GROUP BY 1"), "a) FROM", "expected two arguments");
    invalid(view_of("window_start, arg_max(, b)", "GROUP BY 1"), ", b)", "the rest of an expression");
    invalid(view_of("window_start, arg_max(*, b)", "GROUP BY 1"), ", b)", "expected ')'");
    for (const char* q : {"-0.5", "1.01", "'0.5'", "a", "0.5 + 0.1", "1e999", "50", "0x1"})
        invalid(view_of("window_start, approx_quantile(path, " + std::string(q) + ")", "GROUP BY 1"),
                std::string(q) + ")", "a number from 0 to 1");
    invalid(view_of("window_start, arg_max(a, sum(b))", "GROUP BY 1"), "sum(b", "inside another aggregate");
    unbuilt(view_of("window_start, arg_max(DISTINCT a, b)", "GROUP BY 1"), "DISTINCT", "arg_max(DISTINCT ...)");
}

TEST_CASE("CREATE MATERIALIZED VIEW: EMIT") {
    const auto emit = [](const std::string& clause) { return view(view_of("window_start", "GROUP BY 1 " + clause)); };
    CHECK(emit("").emit == EmitMode::changes);
    CHECK(emit("").emit_every_ms == 0);
    CHECK(emit("EMIT FINAL").emit == EmitMode::final_only);
    CHECK(emit("emit final LATENESS 1h").lateness_ms == 3'600'000);
    CHECK(emit("LATENESS 0").lateness_ms == 0);
    CHECK(emit("").lateness_ms == std::nullopt);
    CHECK(emit("EMIT CHANGES EVERY 90s").emit == EmitMode::changes);
    CHECK(emit("EMIT CHANGES EVERY 90s").emit_every_ms == 90'000);
    invalid(view_of("window_start", "GROUP BY 1 EMIT CHANGES EVERY 0s"), "0s", "above zero");
    invalid(view_of("window_start", "GROUP BY 1 EMIT CHANGES EVERY"), "", "expected a duration after EVERY");
    invalid(view_of("window_start", "GROUP BY 1 EMIT FINAL EVERY 1s"), "EVERY", "EVERY belongs to EMIT CHANGES");
    invalid(view_of("window_start", "GROUP BY 1 EMIT"), "", "expected CHANGES or FINAL");
    CHECK(emit("").keep_ms == -1);
    CHECK(emit("EMIT FINAL KEEP 90d LATENESS 1h").keep_ms == 90LL * 86'400'000);
    invalid(view_of("window_start", "GROUP BY 1 KEEP 0s"), "0s", "above zero");
    invalid(view_of("window_start", "GROUP BY 1 KEEP 1d KEEP 1d"), "KEEP 1d", "twice");
    invalid(view_of("window_start", "GROUP BY 1 SEMANTICS 13"), "13", "a number from 1 to 12");
}

// HAVING as the plan reads it: k0 ... for keys, a0 ... for aggregates.
std::string having_of(const CreateView& v) {
    std::string out;
    for (const RowPiece& piece : v.having) {
        out += out.empty() ? "" : " ";
        out += piece.key >= 0         ? "k" + std::to_string(piece.key)
               : piece.aggregate >= 0 ? "a" + std::to_string(piece.aggregate)
                                      : piece.text;
    }
    return out;
}

TEST_CASE("CREATE MATERIALIZED VIEW: HAVING can only use GROUP BY terms, items and aggregates") {
    const auto having = [](const std::string& items, const std::string& condition) {
        return view(view_of(items, "GROUP BY window_start, status, lower(path) HAVING " + condition + " EMIT CHANGES"));
    };
    const std::string items = "window_start, status, count(*) AS n, sum(bytes) AS bytes, lower(path) AS p";
    const auto text = [&](const std::string& condition) { return having_of(having(items, condition)); };
    CHECK(text("n > 10") == "a0 > 10");
    CHECK(text("N>10 AND bytes IS NOT NULL") == "a0 > 10 AND a1 IS NOT NULL");
    CHECK(text("count(*) > 10 OR COUNT( * ) < 2") == "a0 > 10 OR a0 < 2");
    CHECK(text("status BETWEEN 1 AND n") == "k1 BETWEEN 1 AND a0");
    CHECK(text("lower(path) = 'x' AND p <> 'y' AND LOWER(path) LIKE 'z'") == "k2 = 'x' AND k2 <> 'y' AND k2 LIKE 'z'");
    CHECK(text("window_start > '2024-01-01'") == "k0 > '2024-01-01'");
    CHECK(text("window_end > 5 OR window_end < 2") == "k3 > 5 OR k3 < 2");
    CHECK(text("CAST(n AS INTEGER) % 2 = 0") == "CAST ( a0 AS INTEGER ) % 2 = 0");
    CHECK(text("CASE WHEN n > 1 THEN true ELSE \"status\" END") == "CASE WHEN a0 > 1 THEN true ELSE k1 END");
    CHECK(text("min(n, status) > 3 AND coalesce(bytes, 0) > 1") == "min ( a0 , k1 ) > 3 AND coalesce ( a1 , 0 ) > 1");
    // What the SELECT list does not have is kept for HAVING alone, each once.
    const CreateView own =
        having("window_start, count(*) AS n", "max(bytes) > 3 AND count(DISTINCT path) > max( bytes ) + n");
    CHECK(having_of(own) == "a1 > 3 AND a2 > a1 + a0");
    REQUIRE(own.inner_aggregates.size() == 2);
    CHECK(own.inner_aggregates[0].aggregate == AggregateKind::max);
    CHECK(own.inner_aggregates[0].argument_sql == "bytes");
    CHECK(own.inner_aggregates[1].aggregate == AggregateKind::count_distinct);
    // A term of GROUP BY goes before another item's name.
    CHECK(having_of(view(view_of("window_start, count(*) AS status, status AS s",
                                 "GROUP BY window_start, status HAVING status > 3"))) == "k1 > 3");
    const auto wrong = [&](const std::string& condition, std::string_view at, std::string_view why) {
        invalid(view_of(items, "GROUP BY window_start, status, lower(path) HAVING " + condition), at, why);
    };
    wrong("user > 3", "user", "HAVING can only use GROUP BY terms");
    wrong("s.status > 3", "s.status", "unqualified names");
    wrong("n >", "", "the rest of the condition after HAVING");
    wrong("path = 'x'", "path =", "HAVING can only use");
    wrong("sum(a, b) > 1", "a, b", "one argument");
    wrong("n > 1 HAVING n > 2", "HAVING n > 2", "twice");
    invalid(view_of("window_start", "HAVING 1 GROUP BY 1"), "HAVING", "HAVING must come after GROUP BY");
    invalid(view_of(items, "GROUP BY window_start, status, lower(path) HAVING median(n, 2) > 1"), "n, 2", "median()");
    wrong("sum(count(*)) > 1", "count(*)) >", "inside another aggregate");
}

TEST_CASE("CREATE MATERIALIZED VIEW: 200 terms, not 201") {
    std::string group = "window_start";
    for (int i = 1; i < 200; ++i)
        group += ", c" + std::to_string(i);
    CHECK(view(view_of("window_start", "GROUP BY " + group)).keys.size() == 200);
    invalid(view_of("window_start", "GROUP BY " + group + ", last"), "last", "at most 200 terms");
}

TEST_CASE("a flow gets SEMANTICS 4 if the parser of format 3 could not read it") {
    const auto semantics = [](const std::string& query) {
        const auto parsed = parse("CREATE MATERIALIZED VIEW v AS " + query);
        return parsed ? std::get<CreateView>(parsed.value()).semantics : -1;
    };
    for (const std::string condition : {"b - a > 5s", "a ILIKE b", "a > b + INTERVAL (n) DAY", "emit = 1"}) {
        INFO(condition);
        CHECK(semantics("SELECT count(*) FROM s WHERE " + condition) == 4);
        CHECK(semantics("SELECT count(*) FROM s WHERE " + condition + " SEMANTICS 3") == -1);
        CHECK(semantics("SELECT count(*) FROM s WHERE (" + condition + ")") == 0);
    }
    CHECK(semantics("SELECT j->>'a'::int + 1 AS n FROM s GROUP BY j->>'a'") == 4);
    CHECK(semantics("SELECT a > 1 AND b AS n FROM s GROUP BY a > 1, a, b SEMANTICS 3") == 3);
    CHECK(semantics("SELECT to, sum(order) AS n FROM s WHERE n > 2020-01-01 GROUP BY to") == 0);
}

TEST_CASE("a definition has 200 parentheses within each other, not 201") {
    const auto nested = [](std::size_t depth) {
        std::string calls;
        for (std::size_t i = 0; i < depth; ++i)
            calls += "f(";
        return parse(view_of("window_start, count(*) AS n",
                             "GROUP BY window_start HAVING " + calls + "n" + std::string(depth, ')')));
    };
    CHECK(nested(200).has_value());
    CHECK(nested(201).error().detail.starts_with("more than 200 levels"));
    CHECK(nested(30'000).error().code == Errc::invalid_argument);  // was read for minutes
}

TEST_CASE("CREATE MATERIALIZED VIEW: windows and columns that cannot work") {
    const std::string start = "CREATE MATERIALIZED VIEW v AS SELECT ";
    const auto from = [&](const std::string& rest, std::string_view at, std::string_view why) {
        invalid(start + "count(*) FROM " + rest, at, why);
    };
    from("HOP(s, 1m, 10m)", "10m", "HOP(s, 10m, 1m)");
    from("HOP(s, 10m)", ")", "needs a slide");
    from("HOP(s, 1001s, 1s)", "1s", "1001 windows");
    from("HOP(s, 1mo, 1d)", "1d", "both the size and the slide");
    from("HOP(s, 1h, 1m) OFFSET 2m", "2m", "shorter than the slide");
    from("TUMBLE(s, 1h) ZONE 'Europe/Paris'", "ZONE", "whole days");
    from("TUMBLE(s, 1d) ZONE 'Paris'", "'Paris'", "no time zone");
    from("TUMBLE(s, 1d) OFFSET 1h ZONE 'UTC'", "ZONE", "before OFFSET");
    from("TUMBLE(s, 1mo) OFFSET 1d", "OFFSET", "from January");
    from("s LATENESS 1h", "LATENESS", "needs a window");
    from("s KEEP 1h", "KEEP", "needs a window");
    from("s EMIT FINAL", "FINAL", "needs a window");
    from("s SEMANTICS 2", "SEMANTICS", "needs SEMANTICS 3");
    from("s FROM NOW FROM RETAINED", "FROM RETAINED", "cannot be combined");
    CHECK(view(start + "a FROM s").is_row_view);  // only the catalog knows whether s is a table
    invalid(start + "sum(a) FILTER (b) FROM s", "b)", "expected WHERE");
    invalid(start + "sum(a) + b FROM TUMBLE(s, 1h) GROUP BY window_start", "b FROM", "nor in GROUP BY");
    invalid(start + "x + y * 2 FROM TUMBLE(s, 1h) GROUP BY window_start, x + y", "x + y * 2", "nor in GROUP BY");
    invalid(start + "2 - x - y FROM TUMBLE(s, 1h) GROUP BY window_start, x - y", "x - y FROM", "nor in GROUP BY");
    CHECK(view(start + "(x + y) * 2, x + y > count(*) FROM s GROUP BY x + y").items[1].computed[0].key == 0);
}

TEST_CASE("CREATE MATERIALIZED VIEW: sessions, spreads and quantiles") {
    const std::string start = "CREATE MATERIALIZED VIEW v AS SELECT ";
    const std::string sessions = start + "count(*) FROM SESSION(s, 1w) GROUP BY window_start";
    CreateView made = view(sessions);
    settle(made, 2);
    CHECK(made.semantics == 3);
    CHECK(source_text(stored_view(canonical(made)).value()) == "SESSION(s, 7d)");
    invalid(sessions + " EMIT FINAL", "EMIT FINAL", "LATENESS 0");
    invalid(sessions + " EMIT CHANGES EVERY 1s", "EMIT CHANGES", "cannot have EVERY");
    invalid(sessions + " OFFSET 1h", "OFFSET", "cannot have OFFSET");
    invalid(start + "count(*) FROM SESSION(s, 1d) ZONE 'UTC'", "ZONE", "cannot have ZONE");
    invalid(start + "count(*) FROM SESSION(s, 1mo)", "1mo", "in days");
    invalid(start + "count(*) FROM SESSION(s, 0s)", "0s", "above zero");

    made = view(start + "stddev(a) AS d, var_pop(a) AS p FROM TUMBLE(s, 1h) GROUP BY window_start");
    CHECK(canonical(made).starts_with(start + "stddev_samp(a) AS d, var_pop(a) AS p FROM"));
    CHECK_FALSE(general_view_feature(made).empty());
    invalid(start + "percentile_cont(a) FROM TUMBLE(s, 1h)", "a)", "percentile_cont(x, 0.99)");
    invalid(start + "percentile_cont(0.9) WITHIN GROUP (ORDER BY a DESC) FROM TUMBLE(s, 1h)", "WITHIN", "without DESC");
}

TEST_CASE("CREATE MATERIALIZED VIEW: weeks start on Monday from SEMANTICS 3 on") {
    const auto stored = [](const std::string& source, int semantics) {
        CreateView made =
            view("CREATE MATERIALIZED VIEW v AS SELECT count(*) FROM " + source + " GROUP BY window_start");
        settle(made, semantics);
        return source_text(stored_view(canonical(made)).value());
    };
    CHECK(stored("TUMBLE(s, 1w)", 2) == "TUMBLE(s, 7d)");
    CHECK(stored("TUMBLE(s, 1w) OFFSET 0", 2) == "TUMBLE(s, 7d)");
    CHECK(stored("TUMBLE(s, 1w)", 3) == "TUMBLE(s, 7d) OFFSET 4d");
    CHECK(stored("TUMBLE(s, 1w) OFFSET 0", 3) == "TUMBLE(s, 7d) OFFSET 0s");
    CHECK(stored("HOP(s, 1w, 1d)", 3) == "HOP(s, 7d, 1d)");
    CHECK(stored("TUMBLE(s, 3mo) ZONE 'asia/tokyo'", 3).starts_with("TUMBLE(s, 3mo) ZONE 'Asia/Tokyo' VERSION '20"));
}

TEST_CASE("CREATE MATERIALIZED VIEW: what is not built is named") {
    const std::string start = "CREATE MATERIALIZED VIEW v AS SELECT ";
    unbuilt(start + "a FROM CUMULATE(s, 1h, 1m)", "CUMULATE", "CUMULATE");
    unbuilt(start + "DISTINCT a FROM TUMBLE(s, 1h)", "DISTINCT", "SELECT DISTINCT");
    unbuilt(start + "sum(DISTINCT a) FROM TUMBLE(s, 1h)", "DISTINCT", "sum(DISTINCT");
    unbuilt(start + "total(a) FROM TUMBLE(s, 1h)", "total", "total()");
    CHECK(view(start + "sum(a) OVER () FROM TUMBLE(s, 1h)").is_row_view);  // its planner refuses it
    unbuilt(view_of("window_start", "JOIN t USING (a) GROUP BY 1"), "USING", "USING");
    unbuilt(view_of("window_start", "GROUP BY 1 EMIT CHANGES EVERY 1s THEN FINAL"), "THEN", "THEN FINAL");
    unbuilt(view_of("window_start", "GROUP BY 1 LATE TO x"), "LATE", "LATE TO");
    unbuilt(view_of("window_start", "GROUP BY 1 WINDOW w AS ()"), "WINDOW", "WINDOW in a view");
    unbuilt("CREATE TRIGGER g ON t", "TRIGGER", "CREATE TRIGGER");
}

TEST_CASE("DROP, SHOW, queries") {
    const auto drop = [](std::string_view text) {
        auto parsed = parse(text);
        if (!parsed) FAIL(parsed.error().detail);
        const auto& d = std::get<DropObject>(parsed.value());
        return std::string(d.is_view ? "view " : "stream ") + d.name + (d.if_exists ? " if" : "") +
               (d.cascade ? " cascade" : "");
    };
    CHECK(drop("DROP STREAM a") == "stream a");
    CHECK(drop("drop stream if exists \"a-b\";") == "stream a-b if");
    CHECK(drop("DROP MATERIALIZED VIEW v") == "view v");
    CHECK(drop("DROP VIEW IF EXISTS v") == "view v if");
    invalid("DROP TRIGGER v", "TRIGGER", "expected STREAM, TABLE, MATERIALIZED, VIEW");
    invalid("DROP STREAM", "", "expected a name");
    invalid("DROP STREAM IF a", "a", "expected EXISTS");
    invalid("DROP STREAM a b", "b", "expected the end");
    CHECK(drop("DROP STREAM a CASCADE") == "stream a cascade");
    CHECK(drop("DROP STREAM IF EXISTS a RESTRICT") == "stream a if");
    CHECK(drop("DROP VIEW v CASCADE;") == "view v cascade");
    invalid("DROP STREAM a CASCADE RESTRICT", "RESTRICT", "expected the end");

    CHECK(std::get<Show>(parse("SHOW STREAMS;").value()).what == Show::What::streams);
    CHECK(std::get<Show>(parse("show views").value()).what == Show::What::views);
    CHECK(std::get<Show>(parse("SHOW WATERMARKS").value()).what == Show::What::watermarks);
    CHECK(std::get<Show>(parse("SHOW QUERIES").value()).what == Show::What::queries);
    CHECK(std::get<CancelQuery>(parse("cancel query 17;").value()).id == 17);
    CHECK_FALSE(check_reads("CANCEL QUERY 17"));
    CHECK(std::get<ExplainEvents>(parse("explain events from s where a = 1 limit 2;").value()).condition == "a = 1");
    CHECK_FALSE(check_reads("EXPLAIN EVENTS FROM s"));
    for (const std::string id : {"x", "1.5", "-", "'1'", "99999999999999999999"})
        invalid("CANCEL QUERY " + id, id, "expected the id of a query");
    invalid("SHOW STREAM", "STREAM", "did you mean STREAMS?");
    CHECK(show_sql({Show::What::streams}).find("sys.streams") != std::string::npos);
    CHECK(show_sql({Show::What::views}).find("sys.views") != std::string::npos);
    CHECK(show_sql({Show::What::watermarks}).find("sys.watermarks") != std::string::npos);

    for (const char* text :
         {"SELECT 1", "WITH a AS (SELECT 1) SELECT * FROM a", "VALUES (1)", "EXPLAIN QUERY PLAN SELECT 1",
          "EXPLAIN SELECT 1", "explain with a as (select 1) select * from a", "EXPLAIN VIEW v",
          "EXPLAIN VIEW \"a-b\""}) {
        CHECK(std::get<Select>(parse(std::string("-- why\n ") + text + " ;").value()).text == text);
    }
    invalid("EXPLAIN DROP STREAM a", "DROP", "expected SELECT");
    invalid("EXPLAIN VIEW", "", "a view after EXPLAIN VIEW");
    invalid("EXPLAIN VIEW v w", "w", "expected the end");
    invalid("EXPLAIN QUERY PLAN DROP STREAM a", "DROP", "expected SELECT");
    unbuilt("REPLACE INTO a VALUES (1)", "REPLACE", "use INSERT");
    unbuilt("PRAGMA x", "PRAGMA", "PRAGMA");
    invalid("SELCT 1", "SELCT", "did you mean SELECT?");
    invalid("", "", "empty");
    invalid("-- nothing\n", "", "empty");
    invalid("SELECT 1; SELECT 2", "SELECT 2", "expected the end");
    invalid("SELECT 'a", "'a", "no closing");
}

TEST_CASE("scripts are cut at their semicolons") {
    using Pieces = std::vector<std::string>;
    CHECK(split_statements("") == Pieces{});
    CHECK(split_statements(" ;; -- a;b\n ; /* c;d */") == Pieces{});
    CHECK(split_statements("a; b ;c") == Pieces{"a", "b ", "c"});
    CHECK(split_statements("a ';' \";\" [;] `;` -- ;\n b; c") == Pieces{"a ';' \";\" [;] `;` -- ;\n b", "c"});
    CHECK(split_statements("a; b 'c; d") == Pieces{"a", "b 'c; d"});
    CHECK(split_statements("-- first\na;") == Pieces{"a"});
}

TEST_CASE("scripts that only read, and others") {
    const auto f = [](std::string_view script, std::string_view why) {
        INFO(script);
        const Status reads = check_reads(script);
        CHECK(static_cast<bool>(reads) == why.empty());
        if (!reads) CHECK(reads.error().detail.find(why) != std::string::npos);
    };
    f("SELECT 1; WITH a AS (SELECT 1) SELECT * FROM a; VALUES (1); SHOW VIEWS; EXPLAIN VIEW v;", "");
    f("EXPLAIN QUERY PLAN SELECT 'drop stream m; --'", "");
    f(" -- nothing", "");
    f("drop stream m", "drop is not a read-only statement");
    f("SELECT 1; ALTER STREAM m SET RETAIN 1h", "ALTER is not a read-only statement");
    f("CREATE STREAM m (a TEXT)", "CREATE is not a read-only statement");
    f("CREATE MATERIALIZED VIEW v AS SELECT window_start, count(*) FROM TUMBLE(s, 1m) GROUP BY window_start", "CREATE");
    f("FLUSH v", "FLUSH is not a read-only statement");
    f("EXPLAIN DROP STREAM m", "SELECT");
    f("PURGE STREAM m", "PURGE");
    f("SELECT 1; 'DROP STREAM m", "no closing");
}

TEST_CASE("names") {
    const auto good = [](std::string_view name) { return check_name(name).has_value(); };
    CHECK(good("a"));
    CHECK(good("_a.b-C9"));
    CHECK(good(std::string(249, 'a')));
    CHECK_FALSE(good(std::string(250, 'a')));
    CHECK_FALSE(good(""));
    CHECK(good("9a"));
    CHECK_FALSE(good("-a"));
    CHECK_FALSE(good("a b"));
    CHECK_FALSE(good("a/b"));
    CHECK_FALSE(good("caf\xc3\xa9"));
    CHECK_FALSE(good("sys"));
    CHECK_FALSE(good("SYS.x"));
    CHECK(good("system"));
    CHECK_FALSE(good("sqlite_x"));
    CHECK(good("a_late"));
    CHECK(companion_suffix("a_late") == late_suffix);
    CHECK(companion_suffix("a_DEAD_LETTERS") == dead_letters_suffix);
    CHECK(companion_suffix("late").empty());
}

TEST_CASE("FROM NOW and FLUSH") {
    const auto view = parse(view_of("window_start", "GROUP BY 1 EMIT CHANGES FROM NOW"));
    REQUIRE(view.has_value());
    const auto& create = std::get<CreateView>(view.value());
    CHECK(create.from_now);
    const auto again = parse(canonical(create));
    REQUIRE(again.has_value());
    CHECK(std::get<CreateView>(again.value()).from_now);
    CHECK_FALSE(parse(view_of("window_start", "GROUP BY 1 FROM NOW FROM NOW")).has_value());
    CHECK_FALSE(parse(view_of("window_start", "GROUP BY 1 FROM '2026-01-01'")).has_value());

    const auto flush = parse("FLUSH \"a-b\";");
    REQUIRE(flush.has_value());
    CHECK(std::get<FlushView>(flush.value()).name == "a-b");
    CHECK_FALSE(parse("FLUSH").has_value());
    CHECK_FALSE(parse("FLUSH v w").has_value());
}

TEST_CASE("OR REPLACE is kept in the log's text, and is no part of the definition") {
    const auto stream = std::get<CreateStream>(parse("CREATE OR REPLACE STREAM s (a TEXT)").value());
    CHECK(stream.or_replace);
    CHECK(std::get<CreateStream>(parse(canonical(stream)).value()).or_replace);
    const auto plain = std::get<CreateStream>(parse("CREATE STREAM IF NOT EXISTS s (a TEXT)").value());
    CHECK_FALSE(plain.or_replace);
    CHECK(definition(stream) == definition(plain));

    const std::string rest = " v AS SELECT window_start, count(*) FROM TUMBLE(s, 1m) GROUP BY window_start";
    const auto view = std::get<CreateView>(parse("CREATE OR REPLACE MATERIALIZED VIEW" + rest).value());
    CHECK(view.or_replace);
    CHECK(std::get<CreateView>(parse(canonical(view)).value()).or_replace);
    CHECK(definition(view) == definition(std::get<CreateView>(parse("CREATE MATERIALIZED VIEW" + rest).value())));
}

TEST_CASE("what stands in the way of a DROP is named, and what to do about it") {
    CHECK(depends_text("s", {"v"}) ==
          "view v depends on s: drop it first, or write DROP STREAM s CASCADE, which drops it too");
    CHECK(depends_text("a-b", {"w", "v"}) ==
          "views v, w depend on a-b: drop them first, or write DROP STREAM \"a-b\" CASCADE, which drops them too");
    CHECK(depends_text("s", {"a", "b", "c", "d", "e", "f", "g"}).find("a, b, c, d, e and 2 more depend") !=
          std::string::npos);
}

TEST_CASE("DEFAULT takes a literal, or any expression in parentheses; the log's text keeps it") {
    const std::string text =
        "CREATE STREAM s (a TEXT DEFAULT 'it''s' NOT NULL, b INTEGER DEFAULT -5 CHECK (b < 9), c INTEGER DEFAULT (1  + "
        "2), d BOOLEAN DEFAULT TRUE, e BLOB DEFAULT x'00ff' FROM '$.x', f REAL)";
    const auto stream = std::get<CreateStream>(parse(text).value());
    const auto& columns = stream.schema.columns;
    CHECK(columns[0].default_sql == "'it''s'");
    CHECK(columns[0].not_null);
    CHECK(columns[1].default_sql == "-5");
    CHECK(columns[1].check_sql == "b < 9");
    CHECK(columns[2].default_sql == "1 + 2");
    CHECK(columns[3].default_sql == "TRUE");
    CHECK(columns[4].default_sql == "x'00ff'");
    CHECK(columns[5].default_sql.empty());
    std::vector<std::int64_t> positions;
    for (const Places& places : stream.default_places)
        positions.push_back(origin_of(places, 0));
    const auto at = [&text](const char* part) { return static_cast<std::int64_t>(text.find(part)); };
    CHECK(positions == std::vector<std::int64_t>{at("'it"), at("-5"), at("1  + "), at("TRUE"), at("x'00"), -1});
    const auto again = std::get<CreateStream>(parse(canonical(stream)).value());
    for (std::size_t c = 0; c < columns.size(); c++)
        CHECK(again.schema.columns[c].default_sql == columns[c].default_sql);
    CHECK(canonical(again) == canonical(stream));
}

TEST_CASE("DELETE has a condition that cannot leave its parentheses, and is recorded without literals") {
    const auto parsed = parse("EXPLAIN DELETE FROM s WHERE cascade = 'a' -- why\n CASCADE;");
    REQUIRE(parsed);
    const auto& deletion = std::get<DeleteRows>(parsed.value());
    CHECK(deletion.condition == "cascade = 'a'");
    CHECK((deletion.cascade && deletion.is_explained && !is_read(parsed.value())));
    refuses(Errc::invalid_argument, "DELETE FROM s", "", "needs WHERE");
    refuses(Errc::invalid_argument, "DELETE FROM s WHERE CASCADE", "CASCADE", "expected a condition");
    refuses(Errc::invalid_argument, "DELETE FROM s WHERE a) OR (1", ")", "has no");
    CHECK(without_literals("DELETE FROM s /* ann */ WHERE a IN ('x''y', 17, 1.5, x'00', ?1) -- ann") ==
          "DELETE FROM s WHERE a IN (?, ?, ?, ?, ?1)");
    const DeleteRows recorded =
        recorded_deletion("DELETE FROM public.s x WHERE x.t < TIMESTAMP ? FORGET IDS").value_or(DeleteRows());
    CHECK(recorded.name == "s");
    CHECK(recorded.forgets_ids);
}
