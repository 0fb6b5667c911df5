// Whether text that was decoded by a guess reads like a language of western Europe. A pure function.
#pragma once

#include <cstddef>
#include <string_view>

namespace weir::record {

// Of the words and signs that are not plain ASCII.
struct WesternFit {
    std::size_t likely = 0;
    std::size_t odd = 0;  // what other alphabets and code pages turn into: "Ïðèâåò", "Wa³êsa", "Dvoøák"
    bool is_good() const { return odd * 20 <= likely; }
};
WesternFit western_fit(std::u16string_view text);

}  // namespace weir::record
