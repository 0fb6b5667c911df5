#include "planner/detail/join_plan.h"

#include "base/ascii.h"
#include "base/number_text.h"
#include "base/semantics_rules.h"
#include "binder/rewrite.h"
#include "sql/join_interval.h"
#include "store/expression.h"

#include <algorithm>
#include <array>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::apply {
namespace {

using record::ColumnType;

constexpr std::int64_t interval_ms_max = 36'500LL * 86'400'000;  // a century, as for every duration

class StreamJoinPlanner {
  public:
    StreamJoinPlanner(const sql::FlowQuery& query, const record::Schema& left, const sql::JoinedRow& row, int semantics,
                      const PlanExpression& expression)
        : query_(query),
          join_(query.joins[0]),
          row_(row),
          right_(row.sources()[1]),
          semantics_(semantics),
          expression_(expression) {
        plan_.sides[stream::left_side].schema = left;
        record::Schema& right = plan_.sides[stream::right_side].schema = right_.stream->schema;
        for (std::size_t c = 0; c < right_.count; ++c)
            right.columns[c].name = row.schema().columns[right_.first + c].name;
        plan_.joined = row.schema();
        plan_.semantics = semantics_newest;
        plan_.is_left_join = join_.kind == sql::Join::Kind::left;
    }

    Result<stream::IntervalJoinPlan> plan() {
        TRY(check_sources());
        for (const sql::Placed& condition : sql::conjuncts(TRY(row_.bind(join_.on)))) {
            if (take_interval(condition) || TRY(take_key(condition))) continue;
            plan_.condition_sql += (plan_.condition_sql.empty() ? "(" : " AND (") +
                                   TRY(expression_(condition, sql::Role::condition)).text.sql + "\n)";
        }
        const std::int64_t on = sql::origin_of(join_.on.places, 0);
        if (plan_.sides[stream::left_side].keys.empty())
            return refusal_at(on, "a join of two streams needs an equality of a value of each, such as ", right_.alias,
                              ".id = ", row_.sources()[0].alias, ".id, joined to the rest of ON by AND");
        if (!interval_.lower_ms || !interval_.upper_ms) {
            return refusal_at(on, "a join of two streams must limit how long an event waits: add AND ", time_name(1),
                              " BETWEEN ", time_name(0), " - 5s AND ", time_name(0), " + 1h");
        }
        if (*interval_.lower_ms > *interval_.upper_ms)
            return refusal_at(on, "no two times are within this interval: put its start first");
        if (!query_.lateness_ms) {
            return refusal_at(join_.position,
                              "a join of two streams needs LATENESS, such as LATENESS 10m at the end: how "
                              "far behind its stream an event may be and still find its partners");
        }
        plan_.lower_ms = *interval_.lower_ms;
        plan_.upper_ms = *interval_.upper_ms;
        plan_.lateness_ms = *query_.lateness_ms;
        return std::move(plan_);
    }

  private:
    Status check_sources() const {
        if (query_.joins.size() > 1)
            return refusal_at(query_.joins[1].position,
                              "a join of two streams joins nothing else: use a second derived stream");
        if (join_.only_filters)
            return refusal_at(join_.position,
                              join_.name +
                                  " is a stream, and SEMI JOIN and ANTI JOIN need a table: for the events "
                                  "without a partner, write LEFT JOIN ... WHERE its key IS NULL");
        if (join_.wait_ms > 0 || join_.discards_unmatched)
            return refusal_at(join_.position, join_.name +
                                                  " is a stream, and WAIT and DISCARD UNMATCHED need a table: the "
                                                  "interval in ON says how long an event waits");
        if (join_.is_asof) return refusal_at(join_.position, join_.name + " is a stream, and ASOF needs a table");
        for (const std::size_t side : {stream::left_side, stream::right_side}) {
            if (plan_.sides[side].schema.time_column() >= 0) continue;
            const bool is_left = side == stream::left_side;
            return refusal_at(
                is_left ? query_.stream_position : join_.position,
                "a join of two streams compares their event times, and " + (is_left ? query_.stream : join_.name) +
                    (plan_.sides[side].schema.event_time < 0
                         ? " has no EVENT TIME"
                         : " has a day as its EVENT TIME: derive a stream whose EVENT TIME is a TIMESTAMP"));
        }
        return {};
    }

