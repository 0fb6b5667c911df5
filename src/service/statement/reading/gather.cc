// Rows that travel between shards: the tables that a query brings along, and whole queries whose request cannot be
// passed on.
//
//   call:    flags u8 | count u32, {shard u16 | index u64} of min_index | the query (query/sent_rows.h)
//   answer:  is behind u8 | stale ms i64, -1: not stale | the faults, if they are wanted | the result
//
// The flags are "is system", "wants the faults of what the query reads" and "is for no customer". The last one is not
// in the query, because version 0.9 would refuse it there.
#include "base/message.h"
#include "binder/tokens.h"
#include "query/groups.h"
#include "query/sent_rows.h"
#include "query/stored_tables.h"
#include "statement/detail/run.h"
#include "statement/groups.h"
#include "statement/other_shards.h"
#include "statement/outdated_sql.h"
#include "statement/reading/placement.h"
#include "statement/reading/query_health.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace weir::statement {
namespace {

constexpr std::int64_t answer_grace_ms = 2'000;  // for the other node to report its own deadline

void rows_call_fields(auto& wire, auto& is_system, auto& wants_faults, auto& is_for_no_customer, auto& min_index) {
    wire.flags(is_system, wants_faults, is_for_no_customer);
    wire.list(min_index, [&](auto& wanted) { wire(wanted.shard, wanted.index); });
}

struct SentFault {
    catalog::Fault fault = {};
    std::uint8_t health = 0;  // see catalog::packed_health()
};

void fault_fields(auto& wire, auto& faults) {
    wire.list(faults, [&](auto& sent) {
        auto& fault = sent.fault;
        wire(fault.relation, sent.health, fault.since_ms, fault.why, fault.column, fault.origin, fault.has_no_rows);
    });
}

query::RowsFrom rows_from(const Context& context, const std::string& name) {
    if (const query::StoredTable* stored = query::find_stored_table(name)) return stored->rows_from;
    for (const query::ServerTable& table : context.queries.server_tables())
        if (table.name == name) return table.rows_from;
    return query::RowsFrom::this_node;
}

bool lists_alerts(const std::string& system_table) {
    return system_table == "sys.alerts" || system_table == "sys.alert_firings" || system_table == "sys.conditions" ||
           system_table == "sys.silenced_conditions";
}

class Gatherer {
  public:
    Gatherer(const Run& run, query::QueryRequest& query, Freshness& freshness)
        : run_(run), shards_(*run.context.shards), query_(query), freshness_(freshness) {}

    // Errors: also not_found, if a table is not where the directory has it.
    Status bring(const QueryPlacement& placed, bool skips_missing) {
        for (const PlacedTable& table : placed.tables) {
            if (table.shard == placed.shard) continue;
            Status added = add(table.name, {table.shard}, false);
            if (!added && !(skips_missing && added.error().code == Errc::not_found)) return added;
        }
        std::vector<ShardId> all = cluster::other_shards(shards_);
        all.insert(std::ranges::lower_bound(all, shards_.own()), shards_.own());
        for (const std::string& name : placed.system_tables) {
            const query::RowsFrom from = rows_from(run_.context, name);
            if (from == query::RowsFrom::group_positions)
                query_.tables.push_back(
                    query::group_offset_table(TRY(group_positions(run_.context, {}, query_.scope))));
            if (from == query::RowsFrom::every_shard) TRY(add(name, all, true));
            if (from == query::RowsFrom::first_shard && placed.shard != cluster::first_shard)
                TRY(add(name, {cluster::first_shard}, true));
        }
        return {};
    }

