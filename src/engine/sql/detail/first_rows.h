// Finds out whether a statement wants only the first rows of each group of a SELECT. Private to sql/.
//
//   SELECT * FROM (SELECT *, row_number() OVER (PARTITION BY k ORDER BY ts DESC) AS n FROM s) WHERE n <= 3
//
// The same holds for rank(), for a WITH, and for what QUALIFY and DISTINCT ON have become (restructure.h). SQLite still
// numbers the rows, so the scan may give it any others besides those: they get higher numbers, and are dropped.
#pragma once

#include "sql/detail/scan_terms.h"

#include <optional>
#include <string>
#include <vector>

namespace weir::sql {

// Its nodes are those of the SELECT.
struct FirstRows {
    std::vector<ScanNode> partition;
    syntax::Sort sort;  // the first that differs within a group
    std::string limit;  // SQL
};

// `select` reads only the table `shape`, and has no aggregates.
std::optional<FirstRows> first_rows_of(const syntax::Tree& tree, const ScannedSelect& select, const TableShape& shape);

}  // namespace weir::sql
