// Statements that make, change and drop definitions. To a limited key, what lies outside of its scope does not exist.
#include "base/text.h"
#include "binder/rewrite.h"
#include "binder/tokens.h"
#include "catalog/flow_faults.h"
#include "catalog/pasts.h"
#include "catalog/unwritten_events.h"
#include "definitions/customer_rows.h"
#include "definitions/registry.h"
#include "planner/flow_plan.h"
#include "planner/restate.h"
#include "record/now_default.h"
#include "sql/flow.h"
#include "sql/flow_doubts.h"
#include "sql/masks.h"
#include "sql/settle_stream.h"
#include "statement/defining/chain_consumers.h"
#include "statement/defining/column_changes.h"
#include "statement/defining/id_changes.h"
#include "statement/defining/path_changes.h"
#include "statement/defining/replacing.h"
#include "statement/defining/rollup_sources.h"
#include "statement/defining/schema_steps.h"
#include "statement/defining/type_changes.h"
#include "statement/defining/view_renames.h"
#include "statement/detail/run.h"
#include "statement/doubts.h"
#include "statement/freshness.h"
#include "statement/other_shards.h"
#include "statement/plans/pipeline.h"
#include "statement/reading/plain_views.h"
#include "statement/reading/query_health.h"
#include "statement/refreshing/refreshed_views.h"
#include "statement/schemas.h"
#include "statement/warnings/column_warnings.h"
#include "statement/warnings/doubts.h"
#include "statement/warnings/keyless_records.h"
#include "statement/warnings/untyped_columns.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace weir::statement {
namespace {

// A misspelt name in a flow reads a member that no event has. A query of the same expressions warns of that.
void warn_of_members(const Run& run, const std::vector<std::string>& expressions, const std::string& from,
                     Outcome& outcome) {
    if (!outcome.summary) return;
    std::string text = "SELECT 1";
    for (const std::string& expression : expressions)
        if (!expression.empty()) text += ", (" + expression + "\n)";
    text += " FROM " + from + "\nLIMIT 0";
    const auto present = run.context.catalog.snapshot();
    sql::TableShape shape;
    const auto query = sql::rewrite_query(text, [&](std::string_view name) -> const sql::TableShape* {
        const record::StreamPtr stream = present->source(name);
        if (stream == nullptr) return nullptr;
        shape = sql::stream_shape(stream->name, stream->schema);
        return &shape;
    });
    if (!query || query.value().members.empty()) return;
    EachRow none;
    const auto ran = read_rows(run, run.context.own_queries, std::move(text), none);
    // A flow's join matches 9 with "9" where a query's cannot, so its doubts about types come from warn_of_doubts().
    for (const Warning& warning : ran ? ran.value().warnings : Warnings())
        if (warning.code != WarningCode::mixed_types && warning.code != WarningCode::unmatched_key)
            add_once(outcome.summary.value().warnings, warning);
}

void warn_of_members(const Run& run, const sql::FlowQuery& query, Outcome& outcome) {
    std::vector<std::string> expressions = {query.where.sql, query.delete_when.sql};
    for (const sql::FlowItem& item : query.items)
        if (!item.is_star) expressions.push_back(item.value.sql);
    warn_of_members(run, expressions, sql::quoted_name(query.stream) + sql::joins_text(query.alias, query.joins),
                    outcome);
}

void warn_of_members(const Run& run, const sql::CreateView& view, Outcome& outcome) {
    std::vector<std::string> expressions = {view.where_sql};
    for (const sql::ViewKey& key : view.keys)
        if (key.kind == sql::ViewKey::Kind::expression) expressions.push_back(key.sql);
    for (const auto* items : {&view.items, &view.inner_aggregates})
        for (const sql::ViewItem& item : *items)
            expressions.insert(expressions.end(), {item.argument_sql, item.second_sql, item.filter_sql});
    warn_of_members(run, expressions, sql::quoted_name(view.stream) + sql::joins_text(view.alias, view.joins), outcome);
}

// A row view that has no window is a query, and LIMIT 0 reads no event.
void warn_of_members_in_query(const Run& run, const std::string& query, Outcome& outcome) {
    if (outcome.summary) warn_of_members(run, {}, concat("(", query, "\n)"), outcome);
}

using Snapshot = std::shared_ptr<const catalog::CatalogSnapshot>;

// Adds the doubts that the definition's SELECT and CHECKs would have in a query.
void warn_of_doubts(const Run& run, const sql::Statement& definition, Outcome& outcome) {
    if (!outcome.summary) return;
    const Snapshot present = run.context.catalog.snapshot();
    sql::TableShape shape;
    const sql::FlowDoubts doubts = sql::flow_doubts(definition, apply::query_shapes(*present, shape));
    Warnings& warnings = outcome.summary.value().warnings;
    add_all(warnings, doubts.warnings);
    for (const sql::Member& text : doubts.ordered_texts) {  // a query warns if the text holds only numbers
        EachRow none;
        const auto ran = read_rows(run, run.context.own_queries,
                                   concat("SELECT 1 FROM ", sql::quoted_name(text.stream), " ORDER BY ",
                                          sql::quoted_name(text.name), " LIMIT 0"),
                                   none);
        for (const Warning& warning : ran ? ran.value().warnings : Warnings())
            if (warning.code == WarningCode::text_order) add_once(warnings, warning);
    }
}

Warnings doubts_of_stored_view(const Run& run, const std::string& name) {
    const Snapshot present = run.context.catalog.snapshot();
    const auto view = present->view(name);
    const Result<sql::Statement> stored = sql::parse(view == nullptr ? "" : latest_statement(*view));
    sql::TableShape shape;
    return stored ? sql::flow_doubts(stored.value(), apply::query_shapes(*present, shape)).warnings : Warnings();
}

// Adds the planner's warnings about a new flow. It plans the flow again to get them.
void warn_of_plan(const Run& run, const std::string& name, Outcome& outcome) {
    if (!outcome.summary) return;
    const Snapshot present = run.context.catalog.snapshot();
    const sql::FindStream find = [&present](std::string_view source) { return present->source(source); };
    const auto view = present->view(name);
    const record::StreamPtr stream = present->stream(name);
    if (view == nullptr && stream == nullptr) return;
    const auto parsed = sql::parse(view == nullptr               ? stream->statement
                                   : view->replacement.is_null() ? view->statement
                                                                 : view->replacement_statement);
    if (!parsed) return;
    Result<apply::FlowPlan> plan = apply::FlowPlan();
    if (const auto* derived = std::get_if<sql::CreateStream>(&parsed.value())) plan = apply::plan_flow(*derived, find);
    if (const auto* create = std::get_if<sql::CreateView>(&parsed.value()))
        if (const record::StreamPtr root = present->root_stream(create->stream))
            plan = apply::plan_flow(*root, *create, find);
    if (!plan) return;
    Warnings& warnings = outcome.summary.value().warnings;
    std::ranges::copy(plan.value().warnings, std::back_inserter(warnings));
    if (std::string wait = catalog::endless_wait_warning(plan.value()); !wait.empty())
        warnings.emplace_back(WarningCode::flow_behavior, std::move(wait));
}

// The outcome of a statement about a name that the caller's key does not see. Nothing: the statement may run,
// and `name` has its declared letter case.
std::optional<Outcome> check_visible(const Run& run, const char* kind, std::string& name, bool if_exists) {
    const Snapshot visible = catalog::within(run.context.catalog.snapshot(), run.caller.streams);
    name = visible->declared_name(name);
    if (!run.caller.streams.is_limited()) return std::nullopt;
    if (visible->stream(name) != nullptr || visible->view(name) != nullptr) return std::nullopt;
    if (if_exists) return changed(run, catalog::Changed{});
    return make_error(Errc::not_found, "there is no ", kind, " named ", name);
}

// A materialized view has copied its plain views by now (copied_views.h).
Status check_is_no_plain_view(const Run& run, const std::string& name) {
    const auto view = look_up_view(run, name);
    if (!view || !view.value() || !TRY(sees_view(run, view.value()->name))) return {};
    return make_error(Errc::invalid_argument, name,
                      " is a plain view, which a derived stream or table cannot read. Write its query into this "
                      "statement, or use CREATE MATERIALIZED VIEW");
}

std::optional<Outcome> check_sources(const Run& run, std::string& stream, std::vector<sql::Join>& joins) {
    TRY(check_is_no_plain_view(run, stream));
    for (sql::Join& join : joins) {
        if (join.kind == sql::Join::Kind::each) continue;
        TRY(check_is_no_plain_view(run, join.name));
        if (auto absent = check_visible(run, "table", join.name, false)) return absent;
    }
    return check_visible(run, "stream", stream, false);
}

// Without this check, "the name is taken" would tell which streams exist.
std::optional<Outcome> check_new_name(const Run& run, const std::string& name, bool is_view) {
    if (!run.caller.streams.is_limited()) return std::nullopt;
    const Snapshot all = run.context.catalog.snapshot();
    const Snapshot visible = catalog::within(all, run.caller.streams);
    if (is_view && visible->view(name) != nullptr) return std::nullopt;
    if (!run.caller.streams.has(name))
        return Outcome{run.context.auth.check_unlimited(run.caller, "the name " + name).error(), Cause::access};
    if (all->views.find(name) != nullptr && visible->views.find(name) == nullptr)
        return Outcome{make_error(Errc::already_exists, "the name ", name, " is taken; choose another")};
    return std::nullopt;
}

// The message is the one that a node of several shards has for a name that does not exist.
Status check_shard_of(const Run& run, const sql::CreateStream& create) {
    if (!run.caller.streams.is_limited() || create.shard_of.empty()) return {};
    const Snapshot all = run.context.catalog.snapshot();
    if (has_name(*all, create.name) && !create.or_replace) return {};  // nothing is created
    if (has_name(*catalog::within(all, run.caller.streams), create.shard_of)) return {};
    return make_error(Errc::not_found, "there is no stream or table named ", create.shard_of);
}

// CASCADE would drop flows that the key does not see, with their events and rows, and the refusal would name them.
std::optional<Outcome> check_dependents(const Run& run, const std::string& name, const char* doing = "dropping ") {
    if (!run.caller.streams.is_limited()) return std::nullopt;
    const Snapshot all = run.context.catalog.snapshot();
    const Snapshot visible = catalog::within(all, run.caller.streams);
    const record::StreamPtr stream = all->source(name);
    if (stream == nullptr) return std::nullopt;
    std::vector<ObjectId> dropped{stream->id};
    for (std::size_t i = 0; i < dropped.size(); ++i) {
        for (const auto& flow : all->views) {
            if (std::ranges::count(flow.value->sources, dropped[i]) == 0) continue;
            if (visible->views.find(flow.name) == nullptr) {
                const std::string what = doing + name + " with flows that the key does not see";
                return Outcome{run.context.auth.check_unlimited(run.caller, what).error(), Cause::access};
            }
            if (std::ranges::count(dropped, flow.value->id) == 0) dropped.push_back(flow.value->id);
        }
    }
    return std::nullopt;
}

// A mistyped subject would turn every event into a dead letter.
Status check_subject(const Run& run, const std::string& name) {
    const auto has_versions = [&] {
        const auto object = apply::find_in(run.context.catalog.snapshot()->objects)({apply::subject_kind_name, name});
        return apply::Subject::of(object.value().get()).latest() != nullptr;
    };
    if (name.empty()) return {};
    if (!has_versions()) (void)catch_up_with_leader(run.context);  // another node may just have registered it
    if (!has_versions()) TRY(copy_schemas(run.context));
    if (has_versions() && apply::has_subject(run.caller.streams, name)) return {};
    return make_error(Errc::not_found, "there is no subject '", name,
                      "'; register a schema first: weir schema register");
}

// `feature` rewrites events before they are stored.
Status check_takes_json(const Run& run, const char* feature, const std::string& stream, const std::string& subject) {
    record::Schema schema;
    schema.subject = subject;
    const Snapshot present = run.context.catalog.snapshot();
    const apply::FindObject find = apply::find_in(present->objects);
    const std::string name = apply::subject_of(stream, schema);
    const apply::Subject versions = apply::Subject::of(TRY(find({apply::subject_kind_name, name})).get());
    if (versions.latest() == nullptr ||
        TRY(apply::StoredSchema::load(find, versions.latest()->id)).type == schemas::Type::json)
        return {};
    return make_error(Errc::invalid_argument, feature, " only applies to JSON, and subject '", name,
                      "' is Avro or Protobuf");
}

// Otherwise the ALTER would succeed, and every later record of the stream's producers would be refused.
Status check_rewrites(const Run& run, const sql::AlterStream& alter) {
    const record::StreamPtr stream = run.context.catalog.snapshot()->stream(alter.name);
    if (stream == nullptr) return {};
    const std::string subject = alter.subject.value_or(stream->schema.subject);
    const bool keeps_masks = alter.subject && stream->schema.masks.size() > alter.dropped_masks.size();
    if (keeps_masks || !alter.added_masks.empty() || (alter.masks && !alter.masks->empty()))
        TRY(check_takes_json(run, "MASK", alter.name, subject));
    if (!alter.added_masks.empty() || alter.masks) {
        const auto stored = sql::parse_as<sql::CreateStream>(stream->statement);
        const Result<sql::CreateStream> next = stored ? sql::altered(stored.value(), alter) : stored;
        if (next) TRY(sql::check_masks_reach_columns(stream->schema.masks, next.value().schema));
    }
    bool writes_time = alter.subject && record::has_now_defaults(stream->schema);
    for (const sql::AlterStream::NewColumn& added : alter.columns)
        writes_time = writes_time || record::has_now_default(added.column);
    for (const sql::AlterStream::ColumnChange& change : alter.changes)
        writes_time = writes_time || record::has_now_default(change.to.column);
    return writes_time ? check_takes_json(run, "DEFAULT now()", alter.name, subject) : Status();
}

// Sinks, sources and groups know a stream by its name and by its id, which would part. Apply asks about flows.
Status check_unused(const Run& run, const std::string& name) {
    auth::Caller all = run.caller;
    all.streams = all.groups = {};
    const std::string is = " = " + sql::quote_string(name);
    std::string users;
    bool has_source = false;
    EachRow rows([&](const auto& row) {
        append_all(users, users.empty() ? "" : ", ", row.at(0).text, " ", row.at(1).text);
        has_source = has_source || row.at(0).text == "source";
    });
    const std::string text =
        concat("SELECT 'sink', name FROM sys.sinks WHERE relation", is,
               " UNION SELECT 'source', name FROM sys.sources WHERE relation", is,
               " UNION SELECT 'source', source FROM sys.source_tables WHERE state <> 'skipped' AND relation", is,
               " UNION SELECT 'consumer group', group_name FROM sys.group_offsets WHERE stream", is, " LIMIT 10");
    const Request request{
        .text = text, .arrived_us = run.context.clock.monotonic_us(), .committed = run.request.committed};
    TRY(read_rows({run.context, all, request, rows}, run.context.own_queries, text, rows));
    if (users.empty()) return {};
    const bool sees_all = !run.caller.streams.is_limited() && !run.caller.groups.is_limited();
    return make_error(
        Errc::conflict, name, " is used by ", sees_all ? users : "a sink, a source or a consumer group",
        ": drop what uses it, and create that again afterwards",
        has_source || !sees_all ? ". A source of MQTT misses the messages that are published in between" : "");
}

// Scopes go by names, so a key can move a stream only between two names that it has.
std::optional<Outcome> check_rename(const Run& run, const sql::AlterStream& alter) {
    const Snapshot present = run.context.catalog.snapshot();
    if (present->stream(alter.name) == nullptr) return std::nullopt;  // the catalog says so
    std::vector<std::string> names{alter.name};
    if (alter.is_swap) {
        if (auto absent = check_visible(run, "stream", names.emplace_back(alter.new_name), false)) return absent;
    } else if (auto refused = check_new_name(run, alter.new_name, false)) {
        return refused;
    }
    for (const std::string& name : names) {
        if (auto refused = check_dependents(run, name, "renaming ")) return refused;
        TRY(check_unused(run, name));
    }
    return std::nullopt;
}

constexpr std::int64_t last_events_wait_ms = 200;  // a DROP must also work while apply is stuck

// Returns the warning for the DROP of a stream that still gets events, or "".
std::string running_sender_warning(const Run& run, const std::string& name) {
    constexpr std::int64_t recent_ms = 5 * 60'000;
    const record::StreamPtr stream = run.context.catalog.snapshot()->stream(name);
    if (stream == nullptr || stream->is_derived) return {};
    const shard::Handle& home = run.context.catalog.home();
    const Result<catalog::Pasts> pasts = catalog::read_pasts(home, run.context.clock);
    const std::int64_t now_ms = std::max(home.append_clock_ms(), run.context.clock.wall_ms());
    if (!pasts || catalog::find_in(pasts.value())(stream->id).last_arrival_ms < now_ms - recent_ms) return {};
    const char* const sequel =
        !stream->schema.masks.empty() ? "It had a MASK, so they get an error until an admin creates it again"
        : apply::has_customer_rows(*run.context.catalog.snapshot(), name, apply::Shown::rows)
            ? "It was PER CUSTOMER, so they get an error until an admin creates it again"
            : "Unless streams.undeclared is deny, the next event creates an undeclared stream with the default RETAIN";
    return concat(name, " got events in the last 5 minutes, so stop its senders. ", sequel);
}

// Returns the warnings for the DROP of a stream whose lossless sinks are behind. A limited key learns no sink's name.
Warnings unwritten_events_warnings(const Run& run, const std::string& name,
                                   const std::vector<catalog::UnwrittenEvents>& lost) {
    const bool is_named = !run.caller.streams.is_limited() && !run.caller.groups.is_limited();
    Warnings warnings;
    for (const catalog::UnwrittenEvents& one : lost)
        warnings.emplace_back(WarningCode::lost_rows,
                              concat("this gives up ", one.count_text(), " of ", name, " that ",
                                     is_named ? concat("sink ", one.sink) : "a lossless sink",
                                     " has not written. To lose none, wait for a lag of 0 before a DROP"));
    return warnings;
}

// A name is absent only if nothing is on its way either: a CREATE whose sender has given up waiting could otherwise
// take effect after a successful DROP IF EXISTS.
Result<catalog::Changed> drop_object(const Run& run, const sql::DropObject& drop) {
    catalog::Catalog& catalog = run.context.catalog;
    auto dropped = catalog.drop(drop);
    const bool is_absent = dropped ? !dropped.value().did : dropped.error().code == Errc::not_found;
    if (!is_absent || catalog.home().visible() >= run.request.committed) return dropped;
    if (wait_visible(run.context, catalog.home(), run.request.committed, own_writes_wait_ms)) return catalog.drop(drop);
    const std::string why = "what was committed before is not applied yet, so nobody can say whether there is " +
                            drop.name + "; nothing was dropped: ";
    if (catalog.home().disk_full()) return make_error(Errc::disk_full, why, "free space, then send it again");
    return make_error(Errc::overloaded, why, "send it again later");
}

}  // namespace

