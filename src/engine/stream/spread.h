// Variance and standard deviation from exact sums, so that neither the order of numbers nor that of merges shows, and
// large numbers with small differences lose nothing.
//
//   words   n | near part of the sum | near part of the sum of squares     (store/exact_sum.h)
//   texts   their far parts
#pragma once

#include "store/exact_sum.h"

#include <cstdint>
#include <optional>
#include <string>

namespace weir::stream {

constexpr std::uint32_t spread_words = 1 + 2 * store::near_limbs;
constexpr std::uint32_t spread_texts = 2;

// `times`: 1, or -1 to take out what was added.
void add_to_spread(double value, std::uint64_t* words, std::string* texts, int times = 1);
// The second becomes that of the numbers of both.
void merge_spreads(const std::uint64_t* from, const std::string* from_texts, std::uint64_t* words, std::string* texts);
// nullopt: too few numbers, or their squares exceed a REAL.
std::optional<double> variance_of(const std::uint64_t* words, const std::string* texts, bool is_sample);

}  // namespace weir::stream
