#include "connect/archiver.h"

#include "archive/objects.h"
#include "connect/detail/archive_folder_check.h"
#include "connect/detail/archive_process.h"
#include "connect/detail/archive_task.h"
#include "definitions/archive_objects.h"
#include "definitions/tables.h"
#include "obs/log.h"
#include "os/bell.h"
#include "os/thread.h"
#include "shard/new_log.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <future>
#include <optional>
#include <thread>
#include <utility>
#include <variant>
#include <vector>

namespace weir::connect {
namespace {

using ArchivePhase = shard::ArchiveState::Phase;

constexpr std::chrono::milliseconds archive_step_every{100};
constexpr std::int64_t history_check_every_us = 60'000'000;
constexpr std::int64_t last_upload_us_max = 10'000'000, last_failing_upload_us_max = 2'000'000;
constexpr std::int64_t log_pause_us_min = 250'000, log_pause_us_max = 10'000'000;
constexpr std::int64_t task_pause_us_min = 2'000'000, task_pause_us_max = 600'000'000;  // a copy is costly
constexpr std::int64_t find_end_patience_us = 5'000'000;       // then the lag is estimated from the write-ahead log
constexpr std::int64_t other_writer_shown_us = 3'600'000'000;  // so that its alert fires, and somebody sees it
// A base is due after this much time, or log. The last two bound the replay after a restore.
constexpr std::int64_t base_every_ms = 86'400'000;
constexpr std::uint64_t base_every_entries = 2'000'000, base_every_bytes_min = 1ull << 30;

// A failure, and the growing pause before the next attempt.
struct ArchiveFailure {
    std::string why;  // "": there is none
    std::int64_t pause_us = 0, retry_at_us = 0;

    void note(const Error& error, std::int64_t now_us, std::int64_t pause_us_min, std::int64_t pause_us_max) {
        if (pause_us == 0) obs::log(obs::Level::warning, "archive_failing", {{"error", error.detail}});
        why = error.detail;
        pause_us = std::clamp(pause_us * 2, pause_us_min, pause_us_max);
        retry_at_us = now_us + pause_us;
    }
};

// Returns whether an entry is uploaded at once. A DELETE cannot erase the log until its last entry is uploaded, and a
// mistaken DROP can be undone only when its mark is in the archive.
bool is_urgent_entry(const log::Entry& entry, LogIndex index) {
    return !archive::marks_in(entry, index).empty() || std::ranges::any_of(entry.sections, [](const auto& section) {
        const auto* put = std::get_if<log::ObjectPut>(&section);
        const auto* erase = std::get_if<log::Erase>(&section);
        return (put != nullptr && put->kind == apply::deletion_kind_name) ||
               (erase != nullptr && erase->step == log::Erase::Step::round);
    });
}

}  // namespace

class Archiver::Leader {
  public:
    explicit Leader(ArchiveParts parts)
        : parts_(std::move(parts)),
          shard_(parts_.shard),
          log_bytes_(bytes_counter("log")),
          base_bytes_(bytes_counter("base")),
          bases_(
              parts_.metrics.counter("weir_archive_bases_total", "Bases that this node has uploaded to the archive.")),
          gaps_(parts_.metrics.counter("weir_archive_gaps_total",
                                       "Times that the log was gone before this node could upload it.")),
          failures_(parts_.metrics.counter("weir_archive_failures_total",
                                           "Attempts to write to the archive that have failed.")),
          lag_seconds_(
              parts_.metrics.gauge("weir_archive_lag_seconds",
                                   "Age of the oldest change that the archive lacks. Take the highest of all nodes.")),
          thread_(os::start_thread("weir-archive", [this] { run(); })) {}

    void stop() {
        if (!thread_.joinable()) return;
        const bool is_failing = !shard_.archive_state().error.empty();
        gives_up_at_us_ = now_us() + (is_failing ? last_failing_upload_us_max : last_upload_us_max);
        bell_.ring();
        thread_.join();
    }

  private:
    obs::Counter bytes_counter(const char* kind) const {
        return parts_.metrics.counter("weir_archive_uploaded_bytes_total",
                                      "Compressed bytes that this node has uploaded to the archive.", {{"kind", kind}});
    }
    std::int64_t now_us() const { return parts_.clock.monotonic_us(); }
    bool is_stopping() const { return gives_up_at_us_ != INT64_MAX; }
    // Unlike ready(), this stays true while the members change.
    bool leads() const { return shard_.raft().leader() == shard_.raft().self(); }

