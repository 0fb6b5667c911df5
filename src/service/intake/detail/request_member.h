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
#include <string>
#include <string_view>

namespace weir::intake {

// Returns those members of the JSON object `fields` that a column reads, as an object. "": no column reads one.
std::string wanted_request_fields(const record::Schema& schema, std::string_view fields);

struct StampedBody {
    std::string bytes;  // with JsonDecoder::padding_bytes of capacity after its end
    std::size_t events = 0;
};
// Gives each event of `body` the member. What is not a JSON object stays as it is. `fields` "": events get none.
// Errors: too_large.
Result<StampedBody> with_request_member(record::BodyShape shape, std::string_view body, std::string_view fields,
                                        std::size_t bytes_max);

}  // namespace weir::intake
