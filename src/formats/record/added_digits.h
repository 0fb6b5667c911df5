// The digits that the server adds to the events of other systems (dialect/): a hash as event_id, and nine fractional
// digits in each time. A short word such as 503 occurs in them by chance, so searches skip them.
//
// Stored events have no mark of their origin, so such events are recognised by their layout. Stored flows depend on
// these rules (SEMANTICS 9).
#pragma once

#include "base/ascii.h"

#include <algorithm>
#include <cstddef>
#include <string_view>

namespace weir::record {

inline bool is_lower_hex(std::string_view text) {
    return text.find_first_not_of("0123456789abcdef") == text.npos;
}

inline bool is_nanosecond_time(std::string_view text) {
    return text.size() == 30 && text[10] == 'T' && text[19] == '.' && is_digits(text.substr(20, 9)) && text[29] == 'Z';
}

inline bool has_added_digits(std::string_view event) {
    constexpr std::string_view time_name = R"("timestamp":")", id_name = R"(,"event_id":")";
    constexpr std::size_t id_bytes = id_name.size() + 16 + 2;
    std::size_t time = event.find(time_name);
    while (time != event.npos && !is_nanosecond_time(event.substr(time + time_name.size(), 30)))
        time = event.find(time_name, time + 1);
    if (time == event.npos) return false;
    const std::string_view end = event.substr(event.size() - id_bytes);  // in range, because the time member is longer
    const bool has_hash = end.starts_with(id_name) && is_lower_hex(end.substr(id_name.size(), 16));
    const bool is_otlp = event.find(R"(,"resource":{)", time) != event.npos;
    const bool is_influx = event.starts_with(R"({"event_type":)") && event.rfind(R"(,"fields":{)", time) != event.npos;
    return has_hash || is_otlp || is_influx;
}

// A stream's record may have the id of its event as its key.
inline bool is_added_id(std::string_view event, std::string_view key) {
    return key.size() == 16 && has_added_digits(event) && event.substr(event.size() - 18, 16) == key;
}

// Returns what a search reads of a member's value in such an event.
inline std::string_view without_added_digits(std::string_view name, std::string_view value) {
    if (name == "event_id" && value.size() == 16 && is_lower_hex(value)) return {};
    return (name == "timestamp" || name.ends_with("_time")) && is_nanosecond_time(value) ? value.substr(0, 19) : value;
}

// Whether a search must read the added digits after all. That is so if its pattern looks like a time of day, or begins
// with eight hexadecimal digits, which were probably copied from an id.
inline bool seeks_added_digits(std::string_view pattern) {
    const auto is_clock = [](char a, char b) { return is_digit(a) && b == ':'; };
    return std::ranges::adjacent_find(pattern, is_clock) != pattern.end() ||
           (pattern.size() >= 8 && is_lower_hex(lower_ascii(pattern.substr(0, 8))));
}

}  // namespace weir::record
