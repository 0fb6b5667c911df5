// A pattern of LIKE or GLOB, with SQLite's meaning (its func.c, patternCompare) and one step for each character of the
// text: all places where the pattern may stand are bits of one word (Baeza-Yates and Gonnet, "A New Approach to Text
// Searching", 1992). SQLite goes back to the last wildcard, for patterns made for it some hundred times over. Private
// to store/.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

namespace weir::store::detail {

enum class PatternKind : std::uint8_t { like, glob, unicode_like };  // like ignores the case of ASCII only

class Pattern {
  public:
    static constexpr std::size_t bytes_max = 100;

    // `text` has at most bytes_max bytes and ends at its first zero, as for SQLite. `escape`: LIKE's character, 0 where
    // there is none.
    Pattern(PatternKind kind, std::string_view text, char32_t escape = 0);
    bool matches(std::string_view text) const;

  private:
    // Bit i: the first i parts of the pattern are behind us, or part i takes this character. A part is all that takes
    // one: a letter, ? or [a-z].
    __extension__ typedef unsigned __int128 Parts;
    struct Range {
        char32_t first = 0, last = 0;
        Parts part = 0;
    };
    void add(char32_t first, char32_t last);
    const char* read_set(const char* at, const char* end);
    Parts taking(char32_t c) const;
    template <typename Word>  // that has a bit for each place
    bool find_end(std::string_view text) const;

    std::array<Parts, 128> ascii_{};  // which parts take it
    std::vector<Range> beyond_;       // that part takes these of the others; they have few, for each is bytes of `text`
    Parts any_ = 0, inverted_ = 0;    // parts that take all, and all but what they name
    Parts runs_ = 0;                  // behind so many parts stands a * or %
    Parts next_ = 1;                  // while it is read; then all of it
    bool folds_ = false;              // characters beyond ASCII are compared in lower case
    bool is_whole_ = true;            // false: nothing matches, for an escape or a set does not end
};

// The first character of what is at `at`, which goes behind it. Bytes that are no UTF-8 are read as SQLite reads them.
char32_t read_character(const char*& at, const char* end);

}  // namespace weir::store::detail
