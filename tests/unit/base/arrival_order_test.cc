#include "base/arrival_order.h"

#include <catch2/catch_test_macros.hpp>

#include <cstdint>

namespace weir {

TEST_CASE("an arrival rank keeps its partition, and orders by the entry first") {
    constexpr auto last = static_cast<PartitionNo>(limits::partitions_max - 1);
    for (const std::uint64_t entry : {std::uint64_t{0}, std::uint64_t{1}, std::uint64_t{1} << 47}) {
        for (const PartitionNo partition : {PartitionNo{0}, PartitionNo{1}, last})
            CHECK(partition_of_rank(arrival_rank(LogIndex(entry), partition)) == partition);
        CHECK(arrival_rank(LogIndex(entry), 0) < arrival_rank(LogIndex(entry), 1));
        CHECK(arrival_rank(LogIndex(entry), last) < arrival_rank(LogIndex(entry + 1), 0));
    }
    CHECK(partition_of_rank(3) == 3);  // a state of an older flow has the partition in the rank's place
}

}  // namespace weir
