// Where LOSSLESS is allowed, and how many events a statement about a sink gives up.
// The code that makes retention wait is in definitions/sink_holds.h.
#pragma once

#include "connect/connectors.h"
#include "connect/detail/model.h"
#include "store/reader.h"

#include <cstdint>
#include <string>
#include <vector>

namespace weir::connect {

// Errors: invalid_argument.
Status check_lossless_clauses(const Definition& sink, bool has_files);
// `stream` is null for a view. Errors: unsupported, so that a running sink stops.
Status check_lossless_stream(const Definition& sink, const record::Stream* stream);
std::vector<std::string> warnings_of_lossless_format(const Definition& sink);  // for its CREATE

// Counts the events that were removed although the sink had not written them, as by Kafka's DeleteRecords.
Result<std::int64_t> count_removed(store::Reader& reader, const Definition& sink, const Progress& progress);

// For a DROP without ACCEPT LOSS. Errors: conflict, while the sink holds expired events.
Status check_drop_loses_nothing(const Parts& parts, const Definition& sink);

// Returns a warning if `statement` lets events expire that the sink has not written. Call it before the change.
std::vector<std::string> warnings_of_given_up(const Parts& parts, const sql::ChangeConnector& statement,
                                              const Definition& sink);

}  // namespace weir::connect
