#include "sql/on_conflict.h"

#include "base/reason.h"
#include "sql/detail/parse_conflict.h"
#include "sql/flow.h"

#include <algorithm>
#include <set>

namespace weir::sql {
namespace {

std::string excluded_assignment(std::string_view column) {
    return concat(quoted_if_needed(column), " = EXCLUDED.", quoted_if_needed(column));
}

// Reads `c = EXCLUDED.c`, and returns the column.
Result<std::string> parse_excluded_assignment(Cursor& cursor) {
    if (cursor.peek().is("("))
        return cursor.unsupported(
            "ON CONFLICT does not support SET (a, b) = ...: write a = EXCLUDED.a, b = EXCLUDED.b");
    const Token& first = cursor.peek();
    std::string column = TRY(cursor.name("a column after SET"));
    TRY(cursor.expect_op("=", "the column"));
    const auto takes_name = [&cursor](std::string_view name) {
        return cursor.peek().is_name() && same_word(token_value(cursor.next()), name);
    };
    if (takes_name("excluded") && cursor.accept_op(".") && takes_name(column) &&
        (cursor.at_end() || cursor.peek().is(",") || cursor.sees_any({"WHERE", "RETURNING"})))
        return column;
    return cursor.unsupported(
        first, concat("ON CONFLICT can set column ", column, " only to its inserted value: put the value into VALUES, ",
                      "and write ", excluded_assignment(column),
                      ". To compute it from the old row, use INSERT ... SELECT without ON CONFLICT"));
}

// Checks that the clause names exactly the columns of `key`, in any order.
Status check_conflict_key(const ConflictClause& clause, const record::Stream& target, const std::vector<int>& key) {
    std::set<int> named;
    std::string given, wanted;
    for (const NameAt& column : clause.key) {
        named.insert(target.schema.column(column.name));
        append_all(given, given.empty() ? "" : ", ", quoted_if_needed(column.name));
    }
    if (named == std::set<int>(key.begin(), key.end())) return {};
    for (const int column : key)
        append_all(wanted, wanted.empty() ? "" : ", ",
                   quoted_if_needed(target.schema.columns[static_cast<std::size_t>(column)].name));
    return make_error(Errc::unsupported, "ON CONFLICT ", given.empty() ? "" : concat("(", given, ") "),
                      "does not name the ", target.is_table() ? "PRIMARY" : "DEDUP", " KEY of ", target.name,
                      ": write ON CONFLICT (", wanted, ")");
}

Status check_conflict_in_stream(const ConflictClause& clause, const record::Stream& stream) {
    if (clause.updates)
        return make_error(Errc::unsupported, "ON CONFLICT DO UPDATE needs a table, and ", stream.name,
                          " is a stream, whose events cannot be changed: use CREATE TABLE with a PRIMARY KEY");
    // An undeclared stream may keep two events with one id if their bytes differ.
    if (stream.schema.dedup_key.empty() || stream.schema.lenient)
        return make_error(Errc::unsupported, "ON CONFLICT DO NOTHING needs a declared DEDUP KEY, and stream ",
                          stream.name, " has none: leave the clause out, or use a stream with a DEDUP KEY");
    return clause.key.empty() ? Status() : check_conflict_key(clause, stream, stream.schema.dedup_key);
}

Status check_conflict_in_table(const ConflictClause& clause, const Insert& insert, const record::Stream& table) {
    if (!clause.updates)
        return make_error(Errc::unsupported, "ON CONFLICT DO NOTHING is not supported for table ", table.name,
                          ", because an INSERT replaces the row of the same key. To keep the old row, use INSERT ... "
                          "SELECT ... WHERE NOT EXISTS, or a stream with a DEDUP KEY");
    TRY(check_conflict_key(clause, table, table.primary_key));
    if (find_named(insert.columns, deleted_column) != nullptr)
        return Error{Errc::unsupported,
                     "ON CONFLICT cannot be combined with the column _deleted: leave the clause out"};
    std::set<int> covered(table.primary_key.begin(), table.primary_key.end());
    for (const std::string& name : clause.updated) {
        const int column = table.schema.column(name);
        if (column < 0)
            return with_reason(Reason::no_such_column,
                               make_error(Errc::invalid_argument, table.name, " has no column ", name), name);
        covered.insert(column);
    }
    std::string missing;
    for (std::size_t c = 0; c < table.schema.columns.size(); ++c)
        if (const std::string& name = table.schema.columns[c].name;
            name != deleted_column && !covered.contains(static_cast<int>(c)))
            append_all(missing, missing.empty() ? "" : ", ", excluded_assignment(name));
    if (missing.empty()) return {};
    return make_error(Errc::unsupported, "ON CONFLICT DO UPDATE must set every column outside the key, because an ",
                      "INSERT replaces the whole row of ", table.name, ": add ", missing,
                      ". To keep old values, use INSERT ... SELECT without ON CONFLICT");
}

}  // namespace

bool begins_conflict_clause(const Cursor& cursor) {
    return cursor.sees({"ON", "CONFLICT"}) && (cursor.peek(2).is("(") || cursor.peek(2).is_one_of({"DO", "ON"}));
}

Result<ConflictClause> parse_conflict_clause(Cursor& cursor) {
    ConflictClause clause;
    TRY(cursor.expect({"ON", "CONFLICT"}));
    if (cursor.sees({"ON", "CONSTRAINT"}))
        return cursor.unsupported(
            "ON CONFLICT ON CONSTRAINT is not supported, because keys have no names: list the key's columns, as in ON "
            "CONFLICT (id)");
    if (cursor.peek().is("(")) {
        Result<std::vector<NameAt>> key = cursor.names("ON CONFLICT", "a column", "the columns of ON CONFLICT");
        if (!key) return cursor.unsupported("ON CONFLICT (...) takes only the names of the key's columns");
        clause.key = std::move(key).value();
    }
    if (!cursor.sees({"WHERE"}) && !cursor.accept({"DO", "NOTHING"})) {
        if (!cursor.accept({"DO", "UPDATE", "SET"})) return cursor.error_near("expected DO NOTHING or DO UPDATE SET");
        clause.updates = true;
        do
            clause.updated.push_back(TRY(parse_excluded_assignment(cursor)));
        while (cursor.accept_op(","));
    }
    if (cursor.sees({"WHERE"}))
        return cursor.unsupported(
            "ON CONFLICT does not support WHERE: leave it out, or write only some rows with INSERT ... SELECT ... "
            "WHERE and no ON CONFLICT");
    return clause;
}

Result<ConflictAction> check_on_conflict(std::string_view statement, const Insert& insert,
                                         const record::Stream& target) {
    Cursor cursor(
        TRY(tokenize(statement.substr(static_cast<std::size_t>(insert.query_position) + insert.query.size()))));
    if (cursor.at_end()) return ConflictAction::none;
    const ConflictClause clause = TRY(parse_conflict_clause(cursor));
    TRY(target.is_table() ? check_conflict_in_table(clause, insert, target) : check_conflict_in_stream(clause, target));
    return clause.updates ? ConflictAction::do_update : ConflictAction::do_nothing;
}

}  // namespace weir::sql
