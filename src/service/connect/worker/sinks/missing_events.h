// Notices that a table has lost events which a stream's sink has written, as it does when it is restored.
//
// A restore removes the rows that were written last. So it is enough to look for the last event of the newest batches.
// A table without offsets is counted instead. A search can read the whole table, so it takes place only at a start,
// after a failed request, and now and then while the sink is idle. The sink only warns, because people also empty
// tables on purpose. Owner: the process's main thread.
#pragma once

#include "adapters/target.h"
#include "connect/worker/job.h"

#include <bitset>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

namespace weir::connect {

class LossWatch {
  public:
    // Takes the first look. `job` and `target` outlive it.
    LossWatch(Job& job, adapters::Target& target);

    void note_batch(const adapters::Row& last);
    void ask_for_look() { needs_look_ = true; }
    void look_if_due();  // call it when the table has all of the job's position
    void forget();       // what is missing so far
    std::string warning() const;

  private:
    Status look(bool is_settled);

    Job& job_;
    Progress& progress_;
    adapters::Target& target_;
    bool needs_look_ = false;
    std::int64_t next_look_us_ = 0;
};

// The events that a table has, with one bit for each offset.
class PresentEvents {
  public:
    // Errors: unsupported, and those of the target.
    static Result<PresentEvents> read(adapters::Target& target);
    bool has(const adapters::Row& row) const;

  private:
    static constexpr std::int64_t block_offsets = 16'384;
    static constexpr std::size_t blocks_max = 131'072;  // 256 MiB

    std::map<adapters::EventPlace, std::bitset<block_offsets>> blocks_;
};

}  // namespace weir::connect
