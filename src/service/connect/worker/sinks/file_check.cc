#include "connect/worker/sinks/file_check.h"

#include "adapters/file_store.h"
#include "adapters/parquet_records.h"
#include "adapters/record_lines.h"
#include "base/check.h"
#include "base/limits.h"
#include "base/text.h"
#include "connect/file_limits.h"
#include "connect/worker/job.h"
#include "connect/worker/sinks/comparison.h"
#include "definitions/tables.h"
#include "os/bell.h"
#include "os/real_disk.h"
#include "query/log_snapshot.h"
#include "query/partition_reads.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>

namespace weir::connect {
namespace {

constexpr std::size_t checked_files_max = 1'000'000, differing_places_max = 10'000;
constexpr std::int64_t reopen_after_offsets = 100'000;
constexpr int segment_attempts_max = 5;

class FileCheck {
  public:
    FileCheck(const FileCheckPlan& plan, const std::atomic<bool>& is_cancelled, Verification& out)
        : plan_(plan),
          is_cancelled_(is_cancelled),
          out_(out),
          has_lines_(plan.sink.file_format() == adapters::FileFormat::records),
          disk_(os::make_real_disk()),
          store_(adapters::file_store(plan.connection, [&is_cancelled](const connection::Retry& retry) {
              const std::chrono::milliseconds step(100);
              for (std::int64_t ms = 0; ms < retry.pause_ms && !is_cancelled; ms += step.count())
                  os::Bell().wait_for(step);
              return !is_cancelled;
          })) {}

    Status run() {
        tables_ = TRY(store::Reader::open(plan_.shard_dir + "/view.db", [] { return std::int64_t{0}; }));
        TRY(look_at_stream());
        for (const std::int64_t end : plan_.progress.offsets) {
            const auto bound = log_.bounds.find(static_cast<PartitionNo>(partitions_.size()));
            const std::int64_t first = bound == log_.bounds.end() ? end : std::min(bound->second.start_offset, end);
            const std::vector<bool> none(static_cast<std::size_t>(end - first));
            partitions_.push_back({first, end, end, none, none});
            expired_ += first;
        }
        TRY(list_files());
        check_names();
        TRY(read_files());
        for (std::int32_t p = 0; p < std::ssize(partitions_); p++)
            TRY(report_partition(p));
        out_.differences.resize(std::min(out_.differences.size(), differences_listed_max));
        out_.notes.resize(std::min(out_.notes.size(), differences_listed_max));
        return {};
    }

    // After run().
    Result<UnfiledEvents> take_unfiled() {
        if (has_unread_files_) return Error{Errc::forbidden, "some of the sink's files cannot be read"};
        return std::move(unfiled_);
    }

  private:
    struct Partition {
        std::int64_t first = 0, end = 0;             // the offsets that the stream has, and that the sink has passed
        std::int64_t lowest_read = 0;                // in the files so far
        std::vector<bool> are_equal, are_different;  // from `first` on
        std::optional<query::PartitionRecords> records = {};
        std::int64_t asked = 0;  // the offset that `records` has reached
    };
    struct ListedFile {
        adapters::StoredFile stored;
        std::optional<adapters::RangeName> range;  // nullopt: the file holds resent dead letters or missing events
        std::int64_t until() const { return range ? range->until : INT64_MAX; }
    };

    struct FileBeingRead {
        bool has_range = false;
        bool has_gone_events = false;
        std::int64_t repeated = 0;  // events that another file also has
    };

    ObjectId stream() const { return ObjectId::from_packed(plan_.sink.relation_id); }

    Status look_at_stream() {
        TRY(tables_->begin_snapshot());
        Result<query::LogSnapshot> log = query::read_log_snapshot(*tables_, stream());
        tables_->end_snapshot();
        log_ = TRY(std::move(log));
        return {};
    }

    // Other streams may share the target.
    bool is_of_stream(std::string_view id) const {
        const auto has_id = [id](std::uint64_t packed) { return ObjectId::from_packed(packed).file_text() == id; };
        return has_id(plan_.sink.relation_id) || std::ranges::any_of(plan_.sink.former_ids, has_id);
    }

