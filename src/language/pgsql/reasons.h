// What an error's reason means on the PostgreSQL port.
#pragma once

#include "base/result.h"

#include <cstdint>
#include <string_view>

namespace weir::pgsql {

// Whether an INSERT or DELETE that cannot be translated may run with the meaning of our own dialect.
enum class Fallback : std::uint8_t {
    allowed,
    not_for_delete,  // its condition would hold for more rows than were meant
    never,
};

// The SQLSTATE. Empty: the reason has none of its own, and the error's code decides.
std::string_view state_of(Reason reason);
Fallback fallback_of(Reason reason);

}  // namespace weir::pgsql
