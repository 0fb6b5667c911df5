// Any bytes as a journal's file. What its reader gives is what a second, plain reader of the format finds, from any
// index on; an error comes where the second reader stops. First byte: bit 0 = checksums are put right before; the
// second byte says where to begin.
#include "log/journal.h"

#include "base/crc32c.h"
#include "base/wire.h"
#include "require.h"
#include "support/sim_disk.h"

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>
#include <vector>

using namespace weir;
using namespace weir::fuzz;

namespace {

constexpr std::size_t prefix_bytes = 8;

std::uint32_t u32_at(std::string_view bytes, std::size_t at) {
    WireReader reader(bytes.substr(at));
    return reader.u32();
}

void repair(std::string& bytes) {
    for (std::size_t at = 0; at + prefix_bytes <= bytes.size();) {
        const std::size_t length = u32_at(bytes, at);
        if (length > bytes.size() - at - prefix_bytes) return;
        const std::string_view body = std::string_view(bytes).substr(at + prefix_bytes, length);
        bytes.replace(at + 4, 4, std::string(bytes_of(le32(crc32c(0, body)))));
        at += prefix_bytes + length;
    }
}

std::string text_of(const log::JournalRecord& record) {
    std::string text = std::to_string(record.index.value) + " " + std::to_string(record.append_time_ms) + " " +
                       std::to_string(record.definition_version) + " " + std::to_string(static_cast<int>(record.kind));
    for (const log::JournalBatch& batch : record.batches)
        text += " " + std::to_string(batch.partition) + "/" + std::to_string(batch.count) + "/" +
                std::to_string(batch.base_offset);
    return text + " " + record.origins;
}

// The records up to the first that does not hold. `whole`: to the end.
std::vector<log::JournalRecord> plain(std::string_view bytes, bool& whole) {
    std::vector<log::JournalRecord> records;
    whole = false;
    for (std::size_t at = 0;;) {
        if (at == bytes.size()) {
            whole = true;
            return records;
        }
        if (bytes.size() - at < prefix_bytes) return records;
        const std::size_t length = u32_at(bytes, at);
        if (length > bytes.size() - at - prefix_bytes) return records;
        const std::string_view body = bytes.substr(at + prefix_bytes, length);
        if (u32_at(bytes, at + 4) != crc32c(0, body)) return records;
        WireReader reader(body);
        log::JournalRecord record;
        record.index = LogIndex(reader.u64());
        record.append_time_ms = reader.i64();
        record.definition_version = reader.u32();
        const std::uint8_t kind = reader.u8();
        record.kind = static_cast<log::JournalKind>(kind);
        const std::uint32_t count = reader.u32();
        if (!reader.ok() || reader.left() < std::size_t{count} * 16 || kind > 2) return records;
        for (std::uint32_t i = 0; i < count; ++i) {
            log::JournalBatch batch;
            batch.partition = reader.i32();
            batch.count = reader.u32();
            batch.base_offset = reader.i64();
            record.batches.push_back(batch);
        }
        if (reader.left() > 0) {
            const std::size_t origin_bytes = reader.u32();
            if (!reader.ok() || origin_bytes == 0 || origin_bytes != reader.left()) return records;
            record.origins = body.substr(body.size() - origin_bytes);
        }
        records.push_back(std::move(record));
        at += prefix_bytes + length;
    }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    if (size < 2) return 0;
    std::string bytes(reinterpret_cast<const char*>(data) + 2, size - 2);
    if (data[0] & 1) repair(bytes);
    os::SimDisk disk(1, {});
    require(disk.make_dirs("j").has_value());
    auto file = disk.open("j/00000000000000000001.jnl", os::OpenMode::create);
    require(file.has_value());
    const std::string_view pieces[] = {bytes};
    require(file.value()->write_at(0, pieces).has_value());
    if (bytes.empty()) return 0;
    log::JournalState state;
    state.files.push_back({LogIndex(1), bytes.size(), 0, 0});
    state.last_index = LogIndex(INT64_MAX);
    const LogIndex from(data[1] % 8);
    auto reader = log::JournalReader::open(disk, "j", state, from);
    if (!reader) {
        require(reader.error().code == Errc::corrupt);
        return 0;
    }
    bool whole = false;
    const std::vector<log::JournalRecord> expected = plain(bytes, whole);
    auto next = expected.begin();
    while (next != expected.end() && next->index < from)
        ++next;
    for (;;) {
        const auto got = reader.value()->next();
        if (!got) {
            // Ours may also refuse what the plain one reads: indexes that go back, or begin below the file's name.
            require(got.error().code == Errc::corrupt);
            return 0;
        }
        if (!got.value()) break;
        require(next != expected.end() && text_of(*next) == text_of(*got.value()));
        ++next;
    }
    require(whole && next == expected.end());
    return 0;
}
