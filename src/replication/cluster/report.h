// What each node tells the others about itself, ten times a second while anything changes. Reports are advice: they
// decide who leads, how much log is kept, when the format is raised and what status pages show, never what apply makes
// of an entry.
//
// Bytes: the members of Report in their order (base/wire.h). They end before `connections` while the node is starting.
// Later versions may add fields at the end.
#pragma once

#include "base/format.h"
#include "base/ids.h"
#include "base/result.h"
#include "consensus/group.h"
#include "definitions/disk_shortfall.h"
#include "log/history.h"
#include "shard/archive_state.h"
#include "shard/disk_health.h"
#include "shard/scrub_state.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::cluster {

struct Report {
    enum class Phase : std::uint8_t {
        waiting,  // for the cluster to be founded, to admit it, or for its own log to be read
        copying,
        serving,  // its shard runs
    };
    Phase phase = Phase::waiting;
    // Waiting, copying: for what, and how far it is. Serving: why another node should lead; "": this one may.
    std::string trouble = {};
    bool is_disk_full = false, leads = false;
    std::string http = {}, version = {};
    std::int64_t started_at_ms = 0;
    LogIndex log_end = {};  // also while it is copying: the copy has to reach this
    LogIndex committed = {}, applied = {};
    std::uint64_t wal_keep = 0;              // as much log as its settings and its disk allow
    LogIndex keep_from = {};                 // it is getting a copy, and will need the log after this; 0: no
    std::vector<ObjectId> built_views = {};  // not live yet
    consensus::Membership members = {};      // committed; no voters: it is not serving
    Term handed_over = {};                   // the last term in which it gave up leadership, and why:
    std::string hand_over_reason = {};
    std::vector<std::string> reaches = {};  // the other nodes that it hears from
    Format format = format_oldest;          // in force, as of `applied`
    Format format_max = format_oldest;      // the newest that its program reads
    bool holds_format = false;              // storage.hold_format
    std::string kafka = {};                 // the address for Kafka clients; "": its port is off
    ShardId shard = {};                     // that it serves
    std::string sqlite = {};                // its version of SQLite
    shard::ScrubState scrub = {};
    log::History history = {};
    shard::ArchiveState archive = {};
    std::uint64_t token_secret_print = 0;                                // as in NodeState
    std::optional<std::vector<std::string>> connections = std::nullopt;  // their names; nullopt: it is starting
    shard::DiskHealth disk = shard::DiskHealth::healthy;
    apply::DiskShortfall shortfall = {};
    LogIndex dropped_at = {};  // the last applied entry in which a user freed disk space

    std::string encode() const;
    static Result<Report> decode(std::string_view bytes);  // errors: corrupt
    bool operator==(const Report&) const = default;
};

}  // namespace weir::cluster
