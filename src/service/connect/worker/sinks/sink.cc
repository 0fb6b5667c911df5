// The one loop of all sinks: positions, batches, refused rows. Targets only write what they are given.
//
// A sink skips no row unless it keeps it: a refused row either becomes a dead letter first, or the run ends before it.
// It reads a refreshed view one result at a time, and each pass or difference is one transaction or commit.
#include "adapters/column_names.h"
#include "adapters/range_names.h"
#include "adapters/topic_reader.h"
#include "base/encodings.h"
#include "base/limits.h"
#include "base/reason.h"
#include "base/text.h"
#include "base/utf8.h"
#include "binder/tokens.h"
#include "connect/detail/circles.h"
#include "connect/worker/sinks/changed_ranges.h"
#include "connect/worker/sinks/dead_letters.h"
#include "connect/worker/sinks/missing_events.h"
#include "connect/worker/sinks/pass.h"
#include "connect/worker/sinks/readers.h"
#include "connect/worker/sinks/verifier.h"
#include "definitions/fixed_sinks.h"
#include "definitions/sink_holds.h"
#include "record/exact_number.h"
#include "record/subtypes.h"

#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace weir::connect {
namespace {

using adapters::Position;

constexpr std::int64_t idle_wait_ms_min = 250, idle_wait_ms_max = 4'000;
// A hosted database may be billed for as long as queries keep it awake, so an idle sink looks ever more rarely.
constexpr std::int64_t idle_look_us_min = 10'000'000, idle_look_us_max = 1'800'000'000, idle_time_per_look = 4;
constexpr std::size_t batch_copies = 4;  // as rows, as columns, and in the target's request
constexpr std::size_t batch_bytes_min = 256 * limits::kib;
constexpr std::size_t file_bytes_min = 4 * limits::mib;  // a file of changing rows may have this much on any budget
constexpr std::uint64_t backlog_file_bytes_min = 64 * limits::mib;
constexpr std::uint64_t stored_bytes_per_event = 32;  // beside its key, headers and value; an estimate
constexpr std::int64_t rest_per_commit = 4;           // times as long as it took to write such files
// A row that refers to a missing one is tried until it is this old. Sinks that start together with a backlog get a
// moment in any case.
constexpr std::int64_t curable_ms = 60'000, curable_after_start_ms = 5'000;
constexpr std::int64_t quiet_wait_ms = 2'000;  // a shorter wait for such a row does not change the state
constexpr std::int64_t arrival_day_ms = 86'400'000;

bool is_bad_data(Errc code) {
    return code == Errc::invalid_argument || code == Errc::too_large || code == Errc::not_found;
}

bool is_refusal(Errc code) {
    return is_bad_data(code) || code == Errc::forbidden;
}

constexpr std::int64_t note_every_us = 1'000'000, note_pause_factor = 50;

class SinkRun {
  public:
    SinkRun(Job& job, const FileReaders& readers)
        : job_(job),
          readers_(readers),
          progress_(job.progress),
          traits_(job.definition.traits(job.connection.kind)),
          letters_(job, sink_),
          verifier_(job) {}

    Error run() {
        Error failure = copy();
        // Or the next run would repeat up to a second of events, and not count this run's retries.
        if (target_) TRY(job_.save_progress());
        return failure;
    }

  private:
    Error copy() {
        if (!job_.definition.is_keyed) {
            reader_ = TRY(open_stream_reader(job_, traits_));
            TRY(begin());
            return copy_in_order();
        }
        std::unique_ptr<ViewReader> opened = TRY(open_view_reader(job_, traits_));
        ViewReader& view = *opened;
        reader_ = std::move(opened);
        if (view.is_refreshed()) TRY(job_.definition.check_whole_results(job_.connection.kind));
        TRY(begin());
        if (traits_.replaces_files) return follow_ranges(view);
        return traits_.collects_files ? copy_in_order() : follow(view);
    }

    Status begin() {
        // The start is fixed before the target is asked. If that is down for longer than RETAIN, the loss is noticed.
        if (!progress_.start) {
            progress_.start = progress_.position = TRY(reader_->start());
            TRY(note_offsets());
            TRY(job_.save_progress());
        }
        if (progress_.offsets.empty()) TRY(note_offsets());
        const Definition& definition = job_.definition;
        sink_ = {.connection = job_.connection,
                 .target = definition.said.target,
                 .format = definition.file_format(),
                 .relation = reader_->relation(),
                 .name = definition.said.name,
                 .id = definition.id,
                 .epoch = definition.epoch,
                 .origin = definition.origin(),
                 .log = definition.log,
                 .run = job_.run,
                 .overwrites = !definition.checks_target,
                 .scratch_dir = job_.shard_dir,
                 .created_in = definition.created_in,
                 .first_columns = definition.columns,
                 .has_begun = progress_.has_begun || progress_.position != *progress_.start,
                 .deletes_on_tombstone = definition.follows_tombstones(),
                 .every_ms = definition.said.every_ms,
                 .max_length = definition.said.max_length,
                 .ttl_ms = definition.said.ttl_ms,
                 .timeout_s = definition.said.call.timeout_s(),
                 .on_retry = [this](const connection::Retry& retry) { return pause_request(retry); }};
        sink_.relation_name = definition.said.relation;
        sink_.revision = definition.revision;
        sink_.is_lossless = definition.said.is_lossless;
        sink_.folders = definition.said.folders;
        *sink_.known_columns = saved_columns_ = TRY(job_.load(known_columns_part));
        target_ = adapters::make_target(sink_);
        const Result<std::optional<Position>> begun = target_->begin();
        TRY(save_known_columns());  // also after a failure, so that the next run finds the same conflict
        if (!begun) return begun.error();
        const std::optional<Position>& stored = begun.value();
        // A position that was restored with the table brings its events back.
        if (traits_.stores_position && (!stored || stored->passed < progress_.position.passed))
            progress_.batch_ends.clear();
        if (traits_.stores_position)
            progress_.position = stored ? TRY(reader_->continuation(*stored, progress_.position)) : *progress_.start;
        position_ = progress_.position;
        TRY(note_offsets());
        if (traits_.finds_missing && !definition.is_keyed) losses_.emplace(job_, *target_);
        may_lack_tombstones_ = progress_.warning.starts_with(tombstones_warning);
        show_warning();
        started_ms_ = job_.clock.wall_ms();
        if (traits_.can_verify()) {
            progress_.has_begun = true;
            note_added_columns();
            for (const adapters::Column& column : sink_.relation.columns)
                if (!column.new_type.empty()) progress_.types[column.name] = column.new_type;
            TRY(job_.save_progress());
        }
        TRY(note_fixed_types());
        return letters_.load();
    }

