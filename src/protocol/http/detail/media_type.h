// What Content-Type and Content-Encoding say (RFC 9110, 8.3 and 8.4). Pure functions; any thread.
#pragma once

#include "intake/body.h"

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::http {

bool starts_with_text(std::string_view text, std::string_view prefix);  // ignores the case of ASCII letters

// Takes what stands before the first `separator` off `list`, and the separator too. Without one: all of it.
std::string_view take_item(std::string_view& list, char separator);

// Whether a list such as Accept's has an element of that name, and not with q=0. Wildcards are names as others.
bool is_accepted(std::string_view list, std::string_view name);

struct MediaType {
    std::string_view name;  // "Application/JSON", as sent; into the field. Empty: there is none
    std::string charset;    // of the parameter, without quotes; empty: there is none
    std::vector<std::pair<std::string, std::string>> parameters{};  // all of them, with their names in lower case
};
MediaType media_type_of(std::string_view field);

// Whether bytes of this charset can be taken as UTF-8: none is named, or one that is UTF-8 or a part of it.
bool is_utf8_charset(std::string_view charset);
// The type says JSON: */json or */*+json.
bool is_json_type(std::string_view name);
// The type says text: text/*, XML, forms, lines of JSON, scripts.
bool is_text_type(std::string_view name);

using intake::Coding;
constexpr std::string_view codings_taken = "gzip, zstd";
// The one coding of a field's list, where `identity` and empty elements count for nothing. nullopt: another coding, or
// two: nothing is inflated twice here.
std::optional<Coding> coding_of(std::string_view field);

}  // namespace weir::http
