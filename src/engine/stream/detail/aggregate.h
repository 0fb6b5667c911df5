// Aggregates over groups: where their accumulators lie, how rows change them, what they read as, how they are stored.
// Private to stream/.
//
// Every accumulator commutes, so that the order in which partitions meet does not show: integers add in 128 bits, REALs
// without rounding (store/exact_sum.h), or in older views in a word a partition, merged in partition order when read.
// min and max of equal numbers prefer the integer, first and last go by (event time, rank, offset), which no two
// records share, and distinct values are a set (distinct.h), of which the accumulator is the size. NULLs count for
// count(*) alone.
//
//   count            n
//   count(DISTINCT)  n
//   sum, avg of a column of integers        n | sum low | sum high
//   sum, avg of a REAL column               n | near part of the exact sum, and its far part as a text
//   sum, avg of an expression               n | reals among them | sum low | sum high | near part, and far part
//     the same without exact_sums           a double for each partition in the place of the exact sum
//   sum of DECIMALs                         n, and the sum as a text (record/exact_number.h)
//   min, max of a column of numbers         n | value
//   min, max of anything else               type + 1 | number, and a text
//   first, last                             type + 1 | event time | rank | offset | number, and a text unless of a
//                                           column of numbers
//   arg_max, arg_min                        type + 1 | event time | rank | offset | number | type + 1 of y |
//                                           number of y, and two texts
//   approx_quantile                         those of a sketch (sketch.h), one for all quantiles of an x
//   percentile_cont, percentile_disc        those of sketch.h, one for all percentiles of an x
//   var_samp, stddev_samp ...              those of spread.h
//   hll, hll_merge                          no words, and the sketch as a text (store/hll.h)
#pragma once

