// Bytes as text, the ways that URLs and signatures need: percent-encoding (RFC 3986), base64 and hex (RFC 4648).
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace weir::connection {

// Letters, digits, - . _ ~ and the characters of `kept` stay as they are.
std::string percent_encoded(std::string_view bytes, std::string_view kept = {});
std::string percent_decoded(std::string_view text);  // a % without two hex digits stays

std::string to_base64(std::string_view bytes);
std::optional<std::string> from_base64(std::string_view text);

std::string to_hex(std::string_view bytes);  // lower case
std::optional<std::string> from_hex(std::string_view text);

}  // namespace weir::connection
