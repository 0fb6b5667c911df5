// nlohmann/json, for documents off the data path. A room that includes this names `json` in its LIBS. It is slow to
// compile: base/json_text.h and base/json_cursor.h are enough for most jobs.
#pragma once

#include <nlohmann/json.hpp>

#include <string>
#include <string_view>

namespace weir {

using Json = nlohmann::json;                 // members are sorted by name
using OrderedJson = nlohmann::ordered_json;  // members stay in their order

// Bytes that are not UTF-8 become U+FFFD.
template <typename Document = OrderedJson>
std::string json_text(const Document& json, int indent = -1) {
    return json.dump(indent, ' ', false, Document::error_handler_t::replace);
}

// null if `text` is not JSON. Documents are copied and printed by recursion: check the depth of a stranger's text
// first.
template <typename Document = OrderedJson>
Document json_or_null(std::string_view text) {
    Document json = Document::parse(text, nullptr, false);
    if (json.is_discarded()) json = nullptr;
    return json;
}

}  // namespace weir
