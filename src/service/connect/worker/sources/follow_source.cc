// A source with FOLLOW. The position of all its files goes into the same entry as the events.
#include "adapters/file_store.h"
#include "connect/follow/file_names.h"
#include "connect/follower.h"
#include "connect/worker/job.h"
#include "connect/worker/sources/own_files.h"

#include <set>
#include <utility>

namespace weir::connect {
namespace {

constexpr std::int64_t followed_lines_max = 10'000;
constexpr std::int64_t list_every_ms = 1'000;

class FollowSource {
  public:
    FollowSource(Job& job, const FileReaders& readers)
        : job_(job),
          pattern_(job.definition.said.target),
          clauses_(file_clauses_of(job)),
          readers_(readers),
          store_(adapters::file_store(job.connection)) {}

    Error run() {
        if (job_.connection.kind != connection::Kind::folder)
            return {Errc::unsupported, "FOLLOW needs a folder, and the connection names none any more"};
        Follower follower = TRY(Follower::open(
            {.is_wanted = [this](const std::string& path) { return matches_pattern(pattern_, path); },
             .is_table = [&](const std::string& path) { return readers_.is_table(clauses_, path); },
             .open = [this](const std::string& path) { return open(path); },
             .unpack = readers_.unpack,
             .on_problem = [this](const std::string& path, const std::string& why) { return report(path, why); }},
            job_.progress.followed));
        while (true) {
            const std::int64_t looked_ms = job_.clock.monotonic_us() / 1000;
            unreadable_.clear();
            const std::vector<adapters::StoredFile> listing = TRY(list());
            TRY(notice_own_sinks(job_));
            for (const adapters::StoredFile& file : listing)
                if (const auto circle = circle_at(job_, file.path); circle && matches_pattern(pattern_, file.path))
                    return *circle;
            TRY(follower.look(listing, looked_ms));
            job_.mark_healthy();
            bool has_more = true;
            while (has_more && job_.clock.monotonic_us() / 1000 < looked_ms + list_every_ms)
                has_more = TRY(read(follower));
            note_position(follower);
            TRY(job_.save_progress());
            if (!has_more) TRY(job_.wait(list_every_ms));
        }
    }

  private:
    Result<int> open(const std::string& path) {
        Result<int> opened = store_->open({.path = path}, job_.shard_dir);
        if (!opened && opened.error().code == Errc::forbidden && matches_pattern(pattern_, path))
            unreadable_.insert(path);
        return opened;
    }

    void note_position(const Follower& follower) {
        job_.progress.has_begun = true;
        job_.progress.followed = follower.position();
        job_.progress.unreadable = std::ssize(unreadable_);
        job_.progress.lag = std::max(follower.files_behind(), job_.progress.unreadable);
    }

    // The whole folder, because a file can be renamed to anything.
    Result<std::vector<adapters::StoredFile>> list() {
        std::vector<adapters::StoredFile> listing;
        std::set<std::string> obstacles;
        const auto on_file = [&listing](const adapters::StoredFile& file) {
            listing.push_back(file);
            return Status();
        };
        const auto on_obstacle = [&](const adapters::Obstacle& one) {
            if (!(one.is_folder ? may_match_below : matches_pattern)(pattern_, one.path)) return Status();
            obstacles.insert(one.path);
            return obstacles_.contains(one.path) ? Status() : report(one.path, one.why);
        };
        const std::string fixed = fixed_prefix(pattern_);
        TRY(store_->list(fixed.substr(0, fixed.rfind('/') + 1), on_file, on_obstacle));
        obstacles_ = std::move(obstacles);
        return listing;
    }

    Result<bool> read(Follower& follower) {
        std::string events;
        std::int64_t count = 0;
        const bool has_more = TRY(follower.read(followed_lines_max, [&](const Appended& piece) -> Status {
            const record::StreamPtr stream = TRY(job_.in_snapshot([this] { return job_.stream(); }));
            AppendedEvents read = TRY(readers_.read_appended(piece, clauses_, record::csv_columns(stream->schema)));
            events = std::move(read.events);
            count = std::ssize(read.lines);
            job_.progress.position.refused += read.left_out;
            for (const std::string& note : read.notes)
                if (notes_.size() < refusals_kept && notes_.insert(note).second) TRY(job_.warn(piece.path, note));
            return read.left_out == 0 ? Status() : report(piece.path, read.why_left_out);
        }));
        if (count == 0) return has_more;
        note_position(follower);
        TRY(job_.store(std::move(events), count));
        return has_more;
    }

    Status report(const std::string& path, const std::string& why) {
        return unreadable_.contains(path) ? job_.put_off(path, why) : job_.refuse({0, -1, 0, path, why});
    }

    Job& job_;
    const std::string pattern_;
    const FileClauses clauses_;
    const FileReaders readers_;
    const std::unique_ptr<adapters::FileStore> store_;
    std::set<std::string> obstacles_, notes_;  // that were reported
    std::set<std::string> unreadable_;         // since the last listing
};

}  // namespace

Error run_follow_source(Job& job, const FileReaders& readers) {
    return FollowSource(job, readers).run();
}

}  // namespace weir::connect
