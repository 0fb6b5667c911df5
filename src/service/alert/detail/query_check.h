// The query of a user's alert. Both functions block, and run it with the scope of the key that made the alert.
#pragma once

#include "alert/alerts.h"
#include "alert/detail/model.h"

#include <atomic>
#include <optional>
#include <vector>

namespace weir::alert {

// Nothing: the check could not tell, and the state stays as it is.
using Findings = std::optional<std::vector<Finding>>;

// One finding if the query returns rows or fails.
Findings check_query(const Parts& parts, const Definition& definition, const std::atomic<bool>& is_stopping);

// Errors: those of the query, with positions in its CREATE statement.
Status compile_query(const Parts& parts, const Definition& definition);

}  // namespace weir::alert
