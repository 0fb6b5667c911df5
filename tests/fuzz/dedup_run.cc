// Any bytes laid over a run of dedup ids: it opens or says that it is corrupt; a look-up finds what was written,
// nothing, or says so, and what was not written is found only where a page was put right again. Input: {place u16,
// length u8, bytes}...; first byte: bit 0 = the checksums of pages are put right, bit 1 = without the filter.
#include "base/crc32c.h"
#include "base/wire.h"
#include "dedup/run.h"
#include "support/sim_disk.h"

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <string>
#include <string_view>
#include <vector>

using namespace weir;

namespace {

constexpr std::size_t page_bytes = 4096;
constexpr std::size_t ids = 400;  // three pages

void require(bool claim) {
    if (!claim) std::abort();
}

record::Fingerprint id_of(std::uint64_t i) {
    return {i * 0x9e3779b97f4a7c15ull, i << 1 | 1};
}

// A run's file, written once.
std::string run_bytes() {
    os::SimDisk disk(1, {});
    require(disk.make_dirs("d").has_value());
    std::vector<dedup::RunEntry> entries;
    for (std::uint64_t i = 0; i < ids; ++i)
        entries.push_back({id_of(i), dedup::Place::of(static_cast<PartitionNo>(i % 4), static_cast<std::int64_t>(i))});
    require(dedup::write_run(disk, "d/run1.dd", std::move(entries)).has_value());
    const auto file = disk.open("d/run1.dd", os::OpenMode::read);
    require(file.has_value());
    std::string bytes(file.value()->size().value(), '\0');
    require(file.value()->read_at(0, {bytes.data(), bytes.size()}).has_value());
    return bytes;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    if (size == 0) return 0;
    static const std::string written = run_bytes();
    os::SimDisk disk(1, {});
    require(disk.make_dirs("d").has_value());
    auto opened_file = disk.open("d/run1.dd", os::OpenMode::create);
    require(opened_file.has_value());
    os::File& file = *opened_file.value();
    const std::string_view whole[] = {written};
    require(file.write_at(0, whole).has_value());
    std::string_view rest(reinterpret_cast<const char*>(data) + 1, size - 1);
    const std::size_t file_bytes = written.size();
    while (rest.size() > 3) {
        const std::size_t at =
            (static_cast<unsigned char>(rest[0]) * 256u + static_cast<unsigned char>(rest[1])) % file_bytes;
        const std::size_t length = std::min<std::size_t>(static_cast<unsigned char>(rest[2]), rest.size() - 3);
        const std::string_view pieces[] = {rest.substr(3, length)};
        require(file.write_at(at, pieces).has_value());
        rest.remove_prefix(3 + length);
    }
    if (data[0] & 1) {
        for (std::uint32_t page = 0; page < 3; ++page) {
            std::string bytes(page_bytes, '\0');
            require(file.read_at(page * page_bytes, {bytes.data(), bytes.size()}).has_value());
            const le32 crc(crc32c(page, std::string_view(bytes).substr(4)));
            const std::string_view pieces[] = {bytes_of(crc)};
            require(file.write_at(page * page_bytes, pieces).has_value());
        }
    }
    const auto run = dedup::Run::open(disk, "d/run1.dd", {0, 1, ids}, (data[0] & 2) == 0);
    if (!run) {
        require(run.error().code == Errc::corrupt);
        return 0;
    }
    for (std::uint64_t i = 0; i < ids + 50; i += 7) {
        const auto found = run.value()->find(id_of(i));
        if (!found) {
            require(found.error().code == Errc::corrupt);
            continue;
        }
        if ((data[0] & 1) == 0 && found.value())
            require(i < ids && found.value()->offset() == static_cast<std::int64_t>(i));
    }
    std::vector<dedup::RunEntry> all;
    const Status read = run.value()->read_pages(0, run.value()->page_count(), all);
    require(read || read.error().code == Errc::corrupt);
    if (read) require(all.size() == ids);
    return 0;
}
