#include "record/detail/decimal.h"

#include <algorithm>

namespace weir::record::detail {

int value_of_digits(std::string_view digits) {
    int value = 0;
    for (const char c : digits)
        value = value * 10 + (c - '0');
    return value;
}

std::optional<Decimal> Decimal::parse(std::string_view text) {
    constexpr std::size_t exponent_digits_max = 9;
    Decimal number;
    number.is_negative_ = take_char(text, '-');
    number.whole_ = text.substr(0, digits_at(text));
    if (number.whole_.empty()) return std::nullopt;
    text.remove_prefix(number.whole_.size());
    if (text.starts_with('.')) {
        number.fraction_ = text.substr(1, digits_at(text, 1));
        if (number.fraction_.empty()) return std::nullopt;
        text.remove_prefix(1 + number.fraction_.size());
    }
    number.point_ = static_cast<std::int64_t>(number.whole_.size());
    if (take_char(text, 'e') || take_char(text, 'E')) {
        const bool is_down = !take_char(text, '+') && take_char(text, '-');
        const std::size_t count = digits_at(text);
        if (count == 0 || count > exponent_digits_max) return std::nullopt;
        const std::int64_t exponent = value_of_digits(text.substr(0, count));
        number.point_ += is_down ? -exponent : exponent;
        text.remove_prefix(count);
    }
    if (!text.empty()) return std::nullopt;
    return number;
}

int Decimal::digit(std::int64_t place) const {
    if (place < 0) return 0;
    const auto i = static_cast<std::size_t>(place);
    if (i < whole_.size()) return whole_[i] - '0';
    return i - whole_.size() < fraction_.size() ? fraction_[i - whole_.size()] - '0' : 0;
}

std::optional<std::uint64_t> Decimal::whole() const {
    const auto written = static_cast<std::int64_t>(whole_.size() + fraction_.size());
    std::uint64_t value = 0;
    for (std::int64_t place = 0; place < point_; ++place) {
        if (place >= written && value == 0) return 0;  // 0e999999999
        if (__builtin_mul_overflow(value, std::uint64_t{10}, &value) ||
            __builtin_add_overflow(value, static_cast<std::uint64_t>(digit(place)), &value))
            return std::nullopt;
    }
    return value;
}

bool Decimal::is_whole() const {
    const auto written = static_cast<std::int64_t>(whole_.size() + fraction_.size());
    for (std::int64_t place = std::max<std::int64_t>(point_, 0); place < written; ++place)
        if (digit(place) != 0) return false;
    return true;
}

std::optional<std::int64_t> whole_number(const Decimal& number) {
    const std::optional<std::uint64_t> size = number.whole();
    const std::uint64_t greatest = static_cast<std::uint64_t>(INT64_MAX) + (number.is_negative() ? 1 : 0);
    if (!size || *size > greatest || !number.is_whole()) return std::nullopt;
    return static_cast<std::int64_t>(number.is_negative() ? 0 - *size : *size);
}

}  // namespace weir::record::detail
