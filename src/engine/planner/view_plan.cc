#include "planner/view_plan.h"

#include "base/reason.h"
#include "base/semantics_rules.h"
#include "binder/tokens.h"
#include "definitions/tables.h"
#include "record/calendar.h"
#include "sql/alter_view.h"
#include "sql/row_plan.h"
#include "store/database.h"
#include "store/expression.h"

#include <algorithm>
#include <cctype>
#include <map>
#include <utility>

namespace weir::apply {
namespace {

// The column that a text names and nothing else ("status", "\"a.b\""), or -1.
int plain_column(const record::Schema& schema, std::string_view sql) {
    while (!sql.empty() && std::isspace(static_cast<unsigned char>(sql.front())))
        sql.remove_prefix(1);
    while (!sql.empty() && std::isspace(static_cast<unsigned char>(sql.back())))
        sql.remove_suffix(1);
    if (sql.size() >= 2 && sql.front() == '"' && sql.back() == '"') {
        sql = sql.substr(1, sql.size() - 2);
        if (sql.find('"') != std::string_view::npos) return -1;
    }
    const int column = schema.column(sql);
    return column >= 0 && schema.columns[static_cast<std::size_t>(column)].is_untyped ? -1 : column;
}

// Type of an aggregate over an argument of this type; "" where an expression decides a row at a time.
std::string aggregate_type(sql::AggregateKind kind, const std::string& argument) {
    switch (kind) {
        case sql::AggregateKind::count_star:
        case sql::AggregateKind::count:
        case sql::AggregateKind::count_distinct:
            return "INTEGER";
        case sql::AggregateKind::avg:
        case sql::AggregateKind::approx_quantile:
        case sql::AggregateKind::var_samp:
        case sql::AggregateKind::var_pop:
        case sql::AggregateKind::stddev_samp:
        case sql::AggregateKind::stddev_pop:
        case sql::AggregateKind::percentile_cont:
            return "REAL";
        case sql::AggregateKind::hll:
        case sql::AggregateKind::hll_merge:
            return "BLOB";
        case sql::AggregateKind::percentile_disc:
            return argument == "INTEGER" || argument == "REAL" || argument == "TIMESTAMP" ? argument : "";
        case sql::AggregateKind::sum:
            return argument == "INTEGER" || argument == "BOOLEAN" ? "INTEGER" : argument == "REAL" ? "REAL" : "";
        case sql::AggregateKind::min:
        case sql::AggregateKind::max:
        case sql::AggregateKind::first:
        case sql::AggregateKind::last:
        case sql::AggregateKind::arg_max:
        case sql::AggregateKind::arg_min:
            return argument;
    }
    return "";
}

using sql::Placed;

Error placed(Error error, const sql::Places& places) {
    error.position = sql::origin_of(places, error.position);
    return error;
}

// A window's bounds are known where its rows are, and expressions are read before that.
void explain_window_bound(Error& error) {
    for (const std::string_view bound : {"window_start", "window_end"}) {
        if (error.reason != Reason::no_such_column || !sql::same_word(error.subject, bound)) continue;
        error.detail = concat(
            bound,
            " cannot be part of an expression over events: use it in the columns or HAVING of a view with a window");
    }
}

// Whether they compile. One by one only to tell which does not.
Status check_expressions(const record::Schema& schema, const std::vector<Placed>& expressions, int semantics) {
    std::vector<std::string> all;
    all.reserve(expressions.size());
    for (const Placed& expression : expressions)
        all.push_back(expression.sql);
    if (all.empty()) return {};
    auto compiled = store::Expression::compile(schema, all, store::Use::again, {}, semantics);
    if (compiled) return {};
    for (const Placed& expression : expressions) {
        auto one = store::Expression::compile(schema, {expression.sql}, store::Use::again, {}, semantics);
        if (one) continue;
        Error error = placed(std::move(one).error(), expression.places);
        sql::explain_hidden_column(error);
        explain_window_bound(error);
        return error;
    }
    return std::move(compiled).error();
}

// Of a key or an aggregate.
struct SlotType {
    std::string stored;  // of its column in the view's table; "": an expression decides a row at a time
    std::string told;    // by its text
    std::optional<std::size_t> count = {};  // an average of DECIMALs has their sum, and their count in this slot
};

// Whether only a slot's text tells that it is a time, a day, a length of time or text.
bool is_told_only(const SlotType& type) {
    return type.told != type.stored && (type.told == "TIMESTAMP" || type.told == sql::some_date ||
                                        type.told == sql::some_duration || type.told == sql::some_text);
}

using SlotTerms = std::map<std::string, std::string, std::less<>>;

// Puts the terms in the place of the names that stood for them.
Result<Placed> with_terms(const Placed& expression, const SlotTerms& terms) {
    std::string out;
    sql::Places places{{0, 0}};
    std::size_t copied = 0;
    TRY(sql::check_length(expression.sql, "with its conversions written out"));
    for (const sql::Token& token : sql::names_in(expression.sql)) {
        const auto term = terms.find(token.text);
        if (term == terms.end()) continue;
        out += expression.sql.substr(copied, token.position - copied) + term->second;
        copied = token.end();
        places.emplace_back(out.size(), copied);
    }
    return Placed{out + expression.sql.substr(copied), sql::through(places, expression.places)};
}

// HAVING and computed columns as expressions over the operator's row.
class RowPlanner {
  public:
    RowPlanner(const record::Schema& schema, const sql::CreateView& statement, const stream::AggregationPlan& plan,
               std::vector<SlotType> types, sql::FlowExpressions& expressions)
        : schema_(schema),
          plan_(plan),
          types_(std::move(types)),
          expressions_(expressions),
          bucket_(statement.revision > 0 ? sql::event_bucket_key(statement, schema) : std::nullopt) {
        if (statement.semantics >= since::typed_expressions) slots_ = sql::slot_shape(statement, schema, expressions);
    }

