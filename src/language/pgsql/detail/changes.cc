// DELETE, UPDATE and INSERT. Their conditions and queries are translated as those of a SELECT are.
//
// A value of an INSERT ends up in an event, which its column reads as it reads any sender's. So text stays as it was
// written wherever the column can read it, and a time without a zone is printed as text without an offset.
#include "base/ascii.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "base/reason.h"
#include "pgsql/detail/translator.h"
#include "record/json_syntax.h"
#include "record/subtypes.h"
#include "record/time.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace weir::pgsql::detail {
namespace {

constexpr std::ptrdiff_t double_digits = 15;  // a double keeps any number with so many

// The statement itself refuses a name that is no column.
Column column_named(const Relation& target, const std::string& name) {
    const auto exact = std::ranges::find(target.columns, name, &Column::name);
    const Column* known =
        exact != target.columns.end() ? &*exact : syntax::find_named(target.columns, name, &Column::name);
    return known != nullptr ? *known : Column{name, name == "_deleted" ? Type::boolean : Type::text};
}

// Whether the text may be a value of the type that no column reads, whatever its FORMAT is.
bool is_spelling_of_postgres(std::string_view text, Type type) {
    if (type == Type::boolean) return true;
    if (type == Type::interval) return text.find_first_of(" :P") != std::string_view::npos;
    // Drivers send a list as {a,b}. With a quote and a colon, the text is more likely a broken object.
    if (is_json(type))
        return text.starts_with('{') && text.ends_with('}') && text.find("\":") == std::string_view::npos &&
               text.find("':") == std::string_view::npos && !record::is_json(text);
    if (type == Type::bytea) return !may_be_base64(text);
    const std::string_view last = text.substr(text.rfind(' ') + 1);
    if (!is_moment(type) || last.empty()) return false;
    if (text.find_first_of("0123456789") == std::string_view::npos) return true;            // now
    if (is_ascii_letter(last[0]) && last.find('/') != std::string_view::npos) return true;  // ... Europe/Berlin
    return type == Type::date && (last[0] == '+' || last[0] == '-');                        // 2026-03-01 +01, from JDBC
}

// Without the cast, a time that is computed from constants would have only milliseconds.
std::string with_all_digits(const Value& time) {
    return time.sql == "now()" ? time.sql : "CAST(" + time.sql + " AS TIMESTAMPTZ(6))";
}

// Says whether it is the literal 'NaN' or a parameter with that value, with or without casts.
bool is_nan_constant(const Expr& written, std::span<const Parameter> parameters) {
    const Expr* value = &written.bare();
    while (value->kind == syntax::Kind::cast)
        value = &value->args[0]->bare();
    if (value->kind == syntax::Kind::string) return lower_ascii(value->text) == "nan";
    if (value->kind != syntax::Kind::parameter) return false;
    const std::size_t place = number_from<std::size_t>(std::string_view(value->text).substr(1)).value_or(0);
    if (place == 0 || place > parameters.size()) return false;
    const std::optional<std::string>& given = parameters[place - 1].value;
    return given && lower_ascii(*given) == "nan";
}

}  // namespace

Translation Translator::run(const Change& change) {
    Translation out;
    const Relation* target = stored_relation(change.target.name, change.target.span.first);
    if (target == nullptr) return finished(std::move(out));
    if (change.verb == Change::Verb::select) {
        Selected whole = query(*change.query, nullptr);
        out.columns = result_columns(whole);
        out.sql = whole.sql() + " FOR UPDATE";
    } else {
        Scope scope = scope_of(change.target, *target);
        if (change.verb == Change::Verb::insert) {
            reads_streams_ = false;
            out.sql = inserted_rows(change, *target);
            out.sql += conflict_clause(change, *target, scope);
        } else {
            out.sql =
                change.verb == Change::Verb::update ? update(change, *target, scope) : deletion(change, *target, scope);
            if (!error_ && !lack_) check_bare_user(change, *target);
        }
        out.sql += returning_clause(change, *target, std::move(scope), out);
    }
    if (!out.columns.empty() && (!signals_.empty() || !settings_.empty()))
        fail(change.returning_token, "0A000", "RETURNING cannot call a function that changes a session");
    return finished(std::move(out));
}

