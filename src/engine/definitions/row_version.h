// What DELETE takes for the key of a table's row. It has the row's values too, so that a row stays if a sender replaces
// it between the search and the entry that erases it.
#pragma once

#include "base/concat.h"

#include <cstddef>
#include <string>

namespace weir::apply {

// An expression over the table's rows in view.db. Of a long value it has the length and the beginning.
inline std::string row_version_sql(std::size_t columns) {
    constexpr std::size_t characters_max = 16'384;
    std::string sql = "hex(_k)";
    for (std::size_t c = 0; c < columns; ++c)
        append_all(sql, " || (quote(length(c", c, ")) || quote(substr(c", c, ", 1, ", characters_max / columns, ")))");
    return sql;
}

}  // namespace weir::apply
