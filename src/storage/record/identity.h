// What an event is recognised by when it comes again.
//
// A declared DEDUP KEY decides alone, and so do the source and id of a CloudEvent. The id of an undeclared stream's
// events is a guess: two may have the same one and differ. There the upper half of the fingerprint is of the id, which
// finds the events by it, and the lower half of the event's own bytes.
#pragma once

#include "record/fingerprint.h"
#include "record/schema.h"

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace weir::record {

// Whether the events' own bytes count.
bool guesses_id(const Schema& schema);
// Whether the typed bytes of so many columns are a key: empty texts alone are none.
bool is_key(std::string_view typed_key_bytes, std::size_t columns);

Fingerprint event_fingerprint(const FingerprintKey& key, const Schema& schema, std::string_view typed_key_bytes,
                              std::string_view event);
// The lower half where the bytes count.
std::uint64_t content_hash(const FingerprintKey& key, std::string_view event);
// What finds all events with this key: lo = 0 stands for any bytes where those count.
Fingerprint look_up_fingerprint(const FingerprintKey& key, const Schema& schema, std::string_view typed_key_bytes);

}  // namespace weir::record
