// JSON without exceptions.
#pragma once

#include <nlohmann/json.hpp>

#include <string>
#include <string_view>

namespace weir::alert {

using Json = nlohmann::ordered_json;

inline std::string json_text(const Json& json) {
    return json.dump(-1, ' ', false, Json::error_handler_t::replace);
}

// null if `text` is not JSON.
inline Json parse_json(std::string_view text) {
    Json json = Json::parse(text, nullptr, false);
    return json.is_discarded() ? Json() : json;
}

}  // namespace weir::alert