    void run() {
        for (bool is_last = false; !is_last;) {
            is_last = is_stopping();
            step(is_last);
            estimate_lag();
            publish();
            if (!is_last) bell_.wait_for(archive_step_every);
        }
        folder_check_.reset();
        task_.reset();
        process_.reset();
    }

    void step(bool is_last) {
        const bool has_caught_up = shard_.ready();  // first, so that the snapshot has everything
        const auto present = parts_.catalog.snapshot();
        const bool is_ready = has_caught_up && present->format >= format_served_min;
        is_held_ = apply::is_held(*present->objects);
        if (is_held_) {
            uploaded_ = shard_.committed();
            log_failure_.why.clear();
            return;
        }
        if (!leads()) return follow();
        folder_check_.reset();
        lacks_uploader_ = false;
        if ((!is_ready && !process_) || (now_us() < log_failure_.retry_at_us && !is_last)) return;
        const Status led = lead(is_last);
        if (led) return;
        process_.reset();
        if (led.error().code == Errc::cancelled || led.error().code == Errc::not_leader) return;
        // The next step finds the end again, and whether it is this log's.
        if (led.error().code == Errc::already_exists && !std::exchange(has_met_object_, true)) return;
        failures_.add();
        log_failure_.note(led.error(), now_us(), log_pause_us_min, log_pause_us_max);
    }

    // Committed entries are right whoever leads, and the next leader may be stopping too.
    void resign() {
        task_.reset();
        if (process_) (void)upload_log(true);
        process_.reset();
        log_failure_ = task_failure_ = {};
        base_ = {};
        gap_since_ms_ = 0;
        knows_end_ = false;
    }

    void follow() {
        resign();
        const std::optional<shard::ArchiveState> reported = parts_.leader_state();
        lacks_uploader_ = reported && reported->phase == ArchivePhase::off;
        if (!lacks_uploader_) lacks_since_ms_ = 0;
        if (!reported) return;
        uploaded_ = std::max(uploaded_, LogIndex(reported->uploaded));
        if (reported->phase == ArchivePhase::running) folder_check_.step(LogIndex(reported->uploaded));
    }

    Status lead(bool is_last) {
        const connection::Connection connection = TRY(parts_.connection());
        if (process_ && process_->options().connection != connection) {
            task_.reset();
            process_.reset();
            task_failure_.retry_at_us = 0;
        }
        finish_task();
        const bool checks = !process_ || (now_us() >= check_at_us_ && !is_last && shard_.ready());
        if (checks) TRY(check_history(connection));
        TRY(upload_log(is_last || !log_failure_.why.empty()));
        if (log_failure_.pause_us > 0) task_failure_.retry_at_us = 0;  // the store is back
        log_failure_ = {};
        if (!is_last && !task_) begin_task(checks);
        return {};
    }

    // Waits for an answer of the shard.
    template <class T>
    Result<T> await(std::future<T> future) {
        while (future.wait_for(archive_step_every) != std::future_status::ready)
            if (gives_up()) return Error{Errc::cancelled, "the server is stopping"};
        return future.get();
    }

    // It also keeps the lag current while the store does not answer.
    bool gives_up() {
        if (now_us() >= publish_at_us_) {
            estimate_lag();
            publish();
        }
        return now_us() >= gives_up_at_us_;
    }

    // ---- The history

    Status start_process(const connection::Connection& connection, const std::string& history) {
        const auto on_retry = [this](const std::string& why) { log_failure_.why = why; };
        process_ =
            TRY(ArchiveProcess::start({connection, history, log_bytes_, [this] { return gives_up(); }, on_retry}));
        return {};
    }

    Status begin_history(const connection::Connection& connection, const std::string& why) {
        task_.reset();
        const apply::ArchiveHistory history{catalog::random_id(), current_log(shard_.logs())};
        TRY(start_process(connection, history.id));
        // This comes first, because nobody would repeat it after a crash.
        if (const auto parent = apply::archive_history(*parts_.catalog.snapshot()->objects))
            TRY(process_->put_lineage(parent->id, shard_.append_clock_ms()));
        const auto promise = std::make_shared<std::promise<Status>>();
        const auto applied = [promise](LogIndex, const Status& status) { promise->set_value(status); };
        if (!shard_.propose({log::encode_section(history.section()), applied}))
            return Error{Errc::cancelled, "the server is stopping"};
        TRY(TRY(await(promise->get_future())));
        obs::log(obs::Level::info, "archive_history_begun", {{"history", history.id}, {"why", why}});
        base_ = {};
        second_base_ms_ = INT64_MAX;
        history_began_ms_ = shard_.append_clock_ms();
        go_on_from({});
        return {};
    }

