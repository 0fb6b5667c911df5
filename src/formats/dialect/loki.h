// Loki's push API. Each line becomes one event, with its labels and its structured metadata as members:
//
//   {"streams":[{"stream":{"app":"shop"},"values":[["1700000000000000000","paid",{"user":"7"}]]}]}
//   {"timestamp":"2023-...Z","message":"paid","app":"shop","user":"7","event_id":"..."}
//
// The id hashes the event and its place among equal events of the request. So a retry stores nothing twice, and a line
// that was written twice is kept twice.
#pragma once

#include "base/result.h"
#include "record/translated.h"

#include <cstddef>
#include <string_view>

namespace weir::dialect {

// `request` is decompressed. A `tenant` becomes the member _tenant, so equal lines of two tenants get different ids.
// A line or a Loki stream that cannot be read, or is not UTF-8, becomes a dead letter. If
// the list of streams cannot, the whole request does. Errors: too_large (more than `bytes_max` as JSON).
Result<record::Translated> read_loki_protobuf(std::string_view request, std::size_t bytes_max,
                                              std::string_view tenant = {});
Result<record::Translated> read_loki_json(std::string_view request, std::size_t bytes_max,
                                          std::string_view tenant = {});

}  // namespace weir::dialect
