// Writes JSON by appending to a string, without a DOM. Pure functions; any thread.
#pragma once

#include <concepts>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <type_traits>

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

// A member of an object: its name, and text, an integer, a bool, or JSON that is written already. All is borrowed.
struct RawJson {
    std::string_view text;
};
class JsonMember {
  public:
    JsonMember(std::string_view name, std::string_view text) : name_(name), text_(text) {}
    JsonMember(std::string_view name, RawJson json) : name_(name), text_(json.text), kind_(Kind::raw) {}
    template <std::integral Integer>
    JsonMember(std::string_view name, Integer number)
        : name_(name),
          number_(static_cast<std::int64_t>(number)),
          kind_(std::is_same_v<Integer, bool> ? Kind::flag : Kind::integer) {}
    // It is left out unless `is_present`. Its value is computed all the same.
    JsonMember only_if(bool is_present) && {
        if (!is_present) kind_ = Kind::absent;
        return *this;
    }
    void append_to(std::string& out) const;

  private:
    enum class Kind : std::uint8_t { text, raw, integer, flag, absent };
    std::string_view name_, text_;
    std::int64_t number_ = 0;
    Kind kind_ = Kind::text;
};
// append_members(out, {{"name", name}, {"events", 7}}): to the object that `out` ends in.
void append_members(std::string& out, std::initializer_list<JsonMember> members);
// A whole object, with a comma before it unless `out` is empty, or ends in a list that has just begun or in a name.
void append_object(std::string& out, std::initializer_list<JsonMember> members);
std::string json_object(std::initializer_list<JsonMember> members);

}  // namespace weir
