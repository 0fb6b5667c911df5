#include "base/limits.h"
#include "sql/detail/cursor.h"
#include "sql/detail/parse_alert.h"
#include "sql/detail/parse_connector.h"
#include "sql/detail/parse_stream.h"
#include "sql/rewrite.h"
#include "sql/statement.h"
#include "sql/tokens.h"

#include <algorithm>
#include <array>
#include <charconv>

namespace weir::sql {
namespace {

bool ends_with_word(std::string_view name, std::string_view suffix) {
    return name.size() >= suffix.size() && same_word(name.substr(name.size() - suffix.size()), suffix);
}

// Statements that are understood and not offered, and what to do in their place.
struct Refused {
    std::string_view word;
    std::string_view why;
};
constexpr std::array<Refused, 15> refused = {{
    {"REPLACE", "REPLACE: use INSERT, which replaces a table's row of the same key"},
    {"UPDATE",
     "UPDATE: streams are append-only, and views are computed from them; to change a table's row, send it again"},
    {"TRUNCATE", "TRUNCATE: DELETE and RETAIN remove events; DROP removes a stream"},
    {"BEGIN", "BEGIN: there are no transactions; each query reads its own snapshot"},
    {"COMMIT", "COMMIT: there are no transactions; each query reads its own snapshot"},
    {"ROLLBACK", "ROLLBACK: there are no transactions; each query reads its own snapshot"},
    {"SAVEPOINT", "SAVEPOINT: there are no transactions; each query reads its own snapshot"},
    {"PRAGMA", "PRAGMA is not supported"},
    {"ATTACH", "ATTACH is not supported"},
    {"DETACH", "DETACH is not supported"},
    {"VACUUM", "VACUUM is not supported"},
    {"ANALYZE", "ANALYZE is not supported"},
    {"REINDEX", "REINDEX is not supported"},
    {"TEST", "TEST MATERIALIZED VIEW is not built yet"},
    {"SET", "SET: there are no session settings; options are part of each statement"},
}};

constexpr std::array<std::string_view, 8> created_elsewhere = {"INDEX",  "TRIGGER", "TOPIC",   "USER",
                                                               "SCHEMA", "TEMP",    "VIRTUAL", "UNIQUE"};

bool begins_query(const Cursor& cursor) {
    return cursor.sees({"SELECT"}) || cursor.sees({"WITH"}) || cursor.sees({"VALUES"});
}

// The query is checked when the view is created. It will stand in parentheses, which it must not close.
Result<CreatePlainView> parse_plain_view(Cursor& cursor, std::string_view text) {
    CreatePlainView view;
    TRY(parse_new_name(cursor, "VIEW", view.name, view.if_not_exists));
    if (cursor.accept_op("(")) {
        do {
            view.columns += (view.columns.empty() ? "(" : ", ") + quoted_name(TRY(cursor.name("a column of the view")));
        } while (cursor.accept_op(","));
        TRY(cursor.expect_op(")", "the columns of the view"));
        view.columns += ")";
    }
    TRY(cursor.expect({"AS"}));
    if (!begins_query(cursor)) return cursor.unexpected({"SELECT", "WITH", "VALUES"});
    const Token& first = cursor.peek();
    int depth = 0;
    for (; cursor.peek().kind != TokenKind::end && !cursor.peek().is(";"); cursor.advance()) {
        const Token& token = cursor.peek();
        depth += token.is("(") ? 1 : token.is(")") ? -1 : 0;
        // Before a string, ? is the operator of JSON.
        if (token.kind == TokenKind::parameter && cursor.peek(1).kind != TokenKind::string)
            return cursor.error(token, place_of(token) + ": the query of a view has no parameters");
        if (depth < 0) return cursor.error(token, "')' without '('");
    }
    if (depth > 0) return cursor.error(cursor.peek(), "'(' without ')'");
    view.query = text.substr(first.position, cursor.token(cursor.at() - 1).end() - first.position);
    view.query_position = static_cast<std::int64_t>(first.position);
    return view;
}

Result<Statement> parse_create(Cursor& cursor, std::string_view text) {
    const bool or_replace = cursor.accept({"OR", "REPLACE"});
    if (!or_replace && cursor.accept({"OR"})) return cursor.unexpected({"REPLACE"});
    const Token& where = cursor.peek();
    // Before the rest is read: the second of the two that is wrong.
    const auto check_both = [&]() -> Status {
        const Token& second = cursor.peek();
        if (!or_replace || !second.is_word("IF")) return {};
        return cursor.error(second, "OR REPLACE and IF NOT EXISTS cannot be combined");
    };
    if (cursor.accept({"STREAM"}) || cursor.accept({"TABLE"})) {
        TRY(check_both());
        CreateStream stream = TRY(parse_create_stream(cursor, where.is_word("TABLE")));
        stream.or_replace = or_replace;
        TRY(rewrite_checks(stream, 0, false));
        TRY(check_length(canonical(stream), "with its defaults and times written out"));
        return Statement(std::move(stream));
    }
    if (cursor.accept({"MATERIALIZED"})) {
        TRY(cursor.expect({"VIEW"}));
        TRY(check_both());
        CreateView view = TRY(parse_create_view(cursor));
        view.or_replace = or_replace;
        TRY(check_length(canonical(view), "with the terms of GROUP BY written out"));
        return Statement(std::move(view));
    }
    if (cursor.accept({"VIEW"})) {
        TRY(check_both());
        CreatePlainView view = TRY(parse_plain_view(cursor, text));
        view.or_replace = or_replace;
        return Statement(std::move(view));
    }
    if (where.is_word("SINK") || where.is_word("SOURCE"))
        return cursor.unsupported(where, "a sink or source cannot be replaced: drop it first");
    for (const std::string_view word : created_elsewhere) {
        if (!where.is_word(word)) continue;
        return cursor.unsupported(where, "CREATE " + std::string(word) +
                                             " is not supported: only streams, tables, views, sinks, sources and "
                                             "alerts can be created");
    }
    return cursor.unexpected({"STREAM", "TABLE", "MATERIALIZED", "SINK", "SOURCE", "ALERT"});
}

Result<Statement> parse_drop(Cursor& cursor) {
    DropObject drop;
    if (cursor.accept({"STREAM"})) {
        drop.is_view = false;
    } else if (cursor.accept({"TABLE"})) {
        drop.is_table = true;
    } else if (cursor.accept({"VIEW"}) || cursor.accept({"MATERIALIZED", "VIEW"})) {
        drop.is_view = true;
    } else if (cursor.accept({"MATERIALIZED"})) {
        return cursor.unexpected({"VIEW"});
    } else {
        return cursor.unexpected({"STREAM", "TABLE", "MATERIALIZED", "VIEW", "SINK", "SOURCE", "ALERT"});
    }
    drop.if_exists = cursor.accept({"IF", "EXISTS"});
    if (!drop.if_exists && cursor.accept({"IF"})) return cursor.unexpected({"EXISTS"});
    drop.name = TRY(cursor.name("a name"));
    drop.cascade = cursor.accept({"CASCADE"});
    if (!drop.cascade) cursor.accept({"RESTRICT"});  // what DROP does anyway
    return Statement(std::move(drop));
}

Result<Statement> parse_alter(Cursor& cursor) {
    const Token& what = cursor.peek();
    if (cursor.accept({"STREAM"})) return Statement(TRY(parse_alter_stream(cursor)));
    if (what.is_word("TABLE"))
        return cursor.unsupported(what, "ALTER TABLE is not supported: create another table, and send the rows again");
    if (what.is_word("MATERIALIZED") || what.is_word("VIEW"))
        return cursor.unsupported(
            what, "ALTER of a view: use CREATE OR REPLACE MATERIALIZED VIEW, which recomputes its rows");
    return cursor.unexpected({"STREAM"});
}

Result<Statement> parse_show(Cursor& cursor) {
    if (cursor.accept({"STREAMS"})) return Statement(Show{Show::What::streams});
    if (cursor.accept({"VIEWS"}) || cursor.accept({"MATERIALIZED", "VIEWS"})) return Statement(Show{Show::What::views});
    if (cursor.accept({"WATERMARKS"})) return Statement(Show{Show::What::watermarks});
    if (cursor.accept({"QUERIES"})) return Statement(Show{Show::What::queries});
    if (cursor.accept({"SINKS"})) return Statement(Show{Show::What::sinks});
    if (cursor.accept({"SOURCES"})) return Statement(Show{Show::What::sources});
    if (cursor.accept({"ALERTS"})) return Statement(Show{Show::What::alerts});
    if (cursor.accept({"TABLES"})) return Statement(Show{Show::What::tables});
    if (cursor.accept({"CONNECTIONS"})) return Statement(Show{Show::What::connections});
    if (cursor.sees({"COLUMNS"}) || cursor.sees({"CREATE"}))
        return cursor.unsupported(cursor.peek(),
                                  "DESCRIBE name lists columns; `weir stream info` and EXPLAIN VIEW show definitions");
    return cursor.unexpected(
        {"STREAMS", "VIEWS", "WATERMARKS", "QUERIES", "SINKS", "SOURCES", "ALERTS", "TABLES", "CONNECTIONS"});
}

Result<Statement> parse_cancel(Cursor& cursor) {
    TRY(cursor.expect({"QUERY"}));
    const Token& id = cursor.peek();
    CancelQuery cancel;
    const char* const end = id.text.data() + id.text.size();
    const auto read = std::from_chars(id.text.data(), end, cancel.id);
    if (id.kind != TokenKind::number || read.ec != std::errc() || read.ptr != end)
        return cursor.error(id, place_of(id) + ": expected the id of a query, as SHOW QUERIES lists it");
    cursor.advance();
    return Statement(cancel);
}

// The condition is checked by the queries that it becomes part of. It will stand in parentheses there.
Result<Statement> parse_delete(Cursor& cursor, std::string_view text) {
    DeleteRows deletion;
    deletion.is_explained = cursor.accept({"EXPLAIN"});
    TRY(cursor.expect({"DELETE", "FROM"}));
    if (cursor.peek(1).is(".") && cursor.accept({"public"})) cursor.advance();
    deletion.name = TRY(cursor.name("a stream, table or view after DELETE FROM"));
    if (!cursor.accept({"WHERE"}))
        return cursor.error(cursor.peek(), place_of(cursor.peek()) + ": DELETE needs WHERE and a condition");
    const auto is_end = [](const Token& token) { return token.kind == TokenKind::end || token.is(";"); };
    const Token& first = cursor.peek();
    int depth = 0;
    for (; !is_end(cursor.peek()) && !(cursor.sees({"CASCADE"}) && is_end(cursor.peek(1))); cursor.advance()) {
        depth += cursor.peek().is("(") ? 1 : cursor.peek().is(")") ? -1 : 0;
        if (depth < 0) return cursor.error(cursor.peek(), "')' without '('");
    }
    if (depth > 0) return cursor.error(cursor.peek(), "'(' without ')'");
    if (&first == &cursor.peek()) return cursor.error(first, place_of(first) + ": expected a condition after WHERE");
    deletion.condition = text.substr(first.position, cursor.token(cursor.at() - 1).end() - first.position);
    deletion.condition_position = static_cast<std::int64_t>(first.position);
    deletion.cascade = cursor.accept({"CASCADE"});
    return Statement(std::move(deletion));
}

// Up to the ';' or the end; SQLite parses the rest.
Result<Statement> parse_query(Cursor& cursor, std::string_view text) {
    const std::size_t from = cursor.peek().position;
    if (cursor.accept({"EXPLAIN"})) {
        if (cursor.accept({"VIEW"})) {
            TRY(cursor.name("a view after EXPLAIN VIEW"));
            return Statement(Select{std::string(text.substr(from, cursor.token(cursor.at() - 1).end() - from))});
        } else {
            (void)cursor.accept({"QUERY", "PLAN"});
            if (!begins_query(cursor)) return cursor.unexpected({"SELECT", "WITH", "VALUES", "VIEW"});
        }
    }
    if (cursor.sees({"DESCRIBE"}) && !cursor.peek(1).is_name())
        return cursor.error(cursor.peek(1), "expected a stream, view or table after DESCRIBE");
    std::size_t to = from;
    while (cursor.peek().kind != TokenKind::end && !cursor.peek().is(";")) {
        to = cursor.peek().end();
        cursor.advance();
    }
    return Statement(Select{std::string(text.substr(from, to - from))});
}

Result<Statement> parse_first(Cursor& cursor, std::string_view text) {
    const Token& first = cursor.peek();
    if (first.kind == TokenKind::end) return cursor.error(first, "the statement is empty");
    if (begins_alert(cursor)) return Statement(TRY(parse_alert(cursor, text)));
    if (begins_connector(cursor)) return Statement(TRY(parse_connector(cursor)));
    if (cursor.accept({"CREATE"})) return parse_create(cursor, text);
    if (cursor.accept({"ALTER"})) return parse_alter(cursor);
    if (cursor.accept({"DROP"})) return parse_drop(cursor);
    if (cursor.accept({"INSERT"})) return Statement(TRY(parse_insert(cursor, text)));
    if (cursor.accept({"SHOW"})) return parse_show(cursor);
    if (cursor.accept({"CANCEL"})) return parse_cancel(cursor);
    if (cursor.accept({"FLUSH"})) return Statement(FlushView{TRY(cursor.name("a view after FLUSH"))});
    if (cursor.sees({"DELETE"}) || cursor.sees({"EXPLAIN", "DELETE"})) return parse_delete(cursor, text);
    if (begins_query(cursor) || cursor.sees({"EXPLAIN"}) || cursor.sees({"DESCRIBE"})) return parse_query(cursor, text);
    for (const Refused& statement : refused) {
        if (first.is_word(statement.word)) return cursor.unsupported(first, statement.why);
    }
    return cursor.unexpected(
        {"SELECT", "CREATE", "ALTER", "DROP", "FLUSH", "SHOW", "WITH", "VALUES", "EXPLAIN", "DESCRIBE"});
}

constexpr std::size_t nesting_max = 200;  // SQLite's parser gives up at half of that

// Before an expression is read: for each call and parenthesis in it, what stands within is looked at again.
Status check_nesting(const Cursor& cursor) {
    std::size_t depth = 0;
    for (std::size_t i = 0; cursor.token(i).kind != TokenKind::end; ++i) {
        const Token& token = cursor.token(i);
        if (token.is("(") && ++depth > nesting_max)
            return cursor.error(token, "more than " + std::to_string(nesting_max) + " levels of nested parentheses");
        if (token.is(")") && depth > 0) --depth;
    }
    return {};
}

// A statement that is not listed does not compile.
struct IsRead {
    bool operator()(const Select&) const { return true; }
    bool operator()(const Show&) const { return true; }
    bool operator()(const CreateStream&) const { return false; }
    bool operator()(const CreateView&) const { return false; }
    bool operator()(const CreatePlainView&) const { return false; }
    bool operator()(const AlterStream&) const { return false; }
    bool operator()(const Insert&) const { return false; }
    bool operator()(const DropObject&) const { return false; }
    bool operator()(const FlushView&) const { return false; }
    bool operator()(const DeleteRows&) const { return false; }
    bool operator()(const CancelQuery&) const { return false; }
    bool operator()(const ChangeConnector&) const { return false; }
    bool operator()(const ChangeAlert&) const { return false; }
};

}  // namespace

Status check_length(std::string_view canonical_text, std::string_view because) {
    if (canonical_text.size() <= limits::sql_bytes_max) return {};
    return Error{Errc::too_large, std::string(because) + ", the statement has more than " +
                                      std::to_string(limits::sql_bytes_max) + " bytes"};
}

Result<Statement> parse(std::string_view text) {
    Cursor cursor(TRY(tokenize(text)));
    if (cursor.sees({"CREATE"}) || cursor.sees({"ALTER"})) TRY(check_nesting(cursor));
    Statement statement = TRY(parse_first(cursor, text));
    while (cursor.accept_op(";")) {
    }
    if (cursor.peek().kind != TokenKind::end) {
        return cursor.error(cursor.peek(), place_of(cursor.peek()) + ": expected the end of the statement");
    }
    return statement;
}

std::vector<std::string> split_statements(std::string_view script) {
    std::vector<std::string> statements;
    std::size_t from = 0, at = 0;
    bool blank = true;
    while (true) {
        const Token token = next_token(script, at);
        if (token.kind == TokenKind::end || token.is(";")) {
            if (!blank) statements.emplace_back(script.substr(from, token.position - from));
            if (token.kind == TokenKind::end) return statements;
            from = token.end();
            blank = true;
        } else {
            if (blank) from = token.position;  // comments in front are not part of the statement
            blank = false;
        }
        at = token.end();
    }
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
    return std::visit(IsRead(), statement);
}

Status check_reads(std::string_view script) {
    for (const std::string& text : split_statements(script)) {
        const Result<Statement> statement = parse(text);
        if (!statement) return Error{Errc::invalid_argument, statement.error().detail};
        if (!is_read(statement.value()))
            return Error{Errc::invalid_argument,
                         std::string(next_token(text, 0).text) + " is not a read-only statement"};
    }
    return {};
}

std::string show_sql(const Show& statement) {
    switch (statement.what) {
        case Show::What::streams:
            return "SELECT * FROM sys.streams ORDER BY name";
        case Show::What::views:
            return "SELECT * FROM sys.views ORDER BY name";
        case Show::What::watermarks:  // clients rely on these five columns, so a join's streams go into the first
            return "SELECT iif(view IN (SELECT name FROM sys.views WHERE kind = 'view'), view, view || ' (' || stream "
                   "|| "
                   "')') AS view, partition, watermark, max_event_time, idle FROM sys.watermarks ORDER BY 1, 2";
        case Show::What::tables:  // to a query, streams and views are tables too
            return "SELECT name, kind FROM sys.views UNION ALL SELECT name, 'stream' FROM sys.streams "
                   "WHERE name NOT IN (SELECT name FROM sys.views) ORDER BY name";
        case Show::What::connections:
            return "SELECT * FROM sys.connections ORDER BY name";
        case Show::What::sinks:
            return "SELECT * FROM sys.sinks ORDER BY name";
        case Show::What::sources:
            return "SELECT * FROM sys.sources ORDER BY name";
        case Show::What::alerts:
            return "SELECT name, object, state, since, message, connection, silenced_until, undelivered, "
                   "delivery_error FROM sys.alerts ORDER BY state = 'ok', name LIKE 'sys.%', name, object";
        case Show::What::queries:
            return "SELECT * FROM sys.query_log ORDER BY state <> 'running', id DESC";
    }
    return {};
}

std::string depends_text(const std::string& stream, std::vector<std::string> views, bool is_table, bool are_all_views) {
    constexpr std::size_t named_max = 5;
    std::ranges::sort(views);
    std::string text = !are_all_views ? "" : views.size() > 1 ? "views " : "view ";
    for (std::size_t i = 0; i < std::min(views.size(), named_max); ++i)
        text += (i == 0 ? "" : ", ") + views[i];
    if (views.size() > named_max) text += " and " + std::to_string(views.size() - named_max) + " more";
    return text + (views.size() > 1 ? " depend on " : " depends on ") + stream + ": drop " +
           (views.size() > 1 ? "them" : "it") + " first, or write DROP " + (is_table ? "TABLE " : "STREAM ") +
           quoted_if_needed(stream) + " CASCADE, which drops " + (views.size() > 1 ? "them" : "it") + " too";
}

Status check_name(std::string_view name) {
    const auto refuse = [&](const std::string& why) {
        return Error{Errc::invalid_argument, "'" + std::string(name.substr(0, 60)) + "' cannot be a name: " + why};
    };
    if (name.empty()) return refuse("it is empty");
    if (name.size() > limits::name_bytes_max)
        return refuse("it has more than " + std::to_string(limits::name_bytes_max) + " bytes");
    const auto is_letter = [](char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_'; };
    if (name[0] == '.' || name[0] == '-') return refuse("it must begin with a letter, a digit or _");
    for (const char c : name) {
        if (!is_letter(c) && !(c >= '0' && c <= '9') && c != '.' && c != '-') {
            return refuse("it can only contain letters, digits, '_', '.' and '-'");
        }
    }
    if (same_word(name, "sys") || same_word(name.substr(0, 4), "sys."))
        return refuse("sys is reserved for system tables");
    if (same_word(name.substr(0, 7), "sqlite_")) return refuse("names that begin with sqlite_ are reserved");
    return {};
}

std::string_view companion_suffix(std::string_view name) {
    for (const std::string_view suffix : {dead_letters_suffix, late_suffix})
        if (ends_with_word(name, suffix)) return suffix;
    return {};
}

namespace {

// Functions and LIKE are what SEMANTICS 3 can change without a trace in the rewritten text.
bool calls_function(std::string_view text) {
    constexpr auto patterns = std::to_array<std::string_view>({"like", "glob", "regexp"});
    constexpr auto operators = std::to_array<std::string_view>({"in", "and", "or", "not"});
    for (Token token = next_token(text, 0); token.kind != TokenKind::end;) {
        const Token next = next_token(text, token.end());
        if (token.is_one_of(patterns) || (token.is_name() && next.is("(") && !token.is_one_of(operators))) return true;
        token = next;
    }
    return false;
}

}  // namespace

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
        if (!bound && !is_settled && column.check_semantics < 3) {  // it may get a later SEMANTICS
            bound = bound_by(view_semantics);
            if (bound) continue;
        }
        if (!bound) {
            Error error = std::move(bound).error();
            error.position = origin_of(places, error.position);
            return error;
        }
        column.check_sql = bound.value().text.sql;
        stream.check_places[c] = through(bound.value().text.places, places);
        if (column.check_semantics < 3 || calls_function(column.check_as_written)) continue;
        const auto older = bound_by(2);
        if (older && older.value().text.sql == column.check_sql) column.check_semantics = 2;
    }
    return {};
}

Status parse_new_name(Cursor& cursor, std::string_view what, std::string& name, bool& if_not_exists) {
    if_not_exists = cursor.accept({"IF", "NOT", "EXISTS"});
    if (!if_not_exists && cursor.accept({"IF"})) return cursor.unexpected({"NOT EXISTS"});
    const Token& where = cursor.peek();
    if (!where.text.empty() && where.text[0] >= '0' && where.text[0] <= '9')
        return cursor.error(where, place_of(where) + ": a name that begins with a digit needs double quotes");
    name = TRY(cursor.name("a name after " + std::string(what)));
    auto checked = check_name(name);
    if (!checked) {
        Error problem = std::move(checked).error();
        problem.position = static_cast<std::int64_t>(where.position);
        return problem;
    }
    if (cursor.peek().is("-") || cursor.peek().is(".")) {
        return cursor.error(cursor.peek(),
                            place_of(cursor.peek()) + ": a name that contains '-' or '.' needs double quotes");
    }
    return {};
}

}  // namespace weir::sql
