#include "statement/plans/pipeline.h"

#include "base/ascii.h"
#include "base/text.h"
#include "binder/search.h"
#include "binder/tokens.h"
#include "definitions/plain_view.h"
#include "definitions/tables.h"
#include "planner/flow_plan.h"
#include "planner/new_flows.h"
#include "sql/flow_searches.h"
#include "sql/joined_row.h"
#include "sql/same_definition.h"
#include "sql/script.h"
#include "statement/reading/placement.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

namespace weir::statement {
namespace {

constexpr int pipeline_depth_max = 20;  // above that of 8 flows and 8 plain views; it ends the count in a circle

void add_joined(const std::vector<sql::Join>& joins, std::vector<std::string>& reads) {
    for (const sql::Join& join : joins)
        if (join.kind != sql::Join::Kind::each) reads.push_back(relation_key(join.name));
}

// A query also reads a relation through its dead letters, its late rows or its changes.
void add_queried(const std::string& query, std::vector<std::string>& reads) {
    for (const std::string& table : table_names(query)) {
        const std::string key = reads.emplace_back(relation_key(table));
        for (const std::string_view suffix : {sql::dead_letters_suffix, sql::late_suffix, apply::changes_suffix})
            if (key.ends_with(suffix)) reads.push_back(key.substr(0, key.size() - suffix.size()));
    }
}

// Errors: invalid_argument, if the statement is no CREATE.
Result<PipelineObject> object_of(sql::Statement statement, std::string text) {
    PipelineObject object{{}, std::move(statement), std::move(text), {}};
    if (const auto* stream = object.as<sql::CreateStream>()) {
        object.name = stream->name;
        for (const sql::FlowQuery* select :
             stream->query ? stream->query->selects() : std::vector<const sql::FlowQuery*>()) {
            object.reads.push_back(relation_key(select->stream));
            add_joined(select->joins, object.reads);
        }
    } else if (const auto* view = object.as<sql::CreateView>()) {
        object.name = view->name;
        object.reads.push_back(relation_key(view->stream));
        add_joined(view->joins, object.reads);
        if (view->is_refreshed()) add_queried(view->query.sql, object.reads);
    } else if (const auto* plain = object.as<sql::CreatePlainView>()) {
        object.name = plain->name;
        if (!plain->fields_of.empty()) object.reads.push_back(relation_key(plain->fields_of));
        add_queried(plain->query, object.reads);
    } else if (const auto* connector = object.as<sql::ChangeConnector>()) {
        if (connector->verb == sql::ChangeConnector::Verb::create) object.name = connector->name;
        if (!connector->relation.empty()) object.reads.push_back(relation_key(connector->relation));
    } else if (const auto* alert = object.as<sql::ChangeAlert>()) {
        if (alert->verb == sql::ChangeAlert::Verb::create) object.name = alert->name;
        add_queried(alert->query, object.reads);
    } else if (const auto* saved = object.as<sql::ChangeSaved>()) {
        if (!saved->is_drop) object.name = saved->name;
    } else if (const auto* index = object.as<sql::CreateIndex>()) {
        object.name =
            !index->name.empty() ? index->name : concat(index->relation, " (", join_with(index->columns, ", "), ')');
    }
    if (!object.name.empty()) return object;
    return sql::error_at(0, "a pipeline's file has only CREATE statements; send others with `weir sql`");
}

// Sources come before flows, because they may create the tables that flows read.
int rank_in_pipeline(const PipelineObject& object) {
    if (object.takes_events()) return 0;
    if (const auto* connector = object.as<sql::ChangeConnector>()) return connector->is_source ? 1 : 4;
    if (object.as<sql::CreatePlainView>() != nullptr) return 3;
    return object.as<sql::ChangeAlert>() != nullptr ? 5 : 2;
}

std::vector<PipelineObject> in_order_of_reading(std::vector<PipelineObject> objects) {
    std::map<std::string, int> depths;
    bool has_changed = true;
    for (int round = 0; has_changed && round < pipeline_depth_max; ++round) {
        has_changed = false;
        for (const PipelineObject& object : objects) {
            int depth = 0;
            for (const std::string& read : object.reads)
                depth = std::max(depth, depths[read] + 1);
            has_changed = std::exchange(depths[object.key()], depth) != depth || has_changed;
        }
    }
    // If a materialized view can read plain views, they stand among the flows.
    std::set<std::string> plain;
    for (const PipelineObject& object : objects)
        if (object.as<sql::CreatePlainView>() != nullptr) plain.insert(object.key());
    const bool reads_plain = std::ranges::any_of(objects, [&plain](const PipelineObject& object) {
        const auto* view = object.as<sql::CreateView>();
        const auto is_plain = [&plain](const std::string& read) { return plain.contains(read); };
        return view != nullptr && (view->is_refreshed() || std::ranges::any_of(object.reads, is_plain));
    });
    std::multimap<std::pair<int, int>, PipelineObject*> places;
    for (PipelineObject& object : objects) {
        const int rank = reads_plain && object.as<sql::CreatePlainView>() != nullptr ? 2 : rank_in_pipeline(object);
        places.emplace(std::pair(rank, rank == 2 || rank == 3 ? depths[object.key()] : 0), &object);
    }
    std::vector<PipelineObject> sorted;
    sorted.reserve(objects.size());
    for (const auto& place : places)
        sorted.push_back(std::move(*place.second));
    return sorted;
}

sql::FindStream sources_in(const catalog::CatalogSnapshot& present) {
    return [&present](std::string_view name) { return present.source(name); };
}

// Returns the SELECT and the key of a derived stream or table.
sql::FlowQuery select_of(const sql::CreateStream& stream) {
    sql::FlowQuery query = *stream.query;
    for (const int key : stream.primary_key)
        query.primary_key.push_back({stream.schema.columns[static_cast<std::size_t>(key)].name, {}});
    return query;
}

bool reads_payload(const catalog::CatalogSnapshot& present, const sql::CreateView& view) {
    const auto has_payload = [&present](const std::string& name) {
        const record::StreamPtr source = present.source(name);
        return source == nullptr || source->schema.column("payload") >= 0;
    };
    return has_payload(view.stream) || std::ranges::any_of(view.joins, has_payload, &sql::Join::name);
}

// Parentheses around the whole query make a row view. Returns the view that the statement defines without them.
sql::CreateView without_parentheses(sql::CreateView view) {
    const Result<sql::Statement> parsed = sql::parse("CREATE MATERIALIZED VIEW v AS " + view.query.sql);
    const auto* bare = parsed ? std::get_if<sql::CreateView>(&parsed.value()) : nullptr;
    if (bare == nullptr || bare->is_row_view || !bare->joins.empty()) return view;  // a join would change its meaning
    sql::CreateView grouping = *bare;
    grouping.keep_ms = view.keep_ms;
    return grouping;
}

}  // namespace

std::string relation_key(std::string_view name) {
    return '/' + lower_ascii(name);
}

const char* PipelineObject::kind() const {
    if (const auto* stream = as<sql::CreateStream>()) return stream->is_table ? "table" : "stream";
    if (const auto* connector = as<sql::ChangeConnector>()) return connector->is_source ? "source" : "sink";
    if (const auto* saved = as<sql::ChangeSaved>()) return saved->is_dashboard ? "dashboard" : "query";
    if (as<sql::CreateView>() != nullptr) return "view";
    if (as<sql::CreateIndex>() != nullptr) return "index";
    return as<sql::CreatePlainView>() != nullptr ? "plain view" : "alert";
}

std::string PipelineObject::key() const {
    if (as<sql::ChangeConnector>() != nullptr) return "connector/" + name;
    if (as<sql::ChangeSaved>() != nullptr || as<sql::CreateIndex>() != nullptr) return concat(kind(), '/', name);
    return as<sql::ChangeAlert>() != nullptr ? "alert/" + name : relation_key(name);
}

bool PipelineObject::takes_events() const {
    const auto* stream = as<sql::CreateStream>();
    return stream != nullptr && !stream->query;
}

bool PipelineObject::restricts_readers() const {
    const auto* stream = as<sql::CreateStream>();
    return stream != nullptr &&
           (!stream->schema.masks.empty() || stream->customers.kind != sql::CustomerClause::Kind::unsaid);
}

Result<std::vector<PipelineObject>> listed_objects(std::string_view script) {
    std::vector<PipelineObject> objects;
    std::set<std::string> keys;
    for (const sql::ScriptStatement& statement : sql::statements_of(script)) {
        const std::string text(statement.text);
        Result<sql::Statement> parsed = sql::parse_whole(text);
        Result<PipelineObject> object = parsed ? object_of(std::move(parsed).value(), text) : parsed.error();
        if (object && !keys.insert(object.value().key()).second)
            object = sql::error_at(0, "the file defines " + object.value().name + " twice");
        if (!object) {
            Error error = std::move(object).error();
            error.position = std::max<std::int64_t>(error.position, 0) + static_cast<std::int64_t>(statement.position);
            return error;
        }
        objects.push_back(std::move(object).value());
    }
    return in_order_of_reading(std::move(objects));
}

Result<std::vector<PipelineObject>> stored_objects(const Context& context) {
    const auto present = context.catalog.snapshot();
    std::vector<PipelineObject> objects;
    const auto add = [&objects](const std::string& text) -> Status {
        objects.push_back(TRY(object_of(TRY(sql::parse(text)), text)));
        return {};
    };
    for (const auto& stream : present->streams)
        TRY(add(stream.value->statement));
    for (const auto& flow : present->views) {
        const std::string& text = latest_statement(*flow.value);
        if (flow.value->kind == apply::FlowKind::view)
            objects.push_back(TRY(object_of(TRY(sql::stored_view(text)), text)));
    }
    for (const auto& view :
         apply::objects_of(*present->objects, *apply::find_catalog_kind(apply::plain_view_kind_name))) {
        const apply::PlainView plain =
            apply::find_plain_view(*present->objects, view.first).value_or(apply::PlainView());
        TRY(add(concat("CREATE VIEW ", sql::quoted_if_needed(plain.name), plain.columns.empty() ? "" : " ",
                       plain.columns, " AS\n  ", plain.sql)));
    }
    for (Declared& declared : context.declared ? context.declared(*present) : std::vector<Declared>()) {
        TRY(add(declared.statement));
        objects.back().declared = std::move(declared);
    }
    return in_order_of_reading(std::move(objects));
}

const std::string& latest_statement(const catalog::ViewDefinition& view) {
    return view.replacement.is_null() ? view.statement : view.replacement_statement;
}

sql::CreateView as_stored(const catalog::CatalogSnapshot& present, const sql::CreateView& stored,
                          sql::CreateView wanted) {
    if (wanted.is_refreshed()) return wanted;
    if (wanted.is_row_view && !stored.is_row_view) wanted = without_parentheses(std::move(wanted));
    // An error is ignored here, because creating the view reports it.
    (void)sql::write_searches(wanted, sources_in(present), stored.semantics);
    const record::StreamPtr source = present.source(wanted.stream);
    wanted.is_row_view = wanted.is_row_view || (source != nullptr && source->is_table()) ||
                         (stored.is_row_view && apply::prefers_steps(wanted));
    if (source == nullptr || wanted.is_row_view || (stored.is_row_view && wanted.joins.empty()) ||
        sql::view_difference(stored, wanted) == sql::ViewDifference::none)
        return wanted;
    const auto row =
        sql::JoinedRow::make(source->name, source->schema, wanted.alias, wanted.joins, sources_in(present));
    sql::CreateView written = wanted;
    if (!row || !sql::write_members(written, row.value())) written = wanted;
    wanted.is_row_view = apply::needs_steps(*source, written, sources_in(present));
    return wanted.is_row_view ? wanted : written;
}

sql::ViewDifference view_difference(const catalog::CatalogSnapshot& present, const sql::CreateView& stored,
                                    sql::CreateView wanted) {
    return sql::view_difference(stored, as_stored(present, stored, std::move(wanted)), reads_payload(present, stored));
}

bool is_same_select(const catalog::CatalogSnapshot& present, const sql::CreateStream& stored,
                    const sql::CreateStream& wanted) {
    const sql::FlowQuery query = select_of(stored);
    // A star stands for the columns that its stream has now, unless the statement lists them.
    const record::StreamPtr source = present.source(wanted.query->stream);
    const std::size_t count = wanted.schema.columns.empty() && source != nullptr ? source->schema.columns.size()
                                                                                 : wanted.schema.columns.size();
    if (!stored.is_table && stored.query->is_whole_event() && count != stored.schema.columns.size()) return false;
    if (sql::is_same_flow(query, select_of(wanted))) return true;
    const Result<sql::CreateStream> settled = apply::settle_flow(wanted, &stored, sources_in(present), present.format);
    return settled && sql::is_same_flow(query, select_of(settled.value()));
}

}  // namespace weir::statement
