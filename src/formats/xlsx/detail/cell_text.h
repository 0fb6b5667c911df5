// What the value of a cell says, as text. Private to xlsx/. Pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace weir::xlsx::detail {

// What a cell's number format makes of its number.
struct NumberStyle {
    enum class Kind : std::uint8_t { number, date, clock, duration } kind = Kind::number;
    std::size_t padded_digits = 0;  // of a format such as 00000, which postal codes have
};
NumberStyle built_in_style(std::int64_t id);
NumberStyle style_of_code(std::string_view code);

// Returns "12.5", "2026-03-05", "2026-03-05 08:15:00" or "08:15:00". Text that is no number is returned as it is.
std::string number_text(std::string_view value, NumberStyle style, bool counts_from_1904);

// Replaces the escapes with which Excel writes control characters, such as _x000D_.
std::string without_escapes(std::string_view text);

}  // namespace weir::xlsx::detail
