#include "base/json_text.h"

#include "base/encodings.h"
#include "base/number_text.h"
#include "base/utf8.h"

#include <algorithm>
#include <cmath>
#include <cstddef>

namespace weir {
namespace {

constexpr std::string_view replacement_character = "\xEF\xBF\xBD";  // U+FFFD

}  // namespace

void append_utf8(std::string& out, std::string_view text) {
    while (!text.empty()) {
        const std::size_t length = utf8_length(text.data(), text.size());
        out += length > 0 ? text.substr(0, length) : replacement_character;
        text.remove_prefix(std::max<std::size_t>(length, 1));
    }
}

void append_json_string(std::string& out, std::string_view text, JsonStyle style) {
    out += '"';
    append_json_text(out, text, style);
    out += '"';
}

void append_json_text(std::string& out, std::string_view text, JsonStyle style) {
    const bool is_stored = style == JsonStyle::stored;
    std::size_t from = 0;
    for (std::size_t at = 0; at < text.size();) {
        const auto c = static_cast<unsigned char>(text[at]);
        if (c >= 0x20 && (c < 0x80 || is_stored) && c != '"' && c != '\\') [[likely]] {
            ++at;
            continue;
        }
        if (const std::size_t length = c < 0x80 ? 0 : utf8_length(text.data() + at, text.size() - at); length > 0) {
            at += length;
            continue;
        }
        out += text.substr(from, at - from);
        if (c >= 0x80) {
            out += replacement_character;
        } else if (c >= 0x20) {
            out += '\\';
            out += text[at];
        } else if (!is_stored && (c == '\n' || c == '\r' || c == '\t')) {
            out += c == '\n' ? "\\n" : c == '\r' ? "\\r" : "\\t";
        } else {
            out += "\\u00";
            append_hex(out, text.substr(at, 1));
        }
        from = ++at;
    }
    out += text.substr(from);
}

void append_json_real(std::string& out, double value) {
    if (!std::isfinite(value)) {
        // What SQLite writes for a number beyond all others, and what every reader takes for one.
        out += std::isnan(value) ? "null" : value > 0 ? "9.0e+999" : "-9.0e+999";
        return;
    }
    append_real(out, value);
}

void append_comma(std::string& out) {
    if (!out.ends_with('{') && !out.ends_with('[')) out += ',';
}

void append_name(std::string& out, std::string_view name) {
    append_comma(out);
    out += '"';
    out += name;
    out += "\":";
}

void append_member(std::string& out, std::string_view name, std::string_view text) {
    append_name(out, name);
    append_json_string(out, text);
}

void append_member(std::string& out, std::string_view name, std::int64_t number) {
    append_name(out, name);
    append_integer(out, number);
}

void append_flag(std::string& out, std::string_view name, bool flag) {
    append_name(out, name);
    out += flag ? "true" : "false";
}

void JsonMember::append_to(std::string& out) const {
    if (kind_ == Kind::text) append_member(out, name_, text_);
    if (kind_ == Kind::integer) append_member(out, name_, number_);
    if (kind_ == Kind::flag) append_flag(out, name_, number_ != 0);
    if (kind_ != Kind::raw) return;
    append_name(out, name_);
    out += text_;
}

void append_members(std::string& out, std::initializer_list<JsonMember> members) {
    for (const JsonMember& member : members)
        member.append_to(out);
}

void append_object(std::string& out, std::initializer_list<JsonMember> members) {
    if (!out.empty() && !out.ends_with(':')) append_comma(out);
    out += '{';
    append_members(out, members);
    out += '}';
}

std::string json_object(std::initializer_list<JsonMember> members) {
    std::string out;
    append_object(out, members);
    return out;
}

}  // namespace weir