    // Retention keeps the events from these offsets on (definitions/sink_holds.h).
    Status note_offsets() {
        if (job_.definition.is_keyed) return {};
        const std::int64_t began_us = job_.clock.monotonic_us();
        progress_.offsets = TRY(reader_->offsets_at(progress_.position));
        const std::int64_t now_us = job_.clock.monotonic_us();
        noted_passed_ = progress_.position.passed;
        next_note_us_ = now_us + std::max(note_every_us, note_pause_factor * (now_us - began_us));
        return {};
    }

    // Finding the offsets can mean a walk through the whole backlog. Older ones only keep more events.
    Status note_offsets_if_due() {
        const bool is_due = job_.definition.said.is_lossless || job_.clock.monotonic_us() >= next_note_us_;
        return is_due && noted_passed_ != progress_.position.passed ? note_offsets() : Status();
    }

    Status save_known_columns() {
        if (*sink_.known_columns == saved_columns_) return {};
        saved_columns_ = *sink_.known_columns;
        return job_.save(known_columns_part, saved_columns_);
    }

    // A verification reads the target by its present types, so after an ALTER there it waits for the next run.
    Result<bool> is_to_verify() {
        // A verification would end a range that has to be repeated exactly.
        if (has_whole_files()) return is_repeating() ? Result<bool>(false) : verifier_.is_asked();
        if (!traits_.can_verify() || !TRY(verifier_.is_asked())) return false;
        target_->reconnect_if_lost();
        const Status unaltered = target_->check_unaltered();
        if (unaltered || unaltered.error().code == Errc::io) return true;  // the verification reports an outage
        return unaltered.error();
    }

    Result<FileCheckPlan> file_check_plan() {
        std::vector<std::int64_t> first_offsets = TRY(reader_->offsets_at(*progress_.start));
        return FileCheckPlan{job_.connection,          job_.definition, progress_,
                             std::move(first_offsets), job_.shard_dir,  readers_};
    }

    Status verify_stream() {
        if (has_whole_files()) return verifier_.begin_file_check(TRY(file_check_plan()));
        TRY(verifier_.verify(sink_, *target_, position_));
        return {};
    }

    // Tells apply which columns it must not widen by itself, because this sink would stop.
    Status note_fixed_types() {
        if (!traits_.reads_columns || traits_.replaces_files) return {};
        const bool may_alter = target_->owns_columns(), retypes = traits_.retypes_keyed && job_.definition.is_keyed;
        std::string text =
            apply::fixed_types_text(may_alter && (retypes || traits_.widens_integers),
                                    may_alter && (retypes || traits_.widens_decimals), job_.definition.said.relation);
        if (text == TRY(job_.load(apply::fixed_types_part))) return {};
        return job_.save(apply::fixed_types_part, std::move(text));
    }

    // Notes from where on the target's events have each new column, for the verifier.
    void note_added_columns() {
        std::map<std::string, std::int64_t> before = std::exchange(progress_.added_columns, {});
        for (const adapters::Column& column : sink_.relation.columns) {
            if (column.is_new && !job_.definition.is_keyed)
                progress_.added_columns.insert(*before.try_emplace(column.name, position_.passed).first);
        }
    }

    // After SKIP an error must reach write() at once, which looks for the row that causes it.
    bool pause_request(const connection::Retry& retry) {
        if (is_told_to_skip() && !retry.is_asked && !has_files()) return false;
        has_met_failure_ = true;
        if (losses_) losses_->ask_for_look();
        return job_.pause_request(retry);
    }

    // Targets that get whole events have no names of columns.
    std::string warning_of_names() const {
        const bool has_names = job_.definition.is_keyed || (traits_.collects_files && traits_.reads_columns);
        if (!has_names || target_->follows_names()) return {};
        std::vector<std::string> names;
        names.reserve(sink_.relation.columns.size());
        for (const adapters::Column& column : sink_.relation.columns)
            names.push_back(column.name);
        return adapters::old_names_warning(adapters::name_choices(sink_.relation), names);
    }

    std::string warning_of_misfits() const {
        std::vector<std::string> counts;
        for (const auto& [column, count] : progress_.misfits)
            counts.push_back(concat(people_count_of(count, "value"), " of ", column));
        if (counts.empty()) return {};
        return concat(
            "the files have NULL where a value did not fit its column, and _record_value has the whole event: ",
            join_with(counts, ", "));
    }

    std::string warning_of_copies() const {
        if (progress_.repeated == 0) return {};
        return concat("it has moved past ", people_count_of(progress_.repeated, "offset"),
                      " that were mirrored from its own topic");
    }

    void show_warning() {
        std::vector<std::string> all{losses_ ? losses_->warning() : "", target_->warning(), warning_of_names(),
                                     warning_of_misfits(), warning_of_copies()};
        std::erase(all, "");
        progress_.warning = job_.shown(join_with(all, "; "));
        if (!may_lack_tombstones_) return;
        progress_.warning.insert(0, concat(tombstones_warning, progress_.warning.empty() ? "" : "; "));
    }

    bool has_files() const { return traits_.collects_files || traits_.replaces_files; }
    bool has_whole_files() const { return sink_.is_lossless && traits_.repeats_ranges; }  // RECORDS or PARQUET
    bool is_repeating() const { return progress_.until > progress_.position.passed; }
    bool is_single() const { return !job_.connection.batches; }  // each row is a request

    // Tells the server what this run holds, and returns how large the next batch may be.
    Result<std::size_t> batch_bytes() {
        allowed_bytes_ = TRY(job_.hold(target_->held_bytes() + rows_.bytes * batch_copies));
        return std::min(traits_.bytes_max, std::max(allowed_bytes_ / (2 * batch_copies), batch_bytes_min));
    }

