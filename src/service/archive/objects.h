// The objects of an archive: their paths and their bytes. A history is one shard's log, with copies to begin from.
//
//   HISTORY/log/HOUR/FIRST-LAST   LogHead | entries, as in log.rest (shard/copy.h)
//   HISTORY/bases/INDEX           Base; it is written after its pieces
//   HISTORY/pieces/BASE/SHA256    up to 4 MiB of a file. BASE is the base that uploaded it; later ones may list it too
//   HISTORY/marks/INDEX           the Marks of the entry after INDEX, except those of the kind `rows`
//   HISTORY/rows/FIRST-LAST       those, for a whole log object, because there can be very many
//   HISTORY/follows/ANCESTOR      see lineage.h
//
//   each object: "weirarch" | version u8 | size u32 | a zstd frame | crc32c u32 of its path and of all before
//
// The fields of a struct follow each other as base/message.h writes them. All functions are pure.
#pragma once

#include "base/ids.h"
#include "base/limits.h"
#include "base/result.h"
#include "consensus/group.h"
#include "log/entry.h"
#include "log/history.h"
#include "shard/copy.h"

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::archive {

constexpr std::size_t log_object_bytes_max = 16 * limits::mib;  // of its entries, unless it has only one

// Returns the object that stores `content` at `path`.
std::string seal(std::string_view path, std::string_view content);
// Returns the content of an object. Errors: corrupt, unsupported (a later version wrote it).
Result<std::string> unseal(std::string_view path, std::string_view object);
// Returns the error for an object that cannot be what its path says.
Error damaged(std::string_view path);

// What a leader needs to go on after an object of the log.
struct LogHead {
    ShardId shard;
    LogIndex first, last;
    // The leaders have skipped the entries between these two. A hole anywhere else is a missing object.
    LogIndex gap_after, gap_before;
    LogIndex base;              // the newest complete one at that time; 0: there was none
    std::uint64_t bytes = 0;    // of all entries of the history up to `last`
    std::int64_t time_ms = 0;   // the last append time
    log::History history = {};  // tells this log from another one with the same indexes

    std::string encode() const;
    static Result<LogHead> decode(std::string_view encoded);  // errors: corrupt
};

struct LogEntry {
    LogIndex index;
    Term term;
    bool is_command = false;
    std::string_view payload;  // of a command
    std::string_view stored;   // all of its bytes in log.rest
};

struct LogObject {
    LogHead head;
    std::string entries;

    std::string encode() const;
    static Result<LogObject> decode(std::string bytes);  // errors: corrupt
    // Calls `take` for each entry. Errors: corrupt (they are not those that the head names), and those of `take`.
    Status for_each(const std::function<Status(const LogEntry&)>& take) const;
};

struct Piece {
    LogIndex base;
    std::string sha256;  // in hex
};

// What decides when the next base is due.
struct BaseHead {
    LogIndex index;  // 0: there is no base
    std::int64_t time_ms = 0;
    std::uint64_t bytes = 0;
    std::uint64_t log_bytes = 0;  // LogHead::bytes when it was begun
    std::string made_by = {};     // the program's version, and whatever else needs a new base when it changes
    log::History history = {};
};

struct Base {
    BaseHead head;
    shard::CopyManifest manifest;
    std::vector<std::vector<Piece>> pieces = {};  // for each file of the manifest; empty before they are uploaded

    std::string encode() const;
    static Result<Base> decode(std::string_view bytes);  // errors: corrupt, unsupported
    // Returns whether each file has as many pieces as its size needs.
    bool lists_all_pieces() const;
};

struct Mark {
    enum class Kind : std::uint8_t { drop, deletion, key, retention, column, trim, rows, update, disk };
    Kind kind = Kind::drop;
    LogIndex index;  // the last entry before it
    std::int64_t time_ms = 0;
    std::string what;                               // the statement without its values, or the key's name
    ObjectId object = {};                           // null before format 7
    std::int64_t changes_from = 0, changes_to = 0;  // log::Mark::changes

    const char* kind_name() const;
    bool operator==(const Mark&) const = default;
};
// Returns the marks of the entry at `index`. Those of the kinds `rows` and `update` are appended to `of_rows`
// instead, if it is set. In the log, an update is a mark of `rows` whose statement begins with UPDATE.
std::vector<Mark> marks_in(const log::Entry& entry, LogIndex index, std::vector<Mark>* of_rows = nullptr);
std::string encode_marks(const std::vector<Mark>& marks);
Result<std::vector<Mark>> decode_marks(std::string_view bytes);  // errors: corrupt

// How a history ends.
struct End {
    LogHead log = {};    // of the last object; `last` 0: there is none
    BaseHead base = {};  // the newest
    // The time of the second base. Once that is older than `keep`, the first one is spare.
    std::int64_t second_base_ms = INT64_MAX;

    // Returns whether it has only entries of the log that has this history and this commit index.
    bool belongs_to(const log::History& history, LogIndex committed) const;
    std::string encode() const;
    static Result<End> decode(std::string_view bytes);  // errors: corrupt
};

std::string hour_of(std::int64_t time_ms);  // "2026-03-01T14"
std::string log_path(const std::string& history, const LogHead& head);
std::string base_path(const std::string& history, LogIndex index);
std::string piece_path(const std::string& history, const Piece& piece);
std::string marks_path(const std::string& history, LogIndex index);
std::string row_marks_path(const std::string& history, const LogHead& head);

}  // namespace weir::archive