Outcome changed(const Run& run, const Result<catalog::Changed>& change) {
    const shard::Handle& shard = run.context.catalog.home();
    if (!change) {
        Error error = change.error();
        if (error.code == Errc::timed_out && shard.disk_full())
            error.detail += "; the disk is full, and it may be waiting for room: free some space";
        return {std::move(error)};
    }
    // IF [NOT] EXISTS that did nothing rests on what is visible now.
    query::QuerySummary summary{change.value().index.value > 0 ? change.value().index : shard.visible()};
    summary.warnings = change.value().warnings;
    return {summary, Cause::statement, change.value().did};
}

Outcome perform(const Run& run, const sql::CreateStream& as_written) {
    sql::CreateStream create = as_written;
    for (sql::FlowQuery* select : create.query ? create.query->selects() : std::vector<sql::FlowQuery*>())
        if (auto absent = check_sources(run, select->stream, select->joins)) return std::move(*absent);
    if (auto refused = check_new_name(run, create.name, false)) return std::move(*refused);
    TRY(check_shard_of(run, create));
    catalog::Catalog& catalog = run.context.catalog;
    const bool writes = !create.if_not_exists || catalog.snapshot()->streams.find(create.name) == nullptr;
    if (writes) TRY(check_disk_space(run.context));
    const Snapshot present = catalog.snapshot();
    const record::StreamPtr stream = present->stream(create.name);
    if (create.or_replace && stream != nullptr) TRY(check_new_select(run, *present, *stream, create));
    TRY(sql::settle_stream(create, stream ? &stream->schema : nullptr, present->format));
    sql::settle_limits(create, stream ? &stream->schema : nullptr, present->format);
    if (const Status known = check_subject(run, create.schema.subject); writes && !known) return {known.error()};
    if (writes)
        TRY(sql::check_masks_reach_columns(stream ? stream->schema.masks : std::vector<record::Mask>(), create.schema));
    if (!create.schema.masks.empty()) TRY(check_takes_json(run, "MASK", create.name, create.schema.subject));
    if (!create.query && record::has_now_defaults(create.schema))
        TRY(check_takes_json(run, "DEFAULT now()", create.name, create.schema.subject));
    const bool rebuilds = stream != nullptr && create.or_replace && create.query && create.query->rebuild;
    if (auto refused = rebuilds ? check_dependents(run, create.name, "rebuilding ") : std::nullopt)
        return std::move(*refused);
    if (rebuilds) TRY(await_consumers(run, create.name, *create.query->rebuild));
    Outcome outcome = changed(run, catalog.create(create));
    if (const record::StreamPtr made = catalog.snapshot()->stream(create.name); made != nullptr && outcome.has_changed)
        std::ranges::move(warnings_of_columns(create, *made), std::back_inserter(outcome.summary.value().warnings));
    if (writes) warn_of_doubts(run, as_written, outcome);
    if (!as_written.query) warn_of_unread_values(run, stream, create.name, outcome);
    if (as_written.query) warn_if_stopped(run, create.name, outcome);
    if (as_written.query) note_partial_join(run, create.name, outcome);
    if (as_written.query && as_written.query->is_from_topic) warn_of_keyless_records(run, create.name, outcome);
    if (!as_written.query || as_written.query->is_from_topic || as_written.query->is_changes) return outcome;
    warn_of_plan(run, create.name, outcome);
    warn_of_hidden_fields(run, create.name, outcome);
    if (const record::StreamPtr source = present->stream(create.query->stream);
        outcome.summary && create.is_table && source != nullptr && source->schema.needs_keys()) {
        outcome.summary.value().warnings.emplace_back(
            WarningCode::flow_behavior,
            concat(
                source->name,
                " is compacted, and this table can differ from what its consumers see: here the latest "
                "event time wins, not the last record, and a column is also NULL if it cannot read its key or value. "
                "For the last record of each key, use CREATE TABLE ",
                sql::quoted_if_needed(create.name), " FROM TOPIC ", sql::quoted_if_needed(source->name)));
    }
    for (const sql::FlowQuery* select : as_written.query->selects())
        warn_of_members(run, *select, outcome);
    return outcome;
}

