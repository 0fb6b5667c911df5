#include "pgsql/row_statement.h"

#include "base/concat.h"

#include <catch2/catch_test_macros.hpp>

#include <array>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace weir::pgsql {
namespace {

Relation planned_table() {
    std::vector<Relation> relations;
    for (const auto& [column, type] : {std::pair("id", "INTEGER"),
                                       {"name", "TEXT"},
                                       {"n", "INTEGER"},
                                       {"price", "REAL"},
                                       {"amount", "NUMERIC"},
                                       {"at", "TIMESTAMP"},
                                       {"day", "DATE"},
                                       {"paid", "BOOLEAN"},
                                       {"raw", "BLOB"},
                                       {"doc", "JSON"},
                                       {"local", "TIMESTAMP LOCAL"}})
        add_column(relations, "t", "table", column, type);
    return relations.front();
}

std::optional<RowStatement> row_statement_of(const std::string& text, const std::string& zone = "UTC") {
    const bool is_change = !text.starts_with("SELECT") || text.ends_with("FOR UPDATE");
    REQUIRE(!syntax_error(text, is_change));
    return row_statement(text, is_change, {.user = "ann", .database = "weir", .time_zone = zone}, planned_table(), {});
}

// A constant is ? and its place.
std::string row_term_text(const RowStatement::Term& term) {
    using TermKind = RowStatement::Term::Kind;
    if (term.kind == TermKind::omitted) return "default";
    if (term.kind == TermKind::now) return "now";
    if (term.kind == TermKind::constant) return concat("?", term.place);
    return concat(term.kind == TermKind::excluded ? "excluded." : "", planned_table().columns.at(term.place).name);
}

// Returns the verb and the parts, or "none".
std::string row_statement_parts(const std::string& text) {
    const std::optional<RowStatement> plan = row_statement_of(text);
    if (!plan) return "none";
    const auto name = [](std::size_t column) { return planned_table().columns.at(column).name; };
    std::string out =
        std::array{"select", "lock", "insert", "update", "delete"}.at(static_cast<std::size_t>(plan->verb));
    for (const std::vector<RowStatement::Term>& row : plan->rows) {
        out += " row";
        for (std::size_t i = 0; i < row.size(); ++i)
            append_all(out, " ", name(plan->inserted.at(i)), "=", row_term_text(row[i]));
    }
    for (const RowStatement::Assignment& one : plan->assignments) {
        append_all(out, " set ", name(one.column), "=", row_term_text(one.value));
        if (one.op != syntax::Op::none)
            append_all(out, one.op == syntax::Op::add ? "+" : "-", row_term_text(one.operand));
    }
    for (const RowStatement::Test& one : plan->tests)
        append_all(out, " if ", name(one.column), "=?", one.constant);
    for (const RowStatement::Sort& one : plan->order)
        append_all(out, " by ", name(one.column), one.is_descending ? " desc" : "",
                   one.has_nulls_first ? " nulls" : "");
    if (plan->limit) append_all(out, " limit ?", *plan->limit);
    for (std::size_t i = 0; i < plan->returned.size(); ++i)
        append_all(out, " ", plan->results.at(i).name, ":", name(plan->returned[i]));
    return out;
}

// Returns the kind and the value of the first constant, or "declined".
std::string first_row_constant(const std::string& text, const Parameter& parameter, const std::string& zone = "UTC") {
    INFO(text);
    const std::optional<RowStatement> plan = row_statement_of(text, zone);
    if (!plan) return "none";
    const std::optional<std::vector<Constant>> constants = plan->constants({&parameter, 1});
    if (!constants) return "declined";
    const Constant& one = constants->at(0);
    switch (one.kind) {
        case Constant::Kind::null:
            break;
        case Constant::Kind::integer:
            return concat("integer ", one.integer);
        case Constant::Kind::boolean:
            return concat("boolean ", one.integer);
        case Constant::Kind::microseconds:
            return concat("microseconds ", one.integer);
        case Constant::Kind::real:
            return "real " + std::to_string(one.real);
        case Constant::Kind::decimal:
            return "decimal " + one.text;
        case Constant::Kind::text:
            return "text " + one.text;
        case Constant::Kind::blob:
            return "blob " + one.text;
    }
    return "null";
}

TEST_CASE("row statement: a look-up and a change of single rows are read into their parts") {
    const auto f = [](const std::string& text, const std::string& want) {
        INFO(text);
        CHECK(row_statement_parts(text) == want);
    };
    f("SELECT name, n AS m FROM t WHERE id = $1", "select if id=?0 name:name m:n");
    f("SELECT x.n FROM public.t x WHERE ($2::bigint = x.id AND paid = true) LIMIT $1",
      "select if id=?0 if paid=?1 limit ?2 n:n");
    f("SELECT * FROM t WHERE id = -1",
      "select if id=?0 id:id name:name n:n price:price amount:amount at:at day:day paid:paid raw:raw doc:doc "
      "local:local");
    f("SELECT id FROM t WHERE n = 1 ORDER BY price DESC, name, at DESC NULLS LAST, id NULLS FIRST",
      "select if n=?0 by price desc nulls by name by at desc by id nulls id:id");
    f("SELECT price AS n FROM t WHERE id = 1 ORDER BY n, t.n", "select if id=?0 by price by n n:price");
    f("SELECT n FROM t WHERE id = $1 FOR UPDATE", "lock if id=?0 n:n");
    f("INSERT INTO t (n, id, at) VALUES ($1, 2, now()), (DEFAULT, $2, NULL) RETURNING id",
      "insert row n=?0 id=?1 at=now row n=default id=?2 at=?3 id:id");
    f("INSERT INTO t (id) VALUES ($1) ON CONFLICT DO NOTHING", "insert row id=?0");
    f("INSERT INTO t AS o (id) VALUES ($1) ON CONFLICT (id) DO UPDATE SET n = o.n + excluded.n, name = excluded.name",
      "insert row id=?0 set n=n+excluded.n set name=excluded.name");
    f("UPDATE t SET n = n - $1, price = 2 + price, name = 'a' WHERE id = $2 RETURNING n",
      "update set n=n-?1 set price=?2+price set name=?3 if id=?0 n:n");
    f("DELETE FROM t WHERE id = $1 AND name = $2 RETURNING n AS m", "delete if id=?0 if name=?1 m:n");
}

TEST_CASE("row statement: any other form gets no plan") {
    for (const char* const text : {
             "SELECT n FROM t",
             "SELECT n FROM t WHERE id > $1",
             "SELECT n FROM t WHERE id <> $1",
             "SELECT n FROM t WHERE id = n",
             "SELECT n FROM t WHERE id = $1 + 1",
             "SELECT n FROM t WHERE id = $1 OR id = $2",
             "SELECT n FROM t WHERE name = current_user",
             "SELECT n + 1 FROM t WHERE id = $1",
             "SELECT DISTINCT n FROM t WHERE id = $1",
             "SELECT n FROM t WHERE id = $1 GROUP BY n",
             "SELECT n FROM t WHERE id = $1 ORDER BY -n",
             "SELECT n FROM t WHERE id = $1 LIMIT 1 + 1",
             "SELECT n FROM t WHERE id = $1 LIMIT 1 OFFSET 1",
             "SELECT a.n FROM t a, t b WHERE a.id = $1",
             "SELECT n FROM t WHERE id = $1 UNION SELECT 1",
             "INSERT INTO t (id) SELECT 1",
             "INSERT INTO t (id) VALUES ($1 + 1)",
             "INSERT INTO t (id, name) VALUES ($1, now())",
             "INSERT INTO t (id) VALUES ($1) RETURNING id + 1",
             "INSERT INTO t (id) VALUES ($1) ON CONFLICT (id) DO UPDATE SET n = 1 WHERE t.n = 0",
             "UPDATE t SET n = 1",
             "UPDATE t SET n = id WHERE id = $1",
             "UPDATE t SET n = n * 2 WHERE id = $1",
             "UPDATE t SET n = 1 + 2 WHERE id = $1",
             "UPDATE t SET price = price + n WHERE id = $1",
             "UPDATE t SET day = day + 1 WHERE id = $1",
             "DELETE FROM t WHERE id IN ($1, $2)",
         }) {
        INFO(text);
        CHECK(row_statement_parts(text) == "none");
    }
}

TEST_CASE("row statement: a compared constant has its column's kind, or needs the translation") {
    const auto f = [](const std::string& test, const Parameter& parameter, const std::string& want) {
        INFO(test);
        CHECK(first_row_constant("SELECT n FROM t WHERE " + test, parameter) == want);
    };
    f("id = $1", {Type::unknown, "7"}, "integer 7");
    f("id = $1", {Type::int2, "-7"}, "integer -7");
    f("id = $1", {Type::int8}, "declined");
    f("id = $1", {Type::unknown, "seven"}, "declined");
    f("id = $1", {Type::text, "7"}, "declined");
    f("id = $1", {Type::numeric, "1.5"}, "declined");
    f("id = -$1", {Type::int8, "7"}, "declined");
    f("name = $1", {Type::varchar, "it's"}, "text it's");
    f("name = $1::varchar(2)", {Type::text, "long"}, "declined");
    f("price = $1", {Type::unknown, "2"}, "real 2.000000");
    f("amount = $1", {Type::unknown, "0.10"}, "decimal 0.10");
    f("amount = $1", {Type::float8, "0.10"}, "declined");
    f("paid = $1", {Type::unknown, "yes"}, "boolean 1");
    f("day = $1", {Type::unknown, "2026-03-01"}, "text 2026-03-01");
    f("day = $1", {Type::timestamptz, "2026-03-01T10:00:00Z"}, "declined");
    f("at = $1", {Type::timestamptz, "2026-03-01T10:00:00.123456Z"}, "microseconds 1772359200123456");
    f("at = $1", {Type::unknown, "now"}, "declined");
    CHECK(first_row_constant("SELECT n FROM t WHERE at = $1", {Type::unknown, "2026-03-01 15:30:00"}, "+05:30") ==
          "microseconds 1772359200000000");
}

TEST_CASE("row statement: an assigned constant is left to its column, unless it is computed, invalid or in doubt") {
    const auto f = [](const std::string& column, const std::string& value, const Parameter& parameter,
                      const std::string& want) {
        INFO(concat(column, " = ", value));
        CHECK(first_row_constant(concat("INSERT INTO t (", column, ") VALUES (", value, ")"), parameter) == want);
    };
    f("n", "$1", {Type::unknown, "seven"}, "text seven");
    f("n", "$1", {Type::int8, "-7"}, "integer -7");
    f("n", "$1", {Type::int8}, "null");
    f("n", "$1", {Type::int8, "seven"}, "declined");
    f("n", "1.5", {}, "declined");
    f("price", "1.5", {}, "real 1.500000");
    f("amount", "$1", {Type::numeric, "0.10"}, "text 0.10");
    f("name", "$1", {Type::text, "'a''"}, "text 'a''");
    f("paid", "$1", {Type::unknown, "off"}, "boolean 0");
    f("day", "$1", {Type::date, "2026-03-01"}, "text 2026-03-01");
    f("at", "$1", {Type::unknown, "now"}, "declined");
    f("local", "$1", {Type::unknown, "soon"}, "declined");
    f("local", "$1", {Type::unknown, ""}, "declined");
    f("raw", "$1", {Type::bytea, "\\x6162"}, "blob ab");
    f("raw", "$1", {Type::unknown, "abcd"}, "declined");
    f("doc", "$1", {Type::unknown, "[1]"}, "text [1]");
    f("doc", "$1", {Type::unknown, "{a,b}"}, "declined");
}

}  // namespace
}  // namespace weir::pgsql
