#include "cli/console.h"

#include "capture.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::cli {
namespace {

TEST_CASE("errors go to err with the next step") {
    test::Capture capture;
    capture.console.error("what happened", "weir serve");
    CHECK(capture.err() == "error: what happened\n  try: weir serve\n");
    CHECK(capture.out().empty());
}

}  // namespace
TEST_CASE("console: a message keeps its indented lines, and no other line break") {
    CHECK(printable_message("Run one:\n  a\n  b") == "Run one:\n  a\n  b");
    CHECK(printable_message("a\nerror: b\n  c\r") == printable("a\nerror: b") + "\n  " + printable("c\r"));
}

}  // namespace weir::cli