Outcome perform(const Run& run, const sql::CreateView& as_written) {
    sql::CreateView create = as_written;
    if (auto absent = create.is_refreshed() ? std::nullopt : check_sources(run, create.stream, create.joins))
        return std::move(*absent);
    if (auto refused = check_new_name(run, create.name, true)) return std::move(*refused);
    if (create.or_replace)
        if (auto refused = check_dependents(run, create.name, "replacing ")) return std::move(*refused);
    if (create.is_refreshed()) return create_refreshed_view(run, create);
    catalog::Catalog& catalog = run.context.catalog;
    const bool writes = !create.if_not_exists || catalog.snapshot()->views.find(create.name) == nullptr;
    if (writes) TRY(check_disk_space(run.context));
    TRY(check_source_has_its_windows(run.context, create));
    if (create.or_replace && !create.takes_current_tables) TRY(check_same_partners(run, create.name, &create));
    Warnings of_sinks = create.or_replace ? replaced_view_warnings(run, create.name) : Warnings();
    Outcome outcome = changed(run, catalog.create(create));
    if (outcome.has_changed) outcome.summary.value().warnings = std::move(of_sinks);
    warn_if_stopped(run, create.name, outcome);
    note_partial_join(run, create.name, outcome);
    const auto made = catalog.snapshot()->view(create.name);
    const Result<sql::CreateView> stored = made == nullptr ? create : sql::stored_view(latest_statement(*made));
    const bool is_row_view = stored && stored.value().is_row_view;
    warn_of_plan(run, create.name, outcome);
    warn_of_hidden_fields(run, create.name, outcome);
    if (writes) warn_of_doubts(run, as_written, outcome);
    if (writes) warn_of_untyped_columns(run, create.name, create.query.sql, outcome);
    if (is_row_view) {
        if (writes) warn_of_members_in_query(run, create.query.sql, outcome);
        return outcome;
    }
    warn_of_members(run, as_written, outcome);
    if (outcome.summary && !create.window.warning.empty())
        outcome.summary.value().warnings.emplace_back(WarningCode::flow_behavior, create.window.warning);
    return outcome;
}

