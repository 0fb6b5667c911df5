#include "bench.h"

namespace weir::apply {
namespace {

constexpr const char* two_partitions = "CREATE STREAM s (n INTEGER, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 2";
constexpr const char* three_partitions = "CREATE STREAM s (n INTEGER, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 3";

Status answer_to(Bench& b, const log::Section& section) {
    REQUIRE(b.add({section}, true));
    b.settle();
    return b.answers.back();
}

TEST_CASE("topics: producers come back from the checkpoint and the log after it, and go with their stream") {
    using Kind = log::Producers::Verdict::Kind;
    Bench b;
    const ObjectId s = b.make(log::ObjectKind::stream, "s", stream_sql);
    const log::Produced first{s, 1, 7, 0, 0, 1, 0}, second{s, 1, 7, 0, 2, 4, 2};
    REQUIRE(b.add({b.batch(s, 1, 0, 2, t0), first}));
    b.checkpoint();
    REQUIRE(b.add({b.batch(s, 1, 2, 3, t0), second}));
    b.reopen_and_replay();
    CHECK(b.applier->producers().check(first).kind == Kind::repeated);
    CHECK(b.applier->producers().check(second).first.base_offset == 2);
    REQUIRE(b.add({log::DropStream{s}, second}));
    b.checkpoint();
    b.reopen_and_replay();
    CHECK(b.applier->producers().size() == 0);
}

TEST_CASE("topics: a partition's start moves into a batch, but not under a build") {
    Bench b;
    const ObjectId s = b.make(log::ObjectKind::stream, "s", stream_sql);
    REQUIRE(b.add({b.batch(s, 0, 0, 10, t0)}));
    const auto start = [&b] { return b.rows("SELECT start_offset FROM _ends WHERE partition = 0"); };
    CHECK(answer_to(b, log::Trim{s, 0, 11}).error().code == Errc::invalid_argument);
    CHECK(answer_to(b, log::Trim{s, 2, 0}).error().code == Errc::not_found);
    CHECK(answer_to(b, log::Trim{s, 0, 4}));
    CHECK(answer_to(b, log::Trim{s, 0, 2}));
    CHECK(start() == "4");
    const ObjectId v = b.make(log::ObjectKind::view, "v", view_sql, s);
    CHECK(answer_to(b, log::Trim{s, 0, 8}).error().code == Errc::building);
    b.make_live();
    CHECK(b.rows("SELECT c1 FROM " + store::quote_name(view_table(v))) == "6");
    CHECK(answer_to(b, log::Trim{s, 0, -1}));
    CHECK(start() == "10");
    const std::string digest = b.digest();
    b.reopen_and_replay();
    CHECK(b.digest() == digest);
}

TEST_CASE("topics: the journal goes with the records that were deleted") {
    Bench b;
    const ObjectId s = b.make(log::ObjectKind::stream, "s", two_partitions);
    REQUIRE(b.add({b.batch_of(s, 0, 0, {{t0, "{}"}}), b.batch_of(s, 1, 0, {{t0, "{}"}})}));
    const auto files = [&b, s] {
        const std::string hex = b.rows("SELECT hex(state) FROM _journals WHERE stream = " + std::to_string(s.packed()));
        return hex.size() > 2 * log::JournalState().encode().size();
    };
    b.append_ms += 1000;
    CHECK(answer_to(b, log::Trim{s, 0, -1}));
    CHECK(files());  // the other partition still needs it
    CHECK(answer_to(b, log::Trim{s, 1, -1}));
    CHECK_FALSE(files());
    const std::string digest = b.digest();
    b.reopen_and_replay();
    CHECK(b.digest() == digest);
}

TEST_CASE("topics: partitions are added while a checkpoint runs, but not under a view") {
    Bench b;
    const ObjectId s = b.make(log::ObjectKind::stream, "s", two_partitions);
    const ObjectId v = b.make(log::ObjectKind::view, "v", view_sql, s);
    const log::DefineStream grow{s, 2, "s", three_partitions};
    CHECK(answer_to(b, grow).error().code == Errc::conflict);
    REQUIRE(answer_to(b, log::DropView{v}));
    b.applier->want_checkpoint();
    b.settle();
    CHECK(answer_to(b, grow));
    REQUIRE(b.add({b.batch_of(s, 2, 0, {{t0, "{}"}})}));
    b.run_job();
    b.settle();
    const std::string digest = b.digest();
    b.reopen_and_replay();
    CHECK(b.digest() == digest);
    b.checkpoint();
    b.reopen_and_replay();
    CHECK(b.rows("SELECT partition, end_offset FROM _ends WHERE partition > 0 ORDER BY 1") == "1|0 2|1");
}

}  // namespace
}  // namespace weir::apply
