// Reads each file that matches a pattern once. The file that is being read, and the number of its events that are
// stored, go into the same entry as those events. A finished file is remembered as hashes of its name and version, in
// one of 64 objects, so that remembering one more does not write them all.
//
// With REMEMBER, all files that are older than Progress::forgotten_before_ms count as read, so their hashes can be
// removed. That time never passes a file that is still unread, so an outage skips nothing.
#include "adapters/file_store.h"
#include "adapters/record_lines.h"
#include "base/reason.h"
#include "binder/tokens.h"
#include "connect/file_limits.h"
#include "connect/follow/file_names.h"
#include "connect/worker/job.h"
#include "connect/worker/sources/own_files.h"
#include "connect/worker/sources/record_files.h"
#include "os/digest.h"
#include "record/batch.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <utility>
#include <vector>

namespace weir::connect {
namespace {

using adapters::StoredFile;

constexpr std::size_t files_remembered_max = 100'000;
constexpr std::size_t files_at_once = 10'000;
constexpr std::size_t name_digits = 20, version_digits = 12;
constexpr int file_lists = 64;
constexpr std::int64_t retry_ms_max = 3'600'000, busy_ms_max = 15'000;
constexpr std::int64_t folder_list_every_ms = 1'000, quiet_list_factor = 12;
constexpr const char* has_changed =
    "the file has changed since it was read, and is not read again. A source with FOLLOW reads what is appended";
constexpr const char* keeps_changing =
    "the file keeps changing, and is not read until it stops. A source with FOLLOW reads it while it grows";

// A file that matches and was not read.
struct Unread {
    std::string version;  // that could not be opened
    std::int64_t since_ms = 0, retry_at_ms = 0;
    bool is_reported = false;
};

using ChangeTimes = std::map<std::string, std::int64_t>;  // of the files that were read, by the hashes of their names

class FileSource {
  public:
    FileSource(Job& job, const FileReaders& readers)
        : job_(job),
          progress_(job.progress),
          readers_(readers),
          store_(adapters::file_store(job.connection,
                                      [&job](const connection::Retry& retry) { return job.pause_request(retry); })) {
        if (job.definition.file_format() == adapters::FileFormat::records) records_.emplace(job, *store_, readers_);
    }

    Error run() {
        for (int list = 0; list < file_lists; list++) {
            const std::string text = TRY(job_.load(part_of(list)));
            for (std::size_t at = 0; at + name_digits < text.size(); at += name_digits + version_digits)
                lists_[list][text.substr(at, name_digits)] = text.substr(at + name_digits, version_digits);
        }
        if (records_) TRY(records_->begin());
        TRY(notice_own_sinks(job_));
        for (std::int64_t active_ms = now_ms(); true;) {
            TRY(look());
            if (TRY(notice_own_sinks(job_))) continue;
            job_.mark_healthy();
            if (!std::exchange(progress_.has_begun, true)) TRY(job_.save_progress());
            if (circle_ && progress_.lag <= progress_.unreadable) {  // the other files are loaded first
                TRY(job_.save_progress());
                return *circle_;
            }
            for (const auto& [path, file] : waiting_) {
                TRY(read(file));
                if (!unread_.contains(path)) progress_.lag--;
                TRY(job_.report());
            }
            progress_.unreadable = std::ranges::count_if(
                unread_, [](const auto& one) { return one.second.is_reported && one.second.retry_at_ms != 0; });
            TRY(job_.report());
            if (!waiting_.empty()) active_ms = now_ms();
            const std::int64_t next_ms = now_ms() + list_pause_ms(now_ms() - active_ms);
            while (waiting_.size() < files_at_once && now_ms() < next_ms) {
                TRY(job_.wait(std::min<std::int64_t>(next_ms - now_ms(), 1000)));
                TRY(job_.report());
            }
        }
    }

  private:
    static std::string part_of(int list) { return concat("files.", list); }
    static int list_of(const std::string& name) { return std::stoi(name.substr(0, 2), nullptr, 16) % file_lists; }
    std::int64_t now_ms() { return job_.clock.monotonic_us() / 1000; }
    std::string hash(const std::string& text, std::size_t digits) {
        return os::hex_of(sha256_.of(text)).substr(0, digits);
    }

    // Each listing of a bucket costs money, so they become rarer while nothing is new.
    std::int64_t list_pause_ms(std::int64_t quiet_ms) const {
        if (job_.connection.kind != connection::Kind::s3) return folder_list_every_ms;
        const std::int64_t every_ms = job_.connection.list_every_ms;
        return std::clamp(quiet_ms / 4, every_ms, quiet_list_factor * every_ms);
    }

    std::size_t remembered() const {
        std::size_t count = 0;
        for (const auto& [list, files] : lists_)
            count += files.size();
        return count;
    }

