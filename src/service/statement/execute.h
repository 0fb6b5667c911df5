// Runs one SQL statement for a caller, whatever protocol brought it: checks role and scope, waits for the caller's own
// writes, and sends reads to the query workers and definitions to the catalog.
//
// Thread-safe. execute() blocks until the statement is done or its time is over.
#pragma once

#include "auth/authenticator.h"
#include "base/limits.h"
#include "base/result.h"
#include "query/pool.h"
#include "statement/context.h"
#include "statement/freshness.h"

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

namespace weir::sql {
struct CreateView;
struct DeleteRows;
}  // namespace weir::sql

namespace weir::statement {

// Checked events for one stream or table, which are not stored yet (held_rows.h).
struct HeldRows {
    static constexpr std::size_t bytes_max = 16 * limits::mib;
    static constexpr std::int64_t count_max = 100'000;

    std::string stream = {};
    ObjectId id = {};
    std::string lines = {};  // NDJSON
    std::int64_t count = 0;
    // For RETURNING, the results of each row that is neither rejected nor a duplicate (packed_values.h).
    std::string returned = {};
    // The stored rows that some of the events replace. They must be unchanged at COMMIT (writing/table_rows.h). If
    // there are any, `read_at` and `version` say when the first of them was read.
    std::string seen = {};
    LogIndex read_at = {};
    std::uint32_t version = 0;  // of the table's definition
    std::string deletion = {};  // for the archive: the last DELETE, or else the last UPDATE, without its values
    // The deletions among the events either all erase the history of their rows, or none does.
    std::string erasure = {};    // the first statement that erases, without its values
    bool keeps_history = false;  // a DELETE has had KEEP HISTORY
    // If it is set, no row of the table may have changed since (read_versions.h).
    std::string read_version = {};

    // A cache of writing/held_keys.h. Reset it when `lines` gets shorter.
    struct Index {
        std::uint32_t version = 0;                                     // of the table's definition
        std::size_t bytes = 0;                                         // of `lines`, that it covers
        std::unordered_map<std::string, std::size_t> last_lines = {};  // by key: where its last row begins
    };
    mutable Index index = {};
};

struct Request {
    std::string text;
    std::vector<query::OwnedValue> parameters = {};
    std::vector<ShardIndex> min_index = {};  // empty: wait briefly for `committed`
    std::int64_t timeout_ms = limits::sql_timeout_ms_default;
    bool extends_timeout = false;                  // as in query::QueryRequest
    std::int64_t rows_max = limits::sql_rows_all;  // cuts the result of a read
    // Of gap filling and generate_series(); 0: no limit.
    std::int64_t series_rows_max = 0;
    bool has_exact_parameters = false;  // both as in query::QueryRequest
    std::uint64_t amount_parameters = 0;
    // The numbers of the parameters whose conditions are tested before any condition that can fail
    // (tokens/token_conditions.h).
    std::vector<std::uint32_t> first_parameters = {};
    std::int64_t arrived_us = 0;  // monotonic; the timeout runs from here
    LogIndex committed = {};      // of the home shard, at arrival
    // Called before a read's first column. From `deadline_us` on, the sink must not wait for its client any more.
    std::function<void(const Freshness&, std::int64_t deadline_us)> on_read = {};
    query::Pool* pool =
        nullptr;  // runs a query in the place of the users' workers, and a SELECT outside of the query log
    // With several shards (other_shards.h). Without `may_pass`, a query for another shard gets its result from there,
    // up to 64 MiB, and any other statement runs here.
    bool may_pass = false;        // the caller acts on Outcome::elsewhere
    bool was_passed = false;      // another node has chosen this shard
    bool stays_here = false;      // a query reads only this shard, also its part of sys tables
    std::string owner = {};       // of a topic that a Kafka client creates through another shard: auth::Caller::owner()
    bool has_own_limits = false;  // the protocol limits the time itself, so a long timeout needs no admin
    std::string logged_text = {};  // for the query log, if `text` is a translation of what the user wrote
    bool has_no_rows = false;      // the protocol has no place for the rows of a DELETE: they become warnings
    // In INSERT and UPDATE, a TIMESTAMP column without FORMAT and ZONE reads a time without an offset in this zone.
    // Plain views run in it if there is no query_zone.
    std::string time_zone = {};  // empty: UTC
    // Gets the rows, which are then not stored, and the summary counts those that would be. It stays empty if the
    // statement fails.
    HeldRows* held = nullptr;
    // An edit (writing/table_edit.h) and an INSERT of new keys (writing/new_keys.h) hold their rows only with this
    // flag. Otherwise `held` gets only what they return.
    bool holds_edits = false;
    const HeldRows* earlier = nullptr;        // what the transaction holds for the same table; an edit sees these rows
    const query::TableRows* table = nullptr;  // an extra table that the statement's queries may read
    // A query fails if what it reads has a worse health, and warns if that is not current. Nothing: it does neither.
    // The default suits the server's own queries. For a user's statement, ask catalog::worst_accepted().
    std::optional<catalog::Health> worst_health = catalog::Health::stopped;
    bool hides_causes = false;                  // it is told only the health and its time, as a limited key is
    std::string query_zone = {};                // of what the statement reads (binder/typing/time_zone.h); empty: UTC
    bool wants_buckets = false;                 // see query::QueryColumn
    const sql::DeleteRows* deletion = nullptr;  // execute() sets it, because a DELETE has its own rules of health
    std::string binding = {};  // of the stored SQL that `text` was made from (definitions/stored_sql.h)
    bool is_change = false;    // execute() sets it for an INSERT, UPDATE or DELETE
    // It reads no stored rows, so it waits for earlier definitions, but not for earlier events.
    bool needs_only_definitions = false;

    std::int64_t deadline_us() const { return arrived_us + timeout_ms * 1000; }
};

// What an error is about. Protocols report these differently although their Errc can be the same.
enum class Cause : std::uint8_t {
    statement,
    role,          // forbidden: it needs an admin
    access,        // forbidden: a read-only page, or a name outside of the key's scope
    cancel_query,  // cancelled: by CANCEL QUERY, so the client should not run it again
};

struct Outcome {
    Outcome(Error error) : summary(std::move(error)) {}  // NOLINT: so that TRY can return one
    // NOLINTNEXTLINE: most outcomes are only a result
    Outcome(Result<query::QuerySummary> result, Cause why = Cause::statement, bool changed = false)
        : summary(std::move(result)), cause(why), has_changed(changed) {}

    // Errors: those of sql::parse(), Pool::run() and the catalog; forbidden, recovering, disk_full.
    // A statement that is no read has no rows, and its applied_index shows its effect.
    Result<query::QuerySummary> summary;
    Cause cause = Cause::statement;
    bool has_changed = false;  // something that is stored
    // Set with an error: nothing was done, because the statement belongs to this other shard.
    std::optional<ShardId> elsewhere = std::nullopt;
    bool is_read = false;     // only with `elsewhere`
    std::string notice = {};  // what has become of the rows that were there (row_fate.h)
};

// Only reads, INSERT, UPDATE and DELETE use `sink`.
Outcome execute(const Context& context, const auth::Caller& caller, const Request& request, query::ResultSink& sink);

// Counts and audits a refusal by PROTECTED, and removes the name of a flow that the caller does not see. Other errors
// are returned as they are. execute() does this itself.
Error report_if_protected(const catalog::Catalog& catalog, auth::Authenticator& keys, const auth::Caller& caller,
                          Error error);

}  // namespace weir::statement
