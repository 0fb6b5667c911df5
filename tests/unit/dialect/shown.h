// What a decoder made of a body, as text to compare.
#pragma once

#include "record/translated.h"

#include <string>

namespace weir::dialect::test {

// Its lines, then "dead INDEX: BYTES" for each dead letter. An error is shown by its code.
inline std::string shown(const Result<record::Translated>& made) {
    if (!made) return errc_name(made.error().code);
    const std::string& text = made.value().text;
    if (text.capacity() < text.size() + record::JsonDecoder::padding_bytes) return "no padding";
    std::string out = text.substr(0, made.value().lines_bytes);
    for (const record::Rejection& dead : made.value().unreadable)
        out += "dead " + std::to_string(dead.index) + ": " + text.substr(dead.raw.offset, dead.raw.size) + '\n';
    return out;
}

}  // namespace weir::dialect::test
