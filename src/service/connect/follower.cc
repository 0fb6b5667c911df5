// A position is a line with its version, and then a line for each file with the members of Mark, oldest file first.
#include "connect/follower.h"

#include "base/encodings.h"
#include "connect/follow/file_content.h"
#include "connect/follow/file_names.h"
#include "os/digest.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <list>
#include <map>
#include <sstream>
#include <utility>

namespace weir::connect {
namespace {

using adapters::StoredFile;

constexpr std::string_view position_version = "follow 1";
constexpr std::int64_t print_bytes = FileContent::look_back_bytes, print_digits = 12;
constexpr std::int64_t piece_bytes = 256 << 10, table_head_bytes = 64 << 10;
constexpr std::string_view utf8_mark = "\xef\xbb\xbf";
constexpr std::int64_t utf8_mark_bytes = std::ssize(utf8_mark);
constexpr std::size_t path_bytes_max = 512 << 10;  // of all files together: a position must fit into a log entry
constexpr std::size_t open_files_max = 200;
// A listing can miss a file that is renamed meanwhile, or a copy that is just being made.
constexpr int misses_until_gone = 3;
constexpr std::int64_t forget_after_ms = 60'000;
constexpr std::int64_t event_ends_after_ms = 1'000;

// What is stored of a file.
struct Mark {
    std::uint64_t inode = 0;  // 0: it was truncated, and this is what it held before
    std::int64_t born_ns = 0;
    std::string path;
    std::int64_t offset = 0, lines = 0;  // that were read; unpacked
    std::int64_t head_bytes = 0;         // of the first line, at most print_bytes
    std::string head = "-", tail = "-";  // hashes of those, and of the print_bytes before the offset
    std::int64_t packed_bytes = 0;       // the size of a compressed file that was read to its end
    std::int64_t written_ms = 0;         // its time of modification when it was last read
    bool is_rotated = false;
    bool is_table = false;    // by the name under which it was found
    bool is_ignored = false;  // it is known only so that it is not taken for a new file
    bool was_behind = false;  // it had unread bytes when the position was stored
    int misses = 0;           // looks in a row that did not list it
};

struct Known : Mark {
    std::unique_ptr<FileContent> content;  // kept open, because the file may be removed before it is read
    std::string version;                   // at the last look; "": not seen since the start
    std::int64_t bytes = 0;                // at the last look
    std::int64_t changed_ms = 0;
    bool is_packed = false;
    bool has_turn = false;
    std::int64_t turn_until = 0;  // so that a busy file does not keep the others waiting
    bool is_waiting = false;      // for the end of a line
    bool holds_event = false;     // it waits, because more lines may belong to its last event
    bool is_broken = false;
    std::string table_head;

    bool has_unread() const { return !is_ignored && (is_packed ? bytes != packed_bytes : bytes > offset); }
};

// A file that cannot be read or placed yet.
struct Undecided {
    std::string version;
    std::int64_t changed_ms = 0;
    bool is_reported = false;
};

bool is_same_file(const Mark& mark, const StoredFile& file) {
    return mark.inode == file.inode && (mark.born_ns == file.born_ns || mark.born_ns == 0 || file.born_ns == 0);
}

bool awaits_successor(const Known& file) {
    return file.misses > 0 && file.misses <= misses_until_gone && !file.is_packed;
}

bool repeats_one_line(std::string_view text) {
    const std::size_t second = text.find('\n') + 1;
    return second > 0 && second < text.size() && text.starts_with(text.substr(second));
}

std::string log_of(const std::string& path) {
    return earlier_names(path).back();
}

std::string folder_part(const std::string& path) {
    return path.substr(0, path.rfind('/') + 1);
}

}  // namespace

struct Follower::State {
    FollowedFiles files;
    std::list<Known> known;
    std::map<std::string, Undecided> undecided;  // by path
    std::int64_t now_ms = 0;
    os::Sha256 sha256;

