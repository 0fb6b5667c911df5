#include "stream/windows.h"

#include "stream/detail/time.h"

#include <algorithm>

namespace weir::stream {

std::int64_t window_start(std::int64_t event_ms, std::int64_t size_ms, std::int64_t offset_ms) {
    __extension__ typedef __int128 int128;
    const int128 from_offset = int128{event_ms} - offset_ms;
    int128 quotient = from_offset / size_ms;
    if (from_offset % size_ms < 0) --quotient;
    const int128 start = quotient * size_ms + offset_ms;
    // A window that would begin before time itself begins with it.
    return start < int128{INT64_MIN} ? INT64_MIN : static_cast<std::int64_t>(start);
}

Status Windows::check() const {
    const auto refuse = [](const char* why) { return Error{Errc::invalid_argument, why}; };
    if (size <= 0) return refuse("a window's size must be above zero");
    if (slide < 0 || slide > size) return refuse("a window's slide cannot be negative or above its size");
    if (offset_ms <= -step() || offset_ms >= step()) return refuse("a window's offset must be smaller than its size");
    return {};
}

std::int64_t Windows::per_event_max() const {
    return (size - 1) / step() + 1;
}

// The day or month with which the last window starts that holds a time.
std::int64_t Windows::last_number(std::int64_t time_ms) const {
    return window_start(calendar->number_at(time_ms), step(), 0);
}

std::int64_t Windows::end_ms(std::int64_t start_ms) const {
    if (is_all_time()) return INT64_MAX;
    return calendar ? calendar->start_of(last_number(start_ms) + size) : detail::saturating_add(start_ms, size);
}

std::int64_t Windows::last_start_ms(std::int64_t time_ms) const {
    if (is_all_time()) return INT64_MIN;
    return calendar ? calendar->start_of(last_number(time_ms)) : window_start(time_ms, step(), offset_ms);
}

std::int64_t Windows::next_start_ms(std::int64_t start_ms) const {
    if (is_all_time()) return INT64_MAX;
    if (calendar) return calendar->start_of(last_number(start_ms) + step());
    const std::int64_t next_ms = window_start(detail::saturating_add(start_ms, step()), step(), offset_ms);
    return next_ms > start_ms ? next_ms : INT64_MAX;
}

std::int64_t Windows::first_start_ms(std::int64_t time_ms) const {
    if (step() == size) return last_start_ms(time_ms);
    if (calendar) return calendar->start_of(window_start(calendar->number_at(time_ms) - size, slide, 0) + slide);
    if (time_ms < INT64_MIN + size) return INT64_MIN;
    return next_start_ms(window_start(time_ms - size, slide, offset_ms));
}

void Windows::find_pane(std::int64_t time_ms, Pane& pane) const {
    const std::int64_t last_ms = last_start_ms(time_ms);
    pane.windows.clear();
    pane.from_ms = last_ms;
    if (step() == size) {
        pane.to_ms = end_ms(last_ms);
        pane.windows.push_back({last_ms, pane.to_ms});
        return;
    }
    const std::int64_t first_ms = first_start_ms(time_ms);
    for (std::int64_t start_ms = first_ms; start_ms < last_ms; start_ms = next_start_ms(start_ms))
        pane.windows.push_back({start_ms, end_ms(start_ms)});
    pane.windows.push_back({last_ms, end_ms(last_ms)});
    if (first_ms > INT64_MIN) pane.from_ms = std::max(last_ms, end_ms(last_start_ms(first_ms - 1)));
    pane.to_ms = std::min(pane.windows.front().end_ms, next_start_ms(last_ms));
}

}  // namespace weir::stream
