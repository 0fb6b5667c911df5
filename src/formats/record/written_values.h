// Recognizes text that a plain number cannot read, so that a warning can name the type that does.
#pragma once

#include <string>
#include <string_view>

namespace weir::record {

// Returns "money" or "percent" if a column with that FORMAT reads the text, and otherwise "".
std::string_view number_format_for(std::string_view text);

// Says whether the text is hours, minutes and perhaps seconds, such as 7:30 or 40:15:00.
bool is_written_duration(std::string_view text);

// How SQL gets a number from such a duration.
constexpr std::string_view duration_advice = "for the seconds of a duration, write extract(epoch FROM x::interval)";

// Returns how SQL makes a number of such text, as a clause that begins with "; ", or nothing if no way is known.
std::string advice_on_number(std::string_view text);

}  // namespace weir::record
