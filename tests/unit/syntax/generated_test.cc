// The parser against SQLite's, on texts from a grammar. WEIR_TEST_QUERIES sets their number.
#include "syntax/parser.h"
#include "unit/syntax/grouped.h"

#include <catch2/catch_test_macros.hpp>
#include <sqlite3.h>

#include <cstdlib>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <vector>

namespace weir::syntax {
namespace {

// Left out: position, both, any and some as names, because their calls have forms of our own.
// A capital letter after '#' stands for one of its rule's texts. The first three of a rule end soon.
const std::map<char, std::vector<std::string>>& grammar_rules() {
    static const std::map<char, std::vector<std::string>> rules = {
        {'Q',
         {"#S", "#S", "#S ORDER BY #O", "#S LIMIT #E", "#S ORDER BY #O, #O LIMIT #E OFFSET #E", "#S LIMIT #E, #E",
          "#S UNION #S", "#S UNION ALL #S EXCEPT #S ORDER BY #O", "#S INTERSECT #S", "WITH #N AS (#Q) #S",
          "WITH RECURSIVE #N(#N, #N) AS MATERIALIZED (#Q), #N AS NOT MATERIALIZED (#Q) #S"}},
        {'S',
         {"SELECT #I", "SELECT #I FROM #F", "VALUES (#E)", "VALUES (#E, #E), (#E, #E)",
          "SELECT DISTINCT #I, #I FROM #F WHERE #E", "SELECT ALL #I FROM #F GROUP BY #E, #E HAVING #E",
          "SELECT #I WHERE #E", "SELECT #I HAVING #E", "SELECT #I FROM #F WINDOW #N AS (#W), #N AS (#W)"}},
        {'I', {"#E", "*", "#E #N", "#E AS #N", "#N.*"}},
        {'F', {"#T", "#T", "#T, #T", "#F #J #T", "#F #J #T ON #E", "#F #J #T USING (#N, #N)", "#F, #T ON #E"}},
        {'T',
         {"#N", "#N #N", "#N AS #N", "#N.#N", "#N NOT INDEXED", "#N #N NOT INDEXED", "#N #N INDEXED BY #N",
          "#N(#E, #E) #N", "#N()", "(#Q)", "(#Q) #N", "(#F)", "(#F) AS #N"}},
        {'J',
         {"JOIN", "LEFT JOIN", "CROSS JOIN", "NATURAL JOIN", "NATURAL LEFT OUTER JOIN", "RIGHT JOIN", "INNER JOIN",
          "FULL OUTER JOIN", "OUTER LEFT NATURAL JOIN"}},
        {'O', {"#E", "#E DESC", "#E ASC NULLS LAST", "#E NULLS FIRST"}},
        {'W',
         {"", "#N", "ORDER BY #O", "PARTITION BY #E, #E ORDER BY #O", "#N ORDER BY #O ROWS #E PRECEDING",
          "RANGE BETWEEN UNBOUNDED PRECEDING AND CURRENT ROW EXCLUDE NO OTHERS",
          "GROUPS BETWEEN #E PRECEDING AND #E FOLLOWING EXCLUDE TIES", "ROWS CURRENT ROW EXCLUDE GROUP",
          "ROWS BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING EXCLUDE CURRENT ROW"}},
        {'E',
         {"#N",
          "#L",
          "#L",
          "#N.#N",
          "#N.#N.#N",
          "#E #B #E",
          "#E #B #E",
          "#U #E",
          "#E #P",
          "(#E)",
          "(#E, #E)",
          "(#Q)",
          "EXISTS (#Q)",
          "#E NOT IN (#Q)",
          "#E IN (#E, #E)",
          "#E IN #N",
          "#E IN #N.#N(#E)",
          "#E COLLATE #N",
          "#E NOT BETWEEN #E AND #E",
          "#E LIKE #E ESCAPE #E",
          "#E MATCH #E",
          "#E NOT REGEXP #E",
          "#N()",
          "#N(*)",
          "#N(DISTINCT #E)",
          "#N(ALL #E, #E)",
          "#N(#E)",
          "#N(#E) FILTER (WHERE #E) OVER (#W)",
          "#N(#E) OVER #N",
          "CASE #E WHEN #E THEN #E END",
          "CASE WHEN #E THEN #E WHEN #E THEN #E ELSE #E END",
          "CAST(#E AS #N #N)",
          "CAST(#E AS #N(-1, +2))",
          "CAST(#E AS)",
          "?",
          "?3",
          ":a",
          "@b",
          "$c",
          "x'0f'",
          "current_time"}},
        {'N', {"a", "b", "t", "a", "b", "t", "\"a b\"", "[c]", "`d`", "'e'", "#K", "#K", "#K"}},
        {'K', {"key",          "end",     "desc",      "asc",       "first",     "last",    "nulls",     "offset",
               "filter",       "over",    "window",    "rows",      "range",     "current", "partition", "left",
               "natural",      "indexed", "like",      "match",     "by",        "with",    "recursive", "no",
               "materialized", "exclude", "preceding", "following", "unbounded", "if",      "replace",   "true",
               "for",          "row",     "qualify",   "ilike",     "array",     "rollup",  "at",        "time",
               "zone",         "within",  "trim",      "substring", "extract",   "day",     "fetch",     "similar",
               "grouping",     "sets",    "quantile"}},
        {'L', {"0", "1", "2", "3", "7", "NULL", "2.5", "'1'", "'[4,[5]]'", "'%'", "0x10", "1e1"}},
        {'B',
         {"OR",
          "AND",
          "=",
          "==",
          "<>",
          "!=",
          "IS",
          "IS NOT",
          "IS DISTINCT FROM",
          "IS NOT DISTINCT FROM",
          "LIKE",
          "NOT LIKE",
          "GLOB",
          "<",
          "<=",
          ">",
          ">=",
          "&",
          "|",
          "<<",
          ">>",
          "+",
          "-",
          "*",
          "/",
          "%",
          "||",
          "->",
          "->>"}},
        {'U', {"NOT", "-", "+", "~"}},
        {'P', {"ISNULL", "NOTNULL", "NOT NULL", "IN ()", "IN (1, 2)", "NOT IN (0)", "COLLATE nocase"}},
        // Constants, which SQLite can compute.
        {'V',
         {"#L", "#L", "#L", "#V #B #V", "#V #B #V", "#V #B #V", "#V #B #V", "#U #V", "#V #P", "#V BETWEEN #V AND #V",
          "#V LIKE #V ESCAPE 1"}},
    };
    return rules;
}

std::string generated(std::mt19937& random, char rule, int depth) {
    const std::vector<std::string>& texts = grammar_rules().at(rule);
    const bool is_word = std::string_view("NKLBUPJ").find(rule) != std::string_view::npos;
    const std::string& text = texts[random() % (depth > 0 || is_word ? texts.size() : 3)];
    std::string out;
    for (std::size_t i = 0; i < text.size(); ++i)
        out += text[i] == '#' ? generated(random, text[++i], depth - 1) : std::string(1, text[i]);
    return out;
}

int texts_wanted() {
    const char* given = std::getenv("WEIR_TEST_QUERIES");
    return given == nullptr ? 2000 : std::stoi(given);
}

class Sqlite {
  public:
    Sqlite() { sqlite3_open(":memory:", &db_); }
    Sqlite(const Sqlite&) = delete;
    ~Sqlite() { sqlite3_close(db_); }

