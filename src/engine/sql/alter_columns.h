// Which column of a stream or a table is which, after ALTER has renamed, dropped or added some.
#pragma once

#include "record/schema.h"

#include <string>
#include <vector>

namespace weir::sql {

// The columns of `from` that `to` lacks, or reads in another way.
std::vector<std::string> changed_columns(const record::Schema& from, const record::Schema& to);

}  // namespace weir::sql
