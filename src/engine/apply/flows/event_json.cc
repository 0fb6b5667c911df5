#include "apply/flows/event_json.h"

#include "record/json.h"
#include "record/json_string.h"
#include "record/json_syntax.h"
#include "record/time.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <string_view>

namespace weir::apply {
namespace {

void append_quoted_base64(std::string& out, std::string_view bytes) {
    constexpr std::string_view alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    out += '"';
    for (std::size_t at = 0; at < bytes.size(); at += 3) {
        const std::size_t count = std::min<std::size_t>(3, bytes.size() - at);
        std::uint32_t bits = 0;
        for (std::size_t i = 0; i < 3; ++i)
            bits = bits << 8 | (i < count ? static_cast<unsigned char>(bytes[at + i]) : 0u);
        for (std::size_t i = 0; i < 4; ++i)
            out += i <= count ? alphabet[bits >> (18 - 6 * i) & 63] : '=';
    }
    out += '"';
}

// As a member it is one level deeper, and the whole event must stay readable.
bool is_member_json(std::string_view text) {
    return record::is_json(text) &&
           (text.size() < 2 * limits::json_depth_max - 2 || record::is_shallow_json("[" + std::string(text) + "]"));
}

}  // namespace

void append_json_number(std::string& out, const store::Value& value) {
    std::array<char, 32> digits{};
    const bool is_real = value.type == store::ValueType::real;
    char* const end = is_real ? std::to_chars(digits.begin(), digits.end(), value.real).ptr
                              : std::to_chars(digits.begin(), digits.end(), value.integer).ptr;
    const std::string_view text(digits.data(), static_cast<std::size_t>(end - digits.data()));
    out += text;
    if (is_real && text.find_first_of(".e") == std::string_view::npos) out += ".0";
}

void append_json_value(std::string& out, const record::Column& column, const store::Value& value) {
    switch (value.type) {
        case store::ValueType::null:
            break;
        case store::ValueType::integer:
            if (column.type == record::ColumnType::boolean)
                out += value.integer != 0 ? "true" : "false";
            else if (column.type == record::ColumnType::timestamp)
                record::append_json_string(record::format_rfc3339(value.integer), out);
            else
                append_json_number(out, value);
            return;
        case store::ValueType::real:
            if (std::isfinite(value.real)) return append_json_number(out, value);
            break;
        case store::ValueType::text:
            if (!record::is_utf8(value.text)) break;
            if (column.type == record::ColumnType::json && !column.is_untyped && is_member_json(value.text))
                out += value.text;
            else
                record::append_json_string(value.text, out);
            return;
        case store::ValueType::blob:
            return append_quoted_base64(out, value.text);
    }
    out += "null";
}

}  // namespace weir::apply
