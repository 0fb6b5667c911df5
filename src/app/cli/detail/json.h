// nlohmann/json behind a depth limit: its parser and destructor recurse, so deep nesting from a peer would end the
// process. Private to the room: keeps the library out of the headers that others include.
#pragma once

#include "base/json.h"
#include "base/result.h"
#include "cli/client/rows.h"
#include "record/json.h"

#include <cstdint>
#include <string>
#include <string_view>

namespace weir::cli {

using Json = OrderedJson;

// Errors: invalid_argument (not JSON, or deeper than limits::json_depth_max).
inline Result<Json> parse_json(std::string_view text) {
    if (!record::is_shallow_json(text)) return Error{Errc::invalid_argument, "JSON is nested too deep"};
    Json value = json_or_discarded<Json>(text);
    if (value.is_discarded()) return Error{Errc::invalid_argument, "not JSON"};
    return value;
}

inline Json parse_or_null(std::string_view text) {
    return record::is_shallow_json(text) ? weir::json_or_null<Json>(text) : Json();
}

Cell cell_of(const Json& value);  // in rows.cc

inline std::string to_text(const Json& value, int indent = -1) {
    return json_text(value, indent);
}

// A member, or null where the value is no object or has none.
inline const Json& member(const Json& value, const char* name) {
    static const Json absent;
    if (!value.is_object()) return absent;
    const auto found = value.find(name);
    return found == value.end() ? absent : *found;
}

inline std::int64_t integer_of(const Json& value, std::int64_t otherwise = 0) {
    return value.is_number_integer() ? value.get<std::int64_t>() : otherwise;
}

inline std::string string_of(const Json& value) {
    return value.is_string() ? value.get<std::string>() : std::string();
}

}  // namespace weir::cli
