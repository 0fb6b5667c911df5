#include "durable/parts.h"

#include "store/database.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::apply {
namespace {

Parts parts(std::uint64_t log_checkpoint, std::uint64_t log_end, std::uint64_t checkpoint, std::uint64_t rows) {
    Parts all;
    all.dir = "shard";
    all.wal_dir = "wal";
    all.log_checkpoint = LogIndex(log_checkpoint);
    all.log_end = LogIndex(log_end);
    all.checkpoint = LogIndex(checkpoint);
    all.rows = LogIndex(rows);
    return all;
}

std::string fault(const Parts& all) {
    const Status status = check_parts_agree(all);
    if (status) return "";
    CHECK(status.error().code == Errc::corrupt);
    return status.error().detail.substr(0, status.error().detail.find(' '));
}

TEST_CASE("parts: each may be ahead of those that are moved on after it, and of no other") {
    CHECK(fault(parts(0, 0, 0, 0)) == "");
    CHECK(fault(parts(5, 9, 5, 8)) == "");  // behind a crash
    CHECK(fault(parts(5, 9, 7, 7)) == "");  // the log has not heard of the checkpoint yet
    CHECK(fault(parts(0, 9, 0, 3)) == "");  // before the first one
    CHECK(fault(parts(9, 9, 9, 9)) == "");
    CHECK(fault(parts(5, 9, 7, 6)) == "shard/view.db");
    CHECK(fault(parts(5, 9, 7, 0)) == "shard/view.db");
    CHECK(fault(parts(5, 9, 0, 8)) == "shard/state");
    CHECK(fault(parts(0, 0, 7, 8)) == "wal");
    CHECK(fault(parts(5, 7, 5, 8)) == "wal");
}

TEST_CASE("parts: another SQLite may go on where views have nothing to evaluate again") {
    Parts all = parts(5, 9, 5, 8);
    all.engine = "3.99.9";
    CHECK(check_engine(all));
    all.has_views = true;
    CHECK(check_engine(all).error().code == Errc::unsupported);
    all.engine = store::Database::engine_version();
    CHECK(check_engine(all));
    all.engine = "3.99.9";
    all.log_end = LogIndex(5);
    CHECK(check_engine(all));
}

}  // namespace
}  // namespace weir::apply
