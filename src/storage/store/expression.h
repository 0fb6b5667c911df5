// SQL expressions over a batch of decoded events: compiled once by SQLite over a virtual table of the batch, evaluated
// a batch at a time (26 to 81 ns a row). Views, CHECK and DEFAULT use it, so that an expression means the same
// everywhere. Functions come from an allow-list (types/function_rows.cc): all of SQLite's whose result depends on
// nothing but their arguments. Where an argument decides that, it is looked at: date('now') and 'localtime' read the
// machine, and may come inside of an event (detail/guards.h).
//
// A REAL becomes text by our own code (detail/real_text.h), because SQLite's digits depend on its version. What writes
// one in another way, printf('%f'), is refused in a view, and so is what hangs on libm. In a CHECK and a DEFAULT they
// are fine: these are evaluated once, and the log has what came of it.
//
// A row whose evaluation fails (malformed JSON in json_extract, overflow in abs, too long a text) has NULL for the
// expressions that failed, and is in Evaluated::failures: an event must not stop a view. Nor may a small one hold it
// up, and every view with it: replace() in replace() makes megabytes of ten bytes. So a view's functions make no text
// above 64 KiB, or above 16 times the event's own where it is long; 20 MiB are the most that any may make. Owner of an
// Expression: one thread.
#pragma once

#include "base/result.h"
#include "base/semantics_rules.h"
#include "record/columns.h"
#include "record/json.h"
#include "record/overflows.h"
#include "record/schema.h"
#include "store/functions.h"
#include "store/value.h"

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

namespace weir::store {

// Row-major results: row r of expression e is values[r * expressions + e]. Text points into `bytes` of this object.
struct Evaluated {
    std::size_t expressions = 0;
    std::vector<Value> values;
    std::string bytes;
    std::string failure;  // SQLite's words for the first evaluation that failed; empty: none did
    // The rows for which a query would fail, or warn of a value that it cannot read. They do not depend on the other
    // rows of a call. A single `(condition) IS TRUE` fails only if that leaves its result open.
    struct Failure {
        std::size_t row = 0;         // as in `values`, ascending
        std::size_t expression = 0;  // the first that failed
        record::Omission why = record::Omission::failed;
    };
    std::vector<Failure> failures;

    void count_failures() const {  // for rows that are no events
        for (const Failure& one : failures)
            record::count_omission(one.why);
    }
};

// How often an expression is evaluated over one event, which decides two things.
//   again  a view's: by every replica, and once more in a replay. Text that is no time, or that asks the clock, gives
//          NULL where a time is wanted, so that `ts > until OR status = 500` still holds for a status of 500
//   once   a CHECK's at the door, a DEFAULT's in its statement. Such text is an error, which makes all of it NULL
enum class Use : std::uint8_t { again, once };

// What the results may take of memory.
struct ResultBounds {
    std::size_t value_bytes = SIZE_MAX;  // a longer text or blob is NULL, as what failed
    std::size_t batch_bytes = SIZE_MAX;  // evaluate() answers `overloaded` where several rows take more
    std::size_t made_bytes = SIZE_MAX;   // and where a function makes a longer text on the way to a result
};

class Expression {
  public:
    // `sql[i]` are expressions over the schema's columns (quoted where needed), at least one. Errors: invalid_argument
    // with SQLite's message and position (bytes into sql[i]), forbidden (a function or construct that is not
    // deterministic, a subquery). A single `(condition) IS TRUE` is evaluated without SQLite if the condition is simple
    // (detail/native_condition.h).
    static Result<std::unique_ptr<Expression>> compile(const record::Schema& schema,
                                                       const std::vector<std::string>& sql, Use use = Use::again,
                                                       ResultBounds bounds = {},
                                                       int semantics = since::common_functions);
    virtual ~Expression() = default;
    // Rows `rows` of the batch, in that order; an empty span means every row (who selected nothing does not call). The
    // batch must have the schema's columns. `out` is overwritten. Errors: overloaded (ResultBounds: ask for fewer
    // rows); else none in practice (io: SQLite broke).
    virtual Status evaluate(const record::ColumnBatch& batch, std::span<const std::uint32_t> rows, Evaluated& out) = 0;
    // The same of rows that are values, one row after the other. A value need not have its column's type. `rows` is
    // not empty.
    virtual Status evaluate_values(std::span<const Value> cells, std::span<const std::uint32_t> rows,
                                   Evaluated& out) = 0;
    // Columns that the expressions read (by the authoriser): what must be decoded.
    virtual const std::vector<bool>& columns_used() const = 0;
};

// Whether constants make it fail for every event, which compile() does not find out: a LIKE pattern that is too long,
// an ESCAPE of two characters, a JSON path without its $; or a row's number. Errors: invalid_argument; as compile().
Status check_constants(const record::Schema& schema, const std::string& sql, Use use = Use::again,
                       int semantics = since::common_functions);

// The value of an expression that reads no column, as a literal that SQL reads: 'it''s', -7, 0.5, x'00ff', NULL. A REAL
// in the shortest form that reads as the same number. Errors: as compile(), and invalid_argument where it has no value
// or one that no statement can hold; too_large (limits::sql_bytes_max).
Result<std::string> constant_literal(const std::string& sql);

// The CHECK expressions of a schema as the decoder wants them; null when the schema has none. Simple forms
// (detail/native_condition.h) are evaluated natively with SQLite's meaning, the rest by SQLite. Where these would read
// more than `text_bytes_max` of text in one batch, or make a text that is longer, evaluate() answers `overloaded`: no
// function takes longer than its text is long, some ns a byte and json_patch() up to 250, and a schema may have many of
// them.
Result<std::unique_ptr<record::ColumnCheck>> compile_checks(const record::Schema& schema,
                                                            std::size_t text_bytes_max = SIZE_MAX);

}  // namespace weir::store
