// Rollups: row views that group the windows of another view by a bucket, and have a KEEP of their own.
#include "base/semantics_rules.h"
#include "record/time.h"
#include "sql/rows/planner.h"
#include "syntax/parser.h"

#include <algorithm>
#include <span>
#include <utility>

namespace weir::sql {
namespace {

// A printed expression that is bucket() of a column and of literals, or the column's date.
struct Bucketed {
    std::string name;
    std::string arguments;  // of bucket(), behind the time
};

// `reads_dates`: the result or the column may be a DATE.
std::optional<Bucketed> bucketed(const std::string& sql, bool reads_dates) {
    const auto read = syntax::read_expression(sql, syntax::Grammar::sqlite);
    if (!read || read.value().root->args.empty()) return std::nullopt;
    const syntax::Expr &call = *read.value().root, *time = call.args[0];
    const bool converts = time->is_call("rfc3339") || time->is_call("weir_timestamp") || time->is_call("weir_time");
    if (reads_dates && converts && time->args.size() == 1) time = time->args[0];
    if (time->path.size() != 1) return std::nullopt;
    Bucketed found{time->path[0].text, {}};
    if (reads_dates && call.args.size() == 1 && (call.is_call("weir_date") || call.is_call("date")))
        found.arguments = ", '1d'";
    for (const syntax::Expr* argument : std::span(call.args).subspan(1)) {
        if (!call.is_call("bucket") || argument->kind != syntax::Kind::string) return std::nullopt;
        append_all(found.arguments, ", ", quote_string(argument->text));
    }
    return found.arguments.empty() ? std::nullopt : std::optional(found);
}

// Returns the part of the source's key that this column of the step shows. Only `map` steps lie between them.
std::optional<std::size_t> source_part_of(const std::vector<RowStep>& steps, std::size_t step, int column) {
    for (; column >= 0 && step > 0; --step)
        column = steps[step].terms[static_cast<std::size_t>(column)].column;
    const int own = column < 0 ? -1 : steps[0].columns[static_cast<std::size_t>(column)];
    const std::vector<int>& key = steps[0].source->primary_key;
    const auto part = std::ranges::find(key, own);
    return own < 0 || part == key.end() ? std::nullopt : std::optional(static_cast<std::size_t>(part - key.begin()));
}

// Returns the step that groups, if the plan does no more than filter and group one view with windows, or one rollup.
RowStep* only_group_of(std::vector<RowStep>& steps) {
    const auto count = [&steps](RowStep::Kind kind) { return std::ranges::count(steps, kind, &RowStep::kind); };
    const std::optional<record::ViewColumns>& source = steps[0].source->view;
    if (count(RowStep::Kind::group) != 1 || count(RowStep::Kind::map) + 2 != std::ssize(steps) || !source ||
        (!source->has_windows && source->keep_ms < 0) || source->has_sessions)
        return nullptr;
    return &*std::ranges::find(steps, RowStep::Kind::group, &RowStep::kind);
}

std::optional<RowRollup> bucket_of_group(const std::vector<RowStep>& steps, const RowStep& group, bool reads_dates) {
    const record::ViewColumns& source = *steps[0].source->view;
    for (std::size_t part = 0; part < group.keys.size(); ++part) {
        std::size_t step = group.inputs[0], column = group.keys[part];
        for (; step > 0 && steps[step].terms[column].column >= 0; --step)
            column = static_cast<std::size_t>(steps[step].terms[column].column);
        const std::optional<Bucketed> bucket =
            step == 0 ? std::nullopt : bucketed(steps[step].terms[column].sql, reads_dates);
        const std::optional<std::size_t> time =
            bucket ? source_part_of(steps, step - 1, steps[step].schema.column(bucket->name)) : std::nullopt;
        const int wanted = source.has_windows ? 0 : source.bucket_part;  // -1: EXPLAIN plans no source
        if (!time || (wanted >= 0 && *time != static_cast<std::size_t>(wanted))) continue;
        RowRollup rollup{.part = part, .bucket_sql = concat("bucket(start", bucket->arguments, ")")};
        rollup.schema.columns = {column_of_type("start", "TIMESTAMP")};
        if (!source.has_windows) rollup.source_part = time;
        return rollup;
    }
    return std::nullopt;
}

}  // namespace

// When a row leaves, its group's sketch is made again from all the others. That is rare only among windows.
Status RowViewPlanner::check_sketches() {
    const RowStep* const of_windows = only_group_of(plan_.steps);
    for (const RowStep& step : plan_.steps) {
        if (step.only_grows || &step == of_windows ||
            std::ranges::none_of(step.aggregates, record::gives_hll, &RowAggregate::kind))
            continue;
        return refuse(0,
                      "a sketch cannot subtract, so a view can have hll() and hll_merge() only if it groups the events "
                      "of a stream, or only filters and groups one view with TUMBLE or HOP, or one rollup. For rows "
                      "that change, use count(DISTINCT x)");
    }
    return {};
}

Result<bool> RowViewPlanner::plan_rollup() {
    RowStep* const group = only_group_of(plan_.steps);
    std::optional<RowRollup> rollup =
        group != nullptr ? bucket_of_group(plan_.steps, *group, expressions_.semantics() >= since::chained_rollups)
                         : std::nullopt;
    if (view_.keep_ms < 0) return rollup.has_value();
    TRY(require(since::rollups, 0, "KEEP in a view without a window"));
    if (group == nullptr)
        return refuse(0,
                      "KEEP needs a window, or a view that only filters and groups one view with TUMBLE or HOP, or one "
                      "rollup: create that view first, and read it in this one");
    const record::Stream& source = *plan_.steps[0].source;
    if (!source.view->has_windows) TRY(require(since::chained_rollups, 0, "a rollup of a rollup"));
    if (!rollup)
        return refuse(0, concat("with KEEP, one term of GROUP BY must be bucket(), date_trunc() or the date of the ",
                                source.view->has_windows ? "window_start" : "bucket", " of ", source.name,
                                source.view->has_windows ? ", such as bucket(window_start, '1d')" : ""));
    const std::int64_t source_keep_ms = source.view->keep_ms < 0 ? record::retain_forever_ms : source.view->keep_ms;
    if (view_.keep_ms < source_keep_ms)
        return refuse(
            0, concat(source.name, " keeps its rows for ",
                      source_keep_ms == record::retain_forever_ms ? "ever" : record::format_duration(source_keep_ms),
                      ", and the KEEP of ", view_.name, " must be at least as long"));
    rollup->keep_ms = view_.keep_ms;
    group->rollup = std::move(rollup);
    return true;
}

}  // namespace weir::sql
