// Names: which streams and views there are, and the statements that make and drop them. A snapshot is immutable and
// cheap to take on every request; a change is a log entry and blocks its caller until it is applied.
//
// CREATE is two entries: the catalog entry decides, carrying the statement and giving the id (shard:index); then the
// definition is proposed from it, again after every crash until it is there. DROP in reverse. Both are in this node's
// shard. With several shards, the name is claimed before and released after (definitions/claims.h).
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "base/warning.h"
#include "catalog/health.h"
#include "definitions/definitions.h"
#include "record/stream.h"
#include "shard/handle.h"
#include "sql/stream_scope.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::log {
struct Mark;
}  // namespace weir::log

// These are only declared, so that a new clause does not recompile every file that uses the catalog.
namespace weir::sql {
struct AlterStream;
struct AlterView;
struct CreateStream;
struct CreateView;
struct DropObject;
struct FlushView;
struct ChangeOmissions;
struct RebuildView;
}  // namespace weir::sql

namespace weir::catalog {

using CatalogSnapshot = apply::Definitions;
using apply::ViewDefinition;
using apply::ViewPtr;

struct Changed {
    bool did = false;  // false: IF [NOT] EXISTS made it a no-op
    ObjectId id;
    LogIndex index;  // applied at
    Warnings warnings = {};
};

// What a stream that nobody declared is made for: where its first event has its id.
enum class Undeclared : std::uint8_t {
    events,         // in event_id
    by_uuid,        // in uuid
    by_message_id,  // in message_id
    without_id,     // in none of these. As `events`: later ones may have it
    cloudevents,    // in source and id
};

// Thread-safe. Blocking calls are for pool threads.
class Catalog {
  public:
    virtual ~Catalog() = default;
    virtual std::shared_ptr<const CatalogSnapshot> snapshot() const = 0;
    virtual HealthReport::Ptr health() const { return HealthReport::of(snapshot()); }  // as of snapshot()
    virtual shard::Handle& shard_of(const record::Stream& stream) = 0;
    virtual shard::Handle& home() = 0;  // this node's
    // streams.retain, if it is set (sql/stream_defaults.h).
    virtual std::optional<std::int64_t> retain_setting_ms() const { return std::nullopt; }
    // The name of a public key that may write to a stream of this name, or "" (public_streams.h).
    virtual std::string public_key_of(std::string_view /*stream*/) const { return {}; }
    // Says whether a source keeps the table as the mirror of one in a database. Only connect/ can read that from the
    // snapshot, so the node sets this before any door opens. Any thread may call it. Empty: there are no sources.
    std::function<bool(const CatalogSnapshot&, ObjectId table)> is_mirror;

    // Errors: already_exists, invalid_argument, conflict, not_found, timed_out, overloaded, recovering.
    virtual Result<Changed> create(const sql::CreateStream& statement) = 0;
    virtual Result<Changed> create(const sql::CreateView& statement) = 0;
    // One entry of the stream's shard, with the whole new definition. Errors: also building.
    virtual Result<Changed> alter(const sql::AlterStream& statement) = 0;
    // ADD and DROP COLUMN replace the view, and a new name is one entry. Errors: also building.
    virtual Result<Changed> alter(const sql::AlterView& statement) = 0;
    // Replaces a view by one with the same definition. Errors: also building.
    virtual Result<Changed> rebuild(const sql::RebuildView& statement) = 0;
    virtual Result<Changed> drop(const sql::DropObject& statement) = 0;
    // Moves the view's watermarks to the highest event time it has seen, minus DELAY. Errors: also building.
    virtual Result<Changed> flush(const sql::FlushView& statement) = 0;
    virtual Result<Changed> change_omissions(const sql::ChangeOmissions& statement) = 0;
    // Stores a catalog object, or replaces the one of that name. The snapshot has them all.
    // Errors: as apply::check_object(); timed_out, shutting_down.
    virtual Result<Changed> put_object(const apply::CatalogKind& kind, std::string_view name,
                                       apply::ObjectBody body) = 0;
    virtual Result<Changed> drop_object(const apply::CatalogKind& kind, std::string_view name) = 0;  // also not_found
    // One encoded step of `weir archive undo` (definitions/undo_step.h), sent with the API key of this name.
    virtual Result<Changed> undo(const std::string& /*step*/, const std::string& /*key*/) {
        return Error{Errc::unsupported, "this catalog takes no undo"};
    }
    // The stream of this name, made undeclared when absent and `undeclared` is allowed. `kind` is that of its first
    // event. Several at once get the same stream. Errors as create; not_found.
    virtual Result<record::StreamPtr> ensure_stream(std::string_view name, Undeclared kind) = 0;
};

// Returns what to put in front of the first section of a DROP or DELETE. It is empty if the shard has no archive.
std::string mark_for_archive(const CatalogSnapshot& present, const log::Mark& mark);

// A catalog object of a connector or an alert. A write must have the next revision.
struct Revised {
    std::int64_t revision = 0;  // 0: there is no such object
    std::string id = {};        // of a connector
    std::string text = {};

    apply::ObjectBody body() const { return {std::to_string(revision), id, text}; }
};
Revised find_object(const apply::ObjectMap& objects, const char* kind, const std::string& name);
Result<Changed> put_revised(Catalog& catalog, const char* kind, const std::string& name, const Revised& object);
std::string random_id();  // 16 hex digits

// What an undeclared stream looks like: event_id (of that, or of uuid or message_id, as its first event has it),
// event_type, event_time, key, payload; lenient. Where its first event
// is a CloudEvent, these are of the attributes id, type, time, partitionkey and the whole event; event_source stands
// beside them, (event_source, event_id) is the DEDUP KEY, as the specification has it, and key decides the partition.
sql::CreateStream undeclared_stream(std::string_view name, Undeclared kind);

// The stream that a first event for `name` would make, without an id: for events that are only tried out. Errors:
// invalid_argument, conflict (the name is taken by a view).
Result<record::StreamPtr> stream_to_be(const CatalogSnapshot& present, std::string_view name, Undeclared kind);

// What a key sees of `all`: the streams of its scope, and the flows all of whose sources it sees. Linear in the size of
// `all` if it is limited.
std::shared_ptr<const CatalogSnapshot> within(std::shared_ptr<const CatalogSnapshot> all,
                                              const sql::StreamScope& scope);

// The stream of this id, which had `name` a moment ago; null: it was dropped.
record::StreamPtr find_stream(const CatalogSnapshot& present, std::string_view name, ObjectId id);

// not_found, for an address that names no stream (no view): says what does have the name.
Error no_stream(const CatalogSnapshot& present, std::string_view name);
Error no_view(const CatalogSnapshot& present, std::string_view name);

}  // namespace weir::catalog
