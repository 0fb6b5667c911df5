// Bytes as text: hex and base64 (RFC 4648), percent-encoding (RFC 3986), and SQL's quotes.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace weir {

void append_hex(std::string& out, std::string_view bytes);  // lower case
std::string to_hex(std::string_view bytes);
std::optional<std::string> from_hex(std::string_view text);  // either case

void append_base64(std::string& out, std::string_view bytes);  // the standard alphabet, with padding
std::string to_base64(std::string_view bytes);
std::optional<std::string> bytes_of_base64(std::string_view text);  // either alphabet, with or without padding
// Only the standard alphabet, and `digits` has no padding. Bits that are left over are ignored. False: a character is
// no digit, and `out` is as it was.
bool append_from_base64(std::string& out, std::string_view digits);

// Letters, digits, - . _ ~ and the characters of `kept` stay as they are.
std::string percent_encoded(std::string_view bytes, std::string_view kept = {});
std::string percent_decoded(std::string_view text);  // a % without two hex digits stays

// Between two `quote`s, and with those inside doubled: '"' for a name, '\'' for a string.
std::string in_sql_quotes(std::string_view text, char quote);

}  // namespace weir
