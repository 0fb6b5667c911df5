// Which windows a time falls in: tumbling, hopping, of the calendar, or one that holds all of time.
//
// Windows start at the multiples of the slide, plus the offset. A window is known by its start, and a later start never
// has an earlier end. Event times are hostile input: bounds beyond 64 bits are INT64_MIN and INT64_MAX.
#pragma once

#include "base/result.h"
#include "record/calendar.h"

#include <cstdint>
#include <memory>
#include <vector>

namespace weir::stream {

struct WindowBounds {
    std::int64_t start_ms = 0;
    std::int64_t end_ms = 0;
};

// A stretch of time [from_ms, to_ms) in which no window starts or ends.
struct Pane {
    std::int64_t from_ms = 0;
    std::int64_t to_ms = 0;
    std::vector<WindowBounds> windows;  // that hold it, oldest first; never empty
};

struct Windows {
    static constexpr std::int64_t all_time = INT64_MAX;  // as size: the view has no window

    // Milliseconds, or the calendar's days or months.
    std::int64_t size = 0;
    std::int64_t slide = 0;      // 0: the size
    std::int64_t offset_ms = 0;  // a calendar has its own
    std::shared_ptr<const record::Calendar> calendar = {};

    // Errors: invalid_argument. The other functions need windows that pass.
    Status check() const;
    bool is_all_time() const { return size == all_time; }
    std::int64_t per_event_max() const;

    std::int64_t end_ms(std::int64_t start_ms) const;
    // The start of the first and of the last window that holds a time.
    std::int64_t first_start_ms(std::int64_t time_ms) const;
    std::int64_t last_start_ms(std::int64_t time_ms) const;
    std::int64_t next_start_ms(std::int64_t start_ms) const;
    // Overwrites `pane` with the one around a time. Cost: O(per_event_max()).
    void find_pane(std::int64_t time_ms, Pane& pane) const;

  private:
    std::int64_t step() const { return slide > 0 ? slide : size; }
    std::int64_t last_number(std::int64_t time_ms) const;
};

// The start of the tumbling window around a time, by floor division.
std::int64_t window_start(std::int64_t event_ms, std::int64_t size_ms, std::int64_t offset_ms);

}  // namespace weir::stream
