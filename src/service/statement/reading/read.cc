// SELECT and SHOW, and the query log that CANCEL QUERY acts on. The workers and the log apply the key's scope.
#include "base/format_rules.h"
#include "base/semantics_rules.h"
#include "cluster/shard_calls.h"
#include "query/flow_shares.h"
#include "query/sent_rows.h"
#include "query/tables.h"
#include "query/view_db.h"
#include "record/time.h"
#include "statement/customers.h"
#include "statement/detail/run.h"
#include "statement/other_shards.h"
#include "statement/outdated_sql.h"
#include "statement/reading/plain_views.h"
#include "statement/reading/query_health.h"
#include "statement/tokens/token_conditions.h"
#include "statement/warnings/keyless_records.h"
#include "syntax/semantics_clause.h"
#include "syntax/stale_clause.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace weir::statement {
namespace {

// Counts a query's rows for the query log, and stops it when it is cancelled there.
class ListedSink final : public query::ResultSink {
  public:
    ListedSink(query::QueryLog::Running& listed, query::ResultSink& sink) : listed_(listed), sink_(sink) {}

    bool columns(const std::vector<query::QueryColumn>& columns) override {
        return sink_.columns(columns) && !listed_.is_cancelled();
    }
    bool row(const std::vector<store::Value>& values) override {
        listed_.count_row();
        return !listed_.is_cancelled() && sink_.row(values);
    }
    bool part(const query::RowPart& part) override {
        if (part.column == 0 && part.begins) listed_.count_row();
        return !listed_.is_cancelled() && sink_.part(part);
    }
    bool wanted() override { return sink_.wanted() && !listed_.is_cancelled(); }
    void spilled(std::uint64_t bytes) override { listed_.note_spilled(bytes); }

  private:
    query::QueryLog::Running& listed_;
    query::ResultSink& sink_;
};

// Names the flow that keeps this node behind, if there is one and the caller may see it.
std::string behind_text(const Run& run, const Freshness& freshness) {
    std::string text = "this node is behind, so the result may lack the newest events";
    const shard::Handle& home = run.context.catalog.home();
    const bool hides_causes = run.request.hides_causes || run.caller.streams.has_customers();
    if (freshness.stale_ms || hides_causes || home.disk_hangs()) return text;
    const auto reader = query::open_view_db(home.data_dir());
    if (!reader) return text;
    store::Reader& tables = *reader.value();
    const auto flow =
        query::in_snapshot(tables, [&] { return query::read_heavy_flow(tables, run.context.clock.wall_ms()); });
    const auto visible = catalog::within(run.context.catalog.snapshot(), run.caller.streams);
    if (!flow || !flow.value() || !has_name(*visible, flow.value()->name)) return text;
    return concat(text, ". ", flow.value()->advice());
}

}  // namespace

query::Asker asker_of(const auth::Caller& caller) {
    return {caller.name, caller.peer, caller.role == auth::Role::admin && !caller.streams.is_limited()};
}

