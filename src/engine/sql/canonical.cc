#include "record/time.h"
#include "record/time_rule.h"
#include "sql/detail/parse_stream.h"
#include "sql/statement.h"
#include "sql/tokens.h"

#include <algorithm>
#include <utility>

namespace weir::sql {
namespace {

std::string column_text(const record::Column& column) {
    std::string out = quoted_if_needed(column.name) + " " + column.declared_type();
    if (const record::TimeRule* rule = column.time_rule.get()) {
        if (!rule->format().empty()) out += " FORMAT " + quote_string(rule->format());
        if (!rule->zone().empty())
            out += " ZONE " + quote_string(rule->zone()) + " VERSION " + quote_string(rule->first_table());
        if (rule->table() != rule->first_table()) out += " TO " + quote_string(rule->table());
    }
    if (column.number_format != record::NumberFormat::plain)
        out += " FORMAT " + quote_string(record::number_format_name(column.number_format));
    if (column.not_null) out += " NOT NULL";
    if (!column.check_sql.empty()) {
        out += " CHECK (" + column.stated_check() + ")";
        if (column.check_semantics >= 3) out += " SEMANTICS " + std::to_string(column.check_semantics);
        if (column.check_semantics >= 4) out += " PRINTED " + quote_string(column.check_sql);
    }
    if (!column.default_sql.empty()) out += " DEFAULT (" + column.default_sql + ")";
    if (column.source != record::ColumnSource::value) return out + " FROM " + column.path_text;
    if (column.path != std::vector<record::PathStep>{default_path_step(column.name)})
        out += " FROM " + quote_string(column.path_text);
    return out;
}

const std::string& column_name(const record::Schema& schema, int column) {
    return schema.columns[static_cast<std::size_t>(column)].name;
}

std::string aggregate_text(const ViewItem& item) {
    switch (item.aggregate) {
        case AggregateKind::count_star:
            return "count(*)";
        case AggregateKind::count:
            return "count(" + item.argument_sql + ")";
        case AggregateKind::sum:
            return "sum(" + item.argument_sql + ")";
        case AggregateKind::min:
            return "min(" + item.argument_sql + ")";
        case AggregateKind::max:
            return "max(" + item.argument_sql + ")";
        case AggregateKind::avg:
            return "avg(" + item.argument_sql + ")";
        case AggregateKind::count_distinct:
            return "count(DISTINCT " + item.argument_sql + ")";
        case AggregateKind::first:
            return "first(" + item.argument_sql + ")";
        case AggregateKind::last:
            return "last(" + item.argument_sql + ")";
        case AggregateKind::arg_max:
            return "arg_max(" + item.argument_sql + ", " + item.second_sql + ")";
        case AggregateKind::arg_min:
            return "arg_min(" + item.argument_sql + ", " + item.second_sql + ")";
        case AggregateKind::approx_quantile:
            return "approx_quantile(" + item.argument_sql + ", " + item.second_sql + ")";
        case AggregateKind::var_samp:
            return "var_samp(" + item.argument_sql + ")";
        case AggregateKind::var_pop:
            return "var_pop(" + item.argument_sql + ")";
        case AggregateKind::stddev_samp:
            return "stddev_samp(" + item.argument_sql + ")";
        case AggregateKind::stddev_pop:
            return "stddev_pop(" + item.argument_sql + ")";
        case AggregateKind::percentile_cont:
            if (item.second_sql.empty()) return "median(" + item.argument_sql + ")";
            return "percentile_cont(" + item.argument_sql + ", " + item.second_sql + ")";
        case AggregateKind::percentile_disc:
            return "percentile_disc(" + item.argument_sql + ", " + item.second_sql + ")";
    }
    return {};
}

std::string item_text(const CreateView& view, const ViewItem& item) {
    if (!item.computed_sql.empty()) return item.computed_sql;
    if (!item.is_aggregate) return view.keys[static_cast<std::size_t>(item.key)].sql;
    return aggregate_text(item) + (item.filter_sql.empty() ? "" : " FILTER (WHERE " + item.filter_sql + ")");
}

constexpr std::int64_t week_ms = 7LL * 86'400'000;
constexpr std::int64_t first_monday_ms = 4LL * 86'400'000;  // 1970 began on a Thursday

bool slides_by_weeks(const ViewWindow& window) {
    return (window.kind == WindowKind::tumble || window.kind == WindowKind::hop) && !window.in_months &&
           window.slide % week_ms == 0;
}

}  // namespace

// Every default is written out: a later version's defaults must not change what an old entry means.
std::string canonical(const CreateStream& statement) {
    const record::Schema& schema = statement.schema;
    std::string out = statement.or_replace ? "CREATE OR REPLACE " : "CREATE ";
    out += statement.is_table ? "TABLE " : "STREAM ";
    if (statement.if_not_exists) out += "IF NOT EXISTS ";
    out += quoted_if_needed(statement.name);
    const std::string query = statement.query ? query_text(*statement.query) : "";
    if (schema.columns.empty()) return out + query;
    for (std::size_t c = 0; c < schema.columns.size() - (statement.is_table ? 1 : 0); ++c)
        out += (c == 0 ? " (" : ", ") + column_text(schema.columns[c]);
    for (const int& key : statement.primary_key)
        out += (&key == statement.primary_key.data() ? ", PRIMARY KEY (" : ", ") +
               quoted_if_needed(column_name(schema, key));
    if (statement.is_table) out += ")";
    std::string times = " DELAY " + record::format_duration(schema.delay_ms) + " MAX FUTURE " +
                        record::format_duration(schema.max_future_ms);
    if (schema.idle_after_ms >= 0) times += " IDLE AFTER " + record::format_duration(schema.idle_after_ms);
    if (schema.event_time >= 0)
        out += ", EVENT TIME " + quoted_if_needed(column_name(schema, schema.event_time)) + times;
    if (!schema.dedup_key.empty()) {
        out += ", DEDUP KEY (";
        for (std::size_t i = 0; i < schema.dedup_key.size(); ++i) {
            out += (i == 0 ? "" : ", ") + quoted_if_needed(column_name(schema, schema.dedup_key[i]));
        }
        out += ") WITHIN " + record::format_duration(schema.dedup_within_ms);
    }
    out += ") PARTITIONS " + std::to_string(schema.partitions);
    if (schema.partition_by >= 0) out += " BY " + quoted_if_needed(column_name(schema, schema.partition_by));
    out += " RETAIN " + record::format_duration(statement.retain_ms);
    if (statement.retain_bytes >= 0) out += " MAX " + format_size(statement.retain_bytes);
    out += " ON ERROR " + std::string(record::on_error_name(schema.on_error));
    if (!schema.subject.empty()) out += " SCHEMA " + quote_string(schema.subject);
    const char* before = " WITH (";
    for (const auto& [name, value] : schema.topic_configs)
        out += std::exchange(before, ", ") + quote_string(name) + " = " + quote_string(value);
    if (!schema.topic_configs.empty()) out += ")";
    out += masks_text(schema.masks);
    if (schema.lenient) out += " LENIENT";
    if (schema.revision > 0) out += " REVISION " + std::to_string(schema.revision);
    // Derived events keep their time, whether a column shows it or not.
    if (statement.query && schema.event_time < 0) out += times;
    return out + query;
}

record::Stream stream_of(const CreateStream& statement, std::string text) {
    record::Stream stream;
    stream.name = statement.name;
    stream.schema = statement.schema;
    stream.retain_ms = statement.retain_ms;
    stream.retain_bytes = statement.retain_bytes;
    stream.statement = std::move(text);
    stream.is_derived = statement.query.has_value();
    stream.primary_key = statement.primary_key;
    return stream;
}

std::string canonical(const CreateView& statement) {
    std::string out = statement.or_replace ? "CREATE OR REPLACE MATERIALIZED VIEW " : "CREATE MATERIALIZED VIEW ";
    if (statement.if_not_exists) out += "IF NOT EXISTS ";
    if (statement.is_row_view) {
        return out + quoted_if_needed(statement.name) + " AS (" + statement.query.sql + ")" +
               (statement.from_retained ? " FROM RETAINED" : "") +
               semantics_text(statement.semantics, statement.printed);
    }
    out += quoted_if_needed(statement.name) + " AS SELECT ";
    for (const ViewItem& item : statement.items) {
        if (&item != statement.items.data()) out += ", ";
        out += item_text(statement, item) + " AS " + quoted_if_needed(item.name);
    }
    out += " FROM " + source_text(statement) + joins_text(statement.alias, statement.joins);
    if (!statement.where_sql.empty()) out += " WHERE " + statement.where_sql;
    for (std::size_t i = 0; i < statement.keys.size(); ++i)
        out += (i == 0 ? " GROUP BY " : ", ") + statement.keys[i].sql;
    if (!statement.having_sql.empty()) out += " HAVING " + statement.having_sql;
    if (statement.lateness_ms) out += " LATENESS " + record::format_duration(*statement.lateness_ms);
    if (statement.keep_ms >= 0) out += " KEEP " + record::format_duration(statement.keep_ms);
    out += statement.emit == EmitMode::changes ? " EMIT CHANGES" : " EMIT FINAL";
    if (statement.emit_every_ms > 0) out += " EVERY " + record::format_duration(statement.emit_every_ms);
    if (statement.from_now) out += " FROM NOW";
    if (statement.from_retained) out += " FROM RETAINED";
    if (statement.semantics > 1) out += semantics_text(statement.semantics, statement.printed);
    return out;
}

std::string definition(CreateStream statement) {
    statement.if_not_exists = statement.or_replace = false;
    return canonical(statement);
}

std::string definition(CreateView statement) {
    statement.if_not_exists = statement.or_replace = statement.from_retained = false;
    return canonical(statement);
}

std::string source_text(const CreateView& statement) {
    const ViewWindow& window = statement.window;
    std::string stream = quoted_if_needed(statement.stream);
    if (window.kind == WindowKind::none) return stream;
    const auto length = [&window](std::int64_t n) {
        return ", " + (window.in_months ? std::to_string(n) + "mo" : record::format_duration(n));
    };
    if (window.kind == WindowKind::session) return "SESSION(" + stream + length(window.size) + ")";
    std::string out = window.kind == WindowKind::hop
                          ? "HOP(" + stream + length(window.size) + length(window.slide) + ")"
                          : "TUMBLE(" + stream + length(window.size) + ")";
    if (!window.zone.empty())
        out += " ZONE " + quote_string(window.zone) + " VERSION " + quote_string(window.zone_table);
    const std::int64_t offset_ms = window.offset_ms.value_or(0);
    const bool is_default_zero = !slides_by_weeks(window) || statement.semantics == 1 || statement.semantics == 2;
    if (!window.offset_ms || (offset_ms == 0 && is_default_zero)) return out;
    return out + (offset_ms < 0 ? " OFFSET -" : " OFFSET ") + record::format_duration(std::max(offset_ms, -offset_ms));
}

std::string_view third_feature(const CreateView& statement) {
    if (!statement.joins.empty()) return "JOIN";
    if (!statement.alias.empty()) return "an alias of the stream";
    if (statement.window.kind == WindowKind::none) return "a view without a window";
    if (statement.window.kind == WindowKind::hop) return "HOP";
    if (statement.window.kind == WindowKind::session) return "SESSION";
    if (statement.window.in_months) return "a window of months";
    if (!statement.window.zone.empty()) return "ZONE";
    for (const auto* items : {&statement.items, &statement.inner_aggregates}) {
        for (const ViewItem& item : *items) {
            if (!item.filter_sql.empty()) return "FILTER";
            if (item.aggregate >= AggregateKind::percentile_cont) return "a median or a percentile";
            if (item.aggregate >= AggregateKind::var_samp) return "a variance or a standard deviation";
            if (!item.computed_sql.empty()) return "a column that is computed from aggregates or GROUP BY terms";
        }
    }
    return {};
}

void settle(CreateView& statement, int semantics) {
    if (statement.semantics == 0) statement.semantics = std::max(semantics, third_feature(statement).empty() ? 1 : 3);
    if (!statement.lateness_ms && (statement.semantics == 1 || statement.emit == EmitMode::final_only))
        statement.lateness_ms = 0;
    if (!statement.window.offset_ms && statement.semantics >= 3 && slides_by_weeks(statement.window))
        statement.window.offset_ms = first_monday_ms;
}

Result<CreateView> stored_view(std::string_view text) {
    Statement parsed = TRY(parse(text));
    auto* view = std::get_if<CreateView>(&parsed);
    if (view == nullptr) return Error{Errc::corrupt, "the definition of a view is another statement"};
    settle(*view, 1);
    return std::move(*view);
}

}  // namespace weir::sql
