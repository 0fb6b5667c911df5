// How much memory clients may make the server hold: the limits of the ledger's accounts. Each door has its own Budget
// over the one Ledger of the node. Owner: the door's loop.
#pragma once

#include "base/clock.h"
#include "base/limits.h"
#include "catalog/catalog.h"
#include "intake/ledger.h"
#include "os/free_memory.h"

#include <algorithm>
#include <cstddef>

namespace weir::intake {

struct Limits {
    std::size_t memory_bytes = 0;                     // of this process, see os/free_memory.h; 0: any
    std::size_t body_bytes_max = 96 * limits::mib;    // Account::bodies
    std::size_t answer_bytes_max = 64 * limits::mib;  // Account::answers
};

// Each connection has its first bytes of buffers for free, so that those that need much cannot starve the others.
inline constexpr std::size_t buffer_bytes_free = 4 * limits::kib;
inline constexpr std::size_t buffer_bytes_max = 48 * limits::mib;
// A response up to this size is always sent. That covers every request that changes something.
inline constexpr std::size_t answer_bytes_free = 4 * limits::kib;
// A body of this size is accepted even when memory is tight, so that the largest event can always be sent.
inline constexpr std::size_t one_event_bytes_max = limits::event_bytes_max + limits::mib;

// What all bodies may take, given the number of streams and `others`: the bytes of the other accounts and of entries
// that wait for apply. The largest body always fits.
constexpr std::size_t body_budget(std::size_t bytes_max, std::size_t streams, std::size_t others = 0) {
    constexpr std::size_t stream_bytes = 12 * limits::kib;  // measured, with one event each
    const std::size_t least = std::min(bytes_max, limits::body_bytes_max + 8 * limits::mib);
    return std::max(least, bytes_max - std::min(bytes_max, streams * stream_bytes + others));
}

class Budget {
  public:
    Budget(const Limits& limits, Ledger& ledger, catalog::Catalog& catalog, Clock& clock)
        : limits_(limits), ledger_(ledger), catalog_(catalog), free_memory_(limits.memory_bytes, clock) {}

    Lease lease(Account account, std::size_t bytes = 0) { return {ledger_, account, bytes}; }
    std::size_t bytes(Account account) const { return ledger_.bytes(account); }
    os::FreeMemory& free_memory() { return free_memory_; }

    // These two resize the lease in any case, because the bytes are already there. False: over the limit, so the caller
    // must refuse the client or stop reading from it.
    bool hold_body(Lease& body, std::size_t bytes) {
        body.resize(bytes);
        const std::size_t all = ledger_.bytes(Account::bodies);
        // When memory is tight, bodies that are larger than one event come one at a time.
        if (bytes > one_event_bytes_max && all - bytes > one_event_bytes_max && free_memory_.is_tight()) return false;
        if (all <= std::min(limits_.body_bytes_max, limits::body_bytes_max)) return true;
        const std::size_t others = ledger_.bytes(Account::buffers) + ledger_.bytes(Account::sessions) +
                                   ledger_.bytes(Account::unsent) + catalog_.home().backlog_bytes();
        return all <= body_budget(limits_.body_bytes_max, catalog_.snapshot()->streams.size(), others);
    }

    bool hold_buffers(Lease& buffers, std::size_t bytes) {
        buffers.resize(bytes - std::min(bytes, buffer_bytes_free));
        return buffers.bytes() == 0 || ledger_.bytes(Account::buffers) <= buffer_bytes_max;
    }

    // Whether a response of this size may wait for its client. It may have half of what is left, or anything if no
    // other waits. So small responses find room beside large ones that nobody reads.
    bool may_queue_answer(std::size_t bytes) {
        const std::size_t queued = ledger_.bytes(Account::answers), most = limits_.answer_bytes_max;
        if (bytes <= answer_bytes_free || queued == 0) return true;
        return bytes <= (most - std::min(most, queued)) / 2 && free_memory_.allows(queued + bytes, most);
    }

  private:
    const Limits limits_;
    Ledger& ledger_;
    catalog::Catalog& catalog_;
    os::FreeMemory free_memory_;
};

}  // namespace weir::intake
