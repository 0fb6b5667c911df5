#include "planner/migration.h"

#include "base/ascii.h"
#include "base/crc32c.h"
#include "base/semantics_rules.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "definitions/stored_stream.h"
#include "planner/flow_plan.h"
#include "planner/widening.h"
#include "sql/alter_columns.h"
#include "sql/alter_view.h"
#include "sql/definition_text.h"
#include "sql/flow_reads.h"

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

namespace weir::apply {
namespace {

// Whether the readers of a view can go on with their state.
bool has_same_shape(const record::Stream& a, const record::Stream& b) {
    return a.primary_key == b.primary_key && a.view->types == b.view->types &&
           a.view->groups_by_value == b.view->groups_by_value &&
           std::ranges::equal(a.schema.columns, b.schema.columns, {}, &record::Column::name, &record::Column::name);
}

class MigrationPlanner {
  public:
    MigrationPlanner(const Definitions& present, const record::Stream& from, const record::StreamPtr& to)
        : present_(present),
          from_(from),
          renaming_(sql::renaming_of(from, to->schema)),
          changed_{{to->id, to}},
          before_([&present](std::string_view name) { return present.source(name); }),
          after_([this](std::string_view name) {
              const record::StreamPtr source = before_(name);
              return source != nullptr && changed_.contains(source->id) ? changed_.at(source->id) : source;
          }) {
        const std::vector<sql::ColumnFate> fates = sql::column_fates(from.schema, to->schema, present.format);
        for (std::size_t c = 0; c < fates.size(); ++c) {
            if (!fates[c].is_changed && !fates[c].is_widened) continue;
            const std::string& name = changed_columns_.emplace_back(from.schema.columns[c].name);
            // This writes out a star, which would otherwise get the table's new order and its new columns.
            if (std::ranges::count(renaming_.columns, name, &sql::Renaming::Column::from) == 0)
                renaming_.columns.push_back({name, name});
        }
        has_new_key_ = sql::has_new_primary_key(from, *to);
    }

    Result<bool> must_follow(const ViewDefinition& flow) const {
        if (flow.traits().is_recomputed) return false;
        const auto is_changed_view = [this](ObjectId id) { return id != from_.id && changed_.contains(id); };
        if (std::ranges::any_of(flow.sources, is_changed_view)) return true;
        if (flow.id == from_.id || std::ranges::count(flow.sources, from_.id) == 0) return false;
        return has_new_key_ || std::ranges::any_of(TRY(reads_of(flow, before_)), [this](const sql::ColumnRead& read) {
                   return same_text(read.table, from_.name) && sql::find_named(changed_columns_, read.column);
               });
    }

    Result<std::string> write_text(const ViewDefinition& flow) {
        std::string text = TRY(flow.kind == FlowKind::view ? view_text(flow) : stream_text(flow));
        TRY(sql::check_length(text, "with the new columns"));
        return text;
    }

    // Checks that the flow can be opened with `text`, and notes what its readers get from then on.
    Status follow(const ViewDefinition& flow, const std::string& text) {
        if (flow.state.is_stopped()) return make_error(Errc::conflict, "it has ", flow.state.text());
        if (flow.kind != FlowKind::view) {
            const FlowPlan plan = TRY(plan_flow(TRY(stored_stream(flow.name, text)), after_));
            const bool only_joins = plan.inputs.size() == 1 && plan.inputs[0]->id != from_.id;
            return only_joins && !plan.events_wait() && plan.followed.empty() ? Status() : keeps_events();
        }
        const sql::CreateView view = TRY(sql::stored_view(text));
        FlowPlan plan = TRY(plan_view(view));
        if (!plan.rows || !plan.inputs.empty() || view.keep_ms >= 0) return keeps_events();
        plan.as_table.id = flow.id;
        if (!has_same_shape(*flow.as_table, plan.as_table))
            changed_[flow.id] = std::make_shared<const record::Stream>(std::move(plan.as_table));
        return {};
    }

    // Those that write_text() has refused because their own columns would get other types.
    const std::vector<std::string>& flows_needing_casts() const { return flows_needing_casts_; }

  private:
    static Error keeps_events() { return {Errc::conflict, "it keeps results of earlier events"}; }

    Result<FlowPlan> plan_view(const sql::CreateView& view) const {
        const record::StreamPtr root = present_.root_stream(view.stream);
        if (root == nullptr) return Error{Errc::conflict, "what it reads is being dropped"};
        return plan_flow(*after_(root->name), view, after_);
    }

    Result<std::string> view_text(const ViewDefinition& flow) const {
        const sql::CreateView old = TRY(sql::stored_view(flow.statement));
        if (!old.is_row_view) return keeps_events();
        sql::CreateView next = TRY(sql::renamed_in_flow(old, before_, renaming_));
        next.printed.clear();
        next.printed = TRY(plan_view(next)).printed;
        return sql::definition(std::move(next));
    }

