// What the tests with the tag [digests] share. For a change that must alter no result, run them before and after it,
// and compare what they print.
#pragma once

#include "sim/one_node.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sim {

// WEIR_FIRST_SEED and WEIR_SEEDS replace `first` and `count`.
std::vector<std::uint64_t> chosen_seeds(std::uint64_t first = 1, std::uint64_t count = 1'000);
// The checksums of `tables`, which is the node's Applier::digest(), and of the state in its last checkpoint. The number
// of the data format is left out, so opening a new format changes no digest.
std::string digest_of(const Node& node, const std::string& tables);
void print_digest(std::string_view history, std::uint64_t seed, std::string_view digest);

}  // namespace weir::sim