    // An average of times is a REAL in the operator's row, and a TIMESTAMP to everybody else.
    bool is_mean_time(std::size_t slot) const {
        return slot < slots_.columns.size() && slots_.columns[slot].second == "TIMESTAMP" &&
               types_[slot].stored == "REAL";
    }
    bool is_computed(std::size_t slot) const { return is_mean_time(slot) || types_[slot].count; }
    std::string term(std::size_t slot) const {
        const std::string value = stream::row_term(schema_, plan_, slot);
        if (const std::optional<std::size_t> count = types_[slot].count)
            return concat("weir_exact_divide(", value, ", weir_exact(", stream::row_term(schema_, plan_, *count), "))");
        return is_mean_time(slot) ? "bucket(" + value + ", '1ms')" : value;
    }

    // Returns the condition that a row's window or bucket starts no earlier than this. Empty: no row needs one.
    std::string whole_windows(std::optional<std::int64_t> since_ms) const {
        using Kind = stream::GroupTerm::Kind;
        if (since_ms && bucket_) return concat(term(*bucket_), " >= ", *since_ms);
        for (std::size_t slot = 0; since_ms && slot < plan_.keys.size(); ++slot)
            if (const Kind kind = plan_.keys[slot].kind; kind != Kind::input)
                return concat(term(slot),
                              " >= ", kind == Kind::window_start ? *since_ms : plan_.windows.end_ms(*since_ms));
        return {};
    }

    // `what` starts an error message.
    Result<std::string> plan(std::vector<sql::RowPiece> pieces, sql::Role role, const std::string& what) {
        sql::TableShape row = slots_;
        if (plan_.semantics < since::typed_expressions) write_early_terms(pieces, row);
        SlotTerms terms;
        for (std::size_t slot = 0; slot < types_.size(); ++slot)
            terms.emplace(concat("weir_slot_", slot), term(slot));
        const Placed bound = TRY(expressions_.bind(sql::slot_text(pieces, plan_.keys.size()), row, role)).text;
        Placed expression = TRY(with_terms(bound, terms));
        auto checked = stream::check_row_expression(schema_, plan_, expression.sql);
        if (checked) return std::move(expression.sql);
        return prefixed<std::string>(placed(std::move(checked).error(), expression.places), what, ": ");
    }

  private:
    // Before SEMANTICS 4 the binder saw most slots as the terms that read them, and so knew less about them.
    void write_early_terms(std::vector<sql::RowPiece>& pieces, sql::TableShape& row) const {
        for (sql::RowPiece& piece : pieces) {
            if (piece.key < 0 && piece.aggregate < 0) continue;
            const std::size_t slot = piece.slot(plan_.keys.size());
            const SlotType& type = types_.at(slot);
            if (plan_.semantics >= since::postgres_syntax && is_told_only(type)) {
                row.columns.emplace_back(concat("weir_slot_", slot), type.told);
                continue;
            }
            row.columns.emplace_back(term(slot), type.stored);
            // The call changes no value. It marks the term as one from JSON, which is compared as it is in a query.
            const bool is_json =
                (type.told == sql::some_json || type.told == "JSON") && plan_.semantics >= since::converted_members;
            piece = {is_json ? "weir_json_like(" + term(slot) + ", NULL)" : term(slot), -1, -1, piece.places};
        }
    }