    Status save_list(int list) {
        std::string text;
        for (const auto& [name, version] : lists_[list])
            text += name + version;
        return job_.save(part_of(list), std::move(text));
    }

    Status remember(const StoredFile& file) {
        const std::string name = hash(file.path, name_digits);
        lists_[list_of(name)][name] = hash(file.version, version_digits);
        if (records_) records_->note_loaded(file.path);
        return save_list(list_of(name));
    }

    bool is_due(const StoredFile& file) {
        const auto known = unread_.find(file.path);
        return known == unread_.end() || known->second.version != file.version || now_ms() >= known->second.retry_at_ms;
    }

    // A file that cannot be opened must not hold up the others. It is tried again, less and less often.
    Status put_off(const StoredFile& file, const Error& why) {
        if (unread_.size() >= file_limit(files_remembered_max)) return why;
        Unread& unread = unread_[file.path];
        if (unread.version != file.version) unread = {file.version, now_ms()};
        const bool is_first = unread.retry_at_ms == 0;
        unread.retry_at_ms = now_ms() + std::min(now_ms() - unread.since_ms, retry_ms_max);
        if (why.code == Errc::not_found && is_first) return {};  // the next listing tells what became of it
        return std::exchange(unread.is_reported, true) ? Status()
                                                       : job_.put_off(file.path, "not read yet: " + why.detail);
    }

    // Returns true once, when a file has stayed unread for `patience_ms`.
    bool is_due_for_report(const std::string& path, std::int64_t patience_ms = 0) {
        if (unread_.size() >= file_limit(files_remembered_max)) return false;
        Unread& unread = unread_.try_emplace(path, Unread{"", now_ms()}).first->second;
        return now_ms() - unread.since_ms >= patience_ms && !std::exchange(unread.is_reported, true);
    }

    // A file whose time is unknown is never too old.
    static bool is_older(std::int64_t changed_ms, std::int64_t than_ms) {
        return changed_ms > 0 && changed_ms < than_ms;
    }

    void move_forgotten_time(const ChangeTimes& present, std::int64_t oldest_unread_ms) {
        const std::int64_t remember_ms = job_.definition.said.ttl_ms;
        if (remember_ms == 0) return;
        const std::int64_t limit_ms = std::min(job_.clock.wall_ms() - remember_ms, oldest_unread_ms);
        for (const auto& [name, changed_ms] : present)
            if (is_older(changed_ms, limit_ms))
                progress_.forgotten_before_ms = std::max(progress_.forgotten_before_ms, changed_ms + 1);
    }

    RecordFiles::State state_of(const StoredFile& file, bool is_remembered) const {
        if (is_remembered) return RecordFiles::State::loaded;
        const bool is_forgotten = is_older(file.changed_ms, progress_.forgotten_before_ms) &&
                                  !is_older(file.changed_ms, job_.definition.said.from_ms);
        return is_forgotten ? RecordFiles::State::forgotten : RecordFiles::State::unread;
    }

    // Fills waiting_, after finishing the file that an earlier run began.
    Status look() {
        const std::string& pattern = job_.definition.said.target;
        const std::int64_t from_ms = std::max(job_.definition.said.from_ms, progress_.forgotten_before_ms);
        std::int64_t oldest_unread_ms = INT64_MAX;
        ChangeTimes present;
        std::vector<StoredFile> changed;
        std::optional<StoredFile> begun;
        waiting_.clear();
        circle_.reset();
        progress_.lag = 0;
        std::set<std::string> still_unread;
        const auto on_file = [&](const StoredFile& file) -> Status {
            if (!matches_pattern(pattern, file.path)) return {};
            const std::string name = hash(file.path, name_digits);
            const auto& list = lists_[list_of(name)];
            if (records_) records_->list(file, state_of(file, list.contains(name)));
            if (const auto known = list.find(name); known != list.end()) {
                present[name] = file.changed_ms;
                if (known->second == hash(file.version, version_digits)) return {};
                if (file.is_settled)
                    changed.push_back(file);
                else if (is_due_for_report(file.path))
                    TRY(report(file.path, has_changed));
            } else if (file.path == progress_.file) {
                begun = file;
            } else if (is_older(file.changed_ms, from_ms)) {
                return {};
            } else if (std::optional<Error> circle = circle_at(job_, file.path)) {
                circle_ = std::move(circle);
            } else {
                progress_.lag++;
                if (is_older(file.changed_ms, oldest_unread_ms)) oldest_unread_ms = file.changed_ms;
                if (!file.is_settled && is_due_for_report(file.path, busy_ms_max))
                    TRY(job_.put_off(file.path, keeps_changing));
                if (file.is_settled && is_due(file)) waiting_.emplace(file.path, file);
                if (waiting_.size() > files_at_once) waiting_.erase(std::prev(waiting_.end()));
            }
            if (unread_.contains(file.path)) still_unread.insert(file.path);
            return {};
        };
        const auto on_obstacle = [&](const adapters::Obstacle& one) {
            if (!(one.is_folder ? may_match_below : matches_pattern)(pattern, one.path)) return Status();
            still_unread.insert(one.path);
            return is_due_for_report(one.path) ? job_.refuse({0, -1, 0, one.path, one.why}) : Status();
        };
        TRY(store_->list(fixed_prefix(pattern), on_file, on_obstacle));
        if (records_) TRY(records_->end_listing());
        std::erase_if(unread_, [&still_unread](const auto& item) { return !still_unread.contains(item.first); });
        for (const StoredFile& file : changed) {
            if (!unread_[file.path].is_reported) TRY(report(file.path, has_changed));
            TRY(remember(file));
            unread_.erase(file.path);
        }
        move_forgotten_time(present, oldest_unread_ms);
        if (remembered() + waiting_.size() > file_limit(files_remembered_max)) TRY(forget_all_but(std::move(present)));
        if (progress_.file.empty()) return {};
        if (begun && begun->version == progress_.version) return read(*begun);
        if (const std::string name = hash(progress_.file, name_digits); !lists_[list_of(name)].contains(name)) {
            TRY(report(progress_.file, concat("the file was changed or removed after ", progress_.position.passed,
                                              " of its events were read")));
            TRY(remember(begun.value_or(StoredFile{progress_.file, progress_.version})));
        }
        progress_.file.clear();
        return {};
    }

