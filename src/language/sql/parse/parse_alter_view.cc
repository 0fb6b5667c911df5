// ALTER MATERIALIZED VIEW, and the clause in which a stored view keeps what that has done to its columns:
//
//   REVISION 2 (visits WAS n, largest ADDED 1 SINCE 1700000000000)
#include "base/limits.h"
#include "base/text.h"
#include "sql/parse/parsers.h"

#include <cstdint>
#include <utility>

namespace weir::sql {
namespace {

Result<std::string> parse_view_column_name(Cursor& cursor, std::string_view what) {
    std::string name = TRY(cursor.name(what));
    if (name.size() <= limits::name_bytes_max) return name;
    return cursor.error(cursor.previous(), "a column's name has at most 249 bytes");
}

Result<AlterView::Added> parse_added_column(Cursor& cursor) {
    AlterView::Added added;
    added.if_not_exists = TRY(cursor.if_not_exists());
    added.name = TRY(parse_view_column_name(cursor, "a name after ADD COLUMN"));
    if (!cursor.accept({"AS"}))
        return cursor.error_near("a view's column has an expression instead of a type: ADD COLUMN largest AS max(x)");
    added.expression = cursor.text(TRY(cursor.tree("an expression after AS"))->span);
    added.is_first = cursor.accept({"FIRST"});
    if (!added.is_first && cursor.accept({"AFTER"})) added.after = TRY(cursor.name("a column after AFTER"));
    return added;
}

Status parse_view_action(Cursor& cursor, AlterView& alter) {
    const Token& verb = cursor.peek();
    if (cursor.sees({"RENAME", "TO"})) return cursor.error("RENAME TO needs a statement of its own");
    if (verb.is_word("SWAP"))
        return cursor.unsupported(
            "views cannot be swapped: use CREATE OR REPLACE with the new SELECT. The old view answers until the new "
            "one is complete, and its readers follow. KEEP HISTORY keeps windows whose events have expired");
    if (!verb.is_one_of({"ADD", "DROP", "RENAME"}))
        return cursor.unsupported(
            "ALTER of a view has ADD COLUMN, RENAME COLUMN, DROP COLUMN, RENAME TO and REBUILD: use CREATE OR REPLACE "
            "MATERIALIZED VIEW for any other change");
    cursor.next();
    cursor.accept({"COLUMN"});
    if (verb.is_word("ADD")) {
        alter.added.push_back(TRY(parse_added_column(cursor)));
    } else if (verb.is_word("DROP")) {
        const bool if_exists = TRY(cursor.if_exists());
        alter.dropped.push_back({TRY(cursor.name("a column after DROP COLUMN")), if_exists});
    } else {
        AlterView::Renamed& renamed = alter.renamed.emplace_back();
        renamed.from = TRY(cursor.name("a column after RENAME COLUMN"));
        TRY(cursor.expect({"TO"}));
        renamed.to = TRY(parse_view_column_name(cursor, "a name after TO"));
    }
    if (alter.renamed.empty() || !alter.changes_columns()) return {};
    return cursor.error(verb, "in a view, RENAME COLUMN cannot be combined with ADD or DROP: send two statements");
}

}  // namespace

Result<Statement> parse_alter_view(Cursor& cursor) {
    cursor.accept({"MATERIALIZED"});
    TRY(cursor.expect({"VIEW"}));
    AlterView alter;
    alter.if_exists = TRY(cursor.if_exists());
    alter.name = TRY(cursor.name("a view after ALTER MATERIALIZED VIEW"));
    if (cursor.accept({"REBUILD"})) {
        RebuildView rebuild{alter.name, alter.if_exists};
        rebuild.takes_current_tables = cursor.accept({"WITH", "CURRENT", "TABLES"});
        rebuild.from_retained = cursor.accept({"FROM", "RETAINED"});
        rebuild.keeps_history = !rebuild.from_retained && cursor.accept({"KEEP", "HISTORY"});
        rebuild.takes_current_tables |= cursor.accept({"WITH", "CURRENT", "TABLES"});
        return Statement(std::move(rebuild));
    }
    alter.protects = TRY(parse_set_protected(cursor));
    if (alter.protects) return Statement(std::move(alter));
    if (cursor.sees({"SET", "PER"}) || cursor.sees({"SET", "FOR", "ALL"})) {
        cursor.next();
        alter.customers = TRY(parse_customer_clause(cursor));
        return Statement(std::move(alter));
    }
    alter.accepts_deleted = cursor.accept({"ACCEPT"});
    if (alter.accepts_deleted) {
        alter.allows_partial = cursor.accept({"PARTIAL", "JOINS"});
        if (!alter.allows_partial) TRY(cursor.expect({"DELETED", "EVENTS"}));
        return Statement(std::move(alter));
    }
    if (cursor.accept({"RENAME", "TO"})) {
        alter.new_name = TRY(parse_new_name(cursor, "RENAME TO")).first;
        return Statement(std::move(alter));
    }
    do {
        TRY(parse_view_action(cursor, alter));
    } while (cursor.accept_op(","));
    alter.allows_partial = cursor.accept({"ALLOW", "PARTIAL"});
    return Statement(std::move(alter));
}

Status parse_view_history(Cursor& cursor, CreateView& view) {
    view.revision = static_cast<std::uint32_t>(TRY(cursor.integer("REVISION", 0, INT32_MAX)));
    if (!cursor.accept_op("(")) return {};
    do {
        ViewColumnHistory& column = view.histories.emplace_back();
        column.name = TRY(cursor.name("a column"));
        if (cursor.accept({"WAS"})) column.first_name = TRY(cursor.name("a name after WAS"));
        if (cursor.accept({"ADDED"}))
            column.revision = static_cast<std::uint32_t>(TRY(cursor.integer("ADDED", 1, view.revision)));
        if (cursor.accept({"SINCE"})) column.since_ms = TRY(cursor.integer("SINCE", 0, INT64_MAX));
    } while (cursor.accept_op(","));
    return cursor.expect_op(")", "the columns of REVISION");
}

std::string view_history_text(const CreateView& view) {
    if (view.histories.empty()) return view.revision == 0 ? "" : concat(" REVISION ", view.revision);
    std::vector<std::string> columns;
    columns.reserve(view.histories.size());
    for (const ViewColumnHistory& column : view.histories)
        columns.push_back(concat(quoted_if_needed(column.name),
                                 column.first_name.empty() ? "" : " WAS " + quoted_if_needed(column.first_name),
                                 column.revision == 0 ? "" : concat(" ADDED ", column.revision),
                                 column.since_ms ? concat(" SINCE ", *column.since_ms) : ""));
    return concat(" REVISION ", view.revision, " (", join_with(columns, ", "), ")");
}

}  // namespace weir::sql
