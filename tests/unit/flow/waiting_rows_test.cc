#include "flow/waiting_rows.h"

#include "base/concat.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::apply {
namespace {

TEST_CASE("waiting rows: each key comes once, in order, with its last row") {
    using store::Value;
    WaitingRows rows;
    const auto put = [&rows](std::string_view key, std::int64_t number, const std::string& text) {
        rows.add(key, std::vector{Value::of(number), Value::of(std::string_view(text))});
    };
    const auto taken = [&rows] {
        std::string all;
        REQUIRE(rows.take([&all](std::string_view key, std::span<const Value> row) {
            all += row.empty() ? concat(key, " gone; ") : concat(key, " ", row[0].integer, row[1].text, "; ");
            return Status();
        }));
        return all;
    };
    put("c", 1, "x");
    rows.add("b", {});
    put("a", 2, "y");
    rows.add("c", {});
    put("b", 3, "z");
    put("", 4, "");
    put("a", 5, "w");
    CHECK(taken() == " 4; a 5w; b 3z; c gone; ");
    CHECK(rows.bytes() == 0);
    CHECK(taken().empty());
}

}  // namespace
}  // namespace weir::apply
