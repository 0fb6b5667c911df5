#include "adapters/files/partitions.h"

#include "adapters/values.h"
#include "base/number_text.h"
#include "base/wire.h"
#include "record/time_math.h"

#include <algorithm>
#include <array>
#include <bit>

namespace weir::adapters {
namespace {

// MurmurHash3 for x86, with 32 bits and the seed 0.
std::uint32_t bucket_hash(std::string_view bytes) {
    const auto scrambled = [](std::uint32_t word) { return std::rotl(word * 0xcc9e2d51U, 15) * 0x1b873593U; };
    std::uint32_t hash = 0, tail = 0;
    WireReader in(bytes);
    while (in.left() >= 4)
        hash = std::rotl(hash ^ scrambled(in.u32()), 13) * 5 + 0xe6546b64U;
    for (int shift = 0; !in.at_end(); shift += 8)
        tail |= std::uint32_t{in.u8()} << shift;
    hash ^= scrambled(tail) ^ static_cast<std::uint32_t>(bytes.size());
    hash = (hash ^ (hash >> 16)) * 0x85ebca6bU;
    hash = (hash ^ (hash >> 13)) * 0xc2b2ae35U;
    return hash ^ (hash >> 16);
}

// The lowest numbers wrap around, as they do in Iceberg's Java library.
std::int64_t truncated_number(std::int64_t number, std::int64_t width, parquet::Type type) {
    const std::uint64_t lower =
        static_cast<std::uint64_t>(number) - static_cast<std::uint64_t>((number % width + width) % width);
    return type == parquet::Type::int32 ? static_cast<std::int32_t>(lower) : static_cast<std::int64_t>(lower);
}

// The width of a text counts code points.
std::string truncated_bytes(std::string_view bytes, std::int32_t width, parquet::Type type) {
    std::size_t end = 0;
    while (end < bytes.size() && ((type == parquet::Type::text && (bytes[end] & 0xc0) == 0x80) || width-- > 0))
        end++;
    return std::string(bytes.substr(0, end));
}

}  // namespace

std::optional<PartitionField> PartitionField::of(std::string_view spelled, parquet::Type column_type) {
    using enum parquet::Type;
    constexpr auto names =
        std::to_array<std::string_view>({"identity", "bucket", "truncate", "year", "month", "day", "hour", "void"});
    const std::size_t bracket = spelled.find('[');
    const auto* const known = std::ranges::find(names, spelled.substr(0, bracket));
    if (known == names.end() || column_type == real || column_type == real32 || column_type == decimal)
        return std::nullopt;
    PartitionField field{static_cast<Transform>(known - names.begin()),
                         leading_number<std::int32_t>(spelled.substr(bracket + 1)), column_type};
    const bool needs_width = field.transform == Transform::bucket || field.transform == Transform::truncate;
    const bool needs_time = field.transform >= Transform::year && field.transform <= Transform::hour;
    const bool is_time = column_type == date || column_type == timestamp_us || column_type == local_timestamp_us;
    if ((needs_width && field.width <= 0) || (needs_time && !is_time)) return std::nullopt;
    return field;
}

parquet::Type PartitionField::result_type() const {
    if (transform == Transform::identity || transform == Transform::truncate || transform == Transform::always_null)
        return source_type;
    return transform == Transform::day ? parquet::Type::date : parquet::Type::int32;
}

PartitionValue PartitionField::apply(const store::Value& stored) const {
    constexpr std::int64_t hour_ms = 3'600'000;
    if (stored.type == store::ValueType::null) return {};
    const bool is_number = stored.is_number();
    const auto time_ms = [&] {
        return source_type == parquet::Type::date ? stored.integer * 24 * hour_ms : floor_divided(stored.integer, 1000);
    };
    switch (transform) {
        case Transform::identity:
            return is_number ? PartitionValue(stored.integer) : std::string(stored.text);
        case Transform::bucket:
            return std::int64_t{bucket_hash(is_number ? bytes_of(lei64(stored.integer)) : stored.text) & INT32_MAX} %
                   width;
        case Transform::truncate:
            if (is_number) return truncated_number(stored.integer, width, source_type);
            return truncated_bytes(stored.text, width, source_type);
        case Transform::year:
            return record::bucket_number(time_ms(), {.months = 12});
        case Transform::month:
            return record::bucket_number(time_ms(), {.months = 1});
        case Transform::day:
            return floor_divided(time_ms(), 24 * hour_ms);
        case Transform::hour:
            return floor_divided(time_ms(), hour_ms);
        case Transform::always_null:
            break;
    }
    return {};
}

}  // namespace weir::adapters