    // SQLite parses the query of a view, but does not look its names up. It refuses parameters only after that.
    bool parses(const std::string& query) {
        sqlite3_stmt* statement = nullptr;
        const std::string view = "CREATE VIEW v AS " + query;
        const bool is_made = sqlite3_prepare_v2(db_, view.c_str(), -1, &statement, nullptr) == SQLITE_OK;
        sqlite3_finalize(statement);
        return is_made || std::string_view(sqlite3_errmsg(db_)) == "parameters are not allowed in views";
    }
    std::optional<std::string> value(const std::string& expression) {
        sqlite3_stmt* statement = nullptr;
        std::optional<std::string> out;
        const std::string query = "SELECT quote(" + expression + ")";
        if (sqlite3_prepare_v2(db_, query.c_str(), -1, &statement, nullptr) == SQLITE_OK &&
            sqlite3_step(statement) == SQLITE_ROW)
            out = reinterpret_cast<const char*>(sqlite3_column_text(statement, 0));
        sqlite3_finalize(statement);
        return out;
    }

  private:
    sqlite3* db_ = nullptr;
};

}  // namespace

TEST_CASE("generated: every query that SQLite accepts parses, also with our additions") {
    std::mt19937 random(1);
    Sqlite sqlite;
    for (int left = texts_wanted(); left > 0;) {
        const std::string text = generated(random, 'Q', 2 + left % 5);
        if (!sqlite.parses(text)) continue;
        --left;
        const std::vector<Token> tokens = tokenize(text).value();
        for (const Grammar grammar : {Grammar::sqlite, Grammar::weir}) {
            Tree tree(tokens);
            const auto query = parse_query(tree, grammar);
            if (!query) FAIL(text << "\n" << query.error().position << ": " << query.error().detail);
            REQUIRE(tree.text(query.value()->span) == text);
        }
    }
}

TEST_CASE("generated: parentheses where the tree has its nodes change no value") {
    std::mt19937 random(2);
    Sqlite sqlite;
    for (int left = texts_wanted(); left > 0;) {
        const std::string text = generated(random, 'V', 2 + left % 3);
        const std::optional<std::string> value = sqlite.value(text);
        if (!value) continue;
        --left;
        const std::vector<Token> tokens = tokenize(text).value();
        Tree tree(tokens);
        const auto expr = parse_expression(tree, Grammar::sqlite);
        if (!expr) FAIL(text << "\n" << expr.error().detail);
        const std::string explicit_text = grouped(tree, *expr.value(), "()");
        INFO(text << "\n" << explicit_text);
        REQUIRE(sqlite.value(explicit_text) == value);
    }
}

}  // namespace weir::syntax
