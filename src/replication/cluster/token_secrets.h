// Finds the nodes that would refuse each other's tokens. Pure functions.
#pragma once

#include "cluster/state.h"

#include <cstdint>
#include <string_view>
#include <vector>

namespace weir::cluster {

// What a node tells the others about its secret, which may be empty. It is never 0, and does not reveal the secret.
std::uint64_t token_secret_print(std::string_view secret);

// Gives a warning to each node that lacks the most common secret of all shards.
std::vector<ShardState> with_token_secret_warnings(std::vector<ShardState> shards);

}  // namespace weir::cluster
