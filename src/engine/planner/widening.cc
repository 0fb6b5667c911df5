#include "planner/widening.h"

#include "base/text.h"
#include "binder/reads.h"
#include "definitions/stored_stream.h"
#include "sql/alter_columns.h"
#include "sql/flow_expressions.h"
#include "sql/flow_reads.h"
#include "sql/row_plan.h"
#include "types/type.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

namespace weir::apply {
namespace {

// The columns of one source that get a wider type, by their names.
struct WidenedSource {
    record::StreamPtr def;
    std::vector<std::string> decimals = {};   // they only get more digits
    std::vector<std::string> converted = {};  // they become REAL, or get more places
    std::vector<std::string> rescaled = {};   // those of `converted` that get more places

    void add(const record::Column& old, const record::Column& now) {
        const bool has_more_places = sql::has_more_places(old, now);
        (old.is_exact() && !has_more_places ? decimals : converted).push_back(old.name);
        if (has_more_places) rescaled.push_back(old.name);
    }
    bool is_empty() const { return decimals.empty() && converted.empty(); }
};

bool holds_more(const record::Column& from, const record::Column& to) {
    return sql::is_wider(from, to) || sql::has_more_places(from, to);
}

// A DECIMAL's scale is part of the SQL only where it pads the digits, and '1.50' is another text than '1.5000'.
bool has_same_sql(const FlowPlan& before, const FlowPlan& after) {
    return std::ranges::all_of(before.printed, [&after](const sql::Printed& old) {
        const auto now = std::ranges::find(after.printed, old.written, &sql::Printed::written);
        return sql::is_row_view_note(old) || (now != after.printed.end() && now->sql == old.sql);
    });
}

Error cannot_follow(const auto&... why) {
    return make_error(Errc::conflict, why...);
}

Error other_type(const std::string& what, const record::Column& from, const record::Column& to) {
    return cannot_follow(what, " would change from ", from.declared_type(), " to ", to.declared_type());
}

// Returns the flows below a source. Each comes after all that it reads.
std::vector<ViewPtr> flows_below(const Definitions& present, ObjectId source) {
    std::map<ObjectId, std::pair<std::size_t, ViewPtr>> depths;  // of the longest way from the source
    std::set<ObjectId> level{source};
    // Ends: flows have no cycles.
    for (std::size_t depth = 0; !level.empty(); ++depth) {
        std::set<ObjectId> next;
        for (const auto& named : present.views) {
            const ViewPtr& flow = named.value;
            const auto is_read = [&](ObjectId one) { return one != flow->id && level.contains(one); };
            if (flow->traits().is_recomputed || std::ranges::none_of(flow->sources, is_read)) continue;
            depths[flow->id] = {depth, flow};
            next.insert(flow->id);
        }
        level = std::move(next);
    }
    std::vector<ViewPtr> flows;
    flows.reserve(depths.size());
    for (const auto& [id, placed] : depths)
        flows.push_back(placed.second);
    std::ranges::stable_sort(flows, {}, [&depths](const ViewPtr& flow) { return depths.at(flow->id).first; });
    return flows;
}

class Widening {
  public:
    Widening(const Definitions& present, const WidenedText& text_of)
        : present_(present),
          text_of_(text_of),
          before_([&present](std::string_view name) { return present.source(name); }),
          after_([this](std::string_view name) {
              record::StreamPtr old = before_(name);
              const auto changed = old == nullptr ? sources_.end() : sources_.find(old->id);
              return changed == sources_.end() ? old : changed->second.def;
          }) {}

    void add_source(WidenedSource source) { sources_.emplace(source.def->id, std::move(source)); }

