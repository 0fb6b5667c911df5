#include "apply/view_plan.h"

#include "sql/tokens.h"
#include "store/expression.h"

#include <algorithm>
#include <cctype>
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
    return schema.column(sql);
}

stream::Aggregate aggregate_of(sql::AggregateKind kind) {
    switch (kind) {
        case sql::AggregateKind::count_star:
            return stream::Aggregate::count_star;
        case sql::AggregateKind::count:
            return stream::Aggregate::count;
        case sql::AggregateKind::sum:
            return stream::Aggregate::sum;
        case sql::AggregateKind::min:
            return stream::Aggregate::min;
        case sql::AggregateKind::max:
            return stream::Aggregate::max;
        case sql::AggregateKind::avg:
            return stream::Aggregate::avg;
        case sql::AggregateKind::count_distinct:
            return stream::Aggregate::count_distinct;
        case sql::AggregateKind::first:
            return stream::Aggregate::first;
        case sql::AggregateKind::last:
            return stream::Aggregate::last;
        case sql::AggregateKind::arg_max:
            return stream::Aggregate::arg_max;
        case sql::AggregateKind::arg_min:
            return stream::Aggregate::arg_min;
        case sql::AggregateKind::approx_quantile:
            return stream::Aggregate::approx_quantile;
    }
    return stream::Aggregate::count_star;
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
            return "REAL";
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

// An expression as SQLite gets it, and where that stands in the statement.
struct Placed {
    std::string sql;
    sql::Places places;
};

Error placed(Error error, const sql::Places& places) {
    error.position = sql::origin_of(places, error.position);
    return error;
}

Result<Placed> rewritten(const std::string& text, const sql::Places& places, const sql::TableShape& shape,
                         store::Semantics semantics) {
    sql::Places inner;
    auto sql = sql::rewrite_expression(text, shape, &inner, static_cast<int>(semantics));
    if (!sql) return placed(std::move(sql).error(), places);
    return Placed{std::move(sql).value(), sql::through(inner, places)};
}

// A window's bounds are known where its rows are, and expressions are read before that.
void explain_window_bound(Error& error) {
    for (const std::string_view bound : {"window_start", "window_end"}) {
        if (!sql::same_word(error.detail, "no such column: " + std::string(bound))) continue;
        error.detail =
            std::string(bound) + " cannot be part of an expression in a view: compute with it when you query the view";
    }
}

// Whether they compile. One by one only to tell which does not.
Status check_expressions(const record::Schema& schema, const std::vector<Placed>& expressions,
                         store::Semantics semantics) {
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

// For the keys, then for all aggregates: the types that their expressions tell.
std::vector<std::string> expression_types(const sql::CreateView& statement, const sql::TableShape& shape) {
    std::vector<std::string> types;
    for (const sql::ViewKey& key : statement.keys)
        types.push_back(key.kind == sql::ViewKey::Kind::expression ? sql::expression_type(key.sql, shape) : "");
    for (const auto* items : {&statement.items, &statement.having_aggregates}) {
        for (const sql::ViewItem& item : *items) {
            if (item.is_aggregate)
                types.push_back(aggregate_type(item.aggregate, sql::expression_type(item.argument_sql, shape)));
        }
    }
    return types;
}

// HAVING as an expression over the operator's row; times are compared in time.
Result<Placed> having_of(const record::Schema& schema, const stream::TumblePlan& plan, const sql::CreateView& statement,
                         const std::vector<std::string>& slot_types) {
    sql::TableShape row;
    Placed having;
    const std::vector<std::string> told = expression_types(statement, sql::stream_shape(statement.stream, schema));
    for (const auto& piece : statement.having) {
        having.sql += having.sql.empty() ? "" : " ";
        for (const auto& [at, origin] : piece.places)
            having.places.emplace_back(having.sql.size() + at, origin);
        if (piece.key < 0 && piece.aggregate < 0) {
            having.sql += piece.text;
            continue;
        }
        const auto slot = piece.key >= 0 ? static_cast<std::size_t>(piece.key)
                                         : plan.keys.size() + static_cast<std::size_t>(piece.aggregate);
        const std::string term = stream::row_term(schema, plan, slot);
        row.columns.emplace_back(term, slot_types.at(slot));
        // The call changes no value. It marks the term as one from JSON, which is compared as it is in a query.
        const bool is_json = told.at(slot) == sql::some_json || told.at(slot) == "JSON";
        having.sql +=
            is_json && plan.semantics != store::Semantics::first ? "weir_json_like(" + term + ", NULL)" : term;
    }
    return rewritten(having.sql, having.places, row, plan.semantics);
}

}  // namespace

Result<ViewPlan> plan_view(const record::Stream& stream, const sql::CreateView& statement) {
    const auto shape = sql::stream_shape(stream.name, stream.schema);
    ViewPlan plan;
    auto& tumble = plan.tumble;
    tumble.size_ms = statement.window_ms;
    tumble.offset_ms = statement.window_offset_ms;
    tumble.lateness_ms = statement.lateness_ms.value_or(stream::never_late_ms);
    tumble.keep_ms = statement.keep_ms;
    tumble.exact_sums = statement.semantics >= 2;
    tumble.semantics = static_cast<store::Semantics>(std::max(statement.semantics, 1));
    tumble.delay_ms = stream.schema.delay_ms;
    tumble.partitions = stream.schema.partitions;

    std::vector<Placed> expressions;  // compiled once here, to refuse what does not
    auto input_of = [&](const std::string& sql, const sql::Places& places, std::string& type) -> Result<stream::Input> {
        stream::Input input;
        input.column = plain_column(stream.schema, sql);
        if (input.column >= 0) {
            type = record::type_name(stream.schema.columns[static_cast<std::size_t>(input.column)].type);
            return input;
        }
        expressions.push_back(TRY(rewritten(sql, places, shape, tumble.semantics)));
        input.sql = expressions.back().sql;
        return input;
    };

    std::vector<std::string> slot_types;
    for (const auto& key : statement.keys) {
        stream::TumbleKey tumble_key;
        std::string type = "TIMESTAMP";
        switch (key.kind) {
            case sql::ViewKey::Kind::window_start:
                tumble_key.kind = stream::TumbleKey::Kind::window_start;
                break;
            case sql::ViewKey::Kind::window_end:
                tumble_key.kind = stream::TumbleKey::Kind::window_end;
                break;
            case sql::ViewKey::Kind::expression:
                tumble_key.kind = stream::TumbleKey::Kind::input;
                type.clear();
                tumble_key.input = TRY(input_of(key.sql, key.places, type));
                break;
        }
        tumble.keys.push_back(std::move(tumble_key));
        slot_types.push_back(std::move(type));
    }
    auto add_aggregate = [&](const sql::ViewItem& item) -> Status {
        stream::TumbleAggregate aggregate;
        aggregate.kind = aggregate_of(item.aggregate);
        std::string type;
        if (item.aggregate != sql::AggregateKind::count_star)
            aggregate.input = TRY(input_of(item.argument_sql, item.places, type));
        const bool has_by =
            item.aggregate == sql::AggregateKind::arg_max || item.aggregate == sql::AggregateKind::arg_min;
        std::string by_type;
        if (has_by) aggregate.by = TRY(input_of(item.second_sql, item.second_places, by_type));
        aggregate.quantile = item.quantile;
        tumble.aggregates.push_back(std::move(aggregate));
        slot_types.push_back(aggregate_type(item.aggregate, type));
        return {};
    };
    for (const auto& item : statement.items) {
        ViewColumn column;
        column.name = item.name;
        column.slot = item.is_aggregate ? slot_types.size() : static_cast<std::size_t>(item.key);
        if (item.is_aggregate) TRY(add_aggregate(item));
        column.type = slot_types.at(column.slot);
        plan.columns.push_back(std::move(column));
    }
    for (const auto& item : statement.having_aggregates)
        TRY(add_aggregate(item));
    if (!statement.where_sql.empty()) {
        expressions.push_back(TRY(rewritten(statement.where_sql, statement.where_places, shape, tumble.semantics)));
        tumble.where_sql = expressions.back().sql;
    }
    TRY(check_expressions(stream.schema, expressions, tumble.semantics));
    tumble.emit = statement.emit == sql::EmitMode::final_only ? stream::Emit::final_rows : stream::Emit::changes;
    tumble.emit_every_ms = statement.emit_every_ms;
    plan.row_per_group = tumble.emit == stream::Emit::changes && tumble.emit_every_ms == 0 &&
                         statement.having_sql.empty() && statement.keep_ms < 0;
    if (!statement.having_sql.empty()) {
        const Placed having = TRY(having_of(stream.schema, tumble, statement, slot_types));
        tumble.having_sql = having.sql;
        if (auto checked = stream::check_having(stream.schema, tumble); !checked) {
            Error error = placed(std::move(checked).error(), having.places);
            error.detail = "HAVING: " + error.detail;
            return error;
        }
    }
    return plan;
}

}  // namespace weir::apply
