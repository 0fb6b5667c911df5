// The records of a body in another format, as NDJSON.
#pragma once

#include "record/json.h"

#include <cstddef>
#include <string>
#include <vector>

namespace weir::record {

struct Translated {
    // One line a record, then the original bytes of the records that could not be read. Their own lines are blank.
    // Has JsonDecoder::padding_bytes of capacity after its end.
    std::string text;
    std::size_t lines_bytes = 0;
    std::vector<Rejection> unreadable;  // in order; `raw` points into `text`
    std::string stream;                 // empty unless the body names it
    std::size_t waiting_bytes = 0;      // memory of the same body's records for other streams
};

}  // namespace weir::record
