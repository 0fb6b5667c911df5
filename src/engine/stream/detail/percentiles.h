// The numbers of a group, for median, percentile_cont and percentile_disc. Private to stream/.
//
//   words   those of a sketch (sketch.h) | whether any is a REAL, or an integer that a double cannot hold
//   texts   the sketch's buckets | {ordered bits of a number u64, count u64}, ascending
//
// The list is given up for good once it has more than limits::percentile_values_max numbers, and the sketch
// answers from then on. That depends on the set of numbers alone, so neither the order of rows nor of merges shows.
#pragma once

#include "store/native_functions.h"
#include "store/value.h"
#include "stream/detail/sketch.h"

#include <cstdint>
#include <string>

namespace weir::stream::detail {

constexpr std::uint32_t percentiles_words = sketch_words + 1, percentiles_texts = 2;

void add_to_percentiles(const store::Value& number, std::uint64_t* words, std::string* texts);
// The second ones become those of the numbers of both.
void merge_percentiles(const std::uint64_t* from, const std::string* from_texts, std::uint64_t* words,
                       std::string* texts);
// NULL if there is no number. Safe for words and texts of any bytes.
store::Value read_percentile(const std::uint64_t* words, const std::string* texts, store::Rank rank, double share);

}  // namespace weir::stream::detail
