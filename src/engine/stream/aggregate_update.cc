#include "store/exact_sum.h"
#include "stream/detail/aggregate.h"
#include "stream/detail/aggregate_value.h"
#include "stream/detail/percentiles.h"
#include "stream/detail/sketch.h"
#include "stream/detail/word_sum.h"
#include "stream/spread.h"

#include <bit>

namespace weir::stream::detail {

namespace {

using record::ColumnType;
using store::Value;
using store::ValueType;

// What the input is of row i.
Value input_value(const PlannedInput& input, const GroupedRows& rows, std::size_t i) {
    if (input.expression >= 0)
        return rows.evaluated->values[i * rows.evaluated->expressions + static_cast<std::size_t>(input.expression)];
    const record::ColumnData& column = rows.batch->columns[input.column];
    const std::uint32_t row = rows.rows[i];
    if (column.present[row] == 0) return Value::null();
    if (input.type == ColumnType::real) return Value::of(rows.batch->real(input.column, row));
    if (!record::is_sliced(input.type)) return Value::of(column.number[row]);
    // An accumulator only needs to tell text from blob; JSON compares as text.
    const std::string_view text = rows.batch->text(input.column, row);
    if (text.size() > input.text_bytes_max) return Value::null();
    return input.type == ColumnType::blob ? Value::of_blob(text) : Value::of(text);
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

void update_positions(const PlannedAggregate& aggregate, const AggregateLayout& layout, const GroupedRows& rows,
                      GroupTable& table) {
    const bool is_first = aggregate.kind == Aggregate::first;
    for (std::size_t i = 0; i < rows.rows.size(); ++i) {
        std::uint64_t* w = rows.accumulators[i] + aggregate.word;
        const RowPosition position{rows.event_times_ms[i], rows.partition, rows.offsets[i]};
        if (!replaces_position(is_first, w, position)) continue;
        const Value value = input_value(aggregate.input, rows, i);
        if (value.type == ValueType::null) continue;
        if (aggregate.shape == Shape::position_number) {
            hold_value(value, w[0], w[4]);
        } else {
            hold(value, w[0], w[4], text_of(layout, rows, i, aggregate.text, table), rows.groups[i], table);
        }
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
        const RowPosition position{rows.event_times_ms[i], rows.partition, rows.offsets[i]};
        std::string& by_text = text_of(layout, rows, i, aggregate.text + 1, table);
        if (!replaces_argument(is_max, by, position, w, by_text)) continue;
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

void update_sketches(const PlannedAggregate& aggregate, const AggregateLayout& layout, const GroupedRows& rows,
                     GroupTable& table) {
    for (std::size_t i = 0; i < rows.rows.size(); ++i) {
        const Value value = input_value(aggregate.input, rows, i);
        if (value.type == ValueType::null) continue;
        std::string& buckets = text_of(layout, rows, i, aggregate.text, table);
        const std::size_t size = buckets.size();
        add_to_sketch(value.type == ValueType::integer ? static_cast<double>(value.integer) : value.real,
                      rows.accumulators[i] + aggregate.word, buckets);
        if (buckets.size() != size) table.on_text_resize(rows.groups[i], size, buckets.size());
    }
}

// Spreads and percentiles, which both have two texts.
void update_numbers(const PlannedAggregate& aggregate, const AggregateLayout& layout, const GroupedRows& rows,
                    GroupTable& table) {
    for (std::size_t i = 0; i < rows.rows.size(); ++i) {
        const Value value = input_value(aggregate.input, rows, i);
        if (value.type == ValueType::null) continue;
        std::string* texts = &text_of(layout, rows, i, aggregate.text, table);
        const std::size_t before = texts[0].size() + texts[1].size();
        std::uint64_t* words = rows.accumulators[i] + aggregate.word;
        if (aggregate.shape == Shape::percentiles) {
            add_to_percentiles(value, words, texts);
        } else {
            add_to_spread(value.type == ValueType::integer ? static_cast<double>(value.integer) : value.real, words,
                          texts);
        }
        const std::size_t after = texts[0].size() + texts[1].size();
        if (after != before) table.on_text_resize(rows.groups[i], before, after);
    }
}

}  // namespace

void update_aggregates(const AggregateLayout& layout, const GroupedRows& rows, GroupTable& table) {
    const std::size_t count = rows.rows.size();
    const auto& columns = rows.batch->columns;
    const std::size_t stride = rows.evaluated == nullptr ? 0 : rows.evaluated->expressions;
    for (const PlannedAggregate& aggregate : layout.aggregates) {
        const std::uint32_t word = aggregate.word;
        const auto words = [&](std::size_t i) { return rows.accumulators[i] + word; };
        const auto value = [&](std::size_t i) -> const Value& {
            return rows.evaluated->values[i * stride + static_cast<std::size_t>(aggregate.input.expression)];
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
            case Shape::sum_whole: {
                const std::uint8_t* present = columns[aggregate.input.column].present.data();
                const std::int64_t* number = columns[aggregate.input.column].number.data();
                for (std::size_t i = 0; i < count; ++i) {
                    const std::uint32_t row = rows.rows[i];
                    if (present[row] == 0) continue;
                    ++words(i)[0];
                    add128(words(i) + 1, number[row]);
                }
                break;
            }
            case Shape::sum_real: {
                const std::uint8_t* present = columns[aggregate.input.column].present.data();
                for (std::size_t i = 0; i < count; ++i) {
                    const std::uint32_t row = rows.rows[i];
                    if (present[row] == 0) continue;
                    ++words(i)[0];
                    add_real(words(i)[1 + rows.partition], rows.batch->real(aggregate.input.column, row));
                }
                break;
            }
            case Shape::sum_value:
                for (std::size_t i = 0; i < count; ++i) {
                    const Value& v = value(i);
                    if (v.type == ValueType::integer) {
                        ++words(i)[0];
                        add128(words(i) + 2, v.integer);
                    } else if (v.type == ValueType::real) {
                        ++words(i)[0];
                        ++words(i)[1];
                        add_real(words(i)[4 + rows.partition], v.real);
                    }
                }
                break;
            case Shape::exact_real: {
                const std::uint8_t* present = columns[aggregate.input.column].present.data();
                for (std::size_t i = 0; i < count; ++i) {
                    const std::uint32_t row = rows.rows[i];
                    if (present[row] == 0) continue;
                    ++words(i)[0];
                    const double v = rows.batch->real(aggregate.input.column, row);
                    if (!store::add_near(words(i) + 1, v)) add_far_real(aggregate, layout, rows, i, v, table);
                }
                break;
            }
            case Shape::exact_value:
                for (std::size_t i = 0; i < count; ++i) {
                    const Value& v = value(i);
                    if (v.type == ValueType::integer) {
                        ++words(i)[0];
                        add128(words(i) + 2, v.integer);
                    } else if (v.type == ValueType::real) {
                        ++words(i)[0];
                        ++words(i)[1];
                        if (!store::add_near(words(i) + 4, v.real))
                            add_far_real(aggregate, layout, rows, i, v.real, table);
                    }
                }
                break;
            case Shape::extreme_whole:
            case Shape::extreme_real: {
                const std::uint8_t* present = columns[aggregate.input.column].present.data();
                const std::int64_t* number = columns[aggregate.input.column].number.data();
                const bool is_min = aggregate.kind == Aggregate::min;
                const bool is_whole_shape = aggregate.shape == Shape::extreme_whole;
                for (std::size_t i = 0; i < count; ++i) {
                    const std::uint32_t row = rows.rows[i];
                    if (present[row] == 0) continue;
                    std::uint64_t* w = words(i);
                    std::int64_t bits = number[row];
                    bool replaces = w[0] == 0;
                    if (is_whole_shape) {
                        const auto held = static_cast<std::int64_t>(w[1]);
                        replaces = replaces || (is_min ? bits < held : bits > held);
                    } else {
                        const double v = std::bit_cast<double>(bits);
                        const double held = std::bit_cast<double>(w[1]);
                        replaces = replaces || (is_min ? v < held : v > held);
                        if (v == 0) bits = 0;  // -0.0 and 0.0 are one number
                    }
                    w[0] = 1;
                    if (replaces) w[1] = static_cast<std::uint64_t>(bits);
                }
                break;
            }
            case Shape::extreme_value:
                for (std::size_t i = 0; i < count; ++i) {
                    std::string& text = text_of(layout, rows, i, aggregate.text, table);
                    update_extreme(aggregate.kind == Aggregate::min, words(i), text,
                                   input_value(aggregate.input, rows, i), rows.groups[i], table);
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
            case Shape::sketch:
                if (!aggregate.is_shared) update_sketches(aggregate, layout, rows, table);
                break;
            case Shape::spread:
            case Shape::percentiles:
                if (!aggregate.is_shared) update_numbers(aggregate, layout, rows, table);
                break;
        }
    }
}

}  // namespace weir::stream::detail
