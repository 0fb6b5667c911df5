// Decodes events for a caller that has a thread of its own, and hands them to the shard itself. Any thread.
#pragma once

#include "intake/intake.h"

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace weir::intake {

// `lines` is NDJSON. Nothing: it has no event. Errors: those of a Receipt about the body or the stream.
Result<std::optional<replica::IngestRequest>> decode_lines(const Parts& parts, const record::StreamPtr& stream,
                                                           std::string lines, bool is_dry_run = false);
// Returns decode_lines() for dry runs, with a decoder that stays. That saves compiling a stream's columns and CHECKs
// for each call. Owner: one thread at a time.
std::function<Result<std::optional<replica::IngestRequest>>(const record::StreamPtr&, std::string lines)> keep_decoder(
    const Parts& parts);
// `batch` has Kafka records that a source has copied. Unlike a producer, it cannot correct them. So max.message.bytes
// does not apply, and a time that is too far ahead counts as it does over HTTP.
Result<std::optional<replica::IngestRequest>> decode_copied_batch(const Parts& parts, const record::StreamPtr& stream,
                                                                  std::int32_t partition, std::string batch);

// Returns the JSON object `event` as a stream with `schema` stores it. Errors: too_large.
Result<std::string> masked_event(const record::Schema& schema, std::uint64_t secret, std::string_view event);

// For INSERT: stores NDJSON, or a batch of another stream's records, and blocks until that is committed. `partitions`
// has the partition that each record had there, and is empty for NDJSON. Only the leader takes a batch. A dry run of
// NDJSON stores nothing. The outcome has counts, errors, duplicates, a status and an index.
// If an event is rejected, none is stored and none becomes a dead letter. The status is then invalid_argument, and
// `errors` has that event. A dry run only counts it.
replica::IngestOutcome insert(const Parts& parts, const record::StreamPtr& stream, std::string body,
                              std::span<const PartitionNo> partitions, bool is_dry_run);
// The same for NDJSON with replica::IngestRequest::rows_read.
replica::IngestOutcome replace_rows(const Parts& parts, const record::StreamPtr& table, std::string lines,
                                    replica::RowsRead read);
// The same for a batch of the events that an undo appends. For a day, a batch with the same number and bytes is only
// counted, so an interrupted undo can begin again. Rejected events become dead letters.
replica::IngestOutcome append_once(const Parts& parts, const record::StreamPtr& stream, std::string batch,
                                   std::span<const PartitionNo> partitions, std::int64_t number);

}  // namespace weir::intake
