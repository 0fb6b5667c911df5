#include "parquet/json_rows.h"

#include "base/concat.h"
#include "base/prng.h"
#include "parquet/writer.h"
#include "support/ok.h"

#include <catch2/catch_test_macros.hpp>

#include <array>
#include <string>
#include <vector>

namespace weir::parquet {
namespace {

TEST_CASE("json rows: flat columns give each row its own values, whatever their runs, NULLs and lengths") {
    for (std::uint64_t seed = 1; seed <= 8; ++seed) {
        INFO("seed " << seed);
        Prng prng(seed);
        Writer writer({{"n", Type::int64}, {"t", Type::text}}, Layout::portable);
        std::string wanted;
        for (int group = 0; group < 3; ++group) {
            const std::size_t rows = 1 + prng.below(900);
            const std::uint64_t distinct = std::uint64_t{1} << prng.below(12);
            const double has_value = std::array{0.0, 0.5, 0.99, 1.0}.at(prng.below(4));
            ChunkBuilder numbers, texts;
            for (std::size_t row = 0; row < rows; ++row) {
                const auto number = static_cast<std::int64_t>(prng.below(distinct)) - 3;
                const std::string text = concat(std::string(prng.chance(0.01) ? 5'000 : prng.below(3), 'x'), number);
                const bool has_number = prng.chance(has_value), has_text = prng.chance(0.9);
                if (has_number) numbers.add_number(row, number);
                if (has_text) texts.add_text(row, text);
                wanted += concat("{\"n\":", has_number ? std::to_string(number) : "null",
                                 ",\"t\":", has_text ? concat('"', text, '"') : "null", "}\n");
            }
            writer.add_row_group(std::vector{numbers.take(rows), texts.take(rows)});
        }
        writer.finish();
        const std::string file = writer.take();
        const auto read_at = [&file](std::uint64_t offset, std::span<char> out) -> Result<std::size_t> {
            return file.copy(out.data(), out.size(), offset);
        };
        JsonRows rows = test::ok(JsonRows::open({file.size(), read_at}));
        std::string got;
        for (std::string more; !(more = test::ok(rows.next())).empty();)
            got += more;
        CHECK(got == wanted);
    }
}

}  // namespace
}  // namespace weir::parquet
