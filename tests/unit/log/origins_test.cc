#include "log/origins.h"

#include <catch2/catch_test_macros.hpp>

#include <string>
#include <utility>
#include <vector>

namespace weir::log {
namespace {

using LaneRuns = std::vector<std::pair<OriginLane, OriginRun>>;

Result<LaneRuns> runs_of_origins(std::string_view bytes) {
    LaneRuns runs;
    TRY(read_origins(bytes, [&runs](const OriginLane& lane, const OriginRun& run) {
        runs.emplace_back(lane, run);
        return Status();
    }));
    return runs;
}

}  // namespace

TEST_CASE("origins: neighbours become runs, whatever other lanes do in between") {
    const OriginLane events{ObjectId::from_packed(7), 2, 2}, letters{ObjectId::from_packed(7), 2, -1};
    OriginWriter writer;
    writer.add(events, 10, 100);
    writer.add(letters, 0, 103);
    writer.add(events, 11, 101);
    writer.add(events, 12, 101);  // one event has made two
    writer.add(events, 13, 200);
    const std::string bytes = writer.take();
    CHECK(bytes ==
          std::string("\x07\x04\x01\x04\x00\xce\x01\x01\x07\x04\x04\x0b\x14\xc8\x01\x02\x00\x01\x01\x00\xc4\x01\x01",
                      23));
    CHECK(runs_of_origins(bytes).value() ==
          LaneRuns{{letters, {0, 103, 1}}, {events, {10, 100, 2}}, {events, {12, 101, 1}}, {events, {13, 200, 1}}});
    CHECK(writer.take().empty());
    CHECK(runs_of_origins("").value().empty());
    for (const std::size_t size : {1U, 4U, 7U, 22U})
        CHECK(runs_of_origins(bytes.substr(0, size)).error().code == Errc::corrupt);
}

}  // namespace weir::log
