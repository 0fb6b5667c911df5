// CHECK expressions as the decoder wants them: the common shapes by comparison of integers, the rest by SQLite.
#include "base/number_text.h"
#include "store/expression.h"
#include "syntax/parser.h"

#include <algorithm>
#include <map>
#include <optional>

namespace weir::store {

namespace {

// The row fails when the column is present and its value lies outside of [low, high] (`inside` fails: inside of it).
struct Term {
    std::size_t column = 0;  // that is read
    std::int64_t low = INT64_MIN;
    std::int64_t high = INT64_MAX;
    bool inside_fails = false;
    std::int32_t owner = 0;  // the column whose CHECK this is
};

bool is_whole_number(record::ColumnType type) {
    return type == record::ColumnType::integer || type == record::ColumnType::boolean ||
           type == record::ColumnType::timestamp;
}

// Plain decimal digits with an optional minus. The least integer is left to SQLite.
std::optional<std::int64_t> integer_literal(const syntax::Expr& expr) {
    const bool is_negative = expr.is(syntax::Op::negate);
    const syntax::Expr& digits = is_negative ? *expr.args[0] : expr;
    const auto value = digits.kind == syntax::Kind::number ? number_from<std::int64_t>(digits.text) : std::nullopt;
    return value && is_negative ? -*value : value;
}

// `c op n` or `c BETWEEN a AND b`. Nothing: another shape.
std::optional<Term> native_term(const record::Schema& schema, const syntax::Expr& test) {
    using syntax::Op;
    const bool is_between = test.kind == syntax::Kind::between;
    if ((!is_between && test.kind != syntax::Kind::binary) || test.is_negated || test.args[0]->path.size() != 1)
        return std::nullopt;
    const auto found = std::ranges::find_if(schema.columns, [&](const record::Column& column) {
        return syntax::same_word(column.name, test.args[0]->path[0].text);
    });
    const auto n = integer_literal(*test.args[1]), last = integer_literal(*test.args.back());
    if (found == schema.columns.end() || !is_whole_number(found->type) || !n || !last) return std::nullopt;
    const auto column = static_cast<std::size_t>(found - schema.columns.begin());
    if (is_between || test.is(Op::equal) || test.is(Op::not_equal))
        return Term{column, *n, *last, test.is(Op::not_equal)};
    if (test.is(Op::less_equal) || test.is(Op::greater)) return Term{column, INT64_MIN, *n, test.is(Op::greater)};
    if (test.is(Op::greater_equal) || test.is(Op::less)) return Term{column, *n, INT64_MAX, test.is(Op::less)};
    return std::nullopt;
}

// Such terms, joined by AND.
std::optional<std::vector<Term>> native_terms(const record::Schema& schema, std::string_view sql, std::int32_t owner) {
    const auto parsed = syntax::read_expression(sql, syntax::Grammar::sqlite);
    if (!parsed) return std::nullopt;
    std::vector<Term> terms;
    for (const syntax::Expr* test : syntax::conjuncts(parsed.value().root)) {
        const std::optional<Term> term = native_term(schema, *test);
        if (!term) return std::nullopt;
        terms.emplace_back(*term).owner = owner;
    }
    return terms;
}

class SchemaCheck final : public record::ColumnCheck {
  public:
    // The CHECKs of one SEMANTICS.
    struct BySqlite {
        std::vector<std::int32_t> columns;  // whose CHECK is expression i
        std::unique_ptr<Expression> expression;
    };

    std::vector<Term> native;
    std::vector<BySqlite> by_sqlite;
    std::size_t text_bytes_max = SIZE_MAX;  // that those may read

    Status evaluate(const record::ColumnBatch& batch, std::vector<std::int32_t>& failed) override {
        failed.assign(batch.rows, -1);
        if (batch.rows == 0) return {};
        if (!by_sqlite.empty() && batch.bytes.size() > text_bytes_max && text_bytes(batch) > text_bytes_max)
            return Error{Errc::overloaded, "the CHECKs would read too much text at once"};
        for (const Term& term : native)
            evaluate_term(batch, term, failed);
        for (const BySqlite& checks : by_sqlite)
            TRY(evaluate_by_sqlite(batch, checks, failed));
        return {};
    }

