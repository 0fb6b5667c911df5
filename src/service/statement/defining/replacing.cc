#include "statement/defining/replacing.h"

#include "base/ascii.h"
#include "binder/tokens.h"
#include "catalog/pasts.h"
#include "planner/flow_plan.h"
#include "planner/replace_view.h"
#include "record/time.h"
#include "record/time_rule.h"
#include "sql/alter_view.h"
#include "sql/column_paths.h"
#include "sql/difference.h"
#include "sql/masks.h"
#include "statement/plans/pipeline.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace weir::statement {
namespace {

// The first column of a query's rows, with commas between them. Nothing: the query failed.
std::optional<std::string> listed_by(const Run& run, const auth::Caller& caller, const std::string& text) {
    std::string list;
    EachRow rows([&list](const auto& row) { append_all(list, list.empty() ? "" : ", ", row.at(0).text); });
    const Request request{
        .text = text, .arrived_us = run.context.clock.monotonic_us(), .committed = run.request.committed};
    if (!read_rows({run.context, caller, request, rows}, run.context.own_queries, text, rows)) return std::nullopt;
    return list;
}

auth::Caller without_scope(auth::Caller caller) {
    caller.streams = {};
    return caller;
}

bool may_have_events(const Run& run, const record::Stream& stream) {
    return listed_by(run, run.caller, "SELECT 'yes' FROM " + sql::quoted_name(stream.name) + " LIMIT 1") != "";
}

// Whether `column` reads what `shown` reads, or a member of that.
bool reads_part_of(const record::Column& column, const record::Column& shown) {
    if (column.source != shown.source || column.header != shown.header) return false;
    // Stored events may have their value at any path of `shown`.
    if (column.path == shown.path || column.has_path(shown.path))
        return std::ranges::all_of(shown.further_paths, [&](const auto& one) { return column.has_path(one.steps); });
    return shown.type == record::ColumnType::json && shown.path.size() < column.path.size() &&
           std::equal(shown.path.begin(), shown.path.end(), column.path.begin());
}

std::string paths_text(const record::Column& column) {
    return column.further_paths.empty() ? column.path_text : sql::source_text(column);
}

bool reads_times_alike(const record::Column& a, const record::Column& b) {
    if (a.written_type() != record::ColumnType::timestamp || b.written_type() != record::ColumnType::timestamp)
        return true;
    const auto rule_of = [](const record::Column& column) {
        return column.time_rule == nullptr ? std::pair<std::string, std::string>()
                                           : std::pair(column.time_rule->format(), column.time_rule->zone());
    };
    return rule_of(a) == rule_of(b);
}

// Of a stream in another shard only the names are known.
record::Schema schema_by_names(const std::vector<query::QueryColumn>& shown) {
    record::Schema schema;
    for (const query::QueryColumn& column : shown) {
        schema.columns.push_back(sql::member_column(column.name, std::nullopt));
        if (column.name == "payload") schema.columns.back().path.clear();
    }
    return schema;
}

void warn_of_columns(const record::Stream& target, const std::string& source, const record::Schema& schema,
                     Warnings& warnings) {
    constexpr std::string_view keeps = "a copy keeps each event's bytes, and ";
    std::string unshown;
    for (const record::Column& column : target.schema.columns) {
        // The first kind gets the source's time, and the second shows the whole event.
        if (column.source == record::ColumnSource::timestamp ||
            (column.source == record::ColumnSource::value && column.path.empty()))
            continue;
        const int same = schema.column(column.name);
        const record::Column* old = same < 0 ? nullptr : &schema.columns[static_cast<std::size_t>(same)];
        const auto is_read = [&column](const record::Column& shown) { return reads_part_of(column, shown); };
        if (old != nullptr && !is_read(*old))  // after RENAME COLUMN, for example
            warnings.emplace_back(WarningCode::changed_values,
                                  concat(keeps, "the column ", column.name, " is FROM ", paths_text(*old), " in ",
                                         source, ", but FROM ", paths_text(column), " in ", target.name));
        else if (old != nullptr && !reads_times_alike(column, *old))
            warnings.emplace_back(WarningCode::changed_values,
                                  concat(keeps, "the column ", column.name, " has another FORMAT or ZONE in ",
                                         target.name, " than in ", source));
        else if (std::ranges::none_of(schema.columns, is_read))
            append_all(unshown, unshown.empty() ? "" : ", ", column.name, " (FROM ", column.path_text, ")");
    }
    if (unshown.empty()) return;
    warnings.emplace_back(WarningCode::changed_values,
                          concat(keeps, "these columns of ", target.name, " read what no column of ", source,
                                 " shows, so they may be NULL: ", unshown,
                                 ". To fill columns by their position, list them after INSERT INTO ",
                                 sql::quoted_if_needed(target.name)));
}

// `next` takes the name of `old`.
Status check_swapped_masks(const record::Stream& old, const record::Stream& next, const sql::AlterStream& alter) {
    const std::vector<record::Mask> lost = sql::missing_masks(old.schema.masks, next.schema.masks, alter.dropped_masks);
    if (lost.empty()) return {};
    return make_error(
        Errc::conflict, old.name, " has", sql::masks_text(lost), ", which ", next.name, " lacks, so the senders of ",
        old.name, " would store those values in clear text. First run ALTER STREAM ", sql::quoted_if_needed(next.name),
        " ADD", sql::masks_text(lost), ". To end those masks for the name ", old.name,
        " instead, put this after the SWAP: , ", sql::drop_masks_text(lost));
}

Warnings warnings_of_swap(const Run& run, const record::Stream& first, const record::Stream& second) {
    Warnings warnings;
    const bool is_first_used = may_have_events(run, first), is_second_used = may_have_events(run, second);
    // Senders use the name of the stream that has events.
    const auto check_name = [&](const record::Stream& old, const record::Stream& next, bool is_old_used) {
        if (is_old_used && next.schema.needs_keys())
            warnings.emplace_back(
                WarningCode::changed_values,
                concat(old.name,
                       " is compacted, and a copy stores the old events after the new ones, so the old "
                       "value of a key wins for good. Stop the producers until the copy is done, or "
                       "leave out the keys that they have written since the SWAP"));
    };
    if (is_first_used || !is_second_used) check_name(first, second, is_first_used);
    if (is_second_used || !is_first_used) check_name(second, first, is_second_used);
    if (run.caller.streams.is_limited() || (!is_first_used && !is_second_used)) return warnings;
    // SWAP is refused while a sink reads either stream, so only the audit trail still knows of one.
    const std::string dropped =
        listed_by(run, run.caller,
                  "SELECT DISTINCT object FROM sys.audit WHERE action = 'statement' AND time > ago('1d') AND "
                  "detail LIKE '%DROP SINK%' LIMIT 10")
            .value_or("");
    if (!dropped.empty())
        warnings.emplace_back(
            WarningCode::affects_connector,
            concat("a sink that you create again writes the copied events to its target a second time: "
                   "give the sink a KEY or a new target. Empty the old target only if the stream still has all of its "
                   "events, which it rarely has for a LOSSLESS sink. Sinks that were dropped within a day: ",
                   dropped));
    return warnings;
}

}  // namespace

