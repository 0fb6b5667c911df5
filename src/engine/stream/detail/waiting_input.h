// One stream whose events wait in an EventOperator: its watermarks, and which of its events are late.
// Private to stream/.
#pragma once

#include "base/limits.h"
#include "store/expression.h"
#include "stream/detail/aggregate_value.h"
#include "stream/detail/compiled_plan.h"
#include "stream/detail/picked_rows.h"
#include "stream/detail/view_meta.h"
#include "stream/detail/watermarks.h"
#include "stream/event_operator.h"
#include "stream/timeline.h"

#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace weir::stream::detail {

constexpr int offset_bits = 50;  // of a moment's tie
static_assert(limits::partitions_max <= 1 << (64 - offset_bits));

inline Moment moment_of(std::int64_t time_ms, PartitionNo partition, std::int64_t offset) {
    return {time_ms, static_cast<std::uint64_t>(partition) << offset_bits | static_cast<std::uint64_t>(offset)};
}
inline PartitionNo partition_of(Moment moment) {
    return static_cast<PartitionNo>(moment.tie >> offset_bits);
}
inline std::int64_t offset_of(Moment moment) {
    return static_cast<std::int64_t>(moment.tie & ((std::uint64_t{1} << offset_bits) - 1));
}

// `expression`: the place of the row's next one in `evaluated`. It moves on if the input is no column.
inline store::Value value_of(const Input& input, const record::Schema& schema, const record::ColumnBatch& batch,
                             std::uint32_t row, const store::Evaluated& evaluated, std::size_t& expression) {
    if (input.column < 0) return evaluated.values[expression++];
    const auto column = static_cast<std::size_t>(input.column);
    return column_value(batch, column, schema.columns[column].type, row);
}

// Those of the inputs that are no columns; null: all are. Errors: as Expression::compile().
inline Result<std::unique_ptr<store::Expression>> compile_inputs(const record::Schema& schema,
                                                                 const std::vector<Input>& inputs, int semantics) {
    std::vector<std::string> expressions;
    for (const Input& input : inputs)
        if (input.column < 0) expressions.push_back(input.sql);
    if (expressions.empty()) return std::unique_ptr<store::Expression>();
    return store::Expression::compile(schema, expressions, store::Use::again, {SIZE_MAX, evaluated_bytes_max},
                                      semantics);
}

struct WaitingInput : InputWatermarks {
    // `where`: null takes every event.
    WaitingInput(const record::Schema& schema, std::int64_t lateness_ms, std::unique_ptr<store::Expression> where)
        : marks(schema.partitions, schema.delay_ms),
          picked({.size = 1}, lateness_ms, std::move(where), {true, false}) {}

    void raise_watermark(PartitionNo partition, std::int64_t at_ms) override { marks.raise(partition, at_ms); }
    void set_delay(std::int64_t delay_ms) override { marks.set_delay(delay_ms); }
    std::int64_t watermark_ms(PartitionNo partition) const override { return marks.of(partition); }
    const std::vector<PartitionWatermark>& partitions() const override { return marks.all(); }
    std::int64_t least_watermark_ms() const override { return marks.least(); }

    Status pick(const PartitionRows& rows, JoinCounts& counts, std::vector<LateRow>& late) {
        ViewCounts counted;
        TRY(picked.pick(rows, marks, marks.at(rows.partition), counted, late));
        counts.seen += counted.seen;
        counts.filtered += counted.filtered;
        counts.late += counted.late;
        return {};
    }

    // Calls on_row(at, i) for each picked row `at`, which is then row i of `evaluated`. `expressions` may be null.
    Status for_each_picked(const PartitionRows& input, store::Expression* expressions, store::Evaluated& evaluated,
                           const auto& on_row) const {
        return evaluate_in_parts(expressions, *input.columns, picked.rows, 1024, evaluated, on_row);
    }

    std::string encode() const { return encode_meta({}, {{}, 0, {}, picked.closed_before_ms}, marks, false); }
    // False: not such bytes.
    bool decode(std::string_view bytes) {
        ViewMeta meta;
        if (!decode_meta(bytes, {}, false, meta, marks)) return false;
        picked.closed_before_ms = meta.closed_before_ms;
        return true;
    }

    Watermarks marks;
    PickedRows picked;  // with windows of 1 ms: what decides about lateness is that of sessions
};

}  // namespace weir::stream::detail
