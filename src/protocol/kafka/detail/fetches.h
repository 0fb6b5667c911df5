// Fetch requests, from their arrival until their response. One that has found too little waits for a commit that
// changes one of its streams, and holds no records meanwhile.
//
//   queued --> reading --> answered
//     ^           |
//     `-- waiting-'        also while this node catches up, for an offset beyond the end
//
// Owner: the loop. A fetch that is reading belongs to its thread.
#pragma once

#include "feed/feed.h"
#include "kafka/detail/call.h"
#include "kafka/detail/tables.h"
#include "kafka/wire.h"
#include "log/groups.h"
#include "os/buffer_pool.h"

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace weir::kafka {

inline constexpr std::size_t fetch_bytes_max = 8 * limits::mib;  // or one batch
// A buffer holds the records of one partition. Most consumers ask for 1 MiB of each.
inline constexpr std::size_t fetch_buffer_bytes = limits::mib + limits::kib, fetch_buffers_max = 16;

struct Fetch {
    struct Partition {
        PartitionNo number = 0;
        std::int32_t epoch = -1;
        std::int64_t offset = 0;
        std::int32_t bytes_max = 0;
        Code code = Code::none;
        std::int64_t start_offset = -1, end_offset = -1;
        std::string records = {};
        os::FilePart more_records = {};  // checked batches of a segment, which follow `records`
        std::size_t counted_bytes = 0;   // against the limits: their record::plain_size(), and nothing for a gap
        bool takes_lz4 = false;          // the client certainly reads it
        bool takes_files = false;        // the connection has no TLS

        bool is_empty() const { return records.empty() && more_records.bytes == 0; }
    };
    enum class Found : std::uint8_t { enough, too_little, beyond_end };

    CallPtr call;
    std::int32_t wait_ms = 0, bytes_min = 0, bytes_max = 0;
    std::vector<Topic<Partition>> topics;
    std::vector<Uuid> topic_ids;    // from version 13 on, when `topics` have no names
    std::vector<ObjectId> streams;  // of each topic; null if it was refused
    Code beyond_end = Code::none;   // what an offset beyond the end gets; none: this node has to catch up first

    // In requests/fetch.cc. Without `budget_bytes` only the ends are read.
    Found read(Tables& tables, std::size_t budget_bytes);
    void drop_records();
    void answer();
};

class Fetches {
  public:
    Fetches(Broker& broker, os::BufferPool& pool) : buffers(pool), broker_(broker) {}

    os::BufferPool& buffers;  // any thread

    void start();
    void stop();
    void add(std::shared_ptr<Fetch> fetch);
    void on_tick();
    std::optional<std::uint64_t> before_sleep();
    // Returns where the consumer that commits `offsets` began to fetch them (log/read_starts.h), as far as that is
    // known. A fetch names no group, so the consumer is recognized by its host and client id. If several connections
    // match, one that was out of range comes first, and then the one that has skipped most.
    std::vector<log::GroupOffset> read_starts(const Call& commit, const std::vector<log::GroupOffset>& offsets) const;

  private:
    using Due = std::pair<std::int64_t, std::uint64_t>;  // monotonic deadline, number
    struct Open {
        std::shared_ptr<Fetch> fetch;
        bool is_waiting = false;
        bool is_outdated = false;  // one of its streams has changed since the read began
        bool is_starved = false;   // there was no memory for records
        intake::Lease memory = {};
    };

    struct ReadStart {
        bool was_out_of_range = false;
        std::int64_t offset = -1;  // of the connection's first fetch since then; -1: there has been none
    };
    struct Consumer {
        std::weak_ptr<Login> login = {};  // expires with the connection
        std::map<log::GroupPartition, ReadStart> starts = {};
    };

    void note_read_starts(const Fetch& fetch);
    void begin_reads();
    void on_read(Due due, bool is_answered, Fetch::Found found);
    void on_changes(const std::vector<ObjectId>& streams);
    void wake(Due due, Open& open);

    Broker& broker_;
    feed::SubscriberId subscriber_{};
    bool is_watching_ = false;
    std::map<Due, Open> open_;
    std::deque<Due> queued_;
    std::map<std::pair<std::string, std::uint64_t>, Consumer> consumers_;  // by host and client id, and by connection
    std::size_t reading_ = 0, read_starts_ = 0;
    std::uint64_t last_number_ = 0;
    std::int64_t next_trim_us_ = 0;
    std::pair<Term, bool> leadership_;  // at the last tick
};

}  // namespace weir::kafka
