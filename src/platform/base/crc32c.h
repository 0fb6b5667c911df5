// CRC-32C (Castagnoli, RFC 3720 appendix B.4), as Kafka batches, the write-ahead log and index pages use it.
#pragma once

#include <cstdint>
#include <string_view>

namespace weir {

// CRC of `bytes` continued from `crc` (0 to begin). crc32c(crc32c(0, a), b) == crc32c(0, a + b).
// Cost: three interleaved streams of the processor's instruction (SSE4.2, or arm64's CRC extension), about 0.05 ns a
// byte; a table where the build has neither.
std::uint32_t crc32c(std::uint32_t crc, std::string_view bytes);

}  // namespace weir