Outcome perform(const Run& run, const sql::RebuildView& as_written) {
    sql::RebuildView rebuild = as_written;
    if (auto absent = check_visible(run, "materialized view", rebuild.name, rebuild.if_exists))
        return std::move(*absent);
    if (auto refused = check_dependents(run, rebuild.name, "rebuilding ")) return std::move(*refused);
    if (const auto view = run.context.catalog.snapshot()->flow(rebuild.name);
        view != nullptr && view->type == apply::FlowType::refreshed_view)
        return rebuild_refreshed_view(run, *view, rebuild.sent);
    TRY(check_disk_space(run.context));
    if (!rebuild.takes_current_tables) TRY(check_same_partners(run, rebuild.name));
    Warnings of_sinks = replaced_view_warnings(run, rebuild.name);
    Outcome outcome = changed(run, run.context.catalog.rebuild(rebuild));
    if (outcome.has_changed) outcome.summary.value().warnings = std::move(of_sinks);
    note_partial_join(run, rebuild.name, outcome);
    return outcome;
}

Outcome perform(const Run& run, const sql::AlterView& as_written) {
    if (auto renamed = rename_plain_view(run, as_written)) return std::move(*renamed);
    sql::AlterView alter = as_written;
    if (auto absent = check_visible(run, "materialized view", alter.name, alter.if_exists)) return std::move(*absent);
    if (auto refused = check_dependents(run, alter.name, "changing ")) return std::move(*refused);
    Result<Warnings> warnings = check_column_changes(run, alter);
    if (!warnings)
        return {warnings.error(), warnings.error().code == Errc::forbidden ? Cause::access : Cause::statement};
    if (alter.changes_columns()) {
        TRY(check_disk_space(run.context));
        warnings = replaced_view_warnings(run, alter.name);
    } else if (!alter.new_name.empty()) {
        if (auto refused = check_new_name(run, alter.new_name, true)) return std::move(*refused);
        TRY(check_unused(run, alter.name));
    }
    const Warnings known = doubts_of_stored_view(run, alter.name);
    Outcome outcome = changed(run, run.context.catalog.alter(alter));
    if (outcome.has_changed) outcome.summary.value().warnings = std::move(warnings).value();
    if (outcome.has_changed && !alter.added.empty())
        for (const Warning& doubt : doubts_of_stored_view(run, alter.name))
            if (std::ranges::count(known, doubt) == 0) add_once(outcome.summary.value().warnings, doubt);
    if (alter.new_name.empty()) return outcome;
    follow_rename(run, alter.name, alter.new_name, outcome);
    return outcome;
}

