// Tells any number of subscribers what each commit of a shard changed. A shard has room for one watcher
// (shard::Handle::watch), and this is it: it watches the views of all subscribers, and tells each of its own.
//
// Thread-safe. The shards outlive all calls; a shard may go on telling after the feed is gone.
#pragma once

#include "log/changes.h"
#include "os/inbox.h"
#include "os/turn.h"
#include "shard/handle.h"

#include <atomic>
#include <cstdint>
#include <map>

namespace weir::feed {

enum class SubscriberId : std::uint64_t {};

class Feed {
  public:
    SubscriberId new_subscriber() { return SubscriberId{next_id_.fetch_add(1)}; }

    // Replaces this subscriber's watch of `shard`; an empty `told` ends it. Does not block.
    // `told` runs on an apply thread and must not block. It is called once when the watch takes effect, after each
    // commit, and with no changes when another subscriber's watch takes effect. A replaced watch is still told until
    // apply hears of the new one, so `told` must own what it uses.
    void watch(SubscriberId subscriber, shard::Handle& shard, log::Watch&& watch);

  private:
    struct Order {
        SubscriberId subscriber;
        shard::Handle* shard;
        log::Watch watch;
    };
    void install(Order&& order);

    std::atomic<std::uint64_t> next_id_{1};
    os::Inbox<Order> orders_{0};  // drained at once, by the caller or by the thread that has the turn
    os::Turn turn_;
    std::map<shard::Handle*, std::map<SubscriberId, log::Watch>> watches_;  // Owner: the turn
};

}  // namespace weir::feed
