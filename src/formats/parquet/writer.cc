// The numbers in calls of ThriftWriter are the field ids of parquet.thrift.
#include "parquet/writer.h"

#include "base/check.h"
#include "base/crc32c.h"
#include "base/limits.h"
#include "base/wire.h"
#include "parquet/detail/pages.h"
#include "parquet/detail/thrift.h"

#include <algorithm>
#include <bit>
#include <cmath>

namespace weir::parquet {
namespace {

using detail::ThriftWriter;
using detail::Wire;

constexpr std::size_t group_bytes_max = 16 * limits::mib;
constexpr std::size_t bound_bytes_max = 64;
constexpr int codec_zstd = 6;

ColumnStatistics statistics_of(const Chunk& chunk, Physical type) {
    ColumnStatistics out;
    out.values = static_cast<std::int64_t>(chunk.codes.size());
    out.nulls = std::ranges::count(chunk.codes, Code{0});
    if (out.nulls == out.values || type == Physical::fixed) return out;
    const auto entries = std::span(chunk.entries).subspan(1);
    if (type == Physical::bytes) {
        std::string_view least = chunk.text(1), greatest = least;
        for (std::size_t code = 2; code < chunk.entries.size(); ++code) {
            least = std::min(least, chunk.text(code));
            greatest = std::max(greatest, chunk.text(code));
        }
        if (std::max(least.size(), greatest.size()) > bound_bytes_max) return out;
        out.min = least;
        out.max = greatest;
    } else if (type == Physical::real || type == Physical::real32) {
        const auto real = [](std::int64_t bits) { return std::bit_cast<double>(bits); };
        if (std::ranges::any_of(entries, [&](std::int64_t bits) { return std::isnan(real(bits)); })) return out;
        const auto bounds = std::ranges::minmax(entries, {}, real);
        // The format asks that bounds of zero include both zeros.
        out.min = detail::plain_number(type, real(bounds.min) == 0 ? INT64_MIN : bounds.min);
        out.max = detail::plain_number(type, real(bounds.max) == 0 ? 0 : bounds.max);
    } else {
        const auto bounds = std::ranges::minmax(entries);
        out.min = detail::plain_number(type, bounds.min);
        out.max = detail::plain_number(type, bounds.max);
    }
    return out;
}

bool is_lower_bound(Physical type, const std::string& a, const std::string& b) {
    WireReader left(a), right(b);
    if (type == Physical::int32) return left.i32() < right.i32();
    if (type == Physical::int64) return left.i64() < right.i64();
    if (type == Physical::real) return std::bit_cast<double>(left.i64()) < std::bit_cast<double>(right.i64());
    if (type == Physical::real32) return std::bit_cast<float>(left.i32()) < std::bit_cast<float>(right.i32());
    return a < b;
}

// The fewest bytes that hold its digits and a sign, as Iceberg asks.
std::size_t decimal_size(const Field& field) {
    constexpr std::size_t bits_in_1000_digits = 3322;
    return (field.precision * bits_in_1000_digits / 1000 + 2 + 7) / 8;
}

// A SchemaElement, with the type in its old form (6) and in its new one (10).
void put_field(ThriftWriter& out, const Field& field) {
    const bool is_local = field.type == Type::time_us || field.type == Type::local_timestamp_us;
    const bool is_time = is_local || field.type == Type::timestamp_ms || field.type == Type::timestamp_us;
    const auto [converted, logical] = field.type == Type::text                 ? std::pair(0, 1)
                                      : field.type == Type::json               ? std::pair(19, 12)
                                      : field.type == Type::decimal            ? std::pair(5, 5)
                                      : field.type == Type::date               ? std::pair(6, 6)
                                      : field.type == Type::timestamp_ms       ? std::pair(9, 8)
                                      : field.type == Type::timestamp_us       ? std::pair(10, 8)
                                      : field.type == Type::local_timestamp_us ? std::pair(-1, 8)
                                      : field.type == Type::time_us            ? std::pair(-1, 7)
                                      : field.type == Type::uuid               ? std::pair(-1, 14)
                                                                               : std::pair(-1, -1);
    out.begin_item();
    out.i32(1, static_cast<int>(physical_of(field.type)));
    if (field.type == Type::decimal) out.i32(2, static_cast<int>(decimal_size(field)));
    if (field.type == Type::uuid) out.i32(2, 16);
    out.i32(3, field.is_required ? 0 : 1);
    out.binary(4, field.name);
    if (converted >= 0) out.i32(6, converted);
    if (field.type == Type::decimal) {
        out.i32(7, field.scale);
        out.i32(8, field.precision);
    }
    if (field.id >= 0) out.i32(9, field.id);
    if (logical >= 0) {
        out.begin(10);
        out.begin(logical);
        if (field.type == Type::decimal) {
            out.i32(1, field.scale);
            out.i32(2, field.precision);
        }
        if (is_time) {
            out.flag(1, !is_local);
            out.begin(2);
            out.empty(field.type == Type::timestamp_ms ? 1 : 2);
            out.end();
        }
        out.end();
        out.end();
    }
    out.end();
}

// A ColumnChunk.
void put_chunk(ThriftWriter& out, const Field& field, std::int64_t offset, const detail::WrittenPages& pages,
               const ColumnStatistics& statistics) {
    const bool has_dictionary = pages.dictionary_bytes > 0;
    out.begin_item();
    out.i64(2, 0);
    out.begin(3);
    out.i32(1, static_cast<int>(physical_of(field.type)));
    out.list(2, Wire::i32, has_dictionary ? 3 : 2);
    if (has_dictionary) out.number_item(static_cast<int>(detail::Encoding::plain));
    out.number_item(static_cast<int>(detail::Encoding::rle));
    out.number_item(static_cast<int>(pages.encoding));
    out.list(3, Wire::binary, 1);
    out.binary_item(field.name);
    out.i32(4, codec_zstd);
    out.i64(5, statistics.values);
    out.i64(6, static_cast<std::int64_t>(pages.uncompressed_bytes));
    out.i64(7, statistics.stored_bytes);
    out.i64(9, offset + static_cast<std::int64_t>(pages.dictionary_bytes));
    if (has_dictionary) out.i64(11, offset);
    out.begin(12);
    out.i64(3, statistics.nulls);
    if (statistics.max) out.binary(5, *statistics.max);
    if (statistics.min) out.binary(6, *statistics.min);
    out.end();
    out.end();
    out.end();
}

}  // namespace

std::optional<std::string> decimal_bytes(const Field& field, std::string_view digits) {
    __extension__ using Wide = unsigned __int128;
    const bool is_negative = digits.starts_with('-');
    digits.remove_prefix(is_negative ? 1 : 0);
    const std::size_t point = std::min(digits.find('.'), digits.size());
    std::string scaled(digits);
    scaled.erase(point, 1).resize(point + field.scale + 1, '0');
    Wide value = 0, limit = 1;
    for (int i = 0; i < field.precision; ++i)
        limit *= 10;
    for (const char digit : std::string_view(scaled).substr(0, scaled.size() - 1)) {
        if (value >= limit / 10) return std::nullopt;
        value = value * 10 + static_cast<unsigned>(digit - '0');
    }
    if (scaled.back() >= '5' && ++value == limit) return std::nullopt;
    if (is_negative) value = -value;
    std::string bytes(decimal_size(field), '\0');  // big-endian, in two's complement
    for (std::size_t i = bytes.size(); i-- > 0; value >>= 8)
        bytes[i] = static_cast<char>(value);
    return bytes;
}

Writer::Writer(std::vector<Field> fields, Layout layout)
    : fields_(std::move(fields)), layout_(layout), waiting_(fields_.size()), statistics_(fields_.size()) {}

void Writer::add_integer(std::size_t column, std::int64_t value) {
    const Physical type = physical_of(fields_[column].type);
    CHECK(type <= Physical::int64);
    if (type == Physical::boolean) value = value != 0 ? 1 : 0;
    CHECK(type != Physical::int32 || std::in_range<std::int32_t>(value));
    waiting_[column].add_number(waiting_rows_, value);
}

void Writer::add_real(std::size_t column, double value) {
    CHECK(fields_[column].type == Type::real || fields_[column].type == Type::real32);
    waiting_[column].add_number(waiting_rows_, std::bit_cast<std::int64_t>(value));
}

void Writer::add_bytes(std::size_t column, std::string_view value) {
    CHECK(physical_of(fields_[column].type) >= Physical::bytes);
    waiting_[column].add_text(waiting_rows_, value);
}

void Writer::end_row() {
    if (++waiting_rows_ == group_rows_max || bytes() - taken_bytes_ - out_.size() >= group_bytes_max) end_row_group();
}

std::uint64_t Writer::bytes() const {
    std::uint64_t all = taken_bytes_ + out_.size();
    for (const ChunkBuilder& column : waiting_)
        all += column.memory_bytes();
    return all;
}

void Writer::end_row_group() {
    const std::size_t count = std::exchange(waiting_rows_, 0);
    if (count == 0) return;
    std::vector<Chunk> chunks;
    chunks.reserve(waiting_.size());
    for (ChunkBuilder& column : waiting_)
        chunks.push_back(column.take(count));
    add_row_group(chunks);
}

void Writer::append_checked(std::string_view bytes) {
    if (layout_ == Layout::checked) WireWriter(out_).u32(crc32c(0, bytes));
    out_ += bytes;
}

void Writer::add_row_group(std::span<const Chunk> chunks) {
    CHECK(waiting_rows_ == 0);
    CHECK(!chunks.empty() && chunks.size() == fields_.size());
    const std::size_t count = chunks.front().codes.size();
    ThriftWriter group(row_group_list_);
    group.list(1, Wire::structure, chunks.size());
    std::size_t uncompressed_bytes = 0;
    for (std::size_t c = 0; c < chunks.size(); ++c) {
        CHECK(chunks[c].codes.size() == count);
        ColumnStatistics of_chunk = statistics_of(chunks[c], physical_of(fields_[c].type));
        CHECK(!fields_[c].is_required || of_chunk.nulls == 0);
        std::string pages;
        const detail::WrittenPages written = detail::append_pages(chunks[c], fields_[c], layout_, pages);
        append_checked(pages);
        of_chunk.stored_bytes = static_cast<std::int64_t>(pages.size());
        const auto offset = static_cast<std::int64_t>(taken_bytes_ + out_.size() - pages.size());
        put_chunk(group, fields_[c], offset, written, of_chunk);
        add_to_statistics(c, of_chunk);
        uncompressed_bytes += written.uncompressed_bytes;
    }
    group.i64(2, static_cast<std::int64_t>(uncompressed_bytes));
    group.i64(3, static_cast<std::int64_t>(count));
    group.end();
    ++row_groups_;
    rows_ += static_cast<std::int64_t>(count);
}

void Writer::add_to_statistics(std::size_t column, const ColumnStatistics& chunk) {
    ColumnStatistics& all = statistics_[column];
    const Physical type = physical_of(fields_[column].type);
    if (all.nulls == all.values) {
        all.min = chunk.min;
        all.max = chunk.max;
    } else if (all.min && all.max && chunk.min && chunk.max) {
        if (is_lower_bound(type, *chunk.min, *all.min)) all.min = chunk.min;
        if (is_lower_bound(type, *all.max, *chunk.max)) all.max = chunk.max;
    } else if (chunk.nulls < chunk.values) {
        all.min = all.max = std::nullopt;
    }
    all.values += chunk.values;
    all.nulls += chunk.nulls;
    all.stored_bytes += chunk.stored_bytes;
}

void Writer::finish() {
    end_row_group();
    std::string bytes_of_footer;
    ThriftWriter footer(bytes_of_footer);
    footer.i32(1, 1);
    footer.list(2, Wire::structure, fields_.size() + 1);
    footer.begin_item();
    footer.binary(4, "schema");
    footer.i32(5, static_cast<std::int64_t>(fields_.size()));
    footer.end();
    for (const Field& field : fields_)
        put_field(footer, field);
    footer.i64(3, rows_);
    footer.list(4, Wire::structure, row_groups_);
    bytes_of_footer += row_group_list_;
    if (!metadata_.empty()) footer.list(5, Wire::structure, metadata_.size());
    for (const auto& [key, value] : metadata_) {
        footer.begin_item();
        footer.binary(1, key);
        footer.binary(2, value);
        footer.end();
    }
    footer.binary(6, "weirhouse version " WEIR_VERSION " (build 0)");
    footer.list(7, Wire::structure, fields_.size());  // without these, readers ignore min and max
    for (std::size_t c = 0; c < fields_.size(); ++c) {
        footer.begin_item();
        footer.empty(1);
        footer.end();
    }
    footer.end();
    append_checked(bytes_of_footer);
    WireWriter(out_).u32(static_cast<std::uint32_t>(bytes_of_footer.size()));
    out_ += "PAR1";
}

std::string Writer::take() {
    taken_bytes_ += out_.size();
    return std::exchange(out_, {});
}

}  // namespace weir::parquet