// ALTER and DROP run on a full disk, because they are how space is freed, unless they rewrite rows or ids.
Outcome perform(const Run& run, const sql::AlterStream& as_written) {
    sql::AlterStream alter = as_written;
    if (auto absent = check_visible(run, alter.is_table ? "table" : "stream", alter.name, alter.if_exists))
        return std::move(*absent);
    if (const record::StreamPtr named = run.context.catalog.snapshot()->stream(alter.name))
        alter.is_table = alter.is_table && named->is_table();  // on a stream, ALTER TABLE means ALTER STREAM
    TRY(sql::settle_stream(alter, run.context.catalog.snapshot()->format));
    sql::settle_limits(alter, run.context.catalog.snapshot()->format);
    if (alter.rebuild) {
        if (auto refused = check_dependents(run, alter.name, "rebuilding ")) return std::move(*refused);
        TRY(check_disk_space(run.context));
        TRY(await_consumers(run, alter.name, *alter.rebuild));
        return changed(run, run.context.catalog.alter(alter));
    }
    if (alter.schema_step) return perform_schema_step(run, std::move(alter));
    TRY(check_subject(run, alter.subject.value_or("")));
    TRY(check_rewrites(run, alter));
    if (auto refused = alter.new_name.empty() ? std::nullopt : check_rename(run, alter)) return std::move(*refused);
    if (auto refused = alter.changes.empty() && (!alter.is_table || alter.columns.empty())
                           ? std::nullopt
                           : check_dependents(run, alter.name, "changing the columns of "))
        return std::move(*refused);
    Warnings warnings = warnings_of_new_paths(run, alter);
    add_all(warnings, TRY(add_paths_of_new_names(run, alter)));
    Result<Warnings> checked = check_column_changes(run, alter);
    if (!checked) return {checked.error(), checked.error().code == Errc::forbidden ? Cause::access : Cause::statement};
    TRY(check_new_types(run, alter));
    std::ranges::move(checked.value(), std::back_inserter(warnings));
    std::ranges::move(warnings_of_missed_values(run, alter), std::back_inserter(warnings));
    if (alter.is_swap) warnings = TRY(check_swap(run, alter));
    TRY(check_doubts(run.context, run.caller, SqlUse::definition, warnings));
    const record::StreamPtr before = run.context.catalog.snapshot()->stream(alter.name);
    if (alter.dedup_key) {
        if (auto refused = check_dependents(run, alter.name, "changing the DEDUP KEY of ")) return std::move(*refused);
        TRY(check_disk_space(run.context));
    }
    Outcome outcome = changed(run, run.context.catalog.alter(alter));
    if (outcome.has_changed && alter.dedup_key && before != nullptr) finish_new_key(run, *before, warnings);
    if (outcome.summary) outcome.summary.value().warnings = std::move(warnings);
    if (outcome.has_changed) warn_of_doubts(run, new_checks_of(as_written), outcome);
    if (!alter.new_name.empty() && !alter.is_swap) {
        // Scripts rely on ALTER STREAM leaving plain views at the name, so that they read the stream that gets it next.
        if (as_written.is_table) follow_rename(run, alter.name, alter.new_name, outcome);
    }
    if (alter.new_name.empty()) warn_of_unread_values(run, before, alter.name, outcome);
    return outcome;
}