  private:
    Status evaluate_by_sqlite(const record::ColumnBatch& batch, const BySqlite& checks,
                              std::vector<std::int32_t>& failed) {
        TRY(checks.expression->evaluate(batch, {}, evaluated_));
        for (std::size_t row = 0; row < batch.rows; ++row) {
            for (std::size_t e = 0; e < checks.columns.size(); ++e) {
                // `(...) IS NOT FALSE` is 0 or 1; NULL means that the evaluation failed, which no value survives.
                const Value& value = evaluated_.values[row * checks.columns.size() + e];
                const bool passes = value.type == ValueType::integer && value.integer != 0;
                if (!passes) fail(failed[row], checks.columns[e]);
            }
        }
        return {};
    }

    std::size_t text_bytes(const record::ColumnBatch& batch) const {
        std::size_t bytes = 0;
        for (std::size_t c = 0; c < batch.columns.size(); ++c) {
            const auto reads_it = [c](const BySqlite& checks) { return checks.expression->columns_used()[c]; };
            if (std::ranges::none_of(by_sqlite, reads_it)) continue;
            for (const record::Slice& slice : batch.columns[c].slice)
                bytes += slice.size;
        }
        return bytes;
    }

    static void fail(std::int32_t& first, std::int32_t column) {
        if (first < 0 || column < first) first = column;
    }

    // NULL passes: a comparison with it is NULL, and `NULL AND x` is false only where x is.
    static void evaluate_term(const record::ColumnBatch& batch, const Term& term, std::vector<std::int32_t>& failed) {
        const record::ColumnData& column = batch.columns[term.column];
        for (std::size_t row = 0; row < batch.rows; ++row) {
            const std::int64_t v = column.number[row];
            const bool is_inside = v >= term.low && v <= term.high;
            if (is_inside == term.inside_fails && column.present[row] != 0) [[unlikely]]
                fail(failed[row], term.owner);
        }
    }

    Evaluated evaluated_;
};

}  // namespace

Result<std::unique_ptr<record::ColumnCheck>> compile_checks(const record::Schema& schema, std::size_t text_bytes_max) {
    auto check = std::make_unique<SchemaCheck>();
    check->text_bytes_max = text_bytes_max;
    std::map<Semantics, std::vector<std::int32_t>> owners;
    for (std::size_t i = 0; i < schema.columns.size(); ++i) {
        const record::Column& column = schema.columns[i];
        const auto owner = static_cast<std::int32_t>(i);
        if (column.integer_bits != 0) {
            const std::int64_t half = std::int64_t{1} << (column.integer_bits - 1);
            check->native.push_back({i, -half, half - 1, false, owner});
        }
        if (column.check_sql.empty()) continue;
        if (const auto terms = native_terms(schema, column.check_sql, owner)) {
            check->native.insert(check->native.end(), terms->begin(), terms->end());
            continue;
        }
        // Alone first, so that an error's position counts in the text as written.
        const auto semantics = static_cast<Semantics>(column.check_semantics);
        TRY(prefixed(Expression::compile(schema, {column.check_sql}, Use::once, {}, semantics), "CHECK of column ",
                     column.name, ": "));
        owners[semantics].push_back(owner);
    }
    if (check->native.empty() && owners.empty()) return std::unique_ptr<record::ColumnCheck>();
    for (const auto& [semantics, columns] : owners) {
        std::vector<std::string> sql;
        sql.reserve(columns.size());
        for (const std::int32_t owner : columns)
            sql.push_back("(" + schema.columns[static_cast<std::size_t>(owner)].check_sql + "\n) IS NOT FALSE");
        auto all = TRY(Expression::compile(schema, sql, Use::once, {.made_bytes = text_bytes_max}, semantics));
        check->by_sqlite.push_back({columns, std::move(all)});
    }
    return std::unique_ptr<record::ColumnCheck>(std::move(check));
}

}  // namespace weir::store