Result<query::QuerySummary> read_rows(const Run& run, query::Pool& pool, std::string text, query::ResultSink& sink,
                                      const apply::PlainView* candidate) {
    const Context& context = run.context;
    Clock& clock = context.clock;
    const std::int64_t began_us = clock.monotonic_us();
    const std::int64_t left_ms = (run.request.deadline_us() - began_us) / 1000;
    if (left_ms <= 0) return Error{Errc::deadline, "the query ran out of time while it waited for its turn"};
    Freshness freshness = TRY(wait_for_writes(context, run.request, left_ms));
    const bool allows_stale = syntax::remove_allow_stale(text);
    const Format format = context.catalog.snapshot()->format;
    if (format >= since::corrected_queries && has_old_rules(run.request.binding))
        text = syntax::with_semantics(text, semantics_of_old_query);
    query::QueryRequest query;
    const std::optional<ExpandedQuery> expanded = TRY(ExpandedQuery::make(run, text, candidate));
    query.sql = std::move(text);
    if (expanded) query.sql = expanded->text();
    if (!run.request.first_parameters.empty())
        query.sql = with_token_conditions_first(query.sql, run.request.first_parameters);
    if (expanded) query.bindings = expanded->bindings();
    if (!run.request.binding.empty()) query.bindings.push_back({"", run.request.binding});
    query.parameters = run.request.parameters;
    query.timeout_ms = std::max<std::int64_t>(1, left_ms - (clock.monotonic_us() - began_us) / 1000);
    query.rows_max = run.request.rows_max;
    query.extends_timeout = run.request.extends_timeout;
    query.series_rows_max = run.request.series_rows_max;
    query.has_exact_parameters = run.request.has_exact_parameters;
    if (query.has_exact_parameters) query.amount_parameters = run.request.amount_parameters;
    // A near miss counts events that the query's conditions may hide from the holder of a token or a link, or from
    // the customer to whom a backend passes the answer of a saved query.
    query.wants_near_misses = !run.request.hides_causes && !query.has_exact_parameters;
    query.now_ms = clock.wall_ms();
    query.append_ms = context.catalog.home().append_clock_ms();
    query.scope = run.caller.streams;
    query.is_admin = asker_of(run.caller).sees_all;
    query.leader = context.leader();
    query.time_zone = run.request.query_zone;
    query.wants_buckets = run.request.wants_buckets;
    query.refuses_doubts = run.refuses_doubts;
    query.is_for_change = run.request.is_change;
    if (query::mentions_table(query.sql, query::QueryLog::table_name))
        query.tables.push_back(context.queries.log().table(asker_of(run.caller), clock));
    if (run.table != nullptr && run.table != run.request.table) query.tables.push_back(*run.table);
    if (run.request.table != nullptr && query::mentions_table(query.sql, run.request.table->name))
        query.tables.push_back(*run.request.table);
    if (query.scope.is_limited() && query::mentions_table(query.sql, "sys.dashboards"))
        query.tables.push_back(TRY(visible_dashboards(run)));
    const std::int64_t deadline_us = clock.monotonic_us() + query.timeout_ms * 1000;
    std::optional<std::string> result;
    if (cluster::is_sharded(context.shards) && !run.request.stays_here) {
        auto gathered = gather(run, query, freshness);
        if (!gathered && expanded) return expanded->in_own_text(std::move(gathered).error());
        result = TRY(std::move(gathered));
        query.timeout_ms = std::max<std::int64_t>(1, (deadline_us - clock.monotonic_us()) / 1000);
    }
    TRY(check_health(run, query, allows_stale, freshness));
    if (!freshness.is_current() && (run.request.worst_health || run.shows))
        freshness.warnings.emplace_back(WarningCode::behind, behind_text(run, freshness));
    const std::int64_t last_us = deadline_us + (query.extends_timeout ? limits::sql_long_result_ms * 1000 : 0);
    if (run.request.on_read) run.request.on_read(freshness, last_us);
    query.sql = by_rules_of(format, std::move(query.sql));  // only now, because version 0.9 cannot read the clause
    auto summary = result ? query::replay_rows(*result, sink) : pool.run(query, sink);
    // To the pool, a client that is not waited for any longer looks like one that has gone.
    if (!summary && summary.error().code == Errc::cancelled && clock.monotonic_us() >= last_us)
        return Error{Errc::deadline, "the query ran out of time while its client read the result"};
    if (!summary) {
        Error error = std::move(summary).error();
        if (error.code == Errc::deadline)
            append_all(error.detail, "; its time limit is ", record::format_duration(run.request.timeout_ms));
        return expanded ? expanded->in_own_text(std::move(error)) : error;
    }
    Warnings& warnings = summary.value().warnings;
    warnings.insert(warnings.begin(), freshness.warnings.begin(), freshness.warnings.end());
    for (std::string& why : freshness.missing)
        warnings.emplace_back(WarningCode::left_out, std::move(why));
    adjust_for_customers(run.caller, warnings);
    return summary;
}

