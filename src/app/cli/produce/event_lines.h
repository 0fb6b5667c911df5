// Events that were read and not sent yet, one a line, each with the line of its file in which it begins.
//
// Owner: one thread.
#pragma once

#include "record/schema.h"

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::cli {

struct LineBatch {
    std::string body;                  // an event a line, each with its LF
    std::vector<std::int64_t> lines;   // of the file, from 1: where each event begins
    std::string file{};                // "" where the input is one file
    std::vector<bool> are_salvaged{};  // for each event: it is a malformed row, or an open quote had joined it to one
};

// Records that were not sent.
struct LeftOut {
    std::int64_t count = 0;
    std::int64_t first_line = 0;
    std::string why;  // the first one's
};

// The member that `weir produce --name-file` adds.
inline constexpr const char* file_member = "source_file";

class EventLines {
  public:
    // Longer ones are left out: no request may hold them.
    static constexpr std::size_t event_bytes_max = std::size_t{60} << 20;

    EventLines() = default;
    // Lines before `first_line` are read only to understand the others, and are ignored here.
    explicit EventLines(std::int64_t first_line) : first_line_(first_line) {}

    // From now on, add() takes envelopes, and adds the elements of their array at `path`.
    void take_elements(std::vector<record::PathStep> path) { each_ = std::move(path); }
    // From now on, each object gets `file_member` and `record::year_member`, unless their value is empty.
    void add_members(const std::string& file, const std::string& year);
    // Returns the path of the array that makes up most of the only event so far, or "".
    const std::string& envelope() const { return envelope_; }

    // `event` has no LF.
    void add(std::string_view event, std::int64_t line, bool is_salvaged = false);
    void leave_out(const std::string& reason, std::int64_t line, std::string_view why);

    bool empty() const { return first_ == events_.size(); }
    std::size_t bytes_added() const { return bytes_added_; }
    // Up to `events_max` and, unless one event alone is longer, `bytes_max`. Empty: there are fewer and `take_less` is
    // false, or there are none.
    LineBatch take(std::size_t events_max, std::size_t bytes_max, bool take_less);
    // By reason.
    std::map<std::string, LeftOut> take_left_out();

  private:
    struct Event {
        std::size_t end = 0;  // in text_, behind its LF
        std::int64_t line = 1;
        bool is_salvaged = false;
    };
    void add_event(std::string_view event, std::int64_t line, bool is_salvaged);

    std::int64_t first_line_ = 0;
    std::vector<record::PathStep> each_;
    std::string added_members_;  // with their values
    std::string envelope_;
    std::string text_;
    std::vector<Event> events_;
    std::size_t first_ = 0;  // of events_ that was not taken
    std::size_t bytes_added_ = 0;
    std::map<std::string, LeftOut> left_out_;
};

}  // namespace weir::cli
