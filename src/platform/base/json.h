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
std::string json_text(const Document& json, int indent = -1, bool only_ascii = false) {
    return json.dump(indent, ' ', only_ascii, Document::error_handler_t::replace);
}

// The result is_discarded() if `text` is not JSON. Documents are copied and printed by recursion: check the depth of a
// stranger's text first.
template <typename Document = OrderedJson>
Document json_or_discarded(std::string_view text) {
    return Document::parse(text, nullptr, false);
}

// Like json_or_discarded(), but the result is null if `text` is not JSON.
template <typename Document = OrderedJson>
Document json_or_null(std::string_view text) {
    Document json = json_or_discarded<Document>(text);
    if (json.is_discarded()) json = nullptr;
    return json;
}

// The parser and the printer are compiled once, in json.cc. Rooms that catch the library's exceptions have it under
// another name, and compile their own.
#if !NLOHMANN_JSON_NAMESPACE_NO_VERSION
extern template std::string json_text(const Json&, int, bool);
extern template std::string json_text(const OrderedJson&, int, bool);
extern template Json json_or_discarded(std::string_view);
extern template OrderedJson json_or_discarded(std::string_view);
#endif

}  // namespace weir
