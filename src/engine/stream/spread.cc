#include "stream/spread.h"

#include <algorithm>
#include <array>
#include <cmath>

namespace weir::stream {

namespace {

constexpr std::size_t sum_at = 1, squares_at = 1 + store::near_limbs;

// A product of two doubles is the sum of two: the rounded one, and what fma() finds that it lost.
std::array<double, 2> exact_product(double a, double b) {
    const double rounded = a * b;
    return {rounded, std::isfinite(rounded) ? std::fma(a, b, -rounded) : 0.0};
}

void add_exactly(double value, std::uint64_t* near, std::string& far, int times = 1) {
    if (!store::add_near(near, value, times)) store::add_far(far, value, times);
}

// An exact sum as doubles that add up to its first 200 bits or more. nullopt: it is not finite.
std::optional<std::array<double, 4>> expansion_of(const std::uint64_t* words, std::string far) {
    std::array<std::uint64_t, store::near_limbs> near{};
    std::copy_n(words, near.size(), near.begin());
    std::array<double, 4> parts{};
    for (double& part : parts) {
        part = store::read_sum(near.data(), far);
        if (!std::isfinite(part)) return std::nullopt;
        if (part == 0) break;
        add_exactly(-part, near.data(), far);
    }
    return parts;
}

}  // namespace

void add_to_spread(double value, std::uint64_t* words, std::string* texts, int times) {
    words[0] += static_cast<std::uint64_t>(std::int64_t{times});
    add_exactly(value, words + sum_at, texts[0], times);
    for (const double part : exact_product(value, value))
        add_exactly(part, words + squares_at, texts[1], times);
}

void merge_spreads(const std::uint64_t* from, const std::string* from_texts, std::uint64_t* words, std::string* texts) {
    words[0] += from[0];
    store::add_sum(from + sum_at, from_texts[0], words + sum_at, texts[0]);
    store::add_sum(from + squares_at, from_texts[1], words + squares_at, texts[1]);
}

// (n * squares - sum * sum) / (n * divisor), with the difference taken before anything is rounded.
std::optional<double> variance_of(const std::uint64_t* words, const std::string* texts, bool is_sample) {
    const std::uint64_t count = words[0];
    if (count < (is_sample ? 2u : 1u)) return std::nullopt;
    const auto sum = expansion_of(words + sum_at, texts[0]);
    const auto squares = expansion_of(words + squares_at, texts[1]);
    if (!sum || !squares) return std::nullopt;
    store::ExactSum difference;
    const auto add_product = [&difference](double a, double b) {
        for (const double part : exact_product(a, b))
            difference.add(part);
    };
    for (const double square : *squares)
        add_product(static_cast<double>(count), square);
    for (const double a : *sum) {
        for (const double b : *sum)
            add_product(-a, b);
    }
    const double variance = difference.read(0, count) / static_cast<double>(is_sample ? count - 1 : count);
    return std::isfinite(variance) ? std::optional(std::max(variance, 0.0)) : std::nullopt;
}

}  // namespace weir::stream
