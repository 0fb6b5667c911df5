// The digits of a stream's DECIMAL and TIMESTAMP(6) columns. Their values are a double and milliseconds, so the events
// are read a second time, with these columns as JSON. Owner: the connector's thread.
#pragma once

#include "connect/worker/readers.h"
#include "record/columns.h"
#include "record/json.h"
#include "record/schema.h"

#include <cstddef>
#include <vector>

namespace weir::connect {

class ExactValues {
  public:
    explicit ExactValues(const record::Schema& schema);  // which outlives it

    void clear() { tokens_.reset(as_json_); }
    void add(const record::StoredEvent& event);
    // Replaces the cells of the rows that were added by text, as target::Column says.
    void finish(Rows& rows) const;

  private:
    const record::Schema& schema_;
    std::vector<std::size_t> columns_;  // of schema_, for each of as_json_
    record::Schema as_json_;
    record::JsonDecoder decoder_;
    record::ColumnBatch tokens_;
};

}  // namespace weir::connect