    std::string print_of(std::string_view bytes) { return os::hex_of(sha256.of(bytes)).substr(0, print_digits); }
    bool is_quiet(std::int64_t changed_ms) const { return now_ms - changed_ms >= quiet_ms; }

    // Null: the path names another file by now, or the file may not be read, which is reported once.
    Result<std::unique_ptr<FileContent>> open(const StoredFile& file) {
        const Result<int> opened = files.open(file.path);
        if (!opened) {
            if (opened.error().code == Errc::forbidden)
                TRY(report_once(file.path, opened.error().detail));
            else if (opened.error().code != Errc::not_found)
                return opened.error();
            return std::unique_ptr<FileContent>();
        }
        auto content = std::make_unique<FileContent>(opened.value(), file.path, files.unpack);
        const StoredFile found = TRY(content->facts());
        if (found.inode != file.inode || found.born_ns != file.born_ns) content.reset();
        return content;
    }

    Status report_once(const std::string& path, const std::string& why) {
        return std::exchange(undecided[path].is_reported, true) ? Status() : files.on_problem(path, why);
    }

    Result<bool> reopen(Known& file) {
        if (!file.content && file.misses == 0)
            file.content = TRY(open({.path = file.path, .inode = file.inode, .born_ns = file.born_ns}));
        return file.content != nullptr;
    }

    void close_spare(Known& file) {
        const auto is_open = [](const Known& one) { return one.content != nullptr; };
        if (!file.content) return;
        const bool is_over = !file.has_unread() && (file.is_packed || (file.is_rotated && is_quiet(file.changed_ms)));
        if (is_over || (file.misses == 0 && known.size() > open_files_max &&
                        static_cast<std::size_t>(std::ranges::count_if(known, is_open)) > open_files_max))
            file.content.reset();
    }

    Result<std::string> bytes_before(FileContent& content, std::int64_t offset) {
        return content.bytes(std::max<std::int64_t>(0, offset - print_bytes), std::min(offset, print_bytes));
    }
    Result<bool> has_head(FileContent& content, const Mark& mark) {
        return mark.head_bytes == 0 || print_of(TRY(content.bytes(0, mark.head_bytes))) == mark.head;
    }
    // Whether it still has what was read of it.
    Result<bool> holds(FileContent& content, const Mark& mark) {
        if (mark.offset == 0) return true;
        return TRY(has_head(content, mark)) && print_of(TRY(bytes_before(content, mark.offset))) == mark.tail;
    }

    void set_head(Mark& mark, std::string_view first) {
        first = first.substr(0, print_bytes);
        first = first.substr(0, std::min(first.find('\n'), first.size() - 1) + 1);
        mark.head_bytes = std::ssize(first);
        mark.head = print_of(first);
    }

    Status move_to(Mark& mark, FileContent& content, std::int64_t offset) {
        if (mark.head_bytes == 0) set_head(mark, TRY(content.bytes(0, std::min(offset, print_bytes))));
        mark.tail = print_of(TRY(bytes_before(content, offset)));
        mark.offset = offset;
        return {};
    }

    // Brings a known file up to date. False: the listed file has other content now.
    Result<bool> update(Known& file, const StoredFile& listed) {
        // The files that took its name meanwhile may have gone the same way, and nothing shows that they are this
        // log's.
        if (file.version.empty() && !file.is_rotated && folder_part(listed.path) != folder_part(file.path) &&
            std::ranges::none_of(earlier_names(listed.path), files.is_wanted))
            TRY(files.on_problem(
                file.path, "the file was moved to another folder while nobody followed it, and is now " + listed.path +
                               "; if the log was rotated again meanwhile, lines may be missing. Keep rotated files in "
                               "the log's folder"));
        if (listed.path != file.path)
            file.is_rotated = !files.is_wanted(listed.path) || log_of(listed.path) == log_of(file.path);
        else if (file.misses >= misses_until_gone)
            file.is_rotated = !files.is_wanted(listed.path);
        file.path = listed.path;
        file.born_ns = listed.born_ns;
        file.misses = 0;
        if (listed.version == file.version || !TRY(reopen(file))) return true;
        const bool is_packed = file.content->is_packed();
        if (is_packed) file.content.reset();  // what is unpacked of it is out of date
        if (is_packed ? listed.bytes < file.packed_bytes : !TRY(holds(*file.content, file))) {
            file.content.reset();
            file.inode = 0;
            return false;
        }
        file.is_packed = is_packed;
        note_size(file, listed);
        return true;
    }

