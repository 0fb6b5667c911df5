#include "record/exact_number.h"
#include "record/overflows.h"
#include "store/exact_sum.h"
#include "store/hll.h"
#include "stream/detail/aggregate.h"
#include "stream/detail/aggregate_value.h"
#include "stream/detail/sketch.h"
#include "stream/spread.h"

#include <algorithm>
#include <bit>
#include <utility>
#include <vector>

namespace weir::stream::detail {

namespace {

using store::Value;
using store::ValueType;

// What the input is of row i.
Value input_value(const PlannedInput& input, const GroupedRows& rows, std::size_t i) {
    if (input.expression >= 0) return input.result(*rows.evaluated, i);
    const Value value = column_value(*rows.batch, input.column, input.type, rows.rows[i]);
    if (value.text.size() <= input.text_bytes_max) return value;
    record::count_overlong_text();
    return Value::null();
}

// The group's text `text` in the set that row i counts in.
std::string& text_of(const AggregateLayout& layout, const GroupedRows& rows, std::size_t i, std::uint32_t text,
                     GroupTable& table) {
    const std::uint32_t set = rows.second.empty() || rows.second[i] == 0 ? 0 : layout.texts;
    return table.group(rows.groups[i]).texts[set + text];
}

// A value of any type into a tag, a number and a text.
void hold(const Value& value, std::uint64_t& tag, std::uint64_t& number, std::string& text, std::uint32_t group,
          GroupTable& table) {
    hold_value(value, tag, number);
    // The text of an earlier value is of no use: it would only be stored again and again.
    if (text.size() != value.text.size()) table.on_text_resize(group, text.size(), value.text.size());
    text.assign(value.text);
}

void update_extreme(bool is_min, std::uint64_t* words, std::string& text, Value value, std::uint32_t group,
                    GroupTable& table) {
    if (value.type == ValueType::null) return;
    if (value.type == ValueType::real && value.real == 0) value.real = 0.0;  // -0.0 and 0.0 are one number
    if (!replaces_extreme(is_min, value, held_value(words[0], words[1], text))) return;
    hold(value, words[0], words[1], text, group, table);
}

// Of a column of numbers.
template <class Number>
void keep_extreme(bool is_min, std::uint64_t* words, Number value) {
    const auto held = std::bit_cast<Number>(words[1]);
    const bool replaces = words[0] == 0 || (is_min ? value < held : value > held);
    words[0] = 1;
    if (replaces) words[1] = value == 0 ? 0 : std::bit_cast<std::uint64_t>(value);  // -0.0 and 0.0 are one number
}

void update_positions(const PlannedAggregate& aggregate, const AggregateLayout& layout, const GroupedRows& rows,
                      GroupTable& table) {
    const bool is_first = aggregate.kind == Aggregate::first;
    for (std::size_t i = 0; i < rows.rows.size(); ++i) {
        std::uint64_t* w = rows.accumulators[i] + aggregate.word;
        const RowPosition position{rows.event_times_ms[i], rows.rank, rows.offsets[i]};
        if (!replaces_position(is_first, w, position)) continue;
        const Value value = input_value(aggregate.input, rows, i);
        if (value.type == ValueType::null) continue;
        if (aggregate.shape == Shape::position_number)
            hold_value(value, w[0], w[4]);
        else
            hold(value, w[0], w[4], text_of(layout, rows, i, aggregate.text, table), rows.groups[i], table);
        hold_position(position, w);
    }
}

void update_arguments(const PlannedAggregate& aggregate, const AggregateLayout& layout, const GroupedRows& rows,
                      GroupTable& table) {
    const bool is_max = aggregate.kind == Aggregate::arg_max;
    for (std::size_t i = 0; i < rows.rows.size(); ++i) {
        const Value by = input_value(aggregate.by, rows, i);
        if (by.type == ValueType::null) continue;
        std::uint64_t* w = rows.accumulators[i] + aggregate.word;
        const RowPosition position{rows.event_times_ms[i], rows.rank, rows.offsets[i]};
        std::string& by_text = text_of(layout, rows, i, aggregate.text + 1, table);
        if (!replaces_argument(is_max, aggregate.takes_latest, by, position, w, by_text)) continue;
        hold(input_value(aggregate.input, rows, i), w[0], w[4], text_of(layout, rows, i, aggregate.text, table),
             rows.groups[i], table);
        hold(by, w[position_words], w[position_words + 1], by_text, rows.groups[i], table);
        hold_position(position, w);
    }
}

// Of an exact sum, what is not near: rare.
void add_far_real(const PlannedAggregate& aggregate, const AggregateLayout& layout, const GroupedRows& rows,
                  std::size_t i, double value, GroupTable& table) {
    std::string& far = text_of(layout, rows, i, aggregate.text, table);
    const std::size_t size = far.size();
    store::add_far(far, value);
    if (far.size() != size) table.on_text_resize(rows.groups[i], size, far.size());
}

// Reading and writing a group's sum takes longer than adding to it, so the values of one group are added up first.
void update_decimal_sums(const PlannedAggregate& aggregate, const AggregateLayout& layout, const GroupedRows& rows,
                         GroupTable& table) {
    struct Subtotal {
        std::size_t row = SIZE_MAX;  // one of those that it has
        record::ExactNumber sum;
    };
    const auto write = [&](Subtotal& subtotal) {
        if (subtotal.row == SIZE_MAX) return;
        std::string& text = text_of(layout, rows, subtotal.row, aggregate.text, table);
        record::DecimalSum sum(text);
        sum.add(std::exchange(subtotal.sum, {}));
        const std::size_t before = text.size();
        text = sum.encode();
        if (text.size() != before) table.on_text_resize(rows.groups[subtotal.row], before, text.size());
    };
    std::vector<Subtotal> subtotals(std::bit_ceil(std::min<std::size_t>(rows.rows.size(), 256)));
    for (std::size_t i = 0; i < rows.rows.size(); ++i) {
        const Value value = input_value(aggregate.input, rows, i);
        if (value.type == ValueType::null) continue;
        ++rows.accumulators[i][aggregate.word];
        Subtotal& subtotal = subtotals[rows.groups[i] & (subtotals.size() - 1)];
        if (subtotal.row != SIZE_MAX && rows.accumulators[subtotal.row] != rows.accumulators[i]) write(subtotal);
        subtotal.row = i;
        if (const auto number = record::ExactNumber::of_held(value.text)) subtotal.sum = subtotal.sum + *number;
    }
    std::ranges::for_each(subtotals, write);
}

void update_hlls(const PlannedAggregate& aggregate, const AggregateLayout& layout, const GroupedRows& rows,
                 GroupTable& table) {
    const auto add = aggregate.kind == Aggregate::hll ? store::add_to_hll : store::merge_into_hll;
    PlannedInput input = aggregate.input;
    input.text_bytes_max = SIZE_MAX;  // its text is in no row
    for (std::size_t i = 0; i < rows.rows.size(); ++i) {
        std::string& sketch = text_of(layout, rows, i, aggregate.text, table);
        const std::size_t before = sketch.size();
        add(input_value(input, rows, i), sketch);
        if (sketch.size() != before) table.on_text_resize(rows.groups[i], before, sketch.size());
    }
}

// Sketches have one text; spreads and percentiles have two.
void update_numbers(const PlannedAggregate& aggregate, const AggregateLayout& layout, const GroupedRows& rows,
                    GroupTable& table) {
    for (std::size_t i = 0; i < rows.rows.size(); ++i) {
        const Value value = input_value(aggregate.input, rows, i);
        if (value.type == ValueType::null) continue;
        std::string* texts = &text_of(layout, rows, i, aggregate.text, table);
        const bool is_sketch = aggregate.shape == Shape::sketch;
        const auto bytes = [texts, is_sketch] { return texts[0].size() + (is_sketch ? 0 : texts[1].size()); };
        const std::size_t before = bytes();
        std::uint64_t* words = rows.accumulators[i] + aggregate.word;
        const double real = value.type == ValueType::integer ? static_cast<double>(value.integer) : value.real;
        if (is_sketch) add_to_sketch(real, words, texts[0]);
        if (aggregate.shape == Shape::percentiles) add_to_percentiles(value, words, texts);
        if (aggregate.shape == Shape::spread) add_to_spread(real, words, texts);
        if (const std::size_t after = bytes(); after != before) table.on_text_resize(rows.groups[i], before, after);
    }
}

}  // namespace

void update_aggregates(const AggregateLayout& layout, const GroupedRows& rows, GroupTable& table) {
    const std::size_t count = rows.rows.size();
    const auto& columns = rows.batch->columns;
    const std::size_t stride = rows.evaluated == nullptr ? 0 : rows.evaluated->expressions;
    for (const PlannedAggregate& aggregate : layout.aggregates) {
        const std::uint32_t word = aggregate.word;
        const bool is_min = aggregate.kind == Aggregate::min;
        const auto words = [&](std::size_t i) { return rows.accumulators[i] + word; };
        const auto value = [&](std::size_t i) -> const Value& {
            return rows.evaluated->values[i * stride + static_cast<std::size_t>(aggregate.input.expression)];
        };
        // Calls add(i, the bits of its number) for each row whose column is not NULL.
        const auto each_number = [&](const auto& add) {
            const std::uint8_t* present = columns[aggregate.input.column].present.data();
            const std::int64_t* number = columns[aggregate.input.column].number.data();
            for (std::size_t i = 0; i < count; ++i)
                if (const std::uint32_t row = rows.rows[i]; present[row] != 0) add(i, number[row]);
        };
        // The sum of an expression. on_real(i, v) adds a REAL to it.
        const auto sum_values = [&](const auto& on_real) {
            for (std::size_t i = 0; i < count; ++i) {
                const Value& v = value(i);
                if (v.type == ValueType::integer) {
                    ++words(i)[0];
                    add128(words(i) + 2, v.integer);
                } else if (v.type == ValueType::real) {
                    ++words(i)[0];
                    ++words(i)[1];
                    on_real(i, v.real);
                }
            }
        };
        // One loop an aggregate: the branch on the shape is taken once, and the loop's body is a few instructions.
        switch (aggregate.shape) {
            case Shape::count_rows:
                for (std::size_t i = 0; i < count; ++i)
                    ++*words(i);
                break;
            case Shape::count_column: {
                const std::uint8_t* present = columns[aggregate.input.column].present.data();
                for (std::size_t i = 0; i < count; ++i)
                    *words(i) += present[rows.rows[i]] != 0 ? 1 : 0;
                break;
            }
            case Shape::count_value:
                for (std::size_t i = 0; i < count; ++i)
                    *words(i) += value(i).type != ValueType::null ? 1 : 0;
                break;
            case Shape::sum_whole:
                each_number([&](std::size_t i, std::int64_t whole) {
                    ++words(i)[0];
                    add128(words(i) + 1, whole);
                });
                break;
            case Shape::sum_real:
                each_number([&](std::size_t i, std::int64_t bits) {
                    ++words(i)[0];
                    add_real(words(i)[1 + rows.partition], std::bit_cast<double>(bits));
                });
                break;
            case Shape::sum_value:
                sum_values([&](std::size_t i, double v) { add_real(words(i)[4 + rows.partition], v); });
                break;
            case Shape::exact_real:
                each_number([&](std::size_t i, std::int64_t bits) {
                    ++words(i)[0];
                    const double v = std::bit_cast<double>(bits);
                    if (!store::add_near(words(i) + 1, v)) add_far_real(aggregate, layout, rows, i, v, table);
                });
                break;
            case Shape::exact_value:
                sum_values([&](std::size_t i, double v) {
                    if (!store::add_near(words(i) + 4, v)) add_far_real(aggregate, layout, rows, i, v, table);
                });
                break;
            case Shape::sum_decimal:
                update_decimal_sums(aggregate, layout, rows, table);
                break;
            case Shape::extreme_whole:
                each_number([&](std::size_t i, std::int64_t whole) { keep_extreme(is_min, words(i), whole); });
                break;
            case Shape::extreme_real:
                each_number([&](std::size_t i, std::int64_t bits) {
                    keep_extreme(is_min, words(i), std::bit_cast<double>(bits));
                });
                break;
            case Shape::extreme_value:
                for (std::size_t i = 0; i < count; ++i) {
                    std::string& text = text_of(layout, rows, i, aggregate.text, table);
                    update_extreme(is_min, words(i), text, input_value(aggregate.input, rows, i), rows.groups[i],
                                   table);
                }
                break;
            case Shape::distinct:
                break;
            case Shape::position_number:
            case Shape::position_value:
                update_positions(aggregate, layout, rows, table);
                break;
            case Shape::argument:
                update_arguments(aggregate, layout, rows, table);
                break;
            case Shape::hll:
                update_hlls(aggregate, layout, rows, table);
                break;
            case Shape::sketch:
            case Shape::spread:
            case Shape::percentiles:
                if (!aggregate.is_shared) update_numbers(aggregate, layout, rows, table);
                break;
        }
    }
}

}  // namespace weir::stream::detail
