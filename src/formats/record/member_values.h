// What `->>` gives for one member of a JSON column, in each row of a batch (ColumnList::member).
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

namespace weir::record {

struct MemberValues {
    enum class Kind : std::uint8_t { null, integer, real, text };
    struct Cell {
        Kind kind = Kind::null;
        std::uint16_t code = 0;   // rows with the same code have the same value
        std::int64_t number = 0;  // of a real: its bits
        std::string_view text;    // valid as long as the batch is
    };
    std::vector<Cell> rows;
};

}  // namespace weir::record
