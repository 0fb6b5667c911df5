// CREATE, DROP, SILENCE and TEST of alerts.
#include "record/json.h"
#include "sql/parse/parsers.h"

#include <cstddef>
#include <cstdint>

namespace weir::sql {
namespace {

constexpr std::size_t alert_query_bytes_max = 16 << 10, alert_object_bytes_max = 1024, alert_each_columns_max = 8;
constexpr std::int64_t alert_every_ms_min = 100;

// EVERY and FOR can also be names in a query, but then no duration follows. TO is reserved.
bool ends_alert_query(const Cursor& cursor, std::size_t ahead) {
    const Token& token = cursor.peek(ahead);
    const Token& next = cursor.peek(ahead + 1);
    if (token.kind == TokenKind::end || token.is(";") || token.is_word("TO")) return true;
    if (token.is_word("FORM") && next.kind == TokenKind::string) return token_value(next).starts_with('{');
    const bool is_amount =
        next.kind == TokenKind::duration || next.kind == TokenKind::string || next.kind == TokenKind::number;
    return is_amount && token.is_one_of({"EVERY", "FOR"});
}

// `each (a, b)` can also name a table and its columns. Then AS stands before it, or the query goes on after it.
bool begins_each(const Cursor& cursor) {
    if (!cursor.sees({"EACH"}) || !cursor.peek(1).is("(") || cursor.previous().is_word("AS")) return false;
    std::size_t ahead = 1;
    for (std::size_t depth = 1; depth > 0 && cursor.peek(++ahead).kind != TokenKind::end;) {
        if (cursor.peek(ahead).is("(")) ++depth;
        if (cursor.peek(ahead).is(")")) --depth;
    }
    return ends_alert_query(cursor, ahead + 1);
}

Status parse_each(Cursor& cursor, ChangeAlert& alert) {
    for (const NameAt& column :
         TRY(cursor.names("EACH", "a column of the query's result", "the columns of EACH, which takes only names"))) {
        if (alert.each.size() == alert_each_columns_max)
            return error_at(column.position, concat("EACH can have ", alert_each_columns_max, " columns"));
        alert.each.push_back(column.name);
    }
    return {};
}

// Behind FORM.
Result<std::string> parse_alert_form(Cursor& cursor) {
    std::string text = cursor.peek().kind == TokenKind::string ? token_value(cursor.peek()) : "";
    if (!text.starts_with('{') || text.size() > alert_query_bytes_max)
        return cursor.error_near("FORM takes a JSON object of up to 16 KiB, in single quotes");
    cursor.next();
    return text;
}

Status parse_alert_definition(Cursor& cursor, ChangeAlert& alert) {
    std::tie(alert.name, alert.is_optional) = TRY(parse_new_name(cursor, "ALERT", alert.or_replace));
    TRY(cursor.expect({"AS"}));
    const Token& first = cursor.peek();
    if (!cursor.sees_any({"SELECT", "WITH"})) return cursor.unexpected({"SELECT", "WITH"});
    for (; !ends_alert_query(cursor, 0) && !begins_each(cursor); cursor.next())
        if (cursor.peek().kind == TokenKind::parameter)
            return cursor.error_near("the query of an alert has no parameters");
    alert.query = cursor.written_since(first);
    alert.query_position = static_cast<std::int64_t>(first.position);
    if (alert.query.size() > alert_query_bytes_max || !record::is_utf8(alert.query))
        return cursor.error(first, "the query of an alert must be UTF-8, and is limited to 16 KiB");
    if (cursor.accept({"EACH"})) TRY(parse_each(cursor, alert));
    const Token& every = cursor.peek();
    if (cursor.accept({"EVERY"})) alert.every_ms = TRY(cursor.duration("EVERY"));
    if (alert.every_ms < alert_every_ms_min) return cursor.error(every, "EVERY of an alert must be at least 100ms");
    if (cursor.accept({"FOR"})) alert.for_ms = TRY(cursor.duration("FOR"));
    if (cursor.accept({"TO"})) alert.connection = TRY(cursor.name("the name of a connection after TO"));
    if (cursor.accept({"FORM"})) alert.form = TRY(parse_alert_form(cursor));
    if (cursor.sees_any({"EACH", "EVERY", "FOR", "TO"}))
        return cursor.error_near("the order of the clauses is EACH, EVERY, FOR, TO, FORM");
    return {};
}

// Behind the name.
Status parse_silence(Cursor& cursor, ChangeAlert& alert) {
    if (cursor.accept({"ON"})) {
        if (cursor.peek().kind == TokenKind::string) alert.object = token_value(cursor.peek());
        if (alert.object.empty() || alert.object.size() > alert_object_bytes_max)
            return cursor.error_near("expected an object of sys.alerts in single quotes");
        cursor.next();
    }
    TRY(cursor.expect({"FOR"}));
    alert.for_ms = TRY(cursor.duration("FOR"));
    return {};
}

}  // namespace

bool begins_alert(const Cursor& cursor) {
    return cursor.sees({"CREATE", "ALERT"}) || cursor.sees({"CREATE", "OR", "REPLACE", "ALERT"}) ||
           cursor.sees({"DROP", "ALERT"}) || cursor.sees({"SILENCE"}) || cursor.sees({"TEST", "ALERT"});
}

Result<ChangeAlert> parse_alert(Cursor& cursor) {
    using Verb = ChangeAlert::Verb;
    ChangeAlert alert;
    alert.verb = cursor.sees({"CREATE"}) ? Verb::create
                 : cursor.sees({"DROP"}) ? Verb::drop
                 : cursor.sees({"TEST"}) ? Verb::test
                                         : Verb::silence;
    cursor.next();
    alert.or_replace = alert.verb == Verb::create && cursor.accept({"OR", "REPLACE"});
    TRY(cursor.expect({"ALERT"}));
    if (alert.verb == Verb::create) {
        TRY(parse_alert_definition(cursor, alert));
    } else if (alert.verb == Verb::test) {
        TRY(cursor.expect({"TO"}));
        alert.connection = TRY(cursor.name("the name of a connection after TO"));
    } else {
        alert.is_optional = alert.verb == Verb::drop && cursor.accept({"IF", "EXISTS"});
        alert.name = TRY(cursor.name("the name of an alert"));
        if (cursor.accept_op(".")) alert.name += '.' + TRY(cursor.name("the name of a built-in alert"));
        if (alert.verb == Verb::silence) TRY(parse_silence(cursor, alert));
    }
    return alert;
}

}  // namespace weir::sql
