// The file <dir>/synced of a write-ahead log: where the log ended at its last sync. It is written after that sync and
// flushed later, so it may be behind the log, and is never ahead. A log that ends before it is damaged, not torn.
//
//   0     SyncedPlace of the last sync
//   512   SyncedPlace that a damaged log had reached, until it has caught up; else zeros
//
// The rest is about the log's first shard. A record that fails its checksum counts as absent.
#pragma once

#include "base/crc32c.h"
#include "base/result.h"
#include "base/wire.h"
#include "log/wal.h"
#include "os/disk.h"

#include <array>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string>
#include <utility>

namespace weir::log::detail {

struct SyncedPlace {
    le64 sequence, offset;  // of the file, and in it
    le64 incarnation, term, vote;
    le64 last_term, last_index;
    le32 crc;

    LastEntry last() const { return {Term(last_term), LogIndex(last_index)}; }
    std::pair<std::uint64_t, bool> ballot() const { return {term, vote != 0}; }  // it never goes back
    std::uint32_t computed_crc() const { return crc32c(1, bytes_of(*this).substr(0, sizeof *this - sizeof crc)); }
};
static_assert(sizeof(SyncedPlace) == 60);
constexpr std::uint64_t synced_at = 0, lost_at = 512;

inline std::string synced_path(const std::string& dir) {
    return dir + "/synced";
}

inline Result<std::optional<SyncedPlace>> read_place(os::File& file, std::uint64_t at) {
    std::array<char, sizeof(SyncedPlace)> bytes{};
    TRY(file.read_at(at, bytes));
    SyncedPlace place;
    std::memcpy(&place, bytes.data(), sizeof place);
    return place.sequence != 0 && place.crc == place.computed_crc() ? std::optional(place) : std::nullopt;
}

inline Status write_place(os::File& file, std::uint64_t at, SyncedPlace place) {
    place.crc = place.computed_crc();
    const std::string_view pieces[] = {bytes_of(place)};
    return file.write_at(at, pieces);
}

}  // namespace weir::log::detail
