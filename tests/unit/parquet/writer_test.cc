// What the writer writes, the reader reads.
#include "parquet/writer.h"

#include "base/prng.h"
#include "base/wire.h"
#include "parquet/reader.h"
#include "support/must.h"

#include <catch2/catch_test_macros.hpp>

#include <bit>
#include <optional>
#include <string>
#include <vector>

using namespace weir;
using namespace weir::parquet;
using weir::test::must;

namespace {

Source source_of(const std::string& file, Layout layout) {
    return {file.size(),
            [&file](std::uint64_t offset, std::span<char> out) -> Result<std::size_t> {
                return file.copy(out.data(), out.size(), offset);
            },
            layout};
}

using Cells = std::vector<std::optional<std::string>>;

Result<Cells> cells_of(const std::string& file, Layout layout, std::size_t column) {
    const Source source = source_of(file, layout);
    const Footer footer = TRY(read_footer(source));
    Cells cells;
    for (std::size_t group = 0; group < footer.row_groups.size(); ++group) {
        const Chunk chunk = TRY(read_chunk(source, footer, group, column));
        const bool is_text = footer.columns[column].type == Physical::bytes;
        for (const Code code : chunk.codes) {
            cells.emplace_back();
            if (code != 0) cells.back() = is_text ? std::string(chunk.text(code)) : std::to_string(chunk.entries[code]);
        }
    }
    return cells;
}

struct Shape {
    std::size_t rows = 0;
    std::uint64_t distinct = 1, null_percent = 0;
};

// One column of random values, which also go to `cells`.
std::string random_file(Type type, Layout layout, Shape shape, Cells& cells) {
    Prng prng(shape.rows + shape.distinct);
    Writer writer({{.name = "c", .type = type}}, layout);
    for (std::size_t row = 0; row < shape.rows; ++row) {
        cells.emplace_back();
        auto number = static_cast<std::int64_t>(prng.next() % shape.distinct - 2);
        if (type == Type::boolean) number &= 1;
        if (type == Type::int32) number = static_cast<std::int32_t>(number);
        if (prng.next() % 100 >= shape.null_percent) {
            cells.back() = type == Type::text && number == 0 ? "" : std::to_string(number);
            if (type == Type::text)
                writer.add_bytes(0, cells.back().value_or(""));
            else if (type == Type::real)
                writer.add_real(0, std::bit_cast<double>(number));
            else
                writer.add_integer(0, number);
        }
        writer.end_row();
    }
    writer.finish();
    return writer.take();
}

}  // namespace

TEST_CASE("parquet: every type and encoding reads back") {
    const std::vector<Shape> shapes = {{0},
                                       {1},
                                       {9, 1},
                                       {300, 5, 50},
                                       {300, 5, 100},
                                       {1025, 1000000},
                                       {1026, 400, 3},
                                       {700, UINT64_MAX},
                                       {700, 1ULL << 52, 10}};
    for (const Layout layout : {Layout::portable, Layout::checked})
        for (const Type type : {Type::boolean, Type::int32, Type::int64, Type::real, Type::text})
            for (const Shape& shape : shapes) {
                CAPTURE(layout, type, shape.rows, shape.distinct);
                Cells want;
                const std::string file = random_file(type, layout, shape, want);
                CHECK(must(cells_of(file, layout, 0)) == want);
            }
}

TEST_CASE("parquet: many rows make several row groups") {
    for (const std::uint64_t distinct : {20'000U, 1'000'000'000U}) {
        Cells want;
        const std::string file = random_file(Type::int64, Layout::checked, {group_rows_max + 5, distinct}, want);
        CHECK(must(read_footer(source_of(file, Layout::checked))).row_groups.size() == 2);
        CHECK((must(cells_of(file, Layout::checked, 0)) == want));
    }
}

