// A copy of a stream keeps each event's bytes, and its target reads them as new events. The source may read its stored
// events by a column's earlier name or DEFAULT, so the copy could show other values. This finds such events.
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

    bool may_change() const { return !compared_.empty(); }
    // `event` has its place in the source, and needs no padding. Errors: conflict (a value would change).
    Status check(record::StoredEvent event);

  private:
    const record::Stream& source_;
    const record::Stream& target_;
    record::Schema as_copied_;  // the source's, in which the compared columns read as the target's do
    std::vector<std::size_t> compared_;
    record::JsonDecoder source_decoder_, copy_decoder_;
    record::ColumnBatch batch_;
    std::string padded_;
};

}  // namespace weir::statement
