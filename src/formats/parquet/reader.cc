// The numbers that `id` is compared with are the field ids of parquet.thrift.
#include "parquet/reader.h"

#include "base/crc32c.h"
#include "base/wire.h"
#include "parquet/detail/pages.h"
#include "parquet/detail/thrift.h"

#include <array>
#include <memory>
#include <string_view>

namespace weir::parquet {
namespace {

using detail::ThriftReader;

constexpr std::size_t trailer_bytes = 8;

Error broken_file(std::string_view what) {
    return {Errc::corrupt, concat("a Parquet file has ", what)};
}

// The bytes at `offset`, which stay in `buffer`.
Result<std::string_view> read_checked(const Source& source, std::uint64_t offset, std::uint64_t bytes,
                                      std::unique_ptr<char[]>& buffer) {
    const std::size_t crc_bytes = source.layout == Layout::checked ? 4 : 0;
    if (offset < crc_bytes || offset > source.size || bytes > source.size - offset)
        return broken_file("a part beyond its end");
    const std::size_t size = static_cast<std::size_t>(bytes) + crc_bytes;
    buffer = std::make_unique_for_overwrite<char[]>(size);
    if (TRY(source.read_at(offset - crc_bytes, {buffer.get(), size})) != size) return broken_file("lost its end");
    const std::string_view all(buffer.get(), size), part = all.substr(crc_bytes);
    if (crc_bytes > 0 && WireReader(all).u32() != crc32c(0, part)) return broken_file("a wrong checksum");
    return part;
}

void take_converted_type(std::int64_t type, Footer::Column& column) {
    using enum Footer::Meaning;
    constexpr std::array meanings{text, map, map, list, text, decimal, date, time, time, timestamp, timestamp};
    if (type >= 0 && type < std::ssize(meanings)) column.meaning = meanings[static_cast<std::size_t>(type)];
    if (type >= 7 && type <= 10) column.scale = type % 2 == 1 ? 3 : 6;
    if (type >= 11 && type <= 14) column.meaning = unsigned_integer;
    if (type == 19 || type == 21) column.meaning = type == 19 ? json : interval;
}

void get_logical_type(ThriftReader& in, Footer::Column& column) {
    using enum Footer::Meaning;
    constexpr std::array meanings{none,      text, map,  list, text, decimal, date, time,
                                  timestamp, none, none, none, json, none,    uuid, real16};
    in.fields([&](int kind) {
        if (kind < std::ssize(meanings)) column.meaning = meanings[static_cast<std::size_t>(kind)];
        in.fields([&](int id) {
            if (kind == 5 && id <= 2) (id == 1 ? column.scale : column.precision) = in.number();
            if (kind == 8 && id == 1) column.is_utc = in.flag();
            if ((kind == 7 || kind == 8) && id == 2) in.fields([&](int unit) { column.scale = 3 * unit; });
            if (kind == 10 && id == 2 && !in.flag()) column.meaning = unsigned_integer;
        });
    });
}

Footer::Column get_column(ThriftReader& in) {
    Footer::Column column;
    in.fields([&](int id) {
        if (id == 1) column.type = static_cast<Physical>(in.number());
        if (id == 3) {
            const std::int64_t repetition = in.number();
            column.is_required = repetition == 0;
            column.is_repeated = repetition == 2;
        }
        if (id == 5) column.children = in.number();
        if (id == 6) take_converted_type(in.number(), column);
        if ((id == 7 || id == 8) && column.meaning == Footer::Meaning::decimal)
            (id == 7 ? column.scale : column.precision) = in.number();
        if (id == 10) get_logical_type(in, column);
        if (id == 4) column.name = in.binary();
        if (id == 2 || id == 9) (id == 2 ? column.fixed_bytes : column.id) = in.number();
    });
    return column;
}

Footer::StoredChunk get_chunk(ThriftReader& in) {
    Footer::StoredChunk chunk;
    const auto statistics = [&](int id) {
        if (id == 3) chunk.statistics.nulls = in.number();
        if (id == 5 || id == 6) (id == 5 ? chunk.statistics.max : chunk.statistics.min) = in.binary();
    };
    const auto metadata = [&](int id) {
        if (id == 4) chunk.codec = in.number();
        if (id == 5) chunk.statistics.values = in.number();
        if (id == 7) chunk.statistics.stored_bytes = in.number();
        // The dictionary comes first. Some writers give its offset as 0 if there is none.
        if (const std::int64_t offset = id == 9 || id == 11 ? in.number() : 0; offset != 0)
            chunk.offset = static_cast<std::uint64_t>(offset);
        if (id == 12) in.fields(statistics);
    };
    in.fields([&](int id) {
        if (id == 3) in.fields(metadata);
    });
    return chunk;
}

Footer::RowGroup get_row_group(ThriftReader& in) {
    Footer::RowGroup group;
    in.fields([&](int id) {
        if (id == 1) in.items([&] { group.chunks.push_back(get_chunk(in)); });
        if (id == 3) group.rows = static_cast<std::size_t>(in.number());
    });
    return group;
}

std::pair<std::string, std::string> get_key_value(ThriftReader& in) {
    std::pair<std::string, std::string> pair;
    in.fields([&](int id) { (id == 1 ? pair.first : pair.second) = in.binary(); });
    return pair;
}

}  // namespace

Result<Footer> read_footer(const Source& source) {
    std::string trailer(trailer_bytes, '\0');
    if (source.size < trailer_bytes || TRY(source.read_at(source.size - trailer_bytes, trailer)) != trailer_bytes ||
        !trailer.ends_with("PAR1"))
        return broken_file("no footer");
    const std::uint32_t length = WireReader(trailer).u32();
    std::unique_ptr<char[]> buffer;
    WireReader bytes(TRY(read_checked(source, source.size - trailer_bytes - length, length, buffer)));
    ThriftReader in(bytes);
    Footer footer;
    in.fields([&](int id) {
        if (id == 2) in.items([&] { footer.schema.push_back(get_column(in)); });
        if (id == 4) in.items([&] { footer.row_groups.push_back(get_row_group(in)); });
        if (id == 5) in.items([&] { footer.metadata.push_back(get_key_value(in)); });
    });
    if (!bytes.ok() || footer.schema.empty()) return broken_file("an unreadable footer");
    for (const Footer::Column& column : std::span(footer.schema).subspan(1))
        if (column.children == 0) footer.columns.push_back(column);
    for (const Footer::RowGroup& group : footer.row_groups)
        if (group.rows > source.rows_max || group.chunks.size() != footer.columns.size())
            return broken_file("an unreadable row group");
    return footer;
}

Result<Chunk> read_chunk(const Source& source, const Footer& footer, std::size_t row_group, std::size_t column) {
    const Footer::RowGroup& group = footer.row_groups[row_group];
    const Footer::StoredChunk& chunk = group.chunks[column];
    std::unique_ptr<char[]> buffer;
    const std::string_view pages =
        TRY(read_checked(source, chunk.offset, static_cast<std::uint64_t>(chunk.statistics.stored_bytes), buffer));
    return detail::read_pages(pages, footer.columns[column].type, footer.columns[column].is_required, group.rows);
}

}  // namespace weir::parquet
