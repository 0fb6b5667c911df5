#include "store/detail/sqlite.h"

#include "base/ascii.h"
#include "base/check.h"
#include "base/reason.h"
#include "store/detail/vfs.h"

#include <atomic>
#include <cerrno>
#include <cstring>
#include <utility>

namespace weir::store::detail {

namespace {

// The primary code decides, except where the kernel says that the disk is full behind an IOERR.
Errc errc_of(int code, int os_errno) {
    switch (code & 0xff) {
        case SQLITE_FULL:
            return Errc::disk_full;
        case SQLITE_IOERR:
        case SQLITE_CANTOPEN:
        case SQLITE_READONLY:
        case SQLITE_PERM:
        case SQLITE_PROTOCOL:
        case SQLITE_NOLFS:
            if (os_errno == ENOSPC || os_errno == EDQUOT || os_errno == EFBIG) return Errc::disk_full;
            return Errc::io;
        case SQLITE_CORRUPT:
        case SQLITE_NOTADB:
        case SQLITE_FORMAT:
            return Errc::corrupt;
        case SQLITE_BUSY:
        case SQLITE_LOCKED:
            return Errc::conflict;
        case SQLITE_INTERRUPT:
            return Errc::cancelled;
        case SQLITE_NOMEM:
        case SQLITE_TOOBIG:
            return Errc::too_large;
        case SQLITE_AUTH:
            return Errc::forbidden;
        default:
            return Errc::invalid_argument;
    }
}

// SQLite counts the bytes that it has allocated, under one lock for the whole process. Nobody asks for the count, and a
// thread that reads would wait for one that writes and has lost its core meanwhile. Says no once a connection is open.
// It must come before anything else that calls SQLite.
void count_no_memory() {
    [[maybe_unused]] static const int configured = sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0);
}

// Some systems write a window as a call in GROUP BY. Returns nothing for other functions.
std::string window_advice(std::string_view function) {
    const std::string name = lower_ascii(function);
    for (const auto& [window, example] : {std::pair<std::string, const char*>{"tumble", "TUMBLE(stream, 1m)"},
                                          {"hop", "HOP(stream, 15m, 5m)"},
                                          {"session", "SESSION(stream, 30m)"}}) {
        if (name == window || name == window + "_start" || name == window + "_end")
            return concat(
                "; a window goes into the FROM of a materialized view, as in SELECT window_start, count(*) FROM ",
                example, " GROUP BY window_start");
    }
    return {};
}

}  // namespace

WrappingVfs::WrappingVfs(const std::string& base_name, decltype(xOpen) open) : sqlite3_vfs{} {
    static std::atomic<std::uint64_t> made{0};
    count_no_memory();
    base = sqlite3_vfs_find(base_name.empty() ? nullptr : base_name.c_str());
    CHECK(base != nullptr);
    static_cast<sqlite3_vfs&>(*this) = *base;
    name = concat("weir-", ++made);
    pNext = nullptr;
    zName = name.c_str();
    xOpen = open;
    CHECK(sqlite3_vfs_register(this, 0) == SQLITE_OK);
}

Error error_of(sqlite3* db, int code, std::string_view doing) {
    Error error;
    const int os_errno = sqlite3_system_errno(db);
    error.code = errc_of(code, os_errno);
    const bool is_storage = error.code == Errc::io || error.code == Errc::disk_full;
    error.os_errno = is_storage ? os_errno : 0;
    // Of a damaged file its name helps; which statement came upon the damage does not.
    const char* const damaged = error.code == Errc::corrupt ? sqlite3_db_filename(db, "main") : nullptr;
    error.detail = damaged != nullptr && damaged[0] != '\0' ? damaged : std::string(doing);
    if (!error.detail.empty()) error.detail += ": ";
    error.detail += sqlite3_errmsg(db);
    classify(code, sqlite3_errmsg(db), error);
    if (error.reason == Reason::no_such_function) error.detail += window_advice(error.subject);
    error.detail += keyword_advice(sqlite3_errmsg(db));
    error.detail += limit_advice(db);
    if (damaged != nullptr && damaged[0] != '\0') error = with_reason(Reason::bad_file, std::move(error), damaged);
    if (is_storage)
        append_all(error.detail, " (SQLite code ", code, os_errno != 0 ? concat(", ", std::strerror(os_errno)) : "",
                   ")");
    error.position = sqlite3_error_offset(db);
    return error;
}

