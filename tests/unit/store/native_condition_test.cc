// A view's WHERE and a CHECK pick the same rows natively as in SQLite.
#include "base/prng.h"
#include "store/expression.h"
#include "unit/store/batch_builder.h"

#include <catch2/catch_test_macros.hpp>

#include <string>
#include <vector>

namespace weir::store {
namespace {

class ConditionWorld {
  public:
    ConditionWorld() {
        using record::ColumnType;
        schema = make_schema({{"n", ColumnType::integer},
                              {"ok", ColumnType::boolean},
                              {"ts", ColumnType::timestamp},
                              {"t", ColumnType::text},
                              {"doc", ColumnType::json},
                              {"r", ColumnType::real}});
        using namespace std::string_view_literals;
        const std::string long_text(70'000, 'a');
        const std::vector<std::string_view> texts = {"", "a", "A", "a ", "it's", "1", "01", "é", "a\0b"sv, long_text};
        const std::vector<std::int64_t> numbers = {INT64_MIN, -1, 0, 1, 2, 404, INT64_MAX};
        for (int row = 0; row < 60; ++row) {
            std::vector<Value> values = {
                Value::of(numbers[prng_.below(numbers.size())]), Value::of(static_cast<std::int64_t>(prng_.below(2))),
                Value::of(numbers[prng_.below(numbers.size())]), Value::of(texts[prng_.below(texts.size())]),
                Value::of(row % 2 == 0 ? "1"sv : "\"a\""sv),     Value::of(row % 2 == 0 ? 1.0 : 1.5)};
            for (Value& value : values)
                if (prng_.below(5) == 0) value = Value::null();
            add_row(schema, batch, values);
        }
    }

    // Recurses `depth` deep.
    std::string condition(int depth) {
        if (depth > 0 && prng_.below(3) > 0) {
            const std::string left = condition(depth - 1), connective = pick({" AND ", " OR "});
            return pick({"", "", "NOT "}) + "(" + left + connective + condition(depth - 1) + ")";
        }
        if (prng_.below(12) == 0)  // These need SQLite.
            return pick({"n = '1'", "t = 1", "t IN (1, 'a')", "n IN (1, NULL)", "n NOT IN ()", "t = 'a' COLLATE NOCASE",
                         "doc = '1'", "r = 1", "n = 1.0", "n IS 1", "t", "t < 'a'", "n = ts", "-n", "n = 0x10",
                         "ok IS NOT TRUE", "t NOT LIKE 'a'", "n > -9223372036854775808", "length(t) = 1"});
        const bool is_text = prng_.below(2) == 0;
        const std::string column = is_text ? pick({"t", "\"T\"", "(t)"}) : pick({"n", "ok", "ts"});
        const auto literal = [&] {
            return is_text ? pick({"''", "'a'", "'A'", "'it''s'", "'1'", "'é'"})
                           : pick({"0", "1", "-1", "404", "9223372036854775807", "TRUE", "false"});
        };
        const std::string first = literal(), second = literal();
        const std::string test = pick({" = " + first, " <> " + first, " IN (" + first + ", " + second + ")",
                                       " NOT IN (" + first + ", " + second + ")", " IN (" + first + ")",
                                       pick({" IS NULL", " IS NOT NULL", " ISNULL", " NOT NULL"})});
        if (is_text || prng_.below(2) == 0) return column + test;
        return column + pick({"", pick({" < ", " <= ", " > ", " >= "}) + first,
                              pick({"", " NOT"}) + " BETWEEN " + first + " AND " + second});
    }

    record::Schema schema;
    record::ColumnBatch batch;

  private:
    std::string pick(const std::vector<std::string>& choices) { return choices[prng_.below(choices.size())]; }
    Prng prng_{7};
};

// With a second expression, it is always SQLite that evaluates the first.
std::string truths_of(ConditionWorld& world, const std::vector<std::string>& sql, int semantics,
                      std::span<const std::uint32_t> rows) {
    auto expression = Expression::compile(world.schema, sql, Use::again, {}, semantics);
    REQUIRE(expression);
    Evaluated out;
    REQUIRE(expression.value()->evaluate(world.batch, rows, out));
    std::string truths = out.failure;
    for (std::size_t i = 0; i < out.values.size(); i += out.expressions)
        truths += show(out.values[i]);
    for (const bool is_used : expression.value()->columns_used())
        truths += is_used ? '+' : '-';
    return truths;
}

TEST_CASE("native conditions: a WHERE keeps the rows that it keeps in SQLite, for every SEMANTICS") {
    ConditionWorld world;
    const std::vector<std::uint32_t> some = {41, 3, 3, 59, 0};
    for (int round = 0; round < 600; ++round) {
        const std::string sql = "(" + world.condition(round % 3) + "\n) IS TRUE";
        const int semantics = 1 + round % semantics_newest;
        const auto rows = std::span(some).first(round % 4 == 0 ? some.size() : 0);
        INFO(sql);
        CHECK(truths_of(world, {sql}, semantics, rows) == truths_of(world, {sql, "1"}, semantics, rows));
    }
}

TEST_CASE("native conditions: a CHECK passes NULL, and reads no text in SQLite") {
    ConditionWorld world;
    int native = 0;
    for (int round = 0; round < 200; ++round) {
        const std::string sql = world.schema.columns[0].check_sql = world.condition(round % 3);
        INFO(sql);
        std::vector<std::int32_t> failed;
        if (!compile_checks(world.schema, 100).value()->evaluate(world.batch, failed)) continue;
        native += sql.find('\'') != std::string::npos ? 1 : 0;
        std::string passes;
        for (const std::int32_t column : failed)
            passes += column < 0 ? '1' : '0';
        CHECK(truths_of(world, {"(" + sql + ") IS NOT FALSE"}, since::common_functions, {}).starts_with(passes));
    }
    CHECK(native > 40);
}

TEST_CASE("native conditions: a column hides TRUE") {
    ConditionWorld world;
    world.schema.columns[1].name = "True";
    for (const std::string sql : {"(n = 1) IS TRUE", "(n = true) IS TRUE"})
        CHECK(truths_of(world, {sql}, since::common_functions, {}) ==
              truths_of(world, {sql, "1"}, since::common_functions, {}));
}

}  // namespace
}  // namespace weir::store
