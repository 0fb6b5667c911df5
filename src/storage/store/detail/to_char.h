// The formats of PostgreSQL's to_char(), in English and UTC (its manual, "Data Type Formatting Functions"). A pattern
// that we do not have is an error, never text. Private to store/.
#pragma once

#include "base/result.h"

#include <cstdint>
#include <string>
#include <string_view>

namespace weir::store::detail {

// `ms` is a calendar time (record::is_calendar_time). Errors: invalid_argument.
Result<std::string> time_to_char(std::int64_t ms, std::string_view format);

// The hours include the days unless the format has DD. Errors: invalid_argument.
Result<std::string> interval_to_char(std::int64_t ms, std::string_view format);

// `number` is decimal: "-12.5", "1.0e+20". Errors: invalid_argument.
Result<std::string> number_to_char(std::string_view number, std::string_view format);

}  // namespace weir::store::detail
