// Rows as messages: DataRow, or the CopyData of COPY TO.
#pragma once

#include "postgres/command.h"
#include "postgres/values.h"

#include <optional>
#include <span>
#include <string>
#include <vector>

namespace weir::postgres {

// Borrows what it is made of.
struct RowWriter {
    std::span<const pgsql::Column> columns;
    const std::vector<bool>& binary;
    const std::optional<CopyOptions>& copy;
    TimeZone zone;

    void begin_copy(std::string& out) const;
    // Errors: a value does not fit its column's type. Nothing is appended then.
    Checked<> put_row(std::string& out, std::span<const store::Value> values, bool is_first) const;
    void end_copy(std::string& out, bool is_empty) const;
};

}  // namespace weir::postgres
