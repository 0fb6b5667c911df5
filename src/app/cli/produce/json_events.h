// The events in JSON text, whatever its layout: one a line, several on a line, one over several lines (pretty-printed),
// or all in an array. Holds one event at a time.
//
// A line that is no JSON is an event as it stands: the server refuses it and keeps it. So is an event that is broken
// within several lines, up to the next line that is not indented, and its lines are joined by CR: it has to stay
// broken.
//
// Owner: one thread.
#pragma once

#include "base/result.h"
#include "cli/produce/event_lines.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace weir::cli {

// Follows one JSON value through its bytes: brackets, strings, what may follow what. Numbers and words are not looked
// at.
class JsonOutline {
  public:
    enum class Step : std::uint8_t { more, whole, broken };
    // Takes `text` from `at` on, to behind the value's last byte, or to the first one that cannot be.
    Step follow(std::string_view text, std::size_t& at);

  private:
    enum class Next : std::uint8_t { value, value_or_end, key, key_or_end, colon, comma_or_end };
    Step take_string(std::string_view text, std::size_t& at);
    Step take(std::string_view text, std::size_t& at);

    std::string open_;  // brackets
    Next next_ = Next::value;
    bool is_in_string_ = false;
    bool is_key_ = false;
    bool is_escaped_ = false;
};

class JsonEvents {
  public:
    explicit JsonEvents(EventLines& out) : out_(out) {}

    // Errors: corrupt, with the line: an array that is broken or never closed. Its events so far are there.
    Status feed(std::string_view text);
    Status settle() { return take(More::later); }  // nothing more comes for a while
    Status finish();

  private:
    enum class More : std::uint8_t { soon, later, never };
    enum class At : std::uint8_t { between, within, behind, fault };  // of the event that is being read
    Status take(More more);
    bool skip_space();
    bool begin_array(More more);
    bool take_simple_line();
    bool take_event(More more);
    bool take_broken(More more);
    Status leave_out_long();
    void add(std::size_t end, bool is_broken);
    Error error(std::size_t at, const char* what) const;

    EventLines& out_;
    std::string text_;    // from the event that is being read
    std::size_t at_ = 0;  // of its first byte
    std::int64_t line_ = 1;
    JsonOutline outline_;
    std::size_t seen_ = 0;  // how far of text_ it was followed: to its end, or to its fault
    At state_ = At::between;
    bool is_in_array_ = false;
    bool is_first_ = true;      // no event came so far
    bool is_skipping_ = false;  // the rest of a line that is too long
};

}  // namespace weir::cli
