#include "base/semantics_rules.h"
#include "binder/rewrite.h"
#include "planner/detail/join_plan.h"
#include "sql/over.h"
#include "sql/row_plan.h"
#include "types/type.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

namespace weir::apply {
namespace {

using stream::OverFunction;
using types::Type;

constexpr auto over_functions =
    std::to_array<std::pair<std::string_view, OverFunction>>({{"lag", OverFunction::lag},
                                                              {"first_value", OverFunction::first_value},
                                                              {"row_number", OverFunction::count},
                                                              {"count", OverFunction::count},
                                                              {"sum", OverFunction::sum},
                                                              {"avg", OverFunction::avg},
                                                              {"min", OverFunction::min},
                                                              {"max", OverFunction::max}});

// Functions that pass a value on take it as first() does.
sql::AggregateKind aggregate_kind(OverFunction function) {
    if (function == OverFunction::sum) return sql::AggregateKind::sum;
    if (function == OverFunction::avg) return sql::AggregateKind::avg;
    if (function == OverFunction::min) return sql::AggregateKind::min;
    if (function == OverFunction::max) return sql::AggregateKind::max;
    return function == OverFunction::count ? sql::AggregateKind::count : sql::AggregateKind::first;
}

class OverPlanner {
  public:
    OverPlanner(const sql::JoinedRow& row, sql::FlowExpressions& expressions)
        : row_(row), expressions_(expressions), shape_(sql::stream_shape("", row.schema())) {
        plan.source = plan.joined = row.schema();
        plan.flushes_all = expressions.semantics() >= since::flush_ends_over;
    }

    Result<sql::BoundExpression> bind(const sql::Placed& written, sql::Role role = sql::Role::value) {
        return bind_checked(expressions_, TRY(row_.bind(written)), row_.schema(), shape_, role);
    }

    // Answers a column for its values.
    Result<record::Column> add(const sql::OverCall& written) {
        position_ = written.position;
        const auto* known = std::ranges::find(over_functions, written.function, [](const auto& f) { return f.first; });
        if (known == over_functions.end()) {
            return refusal(written.function + "() cannot have OVER in a derived stream: " +
                           (written.function == "lead"
                                ? "use lag(), which writes the same pair at its later event"
                                : "use lag, first_value, row_number, count, sum, avg, min or max"));
        }
        stream::OverPlan::Call call{known->second};
        TRY(check_order(written));
        TRY(plan_frame(written, call));
        for (const sql::Placed& key : written.keys)
            call.keys.push_back(TRY(key_value(key)));
        sql::Placed argument = written.arguments.empty() ? sql::Placed{"1"} : written.arguments[0];
        // iif() gives both the type that they have in common.
        if (written.arguments.size() == 3) {
            const std::string both = concat(argument.sql, ", ", written.arguments[2].sql, ")");
            call.fallback = TRY(value(at_call("iif(false, " + both)));
            argument = at_call("iif(true, " + both);
        }
        if (!written.filter.sql.empty())
            argument = at_call(concat("CASE WHEN ", written.filter.sql, " THEN ", argument.sql, " END"));
        const sql::BoundExpression bound = TRY(bind(argument));
        const Type given = column_type(bound.type);
        const bool sums = call.function == OverFunction::sum || call.function == OverFunction::avg;
        const sql::AggregateKind kind = aggregate_kind(call.function);
        const int semantics = expressions_.semantics();
        const sql::AggregateArguments taken = sql::aggregate_arguments(kind, bound.type, {}, semantics);
        const bool reads_numbers =
            sums && (given == Type::any || (semantics >= since::over_as_in_queries && taken.may_be_text &&
                                            (given == Type::text || given == Type::json)));
        call.is_exact = taken.is_exact;
        call.is_keyed =
            !taken.order.empty() && semantics >= since::over_as_in_queries;  // earlier flows compare such text as text
        if (sums && !call.is_exact && !reads_numbers && given != Type::integer && given != Type::real &&
            given != Type::boolean)
            return refusal(written.function + "() with OVER needs numbers: CAST its argument to INTEGER or REAL");
        call.argument = TRY(value(argument));
        const std::string_view function = reads_numbers ? "weir_number" : call.is_keyed ? taken.order : taken.convert;
        if (!function.empty()) call.argument = input({-1, sql::call_with(function, bound.text.sql)});
        const Type type = call.function == OverFunction::count ? Type::integer
                          : call.function == OverFunction::avg ? Type::real
                          : sums && given == Type::boolean     ? Type::integer
                          : reads_numbers                      ? Type::any
                                                               : given;
        // Beyond 64 bits it is a REAL, which must reach the projection to become a dead letter there.
        const bool may_overflow = type == Type::integer && call.function != OverFunction::count &&
                                  (sums || plan.values[call.argument].column < 0);
        plan.joined.columns.push_back(sql::member_column(sql::over_column(plan.calls.size()), std::nullopt));
        record::Column column = plan.joined.columns.back();
        types::set_type(column, type);
        if (call.is_exact || type == Type::decimal)
            types::copy_type(
                column,
                sql::column_of_type({}, call.is_exact ? sql::aggregate_type(kind, bound.type, semantics) : bound.type));
        types::copy_type(plan.joined.columns.back(), column);
        if (may_overflow) types::set_type(plan.joined.columns.back(), Type::any);
        plan.calls.push_back(std::move(call));
        return column;
    }

