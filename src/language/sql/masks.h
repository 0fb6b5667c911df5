// Lists of masks. A mask ends only by a statement that names its path, so whatever replaces a list compares it first.
#pragma once

#include "base/result.h"
#include "record/schema.h"

#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {

// Returns the masks of `from` that `to` lacks, or has in a weaker or another form, except for the paths in `dropped`.
std::vector<record::Mask> missing_masks(const std::vector<record::Mask>& from, const std::vector<record::Mask>& to,
                                        const std::vector<record::ColumnPath>& dropped = {});
// Refuses a mask that `before` lacks, and that has the name of an unmasked column which reads another member. It would
// mask nothing of that column. Errors: invalid_argument.
Status check_masks_reach_columns(const std::vector<record::Mask>& before, const record::Schema& schema);
std::string drop_masks_text(const std::vector<record::Mask>& masks);  // DROP MASK ('$.a', '$.b')
// Reads what masks_text() has written. Errors: invalid_argument.
Result<std::vector<record::Mask>> masks_of_text(std::string_view text);

}  // namespace weir::sql
