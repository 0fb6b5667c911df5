// The partitions of an Iceberg table (table spec, "Partition Transforms" and appendix B). Pure functions.
#pragma once

#include "parquet/format.h"
#include "store/value.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace weir::adapters {

using PartitionValue = std::variant<std::monostate, std::int64_t, std::string>;  // the first is NULL
using Partition = std::vector<PartitionValue>;                                   // one for each field of a spec

struct PartitionField {
    enum class Transform : std::uint8_t { identity, bucket, truncate, year, month, day, hour, always_null };

    // `spelled` is such as "bucket[16]". Returns nothing if the sink cannot compute that for a column of this type.
    static std::optional<PartitionField> of(std::string_view spelled, parquet::Type column_type);

    parquet::Type result_type() const;
    PartitionValue apply(const store::Value& stored) const;  // to what stored_value() returns
    bool operator==(const PartitionField&) const = default;

    Transform transform = Transform::identity;
    std::int32_t width = 0;  // of bucket and truncate
    parquet::Type source_type = parquet::Type::text;
    std::optional<std::size_t> source = {};  // among the sink's fields; nothing: the sink leaves that column NULL
    std::string name = {};
    std::int32_t id = 0;
};

struct PartitionSpec {
    std::int64_t id = 0;
    std::vector<PartitionField> fields = {};
    bool is_daily = false;  // it is what the sink gives a new table: the day of the event time
    bool operator==(const PartitionSpec&) const = default;
};

}  // namespace weir::adapters