Warnings copy_warnings(const Run& run, const record::Stream& target, const std::string& source,
                       const std::vector<query::QueryColumn>& shown) {
    Warnings warnings;
    const auto visible = catalog::within(run.context.catalog.snapshot(), run.caller.streams);
    const record::StreamPtr here = visible->stream(visible->declared_name(source));
    if (here != nullptr && target.retain_ms < here->retain_ms)
        warnings.emplace_back(WarningCode::lost_rows,
                              concat(target.name, " keeps events for a shorter time than ", here->name,
                                     ": if the copy replaces the original, raise its RETAIN"));
    warn_of_columns(target, here != nullptr ? here->name : source,
                    here != nullptr ? here->schema : schema_by_names(shown), warnings);
    if (const std::string paths = here != nullptr ? sql::lost_masks(here->schema, target.schema) : ""; !paths.empty())
        warnings.emplace_back(WarningCode::unmasked_values,
                              concat(target.name, " lacks the MASK that ", here->name, " has for ", paths,
                                     ": the copied values stay masked, but new events are stored with theirs"));
    if (target.schema.needs_keys() && may_have_events(run, target))
        warnings.emplace_back(WarningCode::changed_values,
                              concat(target.name,
                                     " is compacted and already had events. The copied ones come after them, so where "
                                     "both have a key, the copied value wins: send the newer values again"));
    const std::string sinks =
        listed_by(
            run, without_scope(run.caller),
            "SELECT name FROM sys.sinks WHERE relation = " + sql::quote_string(target.name) + " ORDER BY 1 LIMIT 10")
            .value_or("");
    // The names of sinks are for keys without a scope.
    if (!sinks.empty())
        warnings.emplace_back(
            WarningCode::affects_connector,
            concat("the sinks of ", target.name, run.caller.streams.is_limited() ? "" : " (" + sinks + ")",
                   " write the copied events as new ones, so a target that has them from before gets "
                   "every row twice, unless its sink has a KEY"));
    return warnings;
}

