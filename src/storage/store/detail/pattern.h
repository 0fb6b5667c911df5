// A pattern of LIKE or GLOB, with SQLite's meaning (its func.c, patternCompare) and one step for each character of the
// text: all places where the pattern may stand are bits of words (Baeza-Yates and Gonnet, "A New Approach to Text
// Searching", 1992). SQLite goes back to the last wildcard, for patterns made for it some hundred times over. Private
// to store/.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

namespace weir::store::detail {

enum class PatternKind : std::uint8_t { like, glob, unicode_like };  // like ignores the case of ASCII only

std::size_t pattern_bytes_max();  // by the format in force (flow_format.h)

class Pattern {
  public:
    static constexpr std::size_t short_bytes_max = 100;  // such a pattern takes one step for each character
    static constexpr std::uint64_t steps_max = 200'000'000;

    // `text` ends at its first zero, as for SQLite. `escape`: LIKE's character, 0 where there is none.
    Pattern(PatternKind kind, std::string_view text, char32_t escape = 0);
    // Nothing: it would take more than steps_max, which cannot happen with a short pattern.
    std::optional<bool> matches(std::string_view text) const;

  private:
    // Bit i: the first i parts of a block are behind us, or part i takes this character. A part is all that takes
    // one: a letter, ? or [a-z].
    __extension__ typedef unsigned __int128 Parts;
    static constexpr Parts full_block = Parts{1} << 127;  // this place is the first one of the next block
    struct Range {
        char32_t first = 0, last = 0;
        Parts part = 0;
    };
    struct Block {
        std::array<Parts, 128> ascii{};  // which parts take it
        std::vector<Range> beyond = {};  // that part takes these of the others
        Parts any = 0, inverted = 0;     // parts that take all, and all but what they name
        Parts runs = 0;                  // behind so many parts stands a * or %
        Parts next = 1;                  // while it is read; then all of it

        void add(char32_t first, char32_t last);
        Parts taking(char32_t c) const;
    };
    const char* read_set(const char* at, const char* end);
    void end_part();
    char32_t folded(char32_t c) const;
    template <typename Word>  // that has a bit for each place
    bool find_end(std::string_view text) const;
    std::optional<bool> find_end_in_blocks(std::string_view text) const;

    std::vector<Block> blocks_{1};
    bool folds_ = false;    // characters beyond ASCII are compared in lower case
    bool is_whole_ = true;  // false: nothing matches, for an escape or a set does not end
};

// The first character of what is at `at`, which goes behind it. Bytes that are no UTF-8 are read as SQLite reads them.
char32_t read_character(const char*& at, const char* end);

}  // namespace weir::store::detail