    // Only when room is needed: a disk that is not mounted also looks as if its files were gone.
    Status forget_all_but(ChangeTimes present) {
        TRY(job_.save_progress());  // or a later run could read the old files again
        std::erase_if(present, [this](const auto& one) { return is_older(one.second, progress_.forgotten_before_ms); });
        for (auto& [list, files] : lists_)
            if (std::erase_if(files, [&present](const auto& item) { return !present.contains(item.first); }) > 0)
                TRY(save_list(list));
        while (remembered() + waiting_.size() > file_limit(files_remembered_max) && waiting_.size() > 1)
            waiting_.erase(std::prev(waiting_.end()));
        if (remembered() + waiting_.size() <= file_limit(files_remembered_max)) return {};
        return make_error(
            Errc::unsupported,
            "the source has read 100,000 files that are still there, and cannot remember more. Move or delete "
            "old files and use RESUME SOURCE, or let it forget them: ALTER SOURCE ",
            sql::quoted_if_needed(job_.definition.said.name), " REMEMBER 7d");
    }

    Status report(const std::string& path, const std::string& why) {
        if (records_) TRY(records_->note_error(path));
        TRY(job_.refuse({0, -1, 0, path, why}, true));
        return job_.save_progress();
    }

    // Stores records of one partition. If the stream refuses them, each half is tried, down to those that it can never
    // take.
    Status store_run(std::span<const adapters::RecordLine> all, std::int32_t partitions) {
        for (std::vector parts{all}; !parts.empty();) {
            const std::span<const adapters::RecordLine> run = parts.back();
            parts.pop_back();
            record::BatchBuilder batch;
            for (const adapters::RecordLine& one : run)
                one.add_to(batch);
            batch.finish(0, 0);
            progress_.position.passed += std::ssize(run);
            const std::string why = TRY(job_.store(batch.take(), std::ssize(run), run[0].partition % partitions));
            if (why.empty()) continue;
            if (const std::size_t half = run.size() / 2; half > 0) {
                progress_.position.passed -= std::ssize(run);
                parts.insert(parts.end(), {run.subspan(half), run.first(half)});
                continue;
            }
            progress_.position.refused++;
            TRY(report(progress_.file, concat("record ", progress_.position.passed, ": ", why)));
        }
        return {};
    }

    // For FORMAT RECORDS. Passes over the first `skipped` lines. Errors: corrupt (a line is no record).
    Status store_records(std::string_view lines, std::int64_t& skipped, std::int32_t partitions) {
        std::vector<adapters::RecordLine> run;
        while (!lines.empty()) {
            const std::string_view line = lines.substr(0, std::min(lines.find('\n'), lines.size() - 1) + 1);
            lines.remove_prefix(line.size());
            if (skipped-- > 0) continue;
            if (records_->is_repeated(line)) {
                if (!run.empty()) TRY(store_run(std::exchange(run, {}), partitions));
                progress_.position.passed++;
                progress_.repeated++;
                continue;
            }
            std::optional<adapters::RecordLine> one = adapters::RecordLine::parse(line);
            if (!run.empty() && (!one || one->partition != run[0].partition))
                TRY(store_run(std::exchange(run, {}), partitions));
            if (!one)
                return make_error(Errc::corrupt, "line ", progress_.position.passed + 1,
                                  " is not as a sink with FORMAT RECORDS writes it");
            run.push_back(std::move(*one));
        }
        return run.empty() ? Status() : store_run(run, partitions);
    }

