#include "kafka/detail/group_messages.h"

#include "base/utf8.h"

#include <array>

namespace weir::kafka {
namespace {

constexpr std::size_t id_prefix_bytes_max = 128;

}  // namespace

const char* state_name(GroupState state) {
    constexpr std::array names{"Empty", "PreparingRebalance", "CompletingRebalance", "Stable", "Reconciling"};
    return names.at(static_cast<std::size_t>(state));
}

std::string new_member_id(Prng& prng, std::string_view instance_id, std::string_view client_id) {
    std::string id(instance_id.empty() ? cut_utf8(client_id, id_prefix_bytes_max) : instance_id);
    for (const int digits : {8, 4, 4, 4, 12}) {
        id += '-';
        for (int i = 0; i < digits; ++i)
            id += "0123456789abcdef"[prng.below(16)];
    }
    return id;
}

}  // namespace weir::kafka