Outcome perform(const Run& run, const sql::DropObject& as_written) {
    if (auto dropped = drop_plain_view(run, as_written)) return std::move(*dropped);
    sql::DropObject drop = as_written;
    const char* const kind = drop.is_table ? "table" : "stream";
    if (auto absent = check_visible(run, drop.is_view ? "view" : kind, drop.name, drop.if_exists))
        return std::move(*absent);
    if (auto refused = check_dependents(run, drop.name)) return std::move(*refused);
    shard::Handle& home = run.context.catalog.home();
    (void)wait_visible(run.context, home, run.request.committed, last_events_wait_ms);
    std::string warning = running_sender_warning(run, drop.name);
    const auto unwritten = catalog::count_unwritten_events(run.context.catalog, drop.name);
    Result<catalog::Changed> dropped = drop_object(run, drop);
    if (dropped && dropped.value().did) {
        catalog::report_unwritten_events(run.context.catalog, drop.name, unwritten);
        std::ranges::move(unwritten_events_warnings(run, drop.name, unwritten),
                          std::back_inserter(dropped.value().warnings));
    }
    if (dropped && dropped.value().did && !warning.empty())
        dropped.value().warnings.emplace_back(WarningCode::affects_connector, std::move(warning));
    return changed(run, dropped);
}

