// Where a command speaks: data on `out`, words for people on `err`. Files, so that tests can read both.
#pragma once

#include "base/clock.h"
#include "base/result.h"
#include "base/text.h"
#include "cli/exit_code.h"

#include <cstdint>
#include <cstdio>
#include <string_view>

namespace weir::cli {

struct Console {
    std::FILE* out = stdout;  // borrowed
    std::FILE* err = stderr;  // borrowed
    bool out_is_terminal = false;
    bool err_is_terminal = false;
    int width = 80;           // columns of a terminal that does not say it
    Clock* clock = nullptr;   // borrowed; never null in a command
    bool wants_json = false;  // -o json: why a command failed is a document on `out`, too
    // errno of the first write to `out` that failed; EPIPE: its reader has gone, which is no fault.
    mutable int write_error = 0;

    // Whole text or nothing more: false once the reader has gone (closed pipe), which ends a command quietly.
    bool write(std::string_view data) const;
    bool flush() const;
    // Columns of the terminal as it is now: a session outlives a change of its window.
    int columns() const;
    // What a line may take; 0: as much as it wants, in pipes and files.
    int line_width_max() const { return out_is_terminal ? columns() : 0; }
    void say(std::string_view line) const;  // one line to err
    void say(const auto& first, const auto& second, const auto&... more) const { say(concat(first, second, more...)); }
    // "error: ..." and, where `next` is not empty, "  try: ...".
    void error(std::string_view text, std::string_view next = {}) const;
    Exit fail(Exit exit, std::string_view text, std::string_view next = {}) const;  // error(), and returns `exit`
    // An error a line, made printable(); `next` stands behind the last.
    void errors(std::string_view lines, std::string_view next = {}) const;
};

// Write and flush, and return Exit::ok. The second adds a line feed unless `text` ends in one.
Exit print_text(const Console& console, std::string_view text);
Exit print_lines(const Console& console, std::string_view text);

// For text that somebody else saved: on a terminal it must not move the cursor; a pipe gets it as it is.
Exit print_foreign_lines(const Console& console, std::string_view text);

// printable(), except that a message may go on in indented lines, as it does for the statements that it advises.
std::string printable_message(std::string_view text);

// Whether `stop_fd` is readable, or becomes so within that time: somebody wants the end. Of -1 it never is.
bool is_stopped(int stop_fd, std::int64_t within_ms = 0);

}  // namespace weir::cli
