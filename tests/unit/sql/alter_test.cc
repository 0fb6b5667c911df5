// ALTER STREAM: its text, the definition that it makes, and which definition may follow which.
#include "sql/alter_columns.h"
#include "sql/settle_stream.h"
#include "sql/statement.h"

#include <catch2/catch_test_macros.hpp>

#include <string>
#include <variant>
#include <vector>

namespace weir::sql {
namespace {

constexpr const char* present_sql =
    "CREATE STREAM s (id TEXT, n INTEGER CHECK (n >= 0), ts TIMESTAMP, EVENT TIME ts DELAY 1m, DEDUP KEY (id) WITHIN "
    "1h) PARTITIONS 2 BY id RETAIN 7d";

CreateStream stream_of(const std::string& text) {
    auto parsed = parse(text);
    if (!parsed) FAIL(text << ": " << parsed.error().detail);
    return std::get<CreateStream>(std::move(parsed).value());
}

// The definition after the ALTER, "error at N: why" where there is none.
std::string after(const std::string& text, const std::string& of = present_sql) {
    INFO(text);
    const auto parsed = parse(text);
    const auto shown = [](const Error& e) { return "error at " + std::to_string(e.position) + ": " + e.detail; };
    if (!parsed) return shown(parsed.error());
    const auto next = altered(stream_of(of), std::get<AlterStream>(parsed.value()));
    if (!next) return shown(next.error());
    // What the log will hold means the same.
    CHECK(definition(stream_of(definition(next.value()))) == definition(next.value()));
    CHECK(check_change(stream_of(of), next.value(), true).has_value());
    CHECK(next.value().check_places.size() == next.value().schema.columns.size());
    CHECK(next.value().default_places.size() == next.value().schema.columns.size());
    return definition(next.value());
}

void makes(const std::string& alter, const std::string& want) {
    CHECK(after("ALTER STREAM s " + alter) == definition(stream_of(want)));
}

void refuses_change(const std::string& alter, const std::string& at, const std::string& why,
                    const std::string& of = present_sql) {
    const std::string text = "ALTER STREAM s " + alter;
    const std::string got = after(text, of);
    INFO(text << "\n" << got);
    const std::size_t position = at.empty() ? text.size() : text.rfind(at);
    CHECK(got.starts_with("error at " + std::to_string(position) + ":"));
    CHECK(got.find(why) != std::string::npos);
}

}  // namespace

TEST_CASE("ALTER STREAM adds columns behind the others and sets what may change") {
    const std::string head = "CREATE STREAM s (id TEXT, n INTEGER CHECK (n >= 0), ts TIMESTAMP";
    const std::string time = ", EVENT TIME ts DELAY 1m";
    const std::string dedup = ", DEDUP KEY (id) WITHIN 1h";
    const std::string end = ") PARTITIONS 2 BY id RETAIN 7d";
    makes("ADD COLUMN x TEXT", head + ", x TEXT" + time + dedup + end);
    makes("add x TEXT FROM '$.a.x' NOT NULL DEFAULT 'web' CHECK (x <> ''), ADD COLUMN y REAL, SET RETAIN 30d",
          head + ", x TEXT NOT NULL CHECK (x <> '') DEFAULT 'web' FROM '$.a.x', y REAL" + time + dedup +
              ") PARTITIONS 2 BY id RETAIN 30d");
    makes("ADD COLUMN IF NOT EXISTS N TEXT", present_sql);
    // The CHECK may name a column that the same statement adds, and compares times in time.
    makes("ADD x TIMESTAMP CHECK (x > '2020-01-01' AND y IS NULL), ADD y TEXT",
          head + ", x TIMESTAMP CHECK (x > '2020-01-01' AND y IS NULL), y TEXT" + time + dedup + end);
    makes("SET RETAIN 1d MAX 5GB", head + time + dedup + ") PARTITIONS 2 BY id RETAIN 1d MAX 5GB");
    makes("SET MAX 5GB, SET DELAY 5m, SET MAX FUTURE 2h, SET IDLE AFTER 30s, SET DEDUP WITHIN 2d",
          head + ", EVENT TIME ts DELAY 5m MAX FUTURE 2h IDLE AFTER 30s, DEDUP KEY (id) WITHIN 2d" + end + " MAX 5GB");
    makes("SET RETAIN 30d, DEDUP WITHIN 30d",
          head + time + ", DEDUP KEY (id) WITHIN 30d) PARTITIONS 2 BY id RETAIN 30d");
    CHECK(after("ALTER STREAM s SET MAX NONE, IDLE AFTER NEVER",
                head + ", EVENT TIME ts DELAY 1m IDLE AFTER 5s" + end + " MAX 1GB") ==
          definition(stream_of(head + time + end)));
    CHECK(std::get<AlterStream>(parse("ALTER STREAM IF EXISTS \"a-b\" SET DELAY 0s;").value()).if_exists);
}

TEST_CASE("ALTER STREAM refuses what would change the events that are there, and says why") {
    refuses_change("ADD COLUMN n TEXT", "n TEXT", "there is a column n already");
    refuses_change("ADD x TEXT NOT NULL", "x TEXT", "has no DEFAULT, so stored events would have no value");
    refuses_change("ADD x TEXT, ADD X TEXT", "X TEXT", "added twice");
    refuses_change("ADD x TIMESTAMP CHECK (x > 'soon')", "'soon'", "soon");
    refuses_change("ADD IF x TEXT", "x TEXT", "expected NOT EXISTS");
    refuses_change("SET DEDUP WITHIN 30m", "30m", "DEDUP WITHIN can only be increased: it is 1h");
    refuses_change("SET DEDUP WITHIN 8d", "8d", "may not exceed RETAIN 7d: also set RETAIN");
    refuses_change("SET RETAIN 30m", "30m", "DEDUP WITHIN 1h may not exceed RETAIN 30m: RETAIN must be at least");
    refuses_change("SET DEDUP KEY (none) WITHIN 1h", "KEY", "has no column none");
    refuses_change("SET DEDUP WITHIN 1h", "1h", "has no DEDUP KEY", "CREATE STREAM s (id TEXT)");
    refuses_change("SET DELAY 1h", "1h", "belong to EVENT TIME", "CREATE STREAM s (id TEXT)");
    refuses_change("SET PARTITIONS 5", "5", "create another stream");
    refuses_change("SET RETAIN 1d, SET RETAIN 2d", "RETAIN", "is given twice");
    refuses_change("SET MAX 5", "5", "expected a size after MAX");
    refuses_change("SET RETAIN 0s", "0s", "would keep nothing");
    refuses_change("SET DELAI 5s", "DELAI", "did you mean DELAY?");
    refuses_change("", "", "expected ADD, ALTER");
    refuses_change("SET ADD COLUMN b TEXT", "ADD", "without SET");
    CHECK(after("ALTER MATERIALIZED VIEW v AS SELECT 1").find("CREATE OR REPLACE MATERIALIZED VIEW") !=
          std::string::npos);
    CHECK(after("ALTER INDEX s ADD x TEXT").find("expected STREAM") != std::string::npos);
}

TEST_CASE("ALTER STREAM changes columns, and raises the revision if stored events read differently") {
    const auto f = [](const std::string& alter, const std::string& column, const std::string& revision) {
        makes(alter, "CREATE STREAM s (id TEXT, " + column +
                         "ts TIMESTAMP, EVENT TIME ts DELAY 1m, DEDUP KEY (id) WITHIN 1h) PARTITIONS 2 BY id" +
                         revision);
    };
    f("ALTER COLUMN n TYPE REAL", "n REAL CHECK (n >= 0), ", " REVISION 1");
    f("ALTER n SET DATA TYPE BIGINT", "n INTEGER CHECK (n >= 0), ", "");
    f("ALTER n SET FROM '$.a[1]', ALTER n SET DEFAULT 3 FROM BEGINNING",
      "n INTEGER CHECK (n >= 0) DEFAULT 3 FROM '$.a[1]', ", " REVISION 1");
    f("ALTER n SET DEFAULT 3", "n INTEGER CHECK (n >= 0) DEFAULT 3 WAS (NULL) BEFORE NOW, ", " REVISION 1");
    f("ALTER n SET CHECK (n < 9)", "n INTEGER CHECK (n < 9), ", "");
    f("ALTER n DROP CHECK, ALTER n DROP NOT NULL", "n INTEGER, ", "");
    f("RENAME COLUMN n TO m", "m INTEGER CHECK (m >= 0) FROM '$.n', ", " REVISION 1");
    for (const char* drop : {"DROP COLUMN n, DROP IF EXISTS n", "DROP n, ADD COLUMN IF NOT EXISTS id TEXT"})
        makes(drop,
              "CREATE STREAM s (id TEXT, ts TIMESTAMP NUMBER 3, EVENT TIME ts DELAY 1m, DEDUP KEY (id) WITHIN 1h) "
              "PARTITIONS 2 BY id REVISION 1");

    refuses_change("ALTER x TYPE REAL", "x TYPE", "s has no column x");
    refuses_change("ALTER n TEXT", "TEXT", "expected TYPE");
    refuses_change("ALTER n SET NOT NULL", "SET", "stored events may have no value");
    refuses_change("RENAME n TO ts", "n TO", "there is a column ts already");
    refuses_change("ALTER id TYPE INTEGER", "id", "in the DEDUP KEY");
    refuses_change("DROP ts", "ts", "the EVENT TIME");
    refuses_change("DROP a", "a", "at least one column", "CREATE STREAM s (a TEXT)");
    refuses_change("DROP a", "a", "CHECK of column b", "CREATE STREAM s (a TEXT, b TEXT CHECK (b <> a))");
    refuses_change("DROP a", "a", "is a table", "CREATE TABLE s (k TEXT PRIMARY KEY, a TEXT)");
    refuses_change("DROP n, RENAME TO t", "RENAME", "a statement of their own");
    CHECK(after("ALTER STREAM s RENAME n TO _offset").starts_with("error"));
    CHECK(after("ALTER STREAM s ALTER n SET FROM TIMESTAMP").starts_with("error"));
    CHECK(std::get<AlterStream>(parse("ALTER STREAM s SWAP WITH \"t.1\"").value()).new_name == "t.1");
}

TEST_CASE("a MASK must leave what the columns can read, and the keys as they are") {
    const auto f = [](const std::string& columns, const std::string& masks, const std::string& why) {
        const auto parsed = parse("CREATE STREAM s (" + columns + ") MASK (" + masks + ")");
        INFO(masks << ": " << (parsed ? "" : parsed.error().detail));
        CHECK((parsed ? why.empty() : !why.empty() && parsed.error().detail.find(why) != std::string::npos));
    };
    const std::string keyed = "a TEXT, DEDUP KEY (a) WITHIN 1h";
    f("a TEXT", "'$.a' AS LAST 4, '$.b[*].c' AS NULL", "");
    f(keyed, "'$.a' AS HASH", "");
    f(keyed, "'$.a' AS LAST 4", "only be masked AS HASH");
    f("a TIMESTAMP, EVENT TIME a", "'$.a' AS NULL", "EVENT TIME");
    f("a INTEGER FROM '$.b[2]'", "'$.b[*]' AS HASH", "make it TEXT");
    f("a TEXT NOT NULL FROM '$.b.c'", "'$.b' AS HASH", "would always be NULL");
    f("a TEXT", "'$' AS NULL", "the path of a member");
    f("a TEXT", "'$.a' AS NULL, '$.\"a\"' AS HASH", "twice");
    f("a TEXT", "'$.a' AS LAST 0", "LAST");
    CHECK(!parse("CREATE STREAM s (a TEXT FROM '$.b[*]')"));
    CHECK(after("ALTER STREAM s SET MASK ('$.id' AS HASH)").find("another key") != std::string::npos);
    CHECK(after("ALTER STREAM s SET MASK ('$.x' AS LAST 2)").ends_with(" MASK ('$.x' AS LAST 2)"));
}

TEST_CASE("a mask ends only if a statement names its path") {
    const auto f = [](const std::string& clauses, const std::string& want) {
        const std::string got = after("ALTER STREAM s " + clauses,
                                      "CREATE STREAM s (a TEXT, b TEXT FROM '$.b' OR '$.c', mask TEXT) "
                                      "MASK ('$.a' AS NULL, '$.b' AS HASH)");
        INFO(got);
        CHECK(got.find(want) != std::string::npos);
        CHECK(got.starts_with("error") != want.starts_with(" MASK"));
    };
    f("ADD MASK '$.x' AS LAST 2", " MASK ('$.a' AS NULL, '$.b' AS HASH, '$.c' AS HASH, '$.x' AS LAST 2)");
    f("ADD MASK ('$.a' AS NULL)", " MASK ('$.a' AS NULL, '$.b' AS HASH, '$.c' AS HASH)");
    f("ADD MASK ('$.a' AS HASH)", "run ALTER STREAM s DROP MASK ('$.a'), ADD MASK ('$.a' AS HASH)");
    f("DROP MASK ('$.a'), ADD MASK ('$.a' AS HASH)", " MASK ('$.b' AS HASH, '$.c' AS HASH, '$.a' AS HASH)");
    f("DROP MASK '$.\"a\"'", " MASK ('$.b' AS HASH, '$.c' AS HASH)");
    f("DROP MASK '$.x'", "s has no mask of '$.x'");
    f("DROP MASK '$.b'", "Name them all");
    f("DROP MASK ('$.b', '$.c')", " MASK ('$.a' AS NULL)");
    f("SET MASK ('$.b' AS HASH)", "run ALTER STREAM s DROP MASK ('$.a')");
    f("SET MASK NONE", "DROP MASK ('$.a', '$.b', '$.c')");
    f("SET MASK ('$.a' AS HASH, '$.c' AS HASH)", " MASK ('$.a' AS HASH, '$.c' AS HASH, '$.b' AS HASH)");
    f("DROP MASK '$.a', SET MASK ('$.b' AS HASH)", " MASK ('$.b' AS HASH, '$.c' AS HASH)");
    f("ALTER a SET FROM '$.z'", " MASK ('$.a' AS NULL, '$.b' AS HASH, '$.c' AS HASH, '$.z' AS NULL)");
    f("DROP a, DROP mask", " MASK ('$.a' AS NULL, '$.b' AS HASH, '$.c' AS HASH)");
    CHECK(after("ALTER STREAM s ADD mask TEXT").find("mask TEXT") != std::string::npos);
    CHECK(parse_as<AlterStream>("ALTER STREAM s SWAP WITH t, DROP MASK ('$.a', '$.b')").value().dropped_masks.size() ==
          2);
}

TEST_CASE("INSERT is a copy only if its query is SELECT * of one name") {
    const auto f = [](const std::string& rest, const std::string& source, const std::string& condition = "") {
        INFO(rest);
        const Insert insert = std::get<Insert>(parse("INSERT INTO t " + rest).value());
        CHECK(insert.source == source);
        CHECK(insert.condition == condition);
    };
    f("SELECT * FROM \"a.b\";", "a.b");
    f("SELECT * FROM a WHERE n IN (SELECT 1 LIMIT 1) -- why", "a", "n IN (SELECT 1 LIMIT 1)");
    f("SELECT * FROM a WHERE n > 1 LIMIT 1", "");
    f("SELECT * FROM a JOIN b USING (n)", "");
    f("(n) SELECT * FROM a", "");
    f("VALUES (1), (2)", "");
    f("VALUES (1) ON CONFLICT DO NOTHING", "");
    for (const std::string rest : {"", "(n)", "VALUES (1) RETURNING sum(n)", "SELECT 1 ON CONFLICT DO",
                                   "SELECT * FROM a WHERE 1) OR (1", "VALUES (1); SELECT 1"})
        CHECK(!parse("INSERT INTO t " + rest));
}

TEST_CASE("one definition may follow another where the events read alike, their identity stays, and nothing is lost") {
    const auto change = [](const std::string& to) {
        const auto checked = check_change(stream_of(present_sql), stream_of(to));
        if (!checked) return checked.error().detail;
        return loss_text(stream_of(present_sql), stream_of(to));
    };
    const std::string columns = "CREATE STREAM s (id TEXT, n INTEGER CHECK (n >= 0), ts TIMESTAMP";
    const std::string rest = ", EVENT TIME ts, DEDUP KEY (id) WITHIN 1h) PARTITIONS 2 BY id RETAIN 7d";
    const auto says = [&](const std::string& to, const std::string& why) {
        INFO(to << "\n" << change(to));
        CHECK(change(to).find(why) != std::string::npos);
    };
    CHECK(change(columns + ", x TEXT" + rest).empty());
    CHECK(change(columns + rest + " MAX 1GB") == "MAX would become 1GB, from none");
    says(columns + ", EVENT TIME ts, DEDUP KEY (id) WITHIN 1h) PARTITIONS 2 BY id RETAIN 1d",
         "RETAIN would become shorter");
    says("CREATE STREAM s (id TEXT, ts TIMESTAMP, n INTEGER CHECK (n >= 0)" + rest, "column n must keep");
    says("CREATE STREAM s (id TEXT, ts TIMESTAMP" + rest, "column n is missing");
    says("CREATE STREAM s (id TEXT, n REAL CHECK (n >= 0), ts TIMESTAMP" + rest, "column n must keep");
    says(columns + ", x TEXT NOT NULL" + rest, "NOT NULL without a DEFAULT");
    says(columns + ", DEDUP KEY (id) WITHIN 1h) PARTITIONS 2 BY id", "EVENT TIME must remain ts");
    says(columns + ", EVENT TIME ts, DEDUP KEY (n) WITHIN 1h) PARTITIONS 2 BY id", "s SET DEDUP KEY");
    says(columns + ", EVENT TIME ts, DEDUP KEY (id) WITHIN 1m) PARTITIONS 2 BY id", "must be at least 1h");
    says(columns + ", EVENT TIME ts, DEDUP KEY (id) WITHIN 1h) PARTITIONS 3 BY id",
         "PARTITIONS 2 BY id cannot be changed");
    says(columns + rest + " ON ERROR REJECT", "ON ERROR");
}

TEST_CASE("S25: DELAY is the stream's bound of disorder, LATENESS the view's time to keep its state: two words") {
    const auto refused = [](const std::string& text) { return !parse(text).has_value(); };
    CHECK(stream_of("CREATE STREAM s (ts TIMESTAMP, EVENT TIME ts DELAY 4s)").schema.delay_ms == 4000);
    CHECK(refused("CREATE STREAM s (ts TIMESTAMP, EVENT TIME ts LATENESS 4s)"));
    const std::string view =
        "CREATE MATERIALIZED VIEW v AS SELECT window_start, count(*) FROM TUMBLE(s, 1m) GROUP BY window_start";
    CHECK(std::get<CreateView>(parse(view + " LATENESS 4s").value()).lateness_ms == 4000);
    CHECK(refused(view + " DELAY 4s"));
    CHECK(refused("ALTER STREAM s SET LATENESS 4s"));
    // Neither is there unless it is said.
    CHECK(stream_of("CREATE STREAM s (ts TIMESTAMP, EVENT TIME ts)").schema.delay_ms == 0);
    CHECK(std::get<CreateView>(parse(view).value()).lateness_ms == std::nullopt);
}

TEST_CASE("alter: a column's number is stored, and is never used again") {
    const auto columns_after = [](const std::vector<std::string>& changes) {
        std::string text = "CREATE STREAM s (a TEXT, b TEXT, c TEXT)", numbers;
        for (const std::string& change : changes) {
            auto statement = std::get<AlterStream>(parse("ALTER STREAM s " + change).value());
            REQUIRE(settle_stream(statement, format_newest).has_value());
            text = definition(altered(stream_of(text), statement).value());
        }
        for (const record::Column& column : stream_of(text).schema.columns)
            append_all(numbers, column.name, column.number);
        return numbers;
    };
    CHECK(columns_after({"DROP a", "RENAME c TO a"}) == "b2a3");
    CHECK(columns_after({"DROP c", "ADD c TEXT"}) == "a1b2c4");
    CHECK(!parse("CREATE STREAM s (a TEXT NUMBER 2, b TEXT NUMBER 2)").has_value());
}

TEST_CASE("alter: an earlier DEFAULT is forgotten when no stored event has it") {
    CreateStream stream = stream_of(
        "CREATE STREAM s (n INTEGER DEFAULT 4 WAS (NULL) BEFORE (5, 0) WAS (1) BEFORE (5, 9) WAS (2) BEFORE (5, 9) "
        "WAS (3) BEFORE NOW) PARTITIONS 2");
    CHECK(end_history(stream.schema, {5, 0}, {7, 9}).value());
    CHECK(definition(stream).find("DEFAULT (4) WAS (1) BEFORE (5, 9) WAS (3) BEFORE (7, 9))") != std::string::npos);
    CHECK(!end_history(stream.schema, {5, 0}, {8, 9}).value());
}

TEST_CASE("alter: a column's earlier paths and NULLs are stored with their offsets, and need their format") {
    CreateStream stream = stream_of(
        "CREATE STREAM s (b INTEGER DEFAULT 1 IF ABSENT WAS (1) ALSO NULL BEFORE (2) WAS FROM '$.a' OR '$.b' BEFORE "
        "NOW, a TEXT WAS FROM NULL BEFORE NOW) PARTITIONS 1");
    CHECK(end_history(stream.schema, {0}, {7}).value());
    CHECK(definition(stream).find("WAS (1) ALSO NULL BEFORE (2) WAS FROM '$.a' OR '$.b' BEFORE (7), a TEXT WAS FROM "
                                  "NULL BEFORE (7))") != std::string::npos);
    CHECK(has_history(stream.schema));
    CHECK(require_column_formats(stream.schema, format_newest).has_value());
    CHECK(!require_column_formats(stream.schema, Format::v10).has_value());
}

TEST_CASE("alter: before format 5, a flow reads each column that one of its words spells") {
    const std::string view = "CREATE MATERIALIZED VIEW v AS SELECT ts::date AS day, count(*) AS n FROM s GROUP BY 1";
    const auto reads = [&view](const char* column) { return may_read_by_spelling(view, column); };
    CHECK((reads("ts") && reads("DATE")));
    CHECK((!reads("day") && !reads("count") && !reads("other")));
}

}  // namespace weir::sql