    int time_column(std::size_t side) const {
        return static_cast<int>(row_.sources()[side].first) + plan_.sides[side].schema.event_time;
    }
    std::string time_name(std::size_t side) const {
        return concat(row_.sources()[side].alias, ".", row_.own_name(static_cast<std::size_t>(time_column(side))));
    }

    // True: the condition only bounds the distance between the two event times.
    bool take_interval(const sql::Placed& condition) {
        const auto column = [this](std::size_t side) {
            return row_.schema().columns[static_cast<std::size_t>(time_column(side))].name;
        };
        const std::optional<sql::JoinInterval> bounds = sql::join_interval(
            condition.sql, {column(stream::left_side), column(stream::right_side), semantics_, constant_ms});
        if (bounds) interval_.narrow(*bounds);
        return bounds.has_value();
    }

    // Nothing: an expression or an untyped column decides row by row.
    std::optional<ColumnType> type_of(const sql::Placed& value) const {
        const int column = row_.column_of(value.sql);
        if (column < 0) return sql::computed_type(value.sql, row_.schema());
        const record::Column& plain = row_.schema().columns[static_cast<std::size_t>(column)];
        return plain.is_untyped ? std::nullopt : std::optional(plain.type);
    }

    // Adds a key of the type that a comparison converts both values to. False: it converts neither.
    Result<bool> take_converted_key(const std::array<sql::Placed, 2>& values) {
        using types::Type;
        std::array<std::string, 2> names;
        std::array<Type, 2> given{};
        for (const std::size_t side : {stream::left_side, stream::right_side})
            given[side] = column_type(names[side] = TRY(expression_(values[side], sql::Role::value)).type);
        const auto some = [&given](Type type) { return given[0] == type || given[1] == type; };
        const bool has_uuid = std::ranges::count(names, sql::some_uuid) == 1;
        if (has_uuid || (some(Type::json) && (given[0] == given[1] || some(Type::text) || some(Type::any)))) {
            for (const std::size_t side : {stream::left_side, stream::right_side}) {
                const std::string value = TRY(expression_(values[side], sql::Role::value)).text.sql;
                plan_.sides[side].keys.push_back(
                    {-1, concat(has_uuid ? "weir_uuid(" : "json_canonical(", value, "\n)")});
            }
            return true;
        }
        if (!some(Type::decimal) && !some(Type::microseconds) &&
            (given[0] == given[1] || (!some(Type::timestamp) && !some(Type::boolean))))
            return false;
        const std::string_view common = some(Type::microseconds) ? "TIMESTAMP(6)"
                                        : some(Type::timestamp)  ? "TIMESTAMP"
                                        : some(Type::decimal)    ? "DECIMAL"
                                                                 : "BOOLEAN";
        for (const std::size_t side : {stream::left_side, stream::right_side}) {
            const sql::Placed key = sql::key_look_up(values[side], names[side], "=", "", common).value;
            plan_.sides[side].keys.push_back({-1, TRY(expression_(key, sql::Role::value)).text.sql});
        }
        return true;
    }

