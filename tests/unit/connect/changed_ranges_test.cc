#include "connect/worker/sinks/changed_ranges.h"

#include <catch2/catch_test_macros.hpp>

#include <string>
#include <vector>

namespace weir::connect {
namespace {

std::string spans_after(std::vector<adapters::KeyRange> ranges, const std::vector<std::string>& changes) {
    ChangedRanges changed(std::move(ranges));
    for (const std::string& cursor : changes)
        changed.mark(cursor);
    std::string text;
    for (const ChangedRanges::Span& span : changed.to_write(100, 1000))
        text += '(' + span.after + ',' + span.until + ']';
    return text;
}

TEST_CASE("a change marks the file whose range has its key, and the last range has no end") {
    const std::vector<adapters::KeyRange> full{{"10", 50, 1}, {"20", 50, 1}, {"30", 50, 1}};
    CHECK(spans_after(full, {}).empty());
    CHECK(spans_after(full, {"", "10"}) == "(,10]");
    CHECK(spans_after(full, {"1000", "20"}) == "(10,20]");
    CHECK(spans_after(full, {"ff", "00"}) == "(,10](20,~]");
    CHECK(spans_after({}, {"55"}) == "(,~]");
}

TEST_CASE("neighbours that fill a quarter of a file are written as one") {
    CHECK(spans_after({{"10", 10, 1}, {"20", 15, 1}, {"30", 1, 1}, {"40", 50, 1}}, {}) == "(,20]");
    CHECK(spans_after({{"10", 1, 200}, {"20", 1, 51}}, {}).empty());
}

}  // namespace
}  // namespace weir::connect
