// What the files of this room share about SQLite's C interface: handles that close themselves, error mapping, values.
// Private to store/: SQLite's types end here.
#pragma once

#include "base/result.h"
#include "store/value.h"

#include <sqlite3.h>

#include <memory>
#include <string>
#include <string_view>

namespace weir::store::detail {

// SQLITE_RESULT_SUBTYPE, the flag of a function that marks results as JSON. Without it, SQLite 3.45 and later can make
// the call fail. Earlier headers lack the name, and earlier versions ignore the bit.
constexpr int gives_subtype = 0x001000000;
constexpr int pure_function = SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS;

struct CloseConnection {
    void operator()(sqlite3* db) const { sqlite3_close_v2(db); }
};
using Connection = std::unique_ptr<sqlite3, CloseConnection>;

struct FinalizeStatement {
    void operator()(sqlite3_stmt* statement) const { sqlite3_finalize(statement); }
};
using Prepared = std::unique_ptr<sqlite3_stmt, FinalizeStatement>;

// A module that makes and frees `Cursor`s, asks them is_at_end() and row_id(), and frees `Table`s. Without an xCreate,
// its table is there under the module's name.
template <class Table, class Cursor>
constexpr sqlite3_module module_of(decltype(sqlite3_module::xConnect) connect,
                                   decltype(sqlite3_module::xBestIndex) plan, decltype(sqlite3_module::xFilter) filter,
                                   decltype(sqlite3_module::xNext) next, decltype(sqlite3_module::xColumn) column) {
    sqlite3_module module{};  // a later SQLite has more members
    module.iVersion = 1;
    module.xConnect = connect;
    module.xBestIndex = plan;
    module.xFilter = filter;
    module.xNext = next;
    module.xColumn = column;
    module.xDisconnect = [](sqlite3_vtab* table) {
        sqlite3_free(table->zErrMsg);
        delete static_cast<Table*>(table);
        return SQLITE_OK;
    };
    module.xOpen = [](sqlite3_vtab*, sqlite3_vtab_cursor** cursor) {
        *cursor = new Cursor{};
        return SQLITE_OK;
    };
    module.xClose = [](sqlite3_vtab_cursor* cursor) {
        delete static_cast<Cursor*>(cursor);
        return SQLITE_OK;
    };
    module.xEof = [](sqlite3_vtab_cursor* cursor) { return static_cast<Cursor*>(cursor)->is_at_end() ? 1 : 0; };
    module.xRowid = [](sqlite3_vtab_cursor* cursor, sqlite3_int64* id) {
        *id = static_cast<Cursor*>(cursor)->row_id();
        return SQLITE_OK;
    };
    return module;
}

// Opens with no mutex (one owner) and extended result codes. `vfs` empty: the default. Errors: not_found (absent and
// not to be made), io, disk_full, corrupt.
Result<Connection> open_connection(const std::string& path, int flags, const std::string& vfs);

// What a result code of `db` means to a caller. `doing` opens the detail: "commit". Reads the message and the error
// offset of the last call on `db`, so nothing may run on `db` in between.
Error error_of(sqlite3* db, int code, std::string_view doing);
// sqlite_reasons.cc. classify() sets the reason and the subject of `error`. It also knows the codes of
// result_code_of().
void classify(int code, std::string_view message, Error& error);
// Returns a sentence to append to a syntax error at a keyword, as in SELECT order. Empty: it is another message.
std::string keyword_advice(std::string_view message);
// Returns the number and a way out, to append to the last error of `db`. Empty: that error is about no limit.
std::string limit_advice(sqlite3* db);
int result_code_of(Reason reason);                                // for a function of ours that fails
Status status_of(sqlite3* db, int code, std::string_view doing);  // the same, unless `code` is SQLITE_OK

// Runs statements of our own; rows are dropped.
Status execute(sqlite3* db, const std::string& sql);

// The first statement of `sql`, which must be one of our own.
Result<Prepared> prepare_own(sqlite3* db, std::string_view sql);

// Text and blobs are borrowed for as long as SQLite's value is. Takes text as bytes, which spares the copy that a
// terminating zero costs.
Value value_of(sqlite3_value* value);

// `lives_on`: the bytes outlive the statement; otherwise SQLite copies them.
void set_result(sqlite3_context* context, const Value& value, bool lives_on = false);

// `lives_on`: text lives until the statement is reset or bound again; otherwise SQLite copies it.
int bind_value(sqlite3_stmt* statement, int parameter, const Value& value, bool lives_on = true);

}  // namespace weir::store::detail
