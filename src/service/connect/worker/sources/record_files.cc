#include "connect/worker/sources/record_files.h"

#include "adapters/record_lines.h"
#include "base/encodings.h"
#include "base/text.h"
#include "base/wire.h"
#include "connect/file_limits.h"
#include "connect/follow/file_names.h"
#include "record/time.h"

#include <algorithm>

namespace weir::connect {
namespace {

constexpr const char* flawed_part = "flawed";
constexpr std::size_t record_files_max = 200'000, compared_lines_max = 8'000'000;
constexpr std::size_t flawed_hash_digits = 17, flawed_files_max = 10'000;  // beyond: every file counts as flawed
constexpr std::size_t missing_listed_max = 50, missing_shown_max = 3;
constexpr std::string_view day_folder = "/day=";

record::Fingerprint hash_of_line(std::string_view line) {
    return record::fingerprint({}, line);
}

std::string flawed_hash(std::string_view path) {
    return to_hex(bytes_of(le64(hash_of_line(path).hi))) + ' ';
}

std::string shifted_day(const std::string& day, int days) {
    constexpr std::int64_t ms_each_day = 86'400'000;
    const std::optional<std::int64_t> ms = record::parse_time(day + "T00:00:00Z");
    return ms ? record::format_rfc3339(*ms + days * ms_each_day).substr(0, day.size()) : day;
}

}  // namespace

std::vector<std::pair<std::string, std::string>> days_without_files(const std::string& first, const std::string& last,
                                                                    const std::set<std::string>& present,
                                                                    const std::string& today) {
    if (present.empty()) return {{first, last}};
    std::vector<std::pair<std::string, std::string>> ranges;
    std::string next = first;
    for (const std::string& day : present) {
        if (next < day) ranges.emplace_back(next, shifted_day(day, -1));
        next = shifted_day(day, 1);
    }
    if (const std::string end = std::min(last, shifted_day(today, -1)); next <= end) ranges.emplace_back(next, end);
    return ranges;
}

// Version 0.7 did not store `flawed_part`, so the files in the list of errors are also marked as flawed.
Status RecordFiles::begin() {
    flawed_ = TRY(job_.load(flawed_part));
    for (const Refusal& refusal : decode_refusals(TRY(job_.load(errors_part))))
        if (refusal.number != 0) TRY(note_error(refusal.key));
    return {};
}

Status RecordFiles::note_error(const std::string& path) {
    const std::string hash = flawed_hash(path);
    if (flawed_.size() >= flawed_files_max * flawed_hash_digits || flawed_.find(hash) != std::string::npos) return {};
    return job_.save(flawed_part, flawed_ += hash);
}

void RecordFiles::note_loaded(const std::string& path) {
    if (const auto known = files_.find(path); known != files_.end()) known->second.state = State::loaded;
}

void RecordFiles::list(const adapters::StoredFile& file, State state) {
    if (const auto known = files_.find(file.path); known != files_.end()) {
        if (known->second.file.version != file.version) known->second.extents.reset();
        known->second.file = file;
        known->second.state = state;
        known->second.is_listed = true;
        return;
    }
    if (const std::string day = day_in(job_.definition.said.target, file.path); !day.empty())
        has_changed_ |= days_.insert(day).second;
    std::optional<adapters::RangeName> range = adapters::RangeName::of_path(file.path);
    if (!range) return;
    if (files_.size() < file_limit(record_files_max)) {
        files_.emplace(file.path, Known{file, std::move(*range), state});
        has_changed_ = true;
    } else {
        has_changed_ |= !std::exchange(is_overfull_, true);
    }
}

// Returns each warning with the file or pattern that it is about.
std::vector<std::pair<std::string, std::string>> RecordFiles::find_missing() const {
    const std::string& pattern = job_.definition.said.target;
    if (is_overfull_)
        return {{pattern, concat("more than ", people_count(record_files_max),
                                 " files match, so gaps and repeated records are not found. Load fewer days")}};
    std::map<std::string_view, std::vector<adapters::RangeFile>> targets;
    for (const auto& [path, known] : files_) {
        const std::size_t day = path.rfind(day_folder);
        targets[std::string_view(path).substr(0, day != std::string::npos ? day : path.rfind('/') + 1)].push_back(
            {path, known.range});
    }
    std::vector<std::pair<std::string, std::string>> all;
    for (auto& [target, files] : targets) {
        for (const adapters::RangeGap& gap : adapters::find_gaps(std::move(files)))
            all.emplace_back(
                gap.next_path,
                concat("no file of ", target, " has the ", gap.offsets_text(), ", counted over all partitions",
                       gap.kind == adapters::RangeGap::Kind::lost
                           ? ". A file is missing"
                           : ". A file is missing, or those events were deleted or given up"));
    }
    if (const std::optional<DayRange> days = day_range_in(pattern)) {
        const std::string today = record::format_rfc3339(job_.clock.wall_ms()).substr(0, days->last.size());
        for (const auto& [first, last] : days_without_files(days->first, days->last, days_, today))
            all.emplace_back(pattern, first == last ? "there is no file of the day " + first
                                                    : concat("there is no file of the days ", first, " to ", last));
    }
    return all;
}

Status RecordFiles::end_listing() {
    const bool needs_room = files_.size() > file_limit(record_files_max) / 2;
    for (auto at = files_.begin(); at != files_.end();) {
        const bool stays =
            std::exchange(at->second.is_listed, false) || (at->second.state == State::loaded && !needs_room);
        has_changed_ |= !stays;
        at = stays ? std::next(at) : files_.erase(at);
    }
    if (!std::exchange(has_changed_, false)) return {};
    const auto missing = find_missing();
    std::vector<std::string> shown;
    std::set<std::string> listed;
    for (const auto& [key, text] : std::span(missing).first(std::min(missing.size(), missing_listed_max))) {
        if (shown.size() < missing_shown_max) shown.push_back(text);
        if (listed.insert(text).second && !warned_.contains(text)) TRY(job_.warn(key, text));
    }
    warned_ = std::move(listed);
    if (missing.size() > shown.size())
        shown.push_back(concat("and ", missing.size() - shown.size(), " more: see sys.source_errors"));
    job_.progress.warning = job_.shown(join_with(shown, "; "));
    return {};
}

// Also notes the extents of the file, once it has read all of it.
Status RecordFiles::read_lines(Known& known, const std::function<void(const record::Fingerprint&)>& on_line) {
    TRY(job_.wait(0));  // a process that asks nothing counts as stalled
    Extents extents;
    TRY(for_each_line(
        readers_, TRY(store_.open(known.file, job_.shard_dir)), known.file.path, [&](std::string_view line) {
            if (const std::optional<adapters::EventPlace> place = adapters::place_in_line(line)) {
                auto& extent = extents.try_emplace(place->first, place->second, place->second).first->second;
                extent = {std::min(extent.first, place->second), std::max(extent.second, place->second)};
                on_line(hash_of_line(line));
            }
            return Status();
        }));
    known.extents = std::move(extents);
    return {};
}

// Sets `are_repeated` for each of `lines` that `other` also has. Returns why that cannot be determined, or "".
Result<std::string> RecordFiles::mark_repeated(const Known& own, Known& other,
                                               const std::vector<record::Fingerprint>& lines,
                                               std::vector<bool>& are_repeated) {
    const auto may_overlap = [&] {
        if (!own.extents || !other.extents) return own.range.overlaps(other.range);
        return std::ranges::any_of(*own.extents, [&other](const auto& mine) {
            const auto its = other.extents->find(mine.first);
            return its != other.extents->end() && its->second.first <= mine.second.second &&
                   mine.second.first <= its->second.second;
        });
    };
    if (other.extents && !may_overlap()) return std::string();
    std::string why;
    if (flawed_.size() >= flawed_files_max * flawed_hash_digits ||
        flawed_.find(flawed_hash(other.file.path)) != std::string::npos)
        why = "that file had errors";
    if (other.state == State::forgotten) why = "REMEMBER has forgotten whether that file was loaded";
    const Status read = read_lines(other, [&](const record::Fingerprint& line) {
        const auto same = std::ranges::lower_bound(lines, line);
        if (why.empty() && same != lines.end() && *same == line)
            are_repeated[static_cast<std::size_t>(same - lines.begin())] = true;
    });
    if (!read) {
        const Errc code = read.error().code;
        if (code != Errc::not_found && code != Errc::forbidden && code != Errc::corrupt) return read.error();
        if (why.empty()) why = "that file can no longer be read";
    }
    return may_overlap() ? why : "";
}

Status RecordFiles::compare(const adapters::StoredFile& file) {
    repeated_ = {};
    const auto found = files_.find(file.path);
    if (found == files_.end()) return {};
    Known& own = found->second;
    const std::string folder = file.path.substr(0, file.path.rfind('/') + 1);
    std::vector<Known*> others;
    for (auto at = files_.lower_bound(folder); at != files_.end() && at->first.starts_with(folder); ++at) {
        Known& other = at->second;
        if (at != found && other.state != State::unread && at->first.find('/', folder.size()) == std::string::npos &&
            (other.range.epoch != own.range.epoch || other.range.overlaps(own.range)))
            others.push_back(&other);
    }
    if (others.empty()) return {};
    std::vector<record::Fingerprint> lines;
    bool has_more = false;
    Status read = read_lines(own, [&](const record::Fingerprint& line) {
        has_more = lines.size() == file_limit(compared_lines_max);
        if (!has_more) lines.push_back(line);
    });
    if (!read && read.error().code != Errc::corrupt) return read;  // the load reports a damaged file
    const auto warn = [&](std::string_view why) {
        return job_.warn(file.path, concat("the offsets ", own.range.from, " to ", own.range.until - 1,
                                           " may be loaded twice, because ", why));
    };
    if (has_more) TRY(warn("the file has too many records to compare them all"));
    std::ranges::sort(lines);
    std::vector<bool> are_repeated(lines.size());
    for (Known* const other : others)
        if (const std::string why = TRY(mark_repeated(own, *other, lines, are_repeated)); !why.empty())
            TRY(warn(concat("they overlap ", other->file.path.substr(folder.size()), ", and ", why)));
    std::size_t count = 0;
    for (std::size_t at = 0; at < lines.size(); at++)
        if (are_repeated[at]) lines[count++] = lines[at];
    lines.resize(count);
    repeated_ = std::move(lines);
    return {};
}

bool RecordFiles::is_repeated(std::string_view line) const {
    return !repeated_.empty() && std::ranges::binary_search(repeated_, hash_of_line(line));
}

}  // namespace weir::connect
