// Any bytes as a partition's segment and its index. What the reader gives lies in the range that was asked for, is what
// a plain walk over the file finds, in its order, and no index can hide a batch that holds what was asked for.
//
// Input: mode u8 | index length u8 (of 8 bytes) | index | log. Mode: bit 0 = lengths, offsets and checksums of batches
// are put right, bit 1 = checksums of index entries too, bits 2-4 = the first offset that is asked for, bit 5 = a range
// of times.
#include "base/crc32c.h"
#include "base/wire.h"
#include "log/partition.h"
#include "record/batch.h"
#include "sim_file.h"
#include "support/sim_disk.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <string>
#include <string_view>
#include <vector>

using namespace weir;
using namespace weir::fuzz;

namespace {

constexpr std::size_t index_entry_bytes = 40;

template <typename T>
void put(std::string& bytes, std::size_t at, T value) {
    std::memcpy(bytes.data() + at, &value, sizeof value);
}

// Batches as long as the input's own length bytes say, mod 256, with offsets that follow one another.
std::int64_t repair_log(std::string& bytes) {
    using record::BatchHeader;
    std::int64_t offset = 0;
    std::size_t at = 0;
    while (bytes.size() - at >= record::batch_header_bytes) {
        const std::size_t left = bytes.size() - at;
        const std::size_t wish =
            record::batch_header_bytes + static_cast<unsigned char>(bytes[at + offsetof(BatchHeader, batch_length)]);
        const std::size_t length = left - std::min(wish, left) < record::batch_header_bytes ? left : wish;
        const auto count =
            static_cast<std::int32_t>(1 + static_cast<unsigned char>(bytes[at + offsetof(BatchHeader, count) + 3]) % 4);
        put(bytes, at + offsetof(BatchHeader, base_offset), be64(offset));
        put(bytes, at + offsetof(BatchHeader, batch_length), be32(static_cast<std::int32_t>(length - 12)));
        bytes[at + offsetof(BatchHeader, magic)] = 2;
        put(bytes, at + offsetof(BatchHeader, last_offset_delta), be32(count - 1));
        put(bytes, at + offsetof(BatchHeader, count), be32(count));
        const std::size_t covered = offsetof(BatchHeader, attributes);
        put(bytes, at + offsetof(BatchHeader, crc),
            beu32(crc32c(0, std::string_view(bytes).substr(at + covered, length - covered))));
        offset += count;
        at += length;
    }
    bytes.resize(at);
    return offset;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    if (size < 3) return 0;
    const std::uint8_t mode = data[0];
    std::string_view rest(reinterpret_cast<const char*>(data) + 2, size - 2);
    std::string index(rest.substr(0, std::min<std::size_t>(data[1] * 8u, rest.size())));
    std::string log(rest.substr(index.size()));
    const std::int64_t end = mode & 1 ? repair_log(log) : 100;
    for (std::size_t at = 0; (mode & 2) != 0 && at + index_entry_bytes <= index.size(); at += index_entry_bytes)
        put(index, at + 36, le32(crc32c(0, std::string_view(index).substr(at, 36))));
    if (log.empty()) return 0;
    os::SimDisk disk(1, {});
    require(disk.make_dirs("p").has_value());
    put_file(disk, "p/00000000000000000000.log", log);
    put_file(disk, "p/00000000000000000000.idx", index);
    const log::ReadBound bound{0, end, 0, log.size()};
    log::ReadRange range;
    range.from_offset = mode >> 2 & 7;
    if (mode & 32) range.min_time_ms = range.max_time_ms = 1'000;
    auto reader = log::PartitionReader::open(disk, "p", bound, range, true);
    if (!reader) return 0;
    std::int64_t last = -1;
    bool ended = false;
    while (true) {
        const auto got = reader.value()->next();
        if (!got) {
            require(got.error().code == Errc::corrupt);
            break;
        }
        if (!got.value()) {
            ended = true;
            break;
        }
        const auto batch = record::read_batch(*got.value());
        require(batch.has_value());
        require(batch.value().header.base_offset > last);
        last = batch.value().header.base_offset;
        require(log.find(*got.value()) != std::string::npos);
    }
    // Entries that are well-formed and lie may hide batches: only an index that is none may not.
    if (!ended || (mode & 1) == 0 || !index.empty() || (mode & 32) != 0) return 0;
    std::int64_t last_there = -1;
    for (std::string_view left = log; !left.empty();) {
        const auto batch = record::read_batch(left);
        if (!batch) return 0;  // the reader did not come so far: nothing of it was asked for
        last_there = batch.value().header.base_offset;
        left.remove_prefix(12 + static_cast<std::size_t>(static_cast<std::int32_t>(batch.value().header.batch_length)));
    }
    require(last == last_there || range.from_offset >= end);
    return 0;
}
