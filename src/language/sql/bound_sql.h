// Stored SQL with its binding: the columns that its tables had when it was saved. The binder reads the text with those
// columns and with the present ones, and each name must mean the same both times.
//
// Qualifying the names would not do: after a DROP COLUMN, `s.a` can be a member of an event or the column of an outer
// `s`. A binding holds no result of the binder, so it stays valid when the binder's rules change.
#pragma once

#include "base/result.h"
#include "binder/reads.h"
#include "binder/rewrite.h"
#include "record/stream.h"

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {

// Returns a text for each column that stays the same through renames, and that no other column of the source has.
std::vector<std::string> column_identities(const record::Stream& source);

// A name that no longer means what it did.
struct Drift {
    Error error;
    bool is_within_table = false;  // each such name is now another column of the same table
};

// Whether a new column reads something other than the event's member of its name.
using HasOtherPath = std::function<bool(const std::string& table, const std::string& column)>;

struct BoundSql {
    struct Table {
        std::string name;
        std::vector<std::string> columns = {};  // empty: it has not existed yet
        std::size_t hidden = 0;                 // as in TableShape
        bool has_members = false;               // its `payload` is JSON
        // What its columns are called now, after renames that the text has not followed. Empty: there was none.
        std::vector<std::string> renamed = {};
        // Of the first columns, as in TableShape. They show a rename that nobody has noted, as in another shard.
        std::vector<std::string> identities = {};
        // A column that the text reads, and that another one has replaced since the text was saved. Empty: none.
        std::string replaced = {};
        // Dropped columns that the text reads, and that only declared the event's member of their name. Each of these
        // names may now be that member, or a newer column.
        std::vector<std::string> undeclared = {};
        bool operator==(const Table&) const = default;
    };

    std::string sql;                 // a query or a script. Statements other than queries are not bound
    std::string columns = {};        // of a plain view: "(a, b)", or empty
    std::vector<Table> tables = {};  // empty if it is not bound
    bool has_old_rules = false;      // its queries have semantics_of_old_query, unless they state another

    // In these, a table that `find` does not know keeps the columns that it had.
    BoundSql bound_to(const FindShape& find) const;
    // Parses nothing while all tables have their old columns. A member may become a column of the same table.
    std::optional<Drift> drift(const FindShape& find, const HasOtherPath& has_other_path) const;

    // Returns the text with the new names, and with the old names of its results. Errors: as renamed_in_query().
    Result<BoundSql> restated(const Renaming& renaming) const;
    void note(const Renaming& renaming);  // records a rename, and leaves the text unchanged
    void note_undeclared(std::string_view table_name, const std::string& column);  // if the text names that column

    bool has_replaced_column(const BoundSql& present) const;  // in bound_to(), a name has another identity
    void note_replaced_columns(const BoundSql& before);       // `*this` is the result of before.bound_to()
    std::string replacement_doubt() const;                    // a sentence without its subject; empty: none
    std::string meanings() const;                             // what each name means, as text for comparisons
    // Returns the columns of its result. Nothing: a table is unknown, or it is no query.
    std::optional<TableShape> result_shape(const FindShape& find) const;
};

}  // namespace weir::sql
