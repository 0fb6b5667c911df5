// What must hold for the result of any decoder of dialect/.
#pragma once

#include "record/json_syntax.h"
#include "record/translated.h"
#include "require.h"

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace weir::fuzz {

// The first byte of an input picks it, so that limits are met as well.
inline std::size_t translation_bytes_max(std::uint8_t choice) {
    return choice < 192 ? limits::mib : std::size_t{choice} * 2;
}

// `is_checked`: each line is JSON, except that those of dead letters are blank. Returns the number of lines.
inline std::size_t require_lines(const record::Translated& made, std::size_t bytes_max, bool is_checked) {
    require(made.lines_bytes <= made.text.size() && made.text.size() <= bytes_max);
    require(made.text.capacity() >= made.text.size() + record::JsonDecoder::padding_bytes);
    std::string_view rest = std::string_view(made.text).substr(0, made.lines_bytes);
    std::size_t lines = 0, dead = 0;
    for (; !rest.empty(); ++lines) {
        const std::size_t end = rest.find('\n');
        require(end != rest.npos);
        if (end == 0) {
            require(dead < made.unreadable.size());
            const record::Rejection& letter = made.unreadable[dead++];
            require(letter.index == lines && !letter.message.empty() && letter.raw.offset >= made.lines_bytes);
            require(letter.raw.offset + letter.raw.size <= made.text.size());
        } else if (is_checked) {
            require(record::is_json(rest.substr(0, end)));
        }
        rest.remove_prefix(end + 1);
    }
    require(dead == made.unreadable.size());
    return lines;
}

inline void require_events(const Result<record::Translated>& made, std::size_t bytes_max) {
    if (made)
        require_lines(made.value(), bytes_max, true);
    else
        require(made.error().code == Errc::too_large);
}

}  // namespace weir::fuzz
