// Sketches of distinct values, which hll() makes, hll_merge() unites and hll_count() reads. They are HyperLogLogs
// (Flajolet, Fusy, Gandouet, Meunier 2007) with 16,384 registers, so the standard error is 0.8 %.
//
//   no values      no bytes, which is NULL in SQL
//   few values     "HLL" 1 | {register, 14 bits | rank, 6 bits | 12 more bits of the hash} as u32, ascending
//   many values    "HLL" 2 | the highest rank of each register as u8
//
// The upper 14 bits of a value's hash choose the register, and the rank is the place of the first 1 after them. A
// sketch takes its second form when it would have more than hll_hashes_max entries. That depends only on the set of
// values, so the order of rows and of merges does not show in the bytes. Users store them, so neither the hash nor the
// layout may ever change.
#pragma once

#include "store/value.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace weir::store {

constexpr std::size_t hll_registers = 16'384;
constexpr std::size_t hll_hashes_max = 4'096;  // they take as many bytes as the registers

// Whether these functions could have made the bytes. The others need that of each sketch. Cost: its size.
bool is_hll(std::string_view bytes);

// Leaves NULL out. Values that SQL finds equal, such as 1 and 1.0, count once.
void add_to_hll(const Value& value, std::string& sketch);
void merge_hlls(std::string_view from, std::string& into);
// Takes a value of SQL that is NULL or a sketch, and leaves out any other.
void merge_into_hll(const Value& value, std::string& sketch);

std::int64_t count_of_hll(std::string_view sketch);

// The result points into `sketch`.
inline Value hll_value(std::string_view sketch) {
    return sketch.empty() ? Value::null() : Value::of_blob(sketch);
}

}  // namespace weir::store
