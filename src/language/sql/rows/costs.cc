// Warnings of a row view in which one change can visit many rows.
#include "sql/rows/planner.h"

#include <algorithm>

namespace weir::sql {

void RowViewPlanner::warn_of_cost(const std::string& why) {
    std::string warning = concat(why,
                                 ". With many thousands of rows that holds up all flows of the shard: watch "
                                 "expensive_changes in sys.views, or compute this part when you query the view");
    add_once(plan_.warnings, {WarningCode::slow_flow, std::move(warning)});
}

void RowViewPlanner::warn_of_costly_joins() {
    using Kind = RowStep::Kind;
    std::vector<bool> has_one_row;  // at most, by step
    for (const RowStep& step : plan_.steps) {
        const bool follows_one =
            std::ranges::all_of(step.inputs, [&](std::size_t input) { return has_one_row[input]; });
        const bool makes_one = step.keys.empty() && (step.kind == Kind::group || step.count == 1);
        has_one_row.push_back(step.kind == Kind::source
                                  ? step.source->view && step.source->primary_key.empty()
                                  : makes_one || (follows_one && step.kind != Kind::each && step.kind != Kind::window));
        if (step.kind == Kind::join && step.join.kind == RowJoin::Kind::pairs && step.join.is_many_to_many &&
            !step.keys.empty() && !step.join.ranges && view_.key_pairs_max == 0)
            plan_.warnings.emplace_back(
                WarningCode::slow_flow,
                concat(step.join.name.empty() ? "a join" : step.join.name,
                       " can have several rows on each side, so one frequent key can make a million pairs, and hold up "
                       "all flows of the shard. To leave such a key out earlier, end the statement with MAX 10000 "
                       "PAIRS PER KEY"));
        if (step.kind != Kind::join || !step.keys.empty() || follows_one) continue;
        const auto has_high_end = [](const RowRange& range) { return range[1].column >= 0; };
        if (step.join.as_of || (step.join.ranges && std::ranges::all_of(*step.join.ranges, has_high_end))) continue;
        // What EXISTS or IN joins without an equality is often only whether there are rows, which rarely changes.
        const RowStep& right = plan_.steps[step.inputs[1]];
        if (step.join.kind == RowJoin::Kind::exists
                ? has_one_row[step.inputs[1]]
                : step.join.kind == RowJoin::Kind::look_up && right.kind == Kind::group && right.aggregates.empty())
            continue;
        warn_of_cost(
            concat(step.join.name.empty() ? "a join" : step.join.name,
                   " has no equality, so a change of one side, such as a total, visits all rows of the other"));
    }
}

}  // namespace weir::sql
