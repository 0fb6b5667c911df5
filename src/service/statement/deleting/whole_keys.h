// Recognises a DELETE that names rows of a declared table by their whole keys (definitions/erased_keys.h).
#pragma once

#include "statement/detail/run.h"

#include <optional>
#include <string>
#include <vector>

namespace weir::statement {

// Returns the stored keys (`_k`) in ascending order, if the condition has exactly one = or IN with constants for each
// column of the key. Returns nothing if it says anything else, converts a value, or has too many keys for one entry.
std::optional<std::vector<std::string>> whole_keys_of(const Run& run, const record::Stream& table,
                                                      const sql::DeleteRows& deletion);

}  // namespace weir::statement