    // Streams, and final windows.
    Error copy_in_order() {
        if (may_wait_in_circle(job_.definition, job_.connection.kind)) TRY(job_.note_brokers());
        TRY(leave_circle());
        TRY(resend());
        TRY(settle_missing());
        TRY(reader_->seek(position_));
        while (true) {
            // A range that an earlier run has logged is repeated exactly.
            const std::int64_t repeated = progress_.until - position_.passed;
            const std::size_t rows_max =
                repeated > 0 ? std::min(static_cast<std::size_t>(repeated), traits_.rows_max) : traits_.rows_max;
            const bool is_one_message = repeated > 0 && !traits_.collects_files;
            const std::size_t bytes_max = TRY(batch_bytes());
            reader_->stop_at(progress_.until);
            const std::int64_t held_entry = TRY(reader_->last_held_entry());
            TRY(reader_->read(rows_max, is_one_message ? SIZE_MAX : bytes_max, rows_));
            if (!rows_.rows.empty() && TRY(leave_circle())) {
                TRY(reader_->seek(position_));
                continue;
            }
            const bool ends_day = cut_at_midnight();
            if (position_ == progress_.position) {
                began_ms_ = job_.clock.monotonic_us() / 1000;
                arrived_ms_ = rows_.arrived_ms;
                collected_bytes_ = 0;
            }
            collected_bytes_ += rows_.bytes + rows_.rows.size() * stored_bytes_per_event;
            if (rows_.may_lack_tombstones && position_.written > 0) may_lack_tombstones_ = true;
            if (!rows_.rows.empty() && !traits_.collects_files)
                TRY(log_range(std::max(position_.passed + std::ssize(rows_.rows), rows_.end.passed)));
            TRY(write());
            TRY(pass_gaps());
            if (rows_.is_last) held_entry_ = held_entry;
            use_up_skip();
            const bool is_collecting = traits_.collects_files && position_ != progress_.position;
            const bool verifies = TRY(is_to_verify());
            if (is_collecting && (verifies || ends_day || is_commit_due())) {
                TRY(commit());
            } else if (!is_collecting) {
                TRY(settle());
            }
            if (verifies) TRY(verify_stream());
            if (ends_day) TRY(reader_->seek(position_));
            if (!rows_.rows.empty() || verifier_.is_checking_files()) idle_ms_ = 0;
            if (!rows_.is_last) continue;
            if (!rows_.rows.empty()) TRY(rest());
            TRY(is_collecting ? job_.wait(std::min(idle_wait_ms_min, job_.definition.said.every_ms)) : wait_for_news());
        }
    }

    // Waits while a source would bring the rows back, and moves past those that came from the target (circles.h).
    // Returns whether it has done either. A new source can fill the stream at any time, so this is called after each
    // read.
    Result<bool> leave_circle() {
        if (!may_wait_in_circle(job_.definition, job_.connection.kind)) return false;
        message::CircleState circle = TRY(job_.ask(message::CheckCircle{}));
        const bool has_waited = !circle.why_wait.empty();
        for (; !circle.why_wait.empty(); circle = TRY(job_.ask(message::CheckCircle{})))
            TRY(job_.pause(circle.why_wait, idle_wait_ms_min));
        if (circle.copied_through == 0 || circle.copied_through == refills_through_) return has_waited;
        const Position later = TRY(reader_->past_entry(position_, LogIndex(circle.copied_through)));
        if (later == position_) return has_waited;
        // A mirror preserves offsets. So a topic with fewer offsets than were mirrored has been recreated, and lacks
        // the mirrored records. Records that an earlier run has sent to refill the topic are not counted.
        if (TRY(count_topic_offsets()) - (has_waited ? 0 : position_.written) < later.passed) {
            refills_through_ = circle.copied_through;
            return has_waited;
        }
        progress_.repeated += std::max<std::int64_t>(later.passed - position_.passed, 0);
        position_ = later;
        TRY(settle());
        return true;
    }

    Result<std::int64_t> count_topic_offsets() const {
        const auto topic = TRY(adapters::TopicReader::open(job_.connection, sink_.target));
        std::int64_t count = 0;
        for (std::int32_t partition = TRY(topic->count_partitions()); partition-- > 0;)
            count += TRY(topic->offsets(partition)).end;
        return count;
    }

    // A range of RECORDS has a file for each day, and the names would not show that one of them is missing. So a
    // lossless sink ends its range with the day. Returns whether it has removed rows of the next day from rows_.
    bool cut_at_midnight() {
        if (!has_whole_files() || sink_.format != adapters::FileFormat::records || rows_.rows.empty()) return false;
        if (position_.written == progress_.position.written) range_day_ = rows_.rows[0].arrived_ms / arrival_day_ms;
        const auto is_later = [this](const adapters::Row& row) {
            return row.arrived_ms / arrival_day_ms != range_day_;
        };
        const auto count = static_cast<std::size_t>(std::ranges::find_if(rows_.rows, is_later) - rows_.rows.begin());
        if (count == rows_.rows.size() || is_repeating()) return false;
        rows_.rows.resize(count);
        rows_.end = count == 0 ? position_ : Position{reader_->cursor_after(count - 1), rows_.passed[count - 1]};
        rows_.is_last = false;
        return true;
    }

    // Lets rows gather, for a target that suffers from many small batches.
    Status rest() {
        if (traits_.rest_ms == 0) return {};
        TRY(job_.save_progress());
        return job_.pause("", sink_.every_ms > 0 ? sink_.every_ms : traits_.rest_ms);
    }

    // Those that no row has taken with it.
    Status pass_gaps() {
        if (rows_.end.passed <= position_.passed) return {};
        adapters::Batch batch{{}, "", position_};
        batch.after.cursor = rows_.end.cursor;
        batch.after.passed = rows_.end.passed;
        TRY(target_->write(batch));
        position_ = batch.after;
        return {};
    }

    // News end the wait. Its limit is for what comes without any, such as a DROP, and grows with the silence.
    Result<message::News> wait_for_news() {
        TRY(look_for_restore());
        const std::int64_t wait_ms = std::clamp(idle_ms_ / 2, idle_wait_ms_min, idle_wait_ms_max);
        idle_ms_ += wait_ms;
        return job_.wait(wait_ms);
    }

    // A write would notice that the target was put back, but none may come. A target that is down is no failure,
    // because no row waits for it.
    Status look_for_restore() {
        const std::int64_t now_us = job_.clock.monotonic_us();
        if (idle_ms_ == 0) idle_since_us_ = looked_us_ = now_us;
        const std::int64_t idle_us = now_us - idle_since_us_;
        if (now_us - looked_us_ < std::clamp(idle_us / idle_time_per_look, idle_look_us_min, idle_look_us_max))
            return {};
        target_->reconnect_if_lost();
        const Status found = target_->check_not_restored();
        looked_us_ = job_.clock.monotonic_us();
        if (found && losses_) losses_->ask_for_look();
        const Errc code = found ? Errc::io : found.error().code;
        return code == Errc::conflict || code == Errc::recovering || code == Errc::unsupported ? found : Status();
    }