    // Nothing: it need not follow.
    Result<std::optional<WidenedFlow>> follow(const ViewPtr& flow) {
        if (std::ranges::none_of(flow->sources, [this](ObjectId one) { return sources_.contains(one); }))
            return std::optional<WidenedFlow>();
        WidenedFlow widened{flow, {}, TRY(plan_of(*flow, flow->statement, before_)), {}, {}};
        bool reads_decimals = false, reads_rescaled = false;
        for (const sql::ColumnRead& read : TRY(reads_of(*flow, before_))) {
            const record::StreamPtr table = before_(read.table);
            const auto source = table == nullptr ? sources_.end() : sources_.find(table->id);
            if (source == sources_.end()) continue;
            widened.reads_new_values =
                widened.reads_new_values || std::ranges::count(source->second.converted, read.column) > 0;
            reads_decimals = reads_decimals || std::ranges::count(source->second.decimals, read.column) > 0;
            reads_rescaled = reads_rescaled || std::ranges::count(source->second.rescaled, read.column) > 0;
        }
        // A stream's flow has a copy of all columns of the views that it joins.
        const auto has_converted = [this](const record::StreamPtr& one) {
            return sources_.contains(one->id) && !sources_.at(one->id).converted.empty();
        };
        widened.copies_new_values = widened.before.rows ? widened.reads_new_values
                                                        : std::ranges::any_of(widened.before.followed, has_converted);
        if (!widened.reads_new_values && !widened.copies_new_values && !reads_decimals)
            return std::optional<WidenedFlow>();
        // A stream of changes takes the new values with its new definition.
        if (flow->type == FlowType::change_stream) widened.reads_new_values = widened.copies_new_values = false;
        if (flow->state.is_building() || !flow->replacement.is_null())
            return make_error(Errc::building, flow->name, " is being built: send the statement again when it is live");
        if (!flow->state.is_live()) return cannot_follow("it has ", flow->state.text());
        if (widened.reads_new_values && widened.before.events_wait())
            return cannot_follow("its events wait for a join or for OVER, with values of the old type");
        if (widened.reads_new_values && widened.before.rows && !widened.before.inputs.empty())
            return cannot_follow(
                "it keeps the values of a stream's events, for example because it reads the stream through a plain "
                "view or a subquery");
        const auto has_own_past = [](const sql::RowStep& step) {
            return step.rollup || step.kind == sql::RowStep::Kind::clock;
        };
        if (widened.reads_new_values && widened.before.rows &&
            std::ranges::any_of(widened.before.rows->steps, has_own_past))
            return cannot_follow("with KEEP or now(), its rows do not follow from those that it reads alone");
        widened.statement = TRY(text_of_(*flow, after_));
        widened.after = TRY(plan_of(*flow, widened.statement, after_));
        if (reads_rescaled && !has_same_sql(widened.before, widened.after))
            return cannot_follow("it uses the DECIMAL as text, which would get more places");
        TRY(widen_own_columns(widened));
        return std::optional(std::move(widened));
    }

  private:
    Result<FlowPlan> plan_of(const ViewDefinition& flow, const std::string& text, const sql::FindStream& find) const {
        if (flow.kind != FlowKind::view) return plan_flow(TRY(stored_stream(flow.name, text)), find);
        const record::StreamPtr root = present_.root_stream(flow.name);
        if (root == nullptr) return cannot_follow("what it reads is being dropped");
        return plan_flow(*find(root->name), TRY(sql::stored_view(text)), find);
    }

    Status widen_own_columns(WidenedFlow& widened) {
        const ViewDefinition& flow = *widened.flow;
        const record::StreamPtr old = before_(flow.name);
        record::Stream now = flow.kind == FlowKind::view
                                 ? widened.after.as_table
                                 : sql::stream_of(TRY(stored_stream(flow.name, widened.statement)), widened.statement);
        now.id = flow.id;
        if (now.schema.columns.size() != old->schema.columns.size()) return cannot_follow("its columns would change");
        WidenedSource source{widened.as_source = std::make_shared<const record::Stream>(std::move(now))};
        for (std::size_t c = 0; c < old->schema.columns.size(); ++c) {
            const record::Column &from = old->schema.columns[c], &to = source.def->schema.columns[c];
            if (from.stored_type() == to.stored_type()) continue;
            if (!holds_more(from, to)) return other_type("its column " + from.name, from, to);
            if (!from.is_exact() && std::ranges::count(old->primary_key, static_cast<int>(c)) > 0)
                return cannot_follow("it uses the integer as a key");
            source.add(from, to);
        }
        if (!source.is_empty()) add_source(std::move(source));
        return {};
    }

