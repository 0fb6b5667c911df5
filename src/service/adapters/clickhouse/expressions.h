// Finds the functions and columns of an expression, in the form in which ClickHouse's system tables print it.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace weir::adapters {

struct ClickHouseNames {
    std::vector<std::string> functions;
    std::vector<std::string> columns;  // without quotes. Keywords such as AND are among them
    std::vector<std::string> texts;    // the string literals, without quotes
};
ClickHouseNames clickhouse_names_in(std::string_view expression);

// Each name that a statement gives with AS, also in a subquery, and the expression that it stands for.
std::multimap<std::string, std::string> clickhouse_aliases_in(std::string_view statement);

// Whether the result of this function is known to depend only on its arguments. Older servers cannot be asked, and new
// ones keep adding functions, so an unknown function does not count.
bool is_deterministic_in_clickhouse(std::string_view function);

}  // namespace weir::adapters
