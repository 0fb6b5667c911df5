#include "statement/reading/query_health.h"

#include "base/ascii.h"
#include "base/reason.h"
#include "base/text.h"
#include "binder/reads.h"
#include "binder/tokens.h"
#include "catalog/pasts.h"
#include "catalog/schema_faults.h"
#include "catalog/wrong_results.h"
#include "definitions/customer_rows.h"
#include "definitions/partial_joins.h"
#include "planner/restate.h"
#include "planner/widening.h"
#include "statement/other_shards.h"
#include "statement/warnings/outdated_views.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>
#include <variant>

namespace weir::statement {
namespace {

using catalog::Fault;
using catalog::Health;

// They can be response headers, and proxies allow those only a few KiB.
constexpr std::size_t health_warnings_max = 3;

// Removes the faults of columns that the query does not read.
void keep_columns_read(const catalog::CatalogSnapshot& present, const query::QueryRequest& query,
                       std::vector<Fault>& faults) {
    if (std::ranges::all_of(faults, &std::string::empty, &Fault::column)) return;
    sql::TableShape shape;
    const sql::FindShape find_here = apply::query_shapes(present, shape);
    const auto reads = sql::query_reads(query.sql, [&](std::string_view name) {
        for (const query::TableRows& brought : query.tables)
            if (same_text(brought.name, name)) return &std::as_const(shape = {brought.name, brought.columns});
        return find_here(name);
    });
    if (!reads) return;
    std::erase_if(faults, [&reads](const Fault& fault) {
        return !fault.column.empty() && std::ranges::none_of(reads.value().columns, [&](const sql::ColumnRead& read) {
            return same_text(catalog::relation_of_table(read.table), fault.relation) &&
                   same_text(read.column, fault.column);
        });
    });
}

// A fault whose health is `current` has an origin only if a refresh has read a range that MIN has cut.
WarningCode code_of(const Fault& fault) {
    if (fault.fails == catalog::Fails::omission) return WarningCode::doubtful_input;
    if (fault.health != Health::current || !fault.column.empty()) return WarningCode::not_current;
    return fault.origin.empty() ? WarningCode::doubtful_input : WarningCode::cut_events;
}

std::string message_for(const Run& run, const Fault& fault) {
    if (fault.health == Health::current && !fault.column.empty()) return fault.why;  // it names only what is read
    if (fault.health == Health::current)
        return run.request.hides_causes || run.caller.streams.is_limited()
                   ? "some of these values may be wrong. An administrator who runs this query sees the cause"
                   : fault.why;
    return run.request.hides_causes ? fault.anonymous_message() : fault.message_for(run.caller.streams);
}

Error not_current(std::string why) {
    return with_reason(Reason::not_current, {Errc::conflict, std::move(why)});
}

// Everything apart from `require_current` accepts any health then.
Health with_stale_allowed(Health worst) {
    return worst == Health::current ? worst : Health::stopped;
}

// Whether sys.omissions lists an event behind the relation that the query's customers may read. An event without a
// partner does not count, because that would tell whether another customer's row has its key.
bool lacks_own_events(const Context& context, const query::QueryRequest& query, const apply::Definitions& present,
                      const std::string& relation) {
    std::set<ObjectId> upstream{present.source(relation)->id};
    std::vector<std::string> names, looks;
    const std::vector<apply::ViewPtr> flows = present.flows_in_order();
    for (auto flow = flows.rbegin(); flow != flows.rend(); ++flow) {
        if (!upstream.contains((*flow)->id)) continue;
        upstream.insert((*flow)->sources.begin(), (*flow)->sources.end());
        names.push_back(sql::quote_string((*flow)->name));
    }
    Request request{.text = {}, .timeout_ms = query.timeout_ms, .arrived_us = context.clock.monotonic_us()};
    request.stays_here = true;
    request.worst_health.reset();
    query::Pool& pool = context.queries;
    auth::Caller caller;
    EachRow listed([&looks](const std::vector<store::Value>& row) {
        looks.push_back(concat("SELECT 1 FROM ", sql::quoted_name(row[0].text), " WHERE _partition = ", row[1].integer,
                               " AND _offset IN (", row[2].text, ") LIMIT 1"));
    });
    (void)read_rows(
        {context, caller, request, listed}, pool,
        concat("SELECT stream, partition, group_concat(DISTINCT \"offset\") FROM sys.omissions WHERE view IN (",
               join_with(names, ", "), ") AND reason <> 'no_partner' AND \"offset\" IS NOT NULL GROUP BY 1, 2"),
        listed);
    caller.streams = sql::StreamScope().for_customers(query.scope.customers()).value();
    bool is_found = false;
    EachRow own([&is_found](const auto&) { is_found = true; });
    for (const std::string& look : looks)  // it fails if the stream is closed to customers
        if (!is_found) (void)read_rows({context, caller, request, own}, pool, look, own);
    return is_found;
}

// A change lasts, so it must not decide by a relation that lacks rows or may have wrong values, even if a query only
// warns of that. The target of a DELETE may have any health, because deleting from it is often the cure.
Status check_fault(const Run& run, const Fault& fault, Health worst, Warnings& warnings) {
    const sql::DeleteRows* deletion = run.request.deletion;
    if (deletion != nullptr && same_text(catalog::relation_of_table(deletion->name), fault.relation)) return {};
    if (fault.has_no_rows || (worst == Health::current && fault.health > worst))
        return not_current(message_for(run, fault));
    if (fails_statement(fault, worst, run.request.is_change))
        return not_current(message_for(run, fault) +
                           ". To read the rows as they are, end the statement with ALLOW STALE, or set allow_stale");
    const bool lacks_rows =
        fault.is_copying || fault.health > Health::behind || code_of(fault) == WarningCode::doubtful_input;
    if (deletion == nullptr || deletion->allows_stale || !lacks_rows) return {};
    const std::string why =
        concat(message_for(run, fault), ". To delete by its rows as they are, add ALLOW STALE after the condition");
    if (!deletion->is_explained) return not_current("nothing was deleted: " + why);
    if (warnings.empty()) warnings.emplace_back(WarningCode::would_be_refused, "this DELETE would be refused: " + why);
    return {};
}

}  // namespace

std::vector<Fault> faults_of_query(const Context& context, const query::QueryRequest& query) {
    const catalog::HealthReport::Ptr report = context.catalog.health();
    const catalog::SchemaFaults& schemas = report->schemas();
    // Any customer's event can cause such a warning, so it would tell one customer of another.
    const bool has_wrong_results = !query.scope.has_customers() && catalog::has_wrong_results(*report->definitions());
    if (report->is_all_current() && !has_wrong_results && !schemas.concerns_queries()) return {};
    // EXPLAIN and DESCRIBE read no rows, and the worker says what is wrong with any other text that does not parse.
    const auto reads = sql::query_reads(query.sql, [](std::string_view) { return nullptr; });
    if (!reads) return {};
    std::vector<Fault> faults;
    for (const std::string& table : reads.value().tables) {
        std::ranges::copy(report->faults_of(catalog::relation_of_table(table)), std::back_inserter(faults));
        if (!has_wrong_results) continue;
        const std::string relation = report->definitions()->declared_name(catalog::relation_of_table(table));
        for (std::string& why : catalog::wrong_results(*report->definitions(), relation))
            faults.push_back({.relation = relation, .why = std::move(why)});
    }
    const auto is_concerned = [&](const std::string& table) { return schemas.concerns(*report->definitions(), table); };
    if (std::ranges::any_of(reads.value().tables, is_concerned))
        std::ranges::move(schemas.of_query(*report->definitions(), query.sql), std::back_inserter(faults));
    if (faults.empty()) return faults;
    const auto visible = catalog::within(report->definitions(), query.scope);
    std::erase_if(faults, [&visible](const Fault& fault) { return !has_name(*visible, fault.relation); });
    keep_columns_read(*report->definitions(), query, faults);
    for (Fault& fault : faults)
        fault = report->shown_to(query.scope.has_customers() ? sql::StreamScope() : query.scope, std::move(fault));
    return faults;
}

std::vector<Fault> told_faults(const Context& context, const query::QueryRequest& query) {
    std::vector<Fault> faults = faults_of_query(context, query);
    if (!query.scope.has_customers()) return faults;
    const auto present = context.catalog.snapshot();
    std::erase_if(faults, [&](const Fault& fault) {
        if (fault.fails != catalog::Fails::omission) return false;
        if (present->source(fault.relation) == nullptr) return true;
        return apply::has_customer_rows(*present, fault.relation, apply::Shown::inputs) &&
               !lacks_own_events(context, query, *present, fault.relation);
    });
    return faults;
}

bool fails_statement(const Fault& fault, Health worst, bool is_change) {
    return fault.health > worst && (fault.fails == catalog::Fails::all || is_change);
}

std::optional<Request> with_rules_of_health(const Request& request, const sql::Statement& statement) {
    const sql::RowChange* change = std::get_if<sql::Insert>(&statement);
    if (change == nullptr) change = std::get_if<sql::Update>(&statement);
    if (std::holds_alternative<sql::Select>(statement) || (change != nullptr && !change->allows_stale))
        return std::nullopt;
    Request own = request;
    own.deletion = std::get_if<sql::DeleteRows>(&statement);
    // SHOW and definitions are how a fault is found and cured.
    if (change == nullptr && own.deletion == nullptr) own.worst_health.reset();
    allow_stale(own);
    return own;
}

void allow_stale(Request& request) {
    if (request.worst_health) request.worst_health = with_stale_allowed(*request.worst_health);
}

Status check_health(const Run& run, const query::QueryRequest& query, bool allows_stale, Freshness& freshness) {
    if (!run.request.worst_health) return {};
    Health worst = *run.request.worst_health;
    if (allows_stale || sql::same_word(sql::first_word(query.sql), "EXPLAIN")) worst = with_stale_allowed(worst);
    std::vector<Fault>& faults = freshness.faults;
    if (!faults.empty()) keep_columns_read(*run.context.catalog.snapshot(), query, faults);
    std::ranges::move(told_faults(run.context, query), std::back_inserter(faults));
    std::ranges::stable_sort(faults, catalog::is_worse);
    for (const Fault& fault : faults)
        TRY(check_fault(run, fault, worst, freshness.warnings));
    if (worst == Health::current && !freshness.is_current())
        return not_current(
            "this node is behind, so the result may lack the newest events; send the query again, or to another node");
    const Warnings doubts = TRY(outdated_view_doubts(run, query.sql));
    if (worst == Health::current && !doubts.empty()) return not_current("nothing was changed: " + doubts.front().text);
    for (const Fault& fault : faults) {
        if (fault.health == Health::current && !fault.column.empty() && run.request.hides_causes) continue;
        std::string message = message_for(run, fault);
        if (freshness.warnings.size() < health_warnings_max)
            add_once(freshness.warnings, {code_of(fault), std::move(message)});
    }
    add_all(freshness.warnings, doubts);
    std::erase_if(faults, [](const Fault& fault) { return fault.health == Health::current; });
    return {};
}

void warn_if_stopped(const Run& run, const std::string& name, Outcome& outcome) {
    if (!outcome.summary || !outcome.has_changed) return;
    if (const Fault fault = run.context.catalog.health()->worst_of(name); fault.health == Health::stopped)
        outcome.summary.value().warnings.emplace_back(WarningCode::not_current, message_for(run, fault));
}

void note_partial_join(const Run& run, const std::string& name, Outcome& outcome) {
    catalog::Catalog& catalog = run.context.catalog;
    const auto present = catalog.snapshot();
    const apply::ViewPtr flow = present->flow(present->declared_name(name));
    if (!outcome.summary || !outcome.has_changed || flow == nullptr) return;
    if (flow->traits().follows_rows) return;
    const catalog::HealthReport::Ptr health = catalog.health();
    for (const auto& [table_name, table] : present->views) {
        if (table->kind == apply::FlowKind::stream || table->id == flow->stream || table == flow ||
            std::ranges::count(flow->sources, table->id) == 0 ||
            std::ranges::none_of(health->faults_of(table_name), &Fault::is_copying))
            continue;
        const auto pasts = catalog::read_pasts(catalog.home(), run.context.clock);
        if (pasts && catalog::find_in(pasts.value())(flow->stream).last_arrival_ms == INT64_MIN) return;
        const log::ObjectPut fault =
            apply::partial_join(flow->replacement.is_null() ? flow->id : flow->replacement, table->id);
        (void)catalog.put_object(*apply::find_catalog_kind(fault.kind), fault.name, fault.body);  // the flow exists
        outcome.summary.value().warnings.emplace_back(
            WarningCode::not_current, concat(flow->name, " has joined its events with ", table_name,
                                             ", which is still being copied. SHOW HEALTH says what to do"));
        return;
    }
}

void warn_of_hidden_fields(const Run& run, const std::string& name, Outcome& outcome) {
    const auto present = run.context.catalog.snapshot();
    const apply::ViewPtr flow = present->flow(name);
    if (!outcome.summary || !outcome.has_changed || flow == nullptr) return;
    const auto reads = apply::reads_of(*flow, [&present](std::string_view source) { return present->source(source); });
    if (!reads) return;
    for (Fault& note : catalog::hidden_field_notes(*present, reads.value()))
        outcome.summary.value().warnings.emplace_back(WarningCode::flow_behavior, std::move(note.why));
}

}  // namespace weir::statement
