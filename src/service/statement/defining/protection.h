// The checks of PROTECTED that need a statement as it was sent (sql/protection.h).
#pragma once

#include "base/warning.h"
#include "statement/detail/run.h"

#include <cstdint>
#include <string>
#include <vector>

namespace weir::statement {

// Errors: conflict, if the condition reads no column of its target, and a protected relation would lose data by it.
// TRUNCATE arrives as such a DELETE.
Status check_protection(const Run& run, const sql::DeleteRows& deletion);

// Errors: conflict, if a protected flow of any shard depends on the plain view; those of a shard that does not answer.
// Other plain views follow a rename, so that is refused only if a refreshed view names this one itself.
enum class PlainViewChange : std::uint8_t { replace, drop, rename };
Status check_protection(const Run& run, const std::string& plain_view, PlainViewChange change);

// After `FROM orders`, the word PROTECTED is a valid alias.
Warnings protected_alias_doubts(const Run& run, const sql::Statement& statement);

}  // namespace weir::statement
