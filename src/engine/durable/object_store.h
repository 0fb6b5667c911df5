// The catalog objects of a shard (catalog_kind.h), as the entries so far have them, and how they are stored.
//
//                checkpoint                                                                 view.db
//   format 3     "k" kind 0 name: created_at i64 | updated_at i64 | {length u32, text}...   _catalog_objects
//   format 2     "q" name:        sql | description | created_at i64 | updated_at i64       _queries
//
// Format 2 has only saved queries. The entry that raises the format moves them. Owner: the apply thread.
#pragma once

#include "base/format.h"
#include "base/result.h"
#include "definitions/catalog_kind.h"
#include "log/entry.h"
#include "store/database.h"
#include "stream/state_drafts.h"
#include "stream/state_store.h"

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::apply {

std::size_t object_bytes(const ObjectName& name, const ObjectBody& body);  // towards its kind's bytes_max

// The objects of a checkpoint. Errors: corrupt, io.
Result<ObjectMap> read_objects(stream::StateReader& state);
// One item of the state store, whose key begins with "k" or "q". Errors: corrupt.
Result<NamedObject> decode_object(std::string_view key, std::string_view value);

using RowWrite = std::function<Status(store::Database&)>;  // for the next row commit

class ObjectStore {
  public:
    Status recover(stream::StateReader& state, Format in_force);
    // Takes these in the place of all that it has. The result writes the rows of those whose kind is among `kinds`.
    RowWrite adopt(ObjectMap objects, Format in_force, const std::vector<std::string>& kinds = {});
    // Errors: too_large, not_found, which are answers; corrupt (a newer version wrote the entry).
    Result<RowWrite> put(const log::ObjectPut& section, std::int64_t append_ms);
    Result<RowWrite> drop(const log::ObjectDrop& section);
    RowWrite raise_format(Format to);
    // Says whether an object that may quote values was replaced or dropped since the last call.
    bool take_has_replaced() { return std::exchange(has_replaced_, false); }
    // For a checkpoint: what changed since the last one.
    Status collect(stream::StateChanges& changes);
    const ObjectMap& all() const { return objects_; }
    std::size_t bytes_of_kind(const std::string& kind) const {
        return totals_.contains(kind) ? totals_.at(kind).bytes : 0;
    }
    std::shared_ptr<const ObjectMap> snapshot();

  private:
    bool is_stored_apart(const ObjectName& name) const;
    RowWrite changed(const ObjectName& name);

    struct Total {
        std::size_t count = 0, bytes = 0;
    };

    Format format_ = format_oldest;
    ObjectMap objects_;
    bool has_replaced_ = false;
    std::map<std::string, Total> totals_;        // by kind
    std::shared_ptr<const ObjectMap> snapshot_;  // null: outdated
    std::set<ObjectName> changed_;               // since the last checkpoint
    std::vector<std::string> moved_keys_;        // of format 2, for the next checkpoint to delete
};

}  // namespace weir::apply
