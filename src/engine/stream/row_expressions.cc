#include "stream/detail/row_expressions.h"

#include "base/check.h"

#include <algorithm>
#include <bit>
#include <numeric>

namespace weir::stream {

namespace {

using record::ColumnType;

// nullopt: an expression decides, a row at a time.
std::optional<ColumnType> slot_type(const record::Schema& schema, const AggregationPlan& plan, std::size_t slot) {
    const auto input_type = [&](const Input& input) -> std::optional<ColumnType> {
        if (input.column < 0) return input.type;
        return schema.columns.at(static_cast<std::size_t>(input.column)).type;
    };
    if (slot < plan.keys.size()) {
        const GroupTerm& key = plan.keys[slot];
        return key.kind == GroupTerm::Kind::input ? input_type(key.input) : ColumnType::timestamp;
    }
    const AggregateTerm& aggregate = plan.aggregates.at(slot - plan.keys.size());
    switch (aggregate.kind) {
        case Aggregate::count_star:
        case Aggregate::count:
        case Aggregate::count_distinct:
            return ColumnType::integer;
        case Aggregate::avg:
        case Aggregate::approx_quantile:
        case Aggregate::var_samp:
        case Aggregate::var_pop:
        case Aggregate::stddev_samp:
        case Aggregate::stddev_pop:
        case Aggregate::percentile_cont:
            return ColumnType::real;
        case Aggregate::sum:
        case Aggregate::percentile_disc:
            // Of integers too: one that does not fit 64 bits is REAL.
            return input_type(aggregate.input) == ColumnType::real ? std::optional(ColumnType::real) : std::nullopt;
        case Aggregate::min:
        case Aggregate::max:
        case Aggregate::first:
        case Aggregate::last:
        case Aggregate::arg_max:
        case Aggregate::arg_min:
            return input_type(aggregate.input);
    }
    return std::nullopt;
}

std::string slot_name(std::size_t slot, const char* part = "") {
    return "_r" + std::to_string(slot) + part;
}

}  // namespace

std::string row_term(const record::Schema& schema, const AggregationPlan& plan, std::size_t slot) {
    const bool is_aggregate = slot >= plan.keys.size();
    if (const std::optional<ColumnType> type = slot_type(schema, plan, slot)) {
        // As in a query: `min(k) > 9` compares a text with a number, where the column `k > 9` reads the number as text.
        return is_aggregate && record::is_sliced(*type) ? "(+" + slot_name(slot) + ")" : slot_name(slot);
    }
    const bool is_sum = is_aggregate && plan.aggregates.at(slot - plan.keys.size()).kind == Aggregate::sum;
    // A number has a number's affinity, as a column has: `sum(bytes) > '1000'` compares numbers.
    if (is_sum) {
        return "CAST(CASE " + slot_name(slot, "t") + " WHEN 1 THEN " + slot_name(slot, "i") + " WHEN 2 THEN " +
               slot_name(slot, "r") + " END AS weir_numeric)";
    }
    return "(CASE " + slot_name(slot, "t") + " WHEN 1 THEN " + slot_name(slot, "i") + " WHEN 2 THEN " +
           slot_name(slot, "r") + " WHEN 3 THEN " + slot_name(slot, "s") + " WHEN 4 THEN " + slot_name(slot, "b") +
           " END)";
}

Status check_row_expression(const record::Schema& schema, const AggregationPlan& plan, const std::string& sql) {
    TRY(store::Expression::compile(detail::row_schema(schema, plan), {sql}, store::Use::again, {}, plan.semantics));
    return {};
}

namespace detail {

using store::Value;
using store::ValueType;

namespace {

void add_null(record::ColumnData& column, ColumnType type) {
    column.present.push_back(0);
    if (record::is_sliced(type)) {
        column.slice.emplace_back();
    } else {
        column.number.push_back(0);
    }
}

}  // namespace

record::Schema row_schema(const record::Schema& schema, const AggregationPlan& plan) {
    record::Schema row;
    const auto add_column = [&](std::string name, ColumnType type) {
        record::Column column;
        column.name = std::move(name);
        column.type = type;
        row.columns.push_back(std::move(column));
    };
    for (std::size_t slot = 0; slot < plan.keys.size() + plan.aggregates.size(); ++slot) {
        if (const std::optional<ColumnType> type = slot_type(schema, plan, slot)) {
            add_column(slot_name(slot), *type);
            continue;
        }
        add_column(slot_name(slot, "t"), ColumnType::integer);
        add_column(slot_name(slot, "i"), ColumnType::integer);
        add_column(slot_name(slot, "r"), ColumnType::real);
        add_column(slot_name(slot, "s"), ColumnType::text);
        add_column(slot_name(slot, "b"), ColumnType::blob);
    }
    return row;
}

Result<std::unique_ptr<RowExpressions>> RowExpressions::compile(const record::Schema& schema,
                                                                const AggregationPlan& plan,
                                                                store::ResultBounds bounds) {
    std::unique_ptr<RowExpressions> made(new RowExpressions());
    made->schema_ = row_schema(schema, plan);
    for (std::size_t slot = 0; slot < plan.keys.size() + plan.aggregates.size(); ++slot)
        made->slots_.push_back(slot_type(schema, plan, slot));
    std::vector<std::string> expressions = plan.computed_sql;
    made->has_having_ = !plan.having_sql.empty();
    if (made->has_having_) {
        TRY(check_row_expression(schema, plan, plan.having_sql));  // alone, for the error's position
        expressions.insert(expressions.begin(), "(" + plan.having_sql + "\n) IS TRUE");
    }
    made->expression_ =
        TRY(store::Expression::compile(made->schema_, expressions, store::Use::again, bounds, plan.semantics));
    made->clear();
    return made;
}

void RowExpressions::add(const std::vector<Value>& row) {
    CHECK(row.size() == slots_.size());
    std::size_t at = 0;
    const std::vector<bool>& used = expression_->columns_used();
    const auto add_value = [&](const Value& value, bool is_this) {
        const bool is_used = used[at];
        const ColumnType type = schema_.columns[at].type;
        record::ColumnData& column = batch_.columns[at++];
        if (!is_this || !is_used) {
            add_null(column, type);
            return;
        }
        column.present.push_back(1);
        if (record::is_sliced(type)) {
            column.slice.push_back(
                {static_cast<std::uint32_t>(batch_.bytes.size()), static_cast<std::uint32_t>(value.text.size())});
            batch_.bytes.append(value.text);
        } else {
            column.number.push_back(value.type == ValueType::real ? std::bit_cast<std::int64_t>(value.real)
                                                                  : value.integer);
        }
    };
    for (std::size_t slot = 0; slot < slots_.size(); ++slot) {
        const Value& value = row[slot];
        if (slots_[slot]) {
            add_value(value, value.type != ValueType::null);
            continue;
        }
        add_value(Value::of(static_cast<std::int64_t>(value.type)), true);
        for (const ValueType type : {ValueType::integer, ValueType::real, ValueType::text, ValueType::blob})
            add_value(value, value.type == type);
    }
    batch_.event_time_ms.push_back(0);
    ++batch_.rows;
}

Status RowExpressions::evaluate(const OnResult& on_row) {
    std::vector<std::uint32_t> all(batch_.rows);
    std::iota(all.begin(), all.end(), 0);
    for (std::size_t from = 0, step = all.size(); from < all.size();) {
        const auto some = std::span(all).subspan(from, std::min(step, all.size() - from));
        const Status evaluated = expression_->evaluate(batch_, some, evaluated_);
        if (!evaluated && evaluated.error().code == Errc::overloaded) {
            step = (some.size() + 1) / 2;
            continue;
        }
        TRY(Status(evaluated));
        for (std::size_t i = 0; i < some.size(); ++i) {
            const auto values =
                std::span(evaluated_.values).subspan(i * evaluated_.expressions, evaluated_.expressions);
            TRY(on_row(from + i, !has_having_ || values[0].integer != 0, values.subspan(has_having_ ? 1 : 0)));
        }
        from += some.size();
    }
    clear();
    return {};
}

}  // namespace detail

}  // namespace weir::stream
