// What statements need in a cluster of several shards, for callers outside of this room.
//
// A statement runs in one shard. A query runs where its streams are, and gets the views, tables and `sys` tables of
// other shards as rows. If a shard that it needs does not answer, it fails and names the shard.
#pragma once

#include "auth/authenticator.h"
#include "base/ids.h"
#include "base/result.h"
#include "base/wire.h"
#include "catalog/catalog.h"
#include "cluster/shard_calls.h"
#include "sql/stream_scope.h"
#include "statement/context.h"

#include <string>
#include <string_view>

namespace weir::statement {

// Whether this shard has a stream, table or view of that name, in any case of its letters.
inline bool has_name(const catalog::CatalogSnapshot& present, std::string_view name) {
    return present.streams.find(name) != nullptr || present.views.find(name) != nullptr;
}

// Nodes trust each other's callers: the links are closed to everybody else. Errors: corrupt.
void write_caller(WireWriter& out, const auth::Caller& caller);
Result<auth::Caller> read_caller(WireReader& in);
void write_scope(WireWriter& out, const sql::StreamScope& scope);
Result<sql::StreamScope> read_scope(WireReader& in);
Error malformed_call();  // corrupt

// Runs a statement without rows in another shard. Blocks. Errors: as execute(); timed_out.
Result<query::QuerySummary> change_in_shard(cluster::Shards& shards, ShardId shard, const auth::Caller& caller,
                                            std::string_view text, std::string_view owner = {});

// The same on one node, of any shard. An INSERT has an hour, and its summary has rows and warnings.
Result<query::QuerySummary> change_on_node(cluster::Shards& shards, std::string_view node, const auth::Caller& caller,
                                           std::string_view text, std::string_view owner,
                                           const std::vector<query::OwnedValue>& parameters = {});

// Answers other shards: their queries and statements, and what groups.h and schemas.h ask. `context` outlives
// `threads`.
void serve_other_shards(const Context& context, cluster::CallThreads& threads);

}  // namespace weir::statement
