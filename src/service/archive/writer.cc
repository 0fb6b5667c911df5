#include "archive/writer.h"

#include "archive/lineage.h"

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <system_error>

namespace weir::archive {
namespace {

constexpr std::int64_t hour_ms = 3'600'000;
constexpr std::int64_t piece_turn_ms = 60'000;
constexpr std::size_t pieces_per_turn = 2;

std::string day_of(std::int64_t time_ms) {
    const std::string hour = hour_of(time_ms);
    return hour.substr(0, hour.find('T'));
}

// Looks for the pieces whose turn it is at `now_ms`, with one request each. A piece that cannot be listed counts as
// missing, because an error would also stop the upload of the log.
bool has_sampled_pieces(adapters::FileStore& store, const std::string& history, const Base& base, std::int64_t now_ms) {
    std::vector<const Piece*> pieces;
    for (const std::vector<Piece>& file : base.pieces)
        for (const Piece& piece : file)
            pieces.push_back(&piece);
    const std::size_t first = static_cast<std::size_t>(now_ms / piece_turn_ms) * pieces_per_turn;
    for (std::size_t i = 0; i < std::min(pieces_per_turn, pieces.size()); i++) {
        const std::string path = piece_path(history, *pieces[(first + i) % pieces.size()]);
        const Result<std::vector<Listing>> found = list_histories(store, path);
        if (!found || found.value().empty()) return false;
    }
    return true;
}

}  // namespace

Status Writer::put(const std::string& path, std::string_view content) {
    std::string object = seal(path, content);
    const std::size_t bytes = object.size();
    TRY(store_.put(path, std::move(object)));
    uploaded_bytes_ += bytes;
    return {};
}

// Some stores, and file systems without hard links, cannot do this. There check_is_next() has to be enough.
Status Writer::put_new(const std::string& path, std::string_view content) {
    if (!can_put_if_absent_) return put(path, content);
    std::string object = seal(path, content);
    const std::size_t bytes = object.size();
    Status done = store_.put(path, std::move(object), adapters::FileStore::Put::if_absent);
    if (done) uploaded_bytes_ += bytes;
    can_put_if_absent_ = done || (done.error().code != Errc::unsupported && done.error().os_errno != EPERM &&
                                  done.error().os_errno != EOPNOTSUPP);
    return can_put_if_absent_ ? done : put(path, content);
}

// Two writers go on from the same end, but their objects may have other last entries, and so other names.
Status Writer::check_is_next(const LogHead& head) {
    std::set<std::string> prefixes;
    LogHead rival = head;
    for (const std::int64_t time_ms : {head.time_ms, last_log_.last.value == 0 ? head.time_ms : last_log_.time_ms}) {
        rival.time_ms = time_ms;
        const std::string path = log_path(history_, rival);
        prefixes.insert(path.substr(0, path.rfind('-') + 1));
    }
    for (const std::string& prefix : prefixes)
        if (!TRY(list_histories(store_, prefix)).empty())
            return make_error(Errc::already_exists, "another writer has uploaded ", prefix, '*');
    return {};
}

// Append times never go back, so the latest hour that has objects has the end.
Status Writer::find_log_end(std::int64_t now_ms) {
    std::vector<std::string> spans{hour_of(now_ms + hour_ms), hour_of(now_ms), hour_of(now_ms - hour_ms)};
    if (last_log_.last.value != 0) spans.push_back(hour_of(last_log_.time_ms));
    spans.insert(spans.end(), {day_of(now_ms), day_of(now_ms - 24 * hour_ms), ""});
    for (const std::string& span : spans) {
        const Listing listing = TRY(list_history(store_, history_, "log/" + span));
        if (listing.log.empty()) continue;
        const LogName& last = *std::ranges::max_element(listing.log, {}, &LogName::last);
        if (last.path != log_path(history_, last_log_))
            last_log_ = TRY(log_object_of(last, TRY(read_object(store_, last.path)))).head;
        return {};
    }
    last_log_ = {};
    return {};
}

Result<BaseHead> Writer::base_head(LogIndex index) {
    if (const auto known = base_heads_.find(index); known != base_heads_.end()) return known->second;
    return base_heads_[index] = TRY(read_base(store_, history_, index)).head;
}

Result<End> Writer::find_end(std::int64_t now_ms) {
    TRY(find_log_end(now_ms));
    End end{last_log_};
    const std::vector<LogIndex> bases = TRY(list_history(store_, history_, "bases/")).bases;
    std::erase_if(base_heads_, [&bases](const auto& known) { return !std::ranges::binary_search(bases, known.first); });
    if (bases.empty()) return end;
    const Base newest = TRY(read_base(store_, history_, bases.back()));  // it may have been written again
    base_heads_[bases.back()] = newest.head;
    if (has_sampled_pieces(store_, history_, newest, now_ms)) end.base = newest.head;
    if (bases.size() > 1) end.second_base_ms = TRY(base_head(bases[1])).time_ms;
    return end;
}

Status Writer::put_lineage(const std::string& parent, std::int64_t now_ms) {
    return archive::put_lineage(store_, history_, parent, now_ms);
}

Status Writer::put_log(const LogObject& object) {
    TRY(check_is_next(object.head));
    std::vector<Mark> of_rows;
    TRY(object.for_each([&](const LogEntry& entry) -> Status {
        if (!entry.is_command) return {};
        const std::vector<Mark> marks = marks_in(TRY(log::decode_entry(entry.payload)), entry.index, &of_rows);
        return marks.empty() ? Status() : put(marks_path(history_, marks.front().index), encode_marks(marks));
    }));
    if (!of_rows.empty()) TRY(put(row_marks_path(history_, object.head), encode_marks(of_rows)));
    TRY(put_new(log_path(history_, object.head), object.encode()));
    last_log_ = object.head;
    return {};
}

Result<std::set<std::string>> Writer::present_pieces() {
    std::set<std::string> paths;
    const Listing listing = TRY(list_history(store_, history_, "pieces/"));
    for (const Piece& piece : listing.pieces)
        paths.insert(piece_path(history_, piece));
    return paths;
}

// Other pieces than those of the newest base and of later attempts may be deleted at any time.
Result<std::vector<std::uint32_t>> Writer::begin_base(Base base) {
    const std::vector<LogIndex> bases = TRY(list_history(store_, history_, "bases/")).bases;
    const Base newest = bases.empty() ? Base() : TRY(read_base(store_, history_, bases.back()));
    const Listing listing = TRY(list_history(store_, history_, "pieces/"));
    std::set<std::string> present;
    reusable_.clear();
    for (const Piece& piece : listing.pieces) {
        present.insert(piece_path(history_, piece));
        if (piece.base > newest.head.index) reusable_.emplace(piece.sha256, piece.base);
    }
    std::map<std::string_view, std::size_t> whole_files;
    for (std::size_t file = 0; file < newest.pieces.size(); file++) {
        bool is_whole = true;
        for (const Piece& piece : newest.pieces[file]) {
            if (present.contains(piece_path(history_, piece)))
                reusable_.emplace(piece.sha256, piece.base);
            else
                is_whole = false;
        }
        if (is_whole) whole_files.emplace(newest.manifest.files[file].path, file);
    }

    base_ = std::move(base);
    base_.pieces.assign(base_.manifest.files.size(), {});
    checksums_.assign(base_.manifest.files.size(), 0);
    std::vector<std::uint32_t> needed;
    for (std::uint32_t number = 0; number < base_.manifest.files.size(); number++) {
        const shard::CopyManifest::File& file = base_.manifest.files[number];
        const auto same = whole_files.find(file.path);
        if (same != whole_files.end() && newest.manifest.files[same->second].bytes == file.bytes &&
            newest.manifest.files[same->second].checksum == file.checksum) {
            base_.pieces[number] = newest.pieces[same->second];
            checksums_[number] = file.checksum;
        } else {
            needed.push_back(number);
        }
    }
    return needed;
}

Status Writer::put_piece(std::uint32_t file, std::string_view bytes) {
    if (file >= base_.pieces.size()) return Error{Errc::invalid_argument, "the base has no such file"};
    Piece piece{base_.head.index, os::hex_of(sha256_.of(bytes))};
    if (const auto known = reusable_.find(piece.sha256); known != reusable_.end()) {
        piece.base = known->second;
    } else {
        TRY(put(piece_path(history_, piece), bytes));
        reusable_.emplace(piece.sha256, piece.base);
    }
    checksums_[file] = shard::add_to_checksum(checksums_[file], bytes);
    base_.pieces[file].push_back(std::move(piece));
    return {};
}

Status Writer::end_base() {
    if (!base_.lists_all_pieces() ||
        !std::ranges::equal(checksums_, base_.manifest.files, {}, {}, &shard::CopyManifest::File::checksum))
        return Error{Errc::corrupt, "a file of the base does not match its checksum: run `weir node scrub`"};
    const std::set<std::string> present = TRY(present_pieces());
    for (const std::vector<Piece>& file : base_.pieces) {
        for (const Piece& piece : file)
            if (const std::string path = piece_path(history_, piece); !present.contains(path))
                return make_error(Errc::conflict, path, " was deleted while the base was uploaded");
    }
    return put(base_path(history_, base_.head.index), base_.encode());
}

Status Writer::remove(const std::vector<std::string>& paths) {
    constexpr std::string_view local = "file://";
    std::set<std::string> folders;
    for (const std::string& path : paths) {
        TRY(store_.remove(path));
        if (std::ranges::count(path, '/') > 2) folders.insert(store_.uri(path.substr(0, path.rfind('/'))));
    }
    // A folder connection would keep a folder for each hour. Only empty ones can be removed.
    std::error_code ignored;
    for (const std::string& folder : folders)
        if (folder.starts_with(local)) std::filesystem::remove(folder.substr(local.size()), ignored);
    return {};
}

Status Writer::expire(std::int64_t before_ms) {
    const Listing listing = TRY(list_history(store_, history_, ""));
    if (listing.bases.empty()) return {};
    LogIndex oldest_needed;  // the newest base that is older than `before_ms`; 0: there is none
    std::set<std::string> listed;
    for (auto index = listing.bases.rbegin(); index != listing.bases.rend() && oldest_needed.value == 0; ++index) {
        const Base base = TRY(read_base(store_, history_, *index));
        for (const std::vector<Piece>& file : base.pieces)
            for (const Piece& piece : file)
                listed.insert(piece_path(history_, piece));
        if (base.head.time_ms < before_ms) oldest_needed = *index;
    }
    std::vector<std::string> spare;
    for (const LogIndex index : listing.bases)
        if (index < oldest_needed) spare.push_back(base_path(history_, index));
    for (const LogName& name : listing.log)
        if (name.last <= oldest_needed) spare.push_back(name.path);
    for (const LogName& name : listing.row_marks)
        if (name.last <= oldest_needed) spare.push_back(name.path);
    for (const LogIndex index : listing.marks)
        if (index < oldest_needed) spare.push_back(marks_path(history_, index));
    for (const Piece& piece : listing.pieces)
        if (std::string path = piece_path(history_, piece);
            piece.base <= listing.bases.back() && !listed.contains(path))
            spare.push_back(std::move(path));
    return remove(spare);
}

}  // namespace weir::archive
