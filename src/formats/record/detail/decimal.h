// A JSON number by its digits, for what a double would round.
#pragma once

#include "base/ascii.h"

#include <cstdint>
#include <optional>
#include <string_view>

namespace weir::record::detail {

// How many digits stand in a row, from `at` on.
inline std::size_t digits_at(std::string_view text, std::size_t at = 0) {
    std::size_t end = at;
    while (end < text.size() && is_digit(text[end]))
        ++end;
    return end - at;
}

// Whether `c` stood at the front of `text`, which loses it.
inline bool take_char(std::string_view& text, char c) {
    if (!text.starts_with(c)) return false;
    text.remove_prefix(1);
    return true;
}

// Of at most nine digits.
int value_of_digits(std::string_view digits);

// Takes the digits of a fraction of a second off the front, and adds their whole milliseconds. False: there is none.
inline bool take_fraction_ms(std::string_view& text, std::int64_t& ms) {
    std::size_t count = 0;
    for (std::int64_t unit_ms = 100; count < text.size() && is_digit(text[count]); ++count, unit_ms /= 10)
        ms += (text[count] - '0') * unit_ms;
    text.remove_prefix(count);
    return count > 0;
}

// -12.50e1: the digits 12 and 50, whose point stands behind three of them.
class Decimal {
  public:
    // -?digits[.digits][e[+-]digits] and nothing behind it; leading zeros are taken. nullopt: something else.
    static std::optional<Decimal> parse(std::string_view text);

    bool is_negative() const { return is_negative_; }
    std::string_view whole_digits() const { return whole_; }  // before the point as it is written
    // The digit at `place`, counted from the first one written.
    int digit(std::int64_t place) const;
    std::int64_t point() const { return point_; }
    // What stands before the point, without the sign. nullopt: beyond 64 bits.
    std::optional<std::uint64_t> whole() const;
    // Whether nothing but zeros stands behind the point.
    bool is_whole() const;

  private:
    std::string_view whole_, fraction_;
    std::int64_t point_ = 0;
    bool is_negative_ = false;
};

// The integer that a number is, however it is written (7001.0, 7e3). nullopt: it has a fraction, or is not in int64.
std::optional<std::int64_t> whole_number(const Decimal& number);

}  // namespace weir::record::detail
