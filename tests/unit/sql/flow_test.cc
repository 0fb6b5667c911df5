// The statements of derived streams and tables, and the names in their expressions.
#include "sql/joined_row.h"
#include "sql/statement.h"

#include <catch2/catch_test_macros.hpp>

#include <memory>
#include <string>
#include <variant>

namespace weir::sql {
namespace {

// The canonical text, which must read as itself.
std::string flow_text(const std::string& text) {
    const auto once = [](const std::string& from) {
        const Result<Statement> parsed = parse(from);
        if (!parsed) return parsed.error().detail;
        const auto* view = std::get_if<CreateView>(&parsed.value());
        return view != nullptr ? canonical(*view) : canonical(std::get<CreateStream>(parsed.value()));
    };
    std::string first = once(text);
    CHECK(once(first) == first);
    return first;
}

JoinedRow row_with_table() {
    const auto stream = [](const char* text) {
        return std::make_shared<const record::Stream>(stream_of(std::get<CreateStream>(parse(text).value()), text));
    };
    auto table = stream("CREATE TABLE p (k TEXT PRIMARY KEY, day INTEGER, \"end\" TEXT, text TEXT)");
    return JoinedRow::make("s", stream("CREATE STREAM s (k TEXT, j JSON, ts TIMESTAMP)")->schema, "o",
                           {{Join::Kind::left, false, "p", "p", {}}}, [&table](auto) { return table; })
        .value();
}

}  // namespace

TEST_CASE("flows: canonical statements") {
    CHECK(flow_text("create stream d as select o.*, e.key, n + 1 m from s o cross join json_each(j) e "
                    "asof left outer join t on t.k = o.k and t.at <= ts where n > 0 from now retain 1d") ==
          "CREATE STREAM d AS SELECT o.*, e.key AS key, n + 1 AS m FROM s AS o, json_each(j) AS e "
          "ASOF LEFT JOIN t ON t.k = o.k and t.at <= ts WHERE n > 0 RETAIN 1d FROM NOW SEMANTICS 3");
    CHECK(flow_text("CREATE TABLE t (k TEXT PRIMARY KEY, n INTEGER NOT NULL)") ==
          "CREATE TABLE t (k TEXT NOT NULL, n INTEGER CHECK (_deleted IS TRUE OR n IS NOT NULL), PRIMARY KEY (k)) "
          "PARTITIONS 1 RETAIN 7d ON ERROR DEAD LETTER");
    CHECK(flow_text(
              "CREATE TABLE t (k ANY, PRIMARY KEY (k)) PARTITIONS 2 DELAY 1m AS SELECT k FROM s DELETE WHEN gone") ==
          "CREATE TABLE t (k ANY, PRIMARY KEY (k)) PARTITIONS 2 RETAIN 7d ON ERROR DEAD LETTER DELAY 1m MAX FUTURE 1h "
          "AS SELECT k AS k FROM s DELETE WHEN gone SEMANTICS 3");
    CHECK(flow_text("CREATE MATERIALIZED VIEW v AS SELECT kind, upper(p.kind) AS u, count(*) AS n FROM s o "
                    "JOIN p ON p.k = o.k GROUP BY p.kind HAVING p.kind <> ''") ==
          "CREATE MATERIALIZED VIEW v AS SELECT p.kind AS kind, upper(p.kind) AS u, count(*) AS n FROM s AS o "
          "JOIN p ON p.k = o.k GROUP BY p.kind HAVING p.kind <> '' EMIT CHANGES");
}

TEST_CASE("flows: only columns are bound, not the words around them") {
    const JoinedRow row = row_with_table();
    const auto bound = [&row](const char* text) { return row.bind(Placed{text}).value().sql; };
    CHECK(bound("o.k || p.k || day") == "\"k\" || \"p.k\" || \"p.day\"");
    CHECK(bound("CASE WHEN p.end THEN CAST(day AS text) END") ==
          "CASE WHEN \"p.end\" THEN CAST(\"p.day\" AS text) END");
    CHECK(bound("extract(day FROM ts + INTERVAL '1' day)::text") ==
          "extract(day FROM \"ts\" + INTERVAL '1' day)::text");
    CHECK_FALSE(row.bind(Placed{"k"}).has_value());
    CHECK(row.bind(Placed{"k"}, 1).value().sql == "\"k\"");
}

TEST_CASE("flows: the parts of a condition") {
    const auto parts = [](const char* text) {
        std::string all;
        for (const Placed& part : conjuncts({text})) {
            const auto compared = comparison(part);
            all += compared ? "[" + compared->left.sql + "|" + compared->op + "|" + compared->right.sql + "]"
                            : "[" + part.sql + "]";
        }
        return all;
    };
    CHECK(parts("(a == b AND (c <= d + 1)) AND e BETWEEN 1 AND 2") == "[a|=|b][c|<=|d + 1][e BETWEEN 1 AND 2]");
    CHECK(parts("a = b AND c = d OR e") == "[a = b AND c = d OR e]");
    CHECK(parts("a = CASE WHEN b = 1 AND c THEN 2 END AND NOT d = 1") ==
          "[a|=|CASE WHEN b = 1 AND c THEN 2 END][NOT d = 1]");
    CHECK(parts("a = b = c") == "[a = b = c]");
}

}  // namespace weir::sql