Outcome perform(const Run& run, const sql::RefreshView& refresh) {
    (void)catch_up_with_leader(run.context);
    std::string name = refresh.name;
    if (auto absent = check_visible(run, "materialized view", name, false)) return std::move(*absent);
    return refresh_view(run, name);
}

Outcome perform(const Run& run, const sql::FlushView& as_written) {
    sql::FlushView flush = as_written;
    if (auto absent = check_visible(run, "view", flush.name, false)) return std::move(*absent);
    TRY(check_disk_space(run.context));
    return changed(run, run.context.catalog.flush(flush));
}

Outcome perform(const Run& run, const sql::ChangeOmissions& as_written) {
    sql::ChangeOmissions alter = as_written;
    if (auto absent = check_visible(run, "flow", alter.name, false)) return std::move(*absent);
    if (alter.change == record::OmissionChange::resend) TRY(check_disk_space(run.context));
    return changed(run, run.context.catalog.change_omissions(alter));
}

// Connections belong to the whole server, so a limited key cannot use sinks and sources.
Outcome perform(const Run& run, const sql::ChangeConnector& change) {
    const Status allowed = run.context.auth.check_unlimited(run.caller, "a sink or source");
    if (!allowed) return {allowed.error(), Cause::access};
    if (!run.context.change_connector) return Error{Errc::unsupported, "this server runs no sinks or sources"};
    TRY(check_ready(run.context));
    return changed(run, run.context.change_connector(change));
}

// alert/ applies the key's scope.
Outcome perform(const Run& run, const sql::ChangeAlert& change) {
    if (!run.context.change_alert) return Error{Errc::unsupported, "this server runs no alerts"};
    TRY(check_ready(run.context));
    const Result<catalog::Changed> result = run.context.change_alert(change, run.caller);
    if (!result && result.error().code == Errc::forbidden) return {result.error(), Cause::access};
    Outcome outcome = changed(run, result);
    if (!outcome.summary || change.verb != sql::ChangeAlert::Verb::create) return outcome;
    // The alert's query cannot be tried while a view that it reads is being built. These warnings need only its text.
    if (const auto query = sql::rewrite_query(change.query, [](std::string_view) { return nullptr; }))
        add_all(outcome.summary.value().warnings, query.value().warnings);
    return outcome;
}

}  // namespace weir::statement
