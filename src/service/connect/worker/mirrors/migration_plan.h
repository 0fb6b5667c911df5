// Works out the one ALTER TABLE that gives a mirror the shape of its table in the database. A column of the database is
// known by its number, and a column of the mirror by its path, so either side can be renamed. A column of the database
// that takes the name of a dropped one also takes its readers.
//
// A column whose values only a copy can bring is staged: it is added under another name, and gets its own when the copy
// has filled it. A plan drops the staging columns of earlier plans, so nothing about them has to be stored.
// Pure functions.
#pragma once

#include "base/format_rules.h"
#include "connect/worker/mirrors/change_store.h"

#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::connect {

// The columns of a mirror's rows, without _deleted.
std::span<const record::Column> row_columns(const record::Stream& mirror);
const record::Column* column_at(const record::Stream& mirror, const std::string& path);  // null: there is none
bool is_masked_column(const record::Stream& mirror, const record::Column& column);
// Returns the name that a column of the database gets in a mirror. A reserved name, such as _key, becomes _own_key.
std::string mirrored_name(const std::string& column);

// What a plan needs of a FollowedTable and its run.
struct PlannedMirror {
    record::StreamPtr stream;
    const SourceTable& state;
    std::string source;  // its name
    std::int64_t now_ms = 0;
};

struct MigrationOptions {
    // What the plan may do to the mirror.
    bool alters = false;  // rename columns, and drop those that no flow reads
    bool adds = false;
    bool adds_defaults = false;  // in the place of a copy
    bool retypes = false;        // also replace a column, and change the key

    Format created_in = since::local_timestamps;  // of the source
    bool stages_new_columns = false;              // the database's rows may have values in them that were never sent
    std::vector<std::string> read_columns = {};   // by flows, or guarded by PROTECTED
    std::string obstacle = {};                    // why a plan that does more was refused
};

struct MigrationPlan {
    std::vector<std::string> clauses;        // none: the mirror stays as it is
    std::vector<std::string> final_clauses;  // the same without staging, for a dry run; none: it needs no dry run
    std::vector<std::string> key;            // the new one, for which the mirror must be empty; none: it stays
    std::vector<MirroredColumn> columns;     // for SourceTable
    MaskHistory masks;                       // for SourceTable
    std::vector<std::pair<std::size_t, std::string>> added;  // indexes of `columns`, and the names that they get here
    std::vector<StagedColumn> staged;
    bool lacks_values = false;    // only a copy brings them
    std::string replaced_column;  // one of read_columns that gets the values of a new column; empty: there is none
};

// Every plan sets the masks of mirror_masks.h, whatever its options.
// Errors: unsupported (the mirror would not fit), conflict (a MASK cannot apply, or a masked mirror would get an
// unmasked column; no other plan may be tried).
Result<MigrationPlan> plan_migration(const PlannedMirror& table, const adapters::DatabaseTable& now,
                                     const MigrationOptions& options);

// The error of a table that stops because `need` cannot be met.
Error blocked_migration(const PlannedMirror& table, const std::string& need, const std::string& obstacle);
// The error of a table that PROTECTED stops. `refusal`: the text of sql::protected_error().
Error protected_mirror_error(const PlannedMirror& table, std::string_view refusal);

}  // namespace weir::connect
