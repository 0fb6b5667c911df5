// Turns bodies into batches and hands them to their shard. A door submits a body and later collects its receipt.
//
//   submit() -> decompress -> find or create the stream -> decode, CHECKs -> the shard's inbox -> collect()
//
// Nothing here blocks the door's loop:
//   the loop      decodes bodies up to 32 KiB, for which handing over would cost more than the work
//   weir-decode   decodes bodies up to 4 MiB
//   weir-large    decodes larger ones, and events with slow CHECKs, so that they do not hold up the others
//   weir-streams  create undeclared streams
//
// A large body takes several times its size until it is stored. So large bodies take turns, in the order of their
// arrival, and begin only when there is memory for them. A smaller one may pass one that waits for memory.
//
// Requests of one small event wait until before_sleep(), and then go together (detail/group.h).
//
// Kafka's batches reach the shard in the order of their submission. They wait while it is full, and those that the loop
// cannot decode all go to weir-large.
//
// Owner: the loop of one door. Each door has its own Intake, and they share the ledger.
#pragma once

#include "base/clock.h"
#include "base/ids.h"
#include "base/limits.h"
#include "catalog/catalog.h"
#include "intake/budget.h"
#include "intake/plan.h"
#include "obs/metrics.h"
#include "record/fingerprint.h"
#include "replica/ingest.h"

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace weir::cluster {
class Shards;
}

namespace weir::intake {

// Sizes after decompression.
inline constexpr std::size_t loop_body_bytes_max = 32 * limits::kib;
inline constexpr std::size_t batch_bytes_max = 4 * limits::mib;

inline constexpr std::uint64_t poll_ms = 5;

using Ticket = Id<struct TicketTag, std::uint64_t>;

struct Receipt {
    std::uint64_t owner = 0;  // as submitted
    // `outcome.status` is timed_out if some or all events may be stored. After any other error, none is:
    //   try again later   overloaded, disk_full, not_leader, recovering, shutting_down
    //   the body          invalid_argument, too_large, unsupported (it has no shape, and is not JSON)
    //   the stream        not_found, conflict, corrupt
    replica::IngestOutcome outcome;
    // These may be empty if the deadline has passed.
    Plan plan;
    std::vector<Warning> warnings;
    std::vector<std::uint32_t> rejected;  // of a translated body: the index of every rejected event, in order
    record::StreamPtr stream;        // of a plan with a key or request fields, a dry run of a table, or a new stream
    bool has_created = false;        // the stream did not exist, and nobody declared it
    bool lists_columns = false;      // a dry run of a table: its sender may ask which columns there are
    record::Fingerprint body_print;  // if the plan has a key
    shard::Handle* shard = nullptr;  // null: the events reached none
    std::int64_t decoded_us = 0;     // when they reached it; monotonic
};

struct Options {
    bool undeclared_streams = true;
    // What the log keeps under a plan's key. Runs on a thread of the shard. Needed only if plans have keys.
    std::string (*kept_answer)(std::string_view stream, const record::Fingerprint& body,
                               const replica::IngestOutcome& outcome) = nullptr;
    bool serves_shards = false;  // it takes the events that other shards pass on; true of one intake of a node
    // With more than one, bodies can overtake each other, so a door must have only one of a sender's in flight.
    std::size_t decode_threads = 1;
};

// All of them outlive the intake.
struct Parts {
    catalog::Catalog& catalog;
    obs::Metrics& metrics;
    Clock& clock;
    cluster::Shards* shards = nullptr;  // null: this node is alone
};

class Intake {
  public:
    Intake(const Options& options, const Parts& parts, Budget& budget);
    ~Intake();  // waits for the steps that are running

    // `body` has JsonDecoder::padding_bytes of capacity after its end. `memory` is its lease of Account::bodies, which
    // ends with the receipt. Each ticket gets exactly one receipt, unless it is cancelled.
    Ticket submit(std::uint64_t owner, Plan plan, std::string body, Lease memory);
    // Events that the shard already has may still be stored. If the ticket has already ended, its receipt
    // still comes.
    void cancel(Ticket ticket);

    // What the door's loop must do:
    int descriptor() const;
    void collect(std::vector<Receipt>& out);  // when descriptor() is readable, and only then
    // Before each wait. Wakes the shard once for everything that was submitted since the last wait. True: bodies wait
    // for something that gives no signal, so do not sleep longer than poll_ms.
    bool before_sleep();
    void expire();  // about twice a second: bodies get 30 s to reach their shard, which gets 30 s to answer

  private:
    class State;
    std::unique_ptr<State> state_;
};

}  // namespace weir::intake