    // Finds the end of this shard's history, or begins a new one if this log does not continue it.
    Status check_history(const connection::Connection& connection) {
        check_at_us_ = now_us() + history_check_every_us;
        const auto history = apply::archive_history(*parts_.catalog.snapshot()->objects);
        if (!history) return begin_history(connection, "the shard had none");
        if (history->log_number != current_log(shard_.logs()))
            return begin_history(connection, "the shard was restored, or forced to go on alone");
        const bool is_new = !process_ || process_->options().history != history->id;
        if (is_new) TRY(start_process(connection, history->id));
        const Result<archive::End> end = process_->find_end(shard_.append_clock_ms());
        if (!end && end.error().code != Errc::corrupt) return end.error();
        // A task may be deleting what was just listed.
        if (!end) return task_ ? end.error() : begin_history(connection, end.error().detail);
        // Only a ready leader knows all that is committed.
        if (!shard_.ready()) return Error{Errc::not_leader, "this node no longer leads"};
        if (!end.value().belongs_to(shard_.history(), shard_.committed())) {
            shared_history_ = history->id;
            shows_shared_until_us_ = now_us() + other_writer_shown_us;
            return begin_history(connection, "the archive has entries that this log does not have");
        }
        history_began_ms_ = history->began_ms;
        if (base_.index.value != 0 && end.value().base.index.value == 0)
            obs::log(obs::Level::warning, "archive_base_lost",
                     {{"index", std::to_string(base_.index.value)},
                      {"try", "find out what deleted the archive's newest base, and run weir archive verify"}});
        base_ = end.value().base;
        second_base_ms_ = end.value().second_base_ms;
        if (is_new || end.value().log.last < next_.head.last) go_on_from(end.value().log);
        return {};
    }

    void go_on_from(const archive::LogHead& last) {
        next_ = {last, {}};
        next_.head.shard = shard_.id();
        next_.head.history = shard_.history();
        read_ = last.last;
        if (last.last.value == 0) {
            const bool has_base = base_.index.value != 0;
            read_ = has_base ? base_.index : shard_.committed();
            next_.head.time_ms = has_base ? base_.time_ms : shard_.last_append_ms();
            next_.head.bytes = base_.log_bytes;
            next_.head.gap_before = LogIndex(read_.value + 1);
        }
        if (uploaded_ != read_) lacks_since_ms_ = 0;
        uploaded_ = read_;
        knows_end_ = true;
    }

    // ---- The log

    // Leaves out those that the write-ahead log no longer has.
    std::future<std::vector<log::RecoveredEntry>> list_entries_after(LogIndex index) {
        const auto promise = std::make_shared<std::promise<std::vector<log::RecoveredEntry>>>();
        shard_.tell(replica::message::ListCommitted{
            LogIndex(index.value + 1), archive::log_object_bytes_max,
            [promise](std::vector<log::RecoveredEntry> listed) { promise->set_value(std::move(listed)); }});
        return promise->get_future();
    }

    // Reads the entries that are committed now, and uploads them if that is due or `is_urgent`.
    Status upload_log(bool is_urgent) {
        for (const LogIndex committed = shard_.committed(); read_ < committed;) {
            const std::vector<log::RecoveredEntry> entries = TRY(await(list_entries_after(read_)));
            TRY(skip_to(entries.empty() ? committed : LogIndex(entries.front().index.value - 1)));
            for (const log::RecoveredEntry& entry : entries) {
                if (next_.entries.size() + entry.place.length > archive::log_object_bytes_max) TRY(put_log());
                const Result<bool> added = add_entry(entry);
                if (!added && added.error().code == Errc::not_found)
                    return {};  // it was cut, as the next list will say
                is_urgent = TRY(Result<bool>(added)) || is_urgent;
            }
        }
        return is_urgent || now_us() >= upload_at_us_ ? put_log() : Status();
    }

    // Leaves a gap if the write-ahead log no longer has the entries up to `after`.
    Status skip_to(LogIndex after) {
        if (after <= read_) return {};
        TRY(put_log());
        gaps_.add();
        obs::log(obs::Level::warning, "archive_gap",
                 {{"from", std::to_string(read_.value + 1)}, {"to", std::to_string(after.value)}});
        if (has_base()) gap_since_ms_ = lacks_since_ms_ != 0 ? lacks_since_ms_ : next_.head.time_ms;
        lacks_since_ms_ = 0;
        next_.head.gap_after = next_.head.last;
        next_.head.gap_before = LogIndex(after.value + 1);
        uploaded_ = read_ = after;
        return {};
    }

