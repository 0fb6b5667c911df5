#include "connect/worker/sinks/comparison.h"

#include "support/ok.h"
#include "support/temp_dir.h"

#include <catch2/catch_test_macros.hpp>

#include <string>
#include <vector>

namespace weir::connect {
namespace {

using Side = Comparison::Side;

TEST_CASE("a comparison finds each difference, also when a file has many parts") {
    const test::TempDir dir;
    Comparison rows(dir.path(), 500);
    for (int n = 0; n < 2000; n++) {
        test::ok(rows.add(Side::relation, std::to_string(n), "a"));
        test::ok(rows.add(Side::target, std::to_string(n == 1 ? 2 : n), n == 3 ? "b" : "a"));
    }
    Verification found;
    test::ok(rows.finish({}, found));
    CHECK(found.differences == std::vector<std::string>{"changed 3", "extra 2", "missing 1"});
    CHECK((found.rows == 2000 && found.target_rows == 2000 && found.unchecked == 0));
}

TEST_CASE("a comparison does not blame rows that are changing, trimmed, old or replaced") {
    const test::TempDir dir;
    Comparison rows(dir.path());
    test::ok(rows.add(Side::relation, "changing", "a", 9));
    test::ok(rows.add(Side::changing, "changing", ""));
    test::ok(rows.add(Side::relation, "trimmed", "a", 4));
    test::ok(rows.add(Side::target, "old", "a"));
    for (const char* content : {"a", "b"})
        test::ok(rows.add(Side::relation, "replaced", content, 9));
    test::ok(rows.add(Side::target, "replaced", "b"));
    for (int n = 0; n < 150; n++)
        test::ok(rows.add(Side::relation, std::to_string(n), "a", 5));
    Verification found;
    test::ok(rows.finish({true, 5, [](std::string_view key) { return key == "old"; }}, found));
    CHECK((found.unchecked == 3 && found.missing == 150 && found.extra == 0 && found.changed == 0));
    CHECK(found.differences.size() == differences_listed_max);
}

}  // namespace
}  // namespace weir::connect
