#include "statement/defining/chain_consumers.h"

#include "base/text.h"
#include "binder/tokens.h"
#include "catalog/pasts.h"

#include <algorithm>
#include <numeric>
#include <set>
#include <vector>

namespace weir::statement {
namespace {

constexpr std::int64_t drain_wait_ms = 10'000;

// Returns the derived streams and tables that are rebuilt with this one. A refreshed view or a stream of
// changes ends the chain.
std::vector<apply::ViewPtr> rebuilt_streams(const apply::Definitions& present, const apply::ViewPtr& first) {
    std::set<ObjectId> chain{first->id};
    std::vector<apply::ViewPtr> streams{first};
    for (const apply::ViewPtr& flow : present.flows_in_order()) {
        if (flow->traits().is_recomputed || flow->type == apply::FlowType::change_stream ||
            std::ranges::find_first_of(flow->sources, chain) == flow->sources.end())
            continue;
        if (chain.insert(flow->id).second && flow->kind != apply::FlowKind::view) streams.push_back(flow);
    }
    return streams;
}

// Returns the first column of a query over the sys tables, with commas between its rows.
Result<std::string> consumers_listed(const Run& run, const std::string& text) {
    auth::Caller all = run.caller;
    all.streams = all.groups = {};
    std::vector<std::string> names;
    EachRow rows([&names](const auto& row) { names.emplace_back(row.at(0).text); });
    const Request request{
        .text = text, .arrived_us = run.context.clock.monotonic_us(), .committed = run.request.committed};
    TRY(read_rows({run.context, all, request, rows}, run.context.own_queries, text + " LIMIT 10", rows));
    const bool sees_all = !run.caller.streams.is_limited() && !run.caller.groups.is_limited();
    return sees_all || names.empty() ? join_with(names, ", ") : "a sink or a consumer group";
}

}  // namespace

Status await_consumers(const Run& run, const std::string& name, ChainRebuild& rebuild) {
    const auto present = run.context.catalog.snapshot();
    const apply::ViewPtr first = present->flow(present->declared_name(name));
    if (first == nullptr || !present->stream(first->name) || !present->stream(first->name)->is_derived) return {};
    if (first->type == apply::FlowType::change_stream)
        return make_error(
            Errc::invalid_argument, first->name,
            " has the changes of a view or a table, which cannot be computed again: rebuild that instead");
    const std::vector<apply::ViewPtr> chain = rebuilt_streams(*present, first);
    std::vector<std::string> streams, all;  // the sinks of a table follow its rows
    for (const apply::ViewPtr& flow : chain) {
        all.push_back(sql::quote_string(flow->name));
        if (flow->kind == apply::FlowKind::stream) streams.push_back(all.back());
    }
    const std::string sinks =
        concat("SELECT 'sink ' || name FROM sys.sinks WHERE relation IN (", join_with(streams, ", "), ")");
    const std::string groups =
        concat("SELECT DISTINCT 'consumer group ' || group_name FROM sys.group_offsets WHERE stream IN (",
               join_with(all, ", "), ")");
    const std::string consumers = TRY(consumers_listed(run, concat(sinks, " UNION ", groups)));
    if (consumers.empty()) return {};
    if (!rebuild.moves_consumers)
        return make_error(Errc::conflict, "REBUILD of ", first->name, " replaces events that are read by ", consumers,
                          ". Nothing was changed. To let them keep what they have read and go on with later events, "
                          "add CONSUMERS FROM NOW at the end");
    // A rebuild moves an event that was joined late back to its arrival, which a sink may have passed. So while a join
    // keeps events, the sinks must have written all, and nothing may be added before the rebuild.
    const std::string keepers = concat(
        "SELECT DISTINCT view FROM sys.omissions WHERE reason = 'no_partner' AND \"offset\" IS NOT NULL AND view IN (",
        join_with(streams, ", "), ")");
    const bool has_sinks = !TRY(consumers_listed(run, sinks)).empty();
    bool keeps_events = false;
    std::int64_t offsets = 0;
    const std::int64_t began_us = run.context.clock.monotonic_us();
    for (;; pause_statement()) {  // ends after drain_wait_ms
        keeps_events = keeps_events || (has_sinks && !TRY(consumers_listed(run, keepers)).empty());
        // Apply refuses the entry if the streams have grown since, so these are read before the consumers' offsets.
        const catalog::Pasts pasts = TRY(catalog::read_pasts(run.context.catalog.home(), run.context.clock));
        offsets = 0;
        for (const apply::ViewPtr& flow : chain) {
            const std::vector<std::int64_t> ends = catalog::find_in(pasts)(flow->id).end_offsets;
            offsets = std::accumulate(ends.begin(), ends.end(), offsets);
        }
        const std::int64_t waited_ms = (run.context.clock.monotonic_us() - began_us) / 1000;
        const std::string behind = TRY(consumers_listed(
            run, concat(sinks, " AND coalesce(lag > 0 AND lag_ms >= ", keeps_events ? 0 : waited_ms, ", true)")));
        if (behind.empty()) break;
        if (waited_ms >= drain_wait_ms)
            return make_error(Errc::conflict, "REBUILD of ", first->name, " has waited 10 s for ", behind,
                              " to write the earlier events. Nothing was changed. ",
                              keeps_events ? "Pause the senders, because a join keeps events without a partner. " : "",
                              "Look at sys.sinks: resume a paused sink, or shorten its EVERY, and send the statement "
                              "again");
    }
    const std::string readers = TRY(consumers_listed(run, groups));
    if (keeps_events || !readers.empty()) rebuild.read_offsets = offsets;
    if (readers.empty()) return {};
    if (first->id.shard != ShardId())
        return make_error(Errc::conflict, "REBUILD of ", first->name, " cannot move ", readers,
                          ", whose offsets are in shard 0. Nothing was changed. Remove the group with `weir group rm`, "
                          "and start it at the end afterwards");
    const std::string busy =
        TRY(consumers_listed(run, groups + " AND (coalesce(lag, 0) > 0 OR coalesce(member, '') <> '')"));
    if (!busy.empty())
        return make_error(Errc::conflict, "REBUILD of ", first->name, " cannot move ", busy,
                          ", which has members or unread events. Nothing was changed. Pause the senders, let the "
                          "consumers read to the end, stop them, and send the statement again");
    return {};
}

}  // namespace weir::statement
