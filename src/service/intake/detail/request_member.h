// The member `_request` of events from hooks and public keys. It has what the server knows about the HTTP request, as
// far as the stream's columns read it. It is part of the event's bytes, so MASK, DEDUP KEY, dead letters and mirrors
// treat it like any other member. A sender's own `_request` is removed, so it cannot be forged.
//
// Pure functions; any thread.
#pragma once

#include "base/result.h"
#include "record/json.h"
#include "record/schema.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace weir::intake {

// Returns those members of the JSON object `fields` that a column reads, as an object. "": no column reads one.
std::string wanted_request_fields(const record::Schema& schema, std::string_view fields);

// Which events of a hook's delivery get their position (record/identity.h).
enum class Positions : std::uint8_t { none, after_first, all };
// Any column that reads `_request` can become the DEDUP KEY later. The first event needs no position for that.
Positions wanted_positions(const record::Schema& schema);

struct StampedBody {
    std::string bytes;  // with JsonDecoder::padding_bytes of capacity after its end
    std::size_t events = 0;
};
// Gives each event of `body` the member. What is not a JSON object stays as it is. An empty member is left out.
// Errors: too_large.
Result<StampedBody> with_request_member(record::BodyShape shape, std::string_view body, std::string_view fields,
                                        Positions positions, std::size_t bytes_max);

// `events` were decoded from the stamped `body`. Returns a padded copy in which the events after an invalid one have
// a digest (record/identity.h), or "" if no event needs one.
std::string with_batch_digests(const record::Schema& schema, std::string_view body,
                               const record::DecodedEvents& events);

}  // namespace weir::intake
