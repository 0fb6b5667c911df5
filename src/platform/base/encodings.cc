#include "base/encodings.h"

#include "base/ascii.h"

#include <array>
#include <cstddef>
#include <cstdint>

namespace weir {
namespace {

constexpr std::string_view base64_alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

using Base64Values = std::array<std::int8_t, 256>;  // by character; -1: it is no digit

constexpr Base64Values base64_values(bool takes_url_alphabet) {
    Base64Values values{};
    values.fill(-1);
    for (std::size_t i = 0; i < base64_alphabet.size(); ++i)
        values[static_cast<unsigned char>(base64_alphabet[i])] = static_cast<std::int8_t>(i);
    if (takes_url_alphabet) {
        values['-'] = values['+'];
        values['_'] = values['/'];
    }
    return values;
}
constexpr Base64Values standard_digits = base64_values(false), all_digits = base64_values(true);

// Returns the value of the bits that are left over. nullopt: a character is no digit, and `out` is as it was.
std::optional<std::uint32_t> decode_base64(std::string& out, std::string_view digits, const Base64Values& values) {
    const std::size_t before = out.size();
    out.resize(before + digits.size() * 3 / 4);
    char* to = out.data() + before;
    std::uint32_t bits = 0;
    for (std::size_t i = 0; i < digits.size(); ++i) {
        const std::int8_t value = values[static_cast<unsigned char>(digits[i])];
        if (value < 0) {
            out.resize(before);
            return std::nullopt;
        }
        bits = bits << 6 | static_cast<std::uint32_t>(value);
        if (i % 4 != 0) *to++ = static_cast<char>(bits >> (6 - 2 * (i % 4)));
    }
    return bits & ((1U << (digits.size() * 6 % 8)) - 1);
}

}  // namespace

void append_hex(std::string& out, std::string_view bytes) {
    constexpr std::string_view digits = "0123456789abcdef";
    for (const char c : bytes) {
        out += digits[static_cast<unsigned char>(c) >> 4];
        out += digits[static_cast<unsigned char>(c) & 15];
    }
}

std::string to_hex(std::string_view bytes) {
    std::string out;
    append_hex(out, bytes);
    return out;
}

std::optional<std::string> from_hex(std::string_view text) {
    if (text.size() % 2 != 0) return std::nullopt;
    std::string out;
    for (std::size_t at = 0; at < text.size(); at += 2) {
        const int high = hex_value(text[at]), low = hex_value(text[at + 1]);
        if (high < 0 || low < 0) return std::nullopt;
        out += static_cast<char>(high << 4 | low);
    }
    return out;
}

void append_base64(std::string& out, std::string_view bytes) {
    constexpr const char* alphabet = base64_alphabet.data();
    std::size_t i = 0;
    auto byte = [&](std::size_t k) { return static_cast<std::uint32_t>(static_cast<unsigned char>(bytes[k])); };
    for (; i + 2 < bytes.size(); i += 3) {
        const std::uint32_t v = byte(i) << 16 | byte(i + 1) << 8 | byte(i + 2);
        const std::array<char, 4> four{alphabet[v >> 18], alphabet[v >> 12 & 63], alphabet[v >> 6 & 63],
                                       alphabet[v & 63]};
        out.append(four.data(), 4);
    }
    const std::size_t left = bytes.size() - i;
    if (left == 0) return;
    const std::uint32_t v = byte(i) << 16 | (left == 2 ? byte(i + 1) << 8 : 0u);
    out += alphabet[v >> 18];
    out += alphabet[v >> 12 & 63];
    out += left == 2 ? alphabet[v >> 6 & 63] : '=';
    out += '=';
}

std::string to_base64(std::string_view bytes) {
    std::string out;
    append_base64(out, bytes);
    return out;
}

std::optional<std::string> bytes_of_base64(std::string_view text) {
    if (text.size() % 4 == 0 && text.ends_with('=')) text.remove_suffix(text.ends_with("==") ? 2 : 1);
    std::string out;
    if (text.size() % 4 == 1 || decode_base64(out, text, all_digits) != 0U) return std::nullopt;
    return out;
}

bool append_from_base64(std::string& out, std::string_view digits) {
    return decode_base64(out, digits, standard_digits).has_value();
}

std::string percent_encoded(std::string_view bytes, std::string_view kept) {
    std::string out;
    for (const char c : bytes) {
        if (is_word_with({&c, 1}, "-._~") || kept.find(c) != std::string_view::npos)
            out += c;
        else
            out += '%' + upper_ascii(to_hex({&c, 1}));
    }
    return out;
}

std::string percent_decoded(std::string_view text) {
    std::string out;
    for (std::size_t at = 0; at < text.size(); at++) {
        const auto byte = text[at] == '%' && at + 2 < text.size() ? from_hex(text.substr(at + 1, 2)) : std::nullopt;
        out += byte ? byte->front() : text[at];
        if (byte) at += 2;
    }
    return out;
}

std::string in_sql_quotes(std::string_view text, char quote) {
    std::string out(1, quote);
    for (const char c : text) {
        out.push_back(c);
        if (c == quote) out.push_back(c);
    }
    return out + quote;
}

}  // namespace weir
