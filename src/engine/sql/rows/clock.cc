// Conditions of a row view that compare a value with now(). They become a step `clock`.
#include "record/subtypes.h"
#include "record/time_math.h"
#include "sql/rows/planner.h"
#include "types/type.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

namespace weir::sql {
namespace {

bool is_clock_call(const syntax::Expr& expr) {
    return expr.is_call("now") || expr.is_call("ago") || expr.kind == syntax::Kind::clock;
}

// Returns how long after now() the expression is, if it is now() plus or minus fixed lengths.
std::optional<std::int64_t> clock_offset_of(const syntax::Expr& written) {
    const syntax::Expr& expr = written.bare();
    if (expr.is_call("now") && expr.args.empty()) return 0;
    if (expr.kind == syntax::Kind::clock && expr.text == "current_timestamp") return 0;
    if (expr.is_call("ago") && expr.args.size() == 1) {
        const std::optional<std::int64_t> length = fixed_length_of(*expr.args[0]);
        return length ? std::optional(-*length) : std::nullopt;
    }
    const bool is_sum = expr.is(syntax::Op::add);
    if (!is_sum && !expr.is(syntax::Op::subtract)) return std::nullopt;
    const std::size_t side = is_sum && !contains(*expr.args[0], is_clock_call) ? 1 : 0;
    const syntax::Expr& other = expr.args[1 - side]->bare();
    const std::optional<std::int64_t> start = clock_offset_of(*expr.args[side]), length = fixed_length_of(other);
    if (!start || !length || other.kind == syntax::Kind::string) return std::nullopt;
    return is_sum ? *start + *length : *start - *length;
}

// A condition such as `low < high`.
struct OrderedPair {
    const syntax::Expr *low, *high;
    bool is_strict;
};

std::vector<OrderedPair> ordered_pairs_of(const syntax::Expr& test) {
    using syntax::Op;
    if (test.kind == syntax::Kind::between && !test.is_negated)
        return {{test.args[1], test.args[0], false}, {test.args[0], test.args[2], false}};
    if (test.is(Op::less) || test.is(Op::less_equal)) return {{test.args[0], test.args[1], test.is(Op::less)}};
    if (test.is(Op::greater) || test.is(Op::greater_equal)) return {{test.args[1], test.args[0], test.is(Op::greater)}};
    return {};
}

}  // namespace

std::optional<std::int64_t> fixed_length_of(const syntax::Expr& written) {
    using syntax::Kind;
    const syntax::Expr& expr = written.bare();
    std::optional<record::Interval> length;
    if (expr.kind == Kind::duration || expr.kind == Kind::string) length = record::parse_interval(expr.text);
    if (expr.kind == Kind::interval && (expr.args[0]->kind == Kind::string || expr.args[0]->kind == Kind::number))
        length = record::parse_interval(expr.args[0]->text + (expr.text.empty() ? "" : " " + expr.text));
    if (!length || length->months != 0 || std::abs(length->ms) > duration_ms_max) return std::nullopt;
    return length->ms;
}

bool reads_clock(const syntax::Expr* condition) {
    return condition != nullptr && contains(*condition, is_clock_call);
}

Result<TypedTerm> RowViewPlanner::time_of(RowScope& scope, const Expr& value) {
    using types::Type;
    TypedTerm term = TRY(term_of(scope, value));
    const Type type = types::type_of(column_of_type({}, term.type));
    if (type == Type::timestamp || type == Type::microseconds || type == Type::integer || type == Type::real ||
        term.type == some_time)
        return term;
    if (type != Type::date && type != Type::text && type != Type::any)
        return refuse(value.span.first, "this is compared with now(), so it must be a time: CAST it to TIMESTAMP");
    return bind(scope.rows, {concat("TRY_CAST(", TRY(scope.write(value)).sql, "\n AS TIMESTAMP)")});
}

Status RowViewPlanner::plan_clock(RowScope& scope, const Exprs& conditions) {
    RowStep clock{.kind = RowStep::Kind::clock};
    Mapping map = all_of(scope.rows);
    std::string where;
    const auto require = [&where](const std::string& sql) { append_all(where, where.empty() ? "" : " AND ", sql); };
    for (const Expr* test : conditions) {
        if (!reads_clock(test)) {
            require(TRY(condition_of(scope, {test})));
            continue;
        }
        std::size_t token = 0;
        walk(*test, [&token](const Expr& part) {
            if (token == 0 && is_clock_call(part)) token = part.token;
            return true;
        });
        TRY(require_sixth(token, "the clock in a view"));
        Error misused = refuse(token,
                               "a view can only compare a value with now(), plus or minus a fixed interval, by <, "
                               "<=, >, >= or BETWEEN, and joined by AND, as in WHERE ts > now() - INTERVAL '1 "
                               "hour'. Other uses of the clock are for queries");
        const std::vector<OrderedPair> pairs = ordered_pairs_of(test->bare());
        if (pairs.empty()) return misused;
        for (const OrderedPair& pair : pairs) {
            const bool is_later = reads_clock(pair.low);
            const Expr &value = is_later ? *pair.high : *pair.low, &limit = is_later ? *pair.low : *pair.high;
            if (!reads_clock(&limit)) {  // the other half of a BETWEEN
                const std::string low = TRY(scope.write(*pair.low)).sql, high = TRY(scope.write(*pair.high)).sql;
                require(TRY(bind(scope.rows, {concat("(", low, "\n) <= (", high, "\n)")}, Role::condition)).sql);
                continue;
            }
            const std::optional<std::int64_t> offset_ms = clock_offset_of(limit);
            if (!offset_ms || reads_clock(&value)) return misused;
            const TypedTerm time = TRY(time_of(scope, value));
            clock.bounds.push_back(
                {place(map, time), *offset_ms, is_later, pair.is_strict, time.type == record::microseconds_type});
        }
    }
    add_map(scope.rows, where, std::move(map));
    add_step(std::move(clock), scope.rows);
    return {};
}

}  // namespace weir::sql
