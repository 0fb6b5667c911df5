// What DELETE takes for the key of a table's row. It has the row's values too, so that a row stays if a sender replaces
// it between the search and the entry that erases it.
#pragma once

#include <cstddef>
#include <string>

namespace weir::apply {

// An expression over the table's rows in view.db. Of a long value it has the length and the beginning.
inline std::string row_version_sql(std::size_t columns) {
    constexpr std::size_t characters_max = 16'384;
    std::string sql = "hex(_k)";
    for (std::size_t c = 0; c < columns; ++c) {
        const std::string name = "c" + std::to_string(c);
        sql.append(" || (quote(length(").append(name).append(")) || quote(substr(").append(name);
        sql.append(", 1, ").append(std::to_string(characters_max / columns)).append(")))");
    }
    return sql;
}

}  // namespace weir::apply
