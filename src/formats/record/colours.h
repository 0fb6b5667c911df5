// A terminal's colour codes, which hide a line's time, level and indentation, and split its phrases.
#pragma once

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>

namespace weir::record {

// Returns the text without the codes that begin it.
inline std::string_view after_colours(std::string_view text) {
    while (text.starts_with("\x1b[")) {
        const std::size_t end = text.find_first_not_of("0123456789;:", 2);
        if (end == text.npos || (text[end] != 'm' && text[end] != 'K')) break;
        text.remove_prefix(end + 1);
    }
    return text;
}

inline std::string without_colours(std::string_view line) {
    std::string plain;
    for (line = after_colours(line); !line.empty();) {
        const std::size_t end = std::min(line.find('\x1b', 1), line.size());
        plain += line.substr(0, end);
        line = after_colours(line.substr(end));
    }
    return plain;
}

}  // namespace weir::record
