// Which lines of a log belong to the one before them, for `weir produce --multiline`. Pure; owner: one thread.
//
// An event continues with indented and blank lines, and with those that Java, .NET, Node, Python, Go, PHP, Ruby and
// Rust print in a stack trace. If it began with a time of day and has reached an exception, it continues up to the next
// line with a time, because the exception's message may have several lines.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace weir::cli {

class LineJoiner {
  public:
    // An event ends with the line that takes it beyond this size.
    static constexpr std::size_t event_bytes_max = std::size_t{256} << 10;

    // Takes the next line, without its line end. Returns false if it begins a new event.
    bool continues(std::string_view line);

  private:
    bool belongs(std::string_view line) const;

    std::size_t bytes_ = 0;  // of the event; 0: there is none yet
    bool began_with_time_ = false, has_exception_ = false;
    bool is_in_panic_ = false;     // of Go or Rust
    bool awaits_message_ = false;  // Rust prints it in the line after the panic's place
    // Python prints its exception after the frames, and may announce another traceback that belongs to it.
    enum class Python : std::uint8_t { none, in_frames, ended, chained } python_ = Python::none;
};

// Returns the length of the events with which `lines` begins, at most `events_max`. The last one is left out, because
// more lines may follow it.
std::size_t finished_events_bytes(std::string_view lines, std::int64_t events_max);

}  // namespace weir::cli