    Status commit() {
        // A repeated range keeps its token, so that it overwrites its own files. Any other range gets a new token, so
        // that a sink that was reset to an earlier state does not overwrite existing files.
        if (has_whole_files() && !is_repeating())
            progress_.range_token =
                adapters::RangeName::new_token(progress_.filed_until() <= progress_.start->passed, os::random_u64());
        TRY(log_range(position_.passed));
        const std::int64_t from = progress_.range_token.empty() ? progress_.position.passed : progress_.filed_until();
        TRY(target_->commit(
            adapters::RangeName{sink_.origin, sink_.epoch, from, position_.passed, progress_.range_token}.id(),
            position_));
        if (has_whole_files())
            progress_.unfiled =
                position_.written == progress_.position.written ? position_.passed - progress_.filed_until() : 0;
        for (const auto& [column, count] : target_->take_misfits())
            progress_.misfits[column] += count;
        return settle();
    }

    // The position moves over the dead letters as it does over events, so each is written as exactly as they are.
    Status resend() {
        const std::map<std::int64_t, DeadLetter>& letters = letters_.by_number();
        while (!letters.empty() && letters.begin()->first <= position_.resent)
            letters_.settle(letters.begin()->first);
        for (std::int64_t after = position_.resent; true; after = resent_.back()) {
            rows_.clear();
            resent_.clear();
            for (auto at = letters.upper_bound(after);
                 at != letters.upper_bound(job_.definition.resend_until) && !is_full(); ++at) {
                const DeadLetter& letter = at->second;
                if (letter.epoch == sink_.epoch && letter.passed > position_.passed) continue;  // it is read again
                if (traits_.reads_columns && letter.values.empty())
                    return Error{Errc::unsupported, "the dead letters were kept for another kind of target"};
                letters_.add_row(letter, rows_);
                resent_.push_back(at->first);
            }
            if (resent_.empty()) return {};
            rows_.point_rows_at_cells();
            const std::string id = resend_id(position_.resent);
            TRY(write());
            if (traits_.collects_files) TRY(target_->commit(id, position_));
            TRY(settle());
        }
    }

    // RESEND or DISCARD MISSING EVENTS. After a crash it begins again, with what the table lacks then.
    Status settle_missing() {
        const Definition& definition = job_.definition;
        if (!(losses_ || has_whole_files()) || definition.missing_revision <= progress_.missing_revision) return {};
        progress_.batch_ends.clear();
        if (const Status sent = definition.resends_missing ? resend_missing() : Status(); !sent) {
            if (sent.error().reason == Reason::position_lost) return Error{Errc::recovering, "events have expired"};
            return make_error(sent.error().code, "the missing events cannot be written: ", sent.error().detail,
                              ". To go on without them: ALTER SINK ", sql::quoted_if_needed(sink_.name),
                              " DISCARD MISSING EVENTS");
        }
        if (traits_.collects_files) TRY(target_->commit(missing_id(), position_));
        if (losses_) losses_->forget();
        progress_.missing_revision = definition.missing_revision;
        TRY(settle());
        return job_.save_progress();
    }

    Status resend_missing() {
        if (has_whole_files()) {
            const UnfiledEvents unfiled = TRY(find_unfiled_events(TRY(file_check_plan())));
            return resend_unless([&unfiled](const adapters::Row& row) { return !unfiled.has(row); });
        }
        const PresentEvents present = TRY(PresentEvents::read(*target_));
        return resend_unless([&present](const adapters::Row& row) { return present.has(row); });
    }

    Status resend_unless(const std::function<bool(const adapters::Row&)>& is_present) {
        const Position start = TRY(reader_->start());
        TRY(reader_->seek(start));
        reader_->stop_at(position_.passed);
        is_sending_missing_ = true;
        for (std::int64_t passed = start.passed; passed < position_.passed; passed = rows_.end.passed) {
            const std::size_t bytes_max = TRY(batch_bytes());
            TRY(reader_->read(traits_.rows_max, bytes_max, rows_));
            if (rows_.end.passed == passed) break;
            if (losses_ && !rows_.rows.empty() && is_present(rows_.rows.back())) losses_->note_batch(rows_.rows.back());
            std::erase_if(rows_.rows, [&](const adapters::Row& row) { return is_present(row) || letters_.has(row); });
            TRY(write());
            if (target_->is_full() || target_->held_bytes() > allowed_bytes_ / 2)
                TRY(target_->commit(missing_id(), position_));
        }
        is_sending_missing_ = false;
        return {};
    }

    std::string missing_id() {
        return concat(sink_.origin, '-', sink_.epoch, missing_file_mark, job_.run, '-', ++messages_);
    }

    bool is_full() const { return rows_.rows.size() >= traits_.rows_max || rows_.bytes >= traits_.bytes_max; }

    std::string resend_id(std::int64_t after) const {
        return concat(sink_.origin, '-', sink_.epoch, "-resent-", after);
    }

    bool is_commit_due() const {
        if (is_repeating()) return position_.passed >= progress_.until;
        const std::int64_t every_ms = job_.definition.said.every_ms;
        if (target_->held_bytes() + rows_.bytes * batch_copies >= allowed_bytes_) return true;
        return target_->is_full() || job_.clock.monotonic_us() / 1000 - began_ms_ >= every_ms ||
               (rows_.is_last && job_.clock.wall_ms() - arrived_ms_ >= every_ms) || nears_held_limit();
    }

    // Events that wait for a commit can expire, and then count against the limit of held bytes. A healthy sink must not
    // make its stream refuse events, so it commits early at a quarter of that limit. A backlog still gets large files.
    bool nears_held_limit() const {
        if (!job_.definition.holds_events() || (!rows_.is_last && collected_bytes_ < backlog_file_bytes_min))
            return false;
        const Result<std::uint64_t> free_bytes = job_.disk->free_bytes(job_.shard_dir);
        const apply::StreamHold hold{.held_bytes_max = job_.definition.said.held_bytes_max};
        return collected_bytes_ >= hold.limit_bytes(free_bytes ? free_bytes.value() : UINT64_MAX) / 4;
    }

    Status log_range(std::int64_t until) {
        if (!traits_.repeats_ranges) return {};
        progress_.until = until;
        return job_.save_progress();
    }

