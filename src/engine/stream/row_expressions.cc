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
    if (aggregate.is_exact) return ColumnType::text;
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
        case Aggregate::hll:
        case Aggregate::hll_merge:
            return ColumnType::blob;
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
    return concat("_r", slot, part);
}

}  // namespace

std::string row_term(const record::Schema& schema, const AggregationPlan& plan, std::size_t slot) {
    const bool is_aggregate = slot >= plan.keys.size();
    if (const std::optional<ColumnType> type = slot_type(schema, plan, slot)) {
        // As in a query: `min(k) > 9` compares a text with a number, where the column `k > 9` reads the number as text.
        return is_aggregate && record::is_sliced(*type) ? "(+" + slot_name(slot) + ")" : slot_name(slot);
    }
    const bool is_sum = is_aggregate && plan.aggregates.at(slot - plan.keys.size()).kind == Aggregate::sum;
    const std::string numbers = concat("CASE ", slot_name(slot, "t"), " WHEN 1 THEN ", slot_name(slot, "i"),
                                       " WHEN 2 THEN ", slot_name(slot, "r"));
    // A number has a number's affinity, as a column has: `sum(bytes) > '1000'` compares numbers.
    if (is_sum) return concat("CAST(", numbers, " END AS weir_numeric)");
    return concat("(", numbers, " WHEN 3 THEN ", slot_name(slot, "s"), " WHEN 4 THEN ", slot_name(slot, "b"), " END)");
}

Status check_row_expression(const record::Schema& schema, const AggregationPlan& plan, const std::string& sql) {
    TRY(store::Expression::compile(detail::row_schema(schema, plan), {sql}, store::Use::again, {}, plan.semantics));
    return {};
}

namespace detail {

using store::Value;
using store::ValueType;

namespace {

constexpr std::size_t judged_rows_max = 256;  // judged together
constexpr std::size_t judged_bytes_max = 4u << 20;

}  // namespace

record::Schema row_schema(const record::Schema& schema, const AggregationPlan& plan) {
    record::Schema row;
    const auto add_column = [&](std::string name, ColumnType type) {
        record::Column& column = row.columns.emplace_back();
        column.name = std::move(name);
        column.type = type;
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

Result<std::unique_ptr<RowWriter>> RowWriter::compile(const record::Schema& schema, const AggregationPlan& plan,
                                                      store::ResultBounds bounds) {
    auto made = std::make_unique<RowWriter>();
    if (plan.having_sql.empty() && plan.computed_sql.empty()) return made;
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
    return made;
}

void RowWriter::add_to_batch(const std::vector<Value>& row) {
    CHECK(row.size() == slots_.size());
    std::size_t at = 0;
    const std::vector<bool>& used = expression_->columns_used();
    const auto add_value = [&](const Value& value, bool is_this) {
        const bool is_present = is_this && used[at];
        const bool is_sliced = record::is_sliced(schema_.columns[at].type);
        record::ColumnData& column = batch_.columns[at++];
        column.present.push_back(is_present ? 1 : 0);
        if (is_sliced) {
            column.slice.push_back(record::append_slice(batch_.bytes, is_present ? value.text : std::string_view()));
        } else {
            const auto bits = value.type == ValueType::real ? std::bit_cast<std::int64_t>(value.real) : value.integer;
            column.number.push_back(is_present ? bits : 0);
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

void OwnedRow::own_texts() {
    texts.reserve(values.size());  // nothing below moves
    for (Value& value : values) {
        if (value.type == ValueType::text || value.type == ValueType::blob) value.text = texts.emplace_back(value.text);
    }
}

void RowWriter::begin(const OnRow& on_row, const OnGone& on_gone) {
    on_row_ = &on_row;
    on_gone_ = &on_gone;
    clear();
}

void RowWriter::clear() {
    pending_.clear();
    pending_bytes_ = 0;
    batch_.reset(schema_);
}

Status RowWriter::write(std::string_view key, const std::vector<Value>& row) {
    if (expression_ == nullptr) return (*on_row_)(key, row);
    add_to_batch(row);
    OwnedRow& pending = pending_.emplace_back(OwnedRow{std::string(key), row, {}});
    pending.own_texts();
    pending_bytes_ += key.size();
    for (const std::string& text : pending.texts)
        pending_bytes_ += text.size();
    if (batch_.rows < judged_rows_max && batch_.bytes.size() + pending_bytes_ < judged_bytes_max) return {};
    return flush();
}

// Whether the table has a row that fails is not known: it is taken out all the same.
Status RowWriter::flush() {
    std::vector<std::uint32_t> all(batch_.rows);
    std::iota(all.begin(), all.end(), 0);
    TRY(evaluate_in_parts(expression_.get(), batch_, all, all.size(), evaluated_, [&](std::size_t at, std::size_t i) {
        const auto values = std::span(evaluated_.values).subspan(i * evaluated_.expressions, evaluated_.expressions);
        OwnedRow& row = pending_[at];
        if (has_having_ && values[0].integer == 0) return (*on_gone_)(row.key);
        row.values.insert(row.values.end(), values.begin() + (has_having_ ? 1 : 0), values.end());
        return (*on_row_)(row.key, row.values);
    }));
    clear();
    return {};
}

}  // namespace detail

}  // namespace weir::stream
