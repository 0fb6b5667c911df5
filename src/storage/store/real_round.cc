// Follows roundFunc (func.c), the conversion %.*f (printf.c) and sqlite3AtoF (util.c) of SQLite 3.40.1 step by step: it
// writes at most 16 significant digits, in long double, and reads them again. Each operation counts, because each
// rounds.
#include "store/detail/real_text.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdint>
#include <optional>

namespace weir::store::detail {
namespace {

constexpr int decimals_max = 30;
constexpr int significant_max = 16;

// Half of the last digit that stays.
double half_of_last(int digits) {
    constexpr std::array<double, 10> halves{5.0e-01, 5.0e-02, 5.0e-03, 5.0e-04, 5.0e-05,
                                            5.0e-06, 5.0e-07, 5.0e-08, 5.0e-09, 5.0e-10};
    double half = halves[static_cast<std::size_t>(digits % 10)];
    for (; digits >= 10; digits -= 10)
        half *= 1.0e-10;
    return half;
}

long double power_of_10(int exponent) {
    long double power = 1;
    for (long double square = 10; exponent != 0; exponent >>= 1, square *= square)
        if ((exponent & 1) != 0) power *= square;
    return power;
}

// Into 1 to 10; returns the exponent that it had. `value` is above zero and at most 2^53.
int normalise(long double& value) {
    int exponent = 0;
    long double scale = 1;
    for (; value >= 1e10 * scale; exponent += 10)
        scale *= 1e10;
    for (; value >= 10.0 * scale; ++exponent)
        scale *= 10.0;
    value /= scale;
    for (; value < 1e-8; exponent -= 8)
        value *= 1e8;
    for (; value < 1.0; --exponent)
        value *= 10.0;
    return exponent;
}

// The steps of real_round() err by less than 10^-3 of the last digit while the result has at most 11 digits. So they
// find the nearest number unless the value is almost halfway between two. Returns nothing in the other cases.
std::optional<double> round_far_from_half(double value, int digits) {
    constexpr std::array<double, 9> powers{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8};
    if (digits >= std::ssize(powers)) return std::nullopt;
    const double power = powers[static_cast<std::size_t>(digits)], scaled = std::fabs(value) * power;
    if (scaled < 1 || scaled > 1e11) return std::nullopt;
    const auto nearest = std::floor(scaled + 0.5);
    if (std::fabs(scaled - nearest) > 0.499) return std::nullopt;
    return static_cast<double>(static_cast<long double>(std::copysign(nearest, value)) / power);
}

}  // namespace

double real_round(double value, int digits) {
    constexpr double whole_from = 4503599627370496.0;  // 2^52: from here on a REAL has no fraction
    if (!(std::fabs(value) <= whole_from)) return value;
    digits = std::clamp(digits, 0, decimals_max);
    if (digits == 0) return static_cast<double>(static_cast<std::int64_t>(value + (value < 0 ? -0.5 : 0.5)));
    if (const std::optional<double> rounded = round_far_from_half(value, digits)) return *rounded;

    long double left = std::fabs(value);
    double half = half_of_last(digits);
    const int binary_exponent = value == 0 ? -1023 : std::max(std::ilogb(value), -1023);
    if (digits + binary_exponent / 3 < 15) half = static_cast<double>(half + left * 3e-16);
    left += half;
    const int exponent = normalise(left);

    // The digits up to the last one that stays, as a whole number.
    std::int64_t read = 0;
    int decimals = 0;
    const int wanted = std::min(exponent + 1 + digits, significant_max);
    for (int i = 0; i < wanted; ++i) {
        const int digit = static_cast<int>(left);
        left = (left - digit) * 10.0;
        read = read * 10 + digit;
        decimals = i - exponent;
    }
    if (read == 0) return value < 0 ? -0.0 : 0.0;
    for (; decimals > 0 && read % 10 == 0; --decimals)
        read /= 10;
    for (; decimals < 0; ++decimals)
        read *= 10;
    const std::int64_t whole = value < 0 ? -read : read;
    return decimals == 0 ? static_cast<double>(whole) : static_cast<double>(whole / power_of_10(decimals));
}

}  // namespace weir::store::detail
