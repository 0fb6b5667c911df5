// Decides which requests the disk has room for, so that apply can finish whatever admission accepts. That matters
// because the DROP that would make room comes after them in the log.
//
// A request is accepted if it fits beside all that is accepted and not written. Its cost is estimated from its size and
// its readers. But hopping windows, joins and expressions can multiply an event, so the budget also measures how much
// room the recent entries took. With few measurements, it allows only a short backlog.
//
// Owner: the admission thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

namespace weir::replica {

// The flows that the events of a stream reach, directly or through others.
struct Readers {
    std::size_t streams = 0, tables = 0, views = 0;
};

struct DiskRoom {
    std::uint64_t bytes = UINT64_MAX;     // free, and not needed for the entries that are applied
    std::uint64_t reclaimable_bytes = 0;  // what apply can add to that, at most, by writing everything now
    std::uint64_t log_file_bytes = 0;     // what the write-ahead log may take at once for its next file
};

struct DiskCost {
    std::uint64_t bytes = 0;
    std::uint64_t logged_bytes = 0;  // the part of it in the write-ahead log
    bool has_readers = false;        // without flows, `bytes` is an upper bound

    // `view_bytes` says how many of the events' bytes some of the views read. Other views are assumed to read all.
    void add(std::uint64_t event_bytes, std::uint64_t events, Readers readers,
             std::span<const std::uint64_t> view_bytes = {});
};

class DiskBudget {
  public:
    // Takes a new measurement of the disk. With a backlog, any loss of space is attributed to its entries.
    void look(const DiskRoom& room, bool has_backlog);
    // Call it after look(), once entries with this estimated cost have been applied.
    void on_applied(std::uint64_t estimated_bytes, std::int64_t now_us);

    // The room that a request needs where there is no backlog.
    std::uint64_t needed_bytes(const DiskCost& cost, std::int64_t now_us) const;
    bool fits(const DiskCost& cost, std::uint64_t backlog_bytes, std::int64_t now_us) const;
    // Whether the request does not fit now, but may fit once apply has given space back.
    bool needs_reclaim(const DiskCost& cost, std::int64_t now_us) const;

  private:
    struct Measured {
        double estimated_bytes = 0, taken_bytes = 0;
        std::int64_t at_us = 0;
    };

    DiskRoom room_;
    std::uint64_t taken_bytes_ = 0;  // since the last on_applied()
    Measured recent_;                // sums that fade with time
    Measured largest_;               // the last large measurement; small ones do not replace it
};

}  // namespace weir::replica
