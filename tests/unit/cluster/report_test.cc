#include "cluster/report.h"

#include "support/ok.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::cluster {
namespace {

Report full_report() {
    return {.phase = Report::Phase::serving,
            .trouble = "its disk is full",
            .is_disk_full = true,
            .leads = true,
            .http = "127.0.0.1:8080",
            .version = "1.2",
            .started_at_ms = 1,
            .log_end = LogIndex(9),
            .committed = LogIndex(8),
            .applied = LogIndex(7),
            .wal_keep = 6,
            .keep_from = LogIndex(5),
            .built_views = {{ShardId(0), LogIndex(3)}, {ShardId(0), LogIndex(4)}},
            .members = {{{1, "n1 a"}}, {{3, "n2 b"}}, 2},
            .handed_over = Term(2),
            .hand_over_reason = "it is stopping",
            .format = Format::v3,
            .format_max = Format::v3,
            .holds_format = true,
            .shard = ShardId(2),
            .sqlite = "3.40.1"};
}

}  // namespace

TEST_CASE("report: every field arrives, and fields of a later version are ignored") {
    for (const Report& report : {Report(), full_report()}) {
        CHECK(weir::test::ok(Report::decode(report.encode())) == report);
        CHECK(weir::test::ok(Report::decode(report.encode() + "later")) == report);
    }
}

TEST_CASE("report: one that is cut, or has an unknown phase, is corrupt") {
    std::string bytes = full_report().encode();
    for (std::size_t size = 0; size < bytes.size(); size++) {
        const auto cut = Report::decode(std::string_view(bytes).substr(0, size));
        if (size == bytes.size() - 10) {  // as a program of format 3 sends it
            CHECK(weir::test::ok(Report::decode(bytes.substr(0, size))).sqlite.empty());
            continue;
        }
        if (size == bytes.size() - 25) {  // as a program of format 2 sends it
            CHECK(weir::test::ok(Report::decode(bytes.substr(0, size))).format_max == Format::v2);
            continue;
        }
        REQUIRE(!cut);
        CHECK(cut.error().code == Errc::corrupt);
    }
    bytes[0] = 3;
    CHECK(!Report::decode(bytes));
}

}  // namespace weir::cluster
