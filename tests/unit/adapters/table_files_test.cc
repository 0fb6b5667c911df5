#include "adapters/files/table_files.h"

#include <catch2/catch_test_macros.hpp>

#include <cstddef>
#include <cstdint>
#include <vector>

namespace weir::adapters {
namespace {

// limit: Connectors: one merge of an Iceberg table
TEST_CASE("one merge takes at most 256 files or 48 MiB") {
    const auto merged = [](std::size_t count, std::int64_t size) {
        OwnFile file;
        file.partition = Partition{std::int64_t{1}};
        file.size = size;
        return choose_small_files(std::vector(count, file), 2).size();
    };
    CHECK(merged(256, 1000) == 256);
    CHECK(merged(10'000, 1000) == 256);
    CHECK(merged(48, 1 << 20) == 48);
    CHECK(merged(250, 1 << 20) == 48);
}

}  // namespace
}  // namespace weir::adapters
