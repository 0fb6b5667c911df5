// Grouping below SQLite: a query that counts and sums the rows of one table, to a query over groups of them. Whoever
// reads the table adds up, row by row, what SQLite would have been handed row by row.
//
//   SELECT status, count(*), sum(bytes) FROM access WHERE ts >= 5 GROUP BY status
//   SELECT status, coalesce(sum("weir 1"), 0) AS "count(*)", weir_sum("weir 2") AS "sum(bytes)" FROM "access grouped"
//   AS access WHERE "weir 0" = 5 GROUP BY status
//
// SQLite still does all that has a meaning in SQL: it filters, groups, sorts and compares groups in the place of rows.
// That is right however finely a group is cut, for every column that stands outside of an aggregate is one that the
// rows of a group share. So a reader may hand out what it has at any time, and go on.
#pragma once

#include "sql/rewrite.h"

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {

struct GroupedColumn {
    enum class Kind : std::uint8_t {
        value,      // what all rows of a group have in `column`
        bucket,     // likewise bucket(column, size_ms)
        rows,       // how many they are
        count,      // of them, those that have the column
        sum,        // as weir_sum(), weir_total() and weir_avg() take it
        least,      // min()
        greatest,   // max()
        condition,  // rows are read for which `column comparison X` is true; X is what this column equals
    };
    Kind kind = Kind::value;
    std::string name;    // in the grouped table
    std::string column;  // of the table, as it writes it; of `rows` empty
    std::int64_t size_ms = 0;
    std::string comparison;  // "=", "<", "<=", ">" or ">="
};

struct GroupedQuery {
    std::string sql;
    std::string table;  // whose rows are grouped
    std::string name;   // by which `sql` reads the groups
    std::vector<GroupedColumn> columns;
};

// `sql` and `find` as they came from and went to rewrite_query(). Nothing: the query is of another kind (more than one
// SELECT or table, a window, DISTINCT rows, an aggregate of an expression, a function that is not known to answer the
// same for the same values), or names nothing to add up.
std::optional<GroupedQuery> group_below(const std::string& sql,
                                        const std::function<const TableShape*(std::string_view name)>& find);

}  // namespace weir::sql