    // Returns whether the entry should be uploaded at once.
    Result<bool> add_entry(const log::RecoveredEntry& entry) {
        const bool is_command = entry.entry_type == static_cast<std::uint8_t>(consensus::EntryType::command);
        // A restore has no use for old memberships.
        const Result<std::string> payload =
            is_command ? log::read_entry(parts_.disk, parts_.wal_dir, entry.place) : std::string();
        if (!payload && payload.error().code == Errc::corrupt) parts_.disk.report_damage(payload.error());
        if (!payload) return payload.error();
        const log::Entry decoded = is_command ? TRY(log::decode_entry(payload.value())) : log::Entry();
        archive::LogHead& head = next_.head;
        head.time_ms = std::max(head.time_ms, decoded.append_time_ms);
        if (lacks_since_ms_ == 0) lacks_since_ms_ = decoded.append_time_ms;
        head.bytes += payload.value().size();
        // Apply may be behind, so the history is continued here.
        if (head.history.end.value + 1 < entry.index.value) head.history = shard_.history();
        if (head.history.end.value + 1 == entry.index.value)
            head.history.add(entry.index, entry.term,
                             is_command ? std::optional(decoded.append_time_ms) : std::nullopt);
        if (next_.entries.empty()) head.first = entry.index;
        next_.entries += shard::rest_entry_head(entry, payload.value().size());
        next_.entries += payload.value();
        read_ = entry.index;
        return is_urgent_entry(decoded, entry.index);
    }

    Status put_log() {
        if (next_.entries.empty()) return {};
        upload_at_us_ = now_us() + parts_.every_ms * 1000;
        next_.head.last = read_;
        next_.head.base = base_.index;
        TRY(process_->put_log(next_.head, std::exchange(next_.entries, {})));
        uploaded_ = read_;
        lacks_since_ms_ = 0;
        has_met_object_ = false;
        return {};
    }

    // ---- Bases and expiry

    std::string base_maker() const {
        return concat(parts_.version, ", ", format_text(shard_.format()), ", ", parts_.home_id());
    }
    // Returns whether a restore can reach the end of the log.
    bool has_base() const { return base_.index.value != 0 && base_.index.value + 1 >= next_.head.gap_before.value; }

    bool is_base_due() const {
        if (!has_base() || base_.made_by != base_maker()) return true;
        const LogIndex committed = shard_.committed();
        return committed > base_.index &&
               (shard_.append_clock_ms() - base_.time_ms >= base_every_ms ||
                committed.value - base_.index.value >= base_every_entries ||
                next_.head.bytes > base_.log_bytes + std::max(base_.bytes, base_every_bytes_min));
    }

    // `has_checked`: the history was checked just now. Nothing is deleted without that.
    void begin_task(bool has_checked) {
        const std::int64_t expired_ms = shard_.archive_expired_ms();
        const bool wants_base = is_base_due();
        if (!wants_base && !has_new_base_ && second_base_ms_ >= expired_ms) {
            task_failure_ = {};
            return;
        }
        if (now_us() < task_failure_.retry_at_us || !shard_.ready()) return;
        if (!wants_base && !has_checked) {
            check_at_us_ = 0;
            return;
        }
        ArchiveTask::Work work = [expired_ms](ArchiveProcess& process) { return process.expire(expired_ms); };
        if (wants_base) {
            const archive::BaseHead head{.index = {}, .log_bytes = next_.head.bytes, .made_by = base_maker()};
            work = [this, head](ArchiveProcess& process) { return upload_base(parts_, head, process); };
        }
        ArchiveProcess::Options options = process_->options();
        options.uploaded_bytes = base_bytes_;
        task_is_base_ = wants_base;
        task_ = std::make_unique<ArchiveTask>(std::move(options), std::move(work), bell_);
    }

    void finish_task() {
        const Status* outcome = task_ ? task_->outcome() : nullptr;
        if (outcome == nullptr) return;
        if (*outcome) {
            if (task_is_base_) bases_.add();
            has_new_base_ = task_is_base_;
            task_failure_ = {};
            check_at_us_ = 0;
        } else {
            failures_.add();
            const char* const what = task_is_base_ ? "the base failed: " : "the expiry failed: ";
            task_failure_.note(make_error(Errc::io, what, outcome->error().detail), now_us(), task_pause_us_min,
                               task_pause_us_max);
        }
        task_.reset();
    }

    // ---- What is shown