    const Definitions& present_;
    const WidenedText& text_of_;
    const sql::FindStream before_, after_;
    std::map<ObjectId, WidenedSource> sources_;
};

// Returns the columns that a flow would get if it were created now.
Result<record::Schema> fresh_columns(sql::CreateStream flow, const sql::FindStream& find) {
    flow.query->primary_key.clear();
    for (const int key : std::exchange(flow.primary_key, {}))
        flow.query->primary_key.push_back({flow.schema.columns[static_cast<std::size_t>(key)].name});
    flow.schema = {};
    // A stored flow names its SEMANTICS, so the format chooses nothing.
    return TRY(settle_flow(flow, nullptr, find, format_newest)).schema;
}

// SELECT * keeps the bytes of events, and reads them by columns that were copied from its source.
void widen_copied_columns(record::Schema& own, const record::Schema& before, const record::Schema& after) {
    for (const record::Column& old : before.columns) {
        const int now = after.numbered(old.number);
        if (now < 0 || !holds_more(old, after.columns[static_cast<std::size_t>(now)])) continue;
        for (record::Column& column : own.columns) {
            const bool is_copy = column.path == old.path && column.source == old.source && column.header == old.header;
            if (is_copy && column.stored_type() == old.stored_type())
                types::copy_type(column, after.columns[static_cast<std::size_t>(now)]);
        }
    }
}

bool is_retyped(const record::Schema& before, const record::Schema& after, std::size_t column) {
    return column < std::min(before.columns.size(), after.columns.size()) &&
           before.columns[column].type != after.columns[column].type;
}

Status check_same_steps(const sql::RowPlan& before, const sql::RowPlan& after) {
    if (before.steps.size() != after.steps.size()) return cannot_follow("it would be computed in other steps");
    for (std::size_t s = 0; s < before.steps.size(); ++s) {
        const sql::RowStep &old = before.steps[s], &now = after.steps[s];
        const auto in_left = [&](std::size_t c) { return is_retyped(old.schema, now.schema, c); };
        const auto in_right = [&](std::size_t c) { return is_retyped(old.right_schema, now.right_schema, c); };
        if (std::ranges::any_of(old.keys, in_left) || std::ranges::any_of(old.right_keys, in_right))
            return cannot_follow("it uses the integer as a key");
        for (const sql::RowAggregate& aggregate : old.aggregates) {
            if (!in_left(aggregate.value)) continue;
            if (aggregate.separator) return cannot_follow("it uses the integer as text");
            if (takes_distinct(aggregate.kind)) return cannot_follow("it uses the integer with DISTINCT or in hll()");
        }
    }
    return {};
}

}  // namespace

Result<std::vector<sql::ColumnRead>> reads_of(const ViewDefinition& flow, const sql::FindStream& find) {
    if (flow.kind == FlowKind::view) return sql::flow_reads(TRY(sql::stored_view(flow.statement)), find);
    const sql::CreateStream create = TRY(stored_stream(flow.name, flow.statement));
    if (!create.query) return std::vector<sql::ColumnRead>();
    return sql::flow_reads(*create.query, find);
}

Result<std::vector<WidenedFlow>> widened_flows(const Definitions& present, const record::Stream& from,
                                               const record::StreamPtr& to, const WidenedText& text_of) {
    std::vector<WidenedFlow> flows;
    WidenedSource root{to};
    const std::vector<sql::ColumnFate> fates = sql::column_fates(from.schema, to->schema, present.format);
    for (std::size_t c = 0; c < fates.size(); ++c)
        if (fates[c].is_widened)
            root.add(from.schema.columns[c], to->schema.columns[static_cast<std::size_t>(fates[c].index)]);
    if (root.is_empty()) return flows;
    Widening widening(present, text_of);
    widening.add_source(std::move(root));
    std::vector<std::string> obstacles;
    for (const ViewPtr& flow : flows_below(present, from.id)) {
        Result<std::optional<WidenedFlow>> followed = widening.follow(flow);
        if (!followed && followed.error().code == Errc::building) return followed.error();
        if (!followed)
            obstacles.push_back(concat(flow->name, " cannot follow the wider type: ", followed.error().detail));
        else if (followed.value())
            flows.push_back(std::move(*followed.value()));
    }
    const record::Schema &old = from.schema, &now = to->schema;
    const bool does_more = !sql::renaming_of(from, now).columns.empty() || old.partitions != now.partitions ||
                           old.delay_ms != now.delay_ms || old.idle_after_ms != now.idle_after_ms ||
                           old.trusts_clocks != now.trusts_clocks;
    if (does_more && !(flows.empty() && obstacles.empty()))
        return cannot_follow(
            "flows read the column that becomes wider, so RENAME COLUMN, PARTITIONS, CLOCKS, DELAY and IDLE "
            "AFTER need a statement of their own");
    if (obstacles.empty()) return flows;
    return cannot_follow(join_with(obstacles, "; "),
                         from.is_table() ? ". Drop what is in the way, and create it again afterwards"
                                         : ". Add a column of the new type with the same FROM, and replace what is in "
                                           "the way with a flow that reads that column");
}

Status widen_columns(sql::CreateStream& flow, const sql::FindStream& before, const sql::FindStream& after) {
    const sql::CreateStream old = flow;
    record::Schema& schema = flow.schema;
    if (!flow.is_table && flow.query->is_whole_event()) {
        for (const sql::FlowQuery* select : old.query->selects())
            widen_copied_columns(schema, before(select->stream)->schema, after(select->stream)->schema);
    } else {
        const record::Schema was = TRY(fresh_columns(old, before)), is = TRY(fresh_columns(old, after));
        for (std::size_t c = 0; c < schema.columns.size(); ++c) {
            record::Column& column = schema.columns[c];
            const record::Column &from = was.columns.at(c), &to = is.columns.at(c);
            // After OR REPLACE a column may hold more than its expression gives.
            if (from.stored_type() == to.stored_type() || column.is_untyped || column.stored_type() == to.stored_type())
                continue;
            if (sql::is_wider(column, to) || (sql::has_more_places(from, to) && sql::has_more_places(column, to)))
                types::copy_type(column, to);
            else if (!column.is_exact() || !to.is_exact())
                return other_type("its column " + column.name, column, to);
        }
    }
    if (!std::ranges::equal(old.schema.columns, schema.columns, {}, &record::Column::stored_type,
                            &record::Column::stored_type))
        ++schema.revision;
    return sql::check_change(old, flow, true) ? Status() : cannot_follow("it uses the column as a key");
}

Status check_same_results(const FlowPlan& before, const FlowPlan& after) {
    std::set<std::string_view> retyped;  // the SQL of expressions that become REAL
    for (const sql::Printed& old : before.printed) {
        if (sql::is_row_view_note(old)) continue;
        const auto now = std::ranges::find(after.printed, old.written, &sql::Printed::written);
        if (now == after.printed.end()) return cannot_follow("it uses the integer as a key");
        if (const std::string use = sql::integer_use(old, *now); !use.empty())
            return cannot_follow("it uses the integer ", use);
        if (old.type == now->type) continue;
        const record::Column from = sql::column_of_type({}, old.type), to = sql::column_of_type({}, now->type);
        if (!holds_more(from, to) && !from.is_untyped) return other_type("one of its expressions", from, to);
        if (!from.is_exact()) retyped.insert(old.sql);
    }
    if (before.rows && after.rows) return check_same_steps(*before.rows, *after.rows);
    const auto changes = [&](const stream::Input& old, const stream::Input& now) {
        if (old.column >= 0)
            return is_retyped(before.joins.schema, after.joins.schema, static_cast<std::size_t>(old.column));
        return old.type != now.type || retyped.contains(old.sql);
    };
    for (std::size_t j = 0; j < before.joins.joins.size(); ++j) {
        const std::vector<stream::Input>&old = before.joins.joins[j].probes, &now = after.joins.joins.at(j).probes;
        if (!std::ranges::equal(old, now, std::not_fn(changes))) return cannot_follow("it uses the integer as a key");
    }
    const stream::AggregationPlan &old = before.view.aggregation, &now = after.view.aggregation;
    if (!std::ranges::equal(old.keys, now.keys, std::not_fn(changes), &stream::GroupTerm::input,
                            &stream::GroupTerm::input))
        return cannot_follow("it uses the integer as a key");
    if (old.aggregates.size() != now.aggregates.size()) return cannot_follow("its aggregates would change");
    for (std::size_t a = 0; a < old.aggregates.size(); ++a) {
        const stream::AggregateTerm &one = old.aggregates[a], &other = now.aggregates[a];
        if (one.kind != other.kind || one.is_exact != other.is_exact)
            return cannot_follow("its aggregates would change");
        if (takes_distinct(one.kind) && changes(one.input, other.input))
            return cannot_follow("it uses the integer with DISTINCT or in hll()");
    }
    return {};
}

}  // namespace weir::apply