Scope Translator::scope_of(const syntax::Table& table, const Relation& relation) {
    kept_name_ = relation.name;
    Scope scope{.fields = fields_of(relation, syntax::quoted_name(relation.name))};
    for (Field& field : scope.fields) {
        field.table = table.alias.value_or(relation.name);
        field.relation = syntax::quoted_name(relation.name);
    }
    return scope;
}

// The tables cannot refer to the changed row, but a name that both have is ambiguous.
std::string Translator::joined_tables(const Change& change, std::string_view word, Scope& scope) {
    if (change.from.empty()) return {};
    Scope joined_scope;
    const std::string tables = from(change.from, joined_scope).sql;
    scope.fields.insert(scope.fields.end(), joined_scope.fields.begin(), joined_scope.fields.end());
    return concat(word, tables);
}

std::string Translator::where_clause(const Expr* where, Scope& scope) {
    return where == nullptr ? "" : " WHERE " + condition(*where, scope);
}

std::string Translator::returning_clause(const Change& change, const Relation& target, Scope scope, Translation& out) {
    if (change.returning.empty()) return {};
    if (change.is_explained) return " RETURNING 1";  // no rows, but RETURNING implies KEEP HISTORY
    if (change.from.empty()) {
        scope.fields.resize(target.columns.size());  // an event gets its hidden columns only when it is stored
        for (Field& field : scope.fields)
            field.value.sql = syntax::quoted_name(field.name);
    }
    if (target.is_table)
        scope.fields.push_back(
            {change.target.alias.value_or(target.name), "_deleted", made("_deleted", Type::boolean), false, true});
    Selected returned;
    for (const syntax::Item& item : change.returning) {
        Scope own = scope;
        items({.items = {item}, .from = {change.target}}, own, returned);
        if (!own.returned.empty()) fail(item.span.first, "0A000", "RETURNING must give one row for each changed row");
        if (error_) return {};
    }
    out.columns = result_columns(returned);
    std::string sql;
    for (const Field& item : returned.items)
        append_all(sql, sql.empty() ? " RETURNING " : ", ", item.value.sql);
    return sql;
}

std::string Translator::deletion(const Change& change, const Relation& target, Scope& scope) {
    const std::string tables = joined_tables(change, " USING ", scope);
    // Views follow the rows of a table with a key anyway. Tools that reload such a table say CASCADE by habit, which
    // must not erase the events that were joined with it.
    const bool cascades = change.cascades && !(change.verb == Change::Verb::truncate && target.is_table);
    if (change.cascades && !cascades)
        notice(
            concat("TRUNCATE leaves the events and groups that were joined with this table. To erase those too, write "
                   "DELETE FROM ",
                   syntax::quoted_if_needed(target.name), " WHERE true CASCADE"));
    std::string flows = change.rebuilds ? " REBUILD" : change.keeps_results ? " KEEP RESULTS" : "";
    for (const std::string& kept : change.kept_flows)
        append_all(flows, &kept == change.kept_flows.data() ? " KEEP RESULTS OF " : ", ", syntax::quoted_name(kept));
    return concat(change.is_explained ? "EXPLAIN " : "", "DELETE FROM ", syntax::quoted_name(target.name), tables,
                  change.where == nullptr ? " WHERE true" : where_clause(change.where, scope),
                  cascades ? " CASCADE" : "", flows, change.forgets_ids ? " FORGET IDS" : "",
                  change.allows_stale ? " ALLOW STALE" : "", change.keeps_history ? " KEEP HISTORY" : "");
}

