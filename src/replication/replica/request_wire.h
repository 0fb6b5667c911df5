// An ingest request on its way to the leader, and its outcome on the way back, as bytes. The events travel as they were
// decoded, without columns: the leader needs their places, ids and keys, and apply reads the rest from the log.
//
//   request: stream u64 | its name | definition version u32 | body | content type |
//            key: hi u64, lo u64 (0: none), body hi, lo u64 | texts of the keys |
//            count u32, {raw: offset u32, size u32 | index u32 | hi u64, lo u64 | partition i32 |
//                        key: offset u32, size u32 | event time i64} |
//            lines u32 | count u32, {index u32 | reason u8 | column i32 | message | raw: offset u32, size u32} |
//            dry run u8, and then for each event {first row u32} |
//            reader version u8 | CRC of the MASK that was applied u32 |
//            read at u64, flags u8: whole table, nothing was read | public u8 | mark | hold ms u16
//   outcome: code u8 (0: ok, else Errc + 1) | detail | accepted, duplicates, rejected u32 | flags u8 |
//            unreadable times, future times u32 | applied index u64 | answered at i64 |
//            count u32, {index u32 | reason u8 | message} | count u32, {duplicate} |
//            count u32, {partition i32 | base offset i64 | count u32} |
//            count u32, {kind u8 | index u32 | reason u8 | message | of log u8 | duplicate | of index u32}
//   duplicate: index u32 | partition i32 | offset i64
//
// The hi and lo of an event are its dedup id. In a table, lo is row_key_hash().
// Little-endian; texts have a u32 length in front.
#pragma once

#include "base/result.h"
#include "replica/ingest.h"

#include <functional>
#include <string>
#include <string_view>

namespace weir::replica {

std::string encode_request(const IngestRequest& request);
// Overwrites `hold_ms` in an encoded request, which must have been encoded with a `hold_ms` above 0.
void set_hold_ms(std::string& request, std::uint16_t hold_ms);
// `stream_named`: null where there is none. `done`, `relay` and the key's `answer` are the caller's to set.
// Errors: corrupt; not_found (the stream is not known here, or only by an older definition); recovering (the
// stream has another MASK by now).
using StreamNamed = std::function<record::StreamPtr(std::string_view, ObjectId)>;  // the id, if it was renamed
Result<IngestRequest> decode_request(std::string_view bytes, const StreamNamed& stream_named);

std::string encode_outcome(const IngestOutcome& outcome);
Result<IngestOutcome> decode_outcome(std::string_view bytes, ShardId shard);  // errors: corrupt

}  // namespace weir::replica