    Status list_files() {
        const std::string resent = plan_.sink.epoch + "-resent-";
        const std::string_view extension = adapters::extension_of(plan_.sink.file_format(), true);
        TRY(store_->list(plan_.sink.said.target + '/', [&](const adapters::StoredFile& file) -> Status {
            std::optional<adapters::RangeName> range = adapters::RangeName::of_path(file.path);
            const bool is_new =
                range && range->epoch == plan_.sink.epoch && range->from >= plan_.progress.filed_until();
            const std::string_view name = std::string_view(file.path).substr(file.path.rfind('/') + 1);
            const bool is_repair = !range && name.find(missing_file_mark) != std::string_view::npos &&
                                   is_of_stream(name.substr(0, name.find('-')));
            has_repairs_ = has_repairs_ || is_repair;
            const bool is_own =
                range ? is_of_stream(range->stream()) : is_repair || name.find(resent) != std::string_view::npos;
            if (is_own && !is_new && file.path.ends_with(extension)) files_.push_back({file, std::move(range)});
            if (files_.size() <= file_limit(checked_files_max)) return {};
            return make_error(Errc::too_large, "the target has more than ", people_count(checked_files_max), " files");
        }));
        std::ranges::sort(files_, std::greater(), &ListedFile::until);
        return {};
    }

    void check_names() {
        std::vector<adapters::RangeFile> names;
        for (const ListedFile& file : files_)
            if (file.range) names.push_back({file.stored.path, *file.range});
        const std::int64_t end = plan_.progress.filed_until();
        CHECK(plan_.progress.start.has_value());
        if (end > plan_.progress.start->passed) {
            if (names.empty()) out_.notes.emplace_back("the target has none of the files that the sink has written");
            // Adding the name of the sink's next file reveals a gap if its last file is missing.
            names.push_back(
                {"the sink's next file",
                 {plan_.sink.origin(), plan_.sink.epoch, end, end + 1, adapters::RangeName::new_token(false, 0)}});
        }
        check_oldest_name(names);
        const bool had_deletions = std::ranges::any_of(log_.gaps, [](const auto& one) { return one.second.below > 0; });
        for (const adapters::RangeGap& gap : adapters::find_gaps(std::move(names))) {
            using enum adapters::RangeGap::Kind;
            const std::string place = concat(gap.offsets_text(), " before ", gap.next_path);
            // The comparison counts the events that the stream still has.
            const std::int64_t gone = std::max<std::int64_t>(std::min(gap.until, expired_) - gap.from, 0);
            if (!has_repairs_ && (gap.kind == lost || (gap.kind == maybe_deleted && !had_deletions))) {
                out_.missing += gone;
                out_.differences.push_back("missing a file with the " + place);
            } else if (gap.kind == between_epochs || gone > 0) {
                out_.unchecked += gap.kind == between_epochs ? gap.until - gap.from : gone;
                out_.notes.push_back(concat("no file has the ", place, ". They may have been ",
                                            gap.kind == between_epochs ? "given up when a sink began anew"
                                            : has_repairs_ ? "deleted, or written again by RESEND MISSING EVENTS"
                                                           : "deleted"));
            }
        }
    }

    // A lifecycle rule may have removed the oldest files on purpose, so their expired events are only unchecked.
    void check_oldest_name(const std::vector<adapters::RangeFile>& names) {
        const auto oldest = std::ranges::min_element(names, {}, [](const auto& one) { return one.range.from; });
        if (oldest == names.end() || !oldest->range.follows_a_file()) return;
        const std::int64_t gone = std::min(oldest->range.from, expired_) - plan_.progress.start->passed;
        if (gone <= 0) return;
        out_.unchecked += gone;
        out_.notes.push_back(concat("the files before ", oldest->path, " are gone, and so are ",
                                    people_count_of(gone, "offset"), " of theirs in the stream"));
    }

    // Reads the files, newest first. Partitions expire unevenly, so reading continues as long as the files have events
    // that the stream still has.
    Status read_files() {
        const auto is_unfinished = [](const Partition& one) { return one.lowest_read > one.first; };
        std::size_t at = 0;
        for (std::int64_t found_until = INT64_MAX; at < files_.size(); at++) {
            const std::int64_t until = files_[at].until();
            const bool is_new_range = at == 0 || until != files_[at - 1].until();
            if (is_new_range && until <= expired_ &&
                (std::ranges::none_of(partitions_, is_unfinished) || (at > 0 && found_until != files_[at - 1].until())))
                break;
            const std::int64_t before = compared_;
            reading_ = {.has_range = files_[at].range.has_value()};
            TRY(read_file(files_[at].stored));
            report_repeats(files_[at].stored.path);
            if (compared_ > before) found_until = until;
        }
        if (!has_lines_ && at > 0)
            out_.notes.emplace_back("only the columns _record_value, _record_key and _record_headers were compared");
        has_older_files_ = at < files_.size();
        if (!has_older_files_) return {};
        out_.notes.push_back(concat("only the names of ",
                                    people_count_of(std::ssize(files_) - std::int64_t(at), "file"),
                                    " were checked, because the stream no longer has their events"));
        for (std::int64_t counted_from = INT64_MAX; at < files_.size(); at++) {
            const adapters::RangeName range = files_[at].range.value_or(adapters::RangeName());
            out_.unchecked += std::max<std::int64_t>(std::min(range.until, counted_from) - range.from, 0);
            counted_from = std::min(counted_from, range.from);
        }
        return {};
    }

