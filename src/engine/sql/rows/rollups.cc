// Rollups: row views that group the windows of another view by a bucket, and have a KEEP of their own.
#include "record/time.h"
#include "sql/rows/planner.h"
#include "syntax/parser.h"

#include <algorithm>
#include <utility>

namespace weir::sql {
namespace {

// Returns the name that a printed expression begins with, if it is bucket() of that column and of literals.
std::optional<std::string> bucketed_name(const std::string& sql) {
    const auto read = syntax::read_expression(sql, syntax::Grammar::sqlite);
    if (!read || !read.value().root->is_call("bucket")) return std::nullopt;
    const std::vector<const syntax::Expr*>& args = read.value().root->args;
    const auto is_literal = [](const syntax::Expr* argument) { return argument->kind == syntax::Kind::string; };
    if (args.size() < 2 || args[0]->path.size() != 1 || !std::all_of(args.begin() + 1, args.end(), is_literal))
        return std::nullopt;
    return args[0]->path[0].text;
}

// Whether this column of what the step gives is the start of its source's windows. Only `map` steps lie between them.
bool is_window_start(const std::vector<RowStep>& steps, std::size_t step, int column) {
    for (; column >= 0 && step > 0; --step)
        column = steps[step].terms[static_cast<std::size_t>(column)].column;
    const int start = steps[0].source->primary_key[0];
    return column >= 0 && start >= 0 && steps[0].columns[static_cast<std::size_t>(column)] == start;
}

// Returns the step that groups, if the plan does no more than filter and group one view with windows.
RowStep* only_group_of(std::vector<RowStep>& steps) {
    const auto count = [&steps](RowStep::Kind kind) { return std::ranges::count(steps, kind, &RowStep::kind); };
    const record::Stream& source = *steps[0].source;
    if (count(RowStep::Kind::group) != 1 || count(RowStep::Kind::map) + 2 != std::ssize(steps) || !source.view ||
        !source.view->has_windows || source.view->has_sessions)
        return nullptr;
    return &*std::ranges::find(steps, RowStep::Kind::group, &RowStep::kind);
}

std::optional<RowRollup> bucket_of_group(const std::vector<RowStep>& steps, const RowStep& group) {
    for (std::size_t part = 0; part < group.keys.size(); ++part) {
        std::size_t step = group.inputs[0], column = group.keys[part];
        for (; step > 0 && steps[step].terms[column].column >= 0; --step)
            column = static_cast<std::size_t>(steps[step].terms[column].column);
        if (step == 0) continue;
        const std::string& sql = steps[step].terms[column].sql;
        const std::optional<std::string> name = bucketed_name(sql);
        const int time = name ? steps[step].schema.column(*name) : -1;
        if (!is_window_start(steps, step - 1, time)) continue;
        RowRollup rollup{.part = part, .bucket_sql = sql};
        rollup.schema.columns = {steps[step].schema.columns[static_cast<std::size_t>(time)]};
        return rollup;
    }
    return std::nullopt;
}

}  // namespace

Status RowViewPlanner::plan_rollup() {
    RowStep* const group = only_group_of(plan_.steps);
    std::optional<RowRollup> rollup = group != nullptr ? bucket_of_group(plan_.steps, *group) : std::nullopt;
    const record::Stream& source = *plan_.steps[0].source;
    const std::int64_t source_keep_ms = source.view ? source.view->keep_ms : -1;
    if (view_.keep_ms < 0) {
        if (rollup && source_keep_ms >= 0)
            plan_.warnings.push_back(concat("the groups of ", view_.name, " shrink when the KEEP of ", source.name,
                                            " removes windows, after ", record::format_duration(source_keep_ms),
                                            ". To go on counting those, end the statement with a KEEP of its own, such "
                                            "as KEEP 400d or KEEP FOREVER"));
        return {};
    }
    TRY(require_sixth(0, "KEEP in a view without a window"));
    if (group == nullptr)
        return refuse(0,
                      "KEEP needs a window, or a view that only filters and groups one view with TUMBLE or HOP: create "
                      "that view first, and read it in this one. A rollup cannot read another rollup, so let both "
                      "read the view with the windows");
    if (!rollup)
        return refuse(0,
                      concat("with KEEP, one term of GROUP BY must be bucket() or date_trunc() of the window_start of ",
                             source.name, ", such as bucket(window_start, '1d')"));
    if (view_.keep_ms < (source_keep_ms < 0 ? record::retain_forever_ms : source_keep_ms))
        return refuse(0, concat(source.name, " keeps its rows for ",
                                source_keep_ms < 0 ? "ever" : record::format_duration(source_keep_ms),
                                ", and the KEEP of ", view_.name, " must be at least as long"));
    rollup->keep_ms = view_.keep_ms;
    group->rollup = std::move(rollup);
    return {};
}

}  // namespace weir::sql