    const record::Schema& schema_;
    const stream::AggregationPlan& plan_;
    const std::vector<SlotType> types_;
    sql::FlowExpressions& expressions_;
    const std::optional<std::size_t> bucket_;  // the slot of the key that rounds the event time
    sql::TableShape slots_;
};

// An average of DECIMALs becomes their sum, which RowPlanner divides by a count that is added here.
void count_beside_exact_means(stream::AggregationPlan& plan, std::vector<SlotType>& types) {
    for (std::size_t a = 0; a < plan.aggregates.size(); ++a) {
        if (!plan.aggregates[a].is_exact || plan.aggregates[a].kind != stream::Aggregate::avg) continue;
        plan.aggregates[a].kind = stream::Aggregate::sum;
        plan.aggregates.push_back({stream::Aggregate::count, plan.aggregates[a].input});
        plan.aggregates.back().revision = plan.aggregates[a].revision;
        types[plan.keys.size() + a] = {"", "", types.size()};
        types.push_back({"INTEGER", ""});
    }
}

Result<stream::Windows> windows_of(const sql::ViewWindow& window) {
    constexpr std::int64_t day_ms = 86'400'000;
    using Unit = record::Calendar::Unit;
    if (window.kind == sql::WindowKind::none) return stream::Windows{.size = stream::Windows::all_time};
    if (window.kind == sql::WindowKind::session) return stream::Windows{.size = 1};
    const std::int64_t offset_ms = window.offset_ms.value_or(0);
    if (!window.in_months && window.zone.empty()) return stream::Windows{window.size, window.slide, offset_ms};
    const std::int64_t unit = window.in_months ? 1 : day_ms;
    auto calendar = TRY(
        record::Calendar::make(window.in_months ? Unit::month : Unit::day, window.zone, window.zone_table, offset_ms));
    return stream::Windows{window.size / unit, window.slide / unit, 0, std::move(calendar)};
}

}  // namespace

std::string rows_columns_ddl(const std::vector<ViewColumn>& columns, std::string_view more_columns) {
    std::string sql = "(_k BLOB PRIMARY KEY NOT NULL";
    // "JSON" would give the column numeric affinity and turn '1' into 1.
    for (std::size_t i = 0; i < columns.size(); i++)
        sql += concat(", c", i, " ", columns[i].type == "JSON" ? "TEXT" : columns[i].type);
    return concat(sql, more_columns, ") WITHOUT ROWID");
}

Result<ViewPlan> plan_view(const record::Stream& stream, const sql::CreateView& statement, sql::FlowExpressions& flow) {
    const auto shape = sql::stream_shape(stream.name, stream.schema);
    ViewPlan plan;
    auto& aggregation = plan.aggregation;
    aggregation.windows = TRY(windows_of(statement.window));
    if (statement.window.kind == sql::WindowKind::session) aggregation.session_gap_ms = statement.window.size;
    aggregation.lateness_ms = statement.lateness_ms.value_or(stream::never_late_ms);
    aggregation.keep_ms = statement.keep_ms;
    aggregation.always_has_row = statement.semantics >= since::keyless_views_have_row && statement.keys.empty();
    aggregation.exact_sums = statement.semantics >= since::exact_sums;
    aggregation.semantics = std::max(statement.semantics, semantics_of_unstated_view);
    aggregation.delay_ms = stream.schema.delay_ms;
    aggregation.partitions = stream.schema.partitions;

    std::vector<Placed> expressions;  // compiled once here, to refuse what does not
    auto input_of = [&](const std::string& sql, const sql::Places& places, std::string& type,
                        sql::Role role = sql::Role::value) -> Result<stream::Input> {
        stream::Input input;
        input.column = plain_column(stream.schema, sql);
        if (input.column >= 0) {
            type = record::type_name(stream.schema.columns[static_cast<std::size_t>(input.column)].type);
            return input;
        }
        expressions.push_back(TRY(flow.bind({sql, places}, shape, role)).text);
        input.sql = expressions.back().sql;
        return input;
    };

    // FILTER (WHERE c) makes an argument NULL where c does not hold, and aggregates leave NULLs out.
    auto filter = [&](const sql::ViewItem& item, stream::Input& input) -> Status {
        if (item.filter_sql.empty()) return {};
        if (input.column >= 0) {
            const record::Column& column = stream.schema.columns[static_cast<std::size_t>(input.column)];
            input = {-1, sql::quoted_name(column.name), column.type};
        }
        expressions.push_back(TRY(flow.bind({item.filter_sql, item.filter_places}, shape, sql::Role::condition)).text);
        input.sql = concat("CASE WHEN (", expressions.back().sql, "\n) THEN (", input.sql, "\n) END");
        return {};
    };
    const auto called = [&stream](std::string_view function, const stream::Input& input) {
        const auto column = static_cast<std::size_t>(input.column);
        return stream::Input{
            -1, sql::call_with(function,
                               input.column < 0 ? input.sql : sql::quoted_name(stream.schema.columns[column].name))};
    };
    const auto told_type = [&](const std::string& text) { return flow.type_of(text, shape); };
    const auto by_value = [&](stream::Input& input, const std::string& type) {
        const std::string_view function = sql::grouping_function(type, statement.semantics);
        if (!function.empty()) input = called(function, input);
    };

    std::vector<SlotType> slot_types;
    for (const auto& key : statement.keys) {
        using Kind = stream::GroupTerm::Kind;
        if (key.kind != sql::ViewKey::Kind::expression) {
            const bool is_start = key.kind == sql::ViewKey::Kind::window_start;
            aggregation.keys.push_back({is_start ? Kind::window_start : Kind::window_end, {}});
            slot_types.push_back({"TIMESTAMP", ""});
            continue;
        }
        std::string type;
        aggregation.keys.push_back({Kind::input, TRY(input_of(key.sql, key.places, type))});
        slot_types.push_back({std::move(type), told_type(key.sql)});
        by_value(aggregation.keys.back().input, slot_types.back().told);
        aggregation.keys.back().mixes_numbers = statement.semantics >= since::flows_equal_queries &&
                                                sql::column_of_type({}, slot_types.back().told).is_untyped;
        aggregation.keys.back().is_member = sql::groups_as_member(slot_types.back().told, statement.semantics);
    }
    auto add_aggregate = [&](const sql::ViewItem& item) -> Status {
        stream::AggregateTerm aggregate;
        aggregate.kind = item.aggregate;
        std::string type;
        const bool is_distinct = takes_distinct(item.aggregate);
        if (item.aggregate != sql::AggregateKind::count_star)
            aggregate.input = TRY(
                input_of(item.argument_sql, item.places, type, is_distinct ? sql::Role::distinct : sql::Role::value));
        std::string told;
        if (is_distinct && statement.semantics >= since::json_by_value) {
            told = TRY(flow.bind({item.argument_sql, item.places}, shape, sql::Role::distinct)).type;
            by_value(aggregate.input, told);
        }
        const bool is_last = item.aggregate == sql::AggregateKind::last;
        const bool has_order = (is_last || item.aggregate == sql::AggregateKind::first) && !item.second_sql.empty();
        bool has_by =
            has_order || item.aggregate == sql::AggregateKind::arg_max || item.aggregate == sql::AggregateKind::arg_min;
        std::string by_type;
        if (has_by) aggregate.by = TRY(input_of(item.second_sql, item.second_places, by_type));
        if (!is_distinct) told = told_type(item.argument_sql);
        const sql::AggregateArguments taken = sql::aggregate_arguments(
            item.aggregate, told, has_by ? told_type(item.second_sql) : "", statement.semantics);
        if (!taken.order.empty()) {  // the operator then keeps the value of the least or greatest key
            aggregate.by = called(taken.order, has_by ? aggregate.by : aggregate.input);
            if (item.aggregate == sql::AggregateKind::min) aggregate.kind = stream::Aggregate::arg_min;
            if (item.aggregate == sql::AggregateKind::max) aggregate.kind = stream::Aggregate::arg_max;
            has_by = true;
        }
        if (has_order) {  // it leaves out the rows without a value, and sorts NULL first
            const std::string_view order = sql::sort_function(told_type(item.second_sql), statement.semantics);
            aggregate.kind = is_last ? stream::Aggregate::arg_max : stream::Aggregate::arg_min;
            aggregate.takes_latest = is_last;
            aggregate.by = {-1, concat("CASE WHEN (", called("", aggregate.input).sql, "\n) IS NOT NULL THEN coalesce(",
                                       called(order, aggregate.by).sql, "\n, -1e308) END")};
        }
        if (!taken.convert.empty()) aggregate.input = called(taken.convert, aggregate.input);
        aggregate.is_exact = taken.is_exact;
        aggregate.takes_reals = told == "REAL" || told == sql::real_days;
        if (aggregate.is_exact) type.clear();
        if (aggregate.kind == stream::Aggregate::count_star && !item.filter_sql.empty()) {
            aggregate.kind = stream::Aggregate::count;
            aggregate.input.sql = "1";
        }
        TRY(filter(item, has_by ? aggregate.by : aggregate.input));
        aggregate.quantile = item.quantile;
        aggregate.revision = item.revision;
        aggregation.aggregates.push_back(std::move(aggregate));
        const bool is_duration = told == sql::some_duration && sql::keeps_duration(item.aggregate);
        slot_types.push_back(
            {aggregate_type(item.aggregate, type), is_duration ? told : aggregate_type(item.aggregate, told)});
        return {};
    };
    for (const auto& item : statement.items) {
        ViewColumn column;
        column.name = item.name;
        if (item.computed.empty()) {
            column.slot = item.is_aggregate ? slot_types.size() : static_cast<std::size_t>(item.key);
            if (item.is_aggregate) TRY(add_aggregate(item));
            column.type = slot_types.at(column.slot).stored;
            if (item.is_aggregate && aggregation.aggregates.back().is_exact) column.type = "TEXT";
        }
        plan.columns.push_back(std::move(column));
    }
    for (const auto& item : statement.inner_aggregates)
        TRY(add_aggregate(item));
    count_beside_exact_means(aggregation, slot_types);
    if (!statement.where_sql.empty()) {
        expressions.push_back(
            TRY(flow.bind({statement.where_sql, statement.where_places}, shape, sql::Role::condition)).text);
        aggregation.where_sql = expressions.back().sql;
    }
    TRY(check_expressions(stream.schema, expressions, aggregation.semantics));
    aggregation.emit = statement.emit == sql::EmitMode::final_only ? stream::Emit::final_rows : stream::Emit::changes;
    aggregation.emit_every_ms = statement.emit_every_ms;
    plan.revision = statement.revision;
    plan.row_per_group = aggregation.emit == stream::Emit::changes && aggregation.emit_every_ms == 0 &&
                         plan.revision == 0 && statement.having_sql.empty() && statement.keep_ms < 0 &&
                         aggregation.session_gap_ms == 0;
    const std::size_t slots = slot_types.size();
    RowPlanner row(stream.schema, statement, aggregation, std::move(slot_types), flow);
    for (std::size_t i = 0; i < statement.items.size(); ++i) {
        const sql::ViewItem& item = statement.items[i];
        ViewColumn& column = plan.columns[i];
        const std::string is_whole = row.whole_windows(sql::history_of(statement, item.name).since_ms);
        if (item.computed.empty() && !row.is_computed(column.slot) && is_whole.empty()) continue;
        if (item.computed.empty() && row.is_mean_time(column.slot)) column.type = "TIMESTAMP";
        const std::string value = item.computed.empty()
                                      ? row.term(column.slot)
                                      : TRY(row.plan(item.computed, sql::Role::value, "column " + item.name));
        aggregation.computed_sql.push_back(
            is_whole.empty() ? value : concat("CASE WHEN ", is_whole, " THEN (", value, "\n) END"));
        column.slot = slots + aggregation.computed_sql.size() - 1;
    }
    if (!statement.having.empty())
        aggregation.having_sql = TRY(row.plan(statement.having, sql::Role::condition, "HAVING"));
    return plan;
}

std::string rows_table_ddl(ObjectId id, const std::vector<ViewColumn>& columns, const std::vector<std::size_t>& key,
                           std::string_view more_columns) {
    const std::string table = view_table(id);
    std::string sql =
        concat("CREATE TABLE IF NOT EXISTS ", store::quote_name(table), rows_columns_ddl(columns, more_columns), ";");
    if (key.empty()) return sql;
    sql +=
        concat(" CREATE INDEX IF NOT EXISTS ", store::quote_name(table + "_by_key"), " ON ", store::quote_name(table));
    for (const std::size_t& column : key)
        sql += concat(&column == key.data() ? "(c" : ", c", column);
    return sql + ");";
}

}  // namespace weir::apply
