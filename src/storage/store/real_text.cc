#include "store/detail/real_text.h"

#include "base/concat.h"

#include <array>
#include <charconv>
#include <cmath>
#include <cstddef>
#include <string_view>

namespace weir::store::detail {

namespace {

struct Decimal {
    std::string digits;  // without trailing zeros, but at least one
    int exponent = 0;    // of the first digit
};

// `value` is finite and above zero.
Decimal decimal_of(double value, std::size_t digits_max) {
    // Far more digits than are wanted, so that what decides the rounding is known: to_chars would round half to even.
    constexpr int precision = 40;
    std::array<char, 64> text;
    const auto written =
        std::to_chars(text.data(), text.data() + text.size(), value, std::chars_format::scientific, precision);
    const std::string_view all(text.data(), static_cast<std::size_t>(written.ptr - text.data()));
    const std::size_t e = all.find('e');
    Decimal out;
    out.digits = concat(std::string(1, all[0]), all.substr(2, e - 2));
    const std::size_t sign = all[e + 1] == '+' ? 2 : 1;  // from_chars takes no plus
    std::from_chars(all.data() + e + sign, all.data() + all.size(), out.exponent);
    const bool is_up = out.digits[digits_max] >= '5';
    out.digits.resize(digits_max);
    if (is_up) {
        while (!out.digits.empty() && out.digits.back() == '9')
            out.digits.pop_back();
        if (out.digits.empty()) {
            out.digits = "1";
            ++out.exponent;
        } else {
            ++out.digits.back();
        }
    }
    while (out.digits.size() > 1 && out.digits.back() == '0')
        out.digits.pop_back();
    return out;
}

std::string scientific(const Decimal& decimal) {
    const int size = std::abs(decimal.exponent);
    return concat(decimal.digits[0], '.', decimal.digits.size() > 1 ? decimal.digits.substr(1) : "0",
                  decimal.exponent < 0 ? "e-" : "e+", size < 10 ? "0" : "", size);
}

}  // namespace

std::string real_text(double value) {
    if (value == 0) return "0.0";
    if (value < 0) return "-" + real_text(-value);
    if (std::isinf(value)) return "Inf";
    constexpr int digits_max = 15;
    Decimal decimal = decimal_of(value, digits_max);
    if (decimal.exponent < -4 || decimal.exponent >= digits_max) return scientific(decimal);
    std::string& digits = decimal.digits;
    if (decimal.exponent < 0)
        return concat("0.", std::string(static_cast<std::size_t>(-decimal.exponent - 1), '0'), digits);
    const auto whole = static_cast<std::size_t>(decimal.exponent) + 1;
    if (digits.size() <= whole) return concat(digits, std::string(whole - digits.size(), '0'), ".0");
    return digits.substr(0, whole) + "." + digits.substr(whole);
}

std::string real_json(double value) {
    if (std::isinf(value)) return value < 0 ? "-9.0e+999" : "9.0e+999";
    return real_text(value);
}

std::string real_literal(double value) {
    std::string text = real_json(value);
    double read = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), read);
    if (std::isinf(value) || (error == std::errc() && read == value)) return text;
    return (value < 0 ? "-" : "") + scientific(decimal_of(std::fabs(value), 21));
}

}  // namespace weir::store::detail
