// Admission: decides what is new, gives offsets and the append time, and builds the next entry while the last one is
// being flushed. Everything that came in during a flush becomes one entry; one flush covers all streams and partitions.
//
// An Admission is one term of leadership: made when this node begins to lead, ended by resign(). Offsets, the open
// entry, ids in flight, requested ticks and waiting requests are in it, so nothing of them can reach the next term.
// What outlives it, for those who look from other threads, is the AdmissionBoard.
//
// A state machine without threads: messages go in through on_message(), step() does the work, proposals come out
// through the callbacks. The admission thread drives it; simulation drives the same code by hand. Owner: the admission
// thread.
#pragma once

#include "base/clock.h"
#include "base/ids.h"
#include "base/result.h"
#include "dedup/index.h"
#include "log/committed.h"
#include "log/entry.h"
#include "log/producers.h"
#include "log/staging.h"
#include "record/batch.h"
#include "replica/append_clock.h"
#include "replica/disk_budget.h"
#include "replica/former_ids.h"
#include "replica/held_requests.h"
#include "replica/ingest.h"
#include "replica/row_changes.h"
#include "replica/throttle.h"

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <variant>
#include <vector>

namespace weir::replica {

// A request's answer, ready but for the fate of the entry it rests on.
struct Waiter {
    std::function<void(IngestOutcome&&)> done;
    IngestOutcome outcome;
    std::uint64_t leadership_id = 0;  // of message::Leading
};

// Who waits for an entry's fate.
struct Followed {
    std::vector<Waiter> waiters;
    std::vector<log::ControlDone> controls;
};
void fail(Followed&& followed, const Error& error);

// One entry to commit.
struct Proposal {
    LogIndex index;                   // where it will stand
    std::uint64_t leadership_id = 0;  // of message::Leading
    std::shared_ptr<log::EntryBuffer> buffer;
    std::vector<Waiter> waiters;
    std::vector<log::ControlDone> controls;  // one a control section
};

// What admission must know of a stream: sent when it is defined, and for every stream after recovery.
struct StreamAdmission {
    record::StreamPtr stream;
    std::vector<std::int64_t> end_offsets;  // a partition, everything committed counted
    std::int64_t dead_end_offset = 0;
    std::vector<std::shared_ptr<const dedup::Run>> runs;
    // Ids in the log that the runs lack, ascending by bucket. The first `sealed_count` are of entries up to
    // sealed_index, and a checkpoint under way makes runs of them; the others came behind that.
    std::vector<dedup::NewIds> recent;
    std::size_t sealed_count = 0;
    LogIndex sealed_index, recent_index;
    std::int64_t oldest_append_ms = INT64_MAX;  // last append of the oldest segment
    std::int64_t oldest_bucket = INT64_MAX;     // oldest dedup bucket with a run
    std::int64_t bytes = 0;                     // of its segments
    StoredEvent stored_event = {};              // set where some of its ids may be former ones
    std::uint32_t key_version = 0;              // of the first definition that had its DEDUP KEY
    bool awaits_ids = false;                    // apply is still changing them, so no event can be judged
    std::uint64_t dead_bytes = 0;               // of its dead letters
    bool uses_lz4 = false;                      // for the batches of Kafka's producers
};

namespace message {
struct Control {
    std::string section;
    log::ControlDone applied;
    bool alone = false;  // the entry's index becomes an id: nothing else may give one
    std::optional<Relay> relay = std::nullopt;
    // Set if apply cannot recover without it. Until `Recovered`, the entry gets this append time.
    std::optional<std::int64_t> early_append_ms = std::nullopt;
};
struct Leading {  // the raft loop: this node leads from here
    LogIndex next_index;
    Term term;
    LogIndex committed;
    // Which time that is. A change of members puts an entry between those of admission: that ends a leadership, too.
    std::uint64_t leadership_id = 0;
};
struct Resigned {};  // the raft loop: this node leads no more
struct Recovered {   // apply: everything before this leadership is applied
    std::uint64_t leadership_id = 0;
    std::vector<StreamAdmission> streams;
    std::int64_t last_append_ms = INT64_MIN;
    std::int64_t after_gap_ms = INT64_MIN;  // the last append that came 30 days after the one before
    std::vector<log::Leap> leaps;           // of append time, oldest first
    log::Producers producers = log::Producers();
    log::Staging staging = {};
    LogIndex restored_through = {};  // the last entry before the latest restore (base/logs.h); 0: there was none
    bool is_alone = false;           // a single node, whose wall clock no other machine checks
};
struct StreamDefined {
    StreamAdmission stream;
};
// The same stream by another definition, or with the events of an undo. Its ids are admission's own, unless they were
// awaited.
struct StreamAltered {
    StreamAdmission stream;
};
struct StreamDropped {
    ObjectId id;
};
struct CommittedUpTo {  // the raft loop
    LogIndex index;
};
struct AppliedUpTo {  // apply, after its rows are committed
    LogIndex index;
};
struct RunsAdopted {  // checkpoint: these runs hold every id up to `covered`; 0: some are in none yet
    ObjectId stream;
    std::vector<std::shared_ptr<const dedup::Run>> runs;
    LogIndex covered;
    std::int64_t oldest_append_ms = INT64_MAX;
    std::int64_t oldest_bucket = INT64_MAX;
    std::int64_t bytes = 0;  // of the stream's segments
    std::uint64_t dead_bytes = 0;
};
struct StreamNeeds {  // apply: what the stream would have proposed
    ObjectId stream;
    std::int64_t tick_due_ms = INT64_MAX;  // a tick at this append time or later; INT64_MAX: none
    bool keep_log = false;                 // a view is being built from it: RETAIN waits
};
struct DiskCut {  // apply: a cut of a stream with MIN. Admission ignores it while expiry is paused
    log::Retain retain;
    std::string mark;  // encoded; empty: there is no archive
};
struct CheckpointBegan {};
struct DiskState {  // the flusher
    bool full = false;
};
struct Stop {};
}  // namespace message

using AdmissionMessage =
    std::variant<IngestRequest, message::Control, message::Leading, message::Resigned, message::Recovered,
                 message::StreamDefined, message::StreamAltered, message::StreamDropped, message::CommittedUpTo,
                 message::AppliedUpTo, message::RunsAdopted, message::StreamNeeds, message::CheckpointBegan,
                 message::DiskState, message::DiskCut, message::Stop>;

// What a node decides by itself: nobody waits for an answer.
message::Control control_of(const log::Section& section, bool alone = false);

struct AdmissionCounters {  // read by metrics, written here
    std::atomic<std::uint64_t> entries{0}, entry_bytes{0}, accepted{0}, duplicates{0}, dead_lettered{0}, refused{0},
        bad_times{0}, answered_again{0}, busy{0}, outdated{0};
    std::atomic<std::uint64_t> saved_bytes{0};             // of entry_bytes, by compressing batches
    std::atomic<std::uint64_t> delayed{0}, backlog_us{0};  // throttle.h
    std::atomic<std::uint64_t> held{0}, held_now{0};       // held_requests.h
    std::atomic<std::uint64_t> measurement_waits{0};       // not counted in `held`
    std::atomic<std::uint64_t> dedup_memory_bytes{0}, dedup_table_ids{0};
    std::atomic<std::uint64_t> dedup_memory_needed_bytes{0};  // the dedup_memory that would hold all filters
};

// What stays from term to term, and may be read by any thread.
struct AdmissionBoard {
    explicit AdmissionBoard(Clock& clock) : append_clock(clock) {}
    AppendClock append_clock;  // each term begins it from the log
    AdmissionCounters counters;
    std::atomic<bool> ready{false}, disk_full{false};
    // Nothing is being built or in flight: after Stop, everything that was taken has been answered.
    std::atomic<bool> idle{true};
    std::atomic<bool> delays_answers{false};  // until apply has caught up (throttle.h)
    // Written from outside: how far the most advanced other voter has applied the log. UINT64_MAX: none is in reach.
    std::atomic<std::uint64_t> others_applied{UINT64_MAX};
    // Written from outside: the shard is on hold after a restore. It takes no events, and neither expires nor ticks.
    std::atomic<bool> is_held{false};
    // What was appended before this is older than AdmissionOptions::archive_keep_ms. It stands still while expiry is
    // paused.
    std::atomic<std::int64_t> archive_expired_ms{INT64_MIN};
};

// What the sinks of one stream need.
struct SinkHold {
    using Offsets = std::vector<std::int64_t>;  // by partition, the first offset that a sink lacks; 0 if absent
    std::optional<Offsets> offsets = {};        // of the lossless sinks, for which every cut waits
    std::uint64_t held_bytes = 0;               // the size of the expired segments that are kept for the sinks
    std::string refusal = {};                   // why the stream refuses events; empty if it accepts them
    std::optional<Offsets> unexpired = {};      // of all sinks, if one is not lossless. Only RETAIN waits for these
};
using SinkHolds = std::unordered_map<ObjectId, SinkHold>;

struct AdmissionOptions {
    ShardId shard;
    std::size_t dedup_memory = 128u << 20;
    record::FingerprintKey fingerprint_key = {};
    std::uint64_t apply_lag_bytes = 1ull << 30;
    std::shared_ptr<AdmissionBoard> board = nullptr;  // null: it has its own
    // See disk_budget.h. All three are null, or none.
    std::function<DiskRoom()> disk_room = nullptr;
    std::function<void()> reclaim_disk_space = nullptr;
    std::function<Readers(ObjectId stream)> readers_of = nullptr;
    std::function<std::vector<std::uint64_t>(const IngestRequest&)> view_bytes_of = nullptr;  // see DiskCost::add()
    std::int64_t archive_keep_ms = 0;
    bool expires = true;  // false: events and dedup ids stay, whatever their age
    // Offers work to other threads, which need not do it. Null: admission compresses all batches itself.
    std::function<void(std::function<void()>)> offer_work = nullptr;
    std::function<SinkHolds()> sink_holds = nullptr;  // as of the applied entries; null if there are no sinks
    std::function<std::shared_ptr<const log::EventCosts>()> event_costs = nullptr;  // null: nothing is measured
};

class Admission {
  public:
    struct Outputs {
        std::function<void(Proposal&&)> propose;          // to the raft loop
        std::function<void(LogIndex, Waiter&&)> wait_on;  // done when the index is committed
        // Ids cannot be read from the disk. The requests that need them are refused until runs_adopted brings better
        // ones; told once until then, a stream.
        std::function<void(const Error&)> ids_unreadable;
    };
    Admission(AdmissionOptions options, Clock& clock, Outputs outputs);
    ~Admission();

