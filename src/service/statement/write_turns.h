// Decides which of a port's INSERTs, UPDATEs and DELETEs may run. A write blocks its thread for as long as its stream
// is slowed (replica/throttle.h). So writes have their own threads, and a stream gets only a few of them. Half of the
// threads are reserved for streams that have none.
//
// Owner: the port's loop.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

namespace weir::statement {

struct Write {
    std::string target;         // in lower case
    bool keeps_worker = false;  // it stores rows while its query runs, so a query worker waits with it
    bool is_serial = false;     // only one such write runs at a time
    bool operator==(const Write&) const = default;
};

class WriteTurns {
  public:
    static constexpr std::size_t threads = 24, target_threads_max = 5;
    static constexpr std::size_t kept_workers_max = 2;  // but each target may keep one

    bool may_begin(const Write& write) const;
    void begin(const Write& write);
    void end(const Write& write);

  private:
    std::vector<Write> running_;
};

}  // namespace weir::statement
