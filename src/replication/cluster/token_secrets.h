// Finds the nodes that would refuse each other's tokens. Pure functions.
#pragma once

#include "cluster/state.h"

#include <cstdint>
#include <string_view>
#include <vector>

namespace weir::cluster {

// Returns a fingerprint that nodes can compare without revealing the secret. It is never 0, even for an empty secret.
std::uint64_t token_secret_print(std::string_view secret);

// Gives a warning to each node that lacks the most common secret of all shards.
std::vector<ShardState> with_token_secret_warnings(std::vector<ShardState> shards);

}  // namespace weir::cluster
