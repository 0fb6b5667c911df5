// FROM: relations, subqueries, functions that return rows, and joins. An inner join with what is empty is empty, and a
// left join with it is left out.
#include "base/ascii.h"
#include "base/reason.h"
#include "pgsql/detail/translator.h"

#include <algorithm>
#include <utility>

namespace weir::pgsql::detail {
namespace {

using syntax::Join;
using syntax::Keeps;
using syntax::Table;

constexpr std::size_t fields_max = 10'000;  // of all tables of one FROM

constexpr std::pair<std::string_view, Type> hidden_fields[] = {
    {"_partition", Type::int8}, {"_offset", Type::int8},   {"_append_time", Type::timestamptz},
    {"_key", Type::text},       {"_headers", Type::jsonb}, {"_value", Type::text}};

bool names_hidden_field(const syntax::Token& token) {
    return token.is_name() && std::ranges::any_of(hidden_fields, [&token](const auto& field) {
               return same_text(field.first, syntax::token_value(token));
           });
}

std::string_view without_schema(std::string_view name) {
    const std::size_t dot = name.find('.');
    return dot != std::string_view::npos && has_word("public sys information_schema", name.substr(0, dot))
               ? name.substr(dot + 1)
               : name;
}

Value column_value(std::string sql, const Column& column) {
    return {.sql = std::move(sql), .type = column.type, .modifier = column.modifier};
}

// Returns the words that join the table to those before it.
std::string_view join_words_of(const Table& table, bool has_condition, bool is_asof) {
    if (table.keeps != Keeps::pairs) return table.keeps == Keeps::matched ? " SEMI JOIN " : " ANTI JOIN ";
    if (table.join == Join::left) return is_asof ? " ASOF LEFT JOIN " : " LEFT JOIN ";
    if (table.join == Join::right) return " RIGHT JOIN ";
    if (table.join == Join::full) return " FULL JOIN ";
    return is_asof ? " ASOF JOIN " : has_condition ? " JOIN " : ", ";
}

}  // namespace

Source Translator::from(const std::vector<Table>& tables, Scope& scope) {
    Source out;
    std::size_t first = scope.fields.size();  // of the tables since the last comma
    bool has_comma = false;
    for (const Table& table : tables) {
        const std::size_t right = scope.fields.size();
        const Source next = table.form == Table::Form::group ? from(table.tables, scope) : source(table, scope);
        scope.fields.insert(scope.fields.end(), next.fields.begin(), next.fields.end());
        if (scope.fields.size() > fields_max) fail(table.span.first, "54011", "the query joins too many columns");
        if (!is_within_limits(table.span.first, out.sql.size())) break;
        for (std::size_t i = right; table.form == Table::Form::group && table.alias && i < scope.fields.size(); ++i)
            scope.fields[i].table = *table.alias;
        const bool keeps_right = table.join == Join::right || table.join == Join::full;
        const bool keeps_left = table.join == Join::left || table.join == Join::full;
        for (std::size_t i = first; i < scope.fields.size(); ++i)
            if (i < right ? keeps_right : keeps_left) scope.fields[i].is_optional = true;
        if (table.is_asof && (keeps_right || table.on == nullptr))
            lack(table.join_span.first, "0A000", "ASOF can only be a JOIN or a LEFT JOIN with ON");
        if (keeps_right && has_comma)
            lack(table.join_span.first, "0A000", "this join is not supported here: put it into a subquery");
        if (table.join == Join::comma) first = right;
        has_comma = has_comma || (table.join == Join::comma && !out.sql.empty());
        const std::optional<Problem> lack_before = lack_;
        // Only the condition of a SEMI or ANTI JOIN sees its table.
        const bool only_filters = table.keeps != Keeps::pairs;
        std::vector<Field> before(scope.fields.begin(),
                                  scope.fields.begin() + static_cast<std::ptrdiff_t>(only_filters ? right : 0));
        const std::string on = join_condition(table, scope, first, right);
        if (only_filters) scope.fields = std::move(before);
        if (next.is_empty && (only_filters ? table.keeps == Keeps::unmatched : table.join == Join::left)) {
            lack_ = lack_before;
            continue;
        }
        const bool is_first = out.sql.empty();
        if (!is_first) out.sql += join_words_of(table, !on.empty(), table.is_asof && !out.is_empty && !next.is_empty);
        out.sql += table.form == Table::Form::group && !is_first ? "(" + next.sql + ")" : next.sql;
        if (!on.empty()) out.sql += " ON " + on;
        for (std::size_t token = table.join_span.first; stored_ && token < table.join_span.last; ++token)
            if (const auto own = stored_->clauses.of_joins.find(token); own != stored_->clauses.of_joins.end())
                out.sql += own->second;
        out.is_empty = table.join == Join::right  ? next.is_empty
                       : table.join == Join::full ? out.is_empty && next.is_empty
                                                  : out.is_empty || next.is_empty;
    }
    return out;
}

// The fields of the left side begin at `left`, and those of the right side at `right`.
std::string Translator::join_condition(const Table& table, Scope& scope, std::size_t left, std::size_t right) {
    if (table.on != nullptr) return condition(*table.on, scope);
    const auto find = [&scope](std::size_t begin, std::size_t end, const std::string& name) -> Field* {
        for (const bool is_exact : {true, false})
            for (std::size_t i = begin; i < end; ++i)
                if (Field& field = scope.fields[i];
                    !field.needs_table && (is_exact ? field.name == name : same_text(field.name, name)))
                    return &field;
        return nullptr;
    };
    std::vector<std::string> names = table.using_columns;
    for (std::size_t i = left; table.is_natural && i < right; ++i)
        if (const Field& field = scope.fields[i];
            !field.needs_table && !field.is_hidden && find(right, scope.fields.size(), field.name) != nullptr)
            names.push_back(field.name);
    Values equalities;
    std::vector<Field> merged;
    for (const std::string& name : names) {
        Field *a = find(left, right, name), *b = find(right, scope.fields.size(), name);
        if (a == nullptr || b == nullptr)
            return fail(table.end, "42703", "column \"" + name + "\" of USING is not in both tables").sql;
        a->needs_table = b->needs_table = true;
        Values both = {a->value, b->value};
        both[1].token = table.end;
        const Type type = unify(both);
        equalities.push_back(made(joined(both, " = "), Type::boolean));
        merged.push_back({"", a->name,
                          table.join == Join::full ? made("coalesce(" + joined(both) + ")", type)
                                                   : both[table.join == Join::right ? 1 : 0]});
    }
    scope.fields.insert(scope.fields.begin() + static_cast<std::ptrdiff_t>(left), merged.begin(), merged.end());
    return joined(equalities, " AND ");
}

Source Translator::source(const Table& table, Scope& scope) {
    const std::string name = table.alias ? *table.alias : std::string(without_schema(without_database(table.name)));
    const std::string alias = keeps_aliases() && !name.empty() ? syntax::quoted_if_needed(name) : new_alias();
    if (!keeps_aliases() && !name.empty()) respellings_.push_back({alias, syntax::quoted_if_needed(name)});
    Source out;
    if (table.form == Table::Form::name) {
        out = named_source(table, scope, alias);
        if (stored_ && stored_->clauses.windows.contains(table.span.first)) {
            out.sql = stored_->clauses.windows.at(table.span.first);
            for (const char* bound : {"window_start", "window_end"}) {
                std::erase_if(out.fields, [bound](const Field& field) { return same_text(field.name, bound); });
                out.fields.push_back(
                    {.table = {}, .name = bound, .value = made(bound, Type::timestamptz), .is_hidden = true});
            }
        }
        bool keeps_names = table.columns.empty();
        for (const Scope* at = &scope; at != nullptr; at = at->outer)
            keeps_names = keeps_names && std::ranges::count(at->with, table.name, &CommonTable::name) == 0;
        for (Field& field : out.fields)
            field.relation = keeps_names ? alias : "";
    } else if (table.form == Table::Form::query) {
        // Without LATERAL, it does not see the tables before it.
        const bool is_lateral = table.span.first > 0 && tree_.tokens[table.span.first - 1].is_word("lateral");
        Scope beside{
            .outer = scope.outer, .fields = is_lateral ? scope.fields : std::vector<Field>(), .is_out_of_reach = true};
        Selected inner = query(*table.query, &beside);
        settle(inner);
        out = {"(" + inner.sql() + ")", {}, inner.is_empty};
        for (const Field& item : inner.items) {
            out.fields.push_back(outer_field(inner.items, out.fields.size(), alias));
            if (item.value.is_absent) out.fields.back().value = absent(item.value.type);
        }
    } else {
        const Values args = expressions(table.args, scope);
        std::optional<Source> rows = function_source(table.name, args, alias, table.span.first);
        if (!rows) {  // any other function gives one row
            const Value value =
                call({.kind = syntax::Kind::call, .token = table.span.first, .text = table.name}, args, scope);
            rows = Source{"json_each(json_array(" + value.sql + "))",
                          {{"", "", from_json(alias + ".value", value.type)}},
                          value.is_absent,
                          "1"};
        }
        out = std::move(*rows);
        out.fields[0].is_all_of_table = out.fields.size() == 1;
        if (out.fields[0].name.empty()) out.fields[0].name = table.alias.value_or(table.name);
        if (tree_.tokens[table.span.last - 1].is_word("ordinality")) {
            if (out.ordinality.empty())
                lack(table.span.last - 1, "0A000", "WITH ORDINALITY is not supported for " + table.name + "()");
            out.fields.push_back({"", "ordinality", made(out.ordinality, Type::int8)});
        }
        while (out.is_empty && out.fields.size() < table.columns.size())
            out.fields.push_back({"", "", absent()});
    }
    if (table.columns.size() > out.fields.size())
        lack(table.span.first, "42P10", "the table has fewer columns than its alias names");
    for (std::size_t i = 0; i < out.fields.size(); ++i) {
        Field& field = out.fields[i];
        field.table = name;
        if (i < table.columns.size()) field.name = table.columns[i];
        if (out.is_empty) field.value = absent(field.value.type);
    }
    out.sql = with_alias(table, out.is_empty || out.sql.empty() ? "(SELECT 1 WHERE 0)" : out.sql, alias);
    return out;
}

std::string Translator::with_alias(const Table& table, const std::string& sql, const std::string& alias) const {
    if (!keeps_aliases()) return concat(sql, " AS ", alias);
    const auto clause_at = [this](std::size_t token) {
        const auto found = stored_->clauses.of_tables.find(token);
        return found == stored_->clauses.of_tables.end() ? "" : found->second;
    };
    const bool is_named =
        same_text(sql, alias) || (!table.alias && stored_->clauses.windows.contains(table.span.first));
    return concat(sql, clause_at(table.span.last), is_named ? "" : " AS " + alias,
                  table.end > table.span.last ? clause_at(table.end) : "");
}

Source Translator::named_source(const Table& table, Scope& scope, const std::string& alias) {
    for (const Scope* at = &scope; at != nullptr; at = at->outer) {
        const auto common = std::ranges::find(at->with, table.name, &CommonTable::name);
        if (common == at->with.end()) continue;
        Source out{common->printed, {}, common->is_empty};
        for (std::size_t i = 0; i < common->items.size(); ++i)
            out.fields.push_back(outer_field(common->items, i, alias));
        return out;
    }
    if (std::optional<Source> catalog = catalog_source(without_database(table.name), alias)) return std::move(*catalog);
    const Relation* relation = stored_relation(table.name, table.span.first);
    if (relation == nullptr) return {};
    if (relation->name.starts_with("sys."))
        return {"sys." + syntax::quoted_name(relation->name.substr(4)), fields_of(*relation, alias)};
    std::optional<std::string> substitute;
    if (session_.substitute)
        substitute = session_.substitute(*relation, std::ranges::any_of(tree_.tokens, names_hidden_field));
    return {
        substitute.value_or(stored_ ? syntax::quoted_if_needed(relation->name) : syntax::quoted_name(relation->name)),
        fields_of(*relation, alias)};
}

// The lexer has taken `pg_catalog.` out already.
std::string Translator::without_database(const std::string& name) const {
    if (!name.starts_with(session_.database + ".")) return name;
    const std::string rest = name.substr(session_.database.size() + 1);
    const bool is_catalog = rest.starts_with("pg_") && catalog_source(rest, "t");
    return is_catalog || without_schema(rest) != rest ? rest : name;
}

const Relation* Translator::stored_relation(const std::string& name, std::size_t token) {
    const std::string own = without_database(name);
    const Relation* relation = find_relation(own.starts_with("public.") ? without_schema(own) : own);
    if (relation == nullptr) fail(token, Reason::no_such_table, "relation \"" + name + "\" does not exist");
    if (relation != nullptr && std::ranges::count(read_, relation) == 0) read_.push_back(relation);
    reads_streams_ = reads_streams_ || !name.starts_with("sys.");
    return relation;
}

std::vector<Field> Translator::fields_of(const Relation& relation, const std::string& alias) const {
    std::vector<Field> fields;
    const bool shows_uuids = is_on("weir.uuid");
    for (const Column& column : relation.columns) {
        const std::string name = stored_ ? syntax::quoted_if_needed(column.name) : syntax::quoted_name(column.name);
        Field& field = fields.emplace_back(Field{"", column.name, column_value(concat(alias, '.', name), column)});
        field.value.type = column.shown_type(shows_uuids);
        // The binder takes such a column for an instant, unless it is that of a plain view.
        if (view_ && column.type == Type::timestamp)
            field.value = timestamp_at(fill("weir_local(weir_utc($1, 'UTC'), 'UTC')", {field.value.sql}));
        if (!stored_) continue;
        field.alias = column.name;
        field.star = alias;
    }
    for (const auto& [name, type] : hidden_fields)
        if (relation.has_hidden_columns)
            fields.push_back({"", std::string(name), made(concat(alias, ".", name), type), false, true});
    return fields;
}

std::string Translator::new_alias() {
    const auto is_taken = [this](const std::string& alias) {
        const auto spells_it = [&alias](const syntax::Token& token) {
            return same_text(syntax::token_value(token), alias);
        };
        return same_text(alias, kept_name_) || (keeps_aliases() && std::ranges::any_of(tree_.tokens, spells_it));
    };
    std::string alias = concat("t", ++aliases_);
    while (is_taken(alias))
        alias = concat("t", ++aliases_);
    return alias;
}

Source Translator::series(const Values& args, const std::string& alias, std::size_t token) {
    Values ends = {args[0], args[1]};
    if (ends[0].type == Type::unknown && ends[1].type == Type::unknown)
        ends[0] =
            convert(ends[0], args.size() == 3 && category_of(args[2].type) == 'T' ? Type::timestamptz : Type::int4);
    Type type = unify(ends);
    if (type == Type::date) type = Type::timestamptz;
    if (!is_moment(type) && category_of(type) != 'N') lack(token, "42883", "generate_series() takes numbers or times");
    for (Value& end : ends)
        end = convert(end, type);
    if (is_integer(type) && args.back().type == Type::numeric) type = Type::numeric;
    if (args.size() == 3) {
        const Value step = args[2].type == Type::span && is_moment(type)
                               ? args[2]
                               : coerce(args[2], is_moment(type) ? Type::interval : type);
        ends.push_back(step.type == Type::span ? as_text(step) : step);
        if (type == Type::timestamptz && counts_days(step) && local("").starts_with("weir_local("))
            ends.push_back(text_value(session_.time_zone));
        // At a fixed offset, a month ends at another instant than in UTC.
        else if (type == Type::timestamptz && has_months(step) && !local("").empty())
            return {concat("generate_series(", local(ends[0].sql), ", ", local(ends[1].sql), ", ", ends[2].sql, ")"),
                    {{"", "", made(utc(alias + ".value"), type)}},
                    false,
                    "(" + alias + ".rowid + 1)"};
    }
    return {"generate_series(" + joined(ends) + ")",
            {{"", "", made(alias + ".value", type)}},
            std::ranges::any_of(args, &Value::is_absent),
            "(" + alias + ".rowid + 1)"};
}

// The shorter of several arrays are filled up with NULL.
Source Translator::elements_source(const Values& arrays, const std::string& alias) {
    const bool is_empty = std::ranges::all_of(arrays, &Value::is_absent);
    if (arrays.size() == 1)
        return {each_element(arrays[0]),
                {{"", "", from_json(alias + ".value", element_of(arrays[0].type))}},
                is_empty,
                "(CAST(" + alias + ".key AS INTEGER) + 1)"};
    Source out{.is_empty = is_empty, .ordinality = alias + ".value"};
    Values lengths;
    for (const Value& one : arrays) {
        lengths.push_back(made("json_array_length(" + one.sql + ")", Type::int4));
        out.fields.push_back({"", "unnest", element(one, out.ordinality)});
    }
    out.sql = "generate_series(1, greatest(" + joined(lengths) + "))";
    return out;
}

constexpr std::string_view expand_array = "_pg_expandarray";

// A row of _pg_expandarray() is a JSON object here, with the element `x` and its position `n`.
// Returns nothing if the expression does not read one of those.
std::optional<Value> Translator::expanded_attribute(const Expr& expr, const Value& row) const {
    if (row.type != Type::jsonb || !has_word("x n", expr.text) ||
        std::ranges::count(tree_.exprs, expand_array, &Expr::text) == 0)
        return std::nullopt;
    return from_json(fill("json_extract($1, '$.$2')", {row.sql, expr.text}), Type::int4);
}

// Tools list the columns of a key with unnest() and generate_subscripts() side by side among the results, or with
// _pg_expandarray().
// Returns nothing if the expression is not such a call.
std::optional<Value> Translator::in_lockstep(const Expr& expr, const Values& args, Scope& scope) {
    constexpr std::string_view subscripts = "generate_subscripts";
    const bool wants_places = expr.text == subscripts && args.size() == 2 && args[1].constant == "1";
    const bool wants_rows = expr.text == expand_array && args.size() == 1 && is_integer(element_of(args[0].type));
    if (!wants_places && !wants_rows && (expr.text != "unnest" || args.size() != 1)) return std::nullopt;
    const Value& array = args[0];
    if (!scope.takes_rows || !is_array(array.type) || scope.returned.empty() != scope.counter.empty() ||
        (wants_rows ? array.is_absent : std::ranges::count(tree_.exprs, subscripts, &Expr::text) == 0))
        return std::nullopt;
    if (scope.counter.empty()) scope.counter = new_alias();
    const std::string length = "coalesce(json_array_length(" + array.sql + "), 0)", place = scope.counter + ".value";
    scope.lengths.push_back(made(length, Type::int4));
    scope.returned = fill("generate_series(1, max(0, $1)) AS $2", {joined(scope.lengths), scope.counter});
    if (wants_rows) return made(fill("json_object('x', $1, 'n', $2)", {element(array, place).sql, place}), Type::jsonb);
    if (!wants_places) return element(array, place);
    return made(fill("(CASE WHEN $1 <= $2 THEN $1 - $3 END)", {place, length, array.starts_at_zero ? "1" : "0"}),
                Type::int4);
}

// Nothing: it is no function that returns rows. A field without a name gets that of the table.
std::optional<Source> Translator::function_source(const std::string& name, Values args, const std::string& alias,
                                                  std::size_t token) {
    const std::string value = alias + ".value";
    const bool is_empty = std::ranges::any_of(args, &Value::is_absent);
    if (name == "generate_series" && (args.size() == 2 || args.size() == 3)) return series(args, alias, token);
    if (name == "regexp_matches" && (args.size() == 2 || args.size() == 3)) {
        const Value flags = args.size() == 3 ? coerce(args[2], Type::text) : text_value("");
        const Value all = made(fill("weir_regexp_matches($1, $2, $3)",
                                    {coerce(args[0], Type::text).sql, regex(args[1], flags).sql, flags.sql}),
                               array_of(Type::text));
        Source out = elements_source({all}, alias);
        out.fields[0].value.type = all.type;
        return out;
    }
    if (std::optional<Source> rows = args.empty() ? catalog_function_source(name, alias) : std::nullopt) return rows;
    if (name == "pg_get_keywords") {
        const std::string words =
            fill(R"('["' || replace($1, ' ', '","') || '"]')", {syntax::quote_string(reserved_words)});
        return Source{"json_each(" + words + ")",
                      {{"", "word", from_json(value, Type::text)}, {"", "catcode", text_value("R", Type::character)}}};
    }
    if (name == "unnest" && !args.empty() && std::ranges::all_of(args, is_array, &Value::type))
        return elements_source(args, alias);
    if (name == "unnest" && args.size() == 1 && is_json(args[0].type)) {  // a column keeps an array as JSON
        std::optional<Source> rows =
            function_source(name_of(args[0].type) + "_array_elements_text", args, alias, token);
        if (rows) rows->fields[0].name.clear();
        return rows;
    }
    if (args.size() != 1 || !name.starts_with("json")) return std::nullopt;
    const std::string_view what = std::string_view(name).substr(name.find('_') + 1);
    if (!has_word("array_elements array_elements_text each each_text object_keys", what)) return std::nullopt;
    const Value document = coerce(args[0], name.starts_with("jsonb") ? Type::jsonb : Type::json);
    Source out{"json_each(" + document.sql + ")", {}, is_empty};
    if (what.starts_with("array"))
        out.ordinality = "(CAST(" + alias + ".key AS INTEGER) + 1)";
    else
        out.fields.push_back({"", what == "object_keys" ? "" : "key", from_json(alias + ".key", Type::text)});
    if (what == "object_keys") return out;
    const bool as_text = what.ends_with("text");
    const std::string_view form =
        as_text ? "(CASE WHEN $1.type IN ('true', 'false') THEN $1.type ELSE CAST($1.value AS TEXT) END)"
                : "json(CASE WHEN $1.type IN ('true', 'false', 'null') THEN $1.type WHEN $1.type = 'text' THEN "
                  "json_quote(CAST($1.value AS TEXT)) ELSE CAST($1.value AS TEXT) END)";
    out.fields.push_back({"", "value", made(fill(form, {alias}), as_text ? Type::text : document.type)});
    return out;
}

}  // namespace weir::pgsql::detail