    Status read(const StoredFile& file) {
        const record::StreamPtr stream = TRY(job_.in_snapshot([this] { return job_.stream(); }));
        const Status compared = records_ ? records_->compare(file) : Status();
        const Result<int> opened = compared ? store_->open(file, job_.shard_dir) : compared.error();
        if (!opened) {
            const bool is_only_this = opened.error().code == Errc::not_found || opened.error().code == Errc::forbidden;
            return is_only_this && progress_.file.empty() ? put_off(file, opened.error()) : opened.error();
        }
        job_.mark_healthy();
        const bool was_begun = progress_.file == file.path;
        auto waited = unread_.extract(file.path);
        // Salvaged events have their own count, so that `passed` means the same to version 0.2.
        std::int64_t& salvaged = progress_.until;
        if (!was_begun) progress_.position.passed = salvaged = 0;
        progress_.file = file.path;
        progress_.version = file.version;
        std::int64_t skipped = progress_.position.passed, skipped_salvaged = salvaged, left_out = 0;
        std::string problems;
        const bool has_records = records_.has_value();
        const std::int64_t repeated_before = progress_.repeated;
        FileInput input{opened.value(), file.path, file_clauses_of(job_), {}, {}, {}, {}};
        if (!stream->schema.lenient && !has_records) input.columns = record::csv_columns(stream->schema);
        input.on_events = [&](std::string_view lines, const std::vector<bool>& are_salvaged) -> Status {
            if (has_records) return store_records(lines, skipped, stream->schema.partitions);
            std::string events;
            std::int64_t count = 0;
            for (const bool is_salvaged : are_salvaged) {
                const std::string_view line = lines.substr(0, lines.find('\n') + 1);
                lines.remove_prefix(line.size());
                if ((is_salvaged ? skipped_salvaged : skipped)-- > 0) continue;
                (is_salvaged ? salvaged : progress_.position.passed)++;
                events += line;
                count++;
            }
            if (count > 0) TRY(job_.store(std::move(events), count));
            return {};
        };
        input.on_left_out = [&](std::int64_t count, const std::string& why) {
            left_out += count;
            problems += concat(count, " left out: ", why, "; ");
        };
        std::vector<std::string> notes;
        input.on_note = [&notes](const std::string& note) { notes.push_back(note); };
        Status done = readers_.read_file(input);
        if (!done && done.error().code != Errc::corrupt) return done;
        // The file waits for the right ENCODING, or for a corrected version.
        if (!done && done.error().reason == Reason::wrong_encoding && progress_.position.passed + salvaged == 0) {
            progress_.file.clear();
            if (!waited.empty()) unread_.insert(std::move(waited));
            return put_off(file, done.error());
        }
        // An earlier run has stored a part of it in another encoding, so no other file can go first.
        if (!done && done.error().reason == Reason::wrong_encoding && was_begun && skipped == progress_.position.passed)
            return Error{Errc::unsupported, done.error().detail};
        if (!done)
            problems += (progress_.position.passed > 0 ? "the rest cannot be read: " : "") + done.error().detail + "; ";
        TRY(job_.end_put_off(file.path));
        for (const std::string& note : notes)
            TRY(job_.warn(file.path, note));
        if (!problems.empty()) TRY(report(file.path, problems.substr(0, problems.size() - 2)));
        if (!notes.empty() || progress_.repeated != repeated_before) TRY(job_.save_progress());
        TRY(remember(file));
        progress_.position.refused += left_out;
        salvaged = 0;
        progress_.file.clear();
        return {};
    }

    Job& job_;
    Progress& progress_;
    const FileReaders readers_;
    const std::unique_ptr<adapters::FileStore> store_;
    os::Sha256 sha256_;
    std::optional<RecordFiles> records_;                       // with FORMAT RECORDS
    std::optional<Error> circle_;                              // set if a file of the last listing would start a loop
    std::map<int, std::map<std::string, std::string>> lists_;  // hashes of names and versions
    std::map<std::string, StoredFile> waiting_;                // by path
    std::map<std::string, Unread> unread_;                     // by path
};

}  // namespace

FileClauses file_clauses_of(const Job& job) {
    const sql::ChangeConnector& said = job.definition.said;
    const bool is_json = said.format == "records" || !said.each.empty();
    return {said.name, is_json ? "ndjson" : said.format, said.encoding, said.each};
}

Error run_file_source(Job& job, const FileReaders& readers) {
    return FileSource(job, readers).run();
}

}  // namespace weir::connect
