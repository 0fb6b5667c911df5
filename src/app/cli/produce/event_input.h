// Events of files or of stdin, gzip, zstd or neither, one file behind the other, cut into the bodies of requests.
// Memory stays bounded: one read ahead, one batch and one event.
//
// Owner: one thread.
#pragma once

#include "base/result.h"
#include "cli/produce/event_format.h"
#include "cli/produce/event_lines.h"

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::cli {

class EventInput {
  public:
    // "-" is stdin; at least one. Each is opened once before, so that a name that is wrong is told at the start.
    // Errors: not_found, invalid_argument (a folder; stdin twice), io (says which file).
    static Result<EventInput> open(const std::vector<std::string>& paths, const InputOptions& options = {});
    // Takes `fd` over.
    static EventInput of_descriptor(int fd, std::string name, const InputOptions& options = {});
    EventInput(EventInput&&) noexcept;
    EventInput& operator=(EventInput&&) = delete;
    ~EventInput();

    int fd() const;
    // What was read already gives more without touching the descriptor.
    bool has_buffered() const;
    bool is_at_end() const;            // every byte was read
    std::int64_t bytes_read() const;   // of the files, compressed where they are; without what waits to be unpacked
    std::int64_t bytes_made() const;   // of the events that came of them, taken or not
    std::int64_t bytes_total() const;  // -1: one is not a regular file

    // The first bytes of the first file, unpacked. They are still to be read.
    struct Beginning {
        std::string_view text;  // until the next call
        bool is_whole = false;
        std::string types;  // BinaryRows::types()
    };
    // Before anything is read: waits for so many bytes, or until a pipe has given some and is quiet for a second.
    // Errors: io, corrupt.
    Result<Beginning> peek(std::size_t bytes);
    // Before anything is read: replaces the options, except for the format and the sheet.
    void change_options(const InputOptions& options);

    // One read(2) at most; blocks where the descriptor does. Errors: io, corrupt (gzip or zstd that is broken or cut
    // off; what FormatReader cannot read), and those of open. After an error nothing more is read, and a last line
    // without LF is not given: it may be half of one.
    Status read_some();
    // Instead of read_some(), of one file: its next bytes, unpacked; "" at its end. Errors: io, corrupt.
    Result<std::string> read_unpacked();
    // The next events: up to `events_max` and, unless one alone is longer, `bytes_max`. nullopt: not enough is there
    // yet; with `take_less` whatever there is. A batch is of one file. Errors: as read_some.
    Result<std::optional<LineBatch>> take(std::int64_t events_max, std::size_t bytes_max, bool take_less);
    // By reason: too_large (longer than a request may be), bad_csv, bad_line, no_array.
    std::map<std::string, LeftOut> left_out() const;
    // What people should know of how the files are read, since it was asked before: a line each.
    std::vector<std::string> take_notes();

  private:
    struct State;
    explicit EventInput(std::unique_ptr<State> state);
    std::unique_ptr<State> state_;
};

}  // namespace weir::cli