    // After a crash, the whole batch would have another id than the parts of it that the target has.
    Status log_part(const adapters::Batch& batch) {
        if (!traits_.deduplicates || job_.definition.is_keyed || is_sending_missing_) return {};
        progress_.position = position_;
        return log_range(resent_.empty() ? batch.after.passed : progress_.until);
    }

    std::string range_id(std::int64_t from, std::int64_t until) const {
        return adapters::RangeName{sink_.origin, sink_.epoch, from, until}.id();
    }

    // The target has everything up to position_.
    Status settle() {
        if (is_uncommitted_) return job_.report();
        progress_.position = position_;
        progress_.held_entry = std::max(progress_.held_entry, held_entry_);
        TRY(note_offsets_if_due());
        TRY(target_->maintain());
        TRY(save_known_columns());
        if (losses_) losses_->look_if_due();
        // A new pass may be on its way to the row that ended the last one.
        if (!is_snapshot_ || has_met_failure_) job_.mark_healthy();
        show_warning();
        if (!letters_.has_settled()) return job_.report();
        TRY(job_.save_progress());  // first, or a later resend could use the name of these rows' file
        return letters_.drop_settled();
    }

    // Views and tables. The feed of changed keys can have gaps, and each of those begins a pass.
    Error follow(ViewReader& view) {
        pass_.shape = shape();
        TRY(view.last_held_entry());
        const std::optional<Pass> last = Pass::parse(TRY(job_.ask(message::LastPass{})));
        // The notes of the last run may be of a transaction that it did not commit.
        if (last && !is_atomic(view) && last->shape == pass_.shape && has_all_of(*last)) {
            TRY(continue_pass(view, *last));
            TRY(write_changes(view, TRY(job_.wait(0))));
        }
        for (std::uint64_t number = 1;; number++) {
            pass_ = {
                .name = concat(job_.run, '-', number), .first_letter = letters_.next_number(), .shape = pass_.shape};
            pass_.cursor = progress_.start->cursor;
            position_.passed = pass_.run = static_cast<std::int64_t>(job_.run);
            progress_.refused_in_a_row = 0;
            TRY(note_changes({}));  // the pass writes them all
            TRY(view.seek(*progress_.start));
            TRY(view.hold_result());
            TRY(as_unit(view, [&] { return finish_pass(view); }));
            TRY(write_changes(view, {}));
        }
    }

    // Whether the target still has what this pass has written. A restore lowers the count of written rows, so a backup
    // from before that restore can have a higher count, although it has none of the pass's rows.
    bool has_all_of(const Pass& pass) const {
        if (!traits_.stores_position) return target_->newest_write() >= pass.newest;
        return position_.passed == pass.run && position_.written >= pass.written;
    }

    bool is_atomic(const ViewReader& view) const { return view.is_refreshed() && traits_.has_transactions; }

    // `work` takes the target from one result of a view to the next. For a refreshed view it runs in one transaction,
    // if the target has transactions.
    Status as_unit(const ViewReader& view, const std::function<Status()>& work) {
        if (!is_atomic(view)) return work();
        is_uncommitted_ = true;
        TRY(target_->atomically(work));
        is_uncommitted_ = false;
        return settle();
    }

    std::uint64_t shape() const {
        std::string text = target_->identity();
        for (const adapters::Column& column : sink_.relation.columns) {
            text += concat('\n', static_cast<int>(column.type), column.name, ' ', column.number);
            if (column.subtype != record::Subtype::none)
                text +=
                    concat('\n', static_cast<int>(column.subtype), ',', int{column.precision}, ',', int{column.scale});
        }
        for (const std::size_t key : sink_.relation.key)
            text += concat(" key ", key);
        return std::hash<std::string>()(text);
    }

    // Tells the server how far the pass has come.
    Status note_pass() {
        pass_.written = position_.written;
        pass_.newest = target_->newest_write();
        return job_.ask(message::NotePass{pass_.text()});
    }

    // Also tells it which of the changed keys are written: all before the last one of `left`.
    Status note_changes(const std::vector<std::string>& left) {
        pass_.written = position_.written;
        pass_.newest = target_->newest_write();
        using enum message::NotePass::Written;
        return job_.ask(message::NotePass{pass_.text(), left.empty() ? all : some, left.empty() ? "" : left.back()});
    }

    Status continue_pass(ViewReader& view, const Pass& last) {
        pass_ = last;
        TRY(view.hold_result());
        has_met_failure_ = true;
        TRY(view.seek(*progress_.start));
        if (!pass_.is_swept) {
            TRY(finish_pass(view));
        } else if (traits_.stores_position && !traits_.notes_keys) {
            // A sweep does not move the position, so nothing shows whether a crash of the target has undone it.
            TRY(target_->sweep(pass_.name, TRY(view.kept_before_ms())));
        }
        return {};
    }

    // Deletes the target's rows that the view lacks. It spares those that the target has already refused to delete,
    // which are dead letters.
    Status delete_absent_rows(ViewReader& view) {
        TRY(view.seek(*progress_.start));
        do {
            const std::size_t bytes_max = TRY(batch_bytes());
            TRY(view.read(traits_.rows_max, bytes_max, rows_));
            if (!rows_.rows.empty()) TRY(target_->keep(rows_.rows));
        } while (!rows_.is_last);
        rows_.clear();
        for (const auto& [number, letter] : letters_.by_number())
            if (letter.is_deleted) letters_.add_row(letter, rows_);
        rows_.point_rows_at_cells();
        if (!rows_.rows.empty()) TRY(target_->keep(rows_.rows));
        return target_->sweep(pass_.name, TRY(view.kept_before_ms()));
    }

    Status finish_pass(ViewReader& view) {
        // An old row may have a unique value that a new row needs, so old rows are deleted first. If the target refuses
        // that because other rows still refer to them, they are deleted after the pass.
        Status deleted = traits_.notes_keys ? delete_absent_rows(view) : Status();
        if (!deleted && !is_refusal(deleted.error().code)) return deleted;
        view.skip_to(pass_.cursor);
        is_snapshot_ = is_reading_pass_ = true;
        do {
            const std::size_t bytes_max = TRY(batch_bytes());
            TRY(view.read(traits_.rows_max, bytes_max, rows_));
            TRY(write());
            if (!rows_.rows.empty()) TRY(settle());
        } while (!rows_.is_last);
        is_reading_pass_ = false;
        const std::int64_t kept_before_ms = TRY(view.kept_before_ms());
        TRY(write_left_letters(pass_.first_letter, kept_before_ms));
        if (!deleted) TRY(delete_absent_rows(view));
        if (!traits_.notes_keys) TRY(target_->sweep(pass_.name, kept_before_ms));
        is_snapshot_ = false;
        pass_.is_swept = true;
        use_up_skip();
        return note_pass();
    }

