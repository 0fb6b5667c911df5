// Keeps the masks of a stream of changes through migrations. Its events have the database's names, as in $.after.email.
//
// An inspection knows each column by its number, so the new name of a renamed column gets the masks of its last one.
// A logged change has only names, and can be older or newer than the inspection. It is stored only if each of them is
// masked, is known from an inspection, or is read by a column of the stream. Pure functions.
#pragma once

#include "adapters/database_rows.h"
#include "base/result.h"
#include "connect/detail/model.h"
#include "record/stream.h"

#include <string>
#include <vector>

namespace weir::connect {

// Whether the stream masks some columns of its rows, and not the whole rows.
bool masks_columns(const record::Stream& stream);

// Returns the masks that the stream lacks, although it masks that column in the other row, or by its bare name.
std::vector<record::Mask> masks_for_both_rows(const record::Stream& stream,
                                              const std::vector<adapters::DatabaseColumn>& now);

// Refuses a mask that would hide nothing of `table`. `is_first`: the source has not inspected it before. Later, a mask
// without a column may wait for a migration. Errors: unsupported.
Status check_masks_apply(const record::Stream& stream, const adapters::DatabaseTable& table, bool is_first,
                         const std::string& source);

// Brings `known` up to the inspection `now`, and returns the masks that the stream needs for that. `before`: the
// columns of the previous inspection.
std::vector<record::Mask> follow_masked_names(const record::Stream& stream, SourceTable::KnownNames& known,
                                              const std::vector<MirroredColumn>& before,
                                              const std::vector<adapters::DatabaseColumn>& now);

// Whether the stream may store rows with these columns, which are in the table's order. `source`: the source's name.
// Errors: unsupported.
Status check_masked_names(const record::Stream& stream, const SourceTable& table, const std::vector<std::string>& names,
                          const std::string& source);

}  // namespace weir::connect
