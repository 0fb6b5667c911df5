// CREATE and DROP of saved queries and dashboards:
//
//   CREATE QUERY name [(:parameter TYPE [DEFAULT literal], ...)] [MAX AGE 5s] [DESCRIPTION '..'] [DISPLAY '{}'] AS
//   query CREATE DASHBOARD name AS '{}'
#include "base/ascii.h"
#include "base/json_text.h"
#include "base/number_text.h"
#include "record/json.h"
#include "record/time.h"
#include "sql/detail/parsers.h"

#include <cstdint>
#include <string>
#include <tuple>

namespace weir::sql {
namespace {

// Appends the literal at the cursor as JSON.
Status parse_parameter_default(Cursor& cursor, std::string& json) {
    if (cursor.peek().kind == TokenKind::string) {
        append_json_string(json, token_value(cursor.next()));
    } else if (cursor.sees_any({"NULL", "TRUE", "FALSE"})) {
        json += lower_ascii(cursor.next().text);
    } else {
        const char* const sign = cursor.accept_op("-") ? "-" : "";
        const std::string text = concat(sign, cursor.peek().text);
        const auto real = cursor.peek().kind == TokenKind::number ? number_from<double>(text) : std::nullopt;
        if (!real) return cursor.error_near("expected a string, a number, TRUE, FALSE or NULL after DEFAULT");
        const auto integer = number_from<std::int64_t>(text);
        integer ? append_integer(json, *integer) : append_real(json, *real);
        cursor.next();
    }
    return {};
}

// Behind the opening parenthesis.
Status parse_declared_parameters(Cursor& cursor, std::string& json) {
    append_name(json, "parameters");
    json += '[';
    do {
        if (cursor.peek().kind != TokenKind::parameter || !cursor.peek().text.starts_with(':'))
            return cursor.error_near("expected a parameter with its colon and type, such as :site INTEGER");
        append_comma(json);
        json += '{';
        append_member(json, "name", cursor.next().text.substr(1));
        if (!cursor.sees_any({"TEXT", "INTEGER", "REAL", "BOOLEAN", "TIMESTAMP"}))
            return cursor.unexpected({"TEXT", "INTEGER", "REAL", "BOOLEAN", "TIMESTAMP"});
        append_member(json, "type", upper_ascii(cursor.next().text));
        if (cursor.accept({"DEFAULT"})) {
            append_name(json, "default");
            TRY(parse_parameter_default(cursor, json));
        }
        json += '}';
    } while (cursor.accept_op(","));
    json += ']';
    return cursor.expect_op(")", "the parameters");
}

Status parse_json_literal(Cursor& cursor, std::string_view what, std::string& json) {
    const std::string text = TRY(cursor.string(what));
    if (!record::is_shallow_json(text)) return cursor.error(cursor.previous(), concat(what, " is nested too deeply"));
    json += text;
    return {};
}

// Behind the name.
Status parse_saved_query(Cursor& cursor, ChangeSaved& saved) {
    std::string& json = saved.json = "{";
    if (cursor.accept_op("(")) TRY(parse_declared_parameters(cursor, json));
    while (!cursor.accept({"AS"})) {
        if (TRY(cursor.accept_once({"MAX", "AGE"}))) {
            append_member(json, "max_age", record::format_duration(TRY(cursor.duration("MAX AGE"))));
        } else if (TRY(cursor.accept_once({"DESCRIPTION"}))) {
            append_member(json, "description", TRY(cursor.string("DESCRIPTION")));
        } else if (TRY(cursor.accept_once({"DISPLAY"}))) {
            append_name(json, "display");
            TRY(parse_json_literal(cursor, "DISPLAY", json));
        } else {
            return cursor.unexpected({"AS", "MAX", "DESCRIPTION", "DISPLAY"});
        }
    }
    const Token& first = cursor.peek();
    if (cursor.at_end()) return cursor.unexpected({"SELECT", "WITH"});
    while (!cursor.at_end())
        cursor.next();
    saved.query = cursor.written_since(first);
    saved.query_position = static_cast<std::int64_t>(first.position);
    append_member(json, "sql", saved.query);
    json += '}';
    return {};
}

}  // namespace

bool begins_saved(const Cursor& cursor) {
    const std::size_t noun = cursor.sees({"CREATE", "OR", "REPLACE"}) ? 3 : 1;
    return cursor.sees_any({"CREATE", "DROP"}) && cursor.peek(noun).is_one_of({"QUERY", "DASHBOARD"});
}

Result<ChangeSaved> parse_saved(Cursor& cursor) {
    ChangeSaved saved;
    saved.is_drop = cursor.next().is_word("DROP");
    saved.or_replace = cursor.accept({"OR", "REPLACE"});
    saved.is_dashboard = cursor.next().is_word("DASHBOARD");
    if (saved.is_drop) {
        saved.is_optional = TRY(cursor.if_exists());
        saved.name = TRY(cursor.name("a name"));
        return saved;
    }
    std::tie(saved.name, saved.is_optional) =
        TRY(parse_new_name(cursor, saved.is_dashboard ? "DASHBOARD" : "QUERY", saved.or_replace));
    if (!saved.is_dashboard) {
        TRY(parse_saved_query(cursor, saved));
        return saved;
    }
    TRY(cursor.expect({"AS"}));
    TRY(parse_json_literal(cursor, "the dashboard", saved.json));
    return saved;
}

}  // namespace weir::sql
