// Edits: statements that write new rows of a table from its present ones. They are UPDATE, an INSERT whose ON CONFLICT
// keeps something of the old row, and a DELETE that writes `_deleted` rows. An edit changes all its rows or none,
// and loses no other client's change (table_rows.h).
#pragma once

#include "base/warning.h"
#include "statement/detail/run.h"

#include <cstdint>
#include <string>
#include <vector>

namespace weir::statement {

struct TableEdit {
    enum class Kind : std::uint8_t { update, merge, deletion } kind = Kind::update;
    const sql::RowChange& change;
    std::vector<sql::Assignment> assignments = {};  // a merge without any leaves the present rows as they are
    sql::WrittenExpression condition = {};          // of a merge
    std::string proposed = {};                      // of a merge: the events of the INSERT
    bool keeps_history = false;                     // of a deletion
};

// table_edit.cc. Tries once. With Request::holds_edits, the caller holds the result, and otherwise it stores it.
struct EditedRows {
    record::StreamPtr table;
    HeldRows rows = {};
    Warnings warnings = {};
    bool has_old_keys = false;  // an UPDATE has given rows new keys, and deletes the old ones
};
Result<EditedRows> compute_edit(const Run& run, const TableEdit& edit, record::StreamPtr table, LogIndex read_at,
                                const query::QueryLog::Running& listed);

// update.cc
Outcome merge_into_table(const Run& run, const sql::Insert& insert, std::string proposed,
                         query::QueryLog::Running& listed);
// Returns the text of an UPDATE, upsert or DELETE for its mark in the archive, or "" if there are no marks.
std::string marked_change(const Context& context, const std::string& text, const std::string& table, bool is_update);
// Returns HeldRows::erasure for a statement that is logged with this text, or "" while the format has no erasure.
std::string erasure_by(const Context& context, std::string_view logged_text);
// Whether the DELETE is an edit. Any other is in delete.cc.
inline bool is_edit(const Request& request, const sql::DeleteRows& deletion) {
    return deletion.keeps_history || !deletion.returning.empty() || (request.held != nullptr && !deletion.is_explained);
}
Outcome delete_table_rows(const Run& run, const sql::DeleteRows& deletion);

}  // namespace weir::statement