    Result<sql::CreateStream> bound_anew(const sql::CreateStream& flow, const sql::FindStream& find) const {
        const auto written = TRY(sql::parse_as<sql::CreateStream>(sql::written_text(flow, false)));
        return settle_flow(written, nullptr, find, present_.format);
    }

    Result<std::string> stream_text(const ViewDefinition& flow) {
        const sql::CreateStream old = TRY(stored_stream(flow.name, flow.statement));
        sql::CreateStream next = old;
        if (!old.query || old.query->is_from_topic || old.query->is_changes) return keeps_events();
        next.query = TRY(sql::renamed_in_flow(*old.query, before_, renaming_));
        // Without the stored definition, each column gets the type of its expression.
        const sql::CreateStream was = TRY(bound_anew(old, before_)), bound = TRY(bound_anew(next, after_));
        if (!std::ranges::equal(was.schema.columns, bound.schema.columns, {}, &record::Column::stored_type,
                                &record::Column::stored_type)) {
            flows_needing_casts_.push_back(flow.name);
            return Error{Errc::conflict, "its own columns would need other types"};
        }
        next.query->printed.clear();
        if (next.query->semantics < since::printed_expressions)
            return Error{Errc::conflict, "it keeps the rules of an earlier version"};
        next.query->printed = TRY(plan_flow(next, after_)).printed;
        return sql::definition(std::move(next));
    }

    const Definitions& present_;
    const record::Stream& from_;
    sql::Renaming renaming_;
    std::map<ObjectId, record::StreamPtr> changed_;  // the table, and the views whose readers must follow
    const sql::FindStream before_, after_;
    std::vector<std::string> changed_columns_;  // by their old names
    std::vector<std::string> flows_needing_casts_;
    bool has_new_key_ = false;
};

std::string drop_statement_of(const ViewDefinition& flow) {
    const char* const kind = flow.kind == FlowKind::view ? "VIEW" : flow.kind == FlowKind::table ? "TABLE" : "STREAM";
    return concat("DROP ", kind, ' ', sql::quoted_if_needed(flow.name), " CASCADE");
}

}  // namespace

Result<std::vector<log::Restated>> migrated_flows(const Definitions& present, const record::Stream& from,
                                                  const record::StreamPtr& to,
                                                  const std::vector<log::Restated>* stated) {
    MigrationPlanner planner(present, from, to);
    std::vector<log::Restated> flows;
    std::vector<std::string> drops, reasons;
    bool has_joins = false;
    for (const ViewPtr& flow : present.flows_in_order()) {
        if (!TRY(planner.must_follow(*flow))) continue;
        if (flow->state.is_building() || !flow->replacement.is_null())
            return make_error(Errc::building, flow->name, " is being built");
        const log::Restated* given = nullptr;
        if (stated != nullptr) {
            const auto found = std::ranges::find(*stated, flow->id, &log::Restated::flow);
            if (found == stated->end()) return make_error(Errc::building, flow->name, " has just been created");
            given = &*found;
        }
        const Result<std::string> text = given != nullptr ? given->text : planner.write_text(*flow);
        if (const Status follows = text ? planner.follow(*flow, text.value()) : text.error(); !follows) {
            drops.push_back(drop_statement_of(*flow));
            reasons.push_back(concat(flow->name, " cannot follow: ", follows.error().detail));
            has_joins |= !flow->traits().follows_rows && flow->sources.size() > 1;
            continue;
        }
        const record::StreamPtr own = present.stream(flow->name);
        flows.push_back(
            {flow->id, flow->name, own == nullptr ? crc32c(0, flow->statement) : own->version, text.value()});
    }
    if (drops.empty()) return flows;
    // A source cuts a long error, so the advice comes before the reasons.
    std::string text;
    if (!planner.flows_needing_casts().empty())
        append_all(text, "To keep the results of ", join_with(planner.flows_needing_casts(), ", "),
                   ", use CREATE OR REPLACE ... FROM NOW: CAST the columns to their present types, and add a column "
                   "with a CAST for the new values. ");
    append_all(text, text.empty() ? "Run " : "Or run ", join_with(drops, "; "),
               ", and create what that drops again later. ");
    if (has_joins)
        text +=
            "A flow that joins on arrival then joins its old events with today's rows, which can change its results. "
            "To avoid that, save them first with INSERT ... SELECT ... ALLOW STALE, and create it FROM NOW. ";
    return make_error(Errc::conflict, text, join_with(reasons, "; "));
}

}  // namespace weir::apply
