// A table that is not in SQLite: a pruned scan that others implement (a stream over its segments, rows of a sys table).
#pragma once

#include "base/result.h"
#include "store/value.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::store {

struct SourceColumn {
    std::string name;
    std::string sql_type;  // "INTEGER", "TEXT", "TIMESTAMP" ...: what decltype says
    bool hidden = false;
};

enum class Comparison : std::uint8_t { eq, gt, ge, lt, le, one_of };

// column <op> value, joined by AND. The value has the column's type: an integer for INTEGER, TIMESTAMP and BOOLEAN, a
// real for REAL, text for TEXT and JSON, a blob for BLOB. What does not fit is widened (c > 10.5 arrives as c >= 10) or
// not handed down; NULL never arrives, nor a comparison of text under another collation than BINARY.
struct Constraint {
    int column = 0;
    Comparison op = Comparison::eq;
    Value value;                     // valid during open_scan
    std::vector<Value> values = {};  // of one_of, in the place of `value`: c IN (values)
};

// The numbers that SQLite's plan shows ("VIRTUAL TABLE INDEX 1"): rows are found by TableSource::key(), or by columns
// that another table's equal. Those are kept in a hash table from the second time on that the statement asks.
constexpr int found_by_key = 1;
constexpr int found_by_values = 2;

// When a join puts the rows of a source into a hash table.
enum class Keeping : std::uint8_t {
    when_asked_again,
    at_once,  // and if it scans them all for each row of another table, from the second time on
    always,   // also without a join. The statement then opens only one scan, which has all columns
};

class Scan {
  public:
    virtual ~Scan() = default;
    virtual Result<bool> next() = 0;      // moves to the next row; false at the end
    virtual Value column(int index) = 0;  // of the present row, valid until next()
    // Of the present row: the same number in every scan of the table, and no other row's. For `a OR b` SQLite may scan
    // twice, and knows by it what it has had.
    virtual std::int64_t row_id() = 0;
};

class TableSource {
  public:
    virtual ~TableSource() = default;
    virtual const std::vector<SourceColumn>& columns() const = 0;
    // Columns worth handing down as constraints (others stay with SQLite). SQLite checks every constraint again.
    virtual bool can_prune(int /*column*/, Comparison) const { return false; }
    // Columns by which open_scan() finds the few rows that have their values, without a look at the others: handed down
    // where a query binds each of them by `eq` or `one_of`, else none of them. Empty: there are none.
    virtual std::vector<int> key() const { return {}; }
    // The column that the table is sorted by: a scan for one value of it reads the rows that it yields, where others
    // read the whole table. -1: there is none.
    virtual int sorted_by() const { return -1; }
    virtual Keeping keeping() const { return Keeping::when_asked_again; }
    // Of a source that is always kept: `column MATCH value` is a hint, which says that the join only wants rows where
    // the column compares so with the value, or holds a BLOB. Other rows may pass too. nullopt: MATCH is an error.
    virtual std::optional<Comparison> hint_of(int /*column*/) const { return std::nullopt; }
    // `used[c]`: column c will be asked for. Errors: anything a read can hit.
    virtual Result<std::unique_ptr<Scan>> open_scan(const std::vector<bool>& used,
                                                    const std::vector<Constraint>& constraints) = 0;
    virtual std::int64_t estimated_rows() const = 0;
    // What open_scan would read, in words, for EXPLAIN: "partitions 0, 1 of 4; ...". Empty: nothing worth telling.
    virtual std::string describe(const std::vector<bool>& /*used*/, const std::vector<Constraint>&) const { return {}; }
    // About how many different values a column has, for the order of a join. 0: unknown.
    virtual std::int64_t distinct_values(int /*column*/) const { return 0; }
};

}  // namespace weir::store
