#include "sql/on_conflict.h"

#include "base/reason.h"
#include "binder/tokens.h"
#include "sql/flow.h"

#include <algorithm>
#include <set>

namespace weir::sql {
namespace {

// Checks that the clause names exactly the columns of `key`, in any order.
Status check_conflict_key(const OnConflict& clause, const record::Stream& target, const std::vector<int>& key) {
    std::set<int> named;
    std::string given, wanted;
    for (const std::string& column : clause.key) {
        named.insert(target.schema.column(column));
        append_all(given, given.empty() ? "" : ", ", quoted_if_needed(column));
    }
    if (named == std::set<int>(key.begin(), key.end())) return {};
    for (const int column : key)
        append_all(wanted, wanted.empty() ? "" : ", ",
                   quoted_if_needed(target.schema.columns[static_cast<std::size_t>(column)].name));
    return make_error(Errc::unsupported, "ON CONFLICT ", given.empty() ? "" : concat("(", given, ") "),
                      "does not name the ", target.is_table() ? "PRIMARY" : "DEDUP", " KEY of ", target.name,
                      ": write ON CONFLICT (", wanted, ")");
}

Status check_conflict_in_stream(const OnConflict& clause, const record::Stream& stream) {
    if (!clause.assignments.empty())
        return make_error(Errc::unsupported, "ON CONFLICT DO UPDATE needs a table, and ", stream.name,
                          " is a stream, whose events cannot be changed: use CREATE TABLE with a PRIMARY KEY");
    // An undeclared stream may keep two events with one id if their bytes differ.
    if (stream.schema.dedup_key.empty() || stream.schema.lenient)
        return make_error(Errc::unsupported, "ON CONFLICT DO NOTHING needs a declared DEDUP KEY, and stream ",
                          stream.name, " has none: leave the clause out, or use a stream with a DEDUP KEY");
    if (stream.schema.dedup_if_identical)
        return make_error(Errc::unsupported,
                          "ON CONFLICT DO NOTHING needs a DEDUP KEY without IF IDENTICAL, and stream ", stream.name,
                          " keeps different events with one id: leave the clause out, or set the key again "
                          "with ALTER STREAM ... SET DEDUP KEY");
    return clause.key.empty() ? Status() : check_conflict_key(clause, stream, stream.schema.dedup_key);
}

Result<ConflictAction> action_in_table(const OnConflict& clause, const Insert& insert, const record::Stream& table) {
    if (!clause.key.empty() || !clause.assignments.empty()) TRY(check_conflict_key(clause, table, table.primary_key));
    if (names_deleted_column(insert.columns))
        return Error{Errc::unsupported,
                     "ON CONFLICT cannot be combined with the column _deleted: leave the clause out"};
    std::set<int> covered(table.primary_key.begin(), table.primary_key.end());
    for (const Assignment& assignment : clause.assignments) {
        const std::string& name = assignment.column;
        const int column = table.schema.column(name);
        if (column < 0 || same_word(name, deleted_column))
            return with_reason(Reason::no_such_column,
                               make_error(Errc::invalid_argument, table.name, " has no column ", name), name);
        covered.insert(column);
    }
    const bool replaces = !clause.assignments.empty() && clause.condition.text.empty() &&
                          std::ranges::all_of(clause.assignments, &Assignment::is_excluded) &&
                          covered.size() + 1 == table.schema.columns.size();
    return replaces ? ConflictAction::replace_row : ConflictAction::merge;
}

}  // namespace

bool names_deleted_column(const std::vector<std::string>& columns) {
    return find_named(columns, deleted_column) != nullptr;
}

Result<ConflictAction> check_on_conflict(const Insert& insert, const record::Stream& target) {
    if (insert.replaces && !target.is_table())
        return make_error(Errc::unsupported, "INSERT OR REPLACE needs a table, and ", target.name,
                          " is a stream, whose events cannot be replaced: leave OR REPLACE out, or use CREATE TABLE "
                          "with a PRIMARY KEY");
    if (!insert.on_conflict && !target.is_table()) return ConflictAction::none;
    if (!insert.on_conflict)
        return insert.replaces || names_deleted_column(insert.columns) ? ConflictAction::replace_row
                                                                       : ConflictAction::refuse;
    if (target.is_table()) return action_in_table(*insert.on_conflict, insert, target);
    TRY(check_conflict_in_stream(*insert.on_conflict, target));
    return ConflictAction::drop_duplicate;
}

}  // namespace weir::sql
