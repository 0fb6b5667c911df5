// DELETE, UPDATE and INSERT. Their conditions and queries are translated as those of a SELECT are.
//
// A value of an INSERT ends up in an event, which its column reads as it reads any sender's. So text stays as it was
// written wherever the column can read it, and a time without a zone is printed as text without an offset.
#include "base/ascii.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "base/reason.h"
#include "pgsql/detail/translator.h"
#include "pgsql/reasons.h"
#include "record/json_syntax.h"
#include "record/subtypes.h"
#include "record/time.h"
#include "syntax/parser.h"

#include <algorithm>
#include <map>
#include <utility>

namespace weir::pgsql::detail {
namespace {

Error expected_in_change(const syntax::Tree& tree, std::size_t token, std::string_view what) {
    return with_reason(Reason::syntax_error, tree.error(token, concat("syntax error, expected ", what)));
}

using syntax::Token;

constexpr std::ptrdiff_t double_digits = 15;  // a double keeps any number with so many

// The lexer has put these words into quotes, because they are names elsewhere.
bool is_verb(const Token& token, std::string_view verb) {
    return token.kind == syntax::TokenKind::quoted && syntax::token_value(token) == verb;
}

// Whether the query is one SELECT with FROM, and at most a WHERE.
bool is_only_filter(const syntax::Query& query) {
    if (!query.with.empty() || query.selects.size() != 1) return false;
    const syntax::Select& select = *query.selects[0];
    return !select.from.empty() && !select.is_distinct && select.distinct_on.empty() &&
           std::max(select.where_end, select.from.back().span.last) == query.span.last;
}

// Whether such a query reads one table, or with `has_using` begins with one.
bool is_filter_of_table(const syntax::Query& query, bool has_using = false) {
    if (!is_only_filter(query)) return false;
    const std::vector<syntax::Table>& tables = query.selects[0]->from;
    return (tables.size() == 1 || has_using) && tables[0].form == syntax::Table::Form::name &&
           tables[0].columns.empty() && tables[0].on == nullptr;
}

// Turns the USING after the table of a DELETE into a comma. `at` is the table's first token.
bool replace_using(std::vector<Token>& tokens, std::size_t at) {
    while (!tokens[at].is_one_of({"using", "where", "join"}) && (tokens[at].is_name() || tokens[at].is(".")))
        ++at;
    if (!tokens[at].is_word("using")) return false;
    tokens[at] = {syntax::TokenKind::op, tokens[at].position, ","};
    return true;
}

// A value of UPDATE ... FROM that is computed from the matching row.
struct MatchedValue {
    std::size_t at = 0;  // its place in the SET clause
    std::string sql;
};

// Each value is a subquery with its own plan. They all sort the matches alike, so that they read the same row.
void insert_matched_values(std::string& set, const std::vector<MatchedValue>& values, const std::string& matches) {
    std::string items, order;
    for (std::size_t i = 0; i < values.size(); ++i) {
        append_all(items, i == 0 ? "" : ", ", values[i].sql, " AS \"value ", i, "\"");
        append_all(order, i == 0 ? " ORDER BY " : ", ", i + 1);
    }
    for (std::size_t i = values.size(); i-- > 0;)
        set.insert(values[i].at, values.size() == 1 ? concat("(SELECT ", values[i].sql, matches, " LIMIT 1)")
                                                    : concat("(SELECT \"value ", i, "\" FROM (SELECT ", items, matches,
                                                             order, " LIMIT 1) AS \"first match\")"));
}

// DELETE FROM t WHERE c is parsed as SELECT FROM t WHERE c.
Result<Change> read_delete(std::vector<Token>& tokens, syntax::Tree& tree, std::size_t verb) {
    Change change{.is_explained = verb > 0};
    if (!tokens[verb + 1].is_word("from")) return expected_in_change(tree, verb + 1, "FROM");
    tokens[verb] = {syntax::TokenKind::word, tokens[verb].position, "select"};
    std::size_t last = tokens.size() - 2;
    while (tokens[last].is(";"))
        --last;
    std::size_t end = last + 1;  // of the condition
    change.forgets_ids = tokens[last].is_word("ids") && tokens[last - 1].is_word("forget");
    if (change.forgets_ids) end -= 2;
    change.cascades = tokens[end - 1].is_word("cascade");
    if (change.cascades) --end;
    for (; end <= last; ++end)
        tokens[end] = {syntax::TokenKind::op, tokens[end].position, ";"};
    const bool has_using = replace_using(tokens, verb + 2);
    change.query = TRY(syntax::parse_query(tree, syntax::Grammar::postgres, verb));
    if (!is_filter_of_table(*change.query, has_using) || change.query->selects[0]->where == nullptr)
        return tree.error(verb,
                          "DELETE needs one stream, table or view, then WHERE and a condition. To delete everything, "
                          "write WHERE true");
    return change;
}

// A column takes its default for null, so a whole value DEFAULT in the rows after `values` becomes NULL.
// Returns the places of those tokens.
std::vector<std::size_t> replace_defaults(std::vector<Token>& tokens, std::size_t values) {
    std::vector<std::size_t> replaced;
    int depth = 0;
    for (std::size_t at = values + 1; tokens[at].kind != syntax::TokenKind::end; ++at) {
        depth += (tokens[at].is("(") ? 1 : 0) - (tokens[at].is(")") ? 1 : 0);
        const bool is_whole =
            (tokens[at - 1].is("(") || tokens[at - 1].is(",")) && (tokens[at + 1].is(")") || tokens[at + 1].is(","));
        if (depth != 1 || !is_whole || !tokens[at].is_word("default")) continue;
        tokens[at] = {syntax::TokenKind::word, tokens[at].position, "null"};
        replaced.push_back(at);
    }
    return replaced;
}

// Reads the name behind token `at`, and an alias with AS. Returns the token that follows.
Result<std::size_t> read_target(const syntax::Tree& tree, std::size_t at, Change& change) {
    const std::span<const Token> tokens = tree.tokens;
    change.name_token = at + 1;
    do {
        if (!tokens[++at].is_name()) return expected_in_change(tree, at, "the name of a stream or table");
        append_all(change.name, change.name.empty() ? "" : ".", syntax::token_value(tokens[at]));
    } while (tokens[++at].is("."));
    if (!tokens[at].is_word("as") || !tokens[at + 1].is_name()) return at;
    change.alias = syntax::token_value(tokens[at + 1]);
    return at + 2;
}

Status expect_end(const syntax::Tree& tree, std::size_t at) {
    while (tree.tokens[at].is(";"))
        ++at;
    if (tree.tokens[at].kind == syntax::TokenKind::end) return {};
    return expected_in_change(tree, at, "the end of the statement");
}

// Reads the value or DEFAULT at token `at`. Returns the token that follows.
Result<std::size_t> read_set_value(syntax::Tree& tree, std::size_t at, SetClause::Item& item) {
    if (tree.tokens[at].is_word("default")) return at + 1;
    item.value = TRY(syntax::parse_expression_at(tree, syntax::Grammar::postgres, at));
    return item.value->span.last;
}

// Reads a = x, or (a, b) = [ROW] (x, y), from token `at` on. Returns the token that follows.
Result<std::size_t> read_set_items(syntax::Tree& tree, std::size_t at, SetClause& set) {
    const std::span<const Token> tokens = tree.tokens;
    const std::size_t first = set.items.size();
    const bool is_list = tokens[at].is("(");
    do {
        if (is_list) ++at;
        if (!tokens[at].is_name()) return expected_in_change(tree, at, "a column");
        set.items.push_back({at++});
    } while (is_list && tokens[at].is(","));
    if (is_list && !tokens[at++].is(")")) return expected_in_change(tree, at - 1, "')'");
    if (!tokens[at++].is("=")) return expected_in_change(tree, at - 1, "'='");
    if (!is_list) return read_set_value(tree, at, set.items.back());
    if (tokens[at].is_word("row") || is_verb(tokens[at], "row")) ++at;
    for (std::size_t i = first; i < set.items.size(); ++i) {
        if (!tokens[at].is(i == first ? "(" : ",")) return expected_in_change(tree, at, "a value for each column");
        at = TRY(read_set_value(tree, at + 1, set.items[i]));
    }
    if (!tokens[at].is(")")) return expected_in_change(tree, at, "')'");
    return at + 1;
}

// Reads from SET to the end of the statement.
Result<SetClause> read_set_clause(std::vector<Token>& tokens, syntax::Tree& tree, std::size_t at) {
    if (!is_verb(tokens[at], "set")) return expected_in_change(tree, at, "SET");
    SetClause set;
    do {
        at = TRY(read_set_items(tree, at + 1, set));
    } while (tokens[at].is(","));
    if (tokens[at].is_word("from") && is_verb(tokens[0], "update")) {
        // The rest is parsed as SELECT FROM ..., with the last token of SET in the place of the verb.
        const Token last = std::exchange(tokens[at - 1], {syntax::TokenKind::word, tokens[at].position, "select"});
        const Result<const syntax::Query*> rest = syntax::parse_query(tree, syntax::Grammar::postgres, at - 1);
        tokens[at - 1] = last;
        if (!rest) return rest.error();
        if (!is_only_filter(*rest.value())) return tree.error(at, "after FROM, an UPDATE takes only WHERE");
        set.from = rest.value()->selects[0];
        return set;
    }
    if (tokens[at].is_word("where")) {
        set.condition = TRY(syntax::parse_expression_at(tree, syntax::Grammar::postgres, at + 1));
        at = set.condition->span.last;
    }
    TRY(expect_end(tree, at));
    return set;
}

Result<Change> read_update(std::vector<Token>& tokens, syntax::Tree& tree) {
    Change change;
    std::size_t at = TRY(read_target(tree, tree.tokens[1].is_word("only") ? 1 : 0, change));
    if (change.alias.empty() && tree.tokens[at].is_name() && is_verb(tree.tokens[at + 1], "set"))
        change.alias = syntax::token_value(tree.tokens[at++]);
    change.set = TRY(read_set_clause(tokens, tree, at));
    return change;
}

// Reads an INSERT's ON CONFLICT clause, if it has one. The query before it then ends there.
Status read_conflict_clause(std::vector<Token>& tokens, syntax::Tree& tree, Change& change) {
    std::size_t on = 0;
    while (on + 2 < tokens.size() && !(tokens[on].is_word("on") && tokens[on + 1].is_word("conflict") &&
                                       (tokens[on + 2].is("(") || tokens[on + 2].is_one_of({"do", "on"}))))
        ++on;
    if (on + 2 >= tokens.size()) return {};
    std::vector<std::string>& key = change.conflict_key.emplace();
    std::size_t at = on + 2;
    if (tokens[at].is("(")) {
        do {
            if (!tokens[++at].is_name()) return expected_in_change(tree, at, "a column");
            key.push_back(syntax::token_value(tokens[at]));
        } while (tokens[++at].is(","));
        if (!tokens[at].is(")")) return expected_in_change(tree, at, "')'");
        ++at;
    }
    if (!tokens[at].is_word("do")) return expected_in_change(tree, at, "DO");
    if (is_verb(tokens[++at], "update"))
        change.set = TRY(read_set_clause(tokens, tree, at + 1));
    else
        TRY(is_verb(tokens[at], "nothing") ? expect_end(tree, at + 1)
                                           : Status(expected_in_change(tree, at, "NOTHING or UPDATE")));
    tokens[on] = {syntax::TokenKind::end, tokens[on].position, {}};
    return {};
}

Result<Change> read_insert(std::vector<Token>& tokens, syntax::Tree& tree) {
    Change change{.is_insert = true};
    if (!tokens[1].is_word("into")) return expected_in_change(tree, 1, "INTO");
    std::size_t at = TRY(read_target(tree, 1, change));
    TRY(read_conflict_clause(tokens, tree, change));
    if (tokens[at].is("(") && tokens[at + 1].is_name() &&
        !tokens[at + 1].is_one_of({"select", "with", "values", "table"})) {
        do {
            if (!tokens[++at].is_name()) return expected_in_change(tree, at, "a column");
            change.columns.push_back(syntax::token_value(tokens[at]));
        } while (tokens[++at].is(","));
        if (!tokens[at].is(")")) return expected_in_change(tree, at, "')'");
        ++at;
    }
    if (tokens[at].is_word("values")) change.default_tokens = replace_defaults(tokens, at);
    change.query = TRY(syntax::parse_query(tree, syntax::Grammar::postgres, at));
    return change;
}

// The statement itself refuses a name that is no column.
Column column_named(const Relation& target, const std::string& name) {
    const auto exact = std::ranges::find(target.columns, name, &Column::name);
    const Column* known =
        exact != target.columns.end() ? &*exact : syntax::find_named(target.columns, name, &Column::name);
    return known != nullptr ? *known : Column{name, name == "_deleted" ? Type::boolean : Type::text};
}

bool is_star_of_table(const syntax::Query& query) {
    if (!is_filter_of_table(query)) return false;
    const syntax::Select& select = *query.selects[0];
    return select.items.size() == 1 && select.items[0].value == nullptr && select.items[0].table.empty() &&
           !select.from[0].alias;
}

bool is_only_values(const syntax::Query& query) {
    return query.with.empty() && query.selects.size() == 1 && !query.selects[0]->rows.empty() &&
           query.selects[0]->span.last == query.span.last;
}

// Returns the places of the listed columns for which each row says DEFAULT. The translation leaves them out, because
// an upsert and DEFAULT ... IF ABSENT treat NULL differently. The first column stays if no other one does.
std::vector<std::size_t> defaulted_columns(const Change& change, const Relation& target) {
    std::vector<std::size_t> places;
    if (change.default_tokens.empty() || !is_only_values(*change.query)) return places;
    for (std::size_t c = 0; c < change.columns.size(); ++c) {
        const auto says_default = [&change, c](const std::vector<const Expr*>& row) {
            return row.size() == change.columns.size() &&
                   std::ranges::binary_search(change.default_tokens, row[c]->span.first);
        };
        if (syntax::find_named(target.columns, change.columns[c], &Column::name) != nullptr &&
            std::ranges::all_of(change.query->selects[0]->rows, says_default))
            places.push_back(c);
    }
    if (!places.empty() && places.size() == change.columns.size()) places.erase(places.begin());
    return places;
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

Result<Change> read_change(std::vector<Token>& tokens, syntax::Tree& tree) {
    if (is_verb(tokens[0], "insert")) return read_insert(tokens, tree);
    if (is_verb(tokens[0], "update")) return read_update(tokens, tree);
    if (tokens[0].is_word("select")) {
        const syntax::Query* query = TRY(syntax::parse_query(tree, syntax::Grammar::postgres));
        if (!is_filter_of_table(*query)) return tree.error(0, "FOR UPDATE cannot be used with GROUP BY or UNION");
        return Change{.query = query, .is_for_update = true};
    }
    const std::size_t verb = tokens[0].is_word("explain") ? 1 : 0;
    if (is_verb(tokens[verb], "delete")) return read_delete(tokens, tree, verb);
    return expected_in_change(tree, verb, "INSERT, UPDATE or DELETE");
}

Translation Translator::run(const Change& change) {
    Translation out;
    out.sql = change.is_insert          ? insertion(change)
              : change.is_for_update    ? select_for_update(change)
              : change.query == nullptr ? update(change)
                                        : deletion(change);
    return finished(std::move(out));
}

std::string Translator::deletion(const Change& change) {
    const syntax::Select& select = *change.query->selects[0];
    const Relation* relation = stored_relation(select.from[0].name, select.from[0].span.first);
    if (relation == nullptr) return {};
    inner_names_ = syntax::names_selected_as_values(tree_);
    const std::string rows = filter(select, *relation);
    // After an error the statement fails or runs in our dialect, where `user` is an ordinary name.
    if (!error_ && !lack_) check_bare_user();
    // Only our dialect reads members by name, and its DELETE has no alias.
    if (error_ && error_->state == state_of(Reason::no_such_column) && select.from[0].alias &&
        std::ranges::any_of(relation->columns, is_json, &Column::type)) {
        const std::string name = syntax::quoted_if_needed(relation->name);
        append_all(error_->message, ". To read a JSON member by its name, leave out the alias: write DELETE FROM ",
                   name, " WHERE ..., and qualify names with ", name);
    }
    return concat(change.is_explained ? "EXPLAIN " : "", "DELETE", rows, change.cascades ? " CASCADE" : "",
                  change.forgets_ids ? " FORGET IDS" : "");
}

// A bare `user` is the session's user, so `user <> 'ann'` is true for every row.
void Translator::check_bare_user(const Relation* target) {
    const auto word = std::ranges::find_if(tree_.exprs, [](const Expr& expr) {
        return expr.path.size() == 1 && expr.path[0].quote == 0 && expr.path[0].text == "user";
    });
    if (word == tree_.exprs.end() || (target != nullptr && mistakes_user(*target, word->token))) return;
    for (const syntax::Select& select : tree_.selects) {
        for (const syntax::Table* table : syntax::tables_of(select.from)) {
            std::string_view name = table->name;
            if (name.starts_with("public.") && find_relation(name) == nullptr) name.remove_prefix(name.find('.') + 1);
            const Relation* relation = table->form == syntax::Table::Form::name ? find_relation(name) : nullptr;
            if (relation != nullptr && mistakes_user(*relation, word->token)) return;
        }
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
                " of that name. Nothing was changed. Write \"user\" for the ", kind,
                ", or current_user for the session's user"));
    return true;
}

std::string Translator::update(const Change& change) {
    const Relation* target = stored_relation(change.name, change.name_token);
    if (target == nullptr) return {};
    const std::string set = set_clause(change, *target);
    if (!error_ && !lack_) check_bare_user(target);
    return concat("UPDATE ", syntax::quoted_name(target->name), set);
}

std::string Translator::select_for_update(const Change& change) {
    const syntax::Select& select = *change.query->selects[0];
    const Relation* target = stored_relation(select.from[0].name, select.from[0].span.first);
    if (target == nullptr) return {};
    const Change rows{.alias = select.from[0].alias.value_or(""), .set = {.condition = select.where}};
    return concat("UPDATE ", syntax::quoted_name(target->name), " SET ()", set_clause(rows, *target));
}

std::string Translator::matching_rows(const std::vector<syntax::Table>& tables, const Expr* where, Scope& scope) {
    // The tables cannot refer to the changed row, but a name that both have is ambiguous.
    const std::vector<Field> changed = std::exchange(scope.fields, {});
    const std::string sources = from(tables, scope).sql;
    scope.fields.insert(scope.fields.end(), changed.begin(), changed.end());
    return concat(" FROM ", sources, where == nullptr ? "" : " WHERE " + condition(*where, scope));
}

std::string Translator::set_clause(const Change& change, const Relation& target) {
    inner_names_ = syntax::names_selected_as_values(tree_);
    kept_name_ = target.name;
    Scope scope{.fields = fields_of(target, syntax::quoted_name(target.name))};
    for (Field& field : scope.fields)
        field.table = change.alias.empty() ? target.name : change.alias;
    for (Field& field : change.is_insert ? fields_of(target, "excluded") : std::vector<Field>()) {
        field.table = "excluded";
        scope.fields.push_back(std::move(field));
    }
    const syntax::Select* others = change.set.from;
    const std::string matches = others == nullptr ? "" : matching_rows(others->from, others->where, scope);
    std::string sql;
    std::vector<MatchedValue> matched;
    for (const SetClause::Item& item : change.set.items) {
        const Column column = column_named(target, syntax::token_value(tree_.tokens[item.token]));
        const std::string name = syntax::quoted_name(column.name);
        append_all(sql, sql.empty() ? " SET " : ", ", name, " = ");
        // Our parser recognises an upsert of whole rows by this form.
        const bool is_excluded = change.is_insert && item.value != nullptr && item.value->path.size() == 2 &&
                                 item.value->path[0].text == "excluded" &&
                                 same_text(item.value->path[1].text, column.name);
        if (item.value == nullptr || is_excluded) {
            sql += is_excluded ? concat("excluded.", name) : "DEFAULT";
            continue;
        }
        const Value value = expression(*item.value, scope);
        if (others != nullptr && scope.has_aggregate)
            fail(item.value->span.first, "42803", "aggregate functions are not allowed in UPDATE");
        const std::string text = assigned(value, column.type);
        if (others == nullptr || value.constant)
            sql += text;
        else
            matched.push_back({sql.size(), text});
    }
    insert_matched_values(sql, matched, matches);
    if (others != nullptr) append_all(sql, " WHERE EXISTS (SELECT 1", matches, ")");
    if (change.set.condition != nullptr) append_all(sql, " WHERE ", condition(*change.set.condition, scope));
    return sql;
}

std::string Translator::filter(const syntax::Select& select, const Relation& relation) {
    const std::string name = syntax::quoted_name(relation.name);
    kept_name_ = relation.name;
    Scope scope{.fields = fields_of(relation, name)};
    for (Field& field : scope.fields)
        field.table = select.from[0].alias.value_or(relation.name);
    if (select.from.size() > 1)
        return concat(" FROM ", name, " WHERE EXISTS (SELECT 1",
                      matching_rows({select.from.begin() + 1, select.from.end()}, select.where, scope), ")");
    return " FROM " + name + (select.where == nullptr ? "" : " WHERE " + condition(*select.where, scope));
}

std::string Translator::insertion(const Change& change) {
    const Relation* target = stored_relation(change.name, change.name_token);
    if (target == nullptr) return {};
    reads_streams_ = false;
    std::string sql = inserted_rows(change, *target);
    if (!change.conflict_key) return sql;
    std::string key;
    for (const std::string& name : *change.conflict_key)
        append_all(key, key.empty() ? " (" : ",", syntax::quoted_name(name));
    append_all(sql, " ON CONFLICT", key, key.empty() ? "" : ")");
    return sql + (change.set.items.empty() ? " DO NOTHING" : concat(" DO UPDATE", set_clause(change, *target)));
}

std::string Translator::inserted_rows(const Change& change, const Relation& target) {
    std::string head = "INSERT INTO " + syntax::quoted_name(target.name);
    std::vector<Column> columns = change.columns.empty() ? target.columns : std::vector<Column>();
    const std::vector<std::size_t> defaulted = defaulted_columns(change, target);
    const auto is_written = [&defaulted](std::size_t i) { return !std::ranges::binary_search(defaulted, i); };
    std::string list;
    for (const std::string& name : change.columns) {
        columns.push_back(column_named(target, name));
        if (is_written(columns.size() - 1))
            append_all(list, list.empty() ? " (" : ",", syntax::quoted_if_needed(columns.back().name));
    }
    append_all(head, list, list.empty() ? "" : ")");
    const auto type_at = [&columns](std::size_t i) { return i < columns.size() ? columns[i].type : Type::text; };
    const syntax::Select& first = *change.query->selects[0];
    if (is_only_values(*change.query)) {
        Scope scope;
        std::map<std::size_t, std::string> defaults;
        const auto value_at = [&](const Expr& value, std::size_t i) {
            if (i < columns.size() && session_.default_of &&
                std::ranges::binary_search(change.default_tokens, value.span.first)) {
                if (!defaults.contains(i)) defaults[i] = session_.default_of(target, columns[i]);
                if (!defaults[i].empty()) return defaults[i];
            }
            // The column rejects only this row, as in a COPY, and the other values keep PostgreSQL's meaning.
            if (category_of(type_at(i)) == 'N' && is_nan_constant(value, parameters_)) return std::string("'NaN'");
            return assigned(expression(value, scope), type_at(i));
        };
        head += " VALUES ";
        for (const std::vector<const Expr*>& row : first.rows) {
            head += &row == first.rows.data() ? "(" : ",(";
            for (std::size_t i = 0; i < row.size(); ++i)
                if (is_written(i)) append_all(head, head.ends_with('(') ? "" : ",", value_at(*row[i], i));
            head += ')';
            if (!is_within_limits(row[0]->span.first, 0) || head.size() > limits::sql_bytes_max) break;
        }
        return head;
    }
    // A copy of a stream has to keep this form.
    if (change.columns.empty() && is_star_of_table(*change.query) && !catalog_source(first.from[0].name, "t")) {
        const Relation* source = stored_relation(first.from[0].name, first.from[0].span.first);
        if (source != nullptr && source->has_hidden_columns) return head + " SELECT *" + filter(first, *source);
    }
    Selected rows = query(*change.query, nullptr);
    // The results keep their types, because GROUP BY, ORDER BY and UNION refer to them.
    if (!rows.is_plain || !first.group_by.empty() || first.is_distinct || !first.distinct_on.empty())
        rows = wrapped(std::move(rows));
    for (std::size_t i = 0; i < rows.items.size(); ++i)
        rows.items[i].value.sql = assigned(rows.items[i].value, type_at(i));
    return head + " " + rows.sql();
}

std::string Translator::assigned(const Value& value, Type to) {
    if (value.type == Type::boolean && category_of(to) == 'S') return as_text(value).sql;
    if (value.constant) return assigned_constant(value, to);
    if (value.type == Type::unknown) return convert(value, to).sql;  // a parameter learns its type
    if (value.type == Type::span) return convert(value, to == Type::interval ? to : Type::text).sql;
    if (!is_moment(value.type)) return value.sql;
    if (value.type == Type::timestamp && to == Type::timestamptz && !local("").empty())
        notice(concat("the column is a timestamptz, so a timestamp without a zone is read in the session's zone, ",
                      session_.time_zone,
                      ". If it is in UTC, as now() AT TIME ZONE 'utc' is, insert now() instead, or "
                      "SET TIME ZONE 'UTC'"));
    if (to == Type::date || to == Type::time) return as_text(convert(value, to)).sql;
    if (value.type != Type::timestamptz) return category_of(to) == 'N' ? value.sql : as_text(value).sql;
    // Beside a TIMESTAMP, the text of another row would be read as a time in UTC.
    return to == Type::timestamptz ? "rfc3339(" + value.sql + ")" : value.sql;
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
        if (to == Type::bytea && may_be_base64(text)) notice(base64_warning);
        if (!is_spelling_of_postgres(text, to)) return syntax::quote_string(text);
        if (is_json(to)) return assigned_array(value);
        const std::optional<Problem> lack_before = lack_;
        const Value typed = literal(text, to, value.token);
        lack_ = lack_before;
        // What is no value of the type makes a dead letter.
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
