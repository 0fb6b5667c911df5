#include "sql/flow_expressions.h"

#include "base/semantics_rules.h"
#include "binder/binder.h"
#include "binder/tokens.h"
#include "record/columns.h"
#include "record/subtypes.h"
#include "sql/row_plan.h"
#include "sql/rows/untyped_operands.h"
#include "syntax/parser.h"
#include "types/type.h"

#include <algorithm>
#include <array>
#include <span>
#include <string_view>

namespace weir::sql {
namespace {

std::string slot_column(std::size_t slot) {
    return concat("weir_slot_", slot);
}

class MemberWriter {
  public:
    MemberWriter(const JoinedRow& row, bool writes_json_columns) {
        for (const JoinedRow::Source& source : row.sources()) {
            record::Schema own;
            for (std::size_t c = source.first; c < source.first + source.count; ++c)
                own.columns.emplace_back(row.schema().columns[c]).name = row.own_name(c);
            for (const record::Column& column : own.columns)
                if (writes_json_columns && column.type == record::ColumnType::json)
                    json_columns_.push_back(column.name);
            has_payload_ = has_payload_ || own.column("payload") >= 0;
            sources_.push_back(stream_shape(source.alias, own));
        }
    }

    // What does not parse is left to the planner, which says why.
    Status write(std::string& text, Places& places, std::span<const std::string> aliases = {}) const {
        if (!has_payload_ && json_columns_.empty()) return {};
        const auto parsed = read_expression(text, syntax::Grammar::weir);
        if (!parsed) return {};
        const auto is_member = [this](const syntax::Expr& expr) { return names_member(expr); };
        if (!has_payload_ && std::ranges::none_of(parsed.value().tree.exprs, is_member)) return {};
        Placed written = TRY(
            with_origin(binder::bind_members(parsed.value().tree, *parsed.value().root, sources_, aliases), places));
        // The printer also adds parentheses, which must not change a definition that has no such name.
        if (written.places.empty() || arrows_in(written.sql) == arrows_in(text)) return {};
        places = through(written.places, places);
        text = std::move(written.sql);
        return {};
    }
    Status write(Placed& text) const { return write(text.sql, text.places); }

  private:
    static std::ptrdiff_t arrows_in(std::string_view text) { return std::ranges::count(text, '>'); }

    // Whether it is `column.member` or `alias.column.member`, with a JSON column.
    bool names_member(const syntax::Expr& expr) const {
        if (expr.kind != syntax::Kind::column || expr.path.size() < 2) return false;
        const std::size_t at = find_named(sources_, expr.path[0].text, &TableShape::name) != nullptr ? 1 : 0;
        return at + 1 < expr.path.size() && find_named(json_columns_, expr.path[at].text);
    }

