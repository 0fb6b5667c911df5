#include "cluster/token_secrets.h"

#include "base/concat.h"
#include "base/wire.h"
#include "os/hmac.h"

#include <algorithm>
#include <string>

namespace weir::cluster {

std::uint64_t token_secret_print(std::string_view secret) {
    const os::Digest digest = os::hmac_sha256("token secret", secret);
    const std::string bytes(digest.begin(), digest.end());
    return WireReader(bytes).u64() | 1;
}

std::vector<ShardState> with_token_secret_warnings(std::vector<ShardState> shards) {
    std::vector<NodeState*> known;
    for (ShardState& one : shards)
        for (NodeState& node : one.cluster.nodes)
            if (node.role != NodeRole::away && node.token_secret_print != 0) known.push_back(&node);
    if (known.empty()) return shards;
    const std::uint64_t none = token_secret_print("");
    const NodeState& usual = **std::ranges::max_element(known, {}, [&](const NodeState* node) {
        const std::uint64_t print = node->token_secret_print;
        return print == none ? 0 : std::ranges::count(known, print, &NodeState::token_secret_print);
    });
    for (NodeState* node : known) {
        if (node->token_secret_print == usual.token_secret_print) continue;
        append_all(node->warning, node->warning.empty() ? "" : "; ", node->name, " has ",
                   node->token_secret_print == none ? "no" : "a different",
                   " token secret, so it refuses the tokens of ", usual.name,
                   ": give all nodes the same auth.token_secret_file");
    }
    return shards;
}

}  // namespace weir::cluster
