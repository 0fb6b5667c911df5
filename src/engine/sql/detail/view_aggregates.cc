#include "sql/detail/view_aggregates.h"

#include "base/ascii.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <utility>

namespace weir::sql {
namespace {

constexpr std::array<std::pair<std::string_view, AggregateKind>, 22> aggregates = {{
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
    {"median", AggregateKind::percentile_cont},
    {"percentile_cont", AggregateKind::percentile_cont},
    {"quantile_cont", AggregateKind::percentile_cont},
    {"percentile_disc", AggregateKind::percentile_disc},
    {"quantile_disc", AggregateKind::percentile_disc},
    {"quantile", AggregateKind::percentile_disc},
}};
// Aggregates of SQLite and of the dialect's plan that views do not have yet.
constexpr auto other_aggregates = std::to_array<std::string_view>({"total",
                                                                   "group_concat",
                                                                   "string_agg",
                                                                   "json_group_array",
                                                                   "json_group_object",
                                                                   "array_agg",
                                                                   "mode",
                                                                   "corr",
                                                                   "bool_and",
                                                                   "bool_or",
                                                                   "count_if",
                                                                   "countif",
                                                                   "sumif",
                                                                   "avgif",
                                                                   "uniq",
                                                                   "any_value",
                                                                   "argmax",
                                                                   "argmin",
                                                                   "max_by",
                                                                   "min_by"});

bool is_call(const Cursor& cursor, std::size_t at) {
    return cursor.token(at).kind == TokenKind::word && cursor.token(at + 1).is("(");
}

// The first comma of the outermost level, or the span's end.
std::size_t comma_in(const Cursor& cursor, TokenSpan span) {
    std::size_t depth = 0;
    std::size_t i = span.first;
    for (; i < span.last; ++i) {
        if (cursor.token(i).is("(")) ++depth;
        if (cursor.token(i).is(")")) --depth;
        if (cursor.token(i).is(",") && depth == 0) break;
    }
    return i;
}

bool is_star(const Cursor& cursor, TokenSpan span) {
    return span.last == span.first + 1 && cursor.token(span.first).is("*");
}

bool takes_share(AggregateKind kind) {
    return kind == AggregateKind::approx_quantile || kind >= AggregateKind::percentile_cont;
}

Status read_share(const Cursor& cursor, const std::string& name, AggregateCall& call) {
    const Token& q = cursor.token(call.second.first);
    const char* const end = q.text.data() + q.text.size();
    const auto [read_to, failed] = std::from_chars(q.text.data(), end, call.quantile);
    const bool is_number = q.kind == TokenKind::number && call.second.last == call.second.first + 1 &&
                           failed == std::errc() && read_to == end;
    if (!is_number || call.quantile > 1)
        return cursor.error(q, name + "(x, q) needs a number from 0 to 1 as q, such as 0.99");
    return {};
}

// Cuts `call.argument` in two.
Status split_arguments(const Cursor& cursor, const std::string& name, AggregateCall& call) {
    const Token& where = cursor.token(call.argument.first);
    const std::size_t comma = comma_in(cursor, call.argument);
    if (comma < call.argument.last) {
        call.second = {comma + 1, call.argument.last};
        call.argument.last = comma;
    }
    if (call.second.empty() || is_star(cursor, call.second) || comma_in(cursor, call.second) != call.second.last) {
        const char* how = takes_share(call.kind)                ? "(x, 0.99)"
                          : call.kind == AggregateKind::arg_max ? "(x, y) is the x where y is greatest"
                                                                : "(x, y) is the x where y is least";
        return cursor.error(where, "expected two arguments: " + name + how);
    }
    return takes_share(call.kind) ? read_share(cursor, name, call) : refuse_aggregates(cursor, call.second);
}

// percentile_cont(q) WITHIN GROUP (ORDER BY x), with `call.last` at WITHIN.
Status read_within_group(const Cursor& cursor, const std::string& name, AggregateCall& call) {
    const std::size_t open = call.last + 2;
    const std::size_t closing = closing_of(cursor, open);
    const bool has_order = cursor.token(open + 1).is_word("ORDER") && cursor.token(open + 2).is_word("BY");
    if (!name.starts_with("percentile_") || !has_order || cursor.token(closing - 1).is_word("DESC"))
        return cursor.error(
            cursor.token(call.last),
            "expected percentile_cont(q) or percentile_disc(q) WITHIN GROUP (ORDER BY x), without DESC");
    call.second = call.argument;
    call.argument = {open + 3, closing - (cursor.token(closing - 1).is_word("ASC") ? 1 : 0)};
    call.last = closing + 1;
    return read_share(cursor, name, call);
}

// FILTER (WHERE ...) behind the call.
Status read_filter(const Cursor& cursor, AggregateCall& call) {
    if (!cursor.token(call.last).is_word("FILTER") || !cursor.token(call.last + 1).is("(")) return {};
    const Token& where = cursor.token(call.last + 2);
    const std::size_t closing = closing_of(cursor, call.last + 1);
    if (!where.is_word("WHERE") || closing <= call.last + 3)
        return cursor.error(where, place_of(where) + ": expected FILTER (WHERE condition)");
    call.filter = {call.last + 3, closing};
    call.last = closing + 1;
    return refuse_aggregates(cursor, call.filter);
}

}  // namespace

std::string_view aggregate_names() {
    return "count, sum, min, max, avg, first, last, arg_max, arg_min, stddev, variance, median, percentile_cont, "
           "percentile_disc and approx_quantile";
}

std::size_t closing_of(const Cursor& cursor, std::size_t open) {
    std::size_t depth = 0;
    std::size_t i = open;
    for (; cursor.token(i).kind != TokenKind::end; ++i) {
        if (cursor.token(i).is("(")) ++depth;
        if (cursor.token(i).is(")") && --depth == 0) break;
    }
    return i;
}

Result<std::optional<AggregateCall>> aggregate_at(const Cursor& cursor, std::size_t at) {
    if (!is_call(cursor, at)) return std::optional<AggregateCall>();
    const Token& name = cursor.token(at);
    const auto* found = std::ranges::find_if(aggregates, [&](const auto& a) { return name.is_word(a.first); });
    if (found == aggregates.end()) return std::optional<AggregateCall>();

    AggregateCall call;
    call.kind = found->second;
    call.last = closing_of(cursor, at + 1) + 1;
    call.argument = {at + 2, call.last - 1};
    const Token& argument = cursor.token(call.argument.first);
    const std::string written = lower_ascii(name.text);
    if (argument.is_word("DISTINCT") && !call.argument.empty()) {
        if (call.kind != AggregateKind::count) {
            return cursor.unsupported(argument, written + "(DISTINCT ...) in a view is not built yet");
        }
        call.kind = AggregateKind::count_distinct;
        ++call.argument.first;
    }
    const Token& first = cursor.token(call.argument.first);
    if (cursor.is_within_group(call.last)) {
        TRY(read_within_group(cursor, written, call));
    } else if (written == "median") {
        call.quantile = 0.5;
    } else if (call.kind == AggregateKind::arg_max || call.kind == AggregateKind::arg_min || takes_share(call.kind)) {
        TRY(split_arguments(cursor, written, call));
    }
    const bool has_comma = comma_in(cursor, call.argument) != call.argument.last;
    // min(a, b) is the smaller of two values of one row: an expression, not an aggregate.
    if (has_comma && (call.kind == AggregateKind::min || call.kind == AggregateKind::max))
        return std::optional<AggregateCall>();
    if (has_comma) return cursor.error(first, written + "() takes one argument");
    TRY(read_filter(cursor, call));
    const bool star = is_star(cursor, call.argument);
    if (call.kind == AggregateKind::count && (star || call.argument.empty())) {
        call.kind = AggregateKind::count_star;
        call.argument = {};
        return std::optional(call);
    }
    if (star || call.argument.empty()) {
        return cursor.error(first, written + "() needs an expression over the stream's columns");
    }
    TRY(refuse_aggregates(cursor, call.argument));
    return std::optional(call);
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

Status refuse_aggregates(const Cursor& cursor, TokenSpan span) {
    for (std::size_t i = span.first; i + 1 < span.last; ++i) {
        if (!is_call(cursor, i)) continue;
        const Token& token = cursor.token(i);
        for (const std::string_view name : other_aggregates) {
            if (token.is_word(name)) {
                return cursor.unsupported(token, std::string(name) +
                                                     "() in a view is not built yet: the aggregates are " +
                                                     std::string(aggregate_names()));
            }
        }
        // min and max of one row's values are no aggregates.
        for (const auto& [name, kind] : aggregates) {
            if (kind == AggregateKind::min || kind == AggregateKind::max || !token.is_word(name)) continue;
            return cursor.error(token, std::string(name) +
                                           "() is an aggregate: it cannot be used in GROUP BY, in FILTER or inside "
                                           "another aggregate");
        }
    }
    return {};
}

}  // namespace weir::sql
