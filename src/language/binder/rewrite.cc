#include "binder/rewrite.h"

#include "base/arrival_order.h"
#include "base/reason.h"
#include "base/semantics_rules.h"
#include "binder/binder.h"
#include "binder/clauses/metric_rates.h"
#include "binder/draws.h"
#include "binder/exact_types.h"
#include "binder/restructure.h"
#include "binder/search.h"
#include "binder/search_calls.h"
#include "binder/tokens.h"
#include "binder/zones.h"
#include "syntax/parser.h"
#include "types/type.h"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

namespace weir::sql {
namespace {

// Columns that every stream has and no CREATE STREAM names. An event gets them when it is stored; `instead` is what an
// expression over the event alone can do.
struct HiddenColumn {
    std::string_view name, type, instead;
};
constexpr std::string_view ask_the_stream = "select it in a query on the stream";
constexpr std::array<HiddenColumn, 6> hidden_columns = {{
    {"_partition", "INTEGER", ask_the_stream},
    {"_offset", "INTEGER", ask_the_stream},
    {"_append_time", "TIMESTAMP", "in a stream without EVENT TIME, window_start and window_end are based on it"},
    {"_key", "TEXT", "name the column that PARTITIONS BY or DEDUP KEY names"},
    {"_headers", "JSON", ask_the_stream},
    {"_value", "TEXT",
     "only a flow over a stream can read it, with SEMANTICS 11 or later. For JSON, give the stream a column "
     "for the whole event: ALTER STREAM ... ADD COLUMN event JSON FROM '$'"},
}};

void draw_once_for_a_row(RewrittenQuery& bound) {
    const auto parsed = read_query(bound.sql, syntax::Grammar::sqlite);
    if (!parsed) return;  // SQLite says why
    if (draws_twice_in_join(parsed.value().tree))
        bound.warnings.emplace_back(WarningCode::misleading_syntax,
                                    "random() would be drawn twice for a row in this ON; select it in a subquery, as "
                                    "in (SELECT *, random() AS r FROM t), and use that column");
    std::vector<Edit> edits = draw_once(parsed.value().tree);
    Placed once = apply_edits({bound.sql, bound.positions}, edits);
    bound.sql = std::move(once.sql);
    bound.positions = std::move(once.places);
}

}  // namespace

std::string old_decimal_name(record::DecimalType digits) {
    return record::DecimalType{0, digits.scale}.name() + "?";
}

std::optional<record::DecimalType> old_decimal_named(std::string_view type) {
    return type.ends_with('?') ? record::DecimalType::named(type.substr(0, type.size() - 1)) : std::nullopt;
}

std::string shown_type(std::string_view type) {
    if (type == real_duration || type == real_days || old_decimal_named(type)) return "REAL";
    if (type == some_duration) return "INTERVAL";
    if (type == some_condition || type == some_days || type == some_total) return "INTEGER";
    if (type == some_date || type == some_text || type == some_document || type == some_uuid) return "TEXT";
    return std::string(type.ends_with('?') ? "" : type);
}

Result<RewrittenQuery> rewrite_query(std::string_view text, const FindShape& find, std::span<const Argument> arguments,
                                     std::string_view zone) {
    text = text.substr(0, text.find_last_not_of(" \t\r\n") + 1);  // what is missing is missing behind the last word
    const auto parsed = TRY(read_query(text, syntax::Grammar::weir));
    if (calls_search(parsed.tree)) {
        const ExpandedSearches expanded = TRY(expand_searches(
            text, parsed.tree, binder::query_searches(parsed.tree, *parsed.root, find, false), arguments));
        Result<RewrittenQuery> written =
            with_known_origin(rewrite_query(expanded.text.sql, find, arguments, zone), expanded.text.places);
        if (!written) {
            Error error = std::move(written).error();
            if (is_in_search(parsed.tree, error.position)) error.detail += quoting_advice;
            return error;
        }
        RewrittenQuery bound = std::move(written).value();
        bound.searches = expanded.searches;
        bound.positions = through(bound.positions, expanded.text.places);
        bound.members.insert(bound.members.end(), expanded.members.begin(), expanded.members.end());
        bound.warnings.insert(bound.warnings.end(), expanded.warnings.begin(), expanded.warnings.end());
        for (const syntax::Expr& expr : parsed.tree.exprs)
            if (expr.kind == syntax::Kind::parameter)
                bound.written_parameters = std::max<std::size_t>(bound.written_parameters, expr.number);
        return bound;
    }
    std::vector<Edit> draws = number_draws(parsed.tree);
    const std::optional<Placed> plain =
        draws.empty() ? TRY(restructure(text, parsed.tree, find)) : apply_edits(text, 0, text.size(), draws);
    if (!plain) {
        RewrittenQuery bound = TRY(binder::bind_query(parsed.tree, *parsed.root, find, arguments, zone));
        if (std::ranges::any_of(parsed.tree.exprs, is_chance_call)) draw_once_for_a_row(bound);
        for (std::string& type : bound.column_types)
            type = shown_type(type);
        return bound;
    }
    // At most twice: after the draws have their numbers, and after the text is restructured.
    RewrittenQuery query = TRY(with_known_origin(rewrite_query(plain->sql, find, arguments, zone), plain->places));
    query.positions = through(query.positions, plain->places);
    add_all(query.warnings, metric_doubts(parsed.tree));
    return query;
}

Result<std::vector<std::string>> exact_column_types(std::string_view text, const FindShape& find) {
    const auto parsed = TRY(read_query(text, syntax::Grammar::weir));
    const std::optional<Placed> plain =
        calls_search(parsed.tree)
            ? TRY(expand_searches(text, parsed.tree, binder::query_searches(parsed.tree, *parsed.root, find, false)))
                  .text
            : TRY(restructure(text, parsed.tree, find));
    if (plain) return exact_column_types(plain->sql, find);
    return TRY(binder::bind_query(parsed.tree, *parsed.root, find, {})).column_types;
}

std::size_t RewrittenQuery::user_position(std::size_t rewritten) const {
    return static_cast<std::size_t>(origin_of(positions, static_cast<std::int64_t>(rewritten)));
}

std::string shape_type(const record::Column& column) {
    if (column.subtype == record::Subtype::uuid) return std::string(some_uuid);
    if (column.is_exact()) return column.declared_type();
    if (column.subtype == record::Subtype::decimal) return old_decimal_name({column.precision, column.scale});
    return std::string(column.is_untyped ? some_json : types::name_of(types::type_of(column)));
}

TableShape stream_shape(const std::string& name, const record::Schema& schema) {
    TableShape shape;
    shape.name = name;
    for (const record::Column& column : schema.columns) {
        shape.columns.emplace_back(column.name, shape_type(column));
        if (!column.is_local) continue;
        shape.buckets.resize(shape.columns.size());
        shape.buckets.back().zone = wall_clock_zone;
    }
    for (const HiddenColumn& hidden : hidden_columns)
        shape.columns.emplace_back(hidden.name, hidden.type);
    if (schema.partitions > 1) shape.columns.emplace_back(arrival_rank_column, "INTEGER");
    shape.hidden = shape.columns.size() - schema.columns.size();
    shape.fields = field_columns(schema);
    shape.is_encoded = schema.registered != nullptr;
    if (schema.event_time >= 0) shape.event_time = schema.columns[static_cast<std::size_t>(schema.event_time)].name;
    if (schema.event_clock >= 0) shape.event_clock = schema.columns[static_cast<std::size_t>(schema.event_clock)].name;
    return shape;
}

bool is_hidden_column(std::string_view name) {
    return find_named(hidden_columns, name, &HiddenColumn::name) != nullptr || same_word(name, arrival_rank_column);
}

void explain_hidden_column(Error& error) {
    if (error.reason != Reason::no_such_column) return;
    std::string_view name = error.subject;
    name.remove_prefix(name.rfind('.') + 1);  // s._offset
    const HiddenColumn* hidden = find_named(hidden_columns, name, &HiddenColumn::name);
    if (hidden == nullptr) {
        error.detail += "; for a member of a stream's events, first use ALTER STREAM ... ADD COLUMN";
        return;
    }
    // The detail ends with these words and the subject. What a caller has put in front of them stays.
    const std::size_t end_bytes = std::string_view("no such column: ").size() + error.subject.size();
    error.detail.resize(error.detail.size() - std::min(end_bytes, error.detail.size()));
    error.detail +=
        concat(hidden->name, " cannot be read here, because it describes how the event is stored, not its content; ",
               hidden->instead);
}

Result<BoundExpression> bind_expression(std::string_view text, const TableShape& shape, int semantics, Role role) {
    const auto parsed = TRY(
        read_expression(text, semantics >= since::postgres_syntax ? syntax::Grammar::weir : syntax::Grammar::sqlite));
    return binder::bind_expression(parsed.tree, *parsed.root, shape, semantics, role);
}

Result<std::string> rewrite_expression(std::string_view text, const TableShape& shape, int semantics) {
    return TRY(bind_expression(text, shape, semantics)).text.sql;
}

}  // namespace weir::sql
