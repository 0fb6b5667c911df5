// A row that a sink's target has refused, with all that is needed to write it again. Each is one catalog object of the
// kind sink_dead_letter, named cID.NUMBER, and never changes: a row that is refused again gets a new number.
//
//   text: base64 of   time i64 | error | origin | epoch | passed i64 | partition i32 | offset i64 | event time i64 |
//                     is_deleted u8 | key? | value? | json | headers | {name, type u8, integer i64, real u64, text}...
//   each text is a length u32 and its bytes; `?` is a u8 before it, 0 if it is absent
#pragma once

#include "base/result.h"
#include "connect/detail/model.h"
#include "definitions/catalog_kind.h"
#include "query/tables.h"

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::connect {

inline constexpr const char* dead_letter_kind = "sink_dead_letter";
// Of one sink, and twice as much for all sinks of a shard. Every node has them in memory.
inline constexpr std::size_t dead_letters_max = 5'000, dead_letter_bytes_max = 16 << 20;

struct DeadLetter {
    std::int64_t time_ms = 0;  // when it was refused
    std::string error;
    std::string origin, epoch;  // as in adapters::Sink
    std::int64_t passed = 0;    // the sink's position after the row
    // As in adapters::Row.
    std::int32_t partition = 0;
    std::int64_t offset = 0, event_time_ms = 0;
    bool is_deleted = false;
    std::optional<std::string> key, value;
    std::string json, headers;
    std::map<std::string, query::OwnedValue> values;  // by column
};
std::string encode_dead_letter(const DeadLetter& letter);
Result<DeadLetter> decode_dead_letter(std::string_view text);  // Errors: corrupt

struct StoredLetter {
    std::int64_t number = 0;  // rises within a sink
    std::string_view text;    // in the ObjectMap
};
std::int64_t number_of_letter(std::string_view object_name);
// Without those that were discarded; by number.
std::vector<StoredLetter> dead_letters_of(const apply::ObjectMap& objects, const Definition& sink);
// Errors: too_large, which says what to do.
Status check_room_for_letter(const apply::ObjectMap& objects, const Definition& sink);

}  // namespace weir::connect