TEST_CASE("parquet: a checked file is compressed only where that saves much, and a portable one always") {
    const auto bytes_in = [](Layout layout, Type type, std::uint64_t distinct) {
        Cells want;
        const std::string file = random_file(type, layout, {group_rows_max, distinct}, want);
        CHECK((must(cells_of(file, layout, 0)) == want));
        return file.size();
    };
    // Eleven values have codes of four bits, of which zstd saves an eighth.
    CHECK(bytes_in(Layout::checked, Type::int64, 11) > group_rows_max / 2);
    CHECK(bytes_in(Layout::portable, Type::int64, 11) < group_rows_max / 2);
    CHECK(bytes_in(Layout::checked, Type::text, 1'000'000) < group_rows_max * 5);
}

TEST_CASE("parquet: rising numbers take a few bits each, and a run of them has one entry") {
    constexpr std::int64_t rows = 3000;
    Writer writer({{"n", Type::int64}}, Layout::checked);
    Cells want(rows);
    for (std::int64_t row = 0; row < rows; ++row) {
        if (row % 7 != 0) {
            writer.add_integer(0, row / 3 - 5);
            want[static_cast<std::size_t>(row)] = std::to_string(row / 3 - 5);
        }
        writer.end_row();
    }
    writer.finish();
    const std::string file = writer.take();
    CHECK((must(cells_of(file, Layout::checked, 0)) == want));
    CHECK(file.size() < rows / 2);
    const Source source = source_of(file, Layout::checked);
    CHECK(must(read_chunk(source, must(read_footer(source)), 0, 0)).entries.size() == rows / 3 + 1);
}

TEST_CASE("parquet: statistics cover all row groups, and leave out long bounds") {
    Writer writer({{"n", Type::int64, 1, true}, {"short", Type::text, 2}, {"long", Type::text, 3}});
    for (std::int64_t row = 0; row <= std::int64_t{group_rows_max}; ++row) {
        writer.add_integer(0, 7 - row);
        if (row < 2) writer.add_bytes(1, row == 0 ? "\xc3\xa4" : "z");
        if (row == 0 || row == group_rows_max) writer.add_bytes(2, std::string(row == 0 ? 65 : 1, 'a'));
        writer.end_row();
    }
    writer.set_metadata("key", "value");
    writer.finish();
    const std::vector<ColumnStatistics>& all = writer.statistics();
    CHECK(all[0].min == bytes_of(lei64(7 - std::int64_t{group_rows_max})));
    CHECK(all[0].max == bytes_of(lei64(7)));
    CHECK(all[1].min == "z");
    CHECK(all[1].max == "\xc3\xa4");
    CHECK(all[1].values - all[1].nulls == 2);
    CHECK_FALSE(all[2].min);
    const std::string file = writer.take();
    CHECK(must(read_footer(source_of(file, Layout::portable))).metadata.at(0).second == "value");
    CHECK(must(cells_of(file, Layout::portable, 0)).at(3) == "4");
}

TEST_CASE("parquet: a decimal is rounded to its scale, and must fit its precision") {
    const auto bytes = [](std::uint8_t precision, std::uint8_t scale, std::string_view digits) {
        return decimal_bytes({"d", Type::decimal, -1, false, precision, scale}, digits);
    };
    CHECK(bytes(4, 2, "12.345") == "\x04\xd3");
    CHECK(bytes(4, 2, "-0.01") == "\xff\xff");
    CHECK(bytes(2, 2, "0.5") == "\x32");
    CHECK(bytes(38, 0, std::string(38, '9')).value_or("").size() == 16);
    CHECK(!bytes(4, 2, "100"));
    CHECK(!bytes(4, 2, "99.995"));
    CHECK(!bytes(38, 0, std::string(50, '9')));
}

TEST_CASE("parquet: a checked file notices any changed byte") {
    Cells want;
    const std::string file = random_file(Type::text, Layout::checked, {100, 7, 10}, want);
    for (std::size_t at = 4; at < file.size(); ++at) {
        std::string damaged = file;
        damaged[at] ^= 0x10;
        CHECK_FALSE(cells_of(damaged, Layout::checked, 0));
        CHECK_FALSE(cells_of(file.substr(0, at), Layout::checked, 0));
    }
}
