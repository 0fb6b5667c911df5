// Reads the Parquet files that parquet/writer.h writes. values.h also reads those of other programs. Any thread.
#pragma once

#include "base/result.h"
#include "parquet/chunk.h"
#include "parquet/format.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace weir::parquet {

struct Source {
    std::uint64_t size = 0;
    // Reads fewer bytes only at the end of the file.
    std::function<Result<std::size_t>(std::uint64_t offset, std::span<char> out)> read_at;
    Layout layout = Layout::portable;
    std::size_t rows_max = group_rows_max;  // of a row group; more only for values.h
};

struct Footer {
    // What a column's logical type, or else its converted type, says about its values.
    enum class Meaning : std::uint8_t {
        none,
        text,
        json,
        list,
        map,
        decimal,
        date,
        time,
        timestamp,
        unsigned_integer,
        uuid,
        real16,
        interval
    };
    struct Column {
        std::string name;
        Physical type = Physical::bytes;
        bool is_required = false;
        std::int64_t id = -1, fixed_bytes = 0;
        bool is_repeated = false;
        std::int64_t children = 0;  // of a group
        Meaning meaning = Meaning::none;
        std::int64_t precision = 0, scale = 0;  // of a decimal; a time has 3, 6 or 9 as its scale
        bool is_utc = true;                     // of a timestamp
    };
    struct StoredChunk {
        std::uint64_t offset = 0;
        ColumnStatistics statistics;
        std::int64_t codec = 0;
    };
    struct RowGroup {
        std::size_t rows = 0;
        std::vector<StoredChunk> chunks;  // one for each column
    };
    std::vector<Column> schema;   // its root, and all groups and columns, depth first
    std::vector<Column> columns;  // those that have values
    std::vector<RowGroup> row_groups;
    std::vector<std::pair<std::string, std::string>> metadata;
};

// Errors of both: corrupt, and those of `read_at`.
Result<Footer> read_footer(const Source& source);
Result<Chunk> read_chunk(const Source& source, const Footer& footer, std::size_t row_group, std::size_t column);

}  // namespace weir::parquet
