#include "cluster/report.h"

#include "base/encodings.h"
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
    for (Report report : {Report(), full_report()}) {
        CHECK(weir::test::ok(Report::decode(report.encode())) == report);
        report.token_secret_print = 1;  // a later version sends all of today's fields before its own
        report.connections.emplace(2, "lake");
        report.disk = shard::DiskHealth::slow;
        report.shortfall = {
            .bytes = 9, .step_bytes = 3, .is_low = true, .applied = LogIndex(7), .needed_bytes = 2, .margin_bytes = 5};
        report.dropped_at = LogIndex(6);
        CHECK(weir::test::ok(Report::decode(report.encode() + "later")) == report);
    }
}

TEST_CASE("report: a history without epochs keeps its other fields") {
    Report report;
    report.history.end = weir::LogIndex(7);
    CHECK(weir::test::ok(Report::decode(report.encode())) == report);
}

TEST_CASE("report: a shortfall without bytes keeps its other fields") {
    Report report;
    report.connections.emplace();
    report.shortfall.applied = LogIndex(7);
    CHECK(weir::test::ok(Report::decode(report.encode())) == report);
}

TEST_CASE("report: the archive's state arrives") {
    Report report;
    report.archive = {shard::ArchiveState::Phase::retrying, 7, 8, "e"};
    const std::string bytes = report.encode();
    CHECK(weir::test::ok(Report::decode(bytes)) == report);
    CHECK(to_hex(bytes).ends_with("03070000000000000008000000000000000100000065" + std::string(16, '0')));
}

TEST_CASE("report: one that is cut, or has an unknown phase, is corrupt") {
    std::string bytes = full_report().encode();
    std::size_t readable = 0;
    for (std::size_t size = 0; size < bytes.size(); size++) {
        const auto cut = Report::decode(std::string_view(bytes).substr(0, size));
        readable += cut.has_value();
        CHECK((cut ? cut.value() == full_report() : cut.error().code == Errc::corrupt));
    }
    CHECK(readable == 2);  // version 0.9 can end before the scrub's state, or before the token secret's print
    bytes[0] = 3;
    CHECK(!Report::decode(bytes));
}

TEST_CASE("report: golden bytes") {
    Report report = full_report();
    report.leads = false;
    report.reaches = {"n2", "n3"};
    report.format = Format::v2;
    report.kafka = "h:9092";
    const std::string of_last_release =
        "0210000000697473206469736b2069732066756c6c01000e0000003132372e302e302e313a3830383003000000312e320100"
        "0000000000000900000000000000080000000000000007000000000000000600000000000000050000000000000002000000"
        "030000000000000004000000000000002d0000000201000100000000000000040000006e3120610100030000000000000004"
        "0000006e322062020000000000000002000000000000000e00000069742069732073746f7070696e6702000000020000006e"
        "32020000006e3302000000030000000106000000683a39303932020006000000332e34302e31";
    CHECK(to_hex(report.encode()).starts_with(of_last_release));
    CHECK(weir::test::ok(Report::decode(from_hex(of_last_release).value())) == report);
}

}  // namespace weir::cluster
