// Numbers in text.
#pragma once

#include <charconv>
#include <optional>
#include <string_view>
#include <system_error>

namespace weir::dialect {

// nullopt unless all of `text` is a number that fits.
template <class Number>
std::optional<Number> number_of(std::string_view text) {
    Number value{};
    const std::from_chars_result read = std::from_chars(text.data(), text.data() + text.size(), value);
    if (read.ec != std::errc() || read.ptr != text.data() + text.size()) return std::nullopt;
    return value;
}

}  // namespace weir::dialect