    // The results of `asked` in each shard, for replay_rows(). `may_lack`: the table that does without shards
    // that are down; "": the read fails then.
    Result<std::vector<std::string>> run_in(const std::vector<ShardId>& where, query::QueryRequest asked,
                                            bool is_system, const std::string& may_lack = "") {
        const Context& context = run_.context;
        asked.timeout_ms =
            std::max<std::int64_t>((run_.request.deadline_us() - context.clock.monotonic_us()) / 1000, 1);
        std::string call;
        MessageWriter out(call);
        const bool wants_faults = run_.request.worst_health && !is_system;
        asked.wants_identities = !is_system;
        asked.extends_timeout = false;  // the result comes whole, and this node waits only until the deadline
        if (context.catalog.snapshot()->format < since::sent_doubt_rules)
            asked.refuses_doubts = asked.is_for_change = false;
        const sql::StreamScope scope = std::exchange(asked.scope, asked.scope.for_all_customers());
        const bool is_for_no_customer = scope.is_for_no_customer();
        rows_call_fields(out, is_system, wants_faults, is_for_no_customer, run_.request.min_index);
        out.raw(query::encode_query(asked));
        asked.scope = scope;
        std::vector<std::pair<ShardId, std::string>> calls;
        for (const ShardId shard : where)
            if (shard != shards_.own()) calls.emplace_back(shard, call);
        auto answers = cluster::ask_each(shards_, cluster::ShardCall::rows, std::move(calls),
                                         std::chrono::milliseconds(asked.timeout_ms + answer_grace_ms));
        std::vector<std::string> results;
        auto answer = answers.begin();
        for (const ShardId shard : where) {
            query::Pool& pool = is_system ? context.own_queries : context.queries;
            auto result = shard == shards_.own() ? query::run_to_bytes(pool, asked)
                                                 : result_of(shard, std::move(*answer++), wants_faults);
            if (!result && !may_lack.empty() && result.error().code == Errc::not_leader)
                freshness_.missing.push_back(
                    concat(may_lack, " lacks the rows of shard ", shard.value, ": ", result.error().detail));
            else
                results.push_back(TRY(std::move(result)));
        }
        return results;
    }

  private:
    Result<std::string> result_of(ShardId shard, Result<std::string> answer, bool has_faults) {
        if (!answer) return cluster::failed_in(shard, std::move(answer).error());
        MessageReader in(answer.value());
        freshness_.is_behind |= in.u8() != 0;
        if (const std::int64_t stale_ms = in.i64(); stale_ms >= 0)
            freshness_.stale_ms = std::max(freshness_.stale_ms.value_or(0), stale_ms);
        std::vector<SentFault> faults;
        if (has_faults) fault_fields(in, faults);
        for (SentFault& sent : faults)
            catalog::unpack_health(sent.health, freshness_.faults.emplace_back(std::move(sent.fault)));
        if (!in.ok()) return malformed_call();
        answer.value().erase(0, answer.value().size() - in.left());
        return answer;
    }

    // True also if a shard does not answer.
    bool may_have_customer_rows(const std::vector<ShardId>& where) {
        query::QueryRequest any;
        any.sql = "SELECT 1 FROM sys.customer_access WHERE access = 'per customer' OR reason IS NOT NULL LIMIT 1";
        const Result<std::vector<std::string>> results = run_in(where, std::move(any), true);
        return !results || std::ranges::any_of(results.value(), [](const std::string& result) {
            query::TableRows found;
            return !query::append_rows(result, found) || !found.rows.empty();
        });
    }

    Status add(const std::string& name, const std::vector<ShardId>& where, bool is_system) {
        query::QueryRequest all;
        all.sql = "SELECT * FROM " + (is_system ? name : sql::quoted_name(name));
        all.rows_max = INT32_MAX;
        all.now_ms = query_.now_ms;
        all.append_ms = query_.append_ms;
        all.scope = query_.scope;
        // A shard cannot tell whether the others have customers' rows, so it hides each alert that reads them.
        if (is_system && lists_alerts(name) && all.scope.is_for_no_customer() && !may_have_customer_rows(where))
            all.scope = all.scope.for_all_customers();
        all.leader = query_.leader;
        all.is_admin = query_.is_admin;
        Error too_large{Errc::too_large,
                        "a query reads at most 64 MiB of rows from other shards, and " + name +
                            " takes it beyond that; query it on its own, or create it in the shard of the other "
                            "tables with SHARD OF"};
        // Who looks for what is wrong needs these most when a shard is down.
        const bool may_lack = is_system && where.size() > 1 &&
                              (run_.shows || name == "sys.alerts" || name == "sys.health" || name == "sys.conditions" ||
                               name == "sys.silenced_conditions");
        auto results = run_in(where, std::move(all), is_system, may_lack ? name : "");
        if (!results) return results.error().code == Errc::too_large ? too_large : std::move(results).error();
        query_.tables.push_back({name, {}, {}});
        for (const std::string& result : results.value()) {
            TRY(query::append_rows(result, query_.tables.back()));
            if (query::memory_of(query_.tables) > query::sent_rows_bytes_max) return too_large;
        }
        return {};
    }