// A bare `user` is the session's user, so `user <> 'ann'` is true for every row.
void Translator::check_bare_user(const Change& change, const Relation& target) {
    const auto word = std::ranges::find_if(tree_.exprs, [&change](const Expr& expr) {
        return expr.token < change.returning_token && expr.path.size() == 1 && expr.path[0].quote == 0 &&
               expr.path[0].text == "user";
    });
    if (word == tree_.exprs.end() || mistakes_user(target, word->token)) return;
    std::vector<const syntax::Table*> tables = syntax::tables_of(change.from);
    for (const syntax::Select& select : tree_.selects)
        std::ranges::copy(syntax::tables_of(select.from), std::back_inserter(tables));
    for (const syntax::Table* table : tables) {
        std::string_view name = table->name;
        if (name.starts_with("public.") && find_relation(name) == nullptr) name.remove_prefix(name.find('.') + 1);
        const Relation* relation = table->form == syntax::Table::Form::name ? find_relation(name) : nullptr;
        if (relation != nullptr && mistakes_user(*relation, word->token)) return;
    }
}

// Fails if the relation has a column or member called `user`.
bool Translator::mistakes_user(const Relation& relation, std::size_t token) {
    const bool is_column = syntax::find_named(relation.columns, "user", &Column::name) != nullptr;
    const Column* event = syntax::find_named(relation.columns, "payload", &Column::name);
    const bool has_members = event != nullptr && is_json(event->type) && session_.has_member;
    if (!is_column && !(has_members && session_.has_member(relation.name, "user"))) return false;
    const char* const kind = is_column ? "column" : "member";
    fail(token, Reason::ambiguous_column,
         concat("user without quotes is the session's user, but ", relation.name, " has a ", kind,
                " of that name. Nothing was changed. Write ", is_column ? "\"user\"" : "payload ->> 'user'",
                " for the ", kind, ", or current_user for the session's user"));
    return true;
}

std::string Translator::update(const Change& change, const Relation& target, Scope& scope) {
    const std::string tables = joined_tables(change, " FROM ", scope);
    const std::string set = set_clause(change, target, scope);
    return concat(change.is_explained ? "EXPLAIN " : "", "UPDATE ", syntax::quoted_name(target.name), set, tables,
                  where_clause(change.where, scope));
}

std::string Translator::set_clause(const Change& change, const Relation& target, Scope& scope) {
    std::string sql;
    for (const syntax::Assignment& item : change.assignments) {
        const Column column = column_named(target, item.column);
        const std::string name = syntax::quoted_name(column.name);
        append_all(sql, sql.empty() ? " SET " : ", ", name, " = ");
        if (item.value == nullptr)
            sql += assigned_default(column);
        else if (change.verb == Change::Verb::insert && item.is_excluded())
            sql += "excluded." + name;  // an upsert of whole rows is recognised by this form
        else
            sql += assigned(expression(*item.value, scope), column.type);
    }
    return sql;
}

std::string Translator::conflict_clause(const Change& change, const Relation& target, Scope scope) {
    using OnConflict = Change::OnConflict;
    if (change.on_conflict == OnConflict::unsaid || change.on_conflict == OnConflict::replace) return {};
    std::string key;
    for (const std::string& name : change.conflict_key)
        append_all(key, key.empty() ? " (" : ",", syntax::quoted_name(name));
    const std::string head = concat(" ON CONFLICT", key, key.empty() ? "" : ")", " DO ");
    if (change.on_conflict == OnConflict::nothing) return head + "NOTHING";
    kept_name_ = target.name;
    for (Field& field : fields_of(target, "excluded")) {
        field.table = "excluded";
        scope.fields.push_back(std::move(field));
    }
    const std::string set = set_clause(change, target, scope);
    return concat(head, "UPDATE", set, where_clause(change.where, scope));
}