Status check_new_select(const Run& run, const catalog::CatalogSnapshot& present, const record::Stream& stream,
                        sql::CreateStream& next) {
    if (!stream.is_derived || !next.query || next.query->is_from_topic) return {};
    sql::FlowQuery& query = *next.query;
    const sql::CreateStream stored = TRY(sql::parse_as<sql::CreateStream>(stream.statement));
    // If the flow was created FROM NOW, that clause is part of its definition, and says nothing about a change.
    const bool was_from_now = stored.query && stored.query->from_now;
    if (!stored.query || is_same_select(present, stored, next)) {
        if (!was_from_now || query.from_now) query.rebuild.reset();
        return {};
    }
    if (query.rebuild && query.from_now && !was_from_now)
        return Error{Errc::invalid_argument,
                     "REBUILD uses the new SELECT for all events, and FROM NOW only for later ones: leave one out"};
    if (query.rebuild || query.keeps_results || (query.from_now && !was_from_now)) return {};
    const auto find = [&present](std::string_view name) { return present.source(name); };
    sql::CreateStream rebuilt = next;
    rebuilt.query->rebuild.emplace();
    const Result<sql::CreateStream> settled = apply::settle_flow(rebuilt, &stored, find, present.format);
    if (!settled || !sql::check_change(stored, settled.value())) return {};  // the catalog says why
    const bool needs_rebuild =
        !stored.query->unions.empty() || !query.unions.empty() || stored.query->lateness_ms || query.lateness_ms ||
        (stored.is_table && settled.value().schema.columns.size() == stored.schema.columns.size());
    const catalog::Pasts pasts = TRY(catalog::read_pasts(run.context.catalog.home(), run.context.clock));
    if (!needs_rebuild && catalog::find_in(pasts)(present.flow(stream.name)->stream).last_arrival_ms == INT64_MIN)
        return {};
    return make_error(Errc::conflict, stream.name,
                      " has another SELECT now, so the statement must say what becomes of the stored events. Nothing "
                      "was changed. To compute them again, with all flows behind them, add REBUILD at the end",
                      needs_rebuild ? ""
                                    : concat(". To use the new SELECT only for later events, add ",
                                             was_from_now ? "KEEP RESULTS" : "FROM NOW", " at the end"));
}

