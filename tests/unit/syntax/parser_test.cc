#include "syntax/parser.h"

#include "unit/syntax/grouped.h"

#include <catch2/catch_test_macros.hpp>

#include <string>
#include <vector>

namespace weir::syntax {
namespace {

struct Text {
    explicit Text(std::string sql) : text(std::move(sql)), tokens(tokenize(text).value()), tree(tokens) {}
    const Query& query() {
        const auto parsed = parse_query(tree, Grammar::weir);
        INFO(text << ": " << (parsed ? "" : parsed.error().detail));
        REQUIRE(parsed);
        return *parsed.value();
    }
    const Select& select() { return *query().selects[0]; }

    std::string text;
    std::vector<Token> tokens;
    Tree tree;
};

// `want` is the text with braces around each operator and its operands.
void binds(const std::string& want, Grammar grammar = Grammar::weir) {
    std::string text = want;
    std::erase_if(text, [](char c) { return c == '{' || c == '}'; });
    Text parsed(text);
    const auto expr = parse_expression(parsed.tree, grammar);
    CHECK((expr ? grouped(parsed.tree, *expr.value(), "{}") : text + ": " + expr.error().detail) == want);
}

void refuses(const std::string& text, const std::string& from, const std::string& why,
             Grammar grammar = Grammar::weir) {
    INFO(text.substr(0, 200));
    Text parsed(text);
    const auto query = parse_query(parsed.tree, grammar);
    REQUIRE(!query);
    INFO(query.error().detail);
    CHECK(text.substr(static_cast<std::size_t>(query.error().position)).starts_with(from));
    CHECK(query.error().detail.find(why) != std::string::npos);
}

std::string times(std::size_t count, const std::string& piece) {
    std::string out;
    for (std::size_t i = 0; i < count; ++i)
        out += piece;
    return out;
}

}  // namespace

TEST_CASE("parser: SQLite's operators bind as in SQLite") {
    for (const Grammar grammar : {Grammar::sqlite, Grammar::weir}) {
        binds("{a OR {b AND {NOT {c = {d < {e | {f + {g * {h || {{-i} COLLATE nocase}}}}}}}}} OR j}", grammar);
        binds("{{a - b} - c}", grammar);
        binds("{{a BETWEEN {b = 1} AND {c < 2}} AND d}", grammar);
        binds("{{a NOT LIKE {b || c} ESCAPE d} IS NOT DISTINCT FROM e}", grammar);
        binds("{{{a NOT NULL} + 1} NOT IN ()}", grammar);
        binds("{1 + {NOT {0 = 1}}}", grammar);
        binds("{{a || (b)} ->> 'c'}", grammar);
    }
}

TEST_CASE("parser: our operators") {
    binds("{{'id-' || x}->>'a'}", Grammar::sqlite);
    binds("{{'id-' || {{x->'a'}->>'b'}} || c}");
    binds("{{{x->'a'}->>'b'}::int}");
    binds("{a || {{(x)->>'b'}::int}}");
    binds("{x->>{y::text}}");
    binds("{{x->>'t'} AT TIME ZONE 'UTC'}");
    binds("{-{{x::double precision}::numeric(10, 2)}}");
    binds("{3 * {{-2}^{a || b}}}");
    binds("{{a !~* {b || c}} AND {d NOT ILIKE e} AND {f ~ {~g}}}");
    binds("{{{j->'a'} ? ?} = {j @> '[1]'}}");
    binds("{{a = ANY (ARRAY[{1 + 1}, ']'])} OR {a <> ALL (SELECT 1)} OR {a < SOME (?)}}");
    binds("{{{ts - INTERVAL '1' DAY} + INTERVAL ({n * 2}) HOUR} > {DATE '2026-03-01' + 5m}}");
    binds("{position({a || b} IN c) + extract(year FROM {ts + 1})}");
    binds("{trim(BOTH FROM {a || b}) || substring(s FROM {1 + 1} FOR 2)}");
    binds("{quantile(0.9)({x + 1}) + percentile_cont(0.5) WITHIN GROUP (ORDER BY {x + 1} DESC)}");
    binds("string_agg(DISTINCT a, ',' ORDER BY {b + 1} DESC NULLS LAST, c) FILTER (WHERE {d > 1})");
}

TEST_CASE("parser: parameters have SQLite's numbers, and the operator ? has none") {
    Text parsed("SELECT ?, j ? ?, ?7, :a, ?, :a, a <@b");
    parsed.query();
    std::vector<std::uint32_t> numbers;
    for (const Expr& expr : parsed.tree.exprs)
        if (expr.kind == Kind::parameter) numbers.push_back(expr.number);
    CHECK(numbers == std::vector<std::uint32_t>{1, 2, 7, 8, 9, 8, 10});
}

TEST_CASE("parser: our clauses") {
    Text parsed(
        "SELECT DISTINCT ON (a, b) sys.streams.*, user.from f FROM my-stream-1h ASOF LEFT JOIN sys.streams s ON 1, "
        "logs.2026, generate_series(1, 3) g(i) GROUP BY ALL QUALIFY rank() OVER w = 1;");
    const Select& select = parsed.select();
    CHECK((select.distinct_on.size() == 2 && !select.is_distinct && select.groups_by_all));
    CHECK((select.items[0].table.size() == 2 && select.items[1].value->path[1].text == "from"));
    REQUIRE(select.from.size() == 4);
    CHECK((select.from[0].name == "my-stream-1h" && !select.from[0].alias));
    CHECK((select.from[1].name == "sys.streams" && select.from[1].is_asof && select.from[1].join == Join::left));
    CHECK(select.from[2].name == "logs.2026");
    CHECK(select.from[3].columns == std::vector<std::string>{"i"});
    CHECK(parsed.tree.text(select.qualify->span) == "rank() OVER w = 1");
    CHECK(Text("SELECT a FROM t GROUP BY a, b WITH ROLLUP").select().has_rollup);
    CHECK(Text("SELECT a FROM t QUALIFY (a)").select().qualify != nullptr);
}

TEST_CASE("parser: our words are still names") {
    CHECK(Text("SELECT 1 FROM t qualify LEFT JOIN u").select().from[0].alias == "qualify");
    CHECK(Text("SELECT 1 FROM t asof, u").select().from[0].alias == "asof");
    CHECK(Text("SELECT a ilike FROM t").select().items[0].alias == "ilike");
    CHECK(Text("SELECT interval, day, interval - 1 day, trim(both), date FROM t").select().items.size() == 5);
    CHECK(Text("SELECT INTERVAL '1 day' day").select().items[0].alias == "day");
    binds("{{{to + sum(all)} + max(order, s.group)} > index}");
}

TEST_CASE("parser: an expression ends where nothing continues it") {
    Text parsed("WHERE a IS DISTINCT FROM b::int LATENESS 5m");
    CHECK(parsed.tree.text(parse_expression_at(parsed.tree, Grammar::weir, 1).value()->span) ==
          "a IS DISTINCT FROM b::int");
}

TEST_CASE("parser: errors say what is expected, and where") {
    refuses("SELECT 1 + FROM t", "FROM", "near 'FROM': syntax error, expected an expression");
    refuses("SELECT (1", "(1", "has no ')'");
    refuses("SELECT 1)", ")", "has no '('");
    refuses("SELECT (1 2)", "2", "expected ')'");
    refuses("SELECT CASE WHEN 1 2 END", "2", "expected THEN");
    refuses("SELECT 1 FROM t LEFT u", "u", "expected JOIN");
    refuses("SELECT 1; SELECT 2", ";", "one statement at a time");
    refuses("SELECT 1 FROM t FETCH FIRST 1 ROW ONLY", "FETCH", "write LIMIT 10");
    refuses("SELECT a FROM t WHERE a SIMILAR TO 'x'", "SIMILAR", "write s ~ ");
    refuses("SELECT a FROM t GROUP BY GROUPING SETS ((a))", "GROUPING", "write GROUP BY ROLLUP");
    refuses("SELECT ts > 2026-03-01", "2026", "a date needs quotes");
    refuses("SELECT a[1]", "[1]", "there are no arrays");
    refuses("SELECT INTERVAL (1) x", "x", "unit");
    refuses("SELECT a::int", "::", "syntax error", Grammar::sqlite);
}

TEST_CASE("parser: depth is bounded, and long chains are not deep") {
    CHECK(Text("SELECT 1" + times(5000, " OR a = 1")).query().height == 4);
    CHECK(Text("SELECT 1" + times(1000, " UNION ALL SELECT 1")).query().selects.size() == 1001);
    CHECK(Text("SELECT " + times(99, "(") + "1" + times(400, " + 1") + times(99, ")")).query().height == 501);
    for (const char* opens : {"(", "- ", "NOT ", "f(", "CASE ", "(SELECT ", "1 IN (", "INTERVAL (", "x AT TIME ZONE (",
                              "* FROM (SELECT ", "1 IN t(", "f() OVER (ORDER BY "})
        refuses("SELECT " + times(2000, opens), "", "nested too deeply");
    refuses("SELECT 1 FROM " + times(2000, "("), "", "nested too deeply");
    refuses(times(2000, "WITH a AS ("), "", "nested too deeply");
    for (const char* link : {" + 1", "::int", " ISNULL", "->>'a'::json"})
        refuses("SELECT a" + times(2000, link), "", "nested too deeply");
    refuses("SELECT (SELECT 1" + times(400, "+1") + ")" + times(400, "+1"), "", "nested too deeply");
}

}  // namespace weir::syntax
