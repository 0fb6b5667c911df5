// The word index of a column file says which of its rows cannot contain a literal. Private to query/.
//
// It has two columns, with values in the first row of each section of at most 8,000 rows. Both are made from the
// events' SearchedText, and both also find a literal inside a longer word or id.
//
//   words   The distinct runs of letters, between spaces. Every byte beyond ASCII counts as a letter. A run
//           is left out if it is shorter than 3 bytes, or has only the letters a to f. An empty value says that the
//           section is not indexed.
//   ids     A Bloom filter of little-endian 64-bit blocks. An id is a run of 12 or more hexadecimal digits, dots and
//           hyphens. The filter has the 7 bytes at every sixth place of each id. So any 12 bytes of an id have one of
//           those pieces, at one of their first six places.
//
// A literal is cut into runs by the same rules. Each lies in a run of the event that cannot have been left out, and a
// literal without such runs rules nothing out.
//
// A file keeps its name when it gets an index, so that version 0.5 still reads and erases it.
#pragma once

#include "base/result.h"
#include "parquet/chunk.h"
#include "query/scan/column_file.h"
#include "query/scan/searched_text.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::query {

class WordIndexBuilder {
  public:
    WordIndexBuilder();
    void add(std::size_t row, const record::Record& record);  // rows ascend
    std::size_t memory_bytes() const { return words_.bytes.size() + ids_.bytes.size(); }
    std::pair<parquet::Chunk, parquet::Chunk> finish(std::size_t rows);  // words and ids

  private:
    void add_word(std::string_view word);
    void list_word(std::string_view word, std::size_t home, std::uint64_t head, std::uint64_t tail);
    void end_section(std::size_t next_row);

    SearchedText text_;
    parquet::Chunk words_, ids_;
    // The present section.
    std::size_t first_row_ = 0;
    std::string list_;
    struct Slot {
        std::uint64_t head = 0, tail = 0;  // a word's first and last 8 bytes
        std::uint32_t place = 0, size = 0;
    };
    std::vector<Slot> slots_;
    std::vector<std::uint64_t> pieces_;  // hashes, with repeats
};

// What the index is asked for some literals. Immutable.
class WordIndexSearch {
  public:
    explicit WordIndexSearch(const Literals& literals);
    bool can_skip() const { return !runs_.is_empty(); }
    // Removes the rows that cannot have the literals. Row 0 is the file's `first_row`. Errors: as ColumnFile::read().
    Status narrow(const ColumnFile& file, std::size_t first_row, Selection& rows) const;

  private:
    Literals runs_;  // words and ids
};

}  // namespace weir::query