std::string Translator::inserted_rows(const Change& change, const Relation& target) {
    const bool replaces = change.on_conflict == Change::OnConflict::replace;
    std::string head = concat(replaces ? "INSERT OR REPLACE INTO " : "INSERT INTO ", syntax::quoted_name(target.name));
    std::vector<Column> columns = change.columns.empty() ? target.columns : std::vector<Column>();
    for (const std::string& name : change.columns) {
        columns.push_back(column_named(target, name));
        append_all(head, columns.size() == 1 ? " (" : ",", syntax::quoted_if_needed(columns.back().name));
    }
    Values added;  // for the columns that the statement leaves out, and whose own default would be wrong
    for (const Column& column : change.columns.empty() ? std::vector<Column>() : target.columns) {
        const std::string value = assigned_default(column);
        if (value == "DEFAULT" || syntax::find_named(columns, column.name, &Column::name) != nullptr) continue;
        append_all(head, ",", syntax::quoted_if_needed(column.name));
        added.push_back(made(value, Type::text));
    }
    if (!change.columns.empty()) head += ')';
    const auto type_at = [&columns](std::size_t i) { return i < columns.size() ? columns[i].type : Type::text; };
    if (change.query == nullptr) {
        Scope scope;
        const auto value_at = [&](const Expr* value, std::size_t i) -> std::string {
            if (value == nullptr) return i < columns.size() ? assigned_default(columns[i]) : "DEFAULT";
            // The column rejects it, and says why.
            if (category_of(type_at(i)) == 'N' && is_nan_constant(*value, parameters_)) return "'NaN'";
            return assigned(expression(*value, scope), type_at(i));
        };
        head += " VALUES ";
        for (const syntax::InsertedRow& row : change.rows) {
            head += &row == change.rows.data() ? "(" : ",(";
            for (std::size_t i = 0; i < row.values.size(); ++i)
                append_all(head, i == 0 ? "" : ",", value_at(row.values[i], i));
            append_all(head, added.empty() ? "" : ",", joined(added, ","), ')');
            if (!is_within_limits(row.span.first, 0) || head.size() > limits::query_bytes_max) break;
            // SQLite compiles many rows in quadratic time, so the port divides them (halves_of_insert()).
            if (change.rows.size() > 1 && head.size() > limits::sql_bytes_max && tree_.queries.empty()) {
                fail(row.span.first, "54000", "the INSERT has too many rows for one part");
                break;
            }
        }
        return head;
    }
    const syntax::Select& first = *change.query->selects[0];
    // A copy of a stream has to keep this form.
    if (change.columns.empty() && whole_rows_of(*change.query) != nullptr && !catalog_source(first.from[0].name, "t")) {
        const Relation* source = stored_relation(first.from[0].name, first.from[0].span.first);
        if (source != nullptr && source->has_hidden_columns) {
            Scope scope = scope_of(first.from[0], *source);
            return concat(head, " SELECT * FROM ", syntax::quoted_name(source->name), where_clause(first.where, scope));
        }
    }
    Selected rows = query(*change.query, nullptr);
    // The results keep their types, because GROUP BY, ORDER BY and UNION refer to them.
    if (!rows.is_plain || !first.group_by.empty() || first.is_distinct || !first.distinct_on.empty())
        rows = wrapped(std::move(rows));
    for (std::size_t i = 0; i < rows.items.size(); ++i)
        rows.items[i].value.sql = assigned(rows.items[i].value, type_at(i));
    for (const Value& value : added)
        rows.items.push_back({"", "", value});
    return head + " " + rows.sql();
}

std::string Translator::assigned(const Value& value, Type to) {
    if (value.type == Type::boolean && category_of(to) == 'S') return as_text(value).sql;
    if (to == Type::timestamp) return assigned_local_time(value);
    if (value.constant) return assigned_constant(value, to);
    if (value.type == Type::unknown) return convert(value, to).sql;  // a parameter learns its type
    // The column would read it as base64.
    if (to == Type::bytea && value.type != to && value.parameter == 0 && value.sql != "NULL")
        return fail(value.token, "42804",
                    "the column is of type bytea, but this expression is not: write x::bytea for the bytes of a "
                    "text, or decode(x, 'base64')")
            .sql;
    if (value.type == Type::span) return convert(value, to == Type::interval ? to : Type::text).sql;
    if (!is_moment(value.type)) return value.sql;
    if (value.type == Type::timestamp && to == Type::timestamptz && !local("").empty())
        notice(concat("the column is a timestamptz, so a timestamp without a zone is read in the session's zone, ",
                      session_.time_zone,
                      ". If it is in UTC, as now() AT TIME ZONE 'utc' is, insert now() instead, or "
                      "SET TIME ZONE 'UTC'"));
    if (to == Type::date || to == Type::time) return as_text(convert(value, to)).sql;
    if (value.type == Type::timestamp && to == Type::timestamptz)
        return as_text(made(with_all_digits(value), value.type)).sql;
    if (value.type != Type::timestamptz) return category_of(to) == 'N' ? value.sql : as_text(value).sql;
    // Beside a TIMESTAMP, the text of another row would be read as a time in UTC.
    return to == Type::timestamptz ? "rfc3339(" + with_all_digits(value) + ")" : value.sql;
}

