// Catalog objects: small replicated definitions that users keep under a name, such as saved queries. The log, the
// checkpoint, view.db, the `sys` tables and the HTTP routes treat all kinds alike. What is special to a kind is one
// file in kinds/, which catalog_kind.cc lists.
#pragma once

#include "base/format.h"
#include "base/name_map.h"
#include "base/result.h"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::apply {

// One text for each member of its kind, in their order; "": absent.
using ObjectBody = std::vector<std::string>;

struct CatalogKind {
    static constexpr std::size_t members_max = 8;  // the columns of _catalog_objects

    // A member of the JSON object, and a column of the `sys` table.
    struct Member {
        std::string name;
        std::size_t bytes_max = 0;
        bool is_required = false;
        bool is_json = false;          // any JSON value, stored as its text; otherwise a string
        bool is_appended = false;      // it came later than its kind (see stored_members())
        bool is_sparse = false;        // an answer leaves it out while it is empty
        Format since = format_oldest;  // a value needs this format
    };

    std::string name;              // as it is stored: "query"
    std::string plural = {};       // "queries": sys.queries, /v1/queries. "": it has neither, and any name
    std::string noun, nouns;       // for messages: "saved query", "saved queries"
    Format since = format_oldest;  // an object needs this format
    std::vector<Member> members;   // stored by position: add new ones at the end, with `is_appended`
    // Of all objects of the kind. Apply enforces them, so they must be the same on all nodes of a cluster.
    std::size_t count_max = 0, bytes_max = 0;
    // What else makes a body invalid; may be null. It runs before the entry is proposed, never in apply.
    Status (*check)(const ObjectBody& body) = nullptr;
    // Whether `next` may take the place of `present` (null: there is none); may be null. It runs in apply, so it must
    // depend on nothing else. If it says no, the put ends with `conflict`.
    bool (*may_follow)(const ObjectBody* present, const ObjectBody& next) = nullptr;
    bool is_claimed = false;      // it lives in any shard, and its name is unique among all of them (claims.h)
    bool is_bookkeeping = false;  // its old versions are no reason to rewrite the state store (purge.h)
};

std::span<const CatalogKind> catalog_kinds();
const CatalogKind* find_catalog_kind(std::string_view name);  // null: there is none

// Whether an object may be stored. `body` has one text for each member.
// Errors: invalid_argument, too_large; recovering if it needs a newer format than `in_force`.
Status check_object(const CatalogKind& kind, std::string_view name, const ObjectBody& body, Format in_force);
// How many members of `body` go into the log and the checkpoint. Appended members at the end are left out if they
// are absent, because older programs refuse an object with more members than they know.
std::size_t stored_members(const CatalogKind& kind, const ObjectBody& body);
Error no_object(const CatalogKind& kind, std::string_view name);  // not_found

// Reads view.db in either format. Columns: name, the kind's members, created_at, updated_at.
std::string select_objects(const CatalogKind& kind);

struct CatalogObject {
    ObjectBody body;
    std::int64_t created_at_ms = 0, updated_at_ms = 0;  // append times
};
using ObjectName = std::pair<std::string, std::string>;  // its kind, and its own; case-sensitive
using NamedObject = std::pair<ObjectName, std::shared_ptr<const CatalogObject>>;
struct ObjectOrder {
    using Name = const ObjectName&;
    static Name name_of(const NamedObject& object) { return object.first; }
    static int compare(Name a, Name b) {
        return a.first != b.first ? a.first.compare(b.first) : a.second.compare(b.second);
    }
};
// A change invalidates iterators and names, but not those of a copy.
class ObjectMap : public SharedMap<NamedObject, ObjectOrder> {
  public:
    Iterator find(const ObjectName& name) const {
        const Iterator at = lower_bound(name);
        return at != end() && at->first == name ? at : end();
    }
    bool contains(const ObjectName& name) const { return find(name) != end(); }
};

// The objects of one kind, ordered by name.
std::vector<std::pair<std::string_view, const CatalogObject*>> objects_of(const ObjectMap& all,
                                                                          const CatalogKind& kind);

inline constexpr std::string_view connection_kind = "connection";  // kinds/connection.cc

// As the time_zone of a dashboard: each viewer sees it in their own zone.
inline constexpr std::string_view zone_of_viewer = "viewer";

}  // namespace weir::apply
