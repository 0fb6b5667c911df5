// Characters of UTF-8 text, as the SQL functions read and change them. Private to store/.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>

namespace weir::store::detail {

inline bool continues(char c) {  // a character that began before
    return (static_cast<unsigned char>(c) & 0xc0) == 0x80;
}

// Where the character `count` behind the one at `from` begins, or the end.
inline std::size_t skip_characters(std::string_view text, std::size_t from, std::int64_t count) {
    for (; count > 0 && from < text.size(); --count) {
        ++from;
        while (from < text.size() && continues(text[from]))
            ++from;
    }
    return from;
}

// Where the last character begins. `text` is not empty.
inline std::size_t last_character(std::string_view text) {
    std::size_t begin = text.size() - 1;
    while (begin > 0 && continues(text[begin]))
        --begin;
    return begin;
}

// Two-way for what is long: linear, where string_view::find is not.
inline std::size_t place_of(std::string_view part, std::string_view text, std::size_t from) {
    const void* found = ::memmem(text.data() + from, text.size() - from, part.data(), part.size());
    return found == nullptr ? std::string_view::npos
                            : static_cast<std::size_t>(static_cast<const char*>(found) - text.data());
}

// letter_case.cc
char32_t lower_case(char32_t c);
char32_t upper_case(char32_t c);

}  // namespace weir::store::detail