    const Run& run_;
    cluster::Shards& shards_;
    query::QueryRequest& query_;
    Freshness& freshness_;
};

// A worker cannot run EXPLAIN EVENTS. So this computes its rows here, and replaces the query by a SELECT of those rows.
Status run_if_explain_events(const Context& context, Request request, query::QueryRequest& query) {
    const Result<sql::Statement> parsed = sql::parse(query.sql);
    const auto* explain = parsed ? std::get_if<sql::ExplainEvents>(&parsed.value()) : nullptr;
    if (explain == nullptr) return {};
    auth::Caller caller;
    caller.role = query.is_admin ? auth::Role::admin : auth::Role::reader;
    caller.streams = query.scope;
    request.text = std::exchange(query.sql, concat("SELECT * FROM ", explanation_table));
    request.parameters = std::exchange(query.parameters, {});
    request.timeout_ms = query.timeout_ms;
    request.arrived_us = context.clock.monotonic_us();
    request.query_zone = query.time_zone;
    EachRow none;
    Warnings warnings;
    query.tables = {TRY(explain_here({context, caller, request, none}, *explain, warnings))};
    return {};
}

}  // namespace

Result<std::optional<std::string>> gather(const Run& run, query::QueryRequest& query, Freshness& freshness) {
    Gatherer gatherer(run, query, freshness);
    const std::size_t given = query.tables.size();
    QueryPlacement placed = TRY(place_query(run, query.sql));
    Status brought = gatherer.bring(placed, false);
    if (!brought && brought.error().code == Errc::not_found) {
        query.tables.resize(given);
        freshness.missing.clear();
        freshness.faults.clear();
        placed = TRY(place_query(run, query.sql, true));
        brought = gatherer.bring(placed, true);  // the query itself then says what does not exist
    }
    TRY(brought);
    if (placed.shard == run.context.shards->own()) return std::optional<std::string>();
    const std::size_t brought_faults = freshness.faults.size();
    std::string result = std::move(TRY(gatherer.run_in({placed.shard}, query, false)).front());
    // That shard has checked which of its columns the query reads.
    for (std::size_t i = brought_faults; i < freshness.faults.size(); ++i)
        freshness.faults[i].column.clear();
    return std::optional(std::move(result));
}

Result<query::TableRows> ask_first_shard(const Run& run, std::string text) {
    query::QueryRequest query;
    query.sql = std::move(text);
    Freshness freshness;
    const auto results = TRY(Gatherer(run, query, freshness).run_in({cluster::first_shard}, query, true));
    query::TableRows table;
    TRY(query::append_rows(results.front(), table));
    return table;
}

Result<query::TableRows> explain_in_shard(const Run& run, ShardId shard, Warnings& warnings) {
    query::QueryRequest query;
    query.sql = run.request.text;
    query.parameters = run.request.parameters;
    query.scope = run.caller.streams;
    query.is_admin = asker_of(run.caller).sees_all;
    query.time_zone = run.request.query_zone;
    Freshness freshness;
    query::TableRows table{explanation_table, {}, {}};
    TRY(query::append_rows(TRY(Gatherer(run, query, freshness).run_in({shard}, query, false)).front(), table));
    if (!freshness.is_current())
        warnings.emplace_back(WarningCode::behind, concat("the node of shard ", shard.value,
                                                          " is behind, so the result may lack the newest events"));
    return table;
}

Result<std::string> answer_rows(const Context& context, std::string_view bytes) {
    MessageReader in(bytes);
    bool is_system = false, wants_faults = false, is_for_no_customer = false;
    Request request{.text = {}, .committed = context.catalog.home().committed()};
    rows_call_fields(in, is_system, wants_faults, is_for_no_customer, request.min_index);
    query::QueryRequest query = TRY(query::decode_query(in.take(in.left())));
    if (is_for_no_customer) query.scope = query.scope.for_no_customer();
    const Freshness freshness = TRY(wait_for_writes(context, request, query.timeout_ms));
    if (sql::same_word(sql::first_word(query.sql), "EXPLAIN")) TRY(run_if_explain_events(context, request, query));
    query.append_ms = context.catalog.home().append_clock_ms();
    query.leader = context.leader();
    std::string answer;
    MessageWriter out(answer);
    out(freshness.is_behind, freshness.stale_ms.value_or(-1));
    if (wants_faults) {
        std::vector<SentFault> faults;
        for (const catalog::Fault& fault : told_faults(context, query))
            faults.push_back({fault, catalog::packed_health(fault, context.catalog.snapshot()->format)});
        fault_fields(out, faults);
    }
    query.sql = by_rules_of(context.catalog.snapshot()->format, std::move(query.sql));
    out.raw(TRY(query::run_to_bytes(is_system ? context.own_queries : context.queries, query)));
    return answer;
}

}  // namespace weir::statement