    void on_message(AdmissionMessage&& message);
    // Works off what came, proposes what may be proposed. Returns microseconds until it wants to be called again.
    std::int64_t step();
    // The end of the term. What was taken and is in no proposal was never stored, and is told so (not_leader); the raft
    // loop tells the others once the log has decided.
    void resign();

    const AppendClock& append_clock() const { return clock_; }
    const AdmissionCounters& counters() const { return counters_; }
    bool ready() const { return board_->ready; }
    // Requests that were taken and are in no entry yet: while there are any, the owner leaves the rest in queue 1,
    // whose bound in bytes then holds.
    bool has_backlog() const { return !requests_.empty(); }

  private:
    struct PartitionTail;
    struct StreamState;
    struct Pending;
    // An amount for each proposed entry, until something has reached that entry.
    class Backlog {
      public:
        void add(LogIndex index, std::uint64_t amount) {
            entries_.emplace_back(index, amount);
            sum_ += amount;
        }
        void reach(LogIndex index) {
            for (; !entries_.empty() && entries_.front().first <= index; entries_.pop_front())
                sum_ -= entries_.front().second;
        }
        std::uint64_t sum() const { return sum_; }

      private:
        std::deque<std::pair<LogIndex, std::uint64_t>> entries_;
        std::uint64_t sum_ = 0;
    };

