#include "statement/deleting/reach.h"

#include "base/check.h"
#include "binder/tokens.h"
#include "sql/view_statements.h"

#include <algorithm>
#include <set>

namespace weir::statement {
namespace {

// A rollup goes on counting the windows that KEEP has removed from its source.
bool keeps_expired_rows(const apply::ViewDefinition& view) {
    CHECK(view.as_table != nullptr);
    return view.as_table->view->keep_ms >= 0;
}

// Returns the kinds of a row view's steps whose input only grows, as events do. Leaves out `map` and `each`.
std::vector<sql::RowStep::Kind> steps_over_events(const apply::Definitions& all, const apply::ViewDefinition& flow) {
    std::vector<sql::RowStep::Kind> kinds;
    const sql::RowPlan plan = steps_of(all, flow);
    for (const sql::RowStep& step : plan.steps)
        if (step.only_grows && step.kind != sql::RowStep::Kind::map && step.kind != sql::RowStep::Kind::each)
            kinds.push_back(step.kind);
    return kinds;
}

}  // namespace

std::vector<ObjectId> event_sources(const apply::Definitions& all, const apply::ViewDefinition& flow) {
    std::vector<ObjectId> ids;
    for (const auto& [name, stream] : all.streams)
        if (!stream->is_table() && std::ranges::count(flow.sources, stream->id) > 0) ids.push_back(stream->id);
    return ids;
}

std::vector<apply::ViewPtr> flows_behind(const apply::Definitions& all, ObjectId relation) {
    std::set<ObjectId> reached{relation};
    std::vector<apply::ViewPtr> flows;
    const auto is_reached = [&reached](ObjectId id) { return reached.contains(id); };
    for (const apply::ViewPtr& flow : all.flows_in_order())
        if (std::ranges::any_of(flow->sources, is_reached) && reached.insert(flow->id).second) flows.push_back(flow);
    return flows;
}

bool has_build_behind(const apply::Definitions& all, ObjectId relation) {
    std::set<ObjectId> reached{relation};
    for (const apply::ViewPtr& flow : flows_behind(all, relation))
        reached.insert(flow->id);
    const auto is_reached = [&](const std::string& name) {
        const record::StreamPtr source = all.source(name);
        return source != nullptr && reached.contains(source->id);
    };
    return std::any_of(all.views.begin(), all.views.end(), [&](const auto& named) {
        const apply::ViewDefinition& flow = *named.value;
        if (reached.contains(flow.id)) return flow.state.is_building() || !flow.replacement.is_null();
        if (flow.replacement.is_null()) return false;
        const Result<sql::CreateView> next = sql::stored_view(flow.replacement_statement);
        return !next || is_reached(next.value().stream) ||
               std::ranges::any_of(next.value().joins, is_reached, &sql::Join::name);
    });
}

KeptData kept_data(const apply::Definitions& all, const apply::ViewDefinition& flow) {
    switch (flow.type) {
        case apply::FlowType::row_view:
            return keeps_expired_rows(flow) || !event_sources(all, flow).empty() ? KeptData::results : KeptData::none;
        case apply::FlowType::refreshed_view:
            return KeptData::last_result;
        case apply::FlowType::aggregation:
        case apply::FlowType::derived_stream:
        case apply::FlowType::waiting_stream:
        case apply::FlowType::change_stream:
        case apply::FlowType::declared_table:
        case apply::FlowType::derived_table:
            break;
    }
    return KeptData::results;
}

Status check_can_delete_from(const apply::Definitions& all, const apply::ViewDefinition& flow) {
    if (flow.type == apply::FlowType::change_stream)
        return make_error(Errc::conflict, "the records of ", flow.name,
                          " follow from the rows of a view or a table: delete there, with CASCADE");
    switch (kept_data(all, flow)) {
        case KeptData::last_result:
            return make_error(Errc::conflict, "the next refresh of ", flow.name,
                              " would bring its rows back: delete from what it reads, with CASCADE");
        case KeptData::none:
            return make_error(Errc::conflict, "the rows of ", flow.name,
                              " follow from the tables and views that it reads: delete them there");
        case KeptData::results:
            break;
    }
    return {};
}

sql::RowPlan steps_of(const apply::Definitions& all, const apply::ViewDefinition& flow) {
    if (flow.type != apply::FlowType::row_view) return {};
    const Result<sql::CreateView> stored = sql::stored_view(flow.statement);
    if (!stored) return {};
    Result<sql::RowPlan> plan = sql::plan_rows(
        stored.value(), [&all](std::string_view source) { return all.source(source); },
        [](const record::Schema&, const std::string&) { return Status(); });
    return plan ? std::move(plan).value() : sql::RowPlan();
}

bool follows_deleted_rows(const apply::Definitions& all, const apply::ViewDefinition& flow,
                          std::span<const ObjectId> reached) {
    if (!flow.traits().follows_rows || keeps_expired_rows(flow)) return false;
    const std::vector<ObjectId> streams = event_sources(all, flow);
    return std::ranges::find_first_of(streams, reached) == streams.end();
}

bool follows_events(const apply::Definitions& all, const apply::ViewDefinition& flow) {
    const std::vector<sql::RowStep::Kind> kinds = steps_over_events(all, flow);
    return !kinds.empty() && std::ranges::count(kinds, sql::RowStep::Kind::clock) == std::ssize(kinds);
}

bool keeps_first_events(const apply::Definitions& all, const apply::ViewDefinition& flow) {
    return std::ranges::count(steps_over_events(all, flow), sql::RowStep::Kind::top) > 0;
}

bool counts_resent_events(const apply::Definitions& all, const apply::ViewDefinition& flow) {
    return flow.kind == apply::FlowKind::view && !flow.traits().is_recomputed && !follows_events(all, flow);
}

std::string repeat_note(const apply::ViewDefinition& flow) {
    switch (flow.kind) {
        case apply::FlowKind::table:
            return ". It keeps the rows that it made of these events";
        case apply::FlowKind::stream:
            return ". It keeps what it made of these events, and gets it again if they are sent again";
        case apply::FlowKind::view:
            break;
    }
    return concat(
        ". It still counts these events, and counts them twice if they are sent again: use ALTER MATERIALIZED VIEW ",
        sql::quoted_if_needed(flow.name), " REBUILD");
}

std::vector<apply::ViewPtr> joiners_on_arrival(const apply::Definitions& all, ObjectId relation) {
    std::vector<ObjectId> rows{relation};
    std::vector<apply::ViewPtr> joiners;
    for (const apply::ViewPtr& flow : all.flows_in_order()) {
        if (flow->id == relation || std::ranges::find_first_of(flow->sources, rows) == flow->sources.end()) continue;
        if (flow->traits().follows_rows) {
            if (!flow->traits().is_recomputed) rows.push_back(flow->id);
        } else if (flow->stream != relation && flow->type != apply::FlowType::change_stream) {
            joiners.push_back(flow);
        }
    }
    return joiners;
}

}  // namespace weir::statement
