#include "shard/scrubber.h"

#include "base/limits.h"
#include "base/reason.h"
#include "log/segment_file.h"
#include "obs/log.h"
#include "os/priority.h"
#include "os/thread.h"
#include "shard/heal.h"

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <chrono>
#include <future>
#include <memory>
#include <utility>

namespace weir::shard {
namespace {

using StoredKind = apply::StoredFile::Kind;

constexpr std::int64_t scrub_every_ms = 7 * std::int64_t{86'400'000};
constexpr std::int64_t scrub_again_ms = 600'000;  // after one that failed
constexpr std::uint64_t routine_bytes_per_us = 32, urgent_bytes_per_us = 128;
constexpr std::uint64_t scrub_free_bytes_min = limits::disk_reserve_bytes / 4;  // checkpoints need a sixth
constexpr int scrub_nice = 10;
constexpr std::size_t suspects_max = 16, damaged_files_max = 1'000;
constexpr std::chrono::milliseconds scrub_idle{60'000}, heal_again{2'000}, scrub_look{50};

Error scrub_cancelled() {
    return {Errc::cancelled, "the scrub was interrupted"};
}

// The subject of a suspect is a path.
bool path_has(const Error& suspect, std::string_view part) {
    return suspect.subject.find(part) != std::string::npos;
}

// For what another thread answers unless the shard stops.
template <class T = void>
Result<T> await_result(const auto& begin, const std::atomic<bool>& stops) {
    const auto done = std::make_shared<std::promise<Result<T>>>();
    auto future = done->get_future();
    begin([done](Result<T> result) { done->set_value(std::move(result)); });
    while (future.wait_for(scrub_look) != std::future_status::ready)
        if (stops) return scrub_cancelled();
    return future.get();
}

}  // namespace

Scrubber::Scrubber(Shard shard, os::Disk& disk, Clock& clock)
    : shard_(std::move(shard)),
      disk_(disk),
      clock_(clock),
      scratch_dir_(shard_.dir + ".outgoing/scrub"),  // CopyServer::clear() removes it
      suspects_(suspects_max),
      published_(std::make_shared<ScrubState>()) {}

void Scrubber::start() {
    thread_ = os::start_thread("weir-scrub", [this] {
        os::lower_thread_priority(scrub_nice);
        run();
    });
}

void Scrubber::stop() {
    is_stopping_ = true;
    bell_.ring();
    if (thread_.joinable()) thread_.join();
}

void Scrubber::ask(ScrubAsk why) {
    if (why != ScrubAsk::by_peer) asked_at_ms_ = clock_.wall_ms();
    if (why == ScrubAsk::to_give_up) gives_up_ = true;
    is_asked_ = true;
    bell_.ring();
}

void Scrubber::suspect(const Error& error) {
    if (error.reason != Reason::bad_file) return;
    const auto names = [&error](const char* part) { return path_has(error, part); };
    if (!names("/streams/") && !names("/view.db") && !names("/state") && !names("/wal/")) return;
    if (suspects_.post(Error(error), 1)) bell_.ring();
}

ScrubState Scrubber::state() const {
    const bool is_running = is_asked_ || is_running_;  // first: the result is published before this ends
    ScrubState state = *published_.get();
    state.is_running = is_running;
    state.asked_at_ms = asked_at_ms_;
    return state;
}

void Scrubber::run() {
    while (!is_stopping_ && !shard_.can_read())
        bell_.wait_for(scrub_look);
    if (!is_stopping_) read_schedule();
    std::vector<Error> suspects;
    std::int64_t heeds_suspects_us = 0;
    while (!is_stopping_) {
        take_suspects(suspects);
        const bool is_suspected = !suspects.empty() && clock_.monotonic_us() >= heeds_suspects_us;
        if (is_asked_ || is_suspected || clock_.wall_ms() >= due_ms_) {
            is_running_ = true;
            is_routine_ = !is_asked_.exchange(false) && suspects.empty();
            const bool gives_up = gives_up_.exchange(false);
            const Status done = scrub(std::exchange(suspects, {}));
            if (done && gives_up) give_up();
            if (!done && done.error().code != Errc::cancelled) {
                obs::log(obs::Level::warning, "scrub_failed", {{"error", done.error().detail}});
                due_ms_ = clock_.wall_ms() + scrub_again_ms;
            }
            is_running_ = false;
            heeds_suspects_us = clock_.monotonic_us() + heal_again.count() * 1000;
            continue;
        }
        if (std::erase_if(damage_, [this](const Damage& one) { return heal(one); }) > 0) {
            publish();
            write_schedule();
        }
        bell_.wait_for(damage_.empty() && suspects.empty() ? scrub_idle : heal_again);
    }
}

// Damage that is known needs no further scrub.
void Scrubber::take_suspects(std::vector<Error>& suspects) {
    for (Error& error : suspects_.drain()) {
        // A slow read misses a segment that retention removes. If later reads miss it too, it was deleted.
        if (error.code == Errc::not_found) {
            if (std::exchange(missing_, error.subject) != error.subject) missing_since_us_ = clock_.monotonic_us();
            if (clock_.monotonic_us() - missing_since_us_ < heal_again.count() * 1000) continue;
        }
        suspects.push_back(std::move(error));
    }
    std::erase_if(suspects, [this](const Error& error) {
        return std::ranges::any_of(damage_, [&error](const Damage& one) {
            // The read names the folder of a missing file, or its neighbour.
            if (one.file && one.is_missing) return path_has(error, os::parent_of(one.file->path));
            return one.file ? path_has(error, one.file->path) : !path_has(error, "/streams/");
        });
    });
    if (suspects.size() > suspects_max) suspects.resize(suspects_max);
}

Status Scrubber::scrub(const std::vector<Error>& suspects) {
    std::vector<Damage> found;
    auto listed = list_files(found, suspects);
    if (!is_stopping_) (void)disk_.remove_tree(scratch_dir_);
    if (!listed && listed.error().code != Errc::corrupt) return listed.error();
    if (!listed) found.push_back({std::nullopt, listed.error().detail});
    std::vector<apply::StoredFile> files = listed ? std::move(listed).value() : std::vector<apply::StoredFile>();
    std::stable_partition(files.begin(), files.end(), [&suspects](const apply::StoredFile& file) {
        return std::ranges::any_of(suspects, [&file](const Error& error) { return path_has(error, file.path); });
    });
    std::vector<Damage> left;
    // Each is published before it is healed, so that a leader hands over first.
    const auto act_on_found = [&] {
        for (Damage& one : std::exchange(found, {})) {
            obs::log(obs::Level::error, "damage_found", {{"what", one.what}});
            if (left.size() >= damaged_files_max) continue;
            damage_.push_back(one);
            publish();
            if (heal(one))
                damage_.pop_back();
            else
                left.push_back(std::move(one));
            publish();
        }
    };
    act_on_found();
    for (const apply::StoredFile& file : files) {
        TRY(check(file, found));
        act_on_found();
    }
    TRY(shard_.check_node_files([this](std::uint64_t bytes) { return pace(bytes); }));
    damage_ = std::move(left);
    journals_.clear();
    for (const apply::StoredFile& file : files)
        if (file.kind == StoredKind::journal && !damage_.empty()) journals_.push_back(file);
    state_.finished_at_ms = clock_.wall_ms();
    due_ms_ = state_.finished_at_ms + scrub_every_ms;
    write_schedule();
    publish();
    obs::log(obs::Level::info, "scrub_finished",
             {{"files", std::to_string(files.size())}, {"damaged", std::to_string(damage_.size())}});
    return {};
}

Status Scrubber::lay_out(bool has_rows) {
    TRY(disk_.remove_tree(scratch_dir_));
    std::uint64_t wanted_bytes = has_rows ? 2 * limits::disk_reserve_bytes : scrub_free_bytes_min;
    // Not view.db: closing a descriptor of it would release SQLite's locks.
    wanted_bytes += TRY(TRY(disk_.open(shard_.dir + "/state/data.mdb", os::OpenMode::read))->size());
    if (TRY(disk_.free_bytes(shard_.dir)) < wanted_bytes)
        return Error{Errc::disk_full, "the disk has no room for the copy of the state that a scrub needs"};
    TRY(disk_.make_dirs(scratch_dir_));
    const auto order = [this, has_rows](std::function<void(Status)> done) {
        const auto laid_out = [tell = std::move(done)](const auto& point) {
            tell(point ? Status() : Status(point.error()));
        };
        shard_.order_copy({&disk_, scratch_dir_, LogIndex(1), laid_out, has_rows});
    };
    return await_result(order, is_stopping_);
}

// Files that are missing go to `found`. Later ones may be missing because retention has removed them.
Result<std::vector<apply::StoredFile>> Scrubber::list_files(std::vector<Damage>& found,
                                                            const std::vector<Error>& suspects) {
    for (const char* name : {"/view.db", "/state/data.mdb"})
        if (!TRY(disk_.exists(shard_.dir + name))) return make_error(Errc::corrupt, shard_.dir, name, " is missing");
    if (const Status whole = lay_out(true); !whole) {
        if (whole.error().code != Errc::disk_full) return whole.error();
        TRY(lay_out(false));
        obs::log(obs::Level::warning, "scrub_skips_views", {{"why", "the disk has no room for a copy of view.db"}});
        // What reads and earlier scrubs have found in it stands.
        const auto known = std::ranges::find_if(damage_, [](const Damage& one) { return !one.file; });
        const auto named =
            std::ranges::find_if(suspects, [](const Error& error) { return path_has(error, "/view.db"); });
        if (known != damage_.end() || named != suspects.end())
            found.push_back({std::nullopt, known != damage_.end() ? known->what : named->detail});
    }
    auto listed = apply::list_stored_files(scratch_dir_ + "/state");
    if (!listed && listed.error().code == Errc::corrupt)
        return make_error(Errc::corrupt, shard_.dir, "/state/data.mdb: ", listed.error().detail);
    std::vector<apply::StoredFile> files;
    for (apply::StoredFile& file : TRY(std::move(listed))) {
        const std::string path = scratch_dir_ + '/' + file.path;
        if (file.kind == StoredKind::index || TRY(disk_.exists(path)) ||
            TRY(disk_.exists(concat(path, log::compressed_suffix))))
            files.push_back(std::move(file));
        else if (file.kind == StoredKind::segment || file.kind == StoredKind::journal)
            found.push_back(describe(file, {Errc::not_found, concat(shard_.dir, '/', file.path, " is missing")}));
    }
    return files;
}

Status Scrubber::check(const apply::StoredFile& file, std::vector<Damage>& found) {
    TRY(pace(0));
    Status checked =
        apply::check_stored_file(disk_, shard_.dir, file, [this](std::uint64_t bytes) { return pace(bytes); });
    if (checked) return {};
    const Error& error = checked.error();
    if (error.code != Errc::corrupt && error.code != Errc::not_found && error.os_errno != EIO) return checked;
    const std::string path = shard_.dir + '/' + file.path;
    if (file.kind != StoredKind::index) {
        if (error.code != Errc::not_found) found.push_back(describe(file, error));
    } else if (log::rebuild_index(disk_, os::parent_of(path), file.bound,
                                  file.bytes)) {  // else its segment is gone or damaged
        obs::log(obs::Level::warning, "file_healed", {{"file", path}});
        state_.healed_files++;
    }
    return {};
}

Status Scrubber::pace(std::uint64_t bytes) {
    const std::int64_t now_us = clock_.monotonic_us();
    const std::uint64_t rate = is_routine_ ? routine_bytes_per_us : urgent_bytes_per_us;
    paced_until_us_ = std::max(paced_until_us_, now_us) + static_cast<std::int64_t>(bytes / rate);
    if (const std::chrono::microseconds ahead(paced_until_us_ - now_us); ahead > scrub_look) bell_.wait_for(ahead);
    if (is_routine_ && suspects_.bytes() > 0) {
        std::vector<Error> suspects;
        take_suspects(suspects);
        for (Error& one : suspects) {
            one.code = Errc::corrupt;  // a missing file has had its wait
            (void)suspects_.post(std::move(one), 1);
        }
    }
    const bool gives_way = is_routine_ && (is_asked_ || suspects_.bytes() > 0);
    return is_stopping_ || gives_way ? Status(scrub_cancelled()) : Status();
}

Scrubber::Damage Scrubber::describe(const apply::StoredFile& file, const Error& error) {
    Damage damage{file, error.detail, error.code == Errc::not_found};
    if (file.kind != StoredKind::segment) return damage;
    damage.offsets = apply::find_unreadable(disk_, shard_.dir, file);
    const std::string last = std::to_string(damage.offsets.to - 1);
    damage.what += concat(". Offsets ", damage.offsets.from, " to ", last, " of ",
                          file.partition < 0 ? "the dead letters" : concat("partition ", file.partition), " of stream ",
                          file.stream_name, " cannot be read");
    return damage;
}

// True: the damage is gone.
bool Scrubber::heal(const Damage& damage) {
    if (damage.file && !damage.is_missing) {
        const std::string path = shard_.dir + '/' + damage.file->path;
        const auto plain = disk_.exists(path), compressed = disk_.exists(concat(path, log::compressed_suffix));
        if (plain && compressed && !plain.value() && !compressed.value()) return true;  // it has expired
    }
    if (damage.file && damage.file->kind == StoredKind::run) {
        const auto is_mended = ask_applier<bool>(
            [run = *damage.file](apply::Applier& applier) { return applier.mend_run(run.stream, run.run.number); });
        if (is_mended && is_mended.value()) return true;
    }
    if (!shard_.senders) return false;
    if (damage.file && damage.file->kind == StoredKind::segment) {
        const Status healed = heal_from_others(*damage.file);
        if (!is_stopping_) (void)disk_.remove_tree(scratch_dir_);
        if (healed) {
            obs::log(obs::Level::warning, "file_healed", {{"file", shard_.dir + '/' + damage.file->path}});
            state_.healed_files++;
            return true;
        }
        const Errc why = healed.error().code;
        if (why == Errc::building || why == Errc::disk_full || why == Errc::cancelled) return false;
    }
    // The others must know of this damage first, or two nodes could leave at once.
    if (clock_.monotonic_us() - damaged_since_us_ >= heal_again.count() * 1000) shard_.needs_copy(damage.what);
    return false;
}

// `work` may still run after the scrub has stopped waiting for it.
template <class T>
Result<T> Scrubber::ask_applier(std::function<Result<T>(apply::Applier&)> work) {
    const auto begin = [&](const auto& done) {
        shard_.on_apply_thread([work, done](apply::Applier& applier) { done(work(applier)); });
    };
    return await_result<T>(begin, is_stopping_);
}

Status Scrubber::heal_from_others(const apply::StoredFile& segment) {
    const ObjectId stream = segment.stream;
    const PartitionNo partition = segment.partition;
    Healing healing{shard_.dir, scratch_dir_, scrub_free_bytes_min, {}, {}, {}};
    for (AskSender& sender : shard_.senders()) {
        healing.senders.emplace_back([this, ask = std::move(sender)](const CopyRequest& request) {
            return is_stopping_ ? scrub_cancelled() : ask(request);
        });
    }
    healing.state = [&] {
        return ask_applier<log::PartitionState>(
            [=](apply::Applier& applier) { return applier.partition_state(stream, partition); });
    };
    healing.adopt = [&](const std::vector<log::SegmentState>& segments) {
        return ask_applier<void>([stream, partition, segments, dir = scratch_dir_](apply::Applier& applier) {
            return applier.adopt_healed(stream, partition, dir, segments);
        });
    };
    return heal_segment(disk_, healing, segment);
}

// In a rewritten segment, blanks would also fill the gaps.
bool Scrubber::can_blank(const apply::StoredFile& segment) const {
    return !shard_.senders && segment.partition >= 0 && segment.bound.last_name().generation == 0 &&
           !not_blanked_.contains(segment.path);
}

// Where blanking fails, the operator is told what a trim deletes, and has to ask again.
void Scrubber::give_up() {
    for (const Damage& one : damage_) {
        if (!one.file || one.file->kind != StoredKind::segment) continue;
        if (can_blank(*one.file)) {
            (void)disk_.make_dirs(scratch_dir_);
            const auto lost = apply::blank_segment(disk_, shard_.dir, *one.file, journals_, scratch_dir_ + "/blanked");
            (void)disk_.remove_tree(scratch_dir_);
            obs::log(obs::Level::warning, lost ? "events_given_up" : "scrub_failed",
                     {{"what", one.what},
                      {lost ? "events" : "error", lost ? std::to_string(lost.value()) : lost.error().detail}});
            if (lost) (void)disk_.remove_tree(shard_.dir + "/columns/" + one.file->stream.file_text());
            if (!lost && lost.error().code != Errc::disk_full) not_blanked_.insert(one.file->path);
            is_asked_ = true;
            continue;
        }
        const log::Trim trim{one.file->stream, one.file->partition, one.offsets.to};
        const Status trimmed = await_result([&](auto done) { shard_.trim(trim, std::move(done)); }, is_stopping_);
        obs::log(obs::Level::warning, trimmed ? "events_given_up" : "scrub_failed",
                 {{"what", one.what}, {"error", trimmed ? "" : trimmed.error().detail}});
        if (trimmed) is_asked_ = true;
    }
}

void Scrubber::publish() {
    std::vector<std::string> paths;  // a scrub that is under way lists known damage again
    paths.reserve(damage_.size());
    for (const Damage& one : damage_)
        paths.push_back(one.file ? one.file->path : "");
    std::ranges::sort(paths);
    if (state_.damaged_files == 0) damaged_since_us_ = clock_.monotonic_us();
    state_.damaged_files = static_cast<std::uint32_t>(std::unique(paths.begin(), paths.end()) - paths.begin());
    state_.damage.clear();
    if (!damage_.empty()) {
        const Damage& first = damage_.front();
        state_.damage = first.what + ". ";
        if (first.file && first.file->kind == StoredKind::run)
            state_.damage += "Its ids are being rebuilt from the events";
        else if (shard_.senders)
            state_.damage += "It heals as soon as another node can send intact data";
        else if (first.file && first.file->kind == StoredKind::segment && can_blank(*first.file))
            state_.damage += "Restore a backup, or run `weir node scrub --give-up`, which leaves those events empty";
        else if (first.file && first.file->kind == StoredKind::segment && first.file->partition >= 0)
            state_.damage += concat(
                "Restore a backup, or run `weir node scrub --give-up`, which deletes all events of that "
                "partition below offset ",
                first.offsets.to);
        else
            state_.damage += "Restore a backup, or stop the server and run `weir doctor`";
    }
    published_.set(std::make_shared<ScrubState>(state_));
}

void Scrubber::read_schedule() {
    const auto text = os::read_file(disk_, shard_.dir + "/scrubbed", limits::kib);
    const std::int64_t latest_ms = clock_.wall_ms() + scrub_every_ms;
    if (text) {
        const char* const end = text.value().data() + text.value().size();
        const char* const gap = std::from_chars(text.value().data(), end, state_.finished_at_ms).ptr;
        if (gap != end) std::from_chars(gap + 1, end, due_ms_);
        due_ms_ = std::min(due_ms_, latest_ms);
    } else {
        due_ms_ = latest_ms;
        write_schedule();
    }
    publish();
}

// With damage the next start scrubs at once, because it has forgotten which files those were.
void Scrubber::write_schedule() {
    const std::string text = concat(state_.finished_at_ms, ' ', damage_.empty() ? due_ms_ : 0);
    (void)os::replace_file(disk_, shard_.dir + "/scrubbed", text + '\n');  // else a start scrubs too early
}

}  // namespace weir::shard