    void note_size(Known& file, const StoredFile& facts) const {
        if (facts.version == file.version) return;
        file.version = facts.version;
        file.bytes = facts.bytes;
        file.changed_ms = now_ms;
        file.is_waiting = false;
    }

    // Returns the listed files that are not known.
    Result<std::vector<StoredFile>> find_known(const std::vector<StoredFile>& listing) {
        std::map<std::pair<std::uint64_t, std::int64_t>, const StoredFile*> unknown;  // a file can have several names
        for (const StoredFile& file : listing) {
            const auto [at, is_new] = unknown.try_emplace({file.inode, file.born_ns}, &file);
            if (!is_new && std::pair(!files.is_wanted(file.path), file.path) <
                               std::pair(!files.is_wanted(at->second->path), at->second->path))
                at->second = &file;
        }
        for (Known& file : known) {
            auto at = unknown.find({file.inode, file.born_ns});
            if (at == unknown.end()) at = unknown.lower_bound({file.inode, 0});
            if (at != unknown.end() && is_same_file(file, *at->second) && TRY(update(file, *at->second))) {
                unknown.erase(at);
            } else {
                file.misses = std::min(file.misses + 1, misses_until_gone + 1);
                if (file.content) note_size(file, TRY(file.content->facts()));
            }
            close_spare(file);
        }
        std::vector<StoredFile> fresh;
        for (const auto& [id, file] : unknown)
            if (std::ranges::any_of(earlier_names(file->path), files.is_wanted)) fresh.push_back(*file);
        // Oldest first. Within one tick of the clock, app.log.2 is older than app.log.1, and that than app.log.
        std::ranges::sort(fresh, [](const StoredFile& a, const StoredFile& b) {
            if (a.changed_ms != b.changed_ms) return a.changed_ms < b.changed_ms;
            return std::pair(a.path.size(), a.path) > std::pair(b.path.size(), b.path);
        });
        return fresh;
    }

    // Whether `content` is what became of a file that is gone. A copy can be shorter than what was read of its
    // original, if that was written to after the copy was made.
    Result<bool> succeeds(const Known& gone, const StoredFile& file, FileContent& content, std::int64_t size) {
        const bool was_copied = gone.inode == 0 && earlier_names(file.path).size() > 1;
        if (!awaits_successor(gone) || file.path == gone.path || !(was_copied || content.is_packed())) return false;
        if (size >= gone.offset) return gone.content ? begins_with(*gone.content, content, size) : holds(content, gone);
        return file.changed_ms <= gone.written_ms && TRY(has_head(content, gone));
    }

    Result<bool> begins_with(FileContent& original, FileContent& copy, std::int64_t size) {
        const std::int64_t first = std::min(size, print_bytes);
        return TRY(original.bytes(0, first)) == TRY(copy.bytes(0, first)) &&
               TRY(bytes_before(original, size)) == TRY(bytes_before(copy, size));
    }

    // Whether `content` is a copy of a file that is still there, so that a rotation may be under way.
    Result<bool> is_copy_of(Known& original, FileContent& content, std::int64_t size) {
        const bool may_be = content.is_packed() ? original.bytes == size : !original.is_rotated;
        if (!may_be || original.is_packed || !TRY(reopen(original))) return false;
        // If it was truncated during this look, the next one knows.
        return TRY(begins_with(*original.content, content, size)) || !TRY(holds(*original.content, original));
    }

