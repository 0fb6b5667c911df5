// The doubtful names of a statement in PostgreSQL's dialect. They are looked for in the text as it was sent,
// because the translation qualifies every name.
#pragma once

#include "binder/names.h"

#include <string_view>

namespace weir::pgsql {

// As sql::doubtful_names().
sql::DoubtfulNames doubtful_names(std::string_view text, bool is_change, const sql::FindShape& find);

}  // namespace weir::pgsql