    void look_at_disk(std::int64_t now_us);
    bool waits_for_disk(const IngestRequest& request, std::int64_t now_us);
    bool needs_new_entry(const IngestRequest& request);
    Status check_streams(const IngestRequest& request);
    void admit(IngestRequest&& request);
    // Holds the requests that must wait. Returns whether a request is ready at the front of requests_.
    bool has_next_request(std::int64_t now_us);
    void end_holding();
    void throttle(const IngestRequest& request, const Throttle::Load& load, const std::vector<Throttle::Load>& others,
                  Waiter& waiter);
    std::int64_t release_answers(std::int64_t now_us);  // returns the microseconds until the next one is due
    bool refuses_outdated(const StreamState& state, IngestRequest& request);
    void note_rows(const IngestRequest& request);
    void admit_records(StreamState& state, IngestRequest& request, IngestOutcome& outcome, LogIndex& wait_on);
    void admit_rest_of_source(SourcePosition& source, IngestOutcome& outcome, LogIndex& wait_on);
    void note_counts(const StreamState& state);
    void try_out(StreamState& state, IngestRequest&& request);
    struct Room {
        std::size_t records = 0, bytes = 0;
    };
    static std::vector<Room> rooms_for(const StreamState& state, const record::DecodedEvents& events);
    // Which of the events [begin, begin + count) the log holds.
    Status look_up(StreamState& state, const record::DecodedEvents& events, std::size_t begin, std::size_t count,
                   std::vector<dedup::Index::Found>& found);
    void admit_events(StreamState& state, IngestRequest& request, IngestOutcome& outcome, LogIndex& wait_on);
    void admit_batch(StreamState& state, IngestRequest& request, IngestOutcome& outcome, LogIndex& wait_on);
    bool is_in_sequence(const log::Produced& produced, bool follows_unstored, IngestOutcome& outcome,
                        LogIndex& wait_on);
    Status store_batch(StreamState& state, IngestRequest& request, IngestOutcome& outcome, LogIndex& wait_on);
    bool is_in_transaction(const IngestRequest& request, IngestOutcome& outcome) const;
    Status stage_batch(const StreamState& state, const IngestRequest& request, IngestOutcome& outcome);
    void add_step(const log::StagingStep& step);
    bool is_duplicate(StreamState& state, const record::Fingerprint& id, dedup::Place place, dedup::Index::Found& hit);
    std::int64_t time_of(std::int64_t event_time_ms, IngestOutcome& outcome) const;
    void close_batch(const StreamState& state, PartitionTail& tail) const;
    void compress_last_batch(const StreamState& state, PartitionTail& tail) const;
    void close_pending_batches();
    void close_if_full(const StreamState& state, PartitionTail& tail, std::size_t record_bytes) const;
    void count_events(StreamState& state, const IngestOutcome& outcome);
    void keep_rejected(StreamState& state, const IngestRequest& request, const record::DecodedEvents& events,
                       IngestOutcome& outcome);
    void touch(StreamState& state);
    bool was_answered(IngestRequest& request);
    void keep_answer(const RequestKey& key, const IngestOutcome& outcome);
    void add_control(message::Control&& control);
    void open_pending();
    bool is_of_another_term(const std::optional<Relay>& relay) const { return relay && relay->term != term_; }
    void begin_bucket(StreamState& state);
    bool may_propose() const;
    void seal_and_propose();
    void expire();
    // Every Retain entry is proposed here, so that no cut takes events that a sink holds (SinkHold). A stream
    // with such a sink is in sink_holds_, and its cut may free less than `retain` asks for.
    enum class Cut : std::uint8_t { by_retention, for_disk };
    void propose_cut(const StreamState& state, log::Retain retain, Cut cut, std::string_view mark = {});
    void cut_for_disk(message::DiskCut&& cut);
    void look_at_sinks();
    Status check_sink_holds(const IngestRequest& request) const;
    void tick();
    void refuse(IngestRequest&& request, Error error);
    Error without_ids(StreamState& state, const Error& why, bool was_begun);
    DiskCost disk_cost_of(const IngestRequest& request) const;
    std::size_t ids_max() const;  // in tables, whatever the streams: what dedup_memory has room for
    // Above: too_large. A checkpoint begins when half of ids_max() are there, so whoever waits for room gets it.
    std::size_t request_ids_max() const { return ids_max() / 2; }
    void share_dedup_memory();
    void note_dedup_memory_needed(std::size_t wanted_bytes);
    StreamState* find(ObjectId id);
    Status check_ids_are_current(const StreamState& state, const IngestRequest& request) const;
    void define(StreamAdmission&& admission);
    void take_ids(StreamState& state, StreamAdmission& admission);
    void alter(StreamState& state, StreamAdmission&& altered);

