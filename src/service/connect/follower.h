// Reads the lines that are appended to files, through renames and rotation. Sources with FOLLOW and
// `weir produce --follow` both use it, and each stores position() together with the lines.
//
// A file is known by its inode and time of birth, as long as its first line and the bytes before its position stay the
// same. Equal content alone never makes two files one. A position moves to another file only if the known one was
// truncated or removed, and the other has a rotated name of it (app.log.1, app.log-20260131.gz) and the same content.
//
//   renamed                   it is read on under its new name; its successor is a new file
//   copied and truncated      the copy gets the position; the original begins again
//   compressed and removed    the compressed file gets the position
//   rotated twice, unseen     a new file with a rotated name is read, unless it was there before the first look
//
// Calls block. Owner: one thread.
#pragma once

#include "adapters/file_store.h"
#include "base/result.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace weir::connect {

// The content of a gzip or zstd file, a part with each call; "" at its end. Errors: corrupt, io.
using Unpacked = std::function<Result<std::string>()>;
// Takes the descriptor over, and reads from where it stands.
using Unpack = Unpacked (*)(int descriptor, const std::string& name);

// Whole lines of one file; of a table, whole rows.
struct Appended {
    std::string path;
    std::string text;
    std::int64_t lines_before = 0;  // in the file
    bool is_table = false;
    std::string table_head;  // a table's first rows before `text`, with its header; else only a byte order mark
};

// What a reader of formats makes of them.
struct AppendedEvents {
    std::string events;               // NDJSON
    std::vector<std::int64_t> lines;  // of the file, one for each event
    std::int64_t left_out = 0;
    std::string why_left_out;
    std::vector<std::string> notes;  // what may not have been read as it was meant
};

struct FollowedFiles {
    std::function<bool(const std::string& path)> is_wanted;
    std::function<bool(const std::string& path)> is_table;  // quotes may hold line ends
    // A descriptor that the caller closes. Errors: not_found, forbidden (this file only), io.
    std::function<Result<int>(const std::string& path)> open;
    Unpack unpack = nullptr;
    // Something was not read, or may not have been.
    std::function<Status(const std::string& path, const std::string& why)> on_problem;
    // Set if an event can have several lines. Returns the length of the events at the beginning of `lines` to which no
    // later line can belong, at most `events_max`. The rest waits until its file has not grown for a second.
    std::size_t (*finished_events_bytes)(std::string_view lines, std::int64_t events_max) = nullptr;
};

class Follower {
  public:
    static constexpr std::size_t files_max = 2'000;
    static constexpr std::size_t line_bytes_max = std::size_t{8} << 20;  // a longer one is reported and left out
    // A rotated file that has not grown for so long is complete, and a copy is no part of a rotation.
    static constexpr std::int64_t quiet_ms = 10'000;

    // `position` "": nothing was read yet. Errors: corrupt.
    static Result<Follower> open(FollowedFiles files, std::string_view position);
    Follower(Follower&&) noexcept;
    ~Follower();

    // `listing`: all files of the folders, also those that are not wanted. `now_ms` is monotonic.
    // Errors: unsupported (too many files), io, those of on_problem.
    Status look(const std::vector<adapters::StoredFile>& listing, std::int64_t now_ms);
    // Gives the next lines to `take`, older files first. The position is behind them if `take` succeeds. If it fails
    // with corrupt, that is reported and the file is left alone. False: nothing is left of what the last look saw.
    // Errors: io, the others of `take`, those of on_problem.
    Result<bool> read(std::int64_t lines_max, const std::function<Status(const Appended&)>& take);

    std::string position() const;       // ASCII
    std::int64_t files_behind() const;  // without those that are damaged, or have only the beginning of a line

  private:
    struct State;
    explicit Follower(std::unique_ptr<State> state);
    std::unique_ptr<State> state_;
};

}  // namespace weir::connect
