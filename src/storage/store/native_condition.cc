#include "store/detail/native_condition.h"

#include "base/check.h"
#include "base/number_text.h"

#include <algorithm>
#include <functional>
#include <utility>

namespace weir::store::detail {
namespace {

constexpr std::size_t native_literal_bytes_max = 1'024;  // longer literals go to SQLite, whose limits may apply

const record::Column* column_called(const record::Schema& schema, const syntax::Expr& name) {
    if (name.kind != syntax::Kind::column || name.path.size() != 1) return nullptr;
    const auto found = std::ranges::find_if(schema.columns, [&](const record::Column& column) {
        return syntax::same_word(column.name, name.path[0].text);
    });
    return found == schema.columns.end() ? nullptr : &*found;
}

// Plain decimal digits with an optional minus, TRUE or FALSE. The least integer is left to SQLite.
std::optional<std::int64_t> integer_literal(const record::Schema& schema, const syntax::Expr& expr) {
    if (expr.path.size() == 1 && expr.path[0].quote == 0 && column_called(schema, expr) == nullptr) {
        if (syntax::same_word(expr.path[0].text, "true")) return 1;
        if (syntax::same_word(expr.path[0].text, "false")) return 0;
    }
    const bool is_negative = expr.is(syntax::Op::negate);
    const syntax::Expr& digits = is_negative ? *expr.args[0] : expr;
    const auto value = digits.kind == syntax::Kind::number ? number_from<std::int64_t>(digits.text) : std::nullopt;
    return value && is_negative ? -*value : value;
}

}  // namespace

// of() and evaluate() recurse as deep as the expression is, which the parser limits. NOT is pushed down to the
// comparisons, which never pick a NULL, whether they are negated or not.
std::optional<NativeCondition> NativeCondition::of(const record::Schema& schema, const syntax::Expr& condition,
                                                   bool wanted) {
    const syntax::Expr& test = condition.bare();
    if (test.is(syntax::Op::logical_not)) return of(schema, *test.args[0], !wanted);
    if (test.kind != syntax::Kind::all_of && test.kind != syntax::Kind::any_of)
        return of_comparison(schema, test, wanted != test.is_negated);
    NativeCondition out;
    out.kind_ = (test.kind == syntax::Kind::all_of) == wanted ? Kind::all_of : Kind::any_of;
    for (const syntax::Expr* operand : test.args) {
        std::optional<NativeCondition> part = of(schema, *operand, wanted);
        if (!part) return std::nullopt;
        out.parts_.push_back(std::move(*part));
    }
    return out;
}

NativeCondition NativeCondition::outside_of(std::size_t column, std::int64_t low, std::int64_t high) {
    NativeCondition out;
    out.kind_ = Kind::in_range;
    out.column_ = column;
    out.wanted_ = false;
    out.low_ = low;
    out.high_ = high;
    return out;
}

std::optional<NativeCondition> NativeCondition::of_comparison(const record::Schema& schema, const syntax::Expr& test,
                                                              bool wanted) {
    using record::ColumnType;
    const record::Column* column = column_called(schema, test.args.empty() ? test : test.args[0]->bare());
    if (column == nullptr || column->is_untyped) return std::nullopt;
    const bool is_whole = column->type == ColumnType::integer || column->type == ColumnType::boolean ||
                          column->type == ColumnType::timestamp;
    if (!is_whole && column->type != ColumnType::text) return std::nullopt;
    NativeCondition out;
    out.column_ = static_cast<std::size_t>(column - schema.columns.data());
    out.wanted_ = wanted != test.is(syntax::Op::not_equal);
    if (test.kind == syntax::Kind::is_null || (test.is(syntax::Op::is) && test.args[1]->kind == syntax::Kind::null))
        out.kind_ = Kind::is_null;
    else if (!(is_whole ? out.take_numbers(schema, test) : out.take_texts(test)))
        return std::nullopt;
    return out;
}

bool NativeCondition::take_numbers(const record::Schema& schema, const syntax::Expr& test) {
    using syntax::Op;
    for (std::size_t i = 1; i < test.args.size(); ++i) {
        const std::optional<std::int64_t> number = integer_literal(schema, test.args[i]->bare());
        if (!number) return false;
        numbers_.push_back(*number);
    }
    kind_ = Kind::in_range;
    if (test.kind == syntax::Kind::column) {
        low_ = high_ = 0;
        wanted_ = !wanted_;
    } else if (test.kind == syntax::Kind::between || test.is(Op::equal) || test.is(Op::not_equal)) {
        low_ = numbers_.front();
        high_ = numbers_.back();
    } else if (test.is(Op::less_equal) || test.is(Op::greater)) {
        high_ = numbers_[0];
        wanted_ = wanted_ != test.is(Op::greater);
    } else if (test.is(Op::greater_equal) || test.is(Op::less)) {
        low_ = numbers_[0];
        wanted_ = wanted_ != test.is(Op::less);
    } else {
        kind_ = Kind::in_numbers;
        std::ranges::sort(numbers_);
        return test.kind == syntax::Kind::in_list && !numbers_.empty();  // NULL IN () is false
    }
    return true;
}

bool NativeCondition::take_texts(const syntax::Expr& test) {
    if (test.kind != syntax::Kind::in_list && !test.is(syntax::Op::equal) && !test.is(syntax::Op::not_equal))
        return false;
    for (std::size_t i = 1; i < test.args.size(); ++i) {
        const syntax::Expr& literal = test.args[i]->bare();
        if (literal.kind != syntax::Kind::string || literal.text.size() > native_literal_bytes_max) return false;
        texts_.push_back(literal.text);
    }
    kind_ = Kind::in_texts;
    std::ranges::sort(texts_);
    return !texts_.empty();
}

void NativeCondition::evaluate(const record::ColumnBatch& batch, std::span<const std::uint32_t> rows,
                               std::vector<std::uint8_t>& picked) const {
    const std::size_t count = rows.empty() ? batch.rows : rows.size();
    if (kind_ == Kind::all_of || kind_ == Kind::any_of) {
        parts_[0].evaluate(batch, rows, picked);
        std::vector<std::uint8_t> next;
        for (const NativeCondition& part : std::span(parts_).subspan(1)) {
            part.evaluate(batch, rows, next);
            for (std::size_t i = 0; i < count; ++i)
                picked[i] =
                    static_cast<std::uint8_t>(kind_ == Kind::all_of ? picked[i] & next[i] : picked[i] | next[i]);
        }
        return;
    }
    const std::uint8_t of_null = kind_ == Kind::is_null && wanted_ ? 1 : 0;
    picked.assign(count, of_null);
    if (column_ >= batch.columns.size()) return;
    const record::ColumnData& column = batch.columns[column_];
    DCHECK(column.present.size() >= batch.rows);
    const auto pick = [&, out = picked.data(), present = column.present.data(), wanted = wanted_](const auto& holds) {
        for (std::size_t i = 0; i < count; ++i)
            if (const std::size_t row = rows.empty() ? i : rows[i]; present[row] != 0)
                out[i] = holds(row) == wanted ? 1 : 0;
    };
    const std::int64_t* const numbers = column.number.data();
    if (kind_ == Kind::is_null)
        pick([](std::size_t) { return false; });
    else if (kind_ == Kind::in_range)
        pick([numbers, low = low_, high = high_](std::size_t row) {
            return numbers[row] >= low && numbers[row] <= high;
        });
    else if (kind_ == Kind::in_numbers)
        pick([&](std::size_t row) { return std::ranges::binary_search(numbers_, numbers[row]); });
    else if (texts_.size() == 1)
        pick([&, only = std::string_view(texts_[0])](std::size_t row) { return batch.text(column_, row) == only; });
    else
        pick([&](std::size_t row) {
            return std::binary_search(texts_.begin(), texts_.end(), batch.text(column_, row), std::less<>());
        });
}

}  // namespace weir::store::detail