    std::vector<TableShape> sources_;
    std::vector<std::string> json_columns_;
    bool has_payload_ = false;
};

}  // namespace

Result<BoundExpression> FlowExpressions::bind(const Placed& text, const TableShape& shape, Role role) {
    constexpr auto prefixes = std::to_array<std::string_view>({"", "WHERE ", "DISTINCT ", "JSON "});
    const std::string written = concat(select_, prefixes.at(static_cast<std::size_t>(role)), text.sql);
    BoundExpression bound;
    if (const auto stored = std::ranges::find(stored_, written, &Printed::written); stored != stored_.end()) {
        bound = {{stored->sql, text.places}, stored->type};
    } else {
        const Role bound_as = semantics_ >= since::typed_expressions ? role : Role::value;
        bound = TRY(with_origin(bind_expression(text.sql, shape, semantics_, bound_as), text.places));
        bound.text.places = through(bound.text.places, text.places);
        if (semantics_ >= since::untyped_operands) bound.text = with_untyped_columns_hidden(bound.text, shape);
    }
    const std::optional<Token> only = only_token(text.sql);
    const bool is_column = role == Role::value && only && only->is_name() && only->end() == text.sql.size();
    if (is_column || std::ranges::count(used_, written, &Printed::written) > 0) return bound;
    used_.push_back({written, bound.type, bound.text.sql});
    for (const auto& [name, type] : shape.columns)
        if (stored_type(type) == "INTEGER") used_.back().integers.push_back(name);
    return bound;
}

std::string FlowExpressions::type_of(const std::string& text, const TableShape& shape) {
    auto bound = bind({text}, shape);
    return bound ? std::move(bound).value().type : std::string();
}

std::string call_with(std::string_view function, const std::string& sql) {
    return function.empty() ? sql : concat(function, "(", sql, "\n)");
}

std::string value_for_column(const record::Column& column, std::string_view type, const std::string& sql) {
    const bool has_microseconds = type == record::microseconds_type;
    if (column.has_microseconds() && !has_microseconds)
        return (type == "TIMESTAMP" ? "weir_us_of_ms(" : "weir_us_try(") + sql + "\n)";
    if (has_microseconds && !column.has_microseconds())
        return (record::is_sliced(column.type) ? "weir_us_text(" : "weir_us_floor(") + sql + "\n)";
    if (column.is_exact() == is_decimal_type(type)) return sql;
    if (column.is_exact()) return "weir_exact(" + sql + "\n)";
    return (column.type == record::ColumnType::real ? "weir_exact_real(" : "weir_exact_any(") + sql + "\n)";
}

KeyLookUp key_look_up(const Placed& value, std::string_view value_type, std::string_view op, std::string_view key_name,
                      std::string_view key_type) {
    using types::Type;
    const Type from = types::type_of(column_of_type({}, std::string(value_type)));
    const Type to = types::type_of(column_of_type({}, std::string(key_type)));
    KeyLookUp look_up{value, op == "<", from != to || to == Type::any};
    const auto wrap = [&](std::string_view before, std::string_view after) {
        look_up.value.sql = concat(before, value.sql, "\n", after);
        for (auto& [at, origin] : look_up.value.places)
            at += before.size();
    };
    if (key_type == some_uuid && value_type != some_uuid) {
        wrap("CAST(", " AS UUID)");
        return look_up;
    }
    if (value_type == some_uuid && key_type != some_uuid)
        look_up.warning = concat("the key ", key_name,
                                 " is no UUID column, and is joined with one, so the join finds only keys in "
                                 "lower case; give both sides the type UUID");
    if (from == to) return look_up;
    const bool is_number = from == Type::integer || from == Type::real || from == Type::decimal;
    if (to == Type::decimal) {
        wrap("CAST(", " AS DECIMAL)");
    } else if (to == Type::microseconds) {
        wrap("TRY_CAST(", " AS TIMESTAMP(6))");
    } else if (from == Type::microseconds) {
        const bool is_text = to == Type::text || to == Type::any;
        const bool steps_back = !is_text && std::exchange(look_up.is_strict, false);
        wrap("CAST((", concat(steps_back ? ") - 0.001 AS " : ") AS ", is_text            ? "TEXT)"
                                                                      : to == Type::date ? "DATE)"
                                                                                         : "TIMESTAMP)"));
    } else if (to == Type::timestamp) {
        wrap("TRY_CAST(", " AS TIMESTAMP)");
    } else if (to == Type::date && from == Type::timestamp) {
        wrap("CAST((",
             std::exchange(look_up.is_strict, false) ? ") - INTERVAL '1 millisecond' AS DATE)" : ") AS DATE)");
    } else if (to == Type::boolean) {
        wrap("CAST(", " AS BOOLEAN)");
    } else if (from == Type::decimal && to == Type::integer) {
        const bool is_strict = std::exchange(look_up.is_strict, false);
        wrap(is_strict ? "CAST(ceil(" : "CAST(floor(", is_strict ? ") - 1 AS INTEGER)" : ") AS INTEGER)");
    } else if (from == Type::decimal || (from == Type::timestamp && (to == Type::text || to == Type::any))) {
        wrap("CAST(", to == Type::text || from == Type::timestamp ? " AS TEXT)" : " AS REAL)");
    }
    if (to == Type::text && (is_number || from == Type::timestamp || from == Type::microseconds))
        look_up.warning = concat("the key ", key_name, " is TEXT, and is joined with a ", is_number ? "number" : "time",
                                 ". Several keys can equal one value, as '7' and '07' do, and the join finds only the "
                                 "one that is written as the value is shown; give both sides one type");
    if (key_type == some_json && !key_name.empty())
        look_up.warning = concat("the key ", key_name,
                                 " comes from JSON, where 3 and '3' are two keys, and the join finds "
                                 "only one of them; if senders mix them, CAST the key where it is grouped");
    if (to == Type::blob && (from == Type::text || from == Type::any))
        look_up.warning = concat("the key ", key_name,
                                 " is a BLOB, which never equals text, so the join finds no rows; join on "
                                 "CAST(value AS BLOB)");
    return look_up;
}

void look_up_json(KeyLookUp& look_up, std::string_view key_name, bool is_canonical) {
    if (!is_canonical) {
        look_up.warning = concat("the key ", key_name,
                                 " is JSON, and the join finds it only by its exact text; store "
                                 "json_canonical(x) as the key, and join on json_canonical(y)");
        return;
    }
    constexpr std::string_view call = "json_canonical(";
    look_up.value.sql = concat(call, look_up.value.sql, "\n)");
    for (auto& [at, origin] : look_up.value.places)
        at += call.size();
}

std::string_view grouping_function(std::string_view type, int semantics) {
    return semantics >= since::json_by_value && stored_type(type) == "JSON" ? "json_canonical" : "";
}

bool groups_as_member(std::string_view type, int semantics) {
    return semantics >= since::members_group_by_value && type == some_json;
}

TableShape slot_shape(const CreateView& view, const record::Schema& schema, FlowExpressions& expressions) {
    const TableShape stream = stream_shape(view.stream, schema);
    TableShape row;
    const auto add = [&row](std::string_view type) { row.columns.emplace_back(slot_column(row.columns.size()), type); };
    for (const ViewKey& key : view.keys)
        add(key.kind == ViewKey::Kind::expression ? expressions.type_of(key.sql, stream) : "TIMESTAMP");
    for (const auto* items : {&view.items, &view.inner_aggregates}) {
        for (const ViewItem& item : *items) {
            if (!item.is_aggregate) continue;
            const std::string type =
                counts_rows(item.aggregate)
                    ? "INTEGER"
                    : aggregate_type(item.aggregate, expressions.type_of(item.argument_sql, stream), view.semantics);
            add(computed_aggregate_type(item.aggregate, type, view.semantics));
        }
    }
    return row;
}

Placed slot_text(const std::vector<RowPiece>& pieces, std::size_t keys) {
    Placed whole;
    for (const RowPiece& piece : pieces) {
        whole.sql += whole.sql.empty() ? "" : " ";
        for (const auto& [at, origin] : piece.places)
            whole.places.emplace_back(whole.sql.size() + at, origin);
        whole.sql += piece.key < 0 && piece.aggregate < 0 ? piece.text : slot_column(piece.slot(keys));
    }
    return whole;
}

std::string stored_type(std::string_view type) {
    if (type == some_condition) return "BOOLEAN";
    if (type == some_total) return "INTEGER";
    if (type == some_document) return "JSON";
    if (type == some_date) return "DATE";
    if (old_decimal_named(type)) return "REAL";
    return std::string(type == some_duration ? "INTERVAL" : type);
}

std::string view_column_type(const std::string& type, int semantics) {
    // Its readers divide it as they would the sum of a plain view.
    if (type == some_total) return semantics >= since::corrected_results ? type : stored_type(type);
    // Before SEMANTICS 5, computed JSON is a string in the rows of a view, as it is in a query.
    return semantics >= (type == some_document ? since::json_by_value : since::typed_expressions) ? stored_type(type)
                                                                                                  : type;
}

Status write_members(FlowQuery& query, const JoinedRow& row) {
    const MemberWriter writer(row, true);
    for (FlowItem& item : query.items)
        TRY(writer.write(item.value));
    for (Join& join : query.joins)
        TRY(writer.write(join.on));
    TRY(writer.write(query.where));
    return writer.write(query.delete_when);
}

Status write_members(CreateView& view, const JoinedRow& row) {
    // Any other view that names a member of a JSON column is planned as a row view, which reads such names itself.
    const MemberWriter writer(row, view.joins.empty() && view.window.size > 0);
    for (Join& join : view.joins)
        TRY(writer.write(join.on));
    for (ViewKey& key : view.keys)
        if (key.kind == ViewKey::Kind::expression) TRY(writer.write(key.sql, key.places));
    Places unused;
    for (auto* items : {&view.items, &view.inner_aggregates}) {
        for (ViewItem& item : *items) {
            TRY(writer.write(item.argument_sql, item.places));
            TRY(writer.write(item.second_sql, item.second_places));
            TRY(writer.write(item.filter_sql, item.filter_places));
            TRY(writer.write(item.computed_sql, unused));
        }
    }
    std::vector<std::string> names;
    names.reserve(view.items.size());
    for (const ViewItem& item : view.items)
        names.push_back(item.name);
    TRY(writer.write(view.having_sql, unused, names));
    return writer.write(view.where_sql, view.where_places);
}

}  // namespace weir::sql