    // A source of RECORDS skips repeated events, but a reader of Parquet counts them twice.
    void report_repeats(const std::string& path) {
        if (reading_.repeated == 0 || has_lines_) return;
        out_.extra += reading_.repeated;
        if (out_.differences.size() >= differences_listed_max) return;
        out_.differences.push_back(
            concat("repeated ", people_count_of(reading_.repeated, "event"), " in ", path,
                   reading_.has_gone_events ? ", which also has events that the stream no longer has" : ""));
    }

    Status read_file(const adapters::StoredFile& file) {
        const Result<int> opened = store_->open(file, plan_.shard_dir);
        if (!opened) {
            if (opened.error().code != Errc::forbidden && opened.error().code != Errc::not_found) return opened.error();
            has_unread_files_ = true;
            out_.notes.push_back(concat(file.path, " was not read: ", opened.error().detail));
            return {};
        }
        std::optional<Error> failure;  // an error in reading the stream, which is not the file's fault
        const auto on_record = [&](adapters::EventPlace place, std::string_view content) {
            Status compared = compare(place, content, file.path);
            if (!compared) failure = compared.error();
            return compared;
        };
        const auto on_line = [&](std::string_view line) -> Status {
            const std::optional<adapters::EventPlace> place = adapters::place_in_line(line);
            return place ? on_record(*place, line) : Error{Errc::corrupt, "a line is no record"};
        };
        Status read = has_lines_ ? for_each_line(plan_.readers, opened.value(), file.path, on_line)
                                 : adapters::read_parquet_records(opened.value(), on_record);
        if (failure) return *failure;
        if (read || read.error().code != Errc::corrupt) return read;
        out_.differences.push_back(concat("damaged ", file.path, ": ", read.error().detail));
        return {};
    }

    // Returns the first event from `from` up to `to`, or null. Retention and DELETE may replace segments meanwhile.
    Result<const record::Record*> first_event(std::int32_t p, std::int64_t from, std::int64_t to) {
        if (is_cancelled_) return Error{Errc::cancelled, "the sink was restarted meanwhile; try again"};
        Partition& partition = partitions_[static_cast<std::size_t>(p)];
        const auto read = [&]() -> Result<const record::Record*> {
            const log::ReadBound& bound = log_.bounds.at(p);
            from = std::max(from, bound.start_offset);
            if (from >= to) return static_cast<const record::Record*>(nullptr);
            if (!partition.records || from < partition.asked || from > partition.asked + reopen_after_offsets)
                partition.records = TRY(query::PartitionRecords::open(
                    *disk_, apply::partition_dir(plan_.shard_dir, stream(), p), bound,
                    {.from_offset = from, .to_offset = partition.end, .block_bytes = 256 * limits::kib}));
            const record::Record* const event = TRY(partition.records->first_in(from, to));
            partition.asked = event != nullptr ? event->offset : to;
            return event;
        };
        for (int attempt = 1; true; attempt++) {
            Result<const record::Record*> found = read();
            if (found || found.error().code != Errc::not_found || attempt == segment_attempts_max) return found;
            partition.records.reset();
            TRY(look_at_stream());
        }
    }

