// The one table that says which doubts refuse a statement, on every port. A doubt is a warning of the class `doubt`.
//
// Apply never asks it, so a stored flow keeps running, and a replay meets no refusal.
#pragma once

#include "base/result.h"
#include "base/warning.h"

#include <cstdint>
#include <string_view>

namespace weir {

// A doubt that is refused in one use is also refused in the uses behind it.
enum class SqlUse : std::uint8_t {
    query,       // also each run of a saved query, a tile, an alert, a plain view or a refreshed view
    definition,  // also saving a query or a dashboard
    change,      // INSERT, UPDATE or DELETE
};

bool is_refused(WarningCode code, SqlUse use);

// Returns the error that a doubt becomes. `effect` is a sentence that ends it, or empty.
Error refusal_of_doubt(const Warning& doubt, std::string_view effect = {});

// Errors: invalid_argument, for the first of the warnings that this use refuses.
Status refuse_doubts(SqlUse use, const Warnings& warnings, std::string_view effect = {});

}  // namespace weir