// A column's own now() is the time in UTC, and that of a `timestamp` must be the session's.
std::string Translator::assigned_default(const Column& column) {
    const bool needs_zone = column.type == Type::timestamp && column.defaults_to_now && !local("").empty();
    return needs_zone ? assigned_local_time(made("now()", Type::timestamptz)) : "DEFAULT";
}

// The column holds the clock's time as if in UTC. With a Z, the session's zone does not move it.
std::string Translator::assigned_local_time(const Value& value) {
    const char category = category_of(value.type);
    if (category != 'X' && category != 'S' && category != 'D') return value.sql;
    const std::optional<Problem> lack_before = lack_;
    const Value time = convert(value, Type::timestamp);
    if (value.constant && time.type != Type::timestamp) {  // the column may know this form, or rejects it
        lack_ = lack_before;
        return syntax::quote_string(*value.constant);
    }
    if (!time.constant) return time.sql == "NULL" ? time.sql : "rfc3339(" + with_all_digits(time) + ")";
    return syntax::quote_string(local_time_in_utc(*time.constant).value_or(*time.constant));
}

// A JSON column takes an array in PostgreSQL's notation. Other text in braces stays a string.
std::string Translator::assigned_array(const Value& value) {
    const std::optional<Problem> error_before = error_, lack_before = lack_;
    const Value typed = literal(*value.constant, array_of(Type::text), value.token);
    error_ = error_before;
    lack_ = lack_before;
    if (!is_array(typed.type)) return syntax::quote_string(*value.constant);
    notice("the column is JSON, so an array such as '{a,b}' is stored as a JSON array of strings");
    return typed.sql;
}

std::string Translator::assigned_constant(const Value& value, Type to) {
    const std::string& text = *value.constant;
    const char category = category_of(value.type);
    if (category == 'X' || category == 'S') {
        if (to == Type::bytea && may_be_base64(text))
            return fail(value.token, "22P02",
                        "text for a bytea column could mean its own bytes or base64: write the bytes in hex, as in "
                        "'\\x61626364', or write 'abcd'::bytea or decode('abcd', 'base64')")
                .sql;
        if (!is_spelling_of_postgres(text, to)) return syntax::quote_string(text);
        if (is_json(to)) return assigned_array(value);
        const std::optional<Problem> lack_before = lack_;
        const Value typed = literal(text, to, value.token);
        lack_ = lack_before;
        // The column rejects what is no value of the type.
        return typed.type == to ? assigned(typed, to) : syntax::quote_string(text);
    }
    if (category == 'D' && value.type != Type::date && (to == Type::timestamptz || category_of(to) == 'S')) {
        const std::int64_t ms = time_of(text, value.type).value_or(0);
        const bool has_offset = text.find_first_of("+-Zz", 10) != std::string::npos;
        if (record::parse_time(text) == ms && has_offset == (value.type == Type::timestamptz))
            return syntax::quote_string(text);
        const std::string written = record::format_microseconds(record::microseconds_of(text, ms));
        return syntax::quote_string(value.type == Type::timestamptz ? written : written.substr(0, written.size() - 1));
    }
    if (category == 'D') return assigned(made(value.sql, value.type), to);
    // As text, a decimal keeps all of its digits.
    const bool needs_digits = value.parameter != 0 || category_of(to) == 'S' ||
                              (to == Type::numeric && std::ranges::count_if(text, is_digit) > double_digits);
    if ((category == 'T' && to != Type::interval) || category == 'J' || (value.type == Type::numeric && needs_digits))
        return syntax::quote_string(text);
    return category == 'N' && number_from<std::int64_t>(text) ? text : value.sql;
}

}  // namespace weir::pgsql::detail
