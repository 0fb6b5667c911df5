// INSERT, UPDATE and DELETE, as plain values. They are the parts of a syntax::Change, from which queries are composed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {

// A part of a statement as it was written, and where it begins there.
struct WrittenExpression {
    std::string text = {};  // empty: there is none
    std::int64_t position = 0;

    std::int64_t end() const { return position + std::ssize(text); }
    WrittenExpression between(std::int64_t from, std::int64_t to) const {  // both count in the statement
        return {text.substr(static_cast<std::size_t>(from - position), static_cast<std::size_t>(to - from)), from};
    }
};

struct WrittenParameter {
    WrittenExpression written;
    std::size_t number = 0;  // from 1 on
};

// SET column = value
struct Assignment {
    std::string column;
    WrittenExpression value = {};  // none: DEFAULT
    bool is_excluded = false;      // the value is EXCLUDED.column
};

struct ReturnedItem {
    struct Name {
        WrittenExpression written;
        std::vector<std::string> path;
    };
    WrittenExpression value;
    std::optional<std::string> alias = {};
    std::optional<std::string> star = {};  // the t of t.*; empty for * alone
    std::vector<Name> names = {};          // of the columns and members that it reads, in the order of the text

    bool is_name() const { return names.size() == 1 && names[0].written.text == value.text; }
};

// The other clauses of a SELECT ... FOR UPDATE, whose items are those of RETURNING.
struct Selection {
    WrittenExpression head = {};  // from SELECT to the last item
    WrittenExpression order_by = {}, limit = {}, offset = {};
    bool merges_rows = false;  // by DISTINCT, an aggregate or a window function
};

// What INSERT, UPDATE and DELETE have in common.
struct RowChange {
    std::string name = {}, alias = {};
    WrittenExpression from = {}, where = {};  // an INSERT has neither. `from` is also USING
    std::vector<ReturnedItem> returning = {};
    std::optional<Selection> selection = {};        // the statement changes nothing
    std::vector<WrittenParameter> parameters = {};  // in the order of the text
    bool allows_stale = false;                      // ALLOW STALE: what it reads may have any health

    const std::string& qualifier() const { return alias.empty() ? name : alias; }
};

struct OnConflict {
    std::vector<std::string> key = {};         // empty: the clause names none
    std::vector<Assignment> assignments = {};  // none: DO NOTHING
    WrittenExpression condition = {};
};

struct Insert : RowChange {
    // In `query`, this replaces each DEFAULT of VALUES. It has the same length, so positions in errors stay right.
    static constexpr std::string_view default_text = "NULL   ";
    struct Default {
        std::size_t row = 0, column = 0;
    };
    std::vector<std::string> columns;  // empty: all
    std::string query;
    std::int64_t query_position = 0;  // in the statement that was parsed
    std::vector<Default> defaults;    // in the order of the text
    // Set if it names no columns, and the query is no more than SELECT * FROM source [WHERE condition].
    std::string source, condition;
    std::optional<OnConflict> on_conflict;
    bool replaces = false;  // OR REPLACE
};

// Also SELECT ... FOR UPDATE, which assigns nothing.
struct Update : RowChange {
    std::vector<Assignment> assignments;
};

struct DeleteRows : RowChange {
    std::string condition;                // over the target alone: WHERE, and with USING an EXISTS around it
    std::int64_t condition_position = 0;  // added to a position in its WHERE, it gives the one in the statement
    bool cascade = false;
    bool is_explained = false;                 // EXPLAIN DELETE only counts
    bool forgets_ids = false;                  // FORGET IDS: the events can be sent again
    bool keeps_history = false;                // KEEP HISTORY: it changes rows, and erases nothing
    bool rebuilds = false;                     // REBUILD: flows become what they would be without the events
    bool keeps_results = false;                // KEEP RESULTS: all flows stay as they are
    std::vector<std::string> kept_flows = {};  // REBUILD KEEP RESULTS OF
};

// Reads the name of a DELETE that without_literals() has recorded, and whether it may have freed ids. Such a text may
// not parse, as with `INTERVAL ?`. Nothing: it is no DELETE.
std::optional<DeleteRows> recorded_deletion(std::string_view text);

}  // namespace weir::sql
