// What the writer and the reader of Parquet files share. The format: github.com/apache/parquet-format.
//
//   "PAR1" | row group: {column chunk: [dictionary page] data page} ... | footer | its length u32 | "PAR1"
//
// Columns are flat. Pages are of version 1, and compressed with zstd.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace weir::parquet {

// Timestamps are in UTC, a date is days since 1970, and `real` is a DOUBLE. read_chunk() has no type from
// `decimal` on.
enum class Type : std::uint8_t {
    boolean,
    int32,
    int64,
    real,
    timestamp_ms,
    timestamp_us,
    date,
    text,
    json,
    blob,
    decimal,
    real32,
    uuid,
    time_us,             // since midnight
    local_timestamp_us,  // without a time zone
};

// With Parquet's numbers.
enum class Physical : std::uint8_t { boolean, int32, int64, int96, real32, real, bytes, fixed };

constexpr Physical physical_of(Type type) {
    if (type == Type::boolean) return Physical::boolean;
    if (type == Type::int32 || type == Type::date) return Physical::int32;
    if (type == Type::real) return Physical::real;
    if (type == Type::real32) return Physical::real32;
    if (type == Type::decimal || type == Type::uuid) return Physical::fixed;
    return type >= Type::text && type <= Type::blob ? Physical::bytes : Physical::int64;
}

enum class Layout : std::uint8_t {
    portable,  // only what every reader knows: plain values and dictionaries
    // Also delta-coded integers, and a CRC-32C in the unused bytes before each chunk and the footer. Parquet's own
    // checksums cover neither page headers nor the footer.
    checked,
};

struct Field {
    std::string name;
    Type type = Type::text;
    std::int32_t id = -1;  // Iceberg's field id; -1: none
    bool is_required = false;
    std::uint8_t precision = 0, scale = 0;  // of a decimal: at most 38 digits
    bool operator==(const Field&) const = default;
};

struct ColumnStatistics {
    std::int64_t values = 0;  // NULLs included
    std::int64_t nulls = 0;
    std::int64_t stored_bytes = 0;
    // Numbers are little-endian, text is as it is. Both are absent without values, with a NaN, for a decimal, or if one
    // of them is longer than 64 bytes.
    std::optional<std::string> min = {}, max = {};
};

}  // namespace weir::parquet