#include "base/result.h"
#include "record/columns.h"
#include "record/schema.h"
#include "store/expression.h"
#include "store/value.h"
#include "stream/aggregation.h"
#include "stream/detail/group_table.h"

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::stream::detail {

// Numbers stand in stored state: new ones come last.
enum class Shape : std::uint8_t {
    count_rows,
    count_column,
    count_value,
    sum_whole,
    sum_real,
    sum_value,
    extreme_whole,
    extreme_real,
    extreme_value,
    distinct,
    position_number,
    position_value,
    argument,
    sketch,
    exact_real,
    exact_value,
    spread,
    percentiles,
    sum_decimal,
    hll,
};

// The size of one accumulator.
std::uint32_t words_of(Shape shape, std::uint32_t partitions);
std::uint32_t texts_of(Shape shape);

// What a key or an aggregate reads of a row.
struct PlannedInput {
    std::size_t column = 0;  // of the batch, where no expression is evaluated
    record::ColumnType type = record::ColumnType::text;
    int expression = -1;                    // of the evaluated ones; -1: reads `column`
    std::size_t text_bytes_max = SIZE_MAX;  // a longer value of a column is NULL
    bool mixes_numbers = false;             // see GroupTerm

    // Of an expression.
    const store::Value& result(const store::Evaluated& evaluated, std::size_t row) const {
        return evaluated.values[row * evaluated.expressions + static_cast<std::size_t>(expression)];
    }
};

// Equal values of SQL give equal bytes: 1 and 1.0 are one value.
store::Value one_of_equals(const store::Value& value);

// The caller numbers an expression. `reader` begins the error: invalid_argument (no such column).
Result<PlannedInput> plan_input(const record::Schema& schema, const Input& input, std::string_view reader);

struct PlannedAggregate {
    Aggregate kind = Aggregate::count_star;
    Shape shape = Shape::count_rows;
    PlannedInput input;
    PlannedInput by;            // y of arg_max and arg_min
    double quantile = 0;        // of approx_quantile and the percentiles
    bool takes_latest = false;  // as in AggregateTerm
    bool is_shared = false;     // its accumulator is an earlier one's, who keeps it
    std::uint32_t word = 0;     // first word of its accumulator
    std::uint32_t text = 0;     // its first text, where the shape has any
};

struct AggregateLayout {
    std::vector<PlannedAggregate> aggregates;
    std::uint32_t words = 0;
    std::uint32_t texts = 0;
    std::uint32_t partitions = 1;
    bool exact_sums = false;     // of the plan
    bool has_positions = false;  // first, last, arg_max, arg_min: rows need their offsets and event times
};

// Expressions that the aggregates need are appended to `expressions`. Errors: invalid_argument (no such column).
Result<AggregateLayout> plan_aggregates(const record::Schema& schema, const AggregationPlan& plan,
                                        std::vector<std::string>& expressions);

// Rows of one batch and partition with the group that each falls in.
struct GroupedRows {
    const record::ColumnBatch* batch = nullptr;
    std::span<const std::uint32_t> rows;           // of the batch
    std::span<const std::uint32_t> groups;         // rows[i] falls in groups[i] of the table
    std::span<std::uint64_t* const> accumulators;  // words of groups[i]
    const store::Evaluated* evaluated = nullptr;   // row i of it belongs to rows[i], if there are expressions
    std::uint32_t partition = 0;
    std::int64_t rank = 0;                         // base/arrival_order.h
    std::span<const std::int64_t> event_times_ms;  // where the layout has positions
    std::span<const std::int64_t> offsets;         // likewise
    std::span<const std::uint8_t> second;          // 1: the row's texts are of the group's second set. Empty: none has
};

// All shapes but `distinct`. Cost: about 1 to 2 ns a row and aggregate for columns, 5 for expressions.
void update_aggregates(const AggregateLayout& layout, const GroupedRows& rows, GroupTable& table);

// One set of a group's accumulators.
struct Accumulators {
    const std::uint64_t* words = nullptr;
    const std::string* texts = nullptr;
};

// Appends what the aggregates read as. Text points into `from`.
void read_aggregates(const AggregateLayout& layout, Accumulators from, std::vector<store::Value>& values);

// What one set would be that had seen the rows of both.
struct MergedAccumulators {
    std::vector<std::uint64_t> words;
    std::vector<std::string> texts;

    Accumulators view() const { return {words.data(), texts.data()}; }
};
void merge_aggregates(const AggregateLayout& layout, Accumulators a, Accumulators b, MergedAccumulators& out);

// False: no rows of this layout could have made these.
bool is_sound(const AggregateLayout& layout, Accumulators accumulators);

constexpr std::uint32_t no_word = UINT32_MAX;

enum RowSets : std::uint64_t { first_has_rows = 1, second_has_rows = 2 };

// Where the parts of a group's state lie.
//
//   words   first set of accumulators | [second set] | [id] | [epoch] | [sets]
//   texts   first set | [second set]
//
// The second set is there where EMIT FINAL must tell apart what came in time: a row that comes after its own
// partition's watermark has passed the window's end, and before end + lateness, goes to the second set, so that the
// first one holds what every partition had accepted up to its own close, however the partitions were
// interleaved.
struct GroupLayout {
    AggregateLayout aggregates;
    bool has_second = false;
    std::uint32_t id_word = no_word;     // a number that no other group of the view has, for its distinct values
    std::uint32_t epoch_word = no_word;  // EVERY: in which it changed last
    std::uint32_t sets_word = no_word;   // RowSets
    std::uint32_t words = 0;
    std::uint32_t texts = 0;
};

GroupLayout plan_layout(const AggregationPlan& plan, AggregateLayout aggregates);

// A group's state, wherever it lies.
struct GroupState {
    std::string_view key;
    const std::uint64_t* words = nullptr;
    const std::string* texts = nullptr;

    Accumulators first() const { return {words, texts}; }
    Accumulators second(const GroupLayout& layout) const {
        return {words + layout.aggregates.words, texts + layout.aggregates.texts};
    }
};

inline GroupState group_state(GroupTable& table, std::uint32_t index) {
    const Group& group = table.group(index);
    return {group.key(), table.words(index), group.texts.get()};
}

}  // namespace weir::stream::detail
