// Flows that make more of one entry than the disk has room for: the part of Applier::Flows that lets them wait, and
// stops them.
//
// Admission cannot know what hopping windows, joins and json_each make of a request. So a flow that outgrows its
// estimate looks at the disk as it goes, and waits in the midst of the entry while all that it has made still fits.
// If no room appears, the leader proposes StopFlow. That entry comes behind the one that waits, as a user's DROP does.
// So a node that waits looks ahead for either, and then skips the flow and those behind it up to that entry.
//
// State does not tell how large its rows become, and rows can be dropped only once SQLite's log has been copied into
// view.db. So a flow whose rows might not fit writes them as it goes, and leaves room for that copy.
//
// A replay that finds the StopFlow in the log skips at once, because the disk may still hold the first attempt.
//
// Older formats have no StopFlow, and a leader takes no DROP until it has applied its whole log. So if no other node
// can lead, it stops the flow without an entry. Its followers go on waiting for the DROP.
//
// Each node keeps the results that it had got to, so only the leader that has stopped a flow shows them.
#include "apply/disk_space.h"
#include "apply/flows/flows.h"
#include "apply/queued_drops.h"
#include "base/check.h"
#include "obs/log.h"
#include "planner/protection.h"

#include <algorithm>
#include <utility>

namespace weir::apply {
namespace {

constexpr std::uint64_t growth_between_looks = 256 * limits::kib;
// Admission measures what smaller entries take, and refuses senders in time. That is better than to stop a flow.
constexpr std::uint64_t waiting_growth_min = 6 * limits::mib;
// With a key of some 500 bytes, a row and its entry in the index each overflow into a page of their own. That is up to
// twenty times their state, both in SQLite's log and in view.db.
constexpr std::uint64_t disk_bytes_per_state_byte_max = 40;
// Before the leader stops a flow, one with more room can take over, and a checkpoint can give space back.
constexpr std::int64_t stop_after_us = 3'000'000, stop_despite_checkpoint_us = 30'000'000;

// What uncommitted rows will still take: their copy in view.db, and the pages that are only in SQLite's cache.
std::uint64_t owed_for_rows(std::uint64_t row_bytes, const ApplyOptions& options) {
    return row_bytes + std::min(row_bytes, static_cast<std::uint64_t>(options.database.cache_kib) * limits::kib);
}

// Admission leaves room for one copy of the events in a derived stream.
std::uint64_t admitted_bytes(bool has_output, std::uint64_t event_bytes) {
    return (has_output ? 2 : DiskSpace::admitted_growth) * event_bytes;
}

}  // namespace

bool Applier::Stream::may_end_elsewhere() const {
    return flow != nullptr && flow->deriver && flow->stopped();
}

void Applier::Flows::begin_growth(std::uint64_t event_bytes) {
    ++growth_turn_;
    turn_event_bytes_ = event_bytes;
}

Status Applier::Flows::grow(View& view, std::uint64_t bytes) {
    View::Growth& growth = view.growth;
    if (growth.turn != growth_turn_) growth = {.turn = growth_turn_};
    growth.bytes += bytes;
    if (growth.bytes < growth.checked_bytes + growth_between_looks || view.is_skipped) return {};
    growth.checked_bytes = growth.bytes;
    if (self_.options_.disk_min_bytes == 0 || !self_.outputs_.await_room) return {};
    const auto free_bytes = self_.disk_.free_bytes(self_.options_.dir);
    if (!free_bytes) return {};
    if (growth.first_free_bytes == 0) {
        const std::uint64_t owed_bytes = self_.disk_space_->owed_bytes(self_.unwritten());  // for earlier entries
        growth.first_free_bytes = std::max(free_bytes.value(), owed_bytes + 1) - owed_bytes;
    }
    // Rows that are not measured yet may take half of the room at worst.
    const std::uint64_t unmeasured_bytes = view.op ? std::min(growth.bytes, view.dirty_bytes()) : growth.bytes;
    const std::uint64_t worst_bytes =
        2 * disk_bytes_per_state_byte_max * unmeasured_bytes + owed_for_rows(TRY(uncommitted_bytes()), self_.options_);
    if (worst_bytes > free_bytes.value() && self_.writes_rows() && self_.has_disk_space()) {
        TRY(self_.write_waiting_rows());
        if (view.op) {
            TRY(self_.database_->begin());
            for (auto& [id, other] : self_.views_) {
                if (!other->touched || (!other->stateful() && other->timelines.empty())) continue;
                TRY(self_.write_view_rows(*other));
                other->touched = true;  // the commit has more to write of it
            }
            self_.disk_space_->on_rows_written(self_.unwritten().state_bytes);
        }
    }
    const std::uint64_t admitted = admitted_bytes(view.output != nullptr, turn_event_bytes_);
    const bool has_large_rows =
        view.output == nullptr &&
        TRY(uncommitted_bytes()) >
            std::max({admitted, DiskSpace::admitted_growth * growth.bytes, self_.options_.disk_min_bytes});
    if (view.is_skipped || (growth.bytes <= std::max(admitted, waiting_growth_min) && !has_large_rows)) return {};
    if (!self_.recovered()) TRY(skip_if_stopped_later(view));
    return view.is_skipped ? Status() : wait_for_room(view, bytes);
}

Status Applier::Flows::skip_if_stopped_later(View& view) {
    const Awaited awaited = self_.outputs_.await_room(0);
    if (awaited.queue == nullptr) return {};
    replayed_ends_.read_through = std::max(replayed_ends_.read_through, self_.applied());
    TRY(replayed_ends_.read(self_.disk_, self_.options_.wal_dir, *awaited.queue));
    for (const QueuedEnd& end : replayed_ends_.all) {
        if (end.kind == QueuedEnd::Kind::stop && end.from <= self_.applied() && self_.applied() < end.index &&
            is_ended_by(view, std::span(&end, 1)))
            skip(view, end.index);
    }
    return {};
}

void Applier::Flows::skip(View& view, LogIndex through) {
    CHECK(through >= self_.applied());
    skips_through_ = std::max(skips_through_, through);
    for (View* skipped : with_flows_behind(view))
        skipped->is_skipped = true;
}

// What the open transaction has added to view.db since the first call in it. SQLite's log has most of that, and the
// file none. growth_bytes() learns of it only with the commit.
Result<std::uint64_t> Applier::Flows::uncommitted_bytes() {
    const auto size =
        TRY(self_.database_->prepare("SELECT page_count * page_size FROM pragma_page_count, pragma_page_size"));
    const auto bytes = static_cast<std::uint64_t>(TRY(size->step()) ? size->column(0).integer : 0);
    const std::uint64_t commit = self_.counters_.row_commits + 1;
    if (std::exchange(measured_commit_, commit) != commit) committed_bytes_ = bytes;
    return bytes - std::min(bytes, committed_bytes_);
}

Status Applier::Flows::wait_for_room(View& view, std::uint64_t next_bytes) {
    DiskSpace& space = *self_.disk_space_;
    const std::uint64_t min_bytes = self_.options_.disk_min_bytes;
    const std::uint64_t row_bytes = TRY(uncommitted_bytes());
    const std::uint64_t reserve_bytes = self_.options_.disk_reserve_bytes;
    // One entry may not use up a disk that had room, so that senders can go on after a stop. On a nearly full one, the
    // flow may take all but apply's minimum and a margin for its next step, and senders are refused as usual.
    // So may a replay of an entry whose rows are on the disk already, and a flow that has only made large rows.
    const bool has_multiplied =
        view.growth.bytes > std::max(admitted_bytes(view.output != nullptr, turn_event_bytes_), waiting_growth_min);
    const bool had_room =
        view.growth.first_free_bytes > reserve_bytes + reserve_bytes / 2 && self_.writes_rows() && has_multiplied;
    const std::uint64_t left_bytes =
        had_room ? std::min((view.growth.first_free_bytes / 2) + (reserve_bytes / 2), 2 * reserve_bytes)
                 : min_bytes + std::clamp(std::max(2 * view.growth.bytes, row_bytes), min_bytes / 2, min_bytes);
    const std::uint64_t spare_bytes =
        left_bytes + owed_for_rows(row_bytes, self_.options_) + self_.held_bytes_ + next_bytes;
    const std::int64_t began_us = self_.clock_.monotonic_us();
    std::int64_t stop_at_us = began_us + stop_after_us;
    bool is_storing = self_.checkpoints_.is_running();
    QueuedEnds ends{self_.applied(), self_.last_append_ms()};
    // Ends when there is room, when the flow is skipped, or when the node stops.
    for (bool is_first = true;; is_first = false) {
        const Unwritten unwritten = self_.unwritten();
        (void)space.look(unwritten);
        // Large rows may be those of other flows, and admission has left room for the state. So only their copy counts.
        const std::uint64_t wanted_bytes =
            spare_bytes + (has_multiplied ? space.owed_bytes(unwritten) : unwritten.growth_bytes);
        if (space.free_bytes() >= wanted_bytes) return {};
        // A flow waits before it leaves so little, so another program has taken it. That is no reason to stop a flow.
        const bool is_filled_by_others = space.free_bytes() < left_bytes / 3;
        if (is_filled_by_others && self_.dirty_bytes() < self_.dirty_bytes_max()) return {};
        if (is_first) {
            obs::log(obs::Level::error, "flow_waits_for_disk",
                     {{"flow", view.name},
                      {"min_free_bytes", std::to_string(wanted_bytes)},
                      {"try", "free space, or DROP this flow"}});
        }
        self_.unlinks_.run_due(self_.disk_, INT64_MAX, self_.checkpoints_.durable());
        const Awaited awaited = self_.outputs_.await_room(wanted_bytes);
        if (awaited.queue == nullptr) return make_error(Errc::disk_full, "the disk has no room for ", view.name);
        if (awaited.is_checkpoint_done && std::exchange(is_storing, false)) space.on_checkpoint_done();
        TRY(ends.read(self_.disk_, self_.options_.wal_dir, *awaited.queue));
        for (std::size_t count = 1; count <= ends.all.size(); ++count) {
            if (!is_ended_by(view, std::span(ends.all).first(count))) continue;
            skip(view, ends.all[count - 1].index);
            return {};
        }
        const std::int64_t now_us = self_.clock_.monotonic_us();
        if (now_us < stop_at_us || (is_storing && now_us < began_us + stop_despite_checkpoint_us)) continue;
        stop_at_us = now_us + stop_after_us;
        if (is_filled_by_others || !self_.outputs_.flow_must_stop({view.id, self_.applied()}, ends.last_append_ms))
            continue;
        stopped_alone_.push_back(view.id);
        const LogIndex last = awaited.queue->empty() ? self_.applied() : awaited.queue->back().index;
        skip(view, std::max(last, self_.database_->index_at_start()));  // entries up to there took it for a live one
        return {};
    }
}

// Whether the last of `ends` certainly stops or drops the flow.
bool Applier::Flows::is_ended_by(const View& view, std::span<const QueuedEnd> ends) const {
    using Kind = QueuedEnd::Kind;
    const QueuedEnd& end = ends.back();
    const auto reaches = [&view](View* first) { return std::ranges::count(with_flows_behind(*first), &view) > 0; };
    const auto flow = self_.views_.find(end.id);
    View* const named = flow == self_.views_.end() ? nullptr : flow->second.get();
    if (end.kind == Kind::stop) return named != nullptr && reaches(named);
    if (!check_may_drop(self_.present_, end.id, end.kind == Kind::drop_with_readers)) return false;
    const bool is_named = named != nullptr && (named == &view || named->replacement == &view);
    if (end.kind == Kind::drop_with_readers) {
        if (named != nullptr) return is_named || reaches(named);
        const auto stream = self_.streams_.find(end.id);
        return stream != self_.streams_.end() && std::ranges::any_of(stream->second->views, reaches);
    }
    if (!is_named) return false;
    const auto is_gone = [&](const View* reader) {
        return reader == named || std::ranges::any_of(ends, [reader](const QueuedEnd& earlier) {
                   return earlier.kind != Kind::stop && earlier.id == reader->id;
               });
    };
    return std::ranges::all_of(with_flows_behind(*named), is_gone) && std::ranges::all_of(queriers_of(end.id), is_gone);
}

// The flow comes first. Refreshed views are left out, because they get their rows from the log.
std::vector<Applier::View*> Applier::Flows::with_flows_behind(View& view) {
    std::vector<View*> all{&view};
    const auto add = [&all](const std::vector<View*>& readers) {
        for (View* reader : readers)
            if (std::ranges::count(all, reader) == 0) all.push_back(reader);
    };
    for (std::size_t next = 0; next < all.size(); ++next) {
        const View& source = *all[next];
        add(source.readers);
        if (source.output == nullptr) continue;
        add(source.output->views);
        add(source.output->joined_by);
    }
    return all;
}

// A node that got further may have stopped some of these flows for a limit, so each gets its reason anew.
Status Applier::Flows::stop_for_disk(View& view, const std::string& leader) {
    const std::vector<View*> all = with_flows_behind(view);
    for (View* flow : all) {
        const std::string advice = restart_advice(*flow);
        const auto source = std::ranges::find_first_of(flow->followed, all);
        flow->history.stopped = self_.applied();
        if (flow == &view)
            self_.stop_view(view, "the disk had no room for its results. DROP it, or add space and then " + advice);
        else if (source != flow->followed.end())
            self_.stop_view(*flow, stopped_source_reason(**source));
        else
            self_.stop_view(*flow, concat(stopped_source_reason(view), ". Once that runs again, ", advice));
        flow->state.shown_by = leader;
        self_.tell_view(*flow);
        // A row view cannot wait while it fills its state, and a stopped one never reads that again.
        if (flow->rows && !flow->build && !self_.has_disk_space()) TRY(open_in_place(*flow, TRY(plan_again(*flow))));
        if (flow->output != nullptr && !self_.writes_rows()) stopped_in_replay_.insert(flow->id);
    }
    self_.checkpoints_.want();
    return {};
}

Status Applier::Flows::end_skips() {
    if (!skips() || self_.applied() < skips_through_) return {};
    skips_through_ = {};
    for (const ObjectId id : std::exchange(stopped_alone_, {}))
        if (const auto found = self_.views_.find(id); found != self_.views_.end())
            TRY(stop_for_disk(*found->second, ""));
    for (auto& [id, view] : self_.views_) {
        if (std::exchange(view->is_skipped, false) && !view->stopped())
            self_.stop_view(*view, "this node had no room for its results, and its DROP was refused. DROP it again");
    }
    return {};
}

// A replay may have begun to skip a derived stream at another event than the process before, whose ends view.db has.
void Applier::Flows::end_replay() {
    replayed_ends_ = {};
    for (const ObjectId id : std::exchange(stopped_in_replay_, {})) {
        const auto found = self_.streams_.find(id);
        if (found == self_.streams_.end()) continue;
        Stream& stream = *found->second;
        for (PartitionNo p = dead_letter_partition; p < std::ssize(stream.partitions); ++p)
            stream.touched_partitions.insert(p);
        self_.touch(stream);
        self_.unsettled_ = true;
    }
}

}  // namespace weir::apply
