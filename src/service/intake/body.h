// What can be said about a body of events without knowing its stream. Pure functions; any thread.
#pragma once

#include "base/result.h"
#include "record/json.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace weir::intake {

enum class Coding : std::uint8_t { identity, gzip, zstd, deflate };

// Decompresses a body; `coding` is not `identity`. Errors, worded for the sender: those of record/inflate.h.
Result<std::string> inflated(std::string_view body, Coding coding, std::size_t bytes_max);

// Whether a body begins with '{' or '[', after white space and a BOM.
bool looks_like_json(std::string_view body);
// The shape of a body that was sent without a type. Objects that follow one another, but not one a line, become an
// array in `body`: curl -d removes line ends.
record::BodyShape settle_shape(std::string& body);
// Only white space, or an empty array: no event, and no dead letter either.
bool is_empty_body(record::BodyShape shape, std::string_view body);
// Advice for a body that failed as one JSON text but may be valid NDJSON; empty if it does not look like that.
std::string_view json_hint(std::string_view body);

// By default, GitHub sends its JSON as a form with the single field `payload`. Any other form becomes a JSON object.
// A body that is no form stays as it is.
void unwrap_form(std::string_view content_type, std::string& body);

}  // namespace weir::intake
