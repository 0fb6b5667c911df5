// INSERT, UPDATE and DELETE, as plain values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace weir::sql {

// An expression as it was written, and where it begins in the statement that was parsed.
struct WrittenExpression {
    std::string text = {};  // empty: there is none
    std::int64_t position = 0;
};

// SET column = value
struct Assignment {
    std::string column;
    WrittenExpression value = {};  // none: DEFAULT
    bool is_excluded = false;      // the value is EXCLUDED.column
};

// An item of RETURNING.
struct ReturnedColumn {
    std::string name;  // empty: *
    std::string alias = {};
};

struct OnConflict {
    std::vector<std::string> key = {};         // empty: the clause names none
    std::vector<Assignment> assignments = {};  // none: DO NOTHING
    WrittenExpression condition = {};
    bool fails = false;  // DO FAIL, which has nothing else
};

struct Insert {
    std::string name;
    std::vector<std::string> columns;  // empty: all
    std::string query;
    std::int64_t query_position = 0;  // in the statement that was parsed
    // Set if it names no columns, and the query is no more than SELECT * FROM source [WHERE condition].
    std::string source, condition;
    std::string alias = {};
    std::optional<OnConflict> on_conflict = {};
    std::vector<ReturnedColumn> returning = {};
};

struct Update {
    std::string name;
    std::string alias = {};
    std::vector<Assignment> assignments = {};
    WrittenExpression condition = {};
    std::vector<ReturnedColumn> returning = {};
};

struct DeleteRows {
    std::string name;
    std::string condition;
    std::int64_t condition_position = 0;  // in the statement that was parsed
    bool cascade = false;
    bool is_explained = false;  // EXPLAIN DELETE only counts
    bool forgets_ids = false;   // FORGET IDS: the events can be sent again
    std::vector<ReturnedColumn> returning = {};
};

}  // namespace weir::sql
