// A copy of a stream keeps each event's bytes, and its target reads them as new events. If the two streams read a
// column differently, the target could show other values than the SELECT. This finds such events.
//
// Columns are paired by name. A type, FORMAT or ZONE that the target declares is meant to apply, and is not compared.
// Two columns without a namesake are paired by position, and the target's one must get some value if the source's has.
#pragma once

#include "base/result.h"
#include "record/columns.h"
#include "record/json.h"
#include "record/stream.h"

#include <cstddef>
#include <string>
#include <vector>

namespace weir::statement {

class CopiedValues {
  public:
    // Both must outlive it.
    CopiedValues(const record::Stream& source, const record::Stream& target);

    bool may_change() const { return !pairs_.empty(); }
    // `event` has its place in the source, and needs no padding. Errors: conflict (a value would change).
    Status check(record::StoredEvent event);
    // After the last event. Errors: conflict (a column would get none of the values at its position).
    Status finish() const;

  private:
    struct Pair {
        std::size_t column = 0;  // of the source
        bool is_by_position = false;
        bool has_source_value = false, has_copied_value = false;  // in any event so far
    };
    Error refusal(const std::string& why) const;

    const record::Stream& source_;
    const record::Stream& target_;
    record::Schema as_copied_;  // the source's, in which the paired columns read as the target's do
    std::vector<Pair> pairs_;
    record::JsonDecoder source_decoder_, copy_decoder_;
    record::ColumnBatch batch_;
    std::string padded_;
};

}  // namespace weir::statement