    // Writes `changed`, and the changes that follow. Returns at a gap.
    Status write_changes(ViewReader& view, message::News changed) {
        for (; !changed.has_gap; changed = TRY(next_changes())) {
            std::vector<std::string>& keys = changed.keys;
            const bool has_changes = !keys.empty();
            if (has_changes) {
                idle_ms_ = 0;
                TRY(as_unit(view, [&] { return write_difference(view, keys); }));
            } else {
                progress_.lag = 0;
                TRY(settle());
            }
            if (const std::int64_t entry = std::min(changed.entry, TRY(view.last_held_entry()));
                entry > progress_.held_entry) {
                progress_.held_entry = entry;
                TRY(job_.save_progress());
            }
            rows_.clear();
            TRY(job_.hold(0));
            if (has_changes) TRY(rest());
        }
        return {};
    }

    Status write_difference(ViewReader& view, std::vector<std::string>& keys) {
        for (const std::string& key : TRY(view.hold_result()))  // the result may be newer than the feed
            keys.push_back(key);
        std::ranges::sort(keys, std::greater());  // they are taken from the back
        keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
        progress_.lag = std::ssize(keys);  // a write that fails leaves this backlog
        while (!keys.empty()) {
            TRY(read_changed(view, keys));
            TRY(write());
            TRY(note_changes(keys));
            progress_.lag = std::ssize(keys);
            TRY(settle());
        }
        return {};
    }

    // Single rows are read one by one, so that the next run does not repeat those that were accepted.
    Status read_changed(ViewReader& view, std::vector<std::string>& keys) {
        const std::size_t bytes_max = TRY(batch_bytes());
        if (!is_single()) return view.read_changed(keys, traits_.rows_max, bytes_max, rows_);
        std::vector<std::string> first{std::move(keys.back())};
        keys.pop_back();
        return view.read_changed(first, 1, bytes_max, rows_);
    }

    Result<message::News> next_changes() {
        const bool verifies = TRY(is_to_verify());
        return verifies ? verifier_.verify(sink_, *target_, position_) : wait_for_news();
    }

    // A pass settles or renews the letter of each row that the view has. The other rows were deleted, or KEEP has
    // removed them, and then only the letter has them.
    Status write_left_letters(std::int64_t first_renewed, std::int64_t kept_before_ms) {
        const std::map<std::int64_t, DeadLetter>& letters = letters_.by_number();
        for (std::int64_t after = 0; true;) {
            rows_.clear();
            for (auto at = letters.upper_bound(after);
                 at != letters.end() && at->first < first_renewed && !is_full();) {
                const DeadLetter& letter = at->second;
                after = (at++)->first;
                const auto has_column = [&](std::size_t c) {
                    return letter.values.contains(sink_.relation.columns[c].name);
                };
                if (!std::ranges::all_of(sink_.relation.key, has_column))
                    letters_.settle(after);  // the view was replaced by one with another key
                else if (letter.event_time_ms >= kept_before_ms)
                    letters_.add_row(letter, rows_).is_deleted = true;
                else if (after <= job_.definition.resend_until)
                    letters_.add_row(letter, rows_);
            }
            if (rows_.rows.empty()) return {};
            rows_.point_rows_at_cells();
            TRY(write());
            TRY(settle());
        }
    }

    // Views and tables whose files are replaced. A run begins by comparing all files, and so does a gap in the feed.
    Error follow_ranges(ViewReader& view) {
        ChangedRanges changed(target_->ranges());
        changed.mark_all();
        progress_.lag = std::max<std::int64_t>(progress_.lag, 1);  // nobody knows yet how many rows differ
        TRY(job_.save_progress());
        for (std::int64_t due_ms = 0; true;) {
            const bool verifies = TRY(is_to_verify());
            const std::int64_t began_ms = job_.clock.monotonic_us() / 1000;
            if (changed.any() && (verifies || began_ms >= due_ms)) {
                const std::int64_t retries = progress_.retries;
                TRY(commit_ranges(view, changed));
                changed = ChangedRanges(target_->ranges());
                // An outage of the store was no work, so no long rest follows it.
                const std::int64_t took_ms =
                    progress_.retries == retries ? job_.clock.monotonic_us() / 1000 - began_ms : 0;
                due_ms = began_ms + std::max(sink_.every_ms, (1 + rest_per_commit) * took_ms);
            }
            TRY(settle());
            const std::int64_t left_ms = std::max<std::int64_t>(due_ms - job_.clock.monotonic_us() / 1000, 0);
            message::News news = TRY(verifies        ? verifier_.verify(sink_, *target_, position_)
                                     : changed.any() ? job_.wait(std::min(left_ms, idle_wait_ms_min))
                                                     : wait_for_news());
            if (news.has_gap) changed.mark_all();
            for (const std::string& key : news.keys)
                changed.mark(to_hex(key));
            progress_.lag += news.has_gap ? 1 : std::ssize(news.keys);
            TRY(settle_deleted_letters(view, news.keys));
        }
    }

    // The files lack a refused row, so its deletion only has to end its dead letter.
    Status settle_deleted_letters(ViewReader& view, std::vector<std::string>& keys) {
        if (letters_.by_number().empty()) return {};
        while (!keys.empty()) {
            TRY(view.read_changed(keys, traits_.rows_max, batch_bytes_min, rows_));
            std::erase_if(rows_.rows, [](const adapters::Row& row) { return !row.is_deleted; });
            letters_.settle(rows_.rows);
        }
        return {};
    }

    Status commit_ranges(ViewReader& view, ChangedRanges& changed) {
        std::vector<std::string> keys = TRY(view.hold_result());
        for (const std::string& key : keys)
            changed.mark(to_hex(key));
        TRY(settle_deleted_letters(view, keys));
        pass_.name = concat(job_.run);
        progress_.refused_in_a_row = 0;
        const std::int64_t first_renewed = letters_.next_number();
        for (const ChangedRanges::Span& span : changed.to_write(traits_.rows_max, TRY(file_bytes())))
            TRY(write_span(view, span));
        view.end_at(adapters::after_all_keys);
        rows_ = {};
        TRY(job_.hold(0));
        TRY(target_->commit("", position_));
        // A letter that was neither settled nor renewed is of a row that is gone.
        const std::map<std::int64_t, DeadLetter>& letters = letters_.by_number();
        while (changed.has_all() && !letters.empty() && letters.begin()->first < first_renewed)
            letters_.settle(letters.begin()->first);
        use_up_skip();
        progress_.lag = idle_ms_ = 0;
        return {};
    }