    // Adds a key where the condition is an equality of a value of each side. True: the key says all of it.
    Result<bool> take_key(const sql::Placed& condition) {
        const std::optional<sql::Comparison> compared = sql::comparison(condition);
        if (!compared || compared->op != "=") return false;
        std::array<sql::Placed, 2> values{compared->left, compared->right};
        if (row_.sources_of(values[0].sql) == 2) std::swap(values[0], values[1]);
        if (row_.sources_of(values[0].sql) != 1 || row_.sources_of(values[1].sql) != 2) return false;
        if (lower_ascii(condition.sql).find(" collate ") != std::string::npos) return false;
        if (semantics_ >= since::joins_convert_keys && TRY(take_converted_key(values))) return false;
        const std::optional<ColumnType> a = type_of(values[0]), b = type_of(values[1]);
        const bool are_alike = a && b && (record::is_sliced(*a) ? a == b : !record::is_sliced(*b));
        for (const ColumnType type : {ColumnType::timestamp, ColumnType::boolean}) {
            if (are_alike || (a != type && b != type)) continue;
            return refusal_at(sql::origin_of(condition.places, 0), "one side of this equality is a ",
                              record::type_name(type), ": CAST the other to that type");
        }
        for (const std::size_t side : {stream::left_side, stream::right_side}) {
            stream::Input& key = plan_.sides[side].keys.emplace_back();
            const int column = row_.column_of(values[side].sql);
            if (are_alike && column >= 0) {
                key.column = column - static_cast<int>(row_.sources()[side].first);
                continue;
            }
            key.sql = "(" + TRY(expression_(values[side], sql::Role::value)).text.sql + "\n)";
            // SQL may take a text for the number that it says. So does the key, and the condition decides.
            const std::string number = "CAST(" + key.sql + " AS weir_numeric)";
            if (!are_alike)
                key.sql = concat("CASE WHEN ", number, " = ", key.sql, " THEN ", number, " ELSE ", key.sql, " END");
        }
        return are_alike;
    }

    const sql::FlowQuery& query_;
    const sql::Join& join_;
    const sql::JoinedRow& row_;
    const sql::JoinedRow::Source& right_;
    const int semantics_;
    const PlanExpression& expression_;
    stream::IntervalJoinPlan plan_;
    sql::JoinInterval interval_;
};

}  // namespace

Result<sql::BoundExpression> bind_checked(sql::FlowExpressions& expressions, const sql::Placed& bound,
                                          const record::Schema& schema, const sql::TableShape& shape, sql::Role role) {
    sql::BoundExpression made = TRY(expressions.bind(bound, shape, role));
    Status sound = store::check_constants(schema, made.text.sql, store::Use::again, expressions.semantics());
    if (sound) return made;
    Error error = std::move(sound).error();
    error.position = sql::origin_of(made.text.places, error.position);
    sql::explain_hidden_column(error);
    return error;
}

Status refuse_collation(const sql::Placed& value, const char* why) {
    const std::optional<std::int64_t> position = sql::collate_position(value);
    return position ? refusal_at(*position, why) : Status();
}

types::Type column_type(const std::string& bound_type) {
    return types::type_of(sql::column_of_type({}, bound_type));
}

std::optional<std::int64_t> constant_ms(const std::string& text) {
    const auto rewritten = sql::rewrite_expression(text, {});
    const auto literal = rewritten ? store::constant_literal(rewritten.value()) : rewritten;
    if (!literal) return std::nullopt;
    const std::optional<std::int64_t> ms = number_from<std::int64_t>(literal.value());
    return ms && *ms >= -interval_ms_max && *ms <= interval_ms_max ? ms : std::nullopt;
}

Result<stream::IntervalJoinPlan> plan_stream_join(const sql::FlowQuery& query, const record::Schema& left,
                                                  const sql::JoinedRow& row, int semantics,
                                                  const PlanExpression& expression) {
    return StreamJoinPlanner(query, left, row, semantics, expression).plan();
}

// SQLite says which they are, so a column that a source gains later cannot change how events are stored.
Result<std::vector<stream::JoinedColumn>> kept_columns(const sql::JoinedRow& row, const std::string& condition_sql,
                                                       const ProjectionPlan& projection) {
    std::vector<std::string> expressions{"1", condition_sql, projection.where_sql};
    for (const stream::Input& value : projection.values)
        expressions.push_back(value.sql);
    std::erase(expressions, std::string());
    std::vector<bool> used =
        TRY(store::Expression::compile(row.schema(), expressions, store::Use::again, {}, semantics_newest))
            ->columns_used();
    for (const stream::Input& value : projection.values)
        if (value.column >= 0) used[static_cast<std::size_t>(value.column)] = true;
    std::vector<stream::JoinedColumn> columns(row.schema().columns.size());
    for (std::size_t side = 0; side < row.sources().size(); ++side) {
        const sql::JoinedRow::Source& source = row.sources()[side];
        for (std::size_t c = 0; c < source.count; ++c)
            if (used[source.first + c]) columns[source.first + c] = {side, static_cast<int>(c)};
    }
    return columns;
}

}  // namespace weir::apply