    Status compare(adapters::EventPlace place, std::string_view content, const std::string& path) {
        const auto [p, offset] = place;
        out_.target_rows++;
        if (p < 0 || p >= std::ssize(partitions_)) return {};
        Partition& partition = partitions_[static_cast<std::size_t>(p)];
        if (reading_.has_range) partition.lowest_read = std::min(partition.lowest_read, offset);
        reading_.has_gone_events = reading_.has_gone_events || offset < partition.first;
        if (offset < partition.first || offset >= partition.end) return {};
        compared_++;
        const record::Record* const event = TRY(first_event(p, offset, offset + 1));
        if (event == nullptr) return {};
        adapters::Row row;
        row.partition = p;
        row.offset = offset;
        row.time_ms = event->timestamp_ms;
        if (event->has_key) row.key = event->key;
        if (event->has_value) row.value = event->value;
        row.headers = event->headers;
        text_.clear();
        TRY(has_lines_ ? adapters::append_record_line(text_, row) : adapters::append_parquet_record(text_, row));
        const bool is_equal = text_ == content;
        const auto at = static_cast<std::size_t>(offset - partition.first);
        if (is_equal && partition.are_equal[at]) reading_.repeated++;
        (is_equal ? partition.are_equal : partition.are_different)[at] = true;
        if (!is_equal && differing_files_.size() < differing_places_max) differing_files_.emplace(place, path);
        return {};
    }

    // Counts the partition's events, and reports those that are missing from the files or differ there.
    Status report_partition(std::int32_t p) {
        const auto number = static_cast<std::size_t>(p);
        const Partition& partition = partitions_[number];
        const std::int64_t due_from = number < plan_.first_offsets.size() ? plan_.first_offsets[number] : 0;
        unfiled_.firsts.push_back(partition.first);
        std::vector<bool>& are_missing = unfiled_.are_missing.emplace_back(partition.are_equal.size());
        std::string kind;  // of the run of offsets that is being collected
        std::int64_t run_first = 0, run_last = 0;
        const auto end_run = [&] {
            const auto file = differing_files_.find({p, run_first});
            if (kind.empty() || out_.differences.size() >= differences_listed_max) return;
            out_.differences.push_back(concat(kind, ' ', adapters::place_of(p, run_first),
                                              run_last > run_first ? " to " + adapters::place_of(p, run_last) : "",
                                              file != differing_files_.end() ? " in " + file->second : ""));
        };
        for (std::int64_t offset = partition.first; offset < partition.end; offset++) {
            const auto at = static_cast<std::size_t>(offset - partition.first);
            const bool is_different = partition.are_different[at];
            if (!partition.are_equal[at] &&
                ((offset < due_from && !is_different) || TRY(first_event(p, offset, offset + 1)) == nullptr))
                continue;
            out_.rows++;
            if (partition.are_equal[at]) continue;
            if (!is_different && (has_unread_files_ || (has_older_files_ && offset < partition.lowest_read))) {
                out_.unchecked += has_unread_files_ ? 1 : 0;  // the older files are counted already
                continue;
            }
            (is_different ? out_.changed : out_.missing)++;
            are_missing[at] = !is_different;
            if (const char* const now = is_different ? "changed" : "missing"; kind != now || offset != run_last + 1) {
                end_run();
                kind = now;
                run_first = offset;
            }
            run_last = offset;
        }
        end_run();
        return {};
    }

    const FileCheckPlan& plan_;
    const std::atomic<bool>& is_cancelled_;
    Verification& out_;
    const bool has_lines_;
    const std::unique_ptr<os::Disk> disk_;
    const std::unique_ptr<adapters::FileStore> store_;
    std::unique_ptr<store::Reader> tables_;
    query::LogSnapshot log_;
    std::vector<Partition> partitions_;
    std::int64_t expired_ = 0;       // expired offsets, summed over all partitions
    std::int64_t compared_ = 0;      // records of files whose offsets the stream has
    std::vector<ListedFile> files_;  // the newest first
    std::map<adapters::EventPlace, std::string> differing_files_;
    bool has_unread_files_ = false, has_older_files_ = false;
    bool has_repairs_ = false;  // RESEND MISSING EVENTS has written files, whose names have no range
    FileBeingRead reading_;
    UnfiledEvents unfiled_;
    std::string text_;
};

}  // namespace

Status check_sink_files(const FileCheckPlan& plan, const std::atomic<bool>& is_cancelled, Verification& out) {
    return FileCheck(plan, is_cancelled, out).run();
}

bool UnfiledEvents::has(const adapters::Row& row) const {
    const auto p = static_cast<std::size_t>(row.partition);
    if (p >= firsts.size() || row.offset < firsts[p]) return false;
    const auto at = static_cast<std::size_t>(row.offset - firsts[p]);
    return at < are_missing[p].size() && are_missing[p][at];
}

Result<UnfiledEvents> find_unfiled_events(const FileCheckPlan& plan) {
    const std::atomic<bool> is_cancelled{false};
    Verification counts;
    FileCheck check(plan, is_cancelled, counts);
    TRY(check.run());
    return check.take_unfiled();
}

}  // namespace weir::connect
