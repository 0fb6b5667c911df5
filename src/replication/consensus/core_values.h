// This room's values in the form that raft_core.h takes. They borrow strings from their source, which must live longer.
//
// Private to this room.
#pragma once

#include "base/check.h"
#include "consensus/group.h"
#include "consensus/message.h"
#include "consensus/raft_core.h"

#include <algorithm>
#include <vector>

namespace weir::consensus {

static_assert(static_cast<int>(EntryType::command) == RAFT_CORE_COMMAND);
static_assert(static_cast<int>(EntryType::barrier) == RAFT_CORE_BARRIER);
static_assert(static_cast<int>(EntryType::change) == RAFT_CORE_CHANGE);
static_assert(static_cast<int>(MessageType::append) == RAFT_CORE_APPEND);
static_assert(static_cast<int>(MessageType::append_result) == RAFT_CORE_APPEND_RESULT);
static_assert(static_cast<int>(MessageType::vote) == RAFT_CORE_VOTE);
static_assert(static_cast<int>(MessageType::vote_result) == RAFT_CORE_VOTE_RESULT);

class CoreMembership {
  public:
    explicit CoreMembership(const Membership& from) {
        for (const auto& m : from.voters)
            servers_.push_back({m.id, m.address.c_str(), true});
        for (const auto& m : from.learners)
            servers_.push_back({m.id, m.address.c_str(), false});
        // By id, so that a promotion moves nobody: the engine keeps its notes on each follower by place in this list.
        std::ranges::sort(servers_, {}, &raft_core_server::id);
    }
    raft_core_membership get() const { return {servers_.data(), static_cast<unsigned>(servers_.size())}; }

  private:
    std::vector<raft_core_server> servers_;
};

// The payload of each change entry must decode: CHECKed, because whoever accepts entries has decoded it before.
class CoreEntries {
  public:
    explicit CoreEntries(const std::vector<WireEntry>& from) {
        memberships_.reserve(from.size());  // no element may move: borrowed_ and entries_ point into them
        borrowed_.reserve(from.size());
        entries_.reserve(from.size());
        for (const WireEntry& e : from) {
            entries_.push_back({e.term, static_cast<raft_core_entry_type>(e.type), {}});
            if (e.type != EntryType::change) continue;
            const Result<Membership> membership = Membership::decode(e.payload);
            CHECK(membership.has_value());
            entries_.back().membership = borrowed_.emplace_back(memberships_.emplace_back(membership.value())).get();
        }
    }
    const raft_core_entry* data() const { return entries_.data(); }
    unsigned size() const { return static_cast<unsigned>(entries_.size()); }

  private:
    std::vector<Membership> memberships_;
    std::vector<CoreMembership> borrowed_;
    std::vector<raft_core_entry> entries_;
};

}  // namespace weir::consensus