    void bind(Known& to, const StoredFile& file, std::unique_ptr<FileContent> content) {
        to.inode = file.inode;
        to.born_ns = file.born_ns;
        to.path = file.path;
        to.misses = 0;
        to.is_packed = content->is_packed();
        to.content = std::move(content);
        to.version.clear();
        note_size(to, file);
        undecided.erase(file.path);
        close_spare(to);
    }

    // Null: it cannot be placed yet. `size` is unpacked, unless nothing of the file will be read.
    Result<std::unique_ptr<FileContent>> examine(const StoredFile& file, bool has_relatives,
                                                 const std::vector<StoredFile>& listing, std::int64_t& size) {
        Undecided& waiting = undecided[file.path];
        if (waiting.version != file.version) waiting = {file.version, now_ms, waiting.is_reported};
        std::unique_ptr<FileContent> content = TRY(open(file));
        if (!content) return content;
        if (content->is_packed() && !is_quiet(waiting.changed_ms) &&  // its original is about to be removed
            std::ranges::count(listing, file.path.substr(0, file.path.rfind('.')), &StoredFile::path) > 0)
            return std::unique_ptr<FileContent>();
        const Result<std::int64_t> measured =
            has_relatives || files.is_wanted(file.path) ? content->size() : file.bytes;
        if (!measured) {  // it may still be being compressed
            if (measured.error().code != Errc::corrupt) return measured.error();
            if (is_quiet(waiting.changed_ms)) TRY(report_once(file.path, measured.error().detail));
            return std::unique_ptr<FileContent>();
        }
        size = measured.value();
        if (size == 0 && has_relatives && earlier_names(file.path).size() > 1) content.reset();  // it may become a copy
        return content;
    }

    // Gives the position of a file that is gone to `file`, if that has all that was read. True: it has.
    Result<bool> place_whole_successor(const StoredFile& file, const std::vector<Known*>& relatives,
                                       const std::vector<StoredFile>& listing) {
        if (std::ranges::none_of(relatives, [](const Known* one) { return awaits_successor(*one); })) return false;
        std::int64_t size = 0;
        std::unique_ptr<FileContent> content = TRY(examine(file, true, listing, size));
        for (Known* gone : relatives) {
            if (!content || size < gone->offset || !TRY(succeeds(*gone, file, *content, size))) continue;
            gone->is_rotated = true;
            bind(*gone, file, std::move(content));
            return true;
        }
        return false;
    }

    // `relatives`: the files of the same log that were known before this look.
    Status place(const StoredFile& file, const std::vector<Known*>& relatives, const std::vector<StoredFile>& listing) {
        std::int64_t size = 0;
        std::unique_ptr<FileContent> content = TRY(examine(file, !relatives.empty(), listing, size));
        if (!content) return {};
        for (Known* gone : relatives) {
            if (!TRY(succeeds(*gone, file, *content, size))) continue;
            if (size < gone->offset) TRY(move_to(*gone, *content, size));
            gone->is_rotated = true;
            bind(*gone, file, std::move(content));
            return {};
        }
        const bool is_wanted = files.is_wanted(file.path);
        bool is_read = is_wanted || !relatives.empty();
        for (Known* original : relatives) {
            if (earlier_names(file.path).size() == 1 || original->misses > 0 || original->path == file.path) continue;
            if (!TRY(is_copy_of(*original, *content, size))) continue;
            if (!is_quiet(undecided[file.path].changed_ms)) return {};
            // If all lines are equal, a file that was truncated and has grown again looks like one that was not.
            is_read = is_wanted || (!content->is_packed() && repeats_one_line(TRY(content->bytes(0, piece_bytes))));
            if (is_read && !is_wanted)
                TRY(files.on_problem(file.path, "all lines are equal, so it may be a mere copy of " + original->path +
                                                    "; it is read as a rotated file"));
        }
        Known& added = known.emplace_back();
        added.is_rotated = !is_wanted;
        added.is_table = std::ranges::any_of(earlier_names(file.path), files.is_table);
        added.is_ignored = !is_read;
        if (!is_read && content->is_packed()) added.packed_bytes = file.bytes;
        if (!is_read && !content->is_packed()) TRY(move_to(added, *content, size));
        bind(added, file, std::move(content));
        return {};
    }

