// SQLite, the reading side, for user SQL: read-only, authorised, limited in length, rows and time. Lives in a worker
// process.
#pragma once

#include "base/result.h"
#include "base/warning.h"
#include "store/functions.h"
#include "store/table_source.h"
#include "store/value.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

namespace weir::store {

class SpillSpace;

struct ReadMemory {
    SpillSpace* spill = nullptr;         // outlives the reader. Null: nothing spills
    std::size_t join_bytes = 128 << 20;  // of the hash tables of one statement
};

struct ReadLimits {
    std::int64_t deadline_us = 0;    // of the monotonic clock that `now_us` reads; 0: none
    std::int64_t rows_max = 10'000;  // then `truncated`
    int steps_max = 0;               // of SQLite's machine, in thousands (some 20 us each); then deadline. 0: none
    bool will_come_again = false;    // the same text, with other parameters: it stays compiled
    // Runs before the statement is compiled, within its deadline. Sources may learn their sizes here.
    std::function<Status()> prepare = {};
    std::int64_t series_rows_max = 0;  // of one generate_series(); then too_large. 0: none
    std::int64_t long_result_us = 0;   // the deadline moves by this after limits::sql_first_rows
};

struct ResultColumn {
    std::string name;
    std::string declared_type;  // "TIMESTAMP" when the column comes unchanged from one, else "" (expression)
};

// Receives a result. Return false to stop.
class RowSink {
  public:
    virtual ~RowSink() = default;
    virtual bool columns(const std::vector<ResultColumn>& columns) = 0;
    virtual bool row(const std::vector<Value>& values) = 0;
};

class Reader {
  public:
    // Opens view.db read-only. Errors: not_found, io, corrupt.
    static Result<std::unique_ptr<Reader>> open(const std::string& path, std::function<std::int64_t()> now_us,
                                                ReadMemory memory = {});
    virtual ~Reader() = default;

    // One snapshot for everything until end_snapshot().
    virtual Status begin_snapshot() = 0;
    virtual void end_snapshot() = 0;
    // Trusted statement of our own (catalog, ends) inside the snapshot; `parameters` are its ?1, ?2 ...
    Status query_internal(const std::string& sql, const std::function<void(const std::vector<Value>&)>& on_row,
                          const std::vector<Value>& parameters = {}) {
        const auto every = [&on_row](const std::vector<Value>& row) {
            on_row(row);
            return true;
        };
        return query_while(sql, every, parameters);
    }
    // The same, as long as `on_row` answers true.
    virtual Status query_while(const std::string& sql, const std::function<bool(const std::vector<Value>&)>& on_row,
                               const std::vector<Value>& parameters) = 0;
    // The rows of a trusted statement, one by one, for a source of ours to read while the user's statement runs. They
    // have no row_id(), and that statement's deadline holds for them. Gone before the reader is.
    virtual Result<std::unique_ptr<Scan>> open_rows(const std::string& sql, const std::vector<Value>& parameters) = 0;
    // Names that the user's statement may use, beside nothing else (table functions excepted): a source as a
    // table, and SQL text of a view over our internal tables. Dropped by clear_names(). A name shadows an internal
    // table, so the view's text qualifies what it reads: `SELECT c0 AS window_start FROM main."v0_17"`; it holds no
    // WITH. Errors: already_exists, invalid_argument (the text).
    virtual Status add_source(const std::string& name, std::shared_ptr<TableSource> source) = 0;
    virtual Status add_view(const std::string& name, const std::string& select_sql) = 0;
    virtual void withdraw(const std::string& name) = 0;  // what was added under it; it is free again
    virtual void clear_names() = 0;
    // One SELECT (or WITH, VALUES, EXPLAIN QUERY PLAN). Errors: invalid_argument with position (bytes into `sql`),
    // not_found (no such table, column or function), forbidden, deadline, too_large (the statement, a value, or
    // memory), and whatever a source's scan answers. Returns whether rows were cut at rows_max.
    virtual Result<bool> run(const std::string& sql, const std::vector<Value>& parameters, const ReadLimits& limits,
                             RowSink& sink) = 0;
    // About values that the last run could not use, for people.
    virtual Warnings warnings() const = 0;
    // For a source that works for long before it has a row: whether the run in progress still has time, or deadline.
    virtual Status may_go_on() const = 0;
    virtual void set_clock(const QueryClock& clock) = 0;  // for the next run
};

}  // namespace weir::store