    // Tells the server what this run holds, and returns how large the rows of the next file may be.
    Result<std::size_t> file_bytes() {
        return std::clamp(TRY(job_.hold(2 * rows_.bytes)) / 2, file_bytes_min, traits_.bytes_max);
    }

    // Each file is one read, so it is of one moment. If the rows do not fit into one, they go into files of half the
    // size, which have room to grow.
    Status write_span(ViewReader& view, const ChangedRanges::Span& span) {
        std::string after = span.after;
        view.end_at(span.until);
        for (std::size_t parts = 1; true; parts = 2) {
            const std::size_t bytes_max = TRY(file_bytes());
            view.skip_to(after);
            TRY(view.read(traits_.rows_max / parts, bytes_max / parts, rows_));
            if (!rows_.is_last && parts == 1) continue;
            const std::size_t count = rows_.rows.size();
            const adapters::KeyRange range{count == 0 ? after : view.cursor_after(count - 1), count, rows_.bytes};
            const std::int64_t written = position_.written;
            TRY(write());
            if (!TRY(target_->replace_range(after, rows_.is_last ? span.until : range.last, range)))
                position_.written = written;
            if (rows_.is_last) return {};
            after = range.last;
        }
    }

    // Writes rows_. If the target refuses them, each half is tried, down to the rows that are at fault.
    Status write() {
        std::vector<std::pair<std::size_t, std::size_t>> ranges;
        if (!rows_.rows.empty()) ranges.emplace_back(0, rows_.rows.size());
        for (std::int64_t waited_ms = 0; !ranges.empty();) {
            if (const std::size_t next = ranges.back().first; is_single() && next + 1 < ranges.back().second) {
                ranges.back().first++;
                ranges.emplace_back(next, next + 1);
            }
            const auto [first, end] = ranges.back();
            const adapters::Batch batch = batch_of(first, end);
            TRY(drop_outdated_letters(batch.rows));
            TRY(log_part(batch));
            Status written = target_->write(batch);
            if (written) {
                letters_.settle(batch.rows);
                if (losses_) losses_->note_batch(batch.rows.back());
                progress_.refused_in_a_row = 0;
                position_ = batch.after;
                if (is_single()) TRY(settle());
            } else if (!may_be_of_rows(written.error().code)) {
                return written;
            } else if (const std::size_t middle = (first + end) / 2; middle > first) {
                ranges.back().first = middle;
                ranges.emplace_back(first, middle);
                continue;
            } else if (is_curable(batch.rows.front(), written.error().code)) {
                const std::string why = written.error().detail + ". The row is tried until it is a minute old";
                const std::int64_t pause_ms = std::clamp<std::int64_t>(waited_ms, 20, 1000);
                TRY(job_.pause(waited_ms < quiet_wait_ms ? "" : why, pause_ms));
                waited_ms += pause_ms;
                continue;
            } else {
                TRY(skip(batch, written.error()));
            }
            if (is_reading_pass_) {
                pass_.cursor = reader_->cursor_after(end - 1);
                TRY(note_pass());
            }
            ranges.pop_back();
            waited_ms = 0;
        }
        return {};
    }

    // With KEY, a letter goes before a later event of its key is written. If it went afterwards, a crash could leave
    // it, and a resend would write old over new.
    Status drop_outdated_letters(std::span<const adapters::Row> rows) {
        if (job_.definition.said.key.empty() || !resent_.empty()) return {};
        letters_.settle(rows);
        return letters_.drop_settled();
    }

    bool is_told_to_skip() const { return job_.definition.skip_revision > progress_.skip_revision; }
    void use_up_skip() { progress_.skip_revision = job_.definition.skip_revision; }

    // A row can also make a target fail in a way that looks like an outage. Only SKIP takes it for that.
    bool may_be_of_rows(Errc code) const {
        return is_refusal(code) || (is_told_to_skip() && (code == Errc::io || code == Errc::unauthorised));
    }

    bool is_curable(const adapters::Row& row, Errc code) const {
        if (code != Errc::not_found || is_told_to_skip() || letters_.has(row)) return false;
        return job_.clock.wall_ms() < std::max(row.arrived_ms + curable_ms, started_ms_ + curable_after_start_ms);
    }

    // "": the row may become a dead letter without a SKIP.
    std::string reason_to_wait(const adapters::Row& row, Errc code) const {
        if (is_refusal(code) && letters_.has(row)) return {};
        if (!is_bad_data(code)) return "the target may be at fault";
        if (job_.definition.said.is_lossless) return "it is LOSSLESS";
        if (job_.definition.said.stops_on_error) return "it has ON ERROR STOP";
        if (progress_.refused_in_a_row < refused_in_a_row_max) return {};
        return concat("the ", refused_in_a_row_max, " rows before were refused too");
    }

    // Makes the batch's one row a dead letter, and moves past it.
    Status skip(adapters::Batch batch, const Error& refusal) {
        const adapters::Row& row = batch.rows.front();
        const std::string reason = reason_to_wait(row, refusal.code);
        if (!reason.empty() && !is_told_to_skip())
            return wait_before(row, refusal,
                               concat(reason, ". Correct the target, or make the row a dead letter: RESUME SINK ",
                                      sql::quoted_if_needed(sink_.name), " SKIP"));
        const bool is_repeat = !resent_.empty() || (!pass_.name.empty() && letters_.has(row));
        if (const Status kept = letters_.keep(row, refusal.detail, batch.after.passed); !kept)
            return kept.error().code == Errc::too_large ? wait_before(row, refusal, kept.error().detail) : kept.error();
        TRY(job_.refuse({0, job_.definition.is_keyed ? -1 : row.partition, row.offset,
                         std::string(row.key.value_or("")), refusal.detail}));
        batch.rows = {};
        batch.after.written--;
        if (!is_repeat) batch.after.refused++;
        if (resent_.empty()) progress_.refused_in_a_row++;
        TRY(target_->write(batch));
        position_ = batch.after;
        if (reason.empty()) return {};
        use_up_skip();
        progress_.refused_in_a_row = 0;
        return save_position();
    }

    Status save_position() {
        if (!has_files() && !is_uncommitted_) progress_.position = position_;
        return job_.save_progress();
    }

