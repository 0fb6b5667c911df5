// Aggregate calls in a view's SELECT list and HAVING. Private to sql/.
#pragma once

#include "base/result.h"
#include "sql/parse/cursor.h"
#include "sql/view_statements.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace weir::sql {

struct AggregateCall {
    AggregateKind kind = AggregateKind::count_star;
    TokenSpan argument;   // empty of count(*)
    TokenSpan second;     // y of arg_max, arg_min and last(x ORDER BY y), q of a percentile
    double quantile = 0;  // what q says
    TokenSpan filter;     // the condition of FILTER (WHERE ...)

    // Equal for calls that mean the same. Those of different revisions may cover different events.
    std::string key(const Cursor& cursor, std::uint32_t revision = 0) const {
        return concat(revision, ",", static_cast<int>(kind), cursor.key(argument), ",", cursor.key(second), ",",
                      cursor.key(filter));
    }
};

// The aggregate call that `expr` is; nullopt: it is none (min(a, b) is the smaller of two values of a row).
// Errors: invalid_argument and unsupported, about what stands in its parentheses.
Result<std::optional<AggregateCall>> aggregate_of(const Cursor& cursor, const syntax::Expr& expr);

// The first aggregate call in `expr`; nullptr: there is none. Errors: the same.
Result<const syntax::Expr*> find_aggregate(const Cursor& cursor, const syntax::Expr& expr);

// The call as an item of the view that has no name yet.
ViewItem aggregate_item(const Cursor& cursor, const AggregateCall& call);

// Where no aggregate may stand.
Status refuse_aggregates(const Cursor& cursor, const syntax::Expr& expr);
Status refuse_aggregate(const Cursor& cursor, const syntax::Expr& call);  // without its arguments

// Whether it is an aggregate such as max_by(x, ts), which needs since::aggregates_by_argument.
bool orders_by_argument(const syntax::Expr& call);

// Whether it is an aggregate such as hll(x) or uniq(x), which needs since::unique_counts.
bool counts_uniques(const syntax::Expr& call);

// Call this after an argument has failed. An unknown function may be meant as an aggregate, and then the error about
// its ungrouped argument would mislead.
Status check_function_exists(const Cursor& cursor, const syntax::Expr& call);

// The token OVER of a window function in `expr`; nullptr: there is none.
const Token* find_over(const Cursor& cursor, const syntax::Expr& expr);

// The call as canonical() writes it, without its FILTER.
std::string aggregate_text(const ViewItem& item);

// For messages.
constexpr std::string_view aggregate_names =
    "count, sum, min, max, avg, first, last, arg_max, arg_min, stddev, variance, median, percentile_cont, "
    "percentile_disc, approx_quantile, hll and hll_merge";

}  // namespace weir::sql
