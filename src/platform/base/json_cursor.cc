#include "base/json_cursor.h"

#include "base/utf8.h"

#include <charconv>
#include <cstdint>
#include <cstring>

namespace weir {
namespace {

// Takes "\uXXXX" from the front of `rest`.
std::optional<std::uint32_t> take_code_unit(std::string_view& rest) {
    std::uint32_t unit = 0;
    if (rest.size() < 6 || !rest.starts_with("\\u")) return std::nullopt;
    if (std::from_chars(rest.data() + 2, rest.data() + 6, unit, 16).ptr != rest.data() + 6) return std::nullopt;
    rest.remove_prefix(6);
    return unit;
}

// Whether one of these eight bytes is a quote or a backslash.
bool ends_plain_text(const char* at) {
    constexpr std::uint64_t ones = 0x0101010101010101;
    std::uint64_t word = 0;
    std::memcpy(&word, at, sizeof word);
    const std::uint64_t quotes = word ^ ones * '"', backslashes = word ^ ones * '\\';
    return ((((quotes - ones) & ~quotes) | ((backslashes - ones) & ~backslashes)) & ones * 0x80) != 0;
}

}  // namespace

std::size_t JsonCursor::closing_quote(std::size_t opening, bool& has_escapes) const {
    for (std::size_t at = opening + 1; at < json_.size(); at += 2) {
        while (at + 8 <= json_.size() && !ends_plain_text(json_.data() + at))
            at += 8;
        while (at < json_.size() && json_[at] != '"' && json_[at] != '\\')
            ++at;
        if (at < json_.size() && json_[at] == '"') return at;
        has_escapes = true;
    }
    return json_.npos;
}

bool JsonCursor::unescape(std::string_view inside) {
    constexpr std::string_view letters = "\"\\/bfnrt", meanings = "\"\\/\b\f\n\r\t";
    unescaped_.clear();
    for (std::size_t at = inside.find('\\'); at != inside.npos; at = inside.find('\\')) {
        unescaped_ += inside.substr(0, at);
        inside.remove_prefix(at);
        if (const std::size_t letter = letters.find(inside[1]); letter != letters.npos) {
            unescaped_ += meanings[letter];
            inside.remove_prefix(2);
            continue;
        }
        const auto unit = take_code_unit(inside);
        if (!unit) return false;
        std::string_view behind = inside;
        const std::uint32_t low = *unit >> 10 == 0x36 ? take_code_unit(behind).value_or(0) : 0;
        if (low >> 10 == 0x37) {
            append_code_point(unescaped_, 0x10000 + ((*unit & 0x3FF) << 10 | (low & 0x3FF)));
            inside = behind;
        } else {
            append_code_point(unescaped_, *unit >> 11 == 0x1B ? 0xFFFD : *unit);
        }
    }
    unescaped_ += inside;
    return true;
}

std::optional<std::string_view> JsonCursor::text() {
    if (peek() != '"') return std::nullopt;
    bool has_escapes = false;
    const std::size_t end = closing_quote(at_, has_escapes);
    if (end == json_.npos) return std::nullopt;
    const std::string_view inside = json_.substr(at_ + 1, end - at_ - 1);
    if (has_escapes && !unescape(inside)) return std::nullopt;
    at_ = end + 1;
    return has_escapes ? std::string_view(unescaped_) : inside;
}

std::optional<std::string_view> JsonCursor::name() {
    const auto found = text();
    return found && take(':') ? found : std::nullopt;
}

std::optional<std::string_view> JsonCursor::scalar() {
    const char first = peek();
    if (first == '"') return text();
    const std::string_view token = first == '{' || first == '[' ? std::string_view() : skip();
    return token.empty() ? std::nullopt : std::optional(token);
}

std::string_view JsonCursor::skip() {
    const char first = peek();
    const std::size_t begin = at_;
    if (first != '"' && first != '{' && first != '[') {
        while (at_ < json_.size() && json_[at_] > ' ' && json_[at_] != ',' && json_[at_] != '}' && json_[at_] != ']')
            ++at_;
        return json_.substr(begin, at_ - begin);
    }
    bool has_escapes = false;
    for (std::size_t at = begin, depth = 0; at < json_.size(); ++at) {
        const char c = json_[at];
        if (c == '"') at = closing_quote(at, has_escapes);
        if (at == json_.npos) break;
        if (c == '{' || c == '[') ++depth;
        if (c == '}' || c == ']') --depth;
        if (depth > 0) continue;
        at_ = at + 1;
        return json_.substr(begin, at_ - begin);
    }
    return {};
}

}  // namespace weir
