// Follows the windows of a view with KEEP through the steps of a row view, and finds results that cover several.
// Such a result shrinks when the oldest of them is removed.
#include "sql/rows/planner.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace weir::sql {
namespace {

using Expiries = std::vector<record::Expiry>;

// Gives the expiry the columns of a step's result. `origins` has the input's column for each of them, or -1.
void follow_origins(record::Expiry& expiry, const std::vector<int>& origins) {
    const std::vector<int> before = std::exchange(expiry.columns, {});
    for (std::size_t c = 0; c < origins.size(); ++c)
        if (std::ranges::count(before, origins[c]) > 0) expiry.columns.push_back(static_cast<int>(c));
}

bool tells_window(const record::Expiry& expiry, std::size_t column) {
    return std::ranges::count(expiry.columns, static_cast<int>(column)) > 0;
}

// Whether the step computes one value from the rows of several windows.
bool covers_windows(const RowStep& step, const record::Expiry& expiry) {
    const auto is_total = [](const RowWindowCall& call) { return call.function == RowWindowCall::Function::aggregate; };
    return (!step.aggregates.empty() || std::ranges::any_of(step.calls, is_total)) &&
           std::ranges::none_of(step.keys, [&expiry](std::size_t key) { return tells_window(expiry, key); });
}

// Whether the clock takes the rows out before KEEP does.
bool leaves_earlier(const RowStep& step, const record::Expiry& expiry) {
    return std::ranges::any_of(step.bounds, [&expiry](const RowClockBound& bound) {
        return bound.is_later && tells_window(expiry, bound.column) && -bound.offset_ms <= expiry.keep_ms;
    });
}

Expiries expiries_of_inputs(const RowStep& step, const std::vector<Expiries>& earlier) {
    Expiries all = step.source != nullptr && step.source->view ? step.source->view->expiries : Expiries();
    for (const std::size_t input : step.inputs) {
        const bool is_right = step.kind == RowStep::Kind::join && input != step.inputs[0];
        for (const record::Expiry& expiry : earlier[input])
            for (int& column : all.emplace_back(expiry).columns)
                column += is_right ? static_cast<int>(step.schema.columns.size()) : 0;
    }
    return all;
}

// Returns the input's column for each column of the result. Nothing: they keep their places.
std::optional<std::vector<int>> origins_of(const RowStep& step) {
    if (step.kind == RowStep::Kind::source) return step.columns;
    std::vector<int> origins;
    std::ranges::transform(step.terms, std::back_inserter(origins), &RowTerm::column);
    for (const std::size_t key : step.keys)
        origins.push_back(static_cast<int>(key));
    return step.kind == RowStep::Kind::map || step.kind == RowStep::Kind::group ? std::optional(origins) : std::nullopt;
}

}  // namespace

void RowViewPlanner::follow_expiry() {
    std::vector<Expiries> by_step;
    for (const RowStep& step : plan_.steps) {
        Expiries all = step.rollup ? Expiries() : expiries_of_inputs(step, by_step);
        std::erase_if(all, [&](const record::Expiry& expiry) {
            if (!covers_windows(step, expiry)) return leaves_earlier(step, expiry);
            (expiry.keep_ms == record::retain_forever_ms ? totalled_ : plan_.shrinking).push_back(expiry);
            return true;
        });
        const std::optional<std::vector<int>> origins = origins_of(step);
        for (record::Expiry& expiry : all)
            if (origins) follow_origins(expiry, *origins);
        if (step.rollup && step.rollup->keep_ms != record::retain_forever_ms)
            all.push_back({view_.name, step.rollup->keep_ms, {static_cast<int>(step.rollup->part)}});
        // A source that is read twice would double the list in each view of a chain.
        std::ranges::sort(all);
        all.erase(std::unique(all.begin(), all.end()), all.end());
        by_step.push_back(std::move(all));
    }
    plan_.expiries = std::move(by_step.back());
}

}  // namespace weir::sql
