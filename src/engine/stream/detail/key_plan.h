// A group's key from a row of columns, and the key's values back. Private to stream/.
#pragma once

#include "base/result.h"
#include "record/columns.h"
#include "record/overflows.h"
#include "record/schema.h"
#include "store/expression.h"
#include "store/value.h"
#include "stream/aggregation.h"
#include "stream/detail/aggregate.h"
#include "stream/detail/group_key.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace weir::stream::detail {

// Appends row `row` of the batch, which is row `i` of `evaluated` (null where no part is an expression). Cost: 2 to 5
// ns.
inline void write_part(KeyWriter& writer, const PlannedInput& part, const record::ColumnBatch& batch, std::uint32_t row,
                       const store::Evaluated* evaluated, std::size_t i) {
    if (part.mixes_numbers) return writer.add_value(one_of_equals(part.result(*evaluated, i)));
    if (part.expression >= 0) return writer.add_value(part.result(*evaluated, i));
    const record::ColumnData& column = batch.columns[part.column];
    if (column.present[row] == 0) return writer.add_null();
    if (part.type == record::ColumnType::real) return writer.add_real(batch.real(part.column, row));
    if (!record::is_sliced(part.type)) return writer.add_whole(column.number[row]);
    if (column.slice[row].size > part.text_bytes_max) {
        record::count_overlong_text();
        return writer.add_null();
    }
    if (part.type != record::ColumnType::blob) return writer.add_text(batch.text(part.column, row));
    writer.add_value(store::Value::of_blob(batch.text(part.column, row)));
}

class KeyPlan {
  public:
    // Expressions that the keys need are appended to `expressions`. Errors: invalid_argument (no such column).
    static Result<KeyPlan> make(const record::Schema& schema, const AggregationPlan& plan,
                                std::vector<std::string>& expressions) {
        KeyPlan keys;
        keys.windows_ = plan.windows;
        for (const GroupTerm& key : plan.keys) {
            keys.kinds_.push_back(key.kind);
            if (key.kind != GroupTerm::Kind::input) continue;
            keys.parts_.push_back(TRY(plan_input(schema, key.input, "a key")));
            if (key.input.column >= 0) continue;
            keys.parts_.back().expression = static_cast<int>(expressions.size());
            keys.parts_.back().mixes_numbers = key.mixes_numbers;
            if (key.is_member) keys.members_.push_back(keys.parts_.size() - 1);
            expressions.push_back(key.input.sql);
        }
        return keys;
    }

    const std::vector<PlannedInput>& parts() const { return parts_; }
    const std::vector<std::size_t>& members() const { return members_; }  // of those, as key_spellings() takes them

    void limit_texts(std::size_t bytes_max) {
        for (PlannedInput& part : parts_)
            part.text_bytes_max = bytes_max;
    }

    // Appends the plan's keys, window bounds included, in its order. Text lives until the next call, or as `key` does.
    void read(std::string_view key, std::vector<store::Value>& row);

  private:
    std::vector<GroupTerm::Kind> kinds_;
    std::vector<PlannedInput> parts_;  // of the kinds that are inputs
    std::vector<std::size_t> members_;
    Windows windows_;
    std::vector<store::Value> values_;
    std::vector<std::string> texts_;
};

}  // namespace weir::stream::detail
