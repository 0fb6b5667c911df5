// What the routes that read have in common: waiting for an index on a pool thread, cursors, and parameters.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "http/detail/call.h"
#include "query/events.h"
#include "shard/handle.h"
#include "statement/freshness.h"
#include "store/reader.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::http {

using statement::index_text;
using statement::own_writes_wait_ms;
using statement::ShardIndex;

// "0:17" or "0:17,1:3", at most 64. Errors: invalid_argument.
Result<std::vector<ShardIndex>> parse_min_index(std::string_view text);

// False: `shard` still lacks something that was committed when the call came.
inline bool wait_for_own_writes(const RouteContext& context, const Call& call, shard::Handle& shard) {
    return statement::wait_visible(context.statements, shard, call.committed, own_writes_wait_ms);
}
// Header lines for the answer; "" if the read is current.
std::string freshness_fields(const statement::Freshness& freshness);
// As wait_for_own_writes(). Returns the header line that says that the wait was too short, or nothing.
std::string wait_and_say_if_behind(const RouteContext& context, const Call& call, shard::Handle& shard);
std::string health_fields(const catalog::Fault& fault);         // the same for Weir-Health and Weir-Health-Since
std::string catch_up_with_leader(const RouteContext& context);  // returns such lines

// A place that a client kept must be one of this log: at most behind the end of what is committed here, for whoever
// waits beyond that would miss what comes until then. Not behind the applied end: apply may be on its way there.
// In a cluster it may be news from another node, so the leader is asked, briefly.
// invalid_argument: it is of another log; recovering: no leader could tell.
// A place in an earlier log is good as far as the two logs are the same. `is_of_view`: it names the last entry that was
// read, not the next one. Returns the place with the number of the current log.
Result<query::Cursor> check_place(query::Cursor place, shard::Handle& shard, bool is_of_view = false);

// The definitions, for a tail of `name`. In a cluster an unknown name may just have been created through another node,
// so this waits briefly until this node has caught up.
std::shared_ptr<const catalog::CatalogSnapshot> definitions_with(catalog::Catalog& catalog, std::string_view name);

struct CalledStream {
    std::shared_ptr<const catalog::CatalogSnapshot> snapshot;  // what the caller may see
    record::StreamPtr stream;
    shard::Handle& shard;
};
// The stream that the call's path names. Errors: not_found; as statement::check_ready().
Result<CalledStream> called_stream(const RouteContext& context, const Call& call);
// For a route that shows values of the path's stream without a query. Errors: forbidden (definitions/customer_rows.h).
Status check_reads_customers(const RouteContext& context, const Call& call);

// The tables of `shard`, for statements of our own that read little. What users ask runs in a worker.
Result<std::unique_ptr<store::Reader>> open_tables(const RouteContext& context, const shard::Handle& shard);

// Digits only, at most `max`.
std::optional<std::int64_t> parse_unsigned(std::string_view text, std::int64_t max);

// An RFC 3339 time, epoch milliseconds, or an age such as 15m.
std::optional<std::int64_t> parse_time(std::string_view text, std::int64_t now_ms);

// Errors of these: invalid_argument, with the parameter's name.
Status check_known(const Parameters& parameters, std::initializer_list<std::string_view> known);
Result<bool> flag_parameter(const Parameters& parameters, std::string_view name);  // false if it is absent
Result<std::int64_t> parse_count(std::string_view name, std::string_view text, std::int64_t max);  // from 1

std::optional<std::string_view> filled_parameter(const Parameters& parameters, std::string_view name);  // not if empty

}  // namespace weir::http
