// The two catalog objects of a shard's archive: the history that its leader writes to, and the hold of a restored copy.
#pragma once

#include "definitions/catalog_kind.h"
#include "log/objects.h"

#include <cstdint>
#include <optional>
#include <string>

namespace weir::apply {

constexpr const char* archive_kind_name = "archive";
constexpr const char* archive_history_name = "history";
constexpr const char* archive_hold_name = "hold";
constexpr const char* dashboard_link_kind = "dashboard_link";  // a credential, so a hold suspends it

struct ArchiveHistory {
    std::string id;
    std::uint32_t log_number = 0;  // of the log that it holds (base/logs.h)
    std::int64_t began_ms = 0;     // the append time of its section

    log::ObjectPut section() const;
};
// Returns nullopt if the shard has never had an archive.
std::optional<ArchiveHistory> archive_history(const ObjectMap& objects);

// A held shard takes no events, logs nothing by the clock, and does not write to other systems.
bool is_held(const ObjectMap& objects);
// Returns the section that puts a shard on hold. `history` is the one that it was restored from; "": a backup.
log::ObjectPut hold_section(const std::string& history);

}  // namespace weir::apply