    Status report_if_lost(Known& file) {
        if (file.misses != misses_until_gone) return {};
        const bool is_unseen =
            file.version.empty() && (file.was_behind || (!file.is_rotated && file.packed_bytes == 0));
        file.is_rotated = true;
        file.is_waiting = false;
        if (file.content || !(is_unseen || file.has_unread())) return {};
        const std::string what = file.inode == 0 ? "the file was truncated" : "the file was removed";
        const std::string causes =
            is_unseen
                ? ". It may have been moved to another folder, or compressed with something other than gzip or zstd"
                : "";
        return files.on_problem(
            file.path, concat(what, is_unseen ? " while nobody followed it; any lines" : "; its lines", " after line ",
                              file.lines, " were not read", causes));
    }

    Status look(const std::vector<StoredFile>& listing) {
        const std::vector<StoredFile> fresh = TRY(find_known(listing));
        std::map<std::string, std::vector<Known*>> logs;
        for (Known& file : known)
            if (!fresh.empty()) logs[log_of(file.path)].push_back(&file);
        // A file of which little was read fits any successor, so it chooses last.
        for (auto& [name, relatives] : logs)
            std::ranges::stable_sort(relatives, std::greater(), &Known::offset);
        std::vector<StoredFile> others;  // a short copy is weaker evidence, so it comes second
        for (const StoredFile& file : fresh)
            if (!TRY(place_whole_successor(file, logs[log_of(file.path)], listing))) others.push_back(file);
        for (const StoredFile& file : others) {
            TRY(place(file, logs[log_of(file.path)], listing));
            if (known.size() > 2 * files_max) break;
        }
        std::erase_if(undecided, [&listing](const auto& item) {
            return std::ranges::find(listing, item.first, &StoredFile::path) == listing.end();
        });
        for (Known& file : known) {
            TRY(report_if_lost(file));
            if (file.misses == misses_until_gone) file.changed_ms = now_ms;
        }
        // A disk that is not mounted also looks as if its files were gone.
        const bool is_full = known.size() > files_max;
        known.remove_if([&](const Known& file) {
            if (file.misses <= misses_until_gone || file.content || listing.empty()) return false;
            return file.inode == 0 || is_full || now_ms - file.changed_ms >= forget_after_ms;
        });
        std::size_t path_bytes = 0;
        for (const Known& file : known)
            path_bytes += percent_encoded(file.path, "/").size();
        if (known.size() <= files_max && path_bytes <= path_bytes_max) return {};
        return Error{Errc::unsupported,
                     "there are too many files to follow: at most 2,000, rotated ones included, with 512 KiB of paths. "
                     "Move or delete old files"};
    }

    // The offset behind a line that is too long. 0: its end is not there yet.
    Result<std::int64_t> end_of_long_line(FileContent& content, std::int64_t from) {
        for (std::string part; !(part = TRY(content.bytes(from, piece_bytes))).empty(); from += std::ssize(part))
            if (const std::size_t end = part.find('\n'); end != std::string::npos)
                return from + static_cast<std::int64_t>(end) + 1;
        return 0;
    }

    bool has_paused(const Known& file) const { return now_ms - file.changed_ms >= event_ends_after_ms; }

