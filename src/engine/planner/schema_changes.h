// One rule for a new version of a schema, from format 7 on. The version is resolved against the previous one
// (schemas/resolution.h), and the stream's binding keeps each path that has changed. A column follows a change that
// keeps the value's meaning. Whatever reads a changed path and has not followed is incomplete, until ACCEPT.
//
// Health compares the kept paths with what columns, flows and queries read, so it also checks readers created later.
#pragma once

#include "definitions/registry.h"
#include "record/schema.h"
#include "schemas/resolution.h"

#include <cstdint>
#include <string>
#include <vector>

namespace weir::apply {

using PathSteps = std::vector<record::PathStep>;
std::string path_of_steps(const PathSteps& steps);  // "$.items[0].price"

// Adds what the columns need to follow these changes of one version. Each misfit starts as a copy of `blank`.
void add_followed_changes(const record::Schema& schema, const std::vector<SchemaChange>& changes,
                          const ColumnMisfit& blank, std::vector<ColumnMisfit>& misfits);

// Returns the numbers of the columns that are NULL in a version with these changes. `previous` has those of the version
// before it.
std::vector<std::uint32_t> null_columns_of(const record::Schema& schema, const std::vector<SchemaChange>& changes,
                                           std::vector<std::uint32_t> previous);

// A value that a column, a flow or a query reads.
struct ValueRead {
    enum class By : std::uint8_t { column, flow, query };
    By by = By::column;
    const record::Column* column = nullptr;
    PathSteps within = {};  // the column's JSON
};
struct MissedChange {
    const SchemaChange* change = nullptr;  // null: the reader gets the right values from all versions
    ValueRead read = {};
    PathSteps other_path = {};  // after a rename: the path in the record that it does not read
};
// Returns the first change that a reader has not followed. `reads` are all that it reads of one stream.
MissedChange missed_change(const std::vector<SchemaChange>& changes, const std::vector<ValueRead>& reads,
                           bool keeps_all);

}  // namespace weir::apply
