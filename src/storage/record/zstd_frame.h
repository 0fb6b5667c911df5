// Single zstd frames of a known size, for the node's own files: compressed segments and Parquet pages. Each thread
// keeps one context for each direction.
#pragma once

#include "base/result.h"

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace weir::record {

// Appends `in` to `out` as one frame, at level 1.
void append_zstd_frame(std::string_view in, std::string& out, bool with_checksum);
// Fills all of `out`. Errors: corrupt (not a frame, a wrong checksum, or another size).
Status read_zstd_frame(std::string_view frame, std::span<char> out);

struct ZstdFrameSize {
    std::size_t compressed = 0;  // 0: the frame is damaged, or does not end within the bytes
    std::size_t inflated = 0;
};
// Of the frame that `bytes` begin with; nullopt: they begin with none, or with one without content.
std::optional<ZstdFrameSize> zstd_frame_size(std::string_view bytes);

}  // namespace weir::record
