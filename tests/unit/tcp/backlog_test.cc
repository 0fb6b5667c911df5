#include "tcp/detail/backlog.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::tcp {
namespace {

TEST_CASE("Lines leave in order, and a batch stays until it is stored") {
    Backlog backlog;
    CHECK_FALSE(backlog.is_due(0));
    backlog.lines() = "a\nb\n";
    CHECK(backlog.take_batch() == "a\nb\n");
    backlog.lines() += "c\n";
    CHECK_FALSE(backlog.is_due(0));
    backlog.retry_later(0);
    CHECK_FALSE(backlog.is_due(49'999));
    CHECK(backlog.is_due(50'000));
    CHECK(backlog.take_batch() == "a\nb\nc\n");
    CHECK(backlog.split());
    CHECK(backlog.take_batch() == "a\n");
    CHECK_FALSE(backlog.split());
    CHECK(backlog.pop() == 1);
    CHECK(backlog.take_batch() == "b\nc\n");
    CHECK(backlog.pop() == 2);
    CHECK(backlog.received() == 3);
}

TEST_CASE("A batch has a limit of lines and of bytes, and a long line goes alone") {
    Backlog backlog;
    backlog.lines() = std::string(batch_lines_max + 1, '\n') + std::string(batch_bytes_max, 'x') + "\na\n";
    for (const std::size_t size : {batch_lines_max, std::size_t{1}, batch_bytes_max + 1, std::size_t{2}}) {
        CHECK(backlog.take_batch().size() == size);
        backlog.pop();
    }
    CHECK(backlog.memory_bytes() < 100);
}

}  // namespace
}  // namespace weir::tcp
