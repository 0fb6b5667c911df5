// Text for people: safe on a terminal, measured in columns, numbers, and the word that was meant.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace weir {

// Text from outside for a terminal: control bytes, DEL and the C1 range become \n, \t or \x1b escapes.
std::string printable(std::string_view text);

// Columns that `text` (UTF-8) takes on a terminal: wide characters count 2, combining ones 0.
int display_width(std::string_view text);
// As much of `text` as so many columns hold.
std::string_view beginning_within(std::string_view text, int width_max);

// "1,284,002", "12.4 MiB", "1.2 s": what people read. Negative counts keep their sign.
std::string people_count(std::int64_t count);
// "1 view", "2 views".
std::string people_count_of(std::int64_t count, std::string_view noun);
std::string people_bytes(double bytes);
std::string people_duration_ms(double ms);

// `parts` with `between` them.
std::string join_with(const std::vector<std::string>& parts, std::string_view between);

// Letters changed, left out, put in, or two neighbours swapped (optimal string alignment).
std::size_t edit_distance(std::string_view a, std::string_view b);
// The candidate that `word` was perhaps to be: at most two letters away and a third of its own, or one that it
// shortens. Empty: none.
std::string nearest(std::string_view word, const std::vector<std::string>& candidates);

}  // namespace weir
