#include "sql/parse/view_aggregates.h"

#include "base/number_text.h"
#include "syntax/advice.h"
#include "types/functions.h"
#include "types/words.h"

#include <algorithm>
#include <array>
#include <utility>

namespace weir::sql {
namespace {

// The first name of a kind is the canonical one.
constexpr std::array<std::pair<std::string_view, AggregateKind>, 31> aggregates = {{
    {"count", AggregateKind::count},
    {"sum", AggregateKind::sum},
    {"min", AggregateKind::min},
    {"max", AggregateKind::max},
    {"avg", AggregateKind::avg},
    {"first", AggregateKind::first},
    {"last", AggregateKind::last},
    {"arg_max", AggregateKind::arg_max},
    {"arg_min", AggregateKind::arg_min},
    {"approx_quantile", AggregateKind::approx_quantile},
    {"var_samp", AggregateKind::var_samp},
    {"var_pop", AggregateKind::var_pop},
    {"stddev_samp", AggregateKind::stddev_samp},
    {"stddev_pop", AggregateKind::stddev_pop},
    {"variance", AggregateKind::var_samp},
    {"stddev", AggregateKind::stddev_samp},
    {"percentile_cont", AggregateKind::percentile_cont},
    {"median", AggregateKind::percentile_cont},
    {"quantile_cont", AggregateKind::percentile_cont},
    {"percentile_disc", AggregateKind::percentile_disc},
    {"quantile_disc", AggregateKind::percentile_disc},
    {"quantile", AggregateKind::percentile_disc},
    {"argmax", AggregateKind::arg_max},
    {"max_by", AggregateKind::arg_max},
    {"argmin", AggregateKind::arg_min},
    {"min_by", AggregateKind::arg_min},
    {"hll", AggregateKind::hll},
    {"hll_merge", AggregateKind::hll_merge},
    {"uniq", AggregateKind::count_distinct},
    {"uniqexact", AggregateKind::count_distinct},
    {"approx_count_distinct", AggregateKind::count_distinct},
}};
// Aggregates of SQLite and of the dialect's plan that views do not have yet.
constexpr std::string_view other_aggregates =
    "group_concat string_agg json_group_array json_group_object array_agg json_agg jsonb_agg grouparray mode corr "
    "counter_increase counter_rate histogram_percentile";
// The binder rewrites these, so no table of functions has them.
constexpr std::string_view rewritten_functions = "convert_from date_bin grouping substring";
// Those that a view has under another name.
constexpr auto other_spellings = std::to_array<std::pair<std::string_view, std::string_view>>({
    {"any any_value", "min(x), or last(x ORDER BY ts)"},
    {"count_if countif", "count(*) FILTER (WHERE condition)"},
    {"sumif", "sum(x) FILTER (WHERE condition)"},
    {"avgif", "avg(x) FILTER (WHERE condition)"},
    {"total", "coalesce(sum(x), 0.0)"},
    {"bool_and", "min(condition)"},
    {"bool_or", "max(condition)"},
});

bool is_bare_call(const Cursor& cursor, const syntax::Expr& expr) {
    return expr.kind == syntax::Kind::call && cursor.token(expr.token).kind == TokenKind::word;
}

bool is_first_or_last(AggregateKind kind) {
    return kind == AggregateKind::first || kind == AggregateKind::last;
}

Status read_share(const Cursor& cursor, const std::string& name, AggregateCall& call) {
    const Token& q = cursor.token(call.second.first);
    const std::optional<double> share = number_from<double>(q.text);
    if (q.kind != TokenKind::number || call.second.last != call.second.first + 1 || !share || *share > 1)
        return cursor.error(q, name + "(x, q) needs a number from 0 to 1 as q, such as 0.99");
    call.quantile = *share;
    return {};
}

// Sets `call.second`, and answers the expression that is aggregated; nullptr: there is none.
Result<const syntax::Expr*> read_arguments(const Cursor& cursor, const syntax::Expr& expr, AggregateCall& call) {
    const std::string& name = expr.text;
    const Token& first = cursor.token(expr.token + (expr.is_distinct ? 3 : 2));
    if (expr.is_within_group) {
        if (!name.starts_with("percentile_") || expr.args.size() != 1 || expr.order_by.size() != 1 ||
            expr.order_by[0].is_descending || expr.order_by[0].has_nulls_first)
            return cursor.error(
                expr.order_by[0].value->span.first - 5,
                "expected percentile_cont(q) or percentile_disc(q) WITHIN GROUP (ORDER BY x), without DESC");
        call.second = expr.args[0]->span;
        TRY(read_share(cursor, name, call));
        return expr.order_by[0].value;
    }
    if (!expr.order_by.empty()) {
        const syntax::Sort& sort = expr.order_by[0];
        if (!is_first_or_last(call.kind) || expr.order_by.size() > 1 || sort.has_nulls_first)
            return cursor.unsupported(cursor.token(sort.value->span.first - 2),
                                      "here only first() and last() can have ORDER BY, with one term: use last(x ORDER "
                                      "BY ts), arg_max(x, ts) or arg_min(x, ts)");
        if (sort.is_descending)
            call.kind = call.kind == AggregateKind::first ? AggregateKind::last : AggregateKind::first;
        call.second = sort.value->span;
        TRY(refuse_aggregates(cursor, *sort.value));
    }
    if (is_first_or_last(call.kind) && expr.order_by.empty() && expr.args.size() == 2) {
        call.second = expr.args[1]->span;
        TRY(refuse_aggregates(cursor, *expr.args[1]));
        return expr.args[0];
    }
    if (name == "median") {
        call.quantile = 0.5;
    } else if (call.kind == AggregateKind::arg_max || call.kind == AggregateKind::arg_min || is_quantile(call.kind)) {
        if (expr.args.size() != 2 || expr.call_form != syntax::CallForm::plain) {
            const char* how = is_quantile(call.kind)                ? "(x, 0.99)"
                              : call.kind == AggregateKind::arg_max ? "(x, y) is the x where y is greatest"
                                                                    : "(x, y) is the x where y is least";
            return cursor.error(first, "expected two arguments: " + name + how);
        }
        call.second = expr.args[1]->span;
        TRY(is_quantile(call.kind) ? read_share(cursor, name, call) : refuse_aggregates(cursor, *expr.args[1]));
        return expr.args[0];
    }
    if (expr.args.size() > 1) return cursor.error(first, name + "() takes one argument");
    if (expr.args.empty() && call.kind != AggregateKind::count)
        return cursor.error(first, name + "() needs an expression over the stream's columns");
    return expr.args.empty() ? nullptr : expr.args[0];
}

}  // namespace

std::string aggregate_text(const ViewItem& item) {
    if (item.aggregate == AggregateKind::count_star) return "count(*)";
    if (item.aggregate == AggregateKind::count_distinct) return "count(DISTINCT " + item.argument_sql + ")";
    const auto* known =
        std::ranges::find_if(aggregates, [&item](const auto& one) { return one.second == item.aggregate; });
    if (!item.second_sql.empty())
        return concat(known->first, "(", item.argument_sql, is_first_or_last(item.aggregate) ? " ORDER BY " : ", ",
                      item.second_sql, ")");
    return concat(item.aggregate == AggregateKind::percentile_cont ? "median" : known->first, "(", item.argument_sql,
                  ")");
}

Result<std::optional<AggregateCall>> aggregate_of(const Cursor& cursor, const syntax::Expr& expr) {
    const auto* found = std::ranges::find_if(aggregates, [&](const auto& known) { return expr.is_call(known.first); });
    if (found == aggregates.end() || !is_bare_call(cursor, expr)) return std::optional<AggregateCall>();
    AggregateCall call;
    call.kind = found->second;
    if (expr.is_distinct) {
        if (call.kind != AggregateKind::count)
            return cursor.unsupported(cursor.token(expr.token + 2),
                                      expr.text + "(DISTINCT ...) in a view is not built yet");
        call.kind = AggregateKind::count_distinct;
    }
    // min(a, b) is the smaller of two values of one row: an expression, not an aggregate.
    if (expr.args.size() > 1 && (call.kind == AggregateKind::min || call.kind == AggregateKind::max))
        return std::optional<AggregateCall>();
    const syntax::Expr* argument = TRY(read_arguments(cursor, expr, call));
    if (expr.filter != nullptr) {
        call.filter = expr.filter->span;
        TRY(refuse_aggregates(cursor, *expr.filter));
    }
    if (argument == nullptr) {
        call.kind = AggregateKind::count_star;
        return std::optional(call);
    }
    call.argument = argument->span;
    if (expr.over == nullptr) TRY(refuse_aggregates(cursor, *argument));  // sum(sum(x)) OVER () follows GROUP BY
    return std::optional(call);
}

Result<const syntax::Expr*> find_aggregate(const Cursor& cursor, const syntax::Expr& expr) {
    if (TRY(aggregate_of(cursor, expr))) return &expr;
    const syntax::Expr* found = nullptr;
    for (const syntax::Expr* part : parts_of(expr))
        if (found == nullptr) found = TRY(find_aggregate(cursor, *part));
    return found;
}

ViewItem aggregate_item(const Cursor& cursor, const AggregateCall& call) {
    ViewItem item;
    item.is_aggregate = true;
    item.aggregate = call.kind;
    item.argument_sql = cursor.text(call.argument);
    item.places = cursor.places(call.argument);
    item.second_sql = cursor.text(call.second);
    item.second_places = cursor.places(call.second);
    item.quantile = call.quantile;
    item.filter_sql = cursor.text(call.filter);
    item.filter_places = cursor.places(call.filter);
    return item;
}

Status refuse_aggregate(const Cursor& cursor, const syntax::Expr& call) {
    if (!is_bare_call(cursor, call)) return {};
    const Token& token = cursor.token(call.token);
    for (const auto& [names, instead] : other_spellings)
        if (types::has_word(names, call.text))
            return cursor.unsupported(token, concat("a view has no ", call.text, "(): write ", instead));
    if (types::has_word(other_aggregates, call.text))
        return cursor.unsupported(
            token, concat(call.text, "() in a view is not built yet: the aggregates are ", aggregate_names));
    // min and max of one row's values are no aggregates.
    for (const auto& [name, kind] : aggregates) {
        if (kind == AggregateKind::min || kind == AggregateKind::max || call.text != name) continue;
        return cursor.error(
            token,
            call.text + "() is an aggregate: it cannot be used in GROUP BY, in FILTER or inside another aggregate");
    }
    return {};
}

bool orders_by_argument(const syntax::Expr& call) {
    if (call.kind != syntax::Kind::call || call.args.size() != 2) return false;
    return types::has_word("first last argmax max_by argmin min_by", call.text);
}

bool counts_uniques(const syntax::Expr& call) {
    return call.kind == syntax::Kind::call &&
           types::has_word("hll hll_merge uniq uniqexact approx_count_distinct", call.text);
}

Status check_function_exists(const Cursor& cursor, const syntax::Expr& call) {
    const std::string& name = call.text;
    if (!is_bare_call(cursor, call) || types::find_function(name, call.args.size()) != nullptr ||
        types::find_alias(name, call.args.size()) != nullptr || types::has_word(rewritten_functions, name))
        return {};
    const std::string advice = advice_on(name, syntax::Dialect::weir);
    return cursor.error(
        call.token, concat("there is no function ", name.substr(0, 60),
                           "(): ", advice.empty() ? concat("the aggregates of a view are ", aggregate_names) : advice));
}

Status refuse_aggregates(const Cursor& cursor, const syntax::Expr& expr) {
    TRY(refuse_aggregate(cursor, expr));
    for (const syntax::Expr* part : parts_of(expr))
        TRY(refuse_aggregates(cursor, *part));
    return {};
}

const Token* find_over(const Cursor& cursor, const syntax::Expr& expr) {
    if (!contains(expr, &syntax::Expr::over)) return nullptr;
    std::size_t at = expr.span.first + 1;
    while (!cursor.token(at).is_word("OVER") ||
           !(cursor.token(at - 1).is(")") || cursor.token(at - 1).is_word("NULLS")))
        ++at;
    return &cursor.token(at);
}

}  // namespace weir::sql
