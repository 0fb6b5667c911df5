// Decimal numbers to and from text, for programs. base/text.h formats them for people.
#pragma once

#include <array>
#include <charconv>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>

namespace weir {

// nullopt unless all of `text` is a number that fits.
template <class Number>
std::optional<Number> number_from(std::string_view text) {
    Number value{};
    const std::from_chars_result read = std::from_chars(text.data(), text.data() + text.size(), value);
    if (read.ec != std::errc() || read.ptr != text.data() + text.size()) return std::nullopt;
    return value;
}

// The number that `text` begins with. 0 if there is none, or if it does not fit.
template <class Number>
Number leading_number(std::string_view text) {
    Number value{};
    std::from_chars(text.data(), text.data() + text.size(), value);
    return value;
}

inline void append_integer(std::string& out, std::int64_t value) {
    std::array<char, 24> text;
    out.append(text.data(), std::to_chars(text.data(), text.data() + text.size(), value).ptr);
}

// The shortest text that reads back as `value`, and not as an integer: 1.0, 1e+100, inf, nan.
inline void append_real(std::string& out, double value) {
    std::array<char, 32> text;
    const std::string_view shortest(text.data(), std::to_chars(text.data(), text.data() + text.size(), value).ptr);
    out += shortest;
    if (shortest.find_first_of(".en") == std::string_view::npos) out += ".0";
}

}  // namespace weir
