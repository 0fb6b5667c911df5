// How columns follow a schema in data format 6. Apply must do exactly what version 0.5 does until format 7 is in force,
// so this must not change. schema_changes.h has today's rule.
#pragma once

#include "planner/schema_columns.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

namespace weir::apply {

// Adds the columns that cannot read their fields in the new version. Each starts as a copy of `blank`. Only a stream
// with ON ERROR KEEP gets misfits of types, because any other rejects a value that does not fit.
void add_misfits(const record::Schema& schema, const VersionChange& change, const ColumnMisfit& blank,
                 std::vector<ColumnMisfit>& misfits);

// Adds a misfit for each flow that reads a member of a JSON column only by a name that the new version has changed.
// The column itself fits, so such a misfit is `mended`. Its `obstacle` is the member's old path, and `wanted` the new.
void add_member_misfits(const Definitions& present, const record::Stream& stream, const VersionChange& change,
                        std::int64_t since_ms, std::vector<ColumnMisfit>& misfits);

// Before format 6 no column followed its schema. This finds the misfits of that time, and gives `put` the bindings.
Status note_earlier_misfits(const Definitions& present, const std::shared_ptr<const ObjectMap>& objects,
                            const std::function<Status(const log::ObjectPut&)>& put);

}  // namespace weir::apply
