#include "apply/flows/build.h"
#include "apply/flows/flows.h"
#include "base/check.h"
#include "base/format_rules.h"
#include "base/limits.h"
#include "binder/tokens.h"
#include "definitions/tables.h"
#include "planner/replace_view.h"
#include "sql/stream_statements.h"
#include "sql/view_statements.h"

#include <algorithm>
#include <set>
#include <utility>

namespace weir::apply {
namespace {

// In the state store, behind the prefix of their flow. Operators use other letters.
constexpr const char* overlay_letter = "O";
constexpr const char* deferred_letter = "W";

bool has_try_cast(const sql::Printed& expression) {
    return std::ranges::any_of(sql::names_in(expression.written),
                               [](const sql::Token& name) { return name.is_word("TRY_CAST"); });
}

}  // namespace

sql::FindStream Applier::Flows::find_by_name() const {
    return [this](std::string_view name) { return self_.present_.source(name); };
}

const record::Stream& Applier::Flows::root_of(const View& view) const {
    static const record::Stream none;
    return view.stream == view.id ? none : *self_.streams_.at(view.stream)->def;
}

const Applier::View* Applier::Flows::build_that_needs(const Stream& stream) {
    if (stream.flow != nullptr && stream.flow->build) return stream.flow;
    for (const auto* readers : {&stream.views, &stream.joined_by})
        for (const View* view : *readers)
            if (view->build) return view;
    return nullptr;
}

bool Applier::Flows::is_needed_by_build(const View& view) const {
    if (!has_builds()) return false;
    return view.build || view.replacement != nullptr || std::ranges::any_of(self_.views_, [&view](const auto& other) {
               return other.second->build && other.second->depends_on(view);
           });
}

bool Applier::Flows::has_events_to_read(const View& view) {
    return std::ranges::any_of(view.inputs, [](const Stream* input) {
        return std::ranges::any_of(input->partitions,
                                   [](const auto& log) { return log->end_offset() > log->start_offset(); });
    });
}

Status Applier::Flows::check_count() const {
    if (self_.present_.views.size() < limits::views_max) return {};
    return make_error(Errc::too_large, "there are ", limits::views_max,
                      " views, derived streams and tables, which is the limit: drop some first");
}

Status Applier::Flows::check_feeder(const View& view, const View& feeder) const {
    // How far its build is differs between replicas.
    if (feeder.build)
        return make_error(Errc::building, feeder.name, " is being built: send the statement again when it is live");
    if (feeder.state.is_stopped()) return make_error(Errc::conflict, feeder.name, " has ", feeder.state.text());
    // Flows with equally long chains run in the order of their creation. Only a view may be younger than its reader.
    if (feeder.id >= view.id && (feeder.kind != FlowKind::view || self_.format() < since::replace_under_readers)) {
        return make_error(Errc::conflict, view.name, " cannot read ", feeder.name,
                          ", which was created after it: drop it and create it again");
    }
    if (feeder.depends_on(view)) return reads_in_circle(view.name, feeder.name);
    if (feeder.chain_length() < chain_flows_max) return {};
    return make_error(Errc::too_large, feeder.name,
                      " is the end of a chain of 8 flows, which is the limit: "
                      "combine some of them");
}

Status Applier::Flows::check_inputs(const View& view, const FlowPlan& plan) const {
    if (view.kind == FlowKind::view) TRY(check_no_versions(view, plan));
    for (const auto* sources : {&plan.inputs, &plan.tables}) {
        for (const record::StreamPtr& source : *sources) {
            const View* feeder = self_.streams_.at(source->id)->flow;
            if (feeder == nullptr) continue;
            TRY(check_feeder(view, *feeder));
            const bool has_lateness =
                plan.events_wait() ||
                (view.kind == FlowKind::view && plan.view.aggregation.lateness_ms != stream::never_late_ms);
            if (has_lateness && !source->is_table() && feeder->is_out_of_order()) {
                return make_error(Errc::conflict, "the events of ", source->name,
                                  " come from a join of two streams and are out of order, so what reads "
                                  "them cannot have LATENESS or EMIT FINAL");
            }
        }
    }
    for (const record::StreamPtr& source : plan.queried.value_or(std::vector<record::StreamPtr>()))
        if (const auto feeder = self_.views_.find(source->id); feeder != self_.views_.end())
            TRY(check_feeder(view, *feeder->second));
    return check_followed(view, plan);
}

stream::Timeline::Options Applier::Flows::timeline_options(const View& view, const std::string& name) const {
    return {object_key('o', view.id) + name, self_.options_.views_cache_bytes, self_.view_cache_};
}

// Changes nothing of `view` if it fails.
Status Applier::Flows::open(View& view, FlowPlan plan) {
    std::unique_ptr<Joins> joins;
    if (!plan.joins.joins.empty()) joins = TRY(Joins::open(plan.joins));
    const FlowType type = flow_type(view.kind, plan);
    CHECK(traits_of(type).kind == view.kind);
    switch (type) {
        case FlowType::aggregation: {
            stream::AggregationPlan& aggregation = plan.view.aggregation;
            aggregation.groups_max = self_.options_.groups_max;
            aggregation.cache_bytes = std::max(aggregation.cache_bytes, self_.options_.views_cache_bytes);
            aggregation.shared_cache = self_.view_cache_;
            aggregation.fingerprint_key = self_.options_.fingerprint_key;
            aggregation.drafts = &self_.drafts_;
            view.op =
                TRY(stream::open_aggregation(plan.joins.schema, aggregation, self_.drafts_, object_key('o', view.id)));
            view.op_schema = plan.joins.schema;
            break;
        }
        case FlowType::derived_stream:
        case FlowType::waiting_stream:
        case FlowType::derived_table: {
            const stream::StateBudget budget{self_.options_.groups_max, self_.view_cache_, &self_.drafts_};
            auto waiting = TRY(open_event_operator(plan, budget, self_.drafts_, object_key('o', view.id)));
            view.deriver = TRY(open_deriver(plan, joins.get(), waiting.get(), view.late));
            view.waiting = std::move(waiting);
            view.reorders = plan.stream_join.has_value();
            break;
        }
        case FlowType::change_stream:
        case FlowType::row_view:
        case FlowType::refreshed_view:  // open_follower() opens their steps
        case FlowType::declared_table:
            break;  // link() opens a table's rows
    }
    unlink(view);
    view.read_columns = read_columns_of(plan);
    view.semantics = plan.semantics;
    view.has_loud_try_casts =
        plan.semantics < since::quiet_try_casts && std::ranges::any_of(plan.printed, has_try_cast);
    view.wrong_results = plan.rows ? plan.rows->wrong_results : std::vector<std::string>();
    TRY(open_follower(view, plan));
    plan.as_table.id = view.id;
    if (view.kind == FlowKind::view) view.as_table = std::make_shared<const record::Stream>(std::move(plan.as_table));
    view.joins = std::move(joins);
    view.plan = std::move(plan.view);
    if (view.history.has_kept_rows()) view.plan.row_per_group = false;
    view.inputs.clear();
    view.planned_columns.clear();
    for (const record::StreamPtr& input : plan.inputs)
        if (input->schema.has_record_columns()) view.planned_columns.emplace(input->id, input->schema);
    view.tables.clear();
    for (const record::StreamPtr& input : plan.inputs)
        view.inputs.push_back(self_.streams_.at(input->id).get());
    for (const record::StreamPtr& table : plan.tables)
        view.tables.push_back(self_.streams_.at(table->id).get());
    view.type = type;
    view.queried.clear();
    for (const record::StreamPtr& source : plan.queried.value_or(std::vector<record::StreamPtr>()))
        view.queried.push_back(
            {source->id, self_.views_.contains(source->id) ? self_.views_.at(source->id).get() : nullptr});
    if (!view.rows) view.stream = plan.inputs.empty() ? view.id : plan.inputs[0]->id;
    return open_unmatched(view);
}

Status Applier::Flows::prepare(View& view, FlowPlan plan) {
    TRY(check_inputs(view, plan));
    view.history.created = self_.applied();
    return open(view, std::move(plan));
}

Result<std::unique_ptr<Applier::View>> Applier::Flows::prepare(const record::StreamPtr& def,
                                                               const sql::CreateStream& create) {
    if (!create.query && !create.is_table) return std::unique_ptr<View>();
    TRY(check_count());
    auto view = std::make_unique<View>();
    view->id = def->id;
    view->kind = create.is_table ? FlowKind::table : FlowKind::stream;
    view->name = def->name;
    view->statement = def->statement;
    view->created_at_ms = def->created_at_ms;
    if (create.query && create.query->from_now) view->first_ms = INT64_MAX;
    TRY(prepare(*view, TRY(plan_flow(create, find_by_name()))));
    return view;
}

void Applier::Flows::forget_turns() {
    for (auto& [id, view] : self_.views_)
        view->turn = 0;
}

void Applier::Flows::measure_again(const View& view) {
    std::set<ObjectId> seen{view.id};  // a table that only reads its own changes is never costly
    for (std::vector<const View*> flows{&view}; !flows.empty();) {
        const View& flow = *flows.back();
        flows.pop_back();
        const auto reach = [&](ObjectId id, const View* writer) {
            if (!seen.insert(id).second) return;
            const auto stream = self_.streams_.find(id);
            if (stream != self_.streams_.end() && !stream->second->def->is_derived)
                self_.costs_.measure_again(id);
            else if (writer != nullptr)
                flows.push_back(writer);
        };
        for (const std::vector<Stream*>* streams : {&flow.inputs, &flow.tables})
            for (const Stream* stream : *streams)
                reach(stream->def->id, stream->flow);
        for (const View* source : flow.followed)
            reach(source->id, source);
    }
}

Status Applier::Flows::link(View& view) {
    forget_turns();
    measure_again(view);
    if (view.rows && (view.rows->reads_clock() || view.rows->rollup() != nullptr)) timed_.insert(view.id);
    for (Stream* input : view.inputs)
        if (std::ranges::count(input->views, &view) == 0) input->views.push_back(&view);
    for (Stream* table : view.tables) {
        if (table->flow == nullptr || !table->flow->table)
            return make_error(Errc::corrupt, view.name, " joins ", table->def->name, ", which has no rows");
        table->joined_by.push_back(&view);
        view.joins->look_up_in(table->def->id, *table->flow->table, nullptr);
        table->flow->changed = true;  // it may get an index
    }
    for (View* source : view.followed) {
        source->readers.push_back(&view);
        if (view.joined_views) view.joins->look_up_in(source->id, view.joined_views->table(source->id), nullptr);
    }
    if (view.joins) TRY(view.joins->order_tables(self_.drafts_));
    if (view.kind == FlowKind::view || view.output != nullptr) return {};
    view.output = self_.streams_.at(view.id).get();
    view.output->flow = &view;
    if (view.changes != nullptr) view.changes->set_columns(view.output->def->schema, view.followed.at(0)->shape());
    return view.kind == FlowKind::table ? open_table(view) : Status();
}

void Applier::Flows::unlink(View& view) {
    for (Stream* input : view.inputs)
        std::erase(input->views, &view);
    for (Stream* table : view.tables)
        std::erase(table->joined_by, &view);
    for (View* source : view.followed)
        std::erase(source->readers, &view);
}

Status Applier::Flows::begin_build(View& view, LogIndex cursor) {
    view.build = std::make_shared<Build>(self_, view, cursor);
    if (view.rows) view.rows->hold();
    if (view.rows && !view.followed.empty()) {
        view.deferred = std::make_unique<DeferredRows>(
            TRY(stream::Timeline::open(timeline_options(view, deferred_letter), self_.drafts_)), self_.drafts_);
        view.timelines.push_back(&view.deferred->state());
    }
    for (const Stream* table : view.tables) {
        const ObjectId id = table->def->id;
        auto& overlay = view.overlays[id];
        overlay = TRY(stream::Timeline::open(timeline_options(view, object_key(*overlay_letter, id)), self_.drafts_));
        view.timelines.push_back(overlay.get());
        view.joins->look_up_in(id, *table->flow->table, overlay.get());
    }
    return {};
}

void Applier::Flows::end_build(View& view) {
    view.build.reset();
    count_builds();
    for (Stream* table : view.tables) {
        std::erase(view.timelines, view.overlays.at(table->def->id).get());
        view.joins->look_up_in(table->def->id, *table->flow->table, nullptr);
    }
    if (!view.overlays.empty())
        self_.removed_.push_back({object_key('o', view.id) + overlay_letter, std::nullopt, true});
    view.overlays.clear();
    if (const std::unique_ptr<DeferredRows> deferred = std::move(view.deferred)) {
        std::erase(view.timelines, &deferred->state());
        self_.removed_.push_back({object_key('o', view.id) + deferred_letter, std::nullopt, true});
    }
    for (Stream* stream : view.sources())
        self_.touch(*stream);
    if (view.output != nullptr) self_.touch(*view.output);
}

Result<Applier::View*> Applier::Flows::add(std::unique_ptr<View> made, bool is_built, LogIndex after) {
    View& view = *(self_.views_[made->id] = std::move(made));
    view.touched = true;
    TRY(link(view));
    if (is_built) {
        view.state = FlowState::building();
        TRY(begin_build(view, after));
    }
    count_builds();
    for (Stream* stream : view.sources())
        self_.touch(*stream);
    if (!view.is_plain_view()) self_.exec_later(view.dependencies_sql());
    return &view;
}

// After add(), and after the row of its stream in _objects.
Status Applier::Flows::add_stream_rows(View& view) {
    view.state_changed = true;
    self_.tell_view(view);
    if (view.waiting) self_.exec_later(late_table_ddl(view.id, false));
    return view.table ? create_table_rows(view) : Status();
}

std::string Applier::Flows::view_rows_ddl(const View& view, const sql::CreateView& create) {
    // Pages by key (WHERE window_start = x AND user > y ORDER BY user LIMIT 100) must not read every row. The first
    // term of GROUP BY leads: mostly the window.
    std::vector<std::size_t> by_key;
    for (std::size_t key = 0; key < create.keys.size(); key++) {
        const auto shown = std::ranges::find(create.items, static_cast<int>(key), &sql::ViewItem::key);
        if (shown != create.items.end()) by_key.push_back(static_cast<std::size_t>(shown - create.items.begin()));
    }
    return concat(rows_table_ddl(view.id, view.plan.columns, by_key), " ",
                  view.plan.row_per_group ? "" : row_count_triggers(view.id));
}

void Applier::Flows::remove(View& view) {
    timed_.erase(view.id);
    migrating_.erase(view.id);
    unlink(view);
    if (view.output != nullptr) view.output->flow = nullptr;
    for (Stream* stream : view.sources())
        self_.touch(*stream);
}

// The flows that it reads have been recovered.
Status Applier::Flows::recover(ObjectId id, const ViewRecord& record) {
    std::vector<ObjectId> needed = record.sources;
    if (record.stream != id) needed.push_back(record.stream);
    if (record.kind != FlowKind::view) needed.push_back(id);
    const auto source_of = [this](ObjectId source) -> record::StreamPtr {
        if (const auto stream = self_.streams_.find(source); stream != self_.streams_.end()) return stream->second->def;
        return self_.views_.contains(source) ? self_.views_.at(source)->as_table : nullptr;
    };
    if (!std::ranges::all_of(needed, [&](ObjectId source) { return source_of(source) != nullptr; }))
        return Error{Errc::corrupt, "the checkpoint lacks a stream that it needs"};
    const sql::FindStream find = [&](std::string_view name) -> record::StreamPtr {
        for (const ObjectId source : needed)
            if (record::StreamPtr def = source_of(source); compare_names(def->name, name) == 0) return def;
        return nullptr;
    };
    View& view = *(self_.views_[id] = std::make_unique<View>());
    view.id = id;
    view.kind = record.kind;
    view.stream = record.stream;
    view.name = record.name;
    view.statement = record.statement;
    view.created_at_ms = record.created_at_ms;
    view.has_one_delay = record.has_one_delay;
    view.first_ms = record.first_ms;
    view.state = record.state;
    view.history = record.history;
    TRY(open(view, TRY(record.kind == FlowKind::view
                           ? plan_flow(root_of(view), TRY(sql::stored_view(record.statement)), find)
                           : plan_flow(TRY(stored_stream(record.name, self_.streams_.at(id)->def->statement)), find))));
    TRY(link(view));
    const bool is_built = record.state.is_building() || record.built_up_to.value != 0 || record.is_replacement;
    return is_built && !view.traits().is_recomputed ? begin_build(view, record.built_up_to) : Status();
}

ViewRecord Applier::Flows::record_of(const View& view) {
    ViewRecord record{view.stream,        view.name,
                      view.statement,     view.created_at_ms,
                      view.state,         view.build ? view.build->cursor() : LogIndex(0),
                      view.has_one_delay, view.first_ms,
                      view.engines,       view.replaces != nullptr};
    record.history.kept_before_ms = view.history.kept_before_ms;
    record.history.has_inherited_flush = view.history.has_inherited_flush;
    record.history.kept_results = view.history.kept_results;
    record.history.has_erased_groups = view.history.has_erased_groups;
    record.history.erased_ms = view.history.erased_ms;
    record.history.erased_hashes = view.history.erased_hashes;
    record.history.purged_through_ms = view.history.purged_through_ms;
    if (view.is_plain_view()) return record;
    record.kind = view.kind;
    record.history = view.history;
    record.sources = view.source_ids();
    return record;
}

void Applier::Flows::count_builds() {
    builds_ = static_cast<std::size_t>(std::count_if(self_.views_.begin(), self_.views_.end(),
                                                     [](const auto& item) { return item.second->build != nullptr; }));
}

}  // namespace weir::apply
