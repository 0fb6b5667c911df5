#include "shard/local_shard.h"

#include "apply/queued_drops.h"
#include "base/limits.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "definitions/archive_objects.h"
#include "definitions/erased_keys.h"
#include "definitions/sink_holds.h"
#include "durable/look.h"
#include "durable/parts.h"
#include "log/section_effects.h"
#include "log/staging.h"
#include "obs/log.h"
#include "os/bell.h"
#include "os/inbox.h"
#include "os/priority.h"
#include "os/progress.h"
#include "os/snapshot.h"
#include "os/task_pool.h"
#include "os/thread.h"
#include "os/turn.h"
#include "os/usage.h"
#include "replica/flusher.h"
#include "replica/leadership.h"
#include "replica/raft_loop.h"
#include "shard/copy_server.h"
#include "shard/disk_reserve.h"
#include "shard/disk_watch.h"
#include "shard/patient_disk.h"
#include "shard/scrubber.h"
#include "shard/shard_metrics.h"
#include "shard/stream_facts.h"
#include "shard/view_bytes.h"

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstdlib>
#include <deque>
#include <map>
#include <span>
#include <thread>
#include <utility>
#include <variant>
#include <vector>

namespace weir::shard {
namespace {

struct WantCheckpoint {
    bool is_last = false;
};
struct WantMend {};
struct PauseBuilds {};
struct LeaderBegins {  // this node leads from the entry behind `after` on
    LogIndex after;
    std::uint64_t leadership_id = 0;
};
using VoterDisks = std::vector<apply::VoterDisk>;
using ApplyWork = std::function<void(apply::Applier&)>;
using ApplyMessage = std::variant<log::Committed, apply::CheckpointDone, WantCheckpoint, WantMend, PauseBuilds,
                                  LeaderBegins, apply::RepairDone, log::Watch, apply::CopyOrder, ApplyWork>;

// An entry up to this is written and synced by the admission thread itself: nothing else could be proposed meanwhile
// (replica/admission.cc), and waking the flusher takes as long as a fast disk. Larger ones overlap with what comes in.
constexpr std::size_t flush_here_bytes_max = 64 * limits::kib;
// A flush this large shows that requests queue for the disk, so the log gets it first. The next checkpoint may have to
// sync what segments have held back, and acknowledgements wait for that. So only this much is held between two.
constexpr std::uint64_t burst_flush_bytes_min = 512 * limits::kib, burst_bytes_max = 64 * limits::mib;
// While rows wait for their time and that is soon, apply is woken for so much at once, and for fewer bytes not at all.
constexpr std::size_t apply_bytes_min = 8 * limits::kib;
constexpr std::size_t unread_bytes_min = 64 * limits::kib;  // the same while no reader would notice the delay
constexpr std::int64_t apply_sleep_us_max = 20'000;
constexpr std::int64_t settle_every_us = 2'000;  // while entries wait
constexpr std::int64_t early_commit_share = 5;   // commits for a reader that waits take a fifth of the time at most
constexpr std::int64_t disk_space_log_every_us = 60'000'000;
constexpr std::int64_t reads_expected_us = 3'000'000;  // after the last one
constexpr std::chrono::milliseconds drain_max{5'000};
constexpr std::int64_t compactions_every_us = 1'000'000, disk_cuts_every_us = 100'000;
// How long the log is kept for the archive, although a DELETE wants it gone, or the disk is full.
constexpr std::int64_t deletion_waits_for_archive_us = 60'000'000, full_disk_waits_for_archive_us = 5'000'000;
constexpr std::size_t copy_requests_max = 16;
constexpr std::int64_t refusal_counts_us = 90'000'000;  // longer than a cut waits for other programs
constexpr std::chrono::milliseconds final_checkpoint_max{20'000};

// A disk error: exit code 74 at once, so that nothing is acknowledged after it. The log replays what was durable.
[[noreturn]] void end_process(const char* what, const Error& error) {
    obs::log(obs::Level::error, "disk_error",
             {{"what", what},
              {"code", errc_name(error.code)},
              {"error", error.detail},
              {"errno", std::to_string(error.os_errno)}});
    if (error.code == Errc::corrupt) obs::log(obs::Level::error, "damaged_data", {{"try", "weir doctor"}});
    std::_Exit(74);
}

// What an entry counts in queue 2.
std::size_t bytes_of(const log::Committed& entry) {
    return entry.buffer ? entry.buffer->plain_bytes() + entry.buffer->carried_bytes : 0;
}

// Measures the time from the commit of a log entry until queries see it. One entry is timed at a time, so the cost does
// not grow with the load. on_committed() belongs to the raft loop, on_visible() to the apply thread.
class QueryLag {
  public:
    // Call it before the entry is handed to apply.
    void on_committed(LogIndex index, Clock& clock) {
        if (timed_.load() != 0) return;
        since_us_ = clock.monotonic_us();
        timed_ = index.value;
    }
    void on_visible(LogIndex index, Clock& clock, const obs::Histogram& seconds) {
        const std::uint64_t timed = timed_.load();
        if (timed == 0 || index.value < timed) return;
        const std::int64_t lag_us = clock.monotonic_us() - since_us_.load();
        timed_ = 0;
        seconds.observe(static_cast<double>(lag_us) / 1e6);
    }

  private:
    std::atomic<std::uint64_t> timed_{0};  // 0: none
    std::atomic<std::int64_t> since_us_{0};
};

class Shard final : public LocalShard {
  public:
    Shard(LocalShardOptions options, os::Disk& disk, Clock& clock)
        : options_(std::move(options)),
          disk_(disk),
          clock_(clock),
          dir_(shard_dir(options_.data_dir, options_.shard)),
          wal_dir_(options_.data_dir + "/wal"),
          disk_reserve_(disk, options_.data_dir, options_.disk_reserve_bytes / 3, options_.disk_reserve_bytes),
          apply_disk_(patient_disk(
              disk, [this](const Error& full) { return commit_waits(full.detail); },
              [this](const Error& error) { suspect(error); })),
          checkpoint_disk_(patient_disk(disk, [this](const Error& full) { return checkpoint_waits(full); })) {}

    ~Shard() override { stop(); }  // NOLINT(bugprone-exception-escape): TRY takes only values that are there

    Status open(obs::Metrics& metrics, std::function<void(std::shared_ptr<const apply::Definitions>)> on_definitions);
    void start() override;
    void stop() override;

    ShardId id() const override { return options_.shard; }
    bool take(replica::IngestRequest&& request) override {
        std::size_t bytes = request.body.capacity() + request.events->memory_bytes() +
                            (request.batch ? request.batch->memory_bytes() : 0) + 1;
        if (request.source)
            for (const replica::IngestRequest& other : request.source->others)
                bytes += other.body.capacity() + other.events->memory_bytes();
        request.arrived_us = clock_.monotonic_us();
        if (request_inbox_.post(std::move(request), bytes)) return true;
        turned_away_.fetch_add(1, std::memory_order_relaxed);
        return false;
    }
    void wake() override { admission_inbox_.interrupt(); }
    bool propose(shard::Control&& control) override {
        return admission_inbox_.post(replica::message::Control{std::move(control.section), std::move(control.applied),
                                                               control.gives_id, control.relay});
    }
    std::int64_t append_clock_ms() const override { return admission_->board().append_clock.published_ms(); }
    record::FingerprintKey fingerprint_key() const override { return options_.fingerprint_key; }
    std::size_t backlog_bytes() const override { return apply_inbox_.bytes() + read_back_bytes_; }
    log::EventCost event_cost(ObjectId stream) const override {
        const std::shared_ptr<const log::EventCosts> costs = applier_->event_costs();
        const auto found = costs->find(stream);
        return found == costs->end() ? log::EventCost() : found->second;
    }
    // On a full disk the entry that raises the format may have to wait, and reads must not.
    bool ready() const override { return admission_->ready() && (!is_raising_format_ || disk_full()); }
    bool disk_full() const override { return admission_->board().disk_full; }
    DiskHealth disk_health() const override { return disk_watch_.health(); }
    LogIndex committed() const override { return raft_->committed(); }
    Logs logs() const override { return logs_; }
    LogIndex visible() const override { return LogIndex(visible_.value()); }
    bool wait_visible(LogIndex index, std::chrono::milliseconds timeout) override {
        expect_reads();
        if (visible() >= index) return true;
        // An index that may never come must not hurry every commit from now on.
        const std::uint64_t wanted = std::min(index.value, known_end().value + 1);
        for (std::uint64_t before = awaited_; before < wanted;)
            if (awaited_.compare_exchange_weak(before, wanted)) {
                apply_inbox_.interrupt();
                break;
            }
        return timeout.count() > 0 && visible_.wait_for(index.value, timeout);
    }
    bool wait_defined(LogIndex index, std::chrono::milliseconds timeout) override {
        if (visible() >= index) return true;
        return queued_.wait_for(index.value, timeout) &&
               wait_visible(std::min(index, LogIndex(last_definition_.load())), timeout);
    }
    void expect_reads() override {
        const std::int64_t now_us = clock_.monotonic_us();
        if (reads_until_us_.exchange(now_us + reads_expected_us) <= now_us) apply_inbox_.interrupt();
    }
    bool receive(consensus::NodeId from, std::string&& message) override;
    // The caller does not take a turn. If the links' thread did, it could be held there by a leader that sends large
    // entries again and again, because their acknowledgements wait for that same thread.
    void tell(replica::RaftMessage&& message) override {
        (void)raft_inbox_.post(std::move(message));
        raft_bell_.ring();
    }
    const replica::RaftLoop& raft() const override { return *raft_; }
    void others_applied(LogIndex index) override {
        admission_->others_applied(index);
        wake();
    }
    Format format() const override { return format_; }
    std::uint64_t logged_bytes() const override { return flusher_->counters().bytes; }
    std::uint64_t plain_logged_bytes() const override { return plain_logged_bytes_; }
    LogIndex checkpointed() const override { return LogIndex(applier_->counters().checkpoint_index); }
    EventCounts applied_events() const override {
        const apply::ApplyCounters& all = applier_->counters();
        return {all.stored, all.duplicate, all.dead_lettered, all.refused};
    }
    bool can_read() const override { return recovered_; }
    std::int64_t last_append_ms() const override { return last_append_ms_; }
    std::string trouble() const override;
    log::History history() const override { return applier_->history(); }
    void scrub(ScrubAsk why) override { scrubber_->ask(why); }
    void suspect(const Error& error) override { scrubber_->suspect(error); }
    ScrubState scrub_state() const override;
    void set_archive_state(ArchiveState state) override {
        if (state.uploaded != archive_state_.get()->uploaded)
            tell(replica::message::Archived{LogIndex(state.uploaded)});
        archive_state_.set(std::make_shared<ArchiveState>(std::move(state)));
    }
    ArchiveState archive_state() const override { return *archive_state_.get(); }
    std::int64_t archive_expired_ms() const override { return admission_->board().archive_expired_ms; }
    apply::DiskShortfall disk_shortfall() const override { return *shortfall_.get(); }
    void set_voters_disks(VoterDisks voters) override {
        voters_disks_.set(std::make_shared<VoterDisks>(std::move(voters)));
    }
    LogIndex last_drop() const override { return LogIndex(last_drop_); }
    apply::LastRemoval last_removal(ObjectId relation) const override { return applier_->last_removal(relation); }
    std::uint64_t spared_bytes(ObjectId stream) const override { return applier_->spared_bytes(stream); }
    void ask_for_copy(std::string_view request, const std::function<void(Result<std::string>)>& answer) override;
    void watch(log::Watch&& watch) override { (void)apply_inbox_.post(ApplyMessage(std::move(watch))); }
    std::string data_dir() const override { return dir_; }

  private:
    void tell_admission(replica::AdmissionMessage&& message) { (void)admission_inbox_.post(std::move(message)); }
    void wake_apply(ApplyMessage&& message) {
        (void)apply_inbox_.post(std::move(message));
        apply_inbox_.interrupt();
    }
    Status may_start(const std::map<ShardId, log::RecoveredShard>& shards);
    replica::RaftLoop::Outputs raft_outputs();
    apply::Applier::Outputs applier_outputs(
        std::function<void(std::shared_ptr<const apply::Definitions>)> on_definitions);
    Scrubber::Shard scrubbed_shard();
    void admission_thread();
    void drive_raft();
    void raft_thread();
    void watch_disk();
    void probe_thread();
    void order_copy(std::uint64_t number, apply::CopyOrder&& order, std::vector<log::RecoveredEntry> rest = {});
    void order_copy_with_log(std::uint64_t number, const apply::CopyOrder& order);
    void copy_thread();
    void drive_flusher();
    void flusher_thread();
    bool clear_log(LogIndex purge, bool is_urgent);
    void apply_thread();
    Status run_apply();
    Status take_apply_messages(bool may_look_ahead);
    apply::Awaited await_room(std::uint64_t wanted_bytes);
    bool stop_flow(log::StopFlow stop, std::int64_t append_ms);
    bool is_awaited() const { return awaited_ > visible().value; }
    Result<std::int64_t> settle_rows(bool is_drained);
    void checkpoint_thread();
    Status check_databases();
    void fail(const char* what, const Error& error);
    bool give_room();
    void propose_compactions();
    void propose_disk_cuts();
    void note_room_wanted(const replica::IngestRequest& request, std::span<const std::uint64_t> view_bytes);
    void add_refused_need(apply::DiskShortfall own, VoterDisks& voters);
    void look_for_room(const replica::FlushJob::Item& item);
    bool makes_room() const { return frees_at_ > checkpointed().value; }
    bool has_open_drop() const { return last_drop_ > checkpointed().value || frees_rows_; }
    replica::DiskRoom disk_room() const;
    replica::Readers readers_of(ObjectId stream);
    replica::SinkHolds sink_holds();
    bool wait_for_disk_space(const char* who, const std::string& why);
    bool checkpoint_waits(const Error& full) { return wait_for_disk_space("checkpoint_waits_for_disk", full.detail); }
    bool commit_waits(const std::string& why);
    // Less free: rows and checkpoints wait.
    std::uint64_t disk_min_bytes() const { return options_.disk_reserve_bytes / 6; }

    LocalShardOptions options_;
    os::Disk& disk_;
    Clock& clock_;
    std::string dir_, wal_dir_;
    DiskReserve disk_reserve_;
    DiskWatch disk_watch_{clock_};
    std::deque<log::Committed> unapplied_;  // the apply thread's: what it has taken from its inbox
    std::vector<ApplyMessage> apply_messages_;
    std::atomic<std::uint64_t> frees_at_{0};  // the last entry that frees disk space
    std::atomic<std::uint64_t> last_drop_{0};
    std::atomic<bool> frees_rows_{false};  // of a view or table that was dropped
    // The free space that the last request that did not fit would have needed, and the time at which that need expires.
    std::atomic<std::uint64_t> free_bytes_wanted_{0};
    std::atomic<std::int64_t> free_bytes_wanted_until_us_{0};
    std::atomic<std::int64_t> reads_until_us_{0};
    std::atomic<std::uint64_t> awaited_{0};  // the highest index that a reader has waited for
    std::int64_t early_commit_us_ = 0;       // not before this. The apply thread's
    os::Snapshot<apply::Definitions> definitions_{nullptr};
    std::shared_ptr<const apply::Definitions> readers_as_of_;  // the admission thread's, as is the next
    std::map<ObjectId, replica::Readers> readers_;
    std::shared_ptr<const apply::ObjectMap> holds_as_of_;  // the admission thread's, as are the next two
    apply::StreamHolds holds_;
    apply::Backlogs backlogs_;
    ViewBytes view_bytes_;
    std::unique_ptr<os::Disk> apply_disk_, checkpoint_disk_;
    std::atomic<std::int64_t> next_disk_space_log_us_{0};

    os::Inbox<replica::IngestRequest> request_inbox_{options_.inbox_bytes_max};  // queue 1
    os::Inbox<replica::AdmissionMessage> admission_inbox_{SIZE_MAX};  // what the shard's own threads tell admission
    os::Inbox<replica::RaftMessage> raft_inbox_{SIZE_MAX};
    os::Inbox<replica::FlushJob> flusher_inbox_{SIZE_MAX};
    os::Inbox<ApplyMessage> apply_inbox_{options_.apply_queue_bytes_max};
    os::Inbox<apply::CheckpointJob> checkpoint_inbox_{SIZE_MAX};
    os::Inbox<std::function<void()>> copy_inbox_{copy_requests_max};  // work on copies_
    // The raft loop and the flusher are driven by whoever has something for them; their own threads are for timers, and
    // for flushes that should not hold up admission.
    os::Turn raft_turn_, flusher_turn_;
    std::vector<replica::RaftMessage> raft_messages_;  // of the turn
    std::vector<replica::FlushJob> flush_jobs_;        // likewise
    std::atomic<std::int64_t> raft_due_us_{0};         // its next timer, of the monotonic clock
    std::atomic<std::int64_t> raft_sleeps_until_us_{0};
    std::atomic<std::int64_t> flusher_wait_us_{0};
    std::atomic<std::size_t> flushing_bytes_{0};  // taken from the inbox and not written: the disk hangs, or is full
    std::atomic<bool> is_log_busy_{false};        // segments hold their write-back
    std::atomic<std::uint64_t> burst_bytes_{0};   // since the last checkpoint began
    std::atomic<bool> is_hung_{false};            // a flush takes too long
    std::atomic<bool> ids_are_damaged_{false}, apply_has_ended_{false};
    std::atomic<Format> format_{format_oldest};
    std::atomic<bool> is_raising_format_{false};
    LogIndex applied_before_;        // this start
    std::uint64_t state_bytes_ = 0;  // of data.mdb, which never shrinks; the checkpoint thread's
    Logs logs_;
    os::Snapshot<ArchiveState> archive_state_{std::make_shared<ArchiveState>(
        ArchiveState{options_.archive_wal_bytes > 0 ? ArchiveState::Phase::starting : ArchiveState::Phase::off})};
    LogIndex deletion_;  // whose purge waits for the log, since the time below; the apply thread's
    std::int64_t deletion_since_us_ = 0;
    os::Bell raft_bell_, flusher_bell_, probe_bell_;
    os::Progress visible_;
    os::Progress queued_;                            // the last entry that was given to apply
    std::atomic<std::uint64_t> last_definition_{0};  // the last of those that may define something
    std::atomic<std::int64_t> last_append_ms_{0};
    std::atomic<std::uint64_t> turned_away_{0};  // by queue 1
    std::atomic<std::uint64_t> plain_logged_bytes_{0};
    std::atomic<std::size_t> read_back_bytes_{0};  // of the entry at hand, where queue 2 was full
    std::atomic<bool> recovered_{false}, finish_{false}, last_checkpoint_made_{false}, waits_for_disk_space_{false};
    bool started_ = false, stopped_ = false;

    std::unique_ptr<stream::StateStore> state_;
    std::unique_ptr<replica::Leadership> admission_;
    std::unique_ptr<replica::Flusher> flusher_;
    std::unique_ptr<replica::RaftLoop> raft_;
    std::unique_ptr<apply::Applier> applier_;
    std::unique_ptr<CopyServer> copies_;
    std::unique_ptr<Scrubber> scrubber_;
    std::uint64_t leadership_id_ = 0;  // that apply was asked about last; the apply thread's
    obs::Histogram flush_seconds_, query_lag_seconds_;
    QueryLag query_lag_;

    // The admission thread posts, and also compresses. A task whose batch it has taken holds no bytes.
    os::TaskPool compressors_{
        "weir-compress",
        {.threads = std::clamp<std::size_t>(os::usable_cores() / 2, 1, 4), .cost_max = 4096, .starts_on_demand = true}};
    std::jthread threads_[7];
    std::jthread repair_thread_;   // the apply thread's; there is one while a dedup run is made again
    std::jthread rewrite_thread_;  // likewise, while segments are rewritten
    std::int64_t compactions_due_us_ = 0, disk_cuts_due_us_ = 0;
    std::atomic<bool> holds_requests_{false}, delays_answers_{false};
    std::atomic<std::size_t> compactions_proposed_{0};  // and not applied yet
    std::atomic<bool> backup_awaits_round_{false};
    os::Snapshot<apply::DiskShortfall> shortfall_{std::make_shared<apply::DiskShortfall>()};
    os::Snapshot<VoterDisks> voters_disks_{std::make_shared<VoterDisks>()};
};

Status Shard::open(obs::Metrics& metrics,
                   std::function<void(std::shared_ptr<const apply::Definitions>)> on_definitions) {
    flush_seconds_ = metrics.histogram("weir_wal_flush_seconds", "Disk sync latency of the write-ahead log.",
                                       {0.0001, 0.0002, 0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.5, 1, 5});
    query_lag_seconds_ =
        metrics.histogram("weir_query_lag_seconds", "Time from the commit of a log entry until queries see it.",
                          {0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1, 5, 30, 300});
    disk_reserve_.give();
    copies_ = std::make_unique<CopyServer>(
        CopyServer::Options{options_.data_dir, options_.shard, options_.fingerprint_key.seed,
                            options_.disk_reserve_bytes},
        disk_, clock_,
        CopyServer::Shard{
            .committed = [this] { return raft_->committed(); },
            .members_at = [this](LogIndex index) { return raft_->members_at(index); },
            .order = [this](std::uint64_t number, apply::CopyOrder&& order) { order_copy(number, std::move(order)); },
            .order_with_log = [this](std::uint64_t number,
                                     apply::CopyOrder&& order) { order_copy_with_log(number, order); },
            .damaged = [this](const Error& error) { suspect(error); },
            .hurry_erasure =
                [this] {
                    const auto present = definitions_.get();
                    if (!present) return LogIndex();
                    const LogIndex last = apply::ErasureRound::of(*present->objects).last_deletion;
                    if (applier_->counters().erased_index < last.value) backup_awaits_round_ = true;
                    return last;
                },
            .erased = [this] { return LogIndex(applier_->counters().erased_index); }});
    scrubber_ = std::make_unique<Scrubber>(scrubbed_shard(), disk_, clock_);
    // A log that lost its end is refused before it is gone on with: what can still be saved of it stands behind that
    // end.
    auto wal =
        TRY(log::Wal::open(disk_, wal_dir_, options_.wal, [this](const auto& shards) { return may_start(shards); }));
    TRY(copies_->clear());
    TRY(disk_.make_dirs(dir_));
    state_ = TRY(stream::open_lmdb(dir_ + "/state", options_.state_map_bytes));

    replica::AdmissionOptions admission{options_.shard, options_.dedup_memory, options_.fingerprint_key,
                                        options_.apply_lag_bytes};
    admission.disk_room = [this] { return disk_room(); };
    admission.reclaim_disk_space = [this] {
        wake_apply(ApplyWork([](apply::Applier& applier) { applier.reclaim_disk_space(); }));
    };
    admission.readers_of = [this](ObjectId stream) { return readers_of(stream); };
    admission.view_bytes_of = [this](const replica::IngestRequest& request) {
        std::vector<std::uint64_t> view_bytes = view_bytes_.of(definitions_.get(), request, append_clock_ms());
        note_room_wanted(request, view_bytes);  // admission asks only about a request that it may have to refuse
        return view_bytes;
    };
    admission.sink_holds = [this] { return sink_holds(); };
    admission.event_costs = [this] { return applier_->event_costs(); };
    admission.archive_keep_ms = options_.archive_keep_ms;
    admission.expires = options_.expires;
    admission.offer_work = [this](std::function<void()> work) { (void)compressors_.post(std::move(work)); };
    replica::Leadership::Outputs led;
    led.admission.propose = [this](replica::Proposal&& proposal) {
        (void)raft_inbox_.post(replica::message::Propose{std::move(proposal)});
    };
    led.admission.wait_on = [this](LogIndex index, replica::Waiter&& waiter) {
        (void)raft_inbox_.post(replica::message::WaitOn{index, std::move(waiter)});
    };
    led.admission.ids_unreadable = [this](const Error& error) {
        obs::log(obs::Level::error, "dedup_ids_unreadable", {{"error", error.detail}});
        wake_apply(WantMend{});
    };
    led.recover = [this](LogIndex after, std::uint64_t id) { wake_apply(LeaderBegins{after, id}); };
    admission_ = std::make_unique<replica::Leadership>(std::move(admission), clock_, std::move(led));

    replica::RaftLoop::Options raft{
        .shard = options_.shard, .incarnation = options_.incarnation, .seed = options_.seed};
    raft.archive_bytes = options_.archive_wal_bytes;
    if (options_.replication) {
        raft.self = options_.replication->self;
        raft.applied = applied_before_;
        raft.keep_bytes = options_.replication->wal_keep;
    }
    log::RecoveredShard recovered;
    if (const auto it = wal->recovered().find(options_.shard); it != wal->recovered().end()) recovered = it->second;
    wal->forget_recovered();
    raft_ = TRY(replica::RaftLoop::start(std::move(raft), clock_, disk_, wal_dir_, recovered, raft_outputs()));
    logs_ = raft_->view()->latest.logs;
    const LogIndex wal_checkpoint = recovered.start.checkpoint_index;
    recovered = {};

    const auto drop_log = [this](bool spares_running_peers) {
        tell(replica::message::DropKept{spares_running_peers});
        wake_apply(WantCheckpoint{});
    };
    flusher_ = std::make_unique<replica::Flusher>(
        std::move(wal), disk_, options_.data_dir, options_.disk_reserve_bytes, clock_,
        replica::Flusher::Outputs{
            .persisted =
                [this](ShardId, replica::message::Persisted&& told) {
                    (void)raft_inbox_.post(std::move(told));
                    drive_raft();
                    if (flusher_inbox_.bytes() > 0) flusher_bell_.ring();
                },
            .disk_full = [this](bool full) { tell_admission(replica::message::DiskState{full}); },
            .wants_checkpoint = [this](ShardId) { (void)apply_inbox_.post(WantCheckpoint{}); },
            .flushed = [this](std::int64_t us) { flush_seconds_.observe(static_cast<double>(us) / 1e6); },
            .fatal = [](const Error& error) { end_process("write-ahead log", error); },
            .before_format = options_.before_format,
            .log_is_damaged =
                [this, drop_log] {
                    tell(replica::message::Archived{committed()});
                    drop_log(false);
                },
            .log_is_unwanted =
                [this, drop_log](bool is_urgent) {
                    is_urgent ? drop_log(true) : tell(replica::message::DropKept{true, /*spares_absent_peers=*/true});
                }});

    apply::ApplyOptions apply;
    apply.shard = options_.shard;
    apply.dir = dir_;
    apply.wal_dir = wal_dir_;
    apply.dedup_memory = options_.dedup_memory;
    apply.fingerprint_key = options_.fingerprint_key;
    apply.views_cache_bytes = options_.views_cache_bytes;
    // More memory than the default means fewer checkpoints and fewer reads of view.db. Beyond eight times as much, a
    // checkpoint and the replay after a crash would take too long.
    const std::uint64_t times_memory =
        std::clamp<std::uint64_t>(options_.views_cache_bytes / limits::views_cache_bytes, 1, 8);
    apply.checkpoint_dirty_bytes *= times_memory;
    // 32 MiB by default.
    apply.database.cache_kib = static_cast<int>(
        std::clamp<std::uint64_t>(options_.views_cache_bytes / 3, 8 * limits::mib, 256 * limits::mib) / limits::kib);
    apply.memory_bytes = options_.memory_bytes;
    apply.last_at_start = raft_->last_at_start();
    apply.readable_from = raft_->readable_from();
    if (options_.replication) {
        apply.may_lead_later = true;
        apply.start = options_.replication->start;
        apply.can_get_copy = options_.replication->damaged != nullptr;
    }
    apply.wal_checkpoint = wal_checkpoint;
    apply.disk_min_bytes = disk_min_bytes();
    apply.disk_reserve_bytes = options_.disk_reserve_bytes;
    apply.erases_leftovers = apply.measures_sizes = true;
    apply.slows_when_quiet = options_.defers_rows;
    apply.thread_cpu_us = os::cpu_us_of_this_thread;
    apply.database.wait_for_disk_space = [this] { return commit_waits("a commit of SQLite found no room"); };
    apply.checkpoint_every_us = options_.checkpoint_every_us;
    apply.sqlite_log_bytes_max = options_.sqlite_log_bytes_max;
    apply.partition.is_log_busy = &is_log_busy_;
    apply.log_files_max = options_.log_files_max;
    applier_ =
        TRY(apply::Applier::open(apply, *apply_disk_, clock_, *state_, applier_outputs(std::move(on_definitions))));
    format_ = applier_->format();
    // A node that is alone leads already. Apply knows of it before it lets anybody read.
    for (auto& message : admission_inbox_.drain())
        admission_->on_message(std::move(message));
    register_metrics(metrics,
                     {admission_->board(), flusher_->counters(), applier_->counters(), *raft_, visible_, turned_away_,
                      [this] { return request_inbox_.bytes(); }, [this] { return apply_inbox_.bytes(); }});
    return {};
}

replica::RaftLoop::Outputs Shard::raft_outputs() {
    return {
        .flush =
            [this](replica::FlushJob&& job) {
                std::size_t bytes = 1;
                for (const auto& item : job.items) {
                    bytes += item.buffer ? item.buffer->plain_bytes() : item.own.size();
                    look_for_room(item);
                }
                plain_logged_bytes_.fetch_add(bytes, std::memory_order_relaxed);
                (void)flusher_inbox_.post(std::move(job), bytes);
            },
        .committed =
            [this](log::Committed&& entry) {
                const std::size_t bytes = bytes_of(entry);
                const bool is_awaited = !entry.done.empty();
                if (recovered_) query_lag_.on_committed(entry.index, clock_);
                if (entry.is_command && (!entry.buffer || log::may_define(*entry.buffer)))
                    last_definition_ = entry.index.value;
                queued_.advance(entry.index.value);
                ApplyMessage message(std::move(entry));
                const bool has_room = apply_inbox_.post(std::move(message), bytes);
                if (is_awaited) apply_inbox_.interrupt();
                if (has_room) return;
                // Queue 2 is full: apply reads this one from the write-ahead log when it gets there.
                std::get<log::Committed>(message).buffer.reset();
                (void)apply_inbox_.post(std::move(message));
            },
        .admission = [this](replica::AdmissionMessage&& message) { tell_admission(std::move(message)); },
        .peers = options_.replication ? options_.replication->peers : replica::PeerLinks(),
    };
}

apply::Applier::Outputs Shard::applier_outputs(
    std::function<void(std::shared_ptr<const apply::Definitions>)> on_definitions) {
    apply::Applier::Outputs out;
    out.definitions = [this, pass_on = std::move(on_definitions)](std::shared_ptr<const apply::Definitions> present) {
        const Format now = present->format;
        definitions_.set(present);
        admission_->hold(apply::is_held(*present->objects));
        pass_on(std::move(present));
        if (format_.exchange(now) < now) obs::log(obs::Level::info, "format_raised", {{"to", format_text(now)}});
    };
    out.recovered = [this](std::vector<apply::StreamFacts>&& facts) {
        recovered_ = true;  // before anybody sees the shard ready: a stop right then makes a checkpoint, too
        replica::message::Recovered recovered;
        recovered.leadership_id = leadership_id_;
        recovered.last_append_ms = applier_->last_append_ms();
        recovered.after_gap_ms = applier_->after_gap_ms();
        recovered.leaps = applier_->leaps();
        recovered.is_alone = !options_.replication;
        recovered.producers = applier_->producers().untracked();
        recovered.staging = applier_->staging();
        if (!logs_.empty()) recovered.restored_through = logs_.back().after;
        for (auto& stream : facts)
            recovered.streams.push_back(admission_of(std::move(stream)));
        is_raising_format_ = options_.raises_format_to && applier_->format() < *options_.raises_format_to;
        tell_admission(std::move(recovered));
        if (!is_raising_format_) return;
        tell_admission(replica::message::Control{log::encode_section(log::RaiseFormat{*options_.raises_format_to}),
                                                 [this](LogIndex, const Status&) { is_raising_format_ = false; },
                                                 /*alone=*/true});
    };
    out.stream_defined = [this](apply::StreamFacts&& facts) {
        tell_admission(replica::message::StreamDefined{admission_of(std::move(facts))});
    };
    out.stream_dropped = [this](ObjectId gone) { tell_admission(replica::message::StreamDropped{gone}); };
    out.applied = [this](LogIndex index) {
        visible_.advance(index.value);
        query_lag_.on_visible(index, clock_, query_lag_seconds_);
        tell_admission(replica::message::AppliedUpTo{index});
    };
    out.checkpoint_began = [this] {
        burst_bytes_ = 0;
        tell_admission(replica::message::CheckpointBegan{});
    };
    out.runs_adopted = [this](apply::StreamFacts&& facts, LogIndex covered) {
        tell_admission(replica::message::RunsAdopted{facts.stream->id, std::move(facts.runs), covered,
                                                     facts.oldest_append_ms, facts.oldest_bucket, facts.bytes,
                                                     facts.dead_bytes});
    };
    out.checkpointed = [this](LogIndex index, Term term) { tell(replica::message::Checkpointed{index, term}); };
    out.hold_readers = [this](bool on) {
        if (options_.hold_readers) options_.hold_readers(on);
    };
    out.run_checkpoint = [this](apply::CheckpointJob&& job) { (void)checkpoint_inbox_.post(std::move(job)); };
    out.stream_needs = [this](ObjectId stream, std::int64_t tick_due_ms, bool keep_log) {
        tell_admission(replica::message::StreamNeeds{stream, tick_due_ms, keep_log});
    };
    out.view_caught_up = [this](ObjectId view) {
        tell_admission(replica::control_of(log::ViewLive{view}, /*alone=*/true));  // the build reads whole entries
        tell_admission(replica::control_of(log::ViewLive{}, /*alone=*/true));
    };
    out.stream_altered = [this](apply::StreamFacts&& facts) {
        tell_admission(replica::message::StreamAltered{admission_of(std::move(facts))});
    };
    if (options_.replication) {
        out.relayed = options_.replication->relayed;
        out.term_began = options_.replication->term_applied;
        out.view_caught_up = options_.replication->view_built;
    }
    out.rewrite = [this](apply::RewriteStep&& step) {
        rewrite_thread_ = os::start_thread("weir-rewrite", [this, step = std::move(step)] {
            step(disk_, [this] { return !finish_; });
            apply_inbox_.interrupt();
        });
    };
    out.await_room = [this](std::uint64_t wanted_bytes) { return await_room(wanted_bytes); };
    out.flow_must_stop = [this](const log::StopFlow& stop, std::int64_t append_ms) {
        return stop_flow(stop, append_ms);
    };
    out.clear_log = [this](LogIndex purge, bool is_urgent) { return clear_log(purge, is_urgent); };
    out.repair_run = [this](apply::RepairJob&& job) {
        repair_thread_ = os::start_thread("weir-repair", [this, job = std::move(job)] {
            wake_apply(apply::repair_run(disk_, job, [this] { return !finish_; }));
        });
    };
    return out;
}

// A DELETE must not depend on the archive: after a while, the archive gets a gap instead.
bool Shard::clear_log(LogIndex purge, bool is_urgent) {
    if (is_urgent && options_.archive_wal_bytes > 0) {
        const std::int64_t now_us = clock_.monotonic_us();
        if (std::exchange(deletion_, purge) != purge) deletion_since_us_ = now_us;
        if (now_us - deletion_since_us_ >= deletion_waits_for_archive_us) tell(replica::message::Archived{committed()});
    }
    return flusher_->clear_log(purge, is_urgent);
}

// Before the entry is written, because that may need the reserve already. A large entry has events, so there was room.
void Shard::look_for_room(const replica::FlushJob::Item& item) {
    if (item.entry_type != static_cast<std::uint8_t>(consensus::EntryType::command)) return;
    if ((item.buffer ? item.buffer->plain_bytes() : item.own.size()) > flush_here_bytes_max && !disk_full()) return;
    const auto entry = item.buffer ? log::decode_entry(*item.buffer) : log::decode_entry(item.own);
    if (!entry || !frees_disk_space(entry.value())) return;
    frees_at_ = item.index.value;
    if (is_drop_by_user(entry.value())) last_drop_ = item.index.value;
}

replica::DiskRoom Shard::disk_room() const {
    // These are read before the free space. In the other order, bytes that apply writes in between would be missed.
    const std::uint64_t owed_bytes = applier_->counters().owed_disk_bytes;
    const std::uint64_t reclaimable_bytes = applier_->counters().reclaimable_disk_bytes;
    const auto found = disk_.free_bytes(options_.data_dir);
    if (!found || options_.disk_reserve_bytes == 0) return {};
    const std::uint64_t free_bytes = found.value(), file_bytes = options_.wal.file_bytes;
    return {.bytes = free_bytes - std::min(free_bytes, owed_bytes + options_.disk_reserve_bytes / 3),
            .reclaimable_bytes = reclaimable_bytes,
            .log_file_bytes = free_bytes < 3 * file_bytes ? 0 : file_bytes};  // see log/wal.cc, next_file_bytes()
}

replica::Readers Shard::readers_of(ObjectId stream) {
    if (auto present = definitions_.get(); present != readers_as_of_) {
        std::vector<apply::ViewPtr> flows = present->flows_in_order();
        std::ranges::reverse(flows);  // so the readers of a flow are counted before it is
        readers_.clear();
        for (const apply::ViewPtr& flow : flows) {
            if (flow->kind == apply::FlowKind::table) readers_[flow->id].tables++;  // it reads its own changes
            replica::Readers own = readers_[flow->id];
            ++(flow->kind == apply::FlowKind::view ? own.views : own.streams);
            for (const ObjectId source : flow->sources) {
                replica::Readers& sum = readers_[source];
                sum = {std::min(sum.streams + own.streams, flows.size()),
                       std::min(sum.tables + own.tables, flows.size()), std::min(sum.views + own.views, flows.size())};
            }
        }
        readers_as_of_ = std::move(present);
    }
    const auto at = readers_.find(stream);
    return at == readers_.end() ? replica::Readers() : at->second;
}

replica::SinkHolds Shard::sink_holds() {
    if (const auto present = definitions_.get(); present != nullptr && present->objects != holds_as_of_) {
        holds_as_of_ = present->objects;
        holds_ = apply::stream_holds(*holds_as_of_);
        backlogs_ = apply::sink_backlogs(*holds_as_of_);
    }
    replica::SinkHolds all;
    for (const auto& [stream, offsets] : backlogs_)
        all[stream].unexpired = offsets;
    if (holds_.empty()) return all;
    const auto free_bytes = disk_.free_bytes(options_.data_dir);
    for (const auto& [stream, hold] : holds_) {
        replica::SinkHold& one = all[stream];
        one.offsets = hold.offsets;
        one.held_bytes = spared_bytes(stream);
        if (one.unexpired) apply::add_needed_offsets(*one.unexpired, hold.offsets);
        const std::uint64_t limit_bytes = hold.limit_bytes(free_bytes ? free_bytes.value() : UINT64_MAX);
        if (one.held_bytes == 0 || one.held_bytes < limit_bytes) continue;
        one.refusal =
            concat("it holds ", people_bytes(static_cast<double>(one.held_bytes)), " of expired events until sink ",
                   hold.sink, " has written them, and its limit is ", people_bytes(static_cast<double>(limit_bytes)),
                   ". Repair or resume the sink, or ",
                   std::cmp_equal(limit_bytes, hold.held_bytes_max) ? "raise its MAX HELD" : "free disk space",
                   ". To give those events up: DROP SINK ", sql::quoted_if_needed(hold.sink), " ACCEPT LOSS");
    }
    return all;
}

Scrubber::Shard Shard::scrubbed_shard() {
    return {
        .dir = dir_,
        .can_read = [this] { return recovered_ && visible().value > 0; },
        .order_copy = [this](apply::CopyOrder&& order) { wake_apply(std::move(order)); },
        .on_apply_thread = [this](ApplyWork work) { wake_apply(std::move(work)); },
        .trim =
            [this](const log::Trim& trim, const std::function<void(Status)>& done) {
                (void)propose({log::encode_section(trim), [done](LogIndex, const Status& status) { done(status); }});
            },
        .check_node_files = [this](const apply::Pace& pace) -> Status {
            if (options_.heal_identity) TRY(options_.heal_identity());
            flusher_->check_log(TRY(log::scrub_wal(disk_, wal_dir_, pace)));
            flusher_bell_.ring();
            return {};
        },
        .senders = options_.replication ? options_.replication->senders : nullptr,
        .needs_copy = options_.replication ? options_.replication->needs_copy : nullptr};
}

Status Shard::may_start(const std::map<ShardId, log::RecoveredShard>& shards) {
    apply::Parts parts;
    parts.dir = dir_;
    parts.wal_dir = wal_dir_;
    std::uint64_t incarnation = 0;
    if (const auto it = shards.find(options_.shard); it != shards.end()) {
        incarnation = it->second.start.incarnation;
        parts.log_end = it->second.last_index();
        parts.log_checkpoint = it->second.start.checkpoint_index;
    }
    if (options_.replication) TRY(options_.replication->check_log(incarnation));
    TRY(apply::look_at_parts(disk_, options_.state_map_bytes, parts));
    applied_before_ = std::max(parts.rows, parts.log_checkpoint);
    return apply::may_start(parts);
}

void Shard::start() {
    started_ = true;
    expect_reads();
    threads_[0] = os::start_thread("weir-apply", [this] { apply_thread(); });
    threads_[1] = os::start_thread("weir-checkpoint", [this] { checkpoint_thread(); });
    threads_[2] = os::start_thread("weir-flusher", [this] { flusher_thread(); });
    threads_[3] = os::start_thread("weir-raft", [this] { raft_thread(); });
    threads_[4] = os::start_thread("weir-admission", [this] { admission_thread(); });
    threads_[5] = os::start_thread("weir-copy", [this] { copy_thread(); });
    if (!options_.probe_file.empty()) threads_[6] = os::start_thread("weir-disk", [this] { probe_thread(); });
    if (options_.scrubs) scrubber_->start();
}

void Shard::admission_thread() {
    std::vector<replica::AdmissionMessage> messages;
    std::vector<replica::IngestRequest> requests;
    std::size_t held_bytes = 0;  // of queue 1, taken out and not yet in an entry
    std::int64_t wait_us = 0;
    while (!finish_) {
        admission_inbox_.wait_for(std::chrono::microseconds(wait_us));
        // Requests are taken out before messages and looked at after them: a stream is told here before the catalog
        // shows it, so whatever a request speaks of has been told by then. The other way round the first request to a
        // new stream could be answered that there is none.
        // What admission cannot use yet stays in the queue, so that its bound in bytes holds.
        const bool had_backlog = admission_->has_backlog();
        requests.clear();
        if (!had_backlog) held_bytes += request_inbox_.drain_held(requests);
        messages.clear();
        admission_inbox_.drain(messages);
        for (auto& message : messages)
            admission_->on_message(std::move(message));
        for (auto& request : requests)
            admission_->on_message(std::move(request));
        wait_us = admission_->step();
        // Like a reader, a held request waits for a row commit.
        const bool holds = admission_->board().counters.held_now > 0;
        if (holds_requests_.exchange(holds) != holds && holds) apply_inbox_.interrupt();
        const bool delays = admission_->board().delays_answers;
        if (delays_answers_.exchange(delays) != delays && delays) apply_inbox_.interrupt();
        // Before anybody can be answered: who has an answer finds the room that the request took.
        if (!admission_->has_backlog()) request_inbox_.release(std::exchange(held_bytes, 0));
        drive_raft();
        if (const std::size_t bytes = flusher_inbox_.bytes(); bytes > flush_here_bytes_max)
            flusher_bell_.ring();
        else if (bytes > 0)
            drive_flusher();
        if (had_backlog && !admission_->has_backlog()) wait_us = 0;  // what was left in the queue may come now
    }
}

void Shard::drive_raft() {
    raft_turn_.run([this] {
        raft_messages_.clear();
        raft_inbox_.drain(raft_messages_);
        for (auto& message : raft_messages_)
            raft_->on_message(std::move(message));
        raft_due_us_ = clock_.monotonic_us() + raft_->step();
    });
    if (raft_due_us_ < raft_sleeps_until_us_) raft_bell_.ring();
}

void Shard::raft_thread() {
    while (!finish_) {
        watch_disk();
        drive_raft();
        if (flusher_inbox_.bytes() > 0) flusher_bell_.ring();
        const std::int64_t until_us = raft_due_us_;
        raft_sleeps_until_us_ = until_us;
        if (raft_due_us_ >= until_us)
            raft_bell_.wait_for(std::chrono::microseconds(std::max<std::int64_t>(0, until_us - clock_.monotonic_us())));
        raft_sleeps_until_us_ = 0;
    }
}

void Shard::drive_flusher() {
    flusher_turn_.run([this] {
        flush_jobs_.clear();
        flushing_bytes_ += flusher_inbox_.bytes();
        flusher_inbox_.drain(flush_jobs_);
        for (auto& job : flush_jobs_)
            flusher_->on_job(std::move(job));
        const std::uint64_t logged_before = logged_bytes();
        disk_watch_.begin_flush(flushing_bytes_);
        flusher_wait_us_ = flusher_->step();
        disk_watch_.end_flush();
        if (const std::uint64_t bytes = logged_bytes() - logged_before; bytes > 0)
            is_log_busy_ = bytes >= burst_flush_bytes_min && (burst_bytes_ += bytes) <= burst_bytes_max;
        if (!flusher_->has_jobs())
            flushing_bytes_ = 0;
        else if (makes_room())
            (void)give_room();
    });
}

// A leader whose disk does not write holds up everybody, and the others cannot know: it goes on sending heartbeats.
void Shard::watch_disk() {
    const bool is_hung = options_.replication ? disk_watch_.holds_up_cluster() : disk_hangs();
    if (is_hung_.exchange(is_hung) == is_hung) return;
    obs::log(is_hung ? obs::Level::error : obs::Level::info, is_hung ? "disk_does_not_answer" : "disk_answers_again",
             {{"what", is_hung ? "a write takes too long" : ""}});
    if (!options_.replication) return;
    if (is_hung) (void)raft_inbox_.post(replica::message::HandOver{});
    (void)raft_inbox_.post(replica::message::Abstain{is_hung});
}

void Shard::probe_thread() {
    for (; !finish_; probe_bell_.wait_for(std::chrono::seconds(1)))
        disk_watch_.probe(disk_, options_.probe_file);
}

ScrubState Shard::scrub_state() const {
    ScrubState state = scrubber_->state();
    state.is_running = state.is_running || flusher_->is_checking_log();
    if (const std::string damage = flusher_->log_damage(); !damage.empty() && state.damaged_files++ == 0)
        state.damage = damage + ". It heals with the next checkpoint: keep the server running";
    state.healed_files += flusher_->counters().healed_files;
    state.erased = applier_->counters().erased_index;
    if (!applier_->counters().is_erasing) return state;
    state.erasing = applier_->counters().purge_step.load();
    if (const std::uint64_t room = applier_->counters().purge_room; room > 0)
        state.erasing =
            concat("wait for disk space: it needs ", room / limits::mib + 1, " MiB free to ", state.erasing);
    return state;
}

std::string Shard::trouble() const {
    if (is_hung_ || disk_hangs()) return "its disk does not respond";
    if (disk_full()) return "its disk is full";
    if (scrub_state().damaged_files > 0) return std::string(damage_problem);
    return ids_are_damaged_ ? "it is rebuilding damaged dedup files" : "";
}

bool Shard::receive(consensus::NodeId from, std::string&& message) {
    // Votes and heartbeats pass. So do small entries: a leader sends only so many that are not acknowledged.
    if (message.size() > limits::kib && flusher_inbox_.bytes() + flushing_bytes_ > limits::unwritten_bytes_max)
        return false;
    tell(replica::message::FromPeer{from, std::move(message)});
    return true;
}

void Shard::ask_for_copy(std::string_view request, const std::function<void(Result<std::string>)>& answer) {
    const auto decoded = CopyRequest::decode(request);
    if (!decoded) return answer(decoded.error());
    const auto work = [this, asked = decoded.value(), answer] { answer(copies_->answer(asked)); };
    if (!copy_inbox_.post(work, 1)) answer(Error{Errc::overloaded, "too many requests for copies are waiting"});
}

void Shard::order_copy_with_log(std::uint64_t number, const apply::CopyOrder& order) {
    tell(replica::message::ListUncommitted{[this, number, order](LogIndex end, std::vector<log::RecoveredEntry> rest) {
        order_copy(number, {order.disk, order.dir, end, nullptr}, std::move(rest));
    }});
}

void Shard::order_copy(std::uint64_t number, apply::CopyOrder&& order, std::vector<log::RecoveredEntry> rest) {
    order.done = [this, number, entries = std::move(rest)](const Result<apply::CopyPoint>& point) {
        (void)copy_inbox_.post([this, number, point, entries] { copies_->laid_out(number, point, entries); });
    };
    wake_apply(std::move(order));
}

void Shard::copy_thread() {
    for (bool has_more = false; !finish_; has_more = copies_->step()) {
        copy_inbox_.wait_for(std::chrono::seconds(has_more ? 0 : 10));
        for (const auto& work : copy_inbox_.drain())
            work();
        os::let_others_run();
    }
}

void Shard::flusher_thread() {
    LogIndex committed_earlier;
    std::int64_t next_look_us = 0;
    while (!finish_) {
        drive_flusher();
        if (options_.archive_wal_bytes > 0 && clock_.monotonic_us() >= next_look_us) {
            next_look_us = clock_.monotonic_us() + full_disk_waits_for_archive_us;
            if (disk_full()) tell(replica::message::Archived{committed_earlier});
            committed_earlier = committed();
        }
        flusher_bell_.wait_for(std::chrono::microseconds(flusher_wait_us_));
    }
}

void Shard::apply_thread() {
    const Status ended = run_apply();
    // At a stop on a full disk the next start replays the log.
    if (ended || (ended.error().code == Errc::disk_full && finish_)) return;
    fail("apply", ended.error());
}

void Shard::fail(const char* what, const Error& error) {
    const bool is_damage = error.code == Errc::corrupt || error.os_errno == ENOENT;
    if (!is_damage || !options_.replication || !options_.replication->damaged) end_process(what, error);
    apply_has_ended_ = true;
    options_.replication->damaged(error);
}

// In the midst of an entry, applier_ cannot take other messages, so they wait for run_apply().
apply::Awaited Shard::await_room(std::uint64_t wanted_bytes) {
    if (wanted_bytes > 0) {
        flusher_->want_disk_space(wanted_bytes);
        waits_for_disk_space_ = true;
        (void)os::Progress().wait_for(1, std::chrono::milliseconds(100));
    }
    if (finish_) return {};
    (void)take_apply_messages(false);  // only looking ahead can fail
    const auto is_done = [](const ApplyMessage& one) { return std::holds_alternative<apply::CheckpointDone>(one); };
    return {&unapplied_, std::ranges::any_of(apply_messages_, is_done)};
}

bool Shard::stop_flow(log::StopFlow stop, std::int64_t append_ms) {
    const auto propose_early = [&](const log::Section& section) {
        replica::message::Control control = replica::control_of(section, /*alone=*/true);
        control.early_append_ms = append_ms;
        tell_admission(std::move(control));
    };
    if (applier_->format() < since::stops_for_disk) {
        // A single node raises the format when its replay has ended, and this one would never end.
        if (options_.raises_format_to < since::stops_for_disk) {
            const auto has_room = [](const apply::VoterDisk& voter) { return voter.is_present && !voter.is_full; };
            return raft_->leads() && !admission_->ready() && std::ranges::none_of(*voters_disks_.get(), has_room);
        }
        propose_early(log::RaiseFormat{*options_.raises_format_to});
    }
    if (options_.replication) stop.node = options_.replication->name;
    propose_early(stop);
    return false;
}

Status Shard::take_apply_messages(bool may_look_ahead) {
    std::vector<ApplyMessage> messages;
    (void)apply_inbox_.drain_held(messages);
    for (ApplyMessage& message : messages) {
        auto* const entry = std::get_if<log::Committed>(&message);
        if (entry == nullptr) {
            apply_messages_.push_back(std::move(message));
            continue;
        }
        unapplied_.push_back(std::move(*entry));
        if (may_look_ahead && TRY(apply::may_drop_early(disk_, wal_dir_, unapplied_)))
            TRY(applier_->look_ahead(unapplied_.back()));
    }
    return {};
}

Status Shard::run_apply() {
    std::deque<log::Committed>& entries = unapplied_;
    std::int64_t wait_us = 0;
    bool is_last = false;  // the checkpoint that is wanted: from there on nothing changes by itself
    while (!finish_) {
        if (apply_messages_.empty() && (entries.empty() || applier_->must_wait())) {
            const bool is_soon = applier_->rows_wait() && wait_us <= apply_sleep_us_max && !is_awaited();
            const std::size_t enough_bytes = applier_->is_unread() ? unread_bytes_min : apply_bytes_min;
            apply_inbox_.wait_for(std::chrono::microseconds(wait_us), is_soon ? enough_bytes : 0);
        }
        TRY(take_apply_messages(true));
        for (auto& message : std::exchange(apply_messages_, {})) {
            if (auto* finished = std::get_if<apply::CheckpointDone>(&message)) {
                applier_->checkpoint_done(std::move(*finished));
            } else if (auto* watch = std::get_if<log::Watch>(&message)) {
                applier_->watch(std::move(*watch));
            } else if (auto* repaired = std::get_if<apply::RepairDone>(&message)) {
                applier_->run_repaired(std::move(*repaired));
            } else if (auto* order = std::get_if<apply::CopyOrder>(&message)) {
                applier_->want_copy(std::move(*order));
            } else if (const auto* work = std::get_if<ApplyWork>(&message)) {
                (*work)(*applier_);
            } else if (std::holds_alternative<WantMend>(message)) {
                applier_->want_repair();
            } else if (std::holds_alternative<PauseBuilds>(message)) {
                applier_->pause();
            } else if (const auto* leader = std::get_if<LeaderBegins>(&message)) {
                leadership_id_ = leader->leadership_id;
                applier_->tell_leader(leader->after);
            } else {
                is_last = is_last || std::get<WantCheckpoint>(message).is_last;
                applier_->want_checkpoint();
            }
        }
        if (!entries.empty()) last_checkpoint_made_ = false;
        applier_->make_room(LogIndex(frees_at_));
        applier_->defer_rows(options_.defers_rows && !holds_requests_ && clock_.monotonic_us() >= reads_until_us_);
        std::int64_t settled_us = clock_.monotonic_us();
        while (!finish_ && !entries.empty() && !applier_->must_wait()) {
            const std::size_t bytes = bytes_of(entries.front());
            read_back_bytes_ = entries.front().buffer ? 0 : entries.front().place.length;
            TRY(applier_->apply(std::move(entries.front())));
            entries.pop_front();
            apply_inbox_.release(bytes);
            read_back_bytes_ = 0;
            os::let_others_run();
            // Rows are due however many entries wait. But a commit after the first would make the others wait for the
            // next one. A replay has no readers yet.
            if (recovered_ && clock_.monotonic_us() - settled_us < settle_every_us) continue;
            TRY(applier_->settle(false));
            settled_us = clock_.monotonic_us();
        }
        if (is_last && entries.empty()) applier_->want_checkpoint();  // the one that was may have come before the end
        wait_us = TRY(settle_rows(entries.empty() && apply_inbox_.bytes() == 0));
        propose_compactions();
        propose_disk_cuts();
        // A query would get deferred rows at once, so their wait is no lag.
        if (applier_->defers_rows()) query_lag_.on_visible(applier_->applied(), clock_, query_lag_seconds_);
        last_append_ms_ = std::max<std::int64_t>(applier_->last_append_ms(), 0);
        recovered_ = recovered_ || applier_->recovered();
        flusher_->want_disk_space(applier_->disk_space_wanted());
        last_checkpoint_made_ = is_last && applier_->checkpoint_is_current();
        waits_for_disk_space_ = applier_->disk_space_wanted() > 0;
        ids_are_damaged_ = applier_->ids_are_damaged();
        frees_rows_ = applier_->frees_rows();
    }
    // What the last checkpoint tells readers of its runs waits for a row commit.
    if (!applier_->recovered() || !applier_->checkpoint_is_current()) return {};
    return applier_->finish();
}

void Shard::propose_compactions() {
    if (!admission_->ready() || compactions_proposed_ > 0 || clock_.monotonic_us() < compactions_due_us_) return;
    compactions_due_us_ = clock_.monotonic_us() + compactions_every_us;
    if (disk_full()) return;
    const auto propose = [this](const log::Section& section) {
        compactions_proposed_++;
        tell_admission(replica::message::Control{log::encode_section(section),
                                                 [this](LogIndex, const Status&) { compactions_proposed_--; }});
    };
    // A hold keeps what would expire. It does not keep what a DELETE has removed.
    if (!admission_->board().is_held) std::ranges::for_each(applier_->due_compactions(append_clock_ms()), propose);
    const std::optional<std::int64_t> round_ms = applier_->open_round_ms();
    if (round_ms && (backup_awaits_round_.exchange(false) || append_clock_ms() - *round_ms >= apply::erasure_round_ms))
        propose(log::Erase{log::staging_stream, log::Erase::Step::round});
}

void Shard::propose_disk_cuts() {
    if (!recovered_ || clock_.monotonic_us() < disk_cuts_due_us_) return;
    disk_cuts_due_us_ = clock_.monotonic_us() + disk_cuts_every_us;
    const apply::DiskShortfall own = applier_->measure_disk_shortfall();
    if (own != disk_shortfall()) shortfall_.set(std::make_shared<apply::DiskShortfall>(own));
    VoterDisks voters = options_.replication ? *voters_disks_.get() : VoterDisks{{"", true, disk_full(), own}};
    if (admission_->ready() && clock_.monotonic_us() < free_bytes_wanted_until_us_) add_refused_need(own, voters);
    for (apply::DiskCut& cut : applier_->due_disk_cuts(voters, admission_->ready(), append_clock_ms()))
        tell_admission(replica::message::DiskCut{std::move(cut.retain), std::move(cut.mark)});
}

void Shard::note_room_wanted(const replica::IngestRequest& request, std::span<const std::uint64_t> view_bytes) {
    replica::DiskCost cost;
    cost.add(request.batch ? request.batch->reader.bytes().size() : request.body.size(),
             request.events ? request.events->raw.size() : 0, readers_of(request.stream->id), view_bytes);
    const replica::DiskRoom room = disk_room();
    if (cost.bytes + room.log_file_bytes <= room.bytes + room.reclaimable_bytes || room.bytes == UINT64_MAX) return;
    free_bytes_wanted_ = cost.bytes + options_.wal.file_bytes + options_.disk_reserve_bytes / 3;
    free_bytes_wanted_until_us_ = clock_.monotonic_us() + refusal_counts_us;
}

// Adds the space that a refused request needs to the voters' shortfalls, because ingest has stopped for its sender.
// Only the leader's disk decides whether a request fits, so the leader's need counts for every voter. A request never
// causes cuts beyond DiskLevels::enough.
void Shard::add_refused_need(apply::DiskShortfall own, VoterDisks& voters) {
    const std::uint64_t enough = apply::DiskLevels(disk_.capacity_bytes(dir_), options_.disk_reserve_bytes).enough;
    const std::uint64_t wanted = free_bytes_wanted_;
    if (wanted > enough || own.bytes <= enough - wanted) return;
    own.margin_bytes = std::min(own.margin_bytes / 4, enough - wanted);
    own.needed_bytes = own.bytes - (enough - wanted) + own.margin_bytes;
    for (apply::VoterDisk& voter : voters) {
        if (voter.is_full || voter.shortfall.needed_bytes >= own.needed_bytes) continue;
        own.is_low = voter.shortfall.is_low;
        voter.shortfall = own;
    }
}

// For an entry that frees disk space. Column files go after the reserve, because they can be written again.
bool Shard::give_room() {
    if (disk_reserve_.give_part(has_open_drop())) return true;
    const auto has_columns = disk_.exists(dir_ + "/columns");
    return has_columns && has_columns.value() && disk_.remove_tree(dir_ + "/columns");
}

// Commits rows before their time if somebody waits and there is nothing else to do. Returns how long apply may sleep.
//
// Senders that are slowed down get their commit at once. A pause would count as backlog, and so shrink the next commit.
// That is costly for a large view, because a small commit writes almost as many pages as a large one.
Result<std::int64_t> Shard::settle_rows(bool is_drained) {
    if (!is_drained || !recovered_ || !applier_->rows_wait()) return applier_->settle(false);
    if (delays_answers_ || !is_awaited()) return applier_->settle(delays_answers_);
    const std::int64_t now_us = clock_.monotonic_us();
    if (now_us < early_commit_us_) return std::min(TRY(applier_->settle(false)), early_commit_us_ - now_us);
    const std::int64_t wait_us = TRY(applier_->settle(true));
    early_commit_us_ = now_us + early_commit_share * (clock_.monotonic_us() - now_us);
    return wait_us;
}

// In the midst of something that cannot begin anew. False: the shard stops.
bool Shard::wait_for_disk_space(const char* who, const std::string& why) {
    if (const std::int64_t now_us = clock_.monotonic_us(); now_us >= next_disk_space_log_us_) {
        next_disk_space_log_us_ = now_us + disk_space_log_every_us;
        obs::log(obs::Level::error, who, {{"error", why}});
    }
    os::Progress never;
    for (bool has_room = false; !has_room && !finish_;) {
        if (makes_room() && give_room()) break;
        (void)never.wait_for(1, std::chrono::milliseconds(100));
        const auto free_bytes = disk_.free_bytes(dir_);
        has_room = makes_room() || !free_bytes || free_bytes.value() >= disk_min_bytes();
    }
    return !finish_;
}

// The apply thread's, in the midst of an entry or a commit. At a start nobody waits: it says that the disk is full, and
// ends.
bool Shard::commit_waits(const std::string& why) {
    if (!started_) return false;
    frees_rows_ = applier_ && applier_->frees_rows();
    if (frees_rows_ && give_room()) return true;
    waits_for_disk_space_ = true;
    return wait_for_disk_space("apply_waits_for_disk", why);
}

// A checkpoint into a deleted file would succeed, and the log would drop what no start can find. LMDB reads through a
// memory map, so a cut file would end the process by SIGBUS.
Status Shard::check_databases() {
    if (!options_.scrubs) return {};
    for (const char* name : {"/view.db", "/state/data.mdb"})
        if (!TRY(disk_.exists(dir_ + name))) return make_error(Errc::corrupt, dir_, name, " is missing");
    const std::uint64_t bytes = TRY(TRY(disk_.open(dir_ + "/state/data.mdb", os::OpenMode::read))->size());
    if (std::exchange(state_bytes_, bytes) > bytes) return make_error(Errc::corrupt, dir_, "/state/data.mdb was cut");
    return {};
}

void Shard::checkpoint_thread() {
    const auto state = patient_store(*state_, [this](const Error& full) { return checkpoint_waits(full); });
    (void)check_databases();
    while (!finish_) {
        checkpoint_inbox_.wait_for(std::chrono::seconds(1));
        flusher_->flush_synced();
        disk_reserve_.keep();
        if (recovered_ && !has_open_drop()) disk_reserve_.keep_last_parts();
        for (auto& job : checkpoint_inbox_.drain()) {
            if (const Status whole = check_databases(); !whole) return fail("checkpoint", whole.error());
            auto done = apply::run_checkpoint(*checkpoint_disk_, *state, std::move(job));
            if (!done && done.error().code == Errc::disk_full && finish_) return;  // the next start replays the log
            if (!done) return fail("checkpoint", done.error());
            (void)check_databases();  // notes the new size
            wake_apply(std::move(done).value());
        }
    }
}

void Shard::stop() {
    if (!started_ || stopped_) return;
    stopped_ = true;
    scrubber_->stop();
    expect_reads();
    (void)apply_inbox_.post(PauseBuilds{});  // entries wait for one that is behind
    // In small steps: the condition is another thread's, and a stop is not a hot path.
    auto wait_until = [this](auto condition, std::chrono::milliseconds most) {
        const std::int64_t until_us = clock_.monotonic_us() + most.count() * 1000;
        os::Progress never;
        while (!condition() && clock_.monotonic_us() < until_us)
            (void)never.wait_for(1, std::chrono::milliseconds(2));
    };
    tell_admission(replica::message::Stop{});
    // A shard that is still reading its log took nothing, and its checkpoint is the one it started from. On a full disk
    // none can be made: the next start replays the log.
    if (recovered_ && !apply_has_ended_) {
        wait_until(
            [this] {
                const bool is_visible = visible_.value() >= raft_->committed().value || waits_for_disk_space_;
                return !admission_->ready() && admission_->idle() && is_visible;
            },
            drain_max);
        (void)apply_inbox_.post(WantCheckpoint{.is_last = true});
        const auto cannot_go_on = [this] { return waits_for_disk_space_ || apply_has_ended_; };
        wait_until([&] { return last_checkpoint_made_ || cannot_go_on(); }, final_checkpoint_max);
        flusher_->check_log();
        flusher_bell_.ring();
        wait_until([&] { return (!flusher_->is_checking_log() && flusher_->log_damage().empty()) || cannot_go_on(); },
                   drain_max);
    }
    finish_ = true;
    admission_inbox_.interrupt();
    raft_bell_.ring();
    flusher_bell_.ring();
    apply_inbox_.interrupt();
    checkpoint_inbox_.interrupt();
    probe_bell_.ring();
    copy_inbox_.close();
    for (auto& thread : threads_)
        if (thread.joinable()) thread.join();
    if (repair_thread_.joinable()) repair_thread_.join();
    if (rewrite_thread_.joinable()) rewrite_thread_.join();
    (void)copies_->clear();
}

}  // namespace

Result<std::unique_ptr<LocalShard>> LocalShard::open(
    LocalShardOptions options, os::Disk& disk, Clock& clock, obs::Metrics& metrics,
    std::function<void(std::shared_ptr<const apply::Definitions>)> on_definitions) {
    auto shard = std::make_unique<Shard>(std::move(options), disk, clock);
    TRY(shard->open(metrics, std::move(on_definitions)));
    return std::unique_ptr<LocalShard>(std::move(shard));
}

}  // namespace weir::shard
