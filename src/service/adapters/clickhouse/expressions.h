// Finds the functions and columns of an expression, in the form in which ClickHouse's system tables print it.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace weir::adapters {

struct ClickHouseNames {
    std::vector<std::string> functions;
    std::vector<std::string> columns;  // without quotes. Keywords such as AND are among them
};
ClickHouseNames clickhouse_names_in(std::string_view expression);

// Whether the result of this function is known to depend only on its arguments. Older servers cannot be asked, and new
// ones keep adding functions, so an unknown function does not count.
bool is_deterministic_in_clickhouse(std::string_view function);

}  // namespace weir::adapters