Status check_same_partners(const Run& run, const std::string& view_name, const sql::CreateView* next) {
    const auto present = run.context.catalog.snapshot();
    const apply::ViewPtr view = present->flow(present->declared_name(view_name));
    if (view == nullptr || view->type != apply::FlowType::aggregation || view->sources.size() < 2) return {};
    const catalog::Pasts pasts = TRY(catalog::read_pasts(run.context.catalog.home(), run.context.clock));
    const apply::ViewPtr partner = apply::changed_partner(*present, *view, catalog::find_in(pasts));
    if (partner == nullptr) return {};
    if (next != nullptr) {
        // The catalog refuses a bare JOIN, and a view that follows its tables equals its query.
        const sql::Join* const join = sql::find_named(next->joins, partner->name, &sql::Join::name);
        if (join == nullptr || !join->says_arrival || next->is_row_view) return {};
        for (const std::string* text : {&view->statement, &latest_statement(*view)})
            if (view_difference(*present, TRY(sql::stored_view(*text)), *next) == sql::ViewDifference::none) return {};
    }
    return make_error(Errc::conflict, next != nullptr ? "OR REPLACE" : "REBUILD", " would join all events of ",
                      view->name, " with the present rows of ", partner->name, ", and ",
                      apply::InputChange{apply::InputChange::Kind::joined, partner->name}.text(),
                      ". Nothing was changed. If the old results may change, add WITH CURRENT TABLES at the end",
                      next != nullptr ? ". ALTER MATERIALIZED VIEW adds, renames and drops columns without that" : "");
}

Warnings replaced_view_warnings(const Run& run, const std::string& name) {
    const auto present = run.context.catalog.snapshot();
    const apply::ViewPtr view = present->view(present->declared_name(name));
    if (view == nullptr || view->kind != apply::FlowKind::view) return {};
    const auto stored = sql::stored_view(view->statement);
    if (!stored || stored.value().emit != sql::EmitMode::final_only || stored.value().lateness_ms != 0) return {};
    const std::string sinks =
        listed_by(run, without_scope(run.caller),
                  "SELECT s.name FROM sys.sinks s JOIN sys.connections c ON c.name = s.connection WHERE c.kind IN "
                  "('s3', 'folder') AND relation = " +
                      sql::quote_string(view->name) + " ORDER BY 1 LIMIT 10")
            .value_or("");
    if (sinks.empty()) return {};
    // The names of sinks are for keys without a scope.
    return {{WarningCode::affects_connector,
             concat("the sinks that append the windows of ", view->name, " to files",
                    run.caller.streams.is_limited() ? "" : " (" + sinks + ")",
                    " keep the rows that they have written, and get only later windows from the new view. To have all "
                    "rows written again, create a sink with another target")}};
}

Result<Warnings> check_swap(const Run& run, const sql::AlterStream& alter) {
    const auto present = run.context.catalog.snapshot();
    const record::StreamPtr stream = present->stream(alter.name);
    const record::StreamPtr other = present->stream(present->declared_name(alter.new_name));
    if (stream == nullptr || other == nullptr) return Warnings();
    TRY(check_swapped_masks(*stream, *other, alter));
    TRY(check_swapped_masks(*other, *stream, alter));
    return warnings_of_swap(run, *stream, *other);
}

Warnings partial_column_warnings(const Run& run, const sql::AlterView& alter) {
    const auto present = run.context.catalog.snapshot();
    const apply::ViewPtr view = present->view(present->declared_name(alter.name));
    const Result<sql::CreateView> stored =
        view != nullptr ? sql::stored_view(latest_statement(*view)) : sql::CreateView();
    Warnings warnings;
    for (const sql::AlterView::Added& added : alter.added) {
        const std::optional<std::int64_t> since_ms =
            stored ? sql::history_of(stored.value(), added.name).since_ms : std::nullopt;
        if (!since_ms) continue;
        warnings.emplace_back(WarningCode::left_out, concat("the column ", added.name,
                                                            apply::groups_by_buckets(*present, stored.value())
                                                                ? " is NULL in the buckets that start before "
                                                            : stored.value().window.kind == sql::WindowKind::none
                                                                ? " counts only the events that have arrived since "
                                                                : " is NULL in the windows that start before ",
                                                            record::format_rfc3339(*since_ms)));
    }
    return warnings;
}

}  // namespace weir::statement
