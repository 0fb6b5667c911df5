// The pages of one column chunk, in both directions. Private to parquet/.
//
//   dictionary page   the entries, plain
//   data page         [length u32 | definition levels: one run] | codes: width u8, one bit-packed run; or the values,
//                     plain or delta-coded
//
// Each page is a zstd frame. In the checked layout, its blocks are raw where compression saves little.
#pragma once

#include "base/result.h"
#include "parquet/chunk.h"
#include "parquet/format.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace weir::parquet::detail {

enum class Encoding : std::uint8_t { plain = 0, rle = 3, delta = 5, dictionary = 8 };  // Parquet's numbers

struct WrittenPages {
    Encoding encoding = Encoding::plain;
    std::size_t dictionary_bytes = 0;  // of the dictionary page
    std::size_t uncompressed_bytes = 0;
};

WrittenPages append_pages(const Chunk& chunk, const Field& field, Layout layout, std::string& out);
// Errors: corrupt.
Result<Chunk> read_pages(std::string_view bytes, Physical type, bool is_required, std::size_t rows);

// One value as statistics have it.
std::string plain_number(Physical type, std::int64_t number);

}  // namespace weir::parquet::detail
