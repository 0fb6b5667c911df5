// Exact sums of numbers and of their products. Subtracting a term again leaves no rounding error.
//
// A sum is a list of long doubles whose bits do not overlap, least first (Shewchuk, "Adaptive Precision Floating-Point
// Arithmetic and Fast Robust Geometric Predicates"). A long double holds each INTEGER and each REAL, and its exponent
// has room for their products. Ordinary sums have two or three parts, and the range of a REAL limits their number.
#pragma once

#include <cmath>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <numeric>
#include <utility>
#include <vector>

namespace weir::store::detail {

class ProductSum {
  public:
    // The arguments of add() and add_product() must be finite.
    void add(long double number) {
        std::size_t kept = 0;
        for (long double part : parts_) {
            if (std::abs(number) < std::abs(part)) std::swap(number, part);
            const long double sum = number + part, lost = part - (sum - number);
            if (lost != 0) parts_[kept++] = lost;
            number = sum;
        }
        parts_.resize(kept);
        if (number != 0) parts_.push_back(number);
    }
    // Dekker's product: the halves of two numbers multiply without rounding.
    void add_product(long double a, long double b) {
        const long double product = a * b, a_high = high_half(a), b_high = high_half(b);
        const long double a_low = a - a_high, b_low = b - b_high;
        const long double lost = a_high * b_high - product + a_high * b_low + a_low * b_high + a_low * b_low;
        add(product);
        if (lost != 0) add(lost);
    }

    // Returns the sum of (x - mean of x) * (y - mean of y) over `count` rows. `count` must be positive.
    friend long double around_means(std::int64_t count, const ProductSum& xy, const ProductSum& x,
                                    const ProductSum& y) {
        const auto rows = static_cast<long double>(count);
        ProductSum scaled;
        for (const long double part : xy.parts_)
            scaled.add_product(rows, part);
        for (const long double a : x.parts_)
            for (const long double b : y.parts_)
                scaled.add_product(-a, b);
        return std::accumulate(scaled.parts_.begin(), scaled.parts_.end(), 0.0L) / rows;
    }

  private:
    static long double high_half(long double number) {
        constexpr auto factor =
            static_cast<long double>((std::uint64_t{1} << (std::numeric_limits<long double>::digits + 1) / 2) + 1);
        const long double scaled = factor * number;
        return scaled - (scaled - number);
    }

    std::vector<long double> parts_;
};

}  // namespace weir::store::detail
