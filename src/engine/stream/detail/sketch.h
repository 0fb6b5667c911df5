// How many numbers of a group lie where: what approx_quantile and the percentiles read. Private to stream/.
//
//   words   n | least, greatest: REALs | whether any is no whole number
//   text    {bucket, 18 bits | count, 46 bits} as u64, ascending
//
// A bucket holds the numbers that the upper 18 of the bits that order them (group_key.h) do not tell apart: sign,
// exponent and 6 bits of the fraction. It is at most 1/64 of its numbers wide, so its middle is within 0.8 % of them.
// This is a DDSketch (Masson, Rim, Lee 2019) whose buckets bits decide and not a logarithm, of which libraries have
// their own last digits. Counts commute, so neither the order of rows nor that of merges shows.
//
// Size: 8 bytes for each bucket that has a number, some 640 for a factor of 1000 between least and greatest. There are
// 32,769 at most (256 KiB), 8,067 of integers: below sketch_least a number counts as 0, above sketch_greatest as that.
#pragma once

#include "store/native_functions.h"
#include "store/value.h"

#include <cstdint>
#include <string>
#include <string_view>

namespace weir::stream::detail {

constexpr std::uint32_t sketch_words = 4;
constexpr double sketch_least = 0x1p-128;  // 2.9e-39
constexpr double sketch_greatest = 0x1.fffp127;

void add_to_sketch(double value, std::uint64_t* words, std::string& buckets);
// The second sketch becomes that of the numbers of both.
void merge_sketches(const std::uint64_t* from, std::string_view from_buckets, std::uint64_t* words,
                    std::string& buckets);

// The least of the numbers that a share `quantile` of them, 0 to 1, does not exceed, as percentile_disc has it: exact
// where it is the least or the greatest, or where all are whole and it is below 128; else within 0.8 %. n > 0. Safe for
// words and buckets of any bytes.
double quantile_of(const std::uint64_t* words, std::string_view buckets, double quantile);

// The numbers of a group, for median, percentile_cont and percentile_disc.
//
//   words   those of a sketch | whether any is a REAL, or an integer that a double cannot hold
//   texts   the sketch's buckets | {ordered bits of a number u64, count u64}, ascending
//
// The list is given up for good once it has more than limits::percentile_values_max numbers, and the sketch
// answers from then on. That depends on the set of numbers alone, so neither the order of rows nor of merges shows.
constexpr std::uint32_t percentiles_words = sketch_words + 1, percentiles_texts = 2;

void add_to_percentiles(const store::Value& number, std::uint64_t* words, std::string* texts);
// The second ones become those of the numbers of both.
void merge_percentiles(const std::uint64_t* from, const std::string* from_texts, std::uint64_t* words,
                       std::string* texts);
// NULL if there is no number. Safe for words and texts of any bytes.
store::Value read_percentile(const std::uint64_t* words, const std::string* texts, store::Rank rank, double share);

}  // namespace weir::stream::detail
