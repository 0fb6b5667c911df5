// Writes JSON by appending to a string, without a DOM. Pure functions; any thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace weir {

// `text` as it is, but for what is not UTF-8: that becomes U+FFFD, one a bad byte.
void append_utf8(std::string& out, std::string_view text);
enum class JsonStyle : std::uint8_t {
    answer,  // always valid UTF-8, as by append_utf8(); a line feed is \n
    stored,  // bytes that are not UTF-8 stay; a line feed is \u000a. Logs and checksums depend on these bytes
};
// `text` in quotes, with control bytes escaped.
void append_json_string(std::string& out, std::string_view text, JsonStyle style = JsonStyle::answer);
// What stands between those quotes.
void append_json_text(std::string& out, std::string_view text, JsonStyle style = JsonStyle::answer);
// Shortest text that reads back as the same double, with a '.' or an exponent so that it stays a REAL; infinities are
// 9.0e+999, which reads back as such, and NaN is null.
void append_json_real(std::string& out, double value);
// A comma, unless the object or list that `out` ends in has just begun.
void append_comma(std::string& out);
// Members of the object that `out` ends in, with the comma before them. Names are written as they are.
void append_name(std::string& out, std::string_view name);  // "name":, the value is for the caller to append
void append_member(std::string& out, std::string_view name, std::string_view text);
void append_member(std::string& out, std::string_view name, std::int64_t number);
void append_flag(std::string& out, std::string_view name, bool flag);

}  // namespace weir
