#include "base/ascii.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "base/semantics_rules.h"
#include "binder/rewrite.h"
#include "binder/tokens.h"
#include "sql/parse/cursor.h"
#include "sql/parse/parsers.h"
#include "sql/parse/row_change.h"
#include "sql/statement.h"
#include "syntax/advice.h"
#include "syntax/stale_clause.h"

#include <algorithm>

namespace weir::sql {
namespace {

// Statements that are understood and not offered, and what to do in their place.
constexpr std::pair<std::string_view, std::string_view> refused[] = {
    {"REPLACE", "REPLACE: use INSERT OR REPLACE, which replaces a table's row of the same key"},
    {"TRUNCATE", "TRUNCATE: DELETE and RETAIN remove events; DROP removes a stream"},
    {"TEST", "TEST MATERIALIZED VIEW is not built yet"},
    {"SET", "SET: there are no session settings; options are part of each statement"},
};

bool begins_query(const Cursor& cursor) {
    std::size_t open = 0;
    while (cursor.peek(open).is("("))
        ++open;
    return cursor.peek(open).is_one_of({"SELECT", "WITH", "VALUES"});
}

// The query is checked when the view is created. It will stand in parentheses, which it must not close.
Result<CreatePlainView> parse_plain_view(Cursor& cursor, bool or_replace) {
    CreatePlainView view;
    view.or_replace = or_replace;
    std::tie(view.name, view.if_not_exists) = TRY(parse_new_name(cursor, "VIEW", or_replace));
    if (cursor.peek().is("(")) {
        for (const NameAt& column : TRY(cursor.names("VIEW", "a column of the view", "the columns of the view")))
            view.columns += (view.columns.empty() ? "(" : ", ") + quoted_name(column.name);
        view.columns += ")";
    }
    if (or_replace && cursor.accept({"REBUILD"}))
        view.copies = CreatePlainView::Copies::rebuild;
    else if (or_replace && cursor.accept({"KEEP", "RESULTS"}))
        view.copies = CreatePlainView::Copies::keep;
    TRY(cursor.expect({"AS"}));
    if (view.columns.empty() && cursor.accept({"FIELDS"})) {
        TRY(cursor.expect({"OF"}));
        view.fields_of = TRY(cursor.name("a stream after FIELDS OF"));
        return view;
    }
    if (!begins_query(cursor)) return cursor.unexpected({"SELECT", "WITH", "VALUES"});
    const Token& first = cursor.peek();
    int depth = 0;
    for (; !cursor.at_end(); cursor.next()) {
        const Token& token = cursor.peek();
        depth += token.is("(") ? 1 : token.is(")") ? -1 : 0;
        // Before a string, ? is the operator of JSON.
        if (token.kind == TokenKind::parameter && cursor.peek(1).kind != TokenKind::string)
            return cursor.error_near("the query of a view has no parameters");
        if (depth < 0) return cursor.error(token, "')' without '('");
    }
    if (depth > 0) return cursor.error("'(' without ')'");
    view.query = cursor.written_since(first);
    view.query_position = static_cast<std::int64_t>(first.position);
    return view;
}

// ksqlDB's CREATE TABLE ... AS SELECT ... EMIT CHANGES has no PRIMARY KEY, and means a materialized view. Without EMIT,
// the statement could also be PostgreSQL's, which copies the rows once.
bool is_ksql_table(const Cursor& cursor) {
    if (!cursor.sees({"TABLE"})) return false;
    bool emits = false;
    for (std::size_t at = 1; cursor.peek(at).kind != TokenKind::end; ++at) {
        if (cursor.peek(at).is_word("PRIMARY") && cursor.peek(at + 1).is_word("KEY")) return false;
        emits = emits || (cursor.peek(at).is_word("EMIT") && cursor.peek(at + 1).is_one_of({"CHANGES", "FINAL"}));
    }
    return emits;
}

Result<Statement> parse_create(Cursor& cursor) {
    const bool or_replace = cursor.accept({"OR", "REPLACE"});
    if (!or_replace && cursor.accept({"OR"})) return cursor.unexpected({"REPLACE"});
    if (syntax::ends_with_allow_stale(cursor.tokens()))
        return cursor.unsupported(std::string(syntax::misplaced_allow_stale));
    const Token& where = cursor.peek();
    const bool is_view = is_ksql_table(cursor);
    if (!is_view && (cursor.accept({"STREAM"}) || cursor.accept({"TABLE"}))) {
        CreateStream stream = TRY(parse_create_stream(cursor, where.is_word("TABLE"), or_replace));
        TRY(rewrite_checks(stream, 0, false));
        TRY(check_length(canonical(stream), "with its defaults and times written out"));
        return Statement(std::move(stream));
    }
    if (is_view || cursor.accept({"MATERIALIZED"})) {
        TRY(cursor.expect({is_view ? "TABLE" : "VIEW"}));
        CreateView view = TRY(parse_create_view(cursor, or_replace));
        TRY(check_length(canonical(view), "with the terms of GROUP BY written out"));
        return Statement(std::move(view));
    }
    if (cursor.accept({"VIEW"})) return Statement(TRY(parse_plain_view(cursor, or_replace)));
    if (cursor.sees_any({"SINK", "SOURCE"}))
        return cursor.unsupported(
            "a sink or source cannot be replaced, because a new one begins with the oldest data again. ALTER SINK name "
            "SET "
            "EVERY 5m keeps the position, and so does ALTER SOURCE. For other changes, drop it first");
    if (const auto missing = missing_syntax(cursor.tokens(), cursor.at(), syntax::Dialect::weir))
        return cursor.unsupported(missing->message);
    if (cursor.sees_any({"TRIGGER", "TOPIC", "USER", "SCHEMA", "TEMP", "VIRTUAL"}))
        return cursor.unsupported(
            "CREATE " + upper_ascii(where.text) +
            " is not supported: only streams, tables, views, indexes, sinks, sources, alerts, saved queries and "
            "dashboards can be created");
    return cursor.unexpected({"STREAM", "TABLE", "MATERIALIZED", "SINK", "SOURCE", "ALERT"});
}

Result<Statement> parse_drop(Cursor& cursor) {
    DropObject drop;
    if (cursor.accept({"MATERIALIZED"}) && !cursor.sees({"VIEW"})) return cursor.unexpected({"VIEW"});
    if (!cursor.sees_any({"STREAM", "TABLE", "VIEW"}))
        return cursor.unexpected({"STREAM", "TABLE", "MATERIALIZED", "VIEW", "SINK", "SOURCE", "ALERT"});
    drop.is_table = cursor.sees({"TABLE"});
    drop.is_view = cursor.next().is_word("VIEW");
    drop.if_exists = TRY(cursor.if_exists());
    drop.name = TRY(cursor.name("a name"));
    drop.cascade = cursor.accept({"CASCADE"});
    if (!drop.cascade) cursor.accept({"RESTRICT"});  // what DROP does anyway
    return Statement(std::move(drop));
}

Result<Statement> parse_omissions(Cursor& cursor) {
    if (!cursor.accept({"STREAM"}) && !cursor.accept({"TABLE"})) TRY(cursor.expect({"MATERIALIZED", "VIEW"}));
    ChangeOmissions alter{TRY(cursor.name("a flow")), record::OmissionChange::accept};
    if (cursor.accept({"ACCEPT", "OMISSIONS"})) return Statement(std::move(alter));
    alter.change = cursor.sees({"DISCARD"}) ? record::OmissionChange::discard : record::OmissionChange::resend;
    cursor.next();
    TRY(cursor.expect({"UNMATCHED", "EVENTS"}));
    return Statement(std::move(alter));
}

Result<Statement> parse_alter(Cursor& cursor) {
    const std::size_t verb = cursor.sees({"MATERIALIZED"}) ? 3 : 2;
    if (cursor.peek(verb).is_one_of({"RESEND", "DISCARD"}) ||
        (cursor.peek(verb).is_word("ACCEPT") && cursor.peek(verb + 1).is_word("OMISSIONS")))
        return parse_omissions(cursor);
    if (cursor.sees_any({"STREAM", "TABLE"}) && cursor.peek(2).is_word("ACCEPT") && cursor.peek(3).is_word("PARTIAL")) {
        cursor.next();
        AlterView alter;
        alter.name = TRY(cursor.name("a flow"));
        alter.accepts_deleted = alter.allows_partial = true;
        TRY(cursor.expect({"ACCEPT", "PARTIAL", "JOINS"}));
        return Statement(std::move(alter));
    }
    if (cursor.sees_any({"STREAM", "TABLE"})) return Statement(TRY(parse_alter_stream(cursor)));
    if (cursor.sees_any({"MATERIALIZED", "VIEW"})) return parse_alter_view(cursor);
    return cursor.unexpected({"STREAM", "TABLE", "MATERIALIZED"});
}

struct Shown {
    Show::What what;
    std::string_view word, sql;
};
constexpr Shown shown_lists[] = {
    {Show::What::streams, "STREAMS", "SELECT * FROM sys.streams ORDER BY name"},
    {Show::What::views, "VIEWS", "SELECT * FROM sys.views ORDER BY name"},
    // Clients rely on these five columns, so a join's streams go into the first.
    {Show::What::watermarks, "WATERMARKS",
     "SELECT iif(view IN (SELECT name FROM sys.views WHERE kind = 'view'), view, view || ' (' || stream || ')') AS "
     "view, partition, watermark, max_event_time, idle FROM sys.watermarks ORDER BY 1, 2"},
    {Show::What::queries, "QUERIES", "SELECT * FROM sys.query_log ORDER BY state <> 'running', id DESC"},
    {Show::What::sinks, "SINKS", "SELECT * FROM sys.sinks ORDER BY name"},
    {Show::What::sources, "SOURCES", "SELECT * FROM sys.sources ORDER BY name"},
    {Show::What::alerts, "ALERTS",
     "SELECT name, object, state, since, message, connection, silenced_until, undelivered, delivery_error FROM "
     "sys.alerts ORDER BY state = 'ok', name LIKE 'sys.%', name, object"},
    // To a query, streams and views are tables too.
    {Show::What::tables, "TABLES",
     "SELECT name, kind FROM sys.views UNION ALL SELECT name, 'stream' FROM sys.streams WHERE name NOT IN (SELECT name "
     "FROM sys.views) ORDER BY name"},
    {Show::What::connections, "CONNECTIONS", "SELECT * FROM sys.connections ORDER BY name"},
    // The worst come first, and each cause before its readers.
    {Show::What::health, "HEALTH",
     "SELECT * FROM sys.health WHERE health <> 'current' ORDER BY health <> 'stopped', health <> 'incomplete', cause, "
     "name <> cause, name"},
    {Show::What::disk, "DISK", "SELECT * FROM sys.disk"},
    {Show::What::conditions, "CONDITIONS",
     "SELECT * FROM sys.conditions ORDER BY kind IS NOT 'source', kind IS NOT 'sink', name LIKE 'sys.%', name, object"},
};

Result<Statement> parse_show(Cursor& cursor) {
    if (cursor.sees({"MATERIALIZED", "VIEWS"})) cursor.next();
    for (const Shown& list : shown_lists)
        if (cursor.accept({list.word})) return Statement(Show{list.what});
    if (cursor.sees_any({"COLUMNS", "CREATE"}))
        return cursor.unsupported("DESCRIBE name lists columns; `weir stream info` and EXPLAIN VIEW show definitions");
    return cursor.unexpected({"STREAMS", "VIEWS", "WATERMARKS", "QUERIES", "SINKS", "SOURCES", "ALERTS", "TABLES",
                              "CONNECTIONS", "HEALTH", "CONDITIONS", "DISK"});
}

Result<Statement> parse_cancel(Cursor& cursor) {
    TRY(cursor.expect({"QUERY"}));
    const std::optional<std::int64_t> id = number_from<std::int64_t>(cursor.peek().text);
    if (!id) return cursor.error_near("expected the id of a query, as SHOW QUERIES lists it");
    cursor.next();
    return Statement(CancelQuery{*id});
}

Result<Statement> parse_explain_events(Cursor& cursor) {
    TRY(cursor.expect({"FROM"}));
    ExplainEvents explain{TRY(cursor.name("a stream after FROM"))};
    TRY(cursor.check_name_end());
    if (cursor.accept({"WHERE"})) {
        const Token& first = cursor.peek();
        explain.condition_position = cursor.position();
        TRY(cursor.tree("a condition after WHERE"));
        explain.condition = cursor.written_since(first);
    }
    if (cursor.accept({"LIMIT"})) explain.limit = TRY(cursor.integer("LIMIT", 1, ExplainEvents::limit_max));
    return Statement(std::move(explain));
}

// Up to the ';' or the end; SQLite parses the rest.
Result<Statement> parse_query(Cursor& cursor) {
    const Token& first = cursor.peek();
    if (cursor.accept({"EXPLAIN", "EVENTS"})) return parse_explain_events(cursor);
    if (cursor.accept({"EXPLAIN", "VIEW"})) {
        TRY(cursor.name("a view after EXPLAIN VIEW"));
        return Statement(Select{cursor.written_since(first)});
    }
    if (cursor.accept({"EXPLAIN"})) {
        (void)cursor.accept({"QUERY", "PLAN"});
        if (!begins_query(cursor)) return cursor.unexpected({"SELECT", "WITH", "VALUES", "VIEW"});
    }
    if (cursor.sees({"DESCRIBE"}) && !cursor.peek(1).is_name())
        return cursor.error(cursor.peek(1), "expected a stream, view or table after DESCRIBE");
    while (!cursor.at_end())
        cursor.next();
    return Statement(Select{cursor.written_since(first)});
}

Result<Statement> parse_first(Cursor& cursor) {
    if (cursor.peek().kind == TokenKind::end) return cursor.error("the statement is empty");
    if (begins_alert(cursor)) return Statement(TRY(parse_alert(cursor)));
    if (begins_saved(cursor)) return Statement(TRY(parse_saved(cursor)));
    if (begins_connector(cursor)) return Statement(TRY(parse_connector(cursor)));
    if (cursor.accept({"CREATE"})) return parse_create(cursor);
    if (cursor.accept({"ALTER"})) return parse_alter(cursor);
    if (cursor.accept({"DROP"})) return parse_drop(cursor);
    if (cursor.accept({"SHOW"})) return parse_show(cursor);
    if (cursor.accept({"CANCEL"})) return parse_cancel(cursor);
    if (cursor.accept({"REFRESH"})) {
        TRY(cursor.expect({"MATERIALIZED", "VIEW"}));
        if (cursor.peek(1).is_name()) cursor.accept({"CONCURRENTLY"});  // readers never wait
        RefreshView refresh{TRY(cursor.name("a view after REFRESH MATERIALIZED VIEW"))};
        cursor.accept({"WITH", "DATA"});
        return Statement(std::move(refresh));
    }
    if (cursor.accept({"FLUSH"})) return Statement(FlushView{TRY(cursor.name("a view after FLUSH"))});
    if (begins_query(cursor) || cursor.sees_any({"EXPLAIN", "DESCRIBE"})) return parse_query(cursor);
    const std::string word = upper_ascii(cursor.peek().text);
    if (cursor.sees_any({"BEGIN", "COMMIT", "ROLLBACK", "SAVEPOINT"}))
        return cursor.unsupported(word + ": there are no transactions; each query reads its own snapshot");
    if (cursor.sees_any({"PRAGMA", "ATTACH", "DETACH", "VACUUM", "ANALYZE", "REINDEX"}))
        return cursor.unsupported(word + " is not supported");
    for (const auto& [verb, why] : refused)
        if (word == verb) return cursor.unsupported(std::string(why));
    return cursor.unexpected(
        {"SELECT", "CREATE", "ALTER", "DROP", "FLUSH", "SHOW", "WITH", "VALUES", "EXPLAIN", "DESCRIBE"});
}

constexpr std::size_t nesting_max = 200;  // SQLite's parser gives up at half of that

// Before an expression is read: for each call and parenthesis in it, what stands within is looked at again.
Status check_nesting(const Cursor& cursor) {
    std::size_t depth = 0;
    for (const Token& token : cursor.tokens()) {
        if (token.is("(") && ++depth > nesting_max)
            return cursor.error(token, concat("more than ", nesting_max, " levels of nested parentheses"));
        if (token.is(")") && depth > 0) --depth;
    }
    return {};
}

// Functions and LIKE are what SEMANTICS 3 can change without a trace in the rewritten text.
bool calls_function(std::string_view text) {
    for (Token token = next_token(text, 0); token.kind != TokenKind::end;) {
        const Token next = next_token(text, token.end());
        if (token.is_one_of({"like", "glob", "regexp"}) ||
            (token.is_name() && next.is("(") && !token.is_one_of({"in", "and", "or", "not"})))
            return true;
        token = next;
    }
    return false;
}

// `is_saved`: the text is stored as it was sent, so nodes of version 0.4 must be able to split it into tokens.
Result<Statement> parse_text(std::string_view text, bool is_saved) {
    if (begins_index(text)) return parse_index(text);
    std::vector<Token> tokens = TRY(tokenize(text));
    if (const auto path = std::ranges::find_if(tokens, is_path_operator); is_saved && path != tokens.end())
        return error_at(path->position, concat(path->text, " cannot be saved: write a path as in doc ->> '$.a.b'"));
    const std::optional<std::string> plain = TRY(respell_foreign_tokens(text, tokens));
    if (plain) tokens = TRY(tokenize(*plain));
    if (is_row_change(tokens)) return row_change_of(tokens);
    Cursor cursor(std::move(tokens));
    if (cursor.sees_any({"CREATE", "ALTER"})) {
        if (text.size() > limits::sql_bytes_max)
            return make_error(Errc::too_large, "a CREATE or an ALTER may have ", limits::sql_bytes_max,
                              " bytes, this one has ", text.size());
        TRY(check_nesting(cursor));
    }
    Statement statement = TRY(parse_first(cursor));
    while (cursor.accept_op(";")) {
    }
    if (cursor.peek().kind != TokenKind::end) return cursor.error_near("expected the end of the statement");
    return statement;
}

}  // namespace

Status check_length(std::string_view canonical_text, std::string_view because) {
    if (canonical_text.size() <= limits::sql_bytes_max) return {};
    return make_error(Errc::too_large, because, ", the statement has more than ", limits::sql_bytes_max, " bytes");
}

Result<Statement> parse(std::string_view text) {
    return parse_text(text, false);
}

std::optional<std::string> respelled_statement(std::string_view text) {
    const Result<std::vector<Token>> tokens = tokenize(text);
    if (!tokens) return std::nullopt;
    Result<std::optional<std::string>> plain = respell_foreign_tokens(text, tokens.value());
    return plain ? std::move(plain).value() : std::nullopt;
}

std::vector<std::string> split_statements(std::string_view script) {
    std::vector<std::string> statements;
    for (Token token = next_token(script, 0); token.kind != TokenKind::end; token = next_token(script, token.end())) {
        const std::size_t from = token.position;  // comments in front are not part of the statement
        while (token.kind != TokenKind::end && !token.is(";"))
            token = next_token(script, token.end());
        if (token.position > from) statements.emplace_back(script.substr(from, token.position - from));
    }
    return statements;
}

std::string without_literals(std::string_view text) {
    std::string shown;
    std::size_t at = 0;
    for (Token token = next_token(text, 0); token.kind != TokenKind::end; token = next_token(text, at)) {
        if (token.position > at && !shown.empty()) shown += ' ';
        const bool is_kept = token.is_name() || token.kind == TokenKind::op || token.kind == TokenKind::parameter;
        shown += is_kept ? token.text : "?";
        at = token.end();
    }
    return shown;
}

bool is_read(const Statement& statement) {
    static_assert(std::variant_size_v<Statement> == 22, "decide whether the new statement only reads");
    return std::holds_alternative<Select>(statement) || std::holds_alternative<Show>(statement) ||
           std::holds_alternative<ExplainEvents>(statement);
}

Status check_reads(std::string_view script) {
    for (const std::string& text : split_statements(script)) {
        const Result<Statement> statement = parse_text(text, true);
        if (!statement) return Error{Errc::invalid_argument, statement.error().detail};
        if (std::holds_alternative<ExplainEvents>(statement.value()))
            return Error{Errc::invalid_argument, "EXPLAIN EVENTS cannot be saved; run it directly, or use `weir why`"};
        if (!is_read(statement.value()))
            return make_error(Errc::invalid_argument, next_token(text, 0).text, " is not a read-only statement");
    }
    return {};
}

std::string show_sql(const Show& statement) {
    return std::string(std::ranges::find(shown_lists, statement.what, &Shown::what)->sql);
}

std::string depends_text(const std::string& stream, std::vector<std::string> views, bool is_table, bool are_all_views) {
    constexpr std::size_t named_max = 5;
    std::ranges::sort(views);
    std::string text = !are_all_views ? "" : views.size() > 1 ? "views " : "view ";
    for (std::size_t i = 0; i < std::min(views.size(), named_max); ++i)
        text += (i == 0 ? "" : ", ") + views[i];
    if (views.size() > named_max) text += concat(" and ", views.size() - named_max, " more");
    return concat(text, views.size() > 1 ? " depend on " : " depends on ", stream, ": drop ",
                  views.size() > 1 ? "them" : "it", " first, or write DROP ", is_table ? "TABLE " : "STREAM ",
                  quoted_if_needed(stream), " CASCADE, which drops ", views.size() > 1 ? "them" : "it", " too");
}

Status check_name(std::string_view name) {
    const auto refuse = [&](const std::string& why) {
        return make_error(Errc::invalid_argument, "'", name.substr(0, 60), "' cannot be a name: ", why);
    };
    if (name.empty()) return refuse("it is empty");
    if (name.size() > limits::name_bytes_max)
        return refuse(concat("it has more than ", limits::name_bytes_max, " bytes"));
    if (name[0] == '.' || name[0] == '-') return refuse("it must begin with a letter, a digit or _");
    if (!is_word_with(name, "_.-")) return refuse("it can only contain letters, digits, '_', '.' and '-'");
    if (same_word(name, "sys") || same_word(name.substr(0, 4), "sys."))
        return refuse("sys is reserved for system tables");
    if (same_word(name.substr(0, 7), "sqlite_")) return refuse("names that begin with sqlite_ are reserved");
    return {};
}

Status rewrite_checks(CreateStream& stream, std::size_t first, bool is_settled) {
    TableShape shape;
    stream.check_places.resize(stream.schema.columns.size());
    stream.written_check_places.resize(stream.schema.columns.size());
    for (std::size_t c = first; c < stream.schema.columns.size(); ++c) {
        record::Column& column = stream.schema.columns[c];
        if (column.check_sql.empty()) continue;
        if (shape.columns.empty()) shape = stream_shape(stream.name, stream.schema);
        Places& places = stream.written_check_places[c];
        if (places.empty()) places = stream.check_places[c];
        if (!is_settled && !column.check_as_written.empty()) continue;  // PRINTED
        if (column.check_as_written.empty()) column.check_as_written = column.check_sql;
        const auto bound_by = [&](int semantics) {
            return bind_expression(column.check_as_written, shape, semantics, Role::condition);
        };
        auto bound = bound_by(column.check_semantics);
        if (!bound && !is_settled &&
            column.check_semantics < since::checks_as_written) {  // it may get a later SEMANTICS
            bound = bound_by(semantics_newest);
            if (bound) continue;
        }
        // ALTER has made a column exact that this CHECK reads.
        if (!bound && is_settled && std::ranges::any_of(stream.schema.columns, &record::Column::is_held))
            bound = bound_by(column.check_semantics = std::max(column.check_semantics, since::exact_types));
        const Placed printed = TRY(with_origin(std::move(bound), places)).text;
        column.check_sql = printed.sql;
        stream.check_places[c] = through(printed.places, places);
        if (column.check_semantics < since::checks_as_written || calls_function(column.check_as_written)) continue;
        const auto older = bound_by(semantics_of_unstated_check);
        if (older && older.value().text.sql == column.check_sql) column.check_semantics = semantics_of_unstated_check;
    }
    return {};
}

Result<std::pair<std::string, bool>> parse_new_name(Cursor& cursor, std::string_view what, bool or_replace) {
    if (or_replace && cursor.sees({"IF"})) return cursor.error("OR REPLACE and IF NOT EXISTS cannot be combined");
    const bool if_not_exists = TRY(cursor.if_not_exists());
    if (is_digits(cursor.peek().text.substr(0, 1)))
        return cursor.error_near("a name that begins with a digit needs double quotes");
    const std::string name = TRY(cursor.name(concat("a name after ", what)));
    if (const Status checked = check_name(name); !checked)
        return cursor.error(cursor.previous(), checked.error().detail);
    TRY(cursor.check_name_end());
    return std::pair(name, if_not_exists);
}

template <class Kind>
Result<Kind> parse_as(std::string_view text) {
    Statement parsed = TRY(parse(text));
    Kind* wanted = std::get_if<Kind>(&parsed);
    if (wanted == nullptr) return Error{Errc::corrupt, "the stored text is another kind of statement"};
    return std::move(*wanted);
}
template Result<CreateStream> parse_as(std::string_view);
template Result<AlterStream> parse_as(std::string_view);
template Result<CreateView> parse_as(std::string_view);

}  // namespace weir::sql