    // While no upload reads the log, this finds the time of the first entry that waits. After a restart nobody may know
    // where the archive ends, and then every entry of the write-ahead log counts.
    void estimate_lag() {
        const bool is_needed = (leads() || lacks_uploader_) && lacks_since_ms_ == 0 && uploaded_ < shard_.committed();
        if (!is_needed) {
            estimate_at_us_ = 0;
            return;
        }
        if (estimate_at_us_ == 0) estimate_at_us_ = now_us() + find_end_patience_us;
        if (now_us() < estimate_at_us_ && log_failure_.why.empty()) return;
        auto listed = list_entries_after(uploaded_);
        if (listed.wait_for(archive_step_every) != std::future_status::ready) return;
        for (const log::RecoveredEntry& entry : listed.get()) {
            if (entry.entry_type != static_cast<std::uint8_t>(consensus::EntryType::command)) continue;
            const Result<std::string> payload = log::read_entry(parts_.disk, parts_.wal_dir, entry.place);
            const Result<log::Entry> decoded = payload ? log::decode_entry(payload.value()) : payload.error();
            if (decoded) lacks_since_ms_ = decoded.value().append_time_ms;
            return;
        }
    }

    // Without a base, the archive lacks every change since its gap, or since its history began.
    std::int64_t lag_ms() const {
        if (is_held_ || (!leads() && !lacks_uploader_)) return 0;
        std::int64_t since_ms = lacks_since_ms_;
        if (knows_end_ && !has_base()) {
            since_ms = gap_since_ms_ != 0 ? gap_since_ms_ : base_.time_ms;
            if (base_.index.value == 0) since_ms = history_began_ms_;
        }
        const std::int64_t now_ms = shard_.ready() ? shard_.append_clock_ms() : parts_.clock.wall_ms();
        return since_ms == 0 ? 0 : std::max<std::int64_t>(now_ms - since_ms, 0);
    }

    void publish() {
        publish_at_us_ = now_us() + std::chrono::microseconds(archive_step_every).count();
        shard::ArchiveState state{has_base() ? ArchivePhase::running : ArchivePhase::starting, uploaded_.value,
                                  lag_ms()};
        state.error = log_failure_.why.empty() ? task_failure_.why : log_failure_.why;
        if (!state.error.empty()) state.phase = ArchivePhase::retrying;
        if (state.error.empty()) state.error = folder_check_.warning();
        if (state.error.empty() && now_us() < shows_shared_until_us_)
            state.error = concat("another copy of this data directory has written to history ", shared_history_,
                                 ", so this server has begun its own. If that copy is a clone, stop it");
        if (is_held_) state.phase = ArchivePhase::held;
        lag_seconds_.set(static_cast<double>(state.lag_ms) / 1000);
        shard_.set_archive_state(std::move(state));
    }

    const ArchiveParts parts_;
    shard::LocalShard& shard_;
    const obs::Counter log_bytes_, base_bytes_, bases_, gaps_, failures_;
    const obs::Gauge lag_seconds_;
    std::atomic<std::int64_t> gives_up_at_us_{INT64_MAX};  // set by stop()
    os::Bell bell_;

    // Owner: the thread weir-archive.
    std::unique_ptr<ArchiveProcess> process_;  // null: the end of the history is not known
    archive::LogObject next_;                  // its head's `last` is that of the object before
    LogIndex read_, uploaded_;
    archive::BaseHead base_;  // the newest
    std::int64_t second_base_ms_ = INT64_MAX;
    std::unique_ptr<ArchiveTask> task_;
    bool task_is_base_ = false, has_new_base_ = false, is_held_ = false;
    ArchiveFailure log_failure_, task_failure_;
    std::int64_t check_at_us_ = 0, upload_at_us_ = 0, publish_at_us_ = 0;
    std::int64_t lacks_since_ms_ = 0;  // the append time of the first entry after uploaded_; 0: none is known
    std::int64_t gap_since_ms_ = 0;    // the same for the last gap
    std::int64_t history_began_ms_ = 0;
    std::int64_t estimate_at_us_ = 0;  // 0: no estimate is needed
    bool knows_end_ = false;           // of the history, since this node leads
    bool lacks_uploader_ = false;      // another node leads, and its settings have no archive
    bool has_met_object_ = false;      // the last upload has found one in its place
    std::string shared_history_;       // that this node has left to another writer
    std::int64_t shows_shared_until_us_ = INT64_MIN;
    ArchiveFolderCheck folder_check_{parts_, base_bytes_, bell_};
    std::jthread thread_;
};

Archiver::Archiver(ArchiveParts parts) : leader_(std::make_unique<Leader>(std::move(parts))) {}

Archiver::~Archiver() {
    stop();
}

void Archiver::stop() {
    leader_->stop();
}

}  // namespace weir::connect
