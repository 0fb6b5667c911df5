#include "sql/detail/parse_update.h"

#include "base/limits.h"
#include "base/reason.h"
#include "types/functions.h"

#include <utility>

namespace weir::sql {
namespace {

bool reads_several_rows(const syntax::Expr& expr) {
    if (expr.kind != syntax::Kind::call) return false;
    const types::Function* function = types::find_function(expr.text, expr.args.size());
    return expr.over != nullptr || (function != nullptr && function->kind == types::Kind::aggregate);
}

// The expression becomes an item of a SELECT, where an aggregate would merge the rows.
Result<const syntax::Expr*> parse_row_value(Cursor& cursor, std::string_view what, WrittenExpression& written) {
    const Token& first = cursor.peek();
    const syntax::Expr* expr = TRY(cursor.tree(what));
    if (contains(*expr, reads_several_rows))
        return with_reason(Reason::misplaced_aggregate,
                           cursor.error(first,
                                        "SET and WHERE cannot use an aggregate or a window function directly: "
                                        "put it into a subquery"));
    written = {cursor.written_since(first), static_cast<std::int64_t>(first.position)};
    return expr;
}

Result<Assignment> parse_assignment(Cursor& cursor) {
    if (cursor.peek().is("(")) return cursor.unsupported("SET (a, b) = ... is not supported: write a = ..., b = ...");
    Assignment assignment{TRY(cursor.name("a column after SET"))};
    TRY(cursor.expect_op("=", "the column"));
    if (cursor.accept({"DEFAULT"})) return assignment;
    const std::vector<syntax::Name>& path = TRY(parse_row_value(cursor, "a value after '='", assignment.value))->path;
    assignment.is_excluded =
        path.size() == 2 && same_word(path[0].text, "excluded") && same_word(path[1].text, assignment.column);
    return assignment;
}

Result<std::vector<Assignment>> parse_assignments(Cursor& cursor) {
    std::vector<Assignment> assignments;
    do {
        if (assignments.size() == limits::columns_max) return cursor.error("SET lists too many columns");
        assignments.push_back(TRY(parse_assignment(cursor)));
    } while (cursor.accept_op(","));
    return assignments;
}

Result<WrittenExpression> parse_row_condition(Cursor& cursor) {
    WrittenExpression condition;
    if (cursor.accept({"WHERE"})) TRY(parse_row_value(cursor, "a condition after WHERE", condition));
    return condition;
}

Result<ReturnedColumn> parse_returned_column(Cursor& cursor) {
    Error refused = cursor.unsupported("RETURNING supports only columns and *, not expressions");
    ReturnedColumn column;
    do {
        if (!cursor.peek().is("*") && !cursor.peek().is_name()) return refused;
        column.name = cursor.accept_op("*") ? "" : token_value(cursor.next());
    } while (!column.name.empty() && cursor.accept_op("."));
    if (!column.name.empty() && (cursor.accept({"AS"}) || cursor.peek().is_name()))
        column.alias = TRY(cursor.name("an alias"));
    if (!cursor.at_end() && !cursor.peek().is(",")) return refused;
    return column;
}

}  // namespace

Result<Update> parse_update(Cursor& cursor) {
    if (cursor.peek(1).is(".") && cursor.accept({"public"})) cursor.next();
    Update update{TRY(cursor.name("a table after UPDATE"))};
    if (cursor.accept({"AS"}) || (!cursor.sees({"SET"}) && cursor.peek(1).is_word("SET")))
        update.alias = TRY(cursor.name("an alias"));
    TRY(cursor.expect({"SET"}));
    // SET () assigns nothing. The PostgreSQL port translates SELECT ... FOR UPDATE into it.
    if (cursor.peek(1).is(")") && cursor.accept_op("("))
        cursor.next();
    else
        update.assignments = TRY(parse_assignments(cursor));
    if (cursor.sees({"FROM"}))
        return cursor.unsupported("UPDATE ... FROM works only on the PostgreSQL port: use subqueries in SET and WHERE");
    update.condition = TRY(parse_row_condition(cursor));
    update.returning = TRY(parse_returning(cursor));
    return update;
}

bool begins_conflict_clause(const Cursor& cursor) {
    return cursor.sees({"ON", "CONFLICT"}) && (cursor.peek(2).is("(") || cursor.peek(2).is_one_of({"DO", "ON"}));
}

Result<OnConflict> parse_conflict_clause(Cursor& cursor) {
    OnConflict clause;
    TRY(cursor.expect({"ON", "CONFLICT"}));
    if (cursor.sees({"ON", "CONSTRAINT"}))
        return cursor.unsupported(
            "ON CONFLICT ON CONSTRAINT is not supported, because keys have no names: list the key's columns, as in ON "
            "CONFLICT (id)");
    if (cursor.peek().is("(")) {
        Result<std::vector<NameAt>> key = cursor.names("ON CONFLICT", "a column", "the columns of ON CONFLICT");
        if (!key) return cursor.unsupported("ON CONFLICT (...) takes only the names of the key's columns");
        for (NameAt& column : key.value())
            clause.key.push_back(std::move(column.name));
    }
    if (cursor.sees({"WHERE"}))
        return cursor.unsupported("ON CONFLICT does not support WHERE before DO, because a key covers all rows");
    if (cursor.accept({"DO", "NOTHING"})) return clause;
    if (clause.key.empty() && cursor.accept({"DO", "FAIL"})) return OnConflict{.fails = true};
    if (!cursor.accept({"DO", "UPDATE", "SET"})) return cursor.error_near("expected DO NOTHING or DO UPDATE SET");
    clause.assignments = TRY(parse_assignments(cursor));
    clause.condition = TRY(parse_row_condition(cursor));
    return clause;
}

Result<std::vector<ReturnedColumn>> parse_returning(Cursor& cursor) {
    std::vector<ReturnedColumn> columns;
    if (!cursor.accept({"RETURNING"})) return columns;
    do
        columns.push_back(TRY(parse_returned_column(cursor)));
    while (cursor.accept_op(","));
    return columns;
}

}  // namespace weir::sql
