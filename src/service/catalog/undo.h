// What `weir archive undo` asks a running shard, to decide what it has to bring back. It is sent as base/message.h
// writes it.
#pragma once

#include "base/clock.h"
#include "base/logs.h"
#include "base/result.h"
#include "catalog/catalog.h"
#include "definitions/undo_step.h"

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace weir::catalog {

struct LiveShard {
    struct Object {
        std::string name;
        ObjectId id;
        apply::NameType type = apply::NameType::stream;
        std::string statement;
        apply::FlowState state = {};
        std::vector<ObjectId> sources = {};
        std::vector<std::int64_t> start_offsets = {}, end_offsets = {};
        bool keeps_old_rows = false;  // of the view that it replaced
    };
    struct Undo {
        std::string name;
        apply::UndoRecord record;
    };
    struct Deletion {  // one of the last
        LogIndex index;
        std::int64_t time_ms = 0;
        std::string statement;
    };
    ShardId shard;
    LogIndex index;
    std::int64_t now_ms = 0;         // of its append clock
    std::uint64_t cluster_hash = 0;  // the same in its copies, but does not tell their secret
    std::string history;             // in the archive; empty: it has none
    Logs logs = {};
    std::vector<Object> objects = {};
    std::vector<Undo> undos = {};
    std::vector<Deletion> deletions = {};

    // Whether a copy of these logs, up to this entry, is an earlier state of the shard.
    bool comes_from(const record::FingerprintKey& key, const Logs& copy_logs, LogIndex moment) const;
    const Object* find(std::string_view name) const;  // in any letter case; null: there is none
    const Object* find(ObjectId id) const;
    const apply::UndoRecord* undo_of(ObjectId id) const;  // null: no undo has made or changed this object

    std::string encode() const;
    static Result<LiveShard> decode(std::string_view bytes);  // errors: corrupt
};

// Errors: recovering (the format is too old), conflict (it is on hold), io.
Status check_can_undo(const CatalogSnapshot& present);
// Errors: recovering, while an undo appends to this stream what came after its DROP. Later events must not overtake.
Status check_not_appending(const CatalogSnapshot& present, const std::string& name);
Result<LiveShard> describe_for_undo(Catalog& catalog, Clock& clock);

}  // namespace weir::catalog
