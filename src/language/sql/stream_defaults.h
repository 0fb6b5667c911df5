// What the clauses RETAIN, MAX, MIN, PARTITIONS and CLOCKS mean when a CREATE omits them.
//
// The parser gives an omitted clause the meaning that it has in the log, which never changes. Before a statement is
// logged or compared, one of these functions writes in the defaults of a new stream, or the values of the stored one.
#pragma once

#include "base/result.h"
#include "record/stream.h"
#include "sql/stream_statements.h"

#include <cstdint>
#include <optional>

namespace weir::sql {

// `setting_ms` is streams.retain, if that is set. It overrides each of these three defaults.
inline std::int64_t stream_retain_ms(std::optional<std::int64_t> setting_ms) {
    return setting_ms.value_or(record::retain_forever_ms);
}
// Of a topic that a Kafka client creates.
inline std::int64_t topic_retain_ms(std::optional<std::int64_t> setting_ms) {
    return setting_ms.value_or(record::week_ms);
}
// Of a stream that telemetry or a followed log creates, so that it cannot stop all ingest. -1: it gets no MIN.
inline std::int64_t telemetry_min_ms(std::optional<std::int64_t> setting_ms) {
    return setting_ms ? -1 : record::week_ms;
}

// For a name that is free. A table keeps its changes for a week, and the planner gives a derived stream the values of
// its source. Errors: invalid_argument, if its MIN does not go with the default RETAIN.
Status take_defaults(CreateStream& statement, std::optional<std::int64_t> setting_ms);
// For OR REPLACE and for plans. A stored MIN is dropped if it does not go with the other clauses.
void keep_stored_clauses(CreateStream& statement, const CreateStream& stored);
// Errors: invalid_argument, if MIN or DEDUP WITHIN is too long for RETAIN.
Status check_retention(const CreateStream& statement);

// For a MIN that the statement does not name: RETAIN now removes all that it would, or the stream is compacted.
void drop_needless_min(CreateStream& stream);

}  // namespace weir::sql
