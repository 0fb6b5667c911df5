#include "durable/table_undo.h"

#include "base/check.h"
#include "base/wire.h"
#include "durable/view_database.h"
#include "stream/row_values.h"

#include <memory>
#include <utility>
#include <vector>

namespace weir::apply {
namespace {

constexpr std::string_view table_undo_key = "table undo";  // in the state store
constexpr std::uint64_t undone_rows_max = 200'000;         // about two seconds of a start
constexpr const char* definitions_record = "sqlite_schema";

Error malformed_undo() {
    return {Errc::corrupt, "the undo log of tables is malformed"};
}

Status restore_definitions(ViewDatabase& database, std::string_view record) {
    ViewDatabase::SqlDefinitions definitions;
    for (WireReader in(record); !in.at_end();) {
        const std::string_view name = in.bytes();
        definitions.emplace_back(name, in.bytes());
        if (!in.ok()) return malformed_undo();
    }
    return database.redefine(definitions);
}

Status remove_undo_below(ViewDatabase& database, std::uint64_t number) {
    CHECK(number > 0);  // the record before it will stand for the removed ones
    std::vector<std::string> tables;
    const auto retired = TRY(database.prepare(concat("SELECT retired FROM _undo WHERE number < ", number)));
    while (TRY(retired->step()))
        if (const std::string_view name = retired->column(0).text; !name.empty()) tables.emplace_back(name);
    for (const std::string& table : tables)
        TRY(database.drop_table(table));
    return database.exec(concat("DELETE FROM _undo WHERE number < ", number, "; INSERT INTO _undo VALUES (", number - 1,
                                ", '', '', x'')"));
}

}  // namespace

Status TableUndo::roll_back(stream::StateReader& checkpoint) {
    CHECK(next_ == 0);  // nothing was recorded since the start
    if (const auto stored = TRY(checkpoint.get(table_undo_key))) {
        WireReader in(*stored);
        next_ = collected_ = checkpointed_ = in.u64();
        if (!in.ok()) return malformed_undo();
    }
    const auto last = TRY(database_.prepare(
        "SELECT name, retired, rows, number FROM _undo WHERE number >= ?1 ORDER BY number DESC LIMIT 1"));
    last->bind(1, store::Value::of(static_cast<std::int64_t>(next_)));
    // Ends: each turn removes a record.
    while (TRY(last->step())) {
        const std::string table(last->column(0).text), retired(last->column(1).text), rows(last->column(2).text);
        const std::int64_t number = last->column(3).integer;
        last->reset();  // no table can be dropped while a statement runs
        // A checkpoint without a number has no rows in view.db that the replay does not write again.
        if (table.empty() && next_ > 0)
            return Error{Errc::corrupt,
                         "the checkpoint is older than the undo log of tables in view.db: the state folder was "
                         "replaced by an older copy. Restore the data directory from a backup"};
        has_gap_ = has_gap_ || table.empty();
        TRY(database_.begin());
        TRY(table == definitions_record ? restore_definitions(database_, rows) : restore_rows(table, rows));
        if (!retired.empty() && retired != table)
            TRY(database_.exec(concat("DROP TABLE IF EXISTS ", store::quote_name(table), "; ALTER TABLE ",
                                      store::quote_name(retired), " RENAME TO ", store::quote_name(table))));
        TRY(database_.run("DELETE FROM _undo WHERE number = ?1", number));
    }
    return {};
}

Status TableUndo::restore_rows(const std::string& table, std::string_view rows) {
    std::unique_ptr<store::Statement> put, remove;
    std::vector<store::Value> row;
    for (WireReader in(rows); !in.at_end(); row.clear()) {
        TRY(stream::read_row(in.bytes(), row));
        if (!in.ok() || row.empty()) return malformed_undo();
        std::unique_ptr<store::Statement>& statement = row.size() == 1 ? remove : put;
        if (!statement) {
            std::string values = "?";
            for (std::size_t c = 1; c < row.size(); ++c)
                values += ", ?";
            statement = TRY(database_.prepare(
                row.size() == 1 ? concat("DELETE FROM ", store::quote_name(table), " WHERE _k = ?")
                                : concat("REPLACE INTO ", store::quote_name(table), " VALUES (", values, ")")));
        }
        for (std::size_t c = 0; c < row.size(); ++c)
            statement->bind(static_cast<int>(c) + 1, row[c]);
        TRY(statement->step());
    }
    return {};
}

Status TableUndo::add(const std::string& table, std::string_view rows, std::string_view retired) {
    CHECK(database_.in_transaction());
    CHECK(!table.empty());  // that would mark a gap
    return database_.statements().put_undo->run(next_++, table, retired, store::Value::of_blob(rows));
}

Status TableUndo::add_rows(const std::string& table, std::string_view rows, std::uint64_t count) {
    CHECK(rows.empty() == (count == 0));
    rows_ += count;
    return add(table, rows, "");
}

Status TableUndo::add_retired(const std::string& table, const std::string& retired) {
    CHECK(!retired.empty());
    return add(table, "", retired);
}

Result<std::uint64_t> TableUndo::add_definitions(const std::string& table) {
    std::string record;
    WireWriter out(record);
    const auto listed = TRY(database_.prepare(
        "SELECT name, sql FROM sqlite_schema WHERE sql IS NOT NULL AND tbl_name = " + store::quote_text(table)));
    while (TRY(listed->step())) {
        out.bytes(listed->column(0).text);
        out.bytes(listed->column(1).text);
    }
    TRY(add(definitions_record, record, ""));
    return next_;
}

std::string TableUndo::free_name() const {
    return concat("retired_", next_);
}

bool TableUndo::needs_checkpoint() const {
    return rows_ >= undone_rows_max;
}

Status TableUndo::collect_checkpoint(stream::StateChanges& changes) {
    CHECK(collected_ <= next_);
    rows_ = 0;
    if (std::exchange(collected_, next_) == next_) return {};
    return changes.add({std::string(table_undo_key), std::string(bytes_of(le64(next_)))});
}

void TableUndo::checkpoint_done() {
    checkpointed_ = collected_;
    remove_checkpointed();
}

Result<bool> TableUndo::release_retired() {
    if (TRY(database_.connection().integer("SELECT 1 FROM _undo WHERE number < ?1 AND retired <> ''", checkpointed_)) ==
        0)
        return false;
    remove_checkpointed();  // after a start, no checkpoint has done so
    return true;
}

// The next row commit removes the records. One always comes before a DELETE is done with view.db.
void TableUndo::remove_checkpointed() {
    CHECK(removed_below_ <= checkpointed_);
    if (std::exchange(removed_below_, checkpointed_) == checkpointed_) return;
    database_.write_later(
        [this, number = checkpointed_](store::Database&) { return remove_undo_below(database_, number); });
}

}  // namespace weir::apply