    // The file has a whole line. Sets `file.is_waiting` if more lines may still belong to it.
    Result<std::string> next_events(Known& file, std::int64_t events_max) {
        std::string text;
        for (const std::int64_t wanted : {piece_bytes, static_cast<std::int64_t>(line_bytes_max)}) {
            text = TRY(file.content->bytes(file.offset, wanted));
            if (const std::size_t end = files.finished_events_bytes(text, events_max); end > 0)
                return text.substr(0, end);
            if (std::ssize(text) < wanted) break;
        }
        const bool has_grown = file.offset + std::ssize(text) > file.bytes;
        file.holds_event = !file.is_packed && text.size() < line_bytes_max && (has_grown || !has_paused(file));
        file.is_waiting = file.holds_event;
        return file.holds_event ? std::string() : text.substr(0, text.rfind('\n') + 1);
    }

    // The next whole lines, and what a complete file has behind its last one. Sets `file.is_waiting` if there are none.
    Result<std::string> next_lines(Known& file, bool is_table, std::int64_t lines_max) {
        FileContent& content = *file.content;
        std::string text = TRY(content.bytes(file.offset, piece_bytes));
        // A program that does not append writes behind a hole after its file was truncated.
        if (text.starts_with('\0')) return text.substr(0, text.find_first_not_of('\0'));
        std::size_t end = whole_lines_bytes(text, is_table, lines_max);
        if (end == 0 && std::ssize(text) == piece_bytes) {
            text = TRY(content.bytes(file.offset, line_bytes_max));
            end = whole_lines_bytes(text, is_table, 1);
        }
        file.holds_event = false;
        if (end > 0 && files.finished_events_bytes != nullptr) return next_events(file, lines_max);
        if (end > 0) return text.substr(0, end);
        if (text.size() == line_bytes_max) {
            const std::int64_t behind = TRY(end_of_long_line(content, file.offset));
            file.is_waiting = behind == 0;
            if (file.is_waiting) return std::string();
            TRY(files.on_problem(
                file.path,
                concat("line ", ++file.lines, " is longer than 8 MiB, or has a quote that is never closed; left out")));
            TRY(move_to(file, content, behind));
            return std::string();
        }
        if (file.is_packed && text.empty()) file.packed_bytes = file.bytes;
        const bool is_complete = file.is_packed || (file.is_rotated && is_quiet(file.changed_ms));
        file.is_waiting = text.empty() || !is_complete;
        return file.is_waiting ? std::string() : text;
    }

    Status read(Known& file, std::int64_t lines_max, const std::function<Status(const Appended&)>& take) {
        FileContent& content = *file.content;
        Appended piece{file.path, {}, file.lines, file.is_table, {}};
        const std::int64_t head_bytes = std::min(file.offset, piece.is_table ? table_head_bytes : utf8_mark_bytes);
        if (std::ssize(file.table_head) < head_bytes) file.table_head = TRY(content.bytes(0, head_bytes));
        if (piece.is_table)
            piece.table_head = file.table_head.substr(0, whole_lines_bytes(file.table_head, true, table_head_bytes));
        else if (file.table_head == utf8_mark)  // of other files, only the byte order mark matters for later lines
            piece.table_head = utf8_mark;
        std::string before = TRY(bytes_before(content, file.offset));
        piece.text = TRY(next_lines(file, piece.is_table, lines_max));
        if (piece.text.empty()) return {};
        const std::int64_t written_ms = TRY(content.facts()).changed_ms;
        if (!file.is_packed && !TRY(holds(content, file))) {  // truncated since the last look
            file.has_turn = false;
            file.is_waiting = true;
            file.version = "?";
            return {};
        }
        if (piece.text[0] != '\0') TRY(take(piece));
        if (file.head_bytes == 0) set_head(file, piece.text);
        file.written_ms = written_ms;
        file.offset += std::ssize(piece.text);
        file.lines += std::ranges::count(piece.text, '\n');
        before += piece.text;
        file.tail = print_of(
            std::string_view(before).substr(before.size() - std::min<std::size_t>(before.size(), print_bytes)));
        return {};
    }

