// Tells which expressions depend only on the day, or on another unit, that a time is in. So a day's name has one value
// in each group of GROUP BY date(ts). Private to binder/.
#pragma once

#include "syntax/tree.h"

#include <cstdint>
#include <optional>

namespace weir::sql::binder {

enum class Grain : std::uint8_t { none, year, quarter, month, day, hour, minute, finer };

struct CalendarPart {
    const syntax::Expr* time = nullptr;
    Grain needs = Grain::finer;  // its value is the same for all times in one such unit
    Grain fixes = Grain::none;   // times that give the same value are in one such unit
};

// Returns nothing for any other expression, and for one that names a time zone.
std::optional<CalendarPart> calendar_part(const syntax::Expr& written);

}  // namespace weir::sql::binder