Result<Freshness> wait_for_writes(const Context& context, const Request& request, std::int64_t left_ms) {
    TRY(check_ready(context));
    shard::Handle& shard = context.catalog.home();
    const std::int64_t began_us = context.clock.monotonic_us();
    for (const ShardIndex& wanted : request.min_index) {
        if (wanted.shard != shard.id() && cluster::is_sharded(context.shards)) continue;
        if (wanted.shard != shard.id())
            return make_error(Errc::invalid_argument, "min_index names shard ", wanted.shard.value,
                              ", which is not here");
        const std::int64_t spent_ms = (context.clock.monotonic_us() - began_us) / 1000;
        if (!wait_visible(context, shard, wanted.index, left_ms - spent_ms))
            return make_error(Errc::deadline, "index ", index_text(wanted.shard, wanted.index),
                              " was not applied in time; ", index_text(shard.id(), shard.visible()), " is");
    }
    if (std::ranges::count(request.min_index, shard.id(), &ShardIndex::shard) > 0) return Freshness{};
    const std::int64_t patience_ms =
        shard.knows_read_index() ? std::min(own_writes_wait_ms, left_ms) : std::min(leader_wait_ms, left_ms / 2);
    if (request.needs_only_definitions) {
        const Result<bool> has_all = shard.catch_up_definitions(std::chrono::milliseconds(patience_ms));
        return has_all ? Freshness{.is_behind = !has_all.value()} : Freshness{true, shard.stale_ms()};
    }
    // Without a majority, this node answers from what it has.
    const auto present = shard.read_index(std::chrono::milliseconds(patience_ms));
    const LogIndex wanted = present ? std::max(present.value(), request.committed) : request.committed;
    const bool is_visible = wait_visible(context, shard, wanted, patience_ms);
    if (!present) return Freshness{.is_behind = true, .stale_ms = shard.stale_ms()};
    return Freshness{.is_behind = !is_visible};
}

Outcome perform(const Run& given, const sql::Select&) {
    Run run = given;
    run.refuses_doubts = true;
    if (run.request.pool != nullptr) return {read_rows(run, *run.request.pool, run.request.text, run.sink)};
    query::Pool& pool = run.context.queries;
    const std::string& logged = run.request.logged_text.empty() ? run.request.text : run.request.logged_text;
    query::QueryLog::Running listed(pool.log(), run.context.clock, asker_of(run.caller), logged,
                                    run.request.arrived_us);
    ListedSink sink(listed, run.sink);
    // The user's own text, so that positions in errors are positions in it.
    auto summary = read_rows(run, pool, run.request.text, sink);
    const bool is_cancelled = listed.is_cancelled();
    const Status ended = listed.end(summary ? Status() : Status(summary.error()));
    if (ended && summary) warn_of_empty_topic_tables(run, summary.value());
    if (ended) return {std::move(summary)};
    const bool is_by_cancel = is_cancelled && ended.error().code == Errc::cancelled;
    return {ended.error(), is_by_cancel ? Cause::cancel_query : Cause::statement};
}

// SHOW has a worker of its own and is not listed, so it can be polled while all other workers are busy.
Outcome perform(const Run& run, const sql::Show& show) {
    std::string text = sql::show_sql(show);
    if (show.what == sql::Show::What::tables)
        text = "SELECT * FROM (" + text + ") UNION ALL SELECT name, 'plain view' FROM sys.plain_views ORDER BY name";
    Run showing = run;
    showing.shows = true;
    return {read_rows(showing, run.context.own_queries, std::move(text), run.sink)};
}

Outcome perform(const Run& run, const sql::CancelQuery& cancel) {
    TRY(run.context.queries.log().cancel(cancel.id, asker_of(run.caller)));
    return changed(run, catalog::Changed{});
}

}  // namespace weir::statement
