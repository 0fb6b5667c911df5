// What the node gives each of its doors when it opens them.
#pragma once

#include "auth/api_key.h"
#include "cluster/state.h"
#include "intake/budget.h"
#include "tls/context.h"

#include <algorithm>
#include <cstddef>
#include <vector>

namespace weir::server {

struct Doors {
    std::vector<auth::ApiKey> keys;  // at first: Node::change_access() hands on later ones
    tls::ContextPtr certificate;     // the same; null: there is none
    intake::Limits memory;
    cluster::ReadState cluster_state;
    std::size_t connections_left = 0;  // the doors share the process's limit of open files; HTTP gets the rest

    std::size_t take_connections(std::size_t wanted) {
        const std::size_t taken = std::min(wanted, connections_left / 2);
        connections_left -= taken;
        return taken;
    }
};

}  // namespace weir::server
