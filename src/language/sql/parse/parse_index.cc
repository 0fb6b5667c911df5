// CREATE INDEX and DROP INDEX, in all of PostgreSQL's forms:
//
//   CREATE [UNIQUE] INDEX [CONCURRENTLY] [[IF NOT EXISTS] name] ON [ONLY] relation [USING method] (part, ...)
//     [INCLUDE (...)] [NULLS [NOT] DISTINCT] [WITH (...)] [TABLESPACE name] [WHERE condition]
//   DROP INDEX [CONCURRENTLY] [IF EXISTS] name, ... [CASCADE | RESTRICT]
//
// An index on all rows, in ascending order, also serves what the omitted clauses ask for. Expressions are skipped
// without being read, so they may have operators that we lack.
#include "base/ascii.h"
#include "sql/parse/parsers.h"

#include <string>
#include <utility>
#include <vector>

namespace weir::sql {
namespace {

Result<std::string> parse_name_in_public(Cursor& cursor, std::string_view what) {
    if (cursor.peek(1).is(".") && token_value(cursor.peek()) == "public") cursor.back_to(cursor.at() + 2);
    std::string name = TRY(cursor.name(what));
    TRY(cursor.check_name_end());
    return name;
}

// Goes to the comma or the parenthesis that ends an item of a list.
Status skip_list_item(Cursor& cursor) {
    for (int depth = 0; depth > 0 || !(cursor.peek().is(",") || cursor.peek().is(")")); cursor.next()) {
        if (cursor.at_end()) return cursor.error("'(' without ')'");
        if (cursor.peek().is("(")) ++depth;
        if (cursor.peek().is(")")) --depth;
    }
    return {};
}

Status skip_list(Cursor& cursor, std::string_view clause) {
    TRY(cursor.expect_op("(", clause));
    do
        TRY(skip_list_item(cursor));
    while (cursor.accept_op(","));
    return cursor.expect_op(")", clause);
}

// A column may be followed by an operator class and an order.
Status parse_index_part(Cursor& cursor, CreateIndex& index) {
    const Token& after = cursor.peek(1);
    if (cursor.peek().is(",") || cursor.peek().is(")")) return cursor.error_near("expected a column");
    if (after.is_word("COLLATE"))
        index.obstacle = "it has a COLLATE";
    else if (cursor.peek().is_name() && (after.is(",") || after.is(")") || after.is_name()))
        index.columns.push_back(TRY(cursor.name("a column")));
    else
        index.obstacle = "it is on an expression, and only columns can be indexed";
    return skip_list_item(cursor);
}

Result<Statement> parse_create_index(Cursor& cursor) {
    CreateIndex index;
    index.is_unique = cursor.accept({"UNIQUE"});
    TRY(cursor.expect({"INDEX"}));
    cursor.accept({"CONCURRENTLY"});
    index.is_optional = TRY(cursor.if_not_exists());
    if (index.is_optional || !cursor.sees({"ON"})) index.name = TRY(cursor.name("a name"));
    TRY(cursor.expect({"ON"}));
    if (cursor.peek(1).is_name() && !cursor.peek(1).is_word("USING")) cursor.accept({"ONLY"});
    index.relation = TRY(parse_name_in_public(cursor, "a table or a view after ON"));
    const std::string method = cursor.accept({"USING"}) ? lower_ascii(TRY(cursor.name("a method"))) : "btree";
    TRY(cursor.expect_op("(", "the table of an index"));
    do
        TRY(parse_index_part(cursor, index));
    while (cursor.accept_op(","));
    TRY(cursor.expect_op(")", "the columns of an index"));
    if (method != "btree" && method != "hash" && method != "brin") index.obstacle = "there is no method " + method;
    if (cursor.accept({"INCLUDE"})) TRY(skip_list(cursor, "INCLUDE"));
    if (!cursor.accept({"NULLS", "DISTINCT"})) cursor.accept({"NULLS", "NOT", "DISTINCT"});
    if (cursor.accept({"WITH"})) TRY(skip_list(cursor, "WITH"));
    if (cursor.accept({"TABLESPACE"})) TRY(cursor.name("a tablespace"));
    if (!cursor.accept({"WHERE"})) return Statement(std::move(index));
    if (cursor.at_end()) return cursor.error_near("expected a condition after WHERE");
    while (!cursor.at_end())
        cursor.next();
    return Statement(std::move(index));
}

Result<Statement> parse_drop_index(Cursor& cursor) {
    TRY(cursor.expect({"INDEX"}));
    cursor.accept({"CONCURRENTLY"});
    TRY(cursor.if_exists());  // an unknown name is no error anyway
    DropIndex drop{TRY(parse_name_in_public(cursor, "a name"))};
    while (cursor.accept_op(","))
        drop.further_names.push_back(TRY(parse_name_in_public(cursor, "a name")));
    if (!cursor.accept({"CASCADE"})) cursor.accept({"RESTRICT"});
    return Statement(std::move(drop));
}

}  // namespace

bool begins_index(std::string_view text) {
    const Token verb = next_token(text, 0);
    return verb.is_one_of({"CREATE", "DROP"}) && next_token(text, verb.end()).is_one_of({"INDEX", "UNIQUE"});
}

Result<Statement> parse_index(std::string_view text) {
    std::vector<Token> tokens{next_token(text, 0)};
    while (tokens.back().kind != TokenKind::end)
        tokens.push_back(next_token(text, tokens.back().end()));
    Cursor cursor(std::move(tokens));
    Statement statement = TRY(cursor.next().is_word("DROP") ? parse_drop_index(cursor) : parse_create_index(cursor));
    while (cursor.accept_op(";")) {
    }
    if (cursor.peek().kind != TokenKind::end) return cursor.error_near("expected the end of the statement");
    return statement;
}

}  // namespace weir::sql
