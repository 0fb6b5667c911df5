// Warnings of a row view whose state grows for as long as events come. RETAIN removes nothing from that state, so such
// a view stops at its limit one day.
#include "sql/rows/planner.h"
#include "types/type.h"

#include <algorithm>

namespace weir::sql {
namespace {

// What the rows of a step come from, unless the clock or KEEP removes them.
struct Growth {
    std::string stream = {};    // empty: they have no stream's events
    bool is_regrouped = false;  // the planner has grouped those events for a join
};

// A column of a stream.
struct CopiedColumn {
    std::string name = {};  // empty: the value is computed
    bool is_dedup_key = false;
};

// Follows a column of a step's result back through `map` steps.
CopiedColumn copied_column(const std::vector<RowStep>& steps, std::size_t step, std::size_t column) {
    for (; steps[step].kind == RowStep::Kind::map; step = steps[step].inputs[0]) {
        if (steps[step].terms[column].column < 0) return {};
        column = static_cast<std::size_t>(steps[step].terms[column].column);
    }
    const RowStep& read = steps[step];
    if (read.source == nullptr || column >= read.columns.size() || read.columns[column] < 0) return {};
    const record::Schema& schema = read.source->schema;
    return {schema.columns[static_cast<std::size_t>(read.columns[column])].name,
            std::ranges::count(schema.dedup_key, read.columns[column]) > 0};
}

bool lets_rows_leave(const RowStep& step) {
    return std::ranges::any_of(step.bounds, &RowClockBound::is_later);
}

std::string growth_warning(const std::string& what, const std::string& way_out) {
    return concat("the view keeps state for ", what,
                  ", whatever RETAIN says, so it may grow until it stops at its limit. ", way_out);
}

// Returns the warning for a step that keeps events by their keys. Empty: those keys can be expected to repeat.
std::string growth_by_keys(const std::vector<RowStep>& steps, const RowStep& step, const Growth& growth) {
    using types::Type;
    for (const std::size_t key : step.keys) {
        const Type type = types::type_of(step.schema.columns[key]);
        const bool is_time = type == Type::timestamp || type == Type::microseconds;
        const CopiedColumn column = copied_column(steps, step.inputs[0], key);
        if (column.name.empty()) {
            if (!is_time && type != Type::date) continue;
            return growth_warning("each window of " + growth.stream,
                                  "Group the windows in a view of their own with TUMBLE and KEEP, and read that");
        }
        const bool is_measure = type == Type::real || type == Type::decimal || type == Type::json;
        if (is_time || column.is_dedup_key || (is_measure && growth.is_regrouped))
            return growth_warning(concat("each value of ", column.name, " in ", growth.stream),
                                  "Use a value that repeats, or keep only recent events with WHERE ts > now() - 1d");
    }
    return {};
}

// A KEEP of the source alone would shrink a total over several of its windows.
std::string keep_advice(const std::string& source, const RowPlan& plan, const std::vector<record::Expiry>& totalled) {
    if (std::ranges::count(totalled, source, &record::Expiry::view) == 0) return concat("Give ", source, " a KEEP");
    if (plan.can_roll_up) return concat("End this view with KEEP FOREVER, and then give ", source, " a KEEP");
    return concat("Read a rollup that groups ", source,
                  " by bucket() of its time and ends with KEEP FOREVER, and then give ", source, " a KEEP");
}

}  // namespace

void RowViewPlanner::warn_of_growth() {
    using Kind = RowStep::Kind;
    const std::vector<RowStep>& steps = plan_.steps;
    const bool has_windows =
        std::ranges::any_of(steps, [](const RowStep& step) { return step.window.kind != WindowKind::none; });
    const std::string or_refresh =
        concat("; or ", has_windows ? "group by bucket() instead of TUMBLE or HOP, and " : "",
               "end the statement with REFRESH EVERY 1m, which keeps only the result");
    std::vector<Growth> by_step(steps.size());
    for (std::size_t s = 0; s < steps.size(); ++s) {
        const RowStep& step = steps[s];
        const auto ends_it = [s](const RowStep& clock) { return clock.ends_group == s && lets_rows_leave(clock); };
        if (lets_rows_leave(step) || std::ranges::any_of(steps, ends_it)) continue;
        Growth& growth = by_step[s];
        for (const std::size_t input : step.inputs)
            if (growth.stream.empty()) growth = by_step[input];
        growth.is_regrouped = growth.is_regrouped || std::ranges::count(event_groups_, s) > 0;
        std::string warning;
        if (step.kind == Kind::source) {
            const record::Stream& source = *step.source;
            if (!source.is_table()) growth.stream = source.name;
            if (source.view && source.view->has_windows && source.view->keep_ms < 0)
                warning = growth_warning("each window of " + source.name, keep_advice(source.name, plan_, totalled_));
        } else if (step.only_grows && (step.kind == Kind::group || step.kind == Kind::top)) {
            warning = growth_by_keys(steps, step, growth);
        } else if (step.kind == Kind::join && !step.keys.empty()) {
            const Growth &left = by_step[step.inputs[0]], &right = by_step[step.inputs[1]];
            if (!left.stream.empty() && !right.stream.empty() && (left.is_regrouped || right.is_regrouped))
                warning = growth_warning(
                    concat("each key that joins the events of ", left.stream, " and ", right.stream),
                    "Join them within an interval of time in CREATE STREAM ... AS SELECT, and group that stream");
        }
        if (!warning.empty()) plan_.warnings.emplace_back(WarningCode::unbounded_growth, warning + or_refresh);
    }
}

}  // namespace weir::sql
