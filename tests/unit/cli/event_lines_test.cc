#include "cli/produce/event_lines.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::cli {
namespace {

TEST_CASE("events are cut into batches by number and by bytes") {
    EventLines lines;
    for (int i = 0; i < 5; ++i)
        lines.add(std::string(1, static_cast<char>('a' + i)), 2 * i + 1);
    LineBatch batch = lines.take(2, 1000, false);
    CHECK(batch.body == "a\nb\n");
    CHECK(batch.lines == std::vector<std::int64_t>{1, 3});
    CHECK(lines.take(2, 1000, false).body == "c\nd\n");
    CHECK(lines.take(2, 1000, false).lines.empty());
    CHECK(lines.take(2, 1000, true).body == "e\n");
    CHECK(lines.empty());
    CHECK(lines.bytes_added() == 10);

    lines.add("aaaa", 1);
    lines.add("bbbb", 2);
    lines.add("cccccccccccccc", 3);
    lines.add("d", 4);
    CHECK(lines.take(100, 10, false).body == "aaaa\nbbbb\n");
    CHECK(lines.take(100, 10, false).body == "cccccccccccccc\n");  // longer than a batch may be: alone
    CHECK(lines.take(100, 10, false).lines.empty());
    CHECK(lines.take(100, 10, true).body == "d\n");
}

TEST_CASE("what is left out is counted by reason") {
    EventLines lines;
    lines.leave_out("too_large", 3, "first");
    lines.leave_out("too_large", 5, "second");
    const auto left = lines.take_left_out();
    CHECK(left.at("too_large").count == 2);
    CHECK(left.at("too_large").first_line == 3);
    CHECK(left.at("too_large").why == "first");
    CHECK(lines.take_left_out().empty());
}

}  // namespace
}  // namespace weir::cli
