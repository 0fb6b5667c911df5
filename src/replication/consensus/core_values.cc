#include "consensus/core_values.h"

#include "base/check.h"

#include <utility>

namespace weir::consensus {

CoreEntries::CoreEntries(const std::vector<WireEntry>& from) {
    memberships_.reserve(from.size());  // no element may move: borrowed_ and entries_ point into them
    borrowed_.reserve(from.size());
    entries_.reserve(from.size());
    for (const WireEntry& e : from) {
        raft_core_entry entry{};
        entry.term = e.term;
        entry.type = static_cast<raft_core_entry_type>(e.type);
        if (e.type == EntryType::change) {
            Result<Membership> membership = Membership::decode(e.payload);
            CHECK(membership.has_value());
            memberships_.push_back(std::move(membership).value());
            borrowed_.emplace_back(memberships_.back());
            entry.membership = borrowed_.back().get();
        }
        entries_.push_back(entry);
    }
}

}  // namespace weir::consensus
