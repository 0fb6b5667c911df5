// What an event is recognised by when it comes again.
//
// A declared DEDUP KEY decides alone, and so do the source and id of a CloudEvent. The id of an undeclared stream's
// events is a guess, and so is a key with IF IDENTICAL: two events may have the same one and differ. There the upper
// half of the fingerprint is of the id, which finds the events by it, and the lower half of the event's own bytes.
//
// A key that reads only `$._request` is the same for all events of a hook's delivery. There the lower half also covers
// the position that the hook has written into the event. Position 0 counts as none.
//
// An invalid event leaves its position free, and a repetition that lacks events would move another one there. So the
// events behind an invalid one have a digest of their content, which counts instead, and admission looks up both ids.
#pragma once

#include "record/fingerprint.h"
#include "record/schema.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace weir::record {

inline constexpr std::string_view request_member = "_request", position_member = "batch_position",
                                  digest_member = "batch_digest";

// Whether the events' own bytes count.
bool guesses_id(const Schema& schema);
// Says whether the stream has a DEDUP KEY that reads only `$._request`.
bool has_request_key(const Schema& schema);
// Says whether events with the same key can be different events.
inline bool shares_keys(const Schema& schema) {
    return guesses_id(schema) || has_request_key(schema);
}
// Returns the bytes of `event` that tell it from others with the same key. Empty: the key decides alone.
std::string_view distinct_part(const Schema& schema, std::string_view event);
// Whether the typed bytes of so many columns are a key: empty texts alone are none.
bool is_key(std::string_view typed_key_bytes, std::size_t columns);

Fingerprint event_fingerprint(const FingerprintKey& key, const Schema& schema, std::string_view typed_key_bytes,
                              std::string_view event);
// Returns a JSON string that covers what the sender wrote of an event.
std::string batch_digest(const Schema& schema, std::string_view event);
// An event with a request key has one id by its position and one by its digest. Given one, this returns the other.
Fingerprint other_batch_id(const Schema& schema, Fingerprint id, std::string_view event);
// The lower half where the bytes count.
std::uint64_t content_hash(const FingerprintKey& key, std::string_view event);
// What finds all events with this key: lo = 0 stands for any distinct_part().
Fingerprint look_up_fingerprint(const FingerprintKey& key, const Schema& schema, std::string_view typed_key_bytes);

}  // namespace weir::record