    bool is_due(const Known& file) const {
        if (file.is_broken || !file.has_unread() || (file.misses > 0 && !file.content)) return false;
        if (file.holds_event && has_paused(file)) return true;
        return !file.is_waiting || (file.is_rotated && is_quiet(file.changed_ms) && file.version != "?" &&
                                    file.bytes - file.offset < static_cast<std::int64_t>(line_bytes_max));
    }
};

Follower::Follower(std::unique_ptr<State> state) : state_(std::move(state)) {}
Follower::Follower(Follower&&) noexcept = default;
Follower::~Follower() = default;

Result<Follower> Follower::open(FollowedFiles files, std::string_view position) {
    Error unreadable{Errc::corrupt, "the stored position is damaged, or was written by a newer version"};
    auto state = std::make_unique<State>();
    state->files = std::move(files);
    std::istringstream lines{std::string(position)};
    std::string line;
    if (std::getline(lines, line) && line != position_version) return unreadable;
    while (std::getline(lines, line)) {
        Known& file = state->known.emplace_back();
        std::istringstream words(line);
        words >> file.inode >> file.born_ns >> file.offset >> file.lines >> file.head_bytes >> file.head >> file.tail >>
            file.packed_bytes >> file.written_ms >> file.is_rotated >> file.is_table >> file.is_ignored >>
            file.was_behind >> file.misses >> file.path;
        if (!words || file.offset < 0 || file.head_bytes < 0 || file.head_bytes > print_bytes) return unreadable;
        file.path = percent_decoded(file.path);
        file.is_packed = file.packed_bytes > 0;
        file.bytes = file.packed_bytes;
    }
    return Follower(std::move(state));
}

std::string Follower::position() const {
    std::ostringstream text;
    text << position_version << '\n';
    for (const Known& file : state_->known)
        text << file.inode << ' ' << file.born_ns << ' ' << file.offset << ' ' << file.lines << ' ' << file.head_bytes
             << ' ' << file.head << ' ' << file.tail << ' ' << file.packed_bytes << ' ' << file.written_ms << ' '
             << file.is_rotated << ' ' << file.is_table << ' ' << file.is_ignored << ' '
             << (file.version.empty() ? file.was_behind : file.has_unread()) << ' ' << file.misses << ' '
             << percent_encoded(file.path, "/") << '\n';
    return text.str();
}

Status Follower::look(const std::vector<StoredFile>& listing, std::int64_t now_ms) {
    state_->now_ms = now_ms;
    TRY(state_->look(listing));
    if (std::ranges::any_of(state_->known, &Known::has_turn)) return {};
    for (Known& file : state_->known) {
        file.has_turn = state_->is_due(file);
        file.turn_until = file.bytes;
    }
    return {};
}

Result<bool> Follower::read(std::int64_t lines_max, const std::function<Status(const Appended&)>& take) {
    const auto file = std::ranges::find_if(state_->known, &Known::has_turn);
    if (file == state_->known.end()) return false;
    if (!state_->is_due(*file) || !TRY(state_->reopen(*file))) {
        file->has_turn = false;
        return true;
    }
    const Status done = state_->read(*file, lines_max, take);
    if (!done && done.error().code != Errc::corrupt) return done.error();
    file->is_broken = !done;
    if (file->is_broken || file->is_waiting || (!file->is_packed && file->offset >= file->turn_until)) {
        file->has_turn = false;
        file->table_head = std::string();
        state_->close_spare(*file);
    }
    if (!done)
        TRY(state_->files.on_problem(
            file->path, concat("cannot be read from line ", file->lines + 1, " on: ", done.error().detail)));
    return true;
}

std::int64_t Follower::files_behind() const {
    return std::ranges::count_if(state_->known, [](const Known& file) {
        return file.has_unread() && !file.is_waiting && !file.is_broken && (file.misses == 0 || file.content);
    });
}

}  // namespace weir::connect
