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
}  // namespace weir::cli
