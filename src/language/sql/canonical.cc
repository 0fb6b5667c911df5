#include "base/semantics_rules.h"
#include "binder/tokens.h"
#include "record/time.h"
#include "record/time_rule.h"
#include "sql/alter_columns.h"
#include "sql/column_paths.h"
#include "sql/customer_clause.h"
#include "sql/origin.h"
#include "sql/parse/parsers.h"
#include "sql/parse/view_aggregates.h"
#include "sql/refresh.h"
#include "sql/row_plan.h"
#include "sql/stream_statements.h"
#include "sql/view_statements.h"

#include <algorithm>
#include <utility>

namespace weir::sql {
namespace {

// "a, b"
std::string column_names(const record::Schema& schema, const std::vector<int>& columns) {
    std::string out;
    for (const int column : columns)
        out += (out.empty() ? "" : ", ") + quoted_if_needed(schema.columns[static_cast<std::size_t>(column)].name);
    return out;
}

// " SEMANTICS 4 PRINTED (...)"
std::string semantics_text(int semantics, const std::vector<Printed>& printed) {
    std::string out = concat(" SEMANTICS ", semantics);
    for (const Printed& one : printed) {
        out += concat(&one == printed.data() ? " PRINTED (" : ", ", quote_string(one.written), " ",
                      quote_string(one.type));
        if (one.sql != one.written) out += " AS " + quote_string(one.sql);
    }
    return printed.empty() ? out : out + ")";
}

constexpr std::int64_t first_monday_ms = 4LL * 86'400'000;  // 1970 began on a Thursday

bool slides_by_weeks(const ViewWindow& window) {
    return (window.kind == WindowKind::tumble || window.kind == WindowKind::hop) && !window.in_months &&
           window.slide % record::week_ms == 0;
}

}  // namespace

std::string item_text(const CreateView& view, const ViewItem& item) {
    if (!item.computed_sql.empty()) return item.computed_sql;
    if (!item.is_aggregate) return view.keys[static_cast<std::size_t>(item.key)].sql;
    return aggregate_text(item) + (item.filter_sql.empty() ? "" : " FILTER (WHERE " + item.filter_sql + ")");
}

std::string column_text(const record::Column& column) {
    std::string out = quoted_if_needed(column.name) + " " +
                      (column.length_max != 0 ? concat("VARCHAR(", column.length_max, ")") : column.stored_type());
    if (column.limits_digits) out += " CHECKED";
    if (column.is_local) out += " LOCAL";
    if (column.integer_bits != 0) append_all(out, " BITS ", int{column.integer_bits});
    if (const record::TimeRule* rule = column.time_rule.get()) {
        if (!rule->format().empty()) out += " FORMAT " + quote_string(rule->format());
        if (!rule->zone().empty())
            out += concat(" ZONE ", quote_string(rule->zone()), " VERSION ", quote_string(rule->first_table()));
        if (rule->table() != rule->first_table()) out += " TO " + quote_string(rule->table());
    }
    if (column.number_format != record::NumberFormat::plain)
        out += " FORMAT " + quote_string(record::number_format_name(column.number_format));
    if (column.not_null) out += " NOT NULL";
    if (!column.check_sql.empty()) {
        out += " CHECK (" + column.stated_check() + ")";
        if (column.check_semantics >= since::checks_as_written) out += concat(" SEMANTICS ", column.check_semantics);
        if (column.check_semantics >= since::printed_expressions) out += " PRINTED " + quote_string(column.check_sql);
    }
    if (column.default_keeps_null)  // it also holds for earlier DEFAULTs
        append_all(out, " DEFAULT (", column.default_sql.empty() ? "NULL" : column.default_sql, ") IF ABSENT");
    else if (!column.default_sql.empty())
        out += " DEFAULT (" + column.default_sql + ")";
    const bool reads_its_name = column.path == default_path(column.name) && column.further_paths.empty();
    if (column.source != record::ColumnSource::value || !reads_its_name) out += " FROM " + source_text(column);
    return out + log_role_text(column);
}

std::string event_time_text(const record::Schema& schema) {
    if (schema.event_clock < 0) return column_names(schema, {schema.event_time});
    return concat("(", column_names(schema, {schema.event_time, schema.event_clock}), ")",
                  schema.event_zone ? " ZONE " + quote_string(schema.event_zone->zone()) : "");
}

namespace {

// `when` follows the name of each table.
// `when` is nothing for a query, which has none of the clauses of a join on arrival.
std::string joins_text_with(const std::string& alias, const std::vector<Join>& joins,
                            std::optional<std::string_view> when) {
    std::string out = alias.empty() ? "" : " AS " + quoted_if_needed(alias);
    for (const Join& join : joins) {
        const std::string as = " AS " + quoted_if_needed(join.alias);
        if (join.kind == Join::Kind::each) {
            out += concat(", json_each(", join.on.sql, ")", as);
            continue;
        }
        out += join.is_asof ? " ASOF" : "";
        if (join.only_filters) out += join.kind == Join::Kind::left ? " ANTI" : " SEMI";
        out += join.kind == Join::Kind::left && !join.only_filters ? " LEFT JOIN " : " JOIN ";
        out += concat(quoted_if_needed(join.name), when.value_or(""), join.alias == join.name ? "" : as, " ON ",
                      join.on.sql);
        if (when && join.wait_ms > 0) out += " WAIT " + record::format_duration(join.wait_ms);
        if (when && join.discards_unmatched) out += " DISCARD UNMATCHED";
    }
    return out;
}

}  // namespace

std::string joins_text(const std::string& alias, const std::vector<Join>& joins) {
    return joins_text_with(alias, joins, std::nullopt);
}

std::string query_text(const FlowQuery& query) {
    if (query.is_changes) return " AS CHANGES OF " + quoted_if_needed(query.stream);
    if (query.is_from_topic) return " FROM TOPIC " + quoted_if_needed(query.stream);
    std::string out;
    for (const FlowQuery* select : query.selects()) {
        out += select == &query ? " AS SELECT " : " UNION ALL SELECT ";
        for (const FlowItem& item : select->items) {
            if (&item != select->items.data()) out += ", ";
            if (item.is_star)
                out += item.name.empty() ? "*" : quoted_if_needed(item.name) + ".*";
            else
                out += item.value.sql + (item.name.empty() ? "" : " AS " + quoted_if_needed(item.name));
        }
        out += " FROM " + quoted_if_needed(select->stream) + joins_text_with(select->alias, select->joins, "");
        if (!select->where.sql.empty()) out += " WHERE " + select->where.sql;
    }
    for (const Placed& key : query.primary_key)
        out += (&key == query.primary_key.data() ? " PRIMARY KEY (" : ", ") + quoted_if_needed(key.sql);
    if (!query.primary_key.empty()) out += ")";
    if (!query.delete_when.sql.empty()) out += " DELETE WHEN " + query.delete_when.sql;
    if (!query.event_time.sql.empty()) out += " EVENT TIME " + quoted_if_needed(query.event_time.sql);
    if (query.delay_ms) out += " DELAY " + record::format_duration(*query.delay_ms);
    if (query.lateness_ms) out += " LATENESS " + record::format_duration(*query.lateness_ms);
    if (query.retain_ms) out += " RETAIN " + record::format_duration(*query.retain_ms);
    if (query.retain_bytes) out += " MAX " + format_size(*query.retain_bytes);
    if (query.retain_min_ms) out += " MIN " + record::format_duration(*query.retain_min_ms);
    return out + (query.from_now ? " FROM NOW" : "") +
           semantics_text(std::max(query.semantics, since::derived_streams), query.printed);
}

namespace {

// Every default is written out: a later version's defaults must not change what an old entry means.
std::string stream_text(const CreateStream& statement, bool names_trusted_clocks) {
    const record::Schema& schema = statement.schema;
    std::string out = statement.or_replace ? "CREATE OR REPLACE " : "CREATE ";
    out += statement.is_table ? "TABLE " : "STREAM ";
    if (statement.if_not_exists) out += "IF NOT EXISTS ";
    out += quoted_if_needed(statement.name);
    const std::string tail =
        concat(customer_text(statement.customers), statement.is_protected ? " PROTECTED" : "",
               statement.query ? origin_clause(statement.origin) + query_text(*statement.query) : "");
    if (schema.columns.empty()) return out + tail;
    for (std::size_t c = 0; c < schema.columns.size() - (statement.is_table ? 1 : 0); ++c)
        out += (c == 0 ? " (" : ", ") + column_text(schema.columns[c]) + column_history_text(schema, c);
    if (!statement.primary_key.empty()) out += ", PRIMARY KEY (" + column_names(schema, statement.primary_key);
    if (statement.is_table) out += ")";
    std::string times = concat(" DELAY ", record::format_duration(schema.delay_ms), " MAX FUTURE ",
                               record::format_duration(schema.max_future_ms));
    if (schema.idle_after_ms >= 0) times += " IDLE AFTER " + record::format_duration(schema.idle_after_ms);
    if (!schema.trusts_clocks) times += " CLOCKS UNTRUSTED";
    if (schema.trusts_clocks && names_trusted_clocks) times += " CLOCKS TRUSTED";
    if (schema.event_time >= 0) out += ", EVENT TIME " + event_time_text(schema) + times;
    if (!schema.dedup_key.empty())
        append_all(out, ", DEDUP KEY (", column_names(schema, schema.dedup_key), ") WITHIN ",
                   record::format_duration(schema.dedup_within_ms), schema.dedup_if_identical ? " IF IDENTICAL" : "");
    out += concat(") PARTITIONS ", schema.partitions);
    if (schema.partition_by >= 0) out += " BY " + column_names(schema, {schema.partition_by});
    out += " RETAIN " + record::format_duration(statement.retain_ms);
    if (statement.retain_bytes >= 0) out += " MAX " + format_size(statement.retain_bytes);
    if (statement.retain_min_ms >= 0) out += " MIN " + record::format_duration(statement.retain_min_ms);
    out += concat(" ON ERROR ", record::on_error_name(schema.on_error));
    if (!schema.subject.empty()) out += " SCHEMA " + quote_string(schema.subject);
    const char* before = " WITH (";
    for (const auto& [name, value] : schema.topic_configs)
        out += concat(std::exchange(before, ", "), quote_string(name), " = ", quote_string(value));
    if (!schema.topic_configs.empty()) out += ")";
    out += masks_text(schema.masks);
    if (schema.lenient) out += " LENIENT";
    if (statement.follows_migrations) out += follow_migrations_text(*statement.follows_migrations);
    if (schema.revision > 0) out += concat(" REVISION ", schema.revision);
    if (schema.last_number > std::ranges::max(schema.columns, {}, &record::Column::number).number)
        out += concat(" LAST NUMBER ", schema.last_number);
    // Derived events keep their time, whether a column shows it or not.
    if (statement.query && schema.event_time < 0) out += times;
    return out + tail;
}

}  // namespace

std::string canonical(const CreateStream& statement) {
    return stream_text(statement, false);
}

std::string definition_with_clocks(CreateStream statement) {
    statement.if_not_exists = statement.or_replace = false;
    return stream_text(statement, true);
}

record::Stream stream_of(const CreateStream& statement, std::string text) {
    record::Stream stream;
    stream.name = statement.name;
    stream.schema = statement.schema;
    stream.retain_ms = statement.retain_ms;
    stream.retain_bytes = statement.retain_bytes;
    stream.retain_min_ms = statement.retain_min_ms;
    stream.statement = std::move(text);
    stream.is_protected = statement.is_protected;
    stream.is_derived = statement.query.has_value();
    stream.primary_key = statement.primary_key;
    stream.is_from_topic = statement.query && statement.query->is_from_topic;
    stream.semantics = statement.query ? statement.query->semantics : 0;
    return stream;
}

std::string canonical(const CreateView& statement) {
    std::string out = statement.or_replace ? "CREATE OR REPLACE MATERIALIZED VIEW " : "CREATE MATERIALIZED VIEW ";
    if (statement.if_not_exists) out += "IF NOT EXISTS ";
    const std::string history = concat(statement.from_retained   ? " FROM RETAINED"
                                       : statement.keeps_history ? " KEEP HISTORY"
                                                                 : "",
                                       statement.allows_partial ? " ALLOW PARTIAL" : "");
    const std::string tail = view_history_text(statement) + (statement.rebuilds ? " REBUILD" : "");
    const std::string keep = statement.keep_ms < 0 ? ""
                             : statement.keep_ms == record::retain_forever_ms
                                 ? " KEEP FOREVER"
                                 : " KEEP " + record::format_duration(statement.keep_ms);
    if (statement.is_refreshed())
        return concat(out, refreshed_text(statement), history,
                      statement.semantics == 0 ? "" : semantics_text(statement.semantics, statement.printed) + tail);
    append_all(out, quoted_if_needed(statement.name), customer_text(statement.customers),
               statement.is_protected ? " PROTECTED" : "", origin_clause(statement.origin));
    if (statement.is_row_view) {
        return concat(
            out, " AS (", statement.query.sql, ")", keep,
            statement.key_pairs_max == 0 ? "" : concat(" MAX ", statement.key_pairs_max, " PAIRS PER KEY"), history,
            semantics_text(statement.semantics == 0 ? semantics_newest : statement.semantics, statement.printed), tail);
    }
    out += " AS SELECT ";
    for (const ViewItem& item : statement.items) {
        if (&item != statement.items.data()) out += ", ";
        out += item_text(statement, item) + " AS " + quoted_if_needed(item.name);
    }
    out +=
        " FROM " + source_text(statement) +
        joins_text_with(statement.alias, statement.joins,
                        statement.semantics >= since::flows_equal_queries ? " FOR SYSTEM_TIME AS OF PROCTIME()" : "");
    if (!statement.where_sql.empty()) out += " WHERE " + statement.where_sql;
    for (std::size_t i = 0; i < statement.keys.size(); ++i)
        out += (i == 0 ? " GROUP BY " : ", ") + statement.keys[i].sql;
    if (!statement.having_sql.empty()) out += " HAVING " + statement.having_sql;
    if (statement.lateness_ms) out += " LATENESS " + record::format_duration(*statement.lateness_ms);
    out += keep;
    out += statement.emit == EmitMode::changes ? " EMIT CHANGES" : " EMIT FINAL";
    if (statement.emit_every_ms > 0) out += " EVERY " + record::format_duration(statement.emit_every_ms);
    if (statement.from_now) out += " FROM NOW";
    out += history;
    if (statement.semantics >= since::stated_semantics) out += semantics_text(statement.semantics, statement.printed);
    return out + tail;
}

std::string definition(CreateStream statement) {
    statement.if_not_exists = statement.or_replace = false;
    return canonical(statement);
}

std::string definition(CreateView statement) {
    statement.if_not_exists = statement.or_replace = statement.from_retained = false;
    statement.keeps_history = statement.rebuilds = statement.allows_partial = false;
    return canonical(statement);
}

std::string source_text(const CreateView& statement) {
    const ViewWindow& window = statement.window;
    std::string stream = quoted_if_needed(statement.stream);
    if (window.kind == WindowKind::none) return stream;
    const auto length = [&window](std::int64_t n) {
        return ", " + (window.in_months ? concat(n, "mo") : record::format_duration(n));
    };
    if (window.kind == WindowKind::session) return concat("SESSION(", stream, length(window.size), ")");
    std::string out = window.kind == WindowKind::hop
                          ? concat("HOP(", stream, length(window.size), length(window.slide), ")")
                          : concat("TUMBLE(", stream, length(window.size), ")");
    if (!window.zone.empty())
        out += concat(" ZONE ", quote_string(window.zone), " VERSION ", quote_string(window.zone_table));
    const std::int64_t offset_ms = window.offset_ms.value_or(0);
    const bool is_default_zero =
        !slides_by_weeks(window) || (statement.semantics != 0 && statement.semantics < since::monday_weeks);
    if (!window.offset_ms || (offset_ms == 0 && is_default_zero)) return out;
    return out + (offset_ms < 0 ? " OFFSET -" : " OFFSET ") + record::format_duration(std::max(offset_ms, -offset_ms));
}

std::string_view general_view_feature(const CreateView& statement) {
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
            if (item.aggregate == AggregateKind::percentile_cont || item.aggregate == AggregateKind::percentile_disc)
                return "a median or a percentile";
            if (is_spread(item.aggregate)) return "a variance or a standard deviation";
            if (!item.computed_sql.empty()) return "a column that is computed from aggregates or GROUP BY terms";
        }
    }
    return {};
}

void settle(CreateView& statement, int semantics) {
    const bool is_implied = std::exchange(statement.is_semantics_implied, false);
    const int oldest = is_implied                                ? statement.semantics
                       : statement.is_row_view                   ? since::row_views
                       : general_view_feature(statement).empty() ? semantics_of_unstated_view
                                                                 : since::general_views;
    if (statement.semantics == 0 || is_implied) statement.semantics = std::max(semantics, oldest);
    if (!statement.lateness_ms &&
        (statement.semantics < since::never_late_by_default || statement.emit == EmitMode::final_only))
        statement.lateness_ms = 0;
    if (!statement.window.offset_ms && statement.semantics >= since::monday_weeks && slides_by_weeks(statement.window))
        statement.window.offset_ms = first_monday_ms;
}

Result<CreateView> stored_view(std::string_view text) {
    auto view = TRY(parse_as<CreateView>(text));
    settle(view, semantics_of_unstated_view);
    return view;
}

}  // namespace weir::sql