    stream::OverPlan plan;

  private:
    Error refusal(std::string why) const { return {Errc::unsupported, std::move(why), 0, position_}; }
    sql::Placed at_call(std::string text) const {
        return {std::move(text), {{0, static_cast<std::size_t>(std::max<std::int64_t>(position_, 0))}}};
    }

    std::size_t input(stream::Input wanted) {
        const auto at = static_cast<std::size_t>(std::ranges::find(plan.values, wanted) - plan.values.begin());
        if (at == plan.values.size()) plan.values.push_back(std::move(wanted));
        return at;
    }
    Result<std::size_t> value(const sql::Placed& written) {
        TRY(refuse_collation(written, "OVER compares values exactly, so COLLATE cannot apply: use lower(x)"));
        const int column = row_.column_of(TRY(row_.bind(written)).sql);
        if (column >= 0 && !row_.schema().columns[static_cast<std::size_t>(column)].is_untyped)
            return input({column, ""});
        return input({-1, TRY(bind(written)).text.sql});
    }

    Result<std::size_t> key_value(const sql::Placed& written) {
        const sql::BoundExpression bound = TRY(bind(written));
        const int semantics = expressions_.semantics();
        const std::string_view function = sql::groups_as_member(bound.type, semantics)
                                              ? "weir_group_key"
                                              : sql::grouping_function(bound.type, semantics);
        if (function.empty()) return value(written);
        return input({-1, sql::call_with(function, bound.text.sql)});
    }

    Status check_order(const sql::OverCall& written) const {
        const int time = row_.schema().event_time;
        if (time < 0) return refusal("OVER follows event time, and this stream has no EVENT TIME");
        if (row_.schema().time_column() < 0)
            return refusal("OVER needs one TIMESTAMP column as the EVENT TIME: derive a stream that has one");
        if (row_.column_of(TRY(row_.bind(written.order)).sql) == time) return {};
        return refusal(
            concat("OVER in a derived stream needs ORDER BY ", row_.own_name(static_cast<std::size_t>(time)),
                   ", the event time. For a ranking that later events change, use CREATE MATERIALIZED VIEW"));
    }

    Status plan_frame(const sql::OverCall& written, stream::OverPlan::Call& call) const {
        const bool is_lag = call.function == OverFunction::lag, numbers_rows = written.function == "row_number";
        const std::size_t least = call.function == OverFunction::count ? 0 : 1;
        const std::size_t most = is_lag ? 3 : numbers_rows ? 0 : 1;
        if (written.arguments.size() < least || written.arguments.size() > most)
            return refusal("wrong number of arguments to " + written.function + "()");
        if (!written.filter.sql.empty() && (numbers_rows || call.function <= OverFunction::first_value))
            return refusal("FILTER belongs to count, sum, avg, min or max, not to " + written.function + "()");
        if (numbers_rows) return {};
        call.is_range = written.is_range && !is_lag;
        const std::string distance = !is_lag                        ? written.preceding.sql
                                     : written.arguments.size() > 1 ? written.arguments[1].sql
                                                                    : "1";
        if (distance.empty()) return {};
        call.preceding = constant_ms(distance).value_or(-1);
        const bool is_number = distance.find_first_not_of("0123456789") == std::string::npos;
        if (call.preceding >= 0 && (call.is_range || is_number)) return {};
        return refusal(call.is_range
                           ? "RANGE needs a constant duration, such as RANGE 5m PRECEDING"
                           : "a number of rows must be a constant from 0 on, as in ROWS 9 PRECEDING or lag(x, 2)");
    }

    const sql::JoinedRow& row_;
    sql::FlowExpressions& expressions_;
    sql::TableShape shape_;
    std::int64_t position_ = -1;
};

}  // namespace

Result<std::optional<stream::OverPlan>> plan_over(sql::FlowQuery& query, sql::JoinedRow& row,
                                                  sql::FlowExpressions& expressions) {
    std::vector<sql::OverCall> calls;
    for (sql::FlowItem& item : query.items)
        if (!item.is_star) item.value = TRY(sql::take_over_calls(item.value, calls, expressions.semantics()));
    if (calls.empty()) return std::optional<stream::OverPlan>();
    if (!query.joins.empty()) {
        return Error{Errc::unsupported, "a derived stream with OVER joins nothing: join in another derived stream", 0,
                     query.joins[0].position};
    }
    const sql::JoinedRow source = row;
    OverPlanner planner(source, expressions);
    for (const sql::OverCall& call : calls)
        TRY(row.add_column(TRY(planner.add(call))));
    if (!query.lateness_ms)
        return refusal_at(
            calls[0].position,
            "OVER needs LATENESS, such as LATENESS 10s at the end: how long an event waits for earlier ones");
    planner.plan.lateness_ms = *query.lateness_ms;
    if (!query.where.sql.empty())
        planner.plan.where_sql = TRY(planner.bind(std::exchange(query.where, {}), sql::Role::condition)).text.sql;
    return std::optional(std::move(planner.plan));
}

}  // namespace weir::apply
