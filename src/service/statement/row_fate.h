// What a statement does to the rows or events that an object has. A plan says it of each step, and an answer of its
// statement.
#pragma once

#include "base/result.h"
#include "base/warning.h"
#include "catalog/catalog.h"
#include "planner/view_inputs.h"
#include "sql/statement.h"

#include <cstdint>
#include <string>
#include <vector>

namespace weir::statement {

struct RowFate {
    // `none`: the statement concerns no rows that exist. `same` and `may_differ`: they are computed again.
    enum class Kind : std::uint8_t { none, kept, same, may_differ, lost };
    Kind kind = Kind::none;
    std::string notice = {};  // says that, and why
    Warnings warnings = {};   // where its sender may not expect it

    const char* word() const;  // the name of its kind; empty for `none`
};

// Whether row_fate() asks about the past for this statement.
bool needs_pasts(const sql::Statement& statement);

// `present` is as it is before the statement. The result only counts if the statement then changes something.
// Errors: conflict, for an ALTER that could not keep the values of the other columns.
Result<RowFate> row_fate(const catalog::CatalogSnapshot& present, const apply::FindPast& past_of,
                         const sql::Statement& statement);

}  // namespace weir::statement
