#include "apply/erasing/purge.h"

#include "apply/detail/state.h"
#include "apply/disk_space.h"
#include "apply/erasing/rewrites.h"
#include "apply/erasing/upkeep.h"
#include "base/format_rules.h"
#include "base/number_text.h"
#include "definitions/erased_keys.h"
#include "definitions/tables.h"
#include "flow/table_item.h"
#include "obs/log.h"
#include "planner/refresh.h"

#include <algorithm>
#include <array>
#include <utility>

namespace weir::apply {
namespace {

constexpr std::size_t deletion_name_digits = 20;  // so that names sort as indexes do
constexpr std::int64_t room_retry_us = 10'000'000;
constexpr std::int64_t old_files_grace_us = 1'000'000;  // for consumers and sinks that have just listed them
constexpr std::int64_t purge_quiet_us = 15'000'000, purge_busy_us = 3'600'000'000;

}  // namespace

void Applier::Purge::recover() {
    const auto records = objects_of(self_.objects_.all(), *find_catalog_kind(deletion_kind_name));
    if (!records.empty()) wanted_ = LogIndex(leading_number<std::uint64_t>(records.back().first));
    const ErasureRound round = ErasureRound::of(self_.objects_.all());
    wanted_ = round.is_open() ? round.erased_before : std::max(wanted_, round.closed_at);
    for (const auto& [name, state] : objects_of(self_.objects_.all(), *find_catalog_kind(refresh_kind_name))) {
        const ObjectId view = ObjectId::from_packed(leading_number<std::uint64_t>(name));
        await_run(view, RefreshState::of(self_.objects_.all(), view).erases_from);
    }
    const auto marker = os::read_file(self_.disk_, marker_path(), limits::kib);
    const std::uint64_t erased = marker ? leading_number<std::uint64_t>(marker.value()) : 0;
    self_.counters_.erased_index = std::min(erased, wanted_.value);
    if (!self_.options_.erases_leftovers) return;
    const Result<bool> is_clean = self_.disk_.exists(clean_marker_path());
    has_clean_marker_ = !is_clean || is_clean.value();
    if (has_stale_state_ || (self_.applied().value > 0 && (!is_clean || !is_clean.value()))) note_stale_state();
    if (const auto has_leftovers = self_.disk_.exists(leftovers_path());
        !has_leftovers || has_leftovers.value() || erased < wanted_.value)
        note_removed_rows();
}

// Creates or removes `state.clean`. It must be gone before a checkpoint includes an entry that leaves old values.
void Applier::Purge::update_clean_marker() {
    const bool is_clean = !has_stale_state_ && !left_.in_state && !in_round_.in_state;
    if (!self_.options_.erases_leftovers || is_clean == has_clean_marker_) return;
    if (!is_clean) {
        const Status removed = self_.disk_.remove(clean_marker_path());
        has_clean_marker_ =
            (!removed && removed.error().code != Errc::not_found) || !self_.disk_.sync_dir(self_.options_.dir);
    } else if (self_.format() >= since::erasure_by_need) {
        (void)self_.disk_.open(clean_marker_path(), os::OpenMode::create);  // without it, a start costs one rewrite
        has_clean_marker_ = true;
    }
}

void Applier::Purge::note_stale_state() {
    has_stale_state_ = true;
    update_clean_marker();
}

void Applier::Purge::note(Leftovers more) {
    if (!self_.options_.erases_leftovers) return;
    // Before a checkpoint has the entry, because no start applies it again after that.
    if (!left_.any() && !in_round_.any() && self_.disk_.open(leftovers_path(), os::OpenMode::create))
        (void)self_.disk_.sync_dir(self_.options_.dir);
    if (!left_.any()) left_since_us_ = self_.clock_.monotonic_us();
    left_ = {left_.in_state || more.in_state, left_.in_rows || more.in_rows, left_.in_log || more.in_log};
    update_clean_marker();
}

// Whether the state store may hold values of this stream. Free pages count, so this depends on what a flow can keep,
// and not on what it has now. Recurses as deep as a chain of flows is long.
bool Applier::Purge::may_be_in_state(const Stream& stream) {
    if (const View* const own = stream.flow) {
        const auto has_items = [](const stream::Timeline* state) { return state->items() > 0; };
        if (own->waiting || own->stopped() || own->sources().size() > 1 || !own->followed.empty() ||
            !own->readers.empty() || (own->table && goes_by_time(*stream.def)) ||
            std::ranges::any_of(own->timelines, has_items))
            return true;
    }
    return !stream.joined_by.empty() || std::ranges::any_of(stream.views, [&stream](const View* reader) {
        return reader->output == nullptr || (reader->output != &stream && may_be_in_state(*reader->output));
    });
}

void Applier::Purge::note_removed(ObjectId relation) {
    const auto found = self_.streams_.find(relation);
    if (found == self_.streams_.end() || self_.format() < since::erasure_by_need || may_be_in_state(*found->second))
        return note_removed();
    note_removed_rows();
}

// With a long RETAIN, an earlier round has usually removed them from the log.
void Applier::Purge::note_expired(std::int64_t append_ms) {
    if (append_ms >= log_from_ms_) note({.in_log = true});
}

Status Applier::Purge::list(log::ObjectPut record, std::int64_t append_ms, bool is_change) {
    const CatalogKind& kind = *find_catalog_kind(deletion_kind_name);
    if (const auto records = objects_of(self_.objects_.all(), kind); records.size() >= kind.count_max) {
        // One that waits for a build stays, or else sys.deletions would show no work while its bytes are still there.
        const auto oldest = std::ranges::min_element(records, {}, [](const auto& one) {
            return leading_number<std::int64_t>(one.second->body[5]) == open_round_idx;
        });
        TRY(self_.change_objects(self_.objects_.drop({kind.name, std::string(oldest->first)})));
    }
    record.name = std::to_string(self_.applied().value);
    record.name.insert(0, deletion_name_digits - record.name.size(), '0');
    TRY(self_.change_objects(self_.objects_.put(record, append_ms)));
    if (leading_number<std::uint64_t>(record.body[3]) > 0) note_removed_rows();
    if (!self_.writes_rows()) return {};
    self_.counters_.deletions++;
    const ObjectId stream = ObjectId::from_packed(leading_number<std::uint64_t>(record.body[4]));
    if (is_change && self_.streams_.contains(stream))
        self_.record_change(stream, record.body[1], {record.body[0], record.body[2]});
    return {};
}

Status Applier::Purge::add(log::ObjectPut record, std::int64_t append_ms) {
    TRY(self_.rewrites_->close_round(append_ms));  // this round counts all earlier deletions as done
    TRY(list(std::move(record), append_ms));
    want_deletion_round();
    if (ErasureRound round = ErasureRound::of(self_.objects_.all()); round.is_open()) {  // it waits for a build
        round.erased_before = wanted_;
        TRY(self_.change_objects(self_.objects_.put(round.put(), append_ms)));
    }
    if (!self_.writes_rows()) return {};
    TRY(self_.database_->begin());
    std::string drops;
    const auto names = TRY(self_.database_->prepare("SELECT name FROM sqlite_master WHERE name GLOB 'keys_*'"));
    while (TRY(names->step()))
        drops += "DROP TABLE " + store::quote_name(names->column(0).text) + ";";
    return self_.database_->exec(drops);
}

void Applier::Purge::publish(std::int64_t now_us, bool has_room) {
    static constexpr std::array texts{"",
                                      "rewrite segments",
                                      "rewrite the state of flows",
                                      "rewrite the state of flows",
                                      "rewrite view.db",
                                      "wait for queries that still read the old view.db",
                                      "remove old files",
                                      "remove the old write-ahead log, once all running nodes have it",
                                      "wait for a backup, copy or scrub that still has old files"};
    ApplyCounters& counters = self_.counters_;
    const bool has_deletion = wanted_.value > counters.erased_index;
    const bool cannot_begin = step_ == Step::none && !has_room && (has_deletion || left_.any());
    const bool awaits_refresh = !is_deletion_ && last_ready_deletion() < wanted_;
    if (step_ == Step::none && !awaits_refresh) step_since_us_ = now_us;
    const char* next = texts.at(static_cast<std::size_t>(step_));
    const bool has_open_round = ErasureRound::of(self_.objects_.all()).is_open();
    if (has_open_round && step_ == Step::none) next = "wait for the next round of erasure";
    if (awaits_refresh) next = "wait for the run of a refreshed view";
    if (cannot_begin) next = "write a checkpoint";
    counters.purge_step = next;
    counters.purge_waited_ms = static_cast<std::uint64_t>(std::max<std::int64_t>(now_us - step_since_us_, 0) / 1000);
    counters.purge_room = !has_room && *next != '\0' ? self_.disk_space_->wanted_bytes()
                          : step_ == Step::segments  ? self_.rewrites_->room_wanted()
                                                     : wanted_bytes_;
    counters.is_erasing = is_deletion_ || has_open_round || awaits_refresh || (cannot_begin && has_deletion);
}

void Applier::Purge::go_to(Step step) {
    step_ = step;
    step_since_us_ = self_.clock_.monotonic_us();
    wanted_bytes_ = 0;
}

void Applier::Purge::wait_for_room(Step step, std::uint64_t bytes) {
    step_ = step;
    retry_us_ = self_.clock_.monotonic_us() + room_retry_us;
    wanted_bytes_ = bytes + self_.options_.disk_reserve_bytes;
}

// The checkpoint is needed even without a rewrite, because it ends the undo records of tables. go_to() is not used, so
// that a retry is reported as part of the same wait for disk space.
bool Applier::Purge::take_state_turn() {
    if (step_ != Step::state || self_.clock_.monotonic_us() < retry_us_) return false;
    in_round_.in_state |= std::exchange(has_stale_state_, false);
    step_ = Step::checkpoint;
    return in_round_.in_state;
}

void Applier::Purge::checkpoint_done(bool has_rewritten_state) {
    if (step_ != Step::checkpoint) return;
    if (has_rewritten_state) in_round_.in_state = false;
    if (!in_round_.in_state) return go_to(Step::rows);
    const Result<std::uint64_t> bytes = self_.state_.live_bytes("");
    wait_for_room(Step::state, bytes ? bytes.value() : 0);
}

// They are hard links to segments, and copies of the stores (shard/copy_server.h).
std::vector<std::string> Applier::Purge::copies_under_way() const {
    auto names = self_.disk_.list(self_.options_.dir + ".outgoing");
    return names ? std::move(names).value() : std::vector<std::string>();
}

// Their names begin with their first offset. The thread that writes them does the same, but only when it has time.
void Applier::Purge::remove_old_column_files() {
    for (const auto& [id, stream] : self_.streams_) {
        for (PartitionNo p = 0; p < std::ssize(stream->partitions); p++) {
            const std::int64_t start = stream->partition(p).start_offset();
            if (start == 0) continue;
            const std::string dir = columns_dir(self_.options_.dir, id, p) + '/';
            const auto names = self_.disk_.list(dir);
            for (const std::string& name : names ? names.value() : std::vector<std::string>())
                if (leading_number<std::int64_t>(name) < start) (void)self_.disk_.remove(dir + name);
        }
    }
}

bool Applier::Purge::is_due(std::int64_t now_us) {
    if (const std::uint64_t records = self_.counters_.records; std::exchange(records_, records) != records)
        last_events_us_ = now_us;
    if (!left_.any() || self_.paused_) return false;
    return now_us - std::max(left_since_us_, last_events_us_) >= purge_quiet_us ||
           now_us - left_since_us_ >= purge_busy_us;
}

void Applier::Purge::await_run(ObjectId view, LogIndex after) {
    awaited_runs_.erase(view);
    if (after != LogIndex()) awaited_runs_[view] = after;
}

// Returns the last deletion that waits for no refreshed view.
LogIndex Applier::Purge::last_ready_deletion() {
    std::erase_if(awaited_runs_,
                  [this](const auto& run) { return !self_.objects_.all().contains(RefreshState::name_of(run.first)); });
    LogIndex ready = wanted_;
    for (const auto& [view, after] : awaited_runs_)
        ready = std::min(ready, after);
    if (ready == wanted_) return ready;
    LogIndex last;
    for (const auto& [name, record] : objects_of(self_.objects_.all(), *find_catalog_kind(deletion_kind_name)))
        if (const LogIndex index(leading_number<std::uint64_t>(name)); index <= ready) last = index;
    return last;
}

// It takes over what an unfinished round has left.
void Applier::Purge::begin_round(bool is_deletion) {
    if (!self_.options_.erases_leftovers) left_ = {true, true, true};
    in_round_ = {in_round_.in_state || left_.in_state, in_round_.in_rows || left_.in_rows,
                 in_round_.in_log || left_.in_log};
    left_ = {};
    is_deletion_ = is_deletion;
    round_ = is_deletion ? last_ready_deletion() : self_.applied();
    rewritten_through_ = std::max(round_, ErasureRound::of(self_.objects_.all()).closed_at);
    retry_us_ = 0;
    self_.want_checkpoint();
    go_to(Step::segments);
}

Status Applier::Purge::end_round() {
    if (is_deletion_) {
        TRY(os::replace_file(self_.disk_, marker_path(), concat(round_.value, '\n')));
        self_.counters_.erased_index = round_.value;
    }
    if (self_.options_.erases_leftovers && !left_.any()) (void)self_.disk_.remove(leftovers_path());
    is_deletion_ = false;
    go_to(Step::none);
    return {};
}

Result<bool> Applier::Purge::step(std::int64_t now_us, bool has_room) {
    for (bool goes_on = has_room; goes_on;) {  // ends: the last step leads to none
        const bool is_wanted = last_ready_deletion().value > self_.counters_.erased_index;
        // A node that is away can hold a round at the log for days, and the stores must not wait for that.
        const bool may_clean = is_due(now_us) && (step_ == Step::none || step_ == Step::log);
        if (!is_deletion_ && step_ != Step::checkpoint && (is_wanted || may_clean)) begin_round(is_wanted);
        goes_on = now_us >= retry_us_ && TRY(take_step(now_us));
    }
    if (has_room) update_clean_marker();
    publish(now_us, has_room);
    return has_room && is_deletion_;
}

// No file has their changes any more, so readers have nothing to hide.
Status Applier::Purge::forget_erased_keys() {
    ViewDatabase& database = *self_.database_;
    if (TRY(database.connection().integer("SELECT 1 FROM _erased_keys WHERE idx <= ?1", round_.value)) == 0) return {};
    in_round_.in_rows = true;
    TRY(database.begin());
    TRY(database.run("DELETE FROM _erased_keys WHERE idx <= ?1", round_.value));
    TRY(database.exec(
        "DELETE FROM _erased_from WHERE (stream, version) NOT IN (SELECT stream, version FROM _erased_keys)"));
    return self_.commit_rows(false);
}

Result<bool> Applier::Purge::rewrite_rows() {
    if (self_.database_->has_waiting_writes()) TRY(self_.commit_rows(false));  // they remove undo records and seeds
    store::Database& rows = self_.database_->connection();
    if (rows.can_shrink()) self_.upkeep_->want_shrink();
    if (TRY(rows.integer("SELECT 1 FROM _dropped")) > 0) return false;
    TRY(self_.commit_rows(false));
    if (rows.erases_in_place()) return true;
    const std::uint64_t free_bytes = TRY(self_.disk_.free_bytes(self_.options_.dir));
    const Status done =
        self_.database_->rewrite(free_bytes - std::min(free_bytes, self_.options_.disk_reserve_bytes), self_.format());
    if (done) return true;
    if (done.error().code == Errc::corrupt) return done.error();
    if (is_deletion_) obs::log(obs::Level::warning, "deletion_waits", {{"error", done.error().detail}});
    const auto size =
        TRY(self_.database_->prepare("SELECT page_count * page_size FROM pragma_page_count, pragma_page_size"));
    TRY(size->step());
    wait_for_room(Step::rows, 3 * static_cast<std::uint64_t>(size->column(0).integer));
    return false;
}

Result<bool> Applier::Purge::take_step(std::int64_t now_us) {
    switch (step_) {
        case Step::none:
        case Step::checkpoint:
            return false;
        case Step::segments:
            if (self_.rewritten() < rewritten_through_) return false;
            if (is_deletion_) TRY(forget_erased_keys());
            go_to(in_round_.in_rows ? Step::state : Step::old_files);
            return true;
        case Step::state:
            self_.checkpoints_.want();
            self_.checkpoints_.note_change();
            return false;
        case Step::rows:
            if (!TRY(rewrite_rows())) return false;
            break;
        case Step::rows_log: {
            if (self_.database_->in_transaction()) TRY(self_.commit_rows(false));
            const bool is_empty = TRY(self_.database_->truncate_log());
            if (is_deletion_) self_.database_->hold_readers(!is_empty);
            if (!is_empty) return false;
            in_round_.in_rows = false;
            // No query has an older snapshot, so none needs the files that RETAIN and DROP have left.
            self_.unlinks_.hurry(round_, now_us + old_files_grace_us);
            break;
        }
        case Step::old_files:
            if (self_.unlinks_.has_files_through(round_)) return false;
            remove_old_column_files();
            copies_ = is_deletion_ ? copies_under_way() : std::vector<std::string>();
            cleared_at_ = self_.applied();
            if (in_round_.in_log) log_from_ms_ = self_.last_append_ms();
            break;
        case Step::log:
            if (in_round_.in_log && self_.outputs_.clear_log && !self_.outputs_.clear_log(cleared_at_, is_deletion_))
                return false;
            in_round_.in_log = false;
            break;
        case Step::copies:
            if (std::ranges::find_first_of(copies_, copies_under_way()) != copies_.end()) return false;
            TRY(end_round());
            return true;
    }
    go_to(static_cast<Step>(static_cast<int>(step_) + 1));
    return true;
}

}  // namespace weir::apply
