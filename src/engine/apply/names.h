// The catalog's entries: which name belongs to which stream or view, and the limits on their number and size.
// An entry is *loose* while it has no definition, which is the case during a CREATE or a DROP. Owner: the apply thread.
#pragma once

#include "base/ids.h"
#include "base/name_map.h"
#include "base/result.h"
#include "definitions/definitions.h"
#include "durable/checkpoint.h"
#include "log/entry.h"
#include "stream/state_drafts.h"

#include <array>
#include <cstddef>
#include <map>
#include <set>
#include <string>
#include <vector>

namespace weir::apply {

class Names {
  public:
    // Null: nothing has the name. While a view is replaced, the replacement has it.
    const CatalogRecord* find(const std::string& name) const;
    std::size_t count(const std::string& name) const;  // of the entries with this name
    bool contains(ObjectId id) const { return entries_.contains(id); }
    const CatalogRecord& at(ObjectId id) const { return entries_.at(id); }
    std::vector<Definitions::Loose> loose() const;

    // Whether there is room for this entry. Errors: too_large.
    Status check_limits(const log::CatalogPut& put) const;
    // Whether the streams' SQL may grow by `more` and shrink by `less`. Errors: too_large.
    Status check_definition_bytes(std::size_t more, std::size_t less) const;
    // Whether the entry still waits for its first definition. Errors: conflict.
    Status check_awaited(ObjectId id, const std::string& name) const;

    void put(ObjectId id, CatalogRecord record);      // a new entry, which is loose
    void restore(ObjectId id, CatalogRecord record);  // one that needs no checkpoint, and is not loose
    void drop(ObjectId id);
    void rename(ObjectId id, const std::string& name, const std::string& statement);
    void mark_defined(ObjectId id);
    void set_loose(ObjectId id, bool is_loose);  // ignores an id that has no entry
    void count_definition_bytes(std::size_t more, std::size_t less) { definition_bytes_ += more - less; }

    // Adds the entries that have changed since the last call. Errors: those of `changes`.
    Status collect(stream::StateChanges& changes);

  private:
    Status check_share(const log::CatalogPut& put) const;
    void release_name(ObjectId id);

    std::map<ObjectId, CatalogRecord> entries_;
    std::map<std::string, std::vector<ObjectId>, NameLess> by_name_;  // the newest, which is last, has the name
    std::array<std::size_t, 2> counts_{};                             // streams, views
    std::set<ObjectId> loose_;
    std::vector<ObjectId> changed_;
    std::size_t definition_bytes_ = 0;
};

}  // namespace weir::apply