    AdmissionOptions options_;
    std::shared_ptr<AdmissionBoard> board_;
    Clock& raw_clock_;
    AppendClock& clock_;
    Outputs outputs_;
    AdmissionCounters& counters_;

    std::deque<IngestRequest> requests_;  // arrived, not yet in an entry
    std::deque<message::Control> controls_;
    std::unordered_map<ObjectId, std::unique_ptr<StreamState>> streams_;
    std::unique_ptr<Pending> pending_;
    std::vector<StreamState*> touched_;  // have records in the pending entry
    LogIndex restored_through_;
    log::Producers producers_;  // what is pending and in flight counted
    log::Staging staging_;      // the same
    RowChanges row_changes_;    // the same

    bool leading_ = false, recovered_ = false, stopping_ = false;
    Term term_;
    std::uint64_t leadership_id_ = 0;
    LogIndex next_index_;   // of the pending entry
    LogIndex first_index_;  // of this leadership
    LogIndex committed_, applied_;
    Backlog unapplied_;     // bytes that this node has not applied
    Backlog unfollowed_;    // bytes that no other voter has applied
    Backlog unsealed_ids_;  // dedup ids that no run holds yet
    Backlog unwritten_;     // bytes that this node may still write for its entries
    Throttle throttle_;
    HeldRequests held_{throttle_};
    std::uint64_t pending_ids_ = 0, pending_writes_ = 0;
    DiskBudget disk_budget_;
    std::int64_t next_disk_look_us_ = 0;
    std::int64_t counts_since_us_ = -1;  // since when counts wait without an entry
    std::int64_t next_expiry_us_ = 0, next_clock_look_us_ = 0;
    bool expiry_paused_ = false;
    SinkHolds sink_holds_;                   // as of the last look_at_sinks()
    std::int64_t next_tick_ms_ = INT64_MAX;  // the least of the streams' tick_due_ms
    std::int64_t next_share_us_ = 0;
    std::size_t warned_dedup_memory_ = 0;  // the size that the last warning advised
};

}  // namespace weir::replica