    // Ends the run. The rows before this one are in the target, and the next run begins with it.
    Error wait_before(const adapters::Row& row, const Error& refusal, const std::string& reason) {
        if (traits_.collects_files && position_.passed > progress_.position.passed && !is_repeating()) TRY(commit());
        TRY(save_position());
        const std::string place = job_.definition.is_keyed
                                      ? concat("the key ", cut_utf8(row.key.value_or(""), 200))
                                      : concat("partition ", row.partition, ", offset ", row.offset);
        return {Errc::io, concat(cut_utf8(refusal.detail, 500), ". The sink waits at ", place, ", because ", reason)};
    }

    adapters::Batch batch_of(std::size_t first, std::size_t end) {
        adapters::Batch batch{
            std::span(rows_.rows).subspan(first, end - first), "", position_, pass_.name, is_snapshot_, rows_.index};
        batch.after.written += std::ssize(batch.rows);
        if (is_sending_missing_) {
            batch.id = missing_id();
            return batch;
        }
        if (!resent_.empty()) {
            batch.after.resent = resent_[end - 1];
            batch.id = concat(resend_id(position_.resent), '-', batch.after.resent);
            return batch;
        }
        if (!pass_.name.empty()) {
            batch.id = concat(sink_.origin, '-', sink_.epoch, '-', job_.run, '-', ++messages_);
            return batch;
        }
        batch.after.passed = rows_.passed.empty() ? position_.passed + std::ssize(batch.rows) : rows_.passed[end - 1];
        batch.after.cursor = reader_->cursor_after(end - 1);
        // An id must not change if events are removed before a retry. So a range ends where it was logged to end.
        // That cursor is also past the last row's entry, which a REBUILD may give other events.
        if (end == rows_.rows.size() && rows_.end.passed + (rows_.passed.empty() ? 0 : 1) > batch.after.passed) {
            batch.after.cursor = rows_.end.cursor;
            batch.after.passed = rows_.end.passed;
        }
        batch.id = range_id(position_.passed, batch.after.passed);
        return batch;
    }

    Job& job_;
    const FileReaders& readers_;
    std::int64_t noted_passed_ = -1, next_note_us_ = 0;  // of note_offsets()
    std::int64_t idle_ms_ = 0;                           // asked to wait since the last row
    std::int64_t idle_since_us_ = 0, looked_us_ = 0;     // for look_for_restore()
    Progress& progress_;
    const adapters::Traits traits_;
    std::unique_ptr<RowReader> reader_;
    adapters::Sink sink_;
    std::unique_ptr<adapters::Target> target_;
    std::string saved_columns_;  // Sink::known_columns, as the log has it
    DeadLetters letters_;
    Verifier verifier_;
    std::optional<LossWatch> losses_;
    bool is_sending_missing_ = false;  // rows_ are before position_
    Rows rows_;
    std::vector<std::int64_t> resent_;  // the numbers of rows_, while they are dead letters of a stream or of windows
    std::int64_t started_ms_ = 0;
    Position position_;                           // after the rows that the target was given
    std::int64_t began_ms_ = 0, arrived_ms_ = 0;  // of the first row that waits for a commit: when read, when stored
    std::uint64_t collected_bytes_ = 0;           // of all events that wait for it
    std::int64_t range_day_ = 0;                  // the day on which those events arrived; see cut_at_midnight()
    std::uint64_t refills_through_ = 0;           // the last mirrored entry, if the topic lacks those records
    Pass pass_;
    std::int64_t held_entry_ = 0;   // for Progress, once the files are committed
    bool is_reading_pass_ = false;  // rows_ are the next ones of the pass
    bool has_met_failure_ = false;  // and goes on from there
    bool is_uncommitted_ = false;   // position_ is within Target::atomically()
    bool is_snapshot_ = false, may_lack_tombstones_ = false;
    std::uint64_t messages_ = 0;
    std::size_t allowed_bytes_ = 0;  // by the budget of all connectors
};

}  // namespace

std::string_view Rows::keep(std::string_view text) {
    if (blocks_.empty() || blocks_.back().size() + text.size() > blocks_.back().capacity())
        blocks_.emplace_back().reserve(std::max(text.size(), 256 * limits::kib));
    std::string& block = blocks_.back().append(text);
    return std::string_view(block).substr(block.size() - text.size());
}

void Rows::point_rows_at_cells() {
    for (std::size_t row = 0; row < rows.size(); row++)
        rows[row].values = cells.data() + row * (cells.size() / rows.size());
}

void Rows::clear() {
    rows.clear();
    cells.clear();
    bytes = 0;
    passed.clear();
    end = {};
    gap_ends.clear();
    is_last = may_lack_tombstones = false;
    if (blocks_.empty()) return;
    blocks_.resize(1);
    blocks_.front().clear();
}

adapters::Column column_of(const Job& job, const std::string& name, std::string_view sql_type) {
    using enum adapters::Type;
    constexpr auto types = std::to_array<std::pair<std::string_view, adapters::Type>>({{"INTEGER", integer},
                                                                                       {"INTERVAL", integer},
                                                                                       {"REAL", real},
                                                                                       {"BOOLEAN", boolean},
                                                                                       {"TIMESTAMP", timestamp},
                                                                                       {"JSON", json},
                                                                                       {"BLOB", blob}});
    const auto known = std::ranges::find(types, sql_type, [](const auto& one) { return one.first; });
    adapters::Column column{name, known == types.end() ? text : known->second,
                            std::ranges::count(job.definition.columns, name) == 0};
    if (const auto digits = record::DecimalType::named(sql_type)) {
        column.type = real;
        column.subtype = record::Subtype::decimal;
        column.precision = digits->in_files().precision;
        column.scale = digits->in_files().scale;
        column.has_any_scale = digits->scale == record::DecimalType::no_scale;
    }
    if (sql_type == record::microseconds_type) {
        column.type = timestamp;
        column.subtype = record::Subtype::microseconds;
    }
    if (sql_type == "INTERVAL") column.subtype = record::Subtype::interval;
    // The targets of older sinks have text there.
    if (job.definition.created_in < since::sinks_write_dates) return column;
    if (sql_type == "DATE") column.subtype = record::Subtype::date;
    if (sql_type == "TIME") column.subtype = record::Subtype::time;
    return column;
}

Error run_sink(Job& job, const FileReaders& readers) {
    return SinkRun(job, readers).run();
}

}  // namespace weir::connect
