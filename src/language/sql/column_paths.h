// Columns with several paths: `distance INTEGER FROM '$.km' OR '$.distance'`.
//
// A further path only gives a value to events that had none, so a column may gain one while flows read it. All paths of
// a column have the same MASK.
//
// A name that stored events use otherwise is read only in later events. Those before keep the column's earlier paths.
//
// The last path may be '$', for an event that is a bare value such as 21.5. No MASK applies to that one.
//
// Derived streams that copy whole events gain the path in the same entry (apply/altering/gained_paths.cc).
#pragma once

#include "base/result.h"
#include "record/schema.h"
#include "sql/stream_statements.h"
#include "sql/view_statements.h"

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {

constexpr std::size_t column_paths_max = 8;

// Returns what follows FROM: `'$.km' OR '$.distance'`, or `KEY`.
std::string source_text(const record::Column& column);
// Returns the SQL for the text that a column with MATCH reads. `member` is the SQL for its whole member.
std::string match_sql(const record::Column& column, const std::string& member);
// Returns the path of the top-level member with this name.
record::ColumnPath member_path(const std::string& name);
// Whether one of the paths leads through the other, or both are the same.
bool paths_overlap(const std::vector<record::PathStep>& a, const std::vector<record::PathStep>& b);

bool is_masked(const std::vector<record::Mask>& masks, const record::Column& column);  // all of it, or a part
std::string masks_text(const std::vector<record::Mask>& masks);                        // " MASK (...)", or nothing
// Adds the masks that `from` has and `to` lacks, at `to`.
void copy_masks(std::vector<record::Mask>& masks, const record::ColumnPath& from, const record::ColumnPath& to);

// Returns why the column cannot also read a path that it lacks. Empty: it can.
std::string further_path_fault(const record::Column& column, const record::ColumnPath& path,
                               const std::vector<record::Mask>& masks);
// Stored events are read by the path too. Errors: conflict, with the text of further_path_fault().
Status add_path(record::Column& column, const record::ColumnPath& path, const std::vector<record::Mask>& masks);
// Gives the column these paths for later events. Apply completes the change (alter_columns.h).
void set_later_paths(record::Column& column, std::vector<record::ColumnPath> paths);

// Whether stored events keep their values: `to` reads them by the paths of `from`, and perhaps by more after those.
bool keeps_paths(const record::Column& from, const record::Column& to);
// Whether it has more, or others for later events.
bool gains_paths(const record::Column& from, const record::Column& to);

// A definition need not list all paths that a column has got since. If `wanted` lists some paths of `stored` in their
// order, and then only new ones, this gives it the others too. False: it reads something else, and stays as it is.
bool adopt_paths(record::Column& wanted, const record::Column& stored);

// Gives a derived stream that copies whole events the paths that its source has gained. False: it needs none.
// Errors: conflict.
Result<bool> copy_gained_paths(CreateStream& copy, const record::Schema& before, const record::Schema& after);

std::string log_role_text(const record::Column& column);  // " LOG MESSAGE", or ""

}  // namespace weir::sql
