#include "base/concat.h"
#include "sql/statement.h"

#include <catch2/catch_test_macros.hpp>

#include <string>
#include <variant>

namespace weir::sql {
namespace {

// Returns the parts of the statement, or the text from the error's position on.
std::string index_statement_parts(const std::string& text) {
    const auto parsed = parse(text);
    if (!parsed) return "error at: " + text.substr(static_cast<std::size_t>(parsed.error().position));
    if (const auto* drop = std::get_if<DropIndex>(&parsed.value())) {
        std::string out = "drop " + drop->name;
        for (const std::string& name : drop->further_names)
            append_all(out, " ", name);
        return out;
    }
    const auto& index = std::get<CreateIndex>(parsed.value());
    if (!index.obstacle.empty()) return index.obstacle;
    std::string out =
        concat(index.is_unique ? "unique " : "", index.is_optional ? "optional " : "", index.name, "@", index.relation);
    for (const std::string& column : index.columns)
        append_all(out, " ", column);
    return out;
}

TEST_CASE("CREATE INDEX and DROP INDEX take PostgreSQL's forms, and say which cannot be built") {
    const auto f = [](const std::string& text, const std::string& want) {
        INFO(text);
        CHECK(index_statement_parts(text) == want);
    };
    f("CREATE INDEX ON t (a)", "@t a");
    f("create index i on t (a, \"B c\");", "i@t a B c");
    f("CREATE UNIQUE INDEX CONCURRENTLY IF NOT EXISTS i ON ONLY public.t USING BTREE (a)", "unique optional i@t a");
    f("CREATE INDEX ON only USING hash (a)", "@only a");
    f("CREATE INDEX ON t USING brin (a text_pattern_ops, b DESC NULLS LAST)", "@t a b");
    f("CREATE INDEX ON t (a) INCLUDE (b, c) NULLS NOT DISTINCT WITH (fillfactor = 70) TABLESPACE s WHERE b @> c",
      "@t a");

    f("CREATE INDEX ON t USING gin (a)", "there is no method gin");
    f("CREATE INDEX ON t (a COLLATE \"C\")", "it has a COLLATE");
    f("CREATE INDEX ON t (a, coalesce(b, c))", "it is on an expression, and only columns can be indexed");
    f("CREATE INDEX ON t ((a #>> '{b}'))", "it is on an expression, and only columns can be indexed");

    f("DROP INDEX i", "drop i");
    f("DROP INDEX CONCURRENTLY IF EXISTS public.i, j CASCADE", "drop i j");
    f("DROP INDEX i RESTRICT;", "drop i");

    f("CREATE UNIQUE TABLE t (a)", "error at: TABLE t (a)");
    f("CREATE INDEX i t (a)", "error at: t (a)");
    f("CREATE INDEX ON t (a, )", "error at: )");
    f("CREATE INDEX ON t (lower(a)", "error at: ");
    f("CREATE INDEX ON t (a) WHERE", "error at: ");
    f("CREATE INDEX ON t (a) WHERE a > 0; DROP TABLE t", "error at: DROP TABLE t");
    f("DROP INDEX i j", "error at: j");
}

}  // namespace
}  // namespace weir::sql