Status status_of(sqlite3* db, int code, std::string_view doing) {
    return code == SQLITE_OK ? Status() : error_of(db, code, doing);
}

Result<Connection> open_connection(const std::string& path, int flags, const std::string& vfs) {
    // Debian's SQLite takes "file:..." for a URI; a path is never one here.
    const std::string name = path.rfind("file:", 0) == 0 ? "./" + path : path;
    count_no_memory();
    sqlite3* raw = nullptr;
    const int code = sqlite3_open_v2(name.c_str(), &raw, flags | SQLITE_OPEN_NOMUTEX | SQLITE_OPEN_EXRESCODE,
                                     vfs.empty() ? nullptr : vfs.c_str());
    Connection db(raw);
    CHECK(db != nullptr);  // only an allocation can fail here
    if (code == SQLITE_OK) return db;
    Error error = error_of(raw, code, "open " + path);
    if (sqlite3_system_errno(raw) == ENOENT) error.code = Errc::not_found;
    return with_reason(Reason::bad_file, std::move(error), path);
}

Status execute(sqlite3* db, const std::string& sql) {
    return status_of(db, sqlite3_exec(db, sql.c_str(), nullptr, nullptr, nullptr), std::string_view(sql).substr(0, 60));
}

Result<Prepared> prepare_own(sqlite3* db, std::string_view sql) {
    sqlite3_stmt* raw = nullptr;
    const int code =
        sqlite3_prepare_v3(db, sql.data(), static_cast<int>(sql.size()), SQLITE_PREPARE_PERSISTENT, &raw, nullptr);
    Prepared statement(raw);
    if (code != SQLITE_OK) return error_of(db, code, "prepare");
    if (statement == nullptr) return Error{Errc::invalid_argument, "there is no statement"};
    return statement;
}

Value value_of(sqlite3_value* value) {
    switch (sqlite3_value_type(value)) {
        case SQLITE_INTEGER:
            return Value::of(static_cast<std::int64_t>(sqlite3_value_int64(value)));
        case SQLITE_FLOAT:
            return Value::of(sqlite3_value_double(value));
        case SQLITE_TEXT:
        case SQLITE_BLOB: {
            const bool is_text = sqlite3_value_type(value) == SQLITE_TEXT;
            const auto* bytes = static_cast<const char*>(sqlite3_value_blob(value));
            const auto size = static_cast<std::size_t>(sqlite3_value_bytes(value));
            const std::string_view view = bytes == nullptr ? std::string_view("") : std::string_view(bytes, size);
            return is_text ? Value::of(view) : Value::of_blob(view);
        }
        default:
            return Value::null();
    }
}

void set_result(sqlite3_context* context, const Value& value, bool lives_on) {
    const sqlite3_destructor_type lifetime = lives_on ? SQLITE_STATIC : SQLITE_TRANSIENT;
    // A null pointer would read as NULL, not as the empty text.
    const char* bytes = value.text.data() == nullptr ? "" : value.text.data();
    switch (value.type) {
        case ValueType::null:
            return sqlite3_result_null(context);
        case ValueType::integer:
            return sqlite3_result_int64(context, value.integer);
        case ValueType::real:
            return sqlite3_result_double(context, value.real);
        case ValueType::text:
            return sqlite3_result_text64(context, bytes, value.text.size(), lifetime, SQLITE_UTF8);
        case ValueType::blob:
            return sqlite3_result_blob64(context, bytes, value.text.size(), lifetime);
    }
}

int bind_value(sqlite3_stmt* statement, int parameter, const Value& value, bool lives_on) {
    const sqlite3_destructor_type lifetime = lives_on ? SQLITE_STATIC : SQLITE_TRANSIENT;
    const char* bytes = value.text.data() == nullptr ? "" : value.text.data();
    switch (value.type) {
        case ValueType::null:
            return sqlite3_bind_null(statement, parameter);
        case ValueType::integer:
            return sqlite3_bind_int64(statement, parameter, value.integer);
        case ValueType::real:
            return sqlite3_bind_double(statement, parameter, value.real);
        case ValueType::text:
            return sqlite3_bind_text64(statement, parameter, bytes, value.text.size(), lifetime, SQLITE_UTF8);
        case ValueType::blob:
            return sqlite3_bind_blob64(statement, parameter, bytes, value.text.size(), lifetime);
    }
    return SQLITE_MISUSE;
}

}  // namespace weir::store::detail
