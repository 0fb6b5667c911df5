#include "definitions/claims.h"

#include "bench.h"
#include "definitions/masked_names.h"

#include <string>

namespace weir::apply {
namespace {

struct ClaimBench : Bench {
    ClaimBench() { REQUIRE(add({log::RaiseFormat{Format::v3}})); }

    // "ok", or the name of the answer's code.
    std::string outcome(const log::Section& section) {
        REQUIRE(add({section}, true));
        settle();
        return answers.back() ? "ok" : errc_name(answers.back().error().code);
    }
    std::string shard(int number, int revision, const char* phase) {
        return outcome(
            log::ObjectPut{shard_kind_name, std::to_string(number), {std::to_string(revision), phase, "id", "n@h:1"}});
    }
    std::string create(const std::string& name, std::uint64_t epoch = 0) {
        return outcome(log::CatalogPut{log::ObjectKind::stream, name, "CREATE STREAM " + name + " (n INTEGER)", epoch});
    }
};

Claim claim_of(const char* name, std::uint16_t shard, std::uint64_t epoch) {
    return {{}, name, NameType::stream, ShardId(shard), epoch};
}

}  // namespace

// limit: Connectors: reserved names
TEST_CASE("masked names: an empty list ends a reservation, and the oldest makes room for a new one") {
    ObjectMap objects;
    const auto reserve = [&objects](const std::string& name, std::int64_t time_ms) {
        objects.put({masked_name_of(name),
                     std::make_shared<const CatalogObject>(CatalogObject{{" MASK ('$.a' AS NULL)"}, 0, time_ms})});
    };
    reserve("Old", 1);
    CHECK(former_masks_in(objects, "oLD") == " MASK ('$.a' AS NULL)");
    CHECK(former_masks_in(objects, "other").empty());
    CHECK(removed_masked_name(objects, put_former_masks("old", "")) == masked_name_of("old"));
    CHECK(!removed_masked_name(objects, put_former_masks("new", "x")));
    for (std::size_t n = 1; n < masked_names_max; ++n)
        reserve("a" + std::to_string(n), 2);
    CHECK(removed_masked_name(objects, put_former_masks("new", "x")) == masked_name_of("old"));
    CHECK(!removed_masked_name(objects, put_former_masks("a1", "x")));
    CHECK(!removed_masked_name(objects, put_former_masks("new", "")));
}

TEST_CASE("rule: a name has one owner: shard 0 refuses a name that it or another shard has", "[rule]") {
    ClaimBench b;
    CHECK(b.outcome(claim_of("a", 1, 2).take()) == "conflict");
    REQUIRE(b.shard(1, 1, shard_forming) == "ok");
    CHECK(b.outcome(claim_of("a", 1, 2).take()) == "conflict");
    CHECK(b.shard(1, 1, shard_ready) == "conflict");
    REQUIRE(b.shard(1, 2, shard_ready) == "ok");
    REQUIRE(b.shard(2, 1, shard_ready) == "ok");
    CHECK(b.outcome(claim_of("a", 1, 2).take()) == "ok");
    CHECK(b.outcome(claim_of("a", 1, 2).take()) == "ok");
    CHECK(b.outcome(claim_of("A", 2, 9).take()) == "already_exists");
    CHECK(b.create("A") == "already_exists");
    CHECK(b.create("b") == "ok");
    CHECK(b.outcome(claim_of("B", 1, 2).take()) == "already_exists");

    const log::ObjectPut sink{"connector", "a", {"1", "id", "text"}};
    CHECK(b.outcome(sink) == "ok");
    CHECK(b.outcome(Claim{"connector", "a", NameType::object, ShardId(1), 2}.take()) == "already_exists");
    CHECK(b.outcome(Claim{"connector", "c", NameType::object, ShardId(1), 2}.take()) == "ok");
    CHECK(b.outcome(log::ObjectPut{"connector", "c", sink.body}) == "already_exists");
}

TEST_CASE("rule: a name has one owner: a release that comes late does not free a renewed claim", "[rule]") {
    ClaimBench b;
    REQUIRE(b.shard(1, 1, shard_ready) == "ok");
    REQUIRE(b.outcome(claim_of("a", 1, 3).take()) == "ok");
    REQUIRE(b.outcome(claim_of("a", 1, 2).take()) == "ok");  // the first one's epoch stays
    for (const Claim& late : {claim_of("a", 1, 3), claim_of("a", 2, 9)}) {
        CHECK(b.outcome(late.release()) == "ok");
        CHECK(b.create("a") == "already_exists");
    }
    CHECK(b.outcome(claim_of("a", 1, 4).release()) == "ok");
    CHECK(b.create("a") == "ok");
}

TEST_CASE("rule: a name has one owner: a CREATE that comes after its claim may have been released is refused",
          "[rule]") {
    ClaimBench b;
    CHECK(b.create("a", unclaimed_epoch) == "cancelled");
    CHECK(b.create("a", 2) == "ok");
    REQUIRE(b.outcome(raise_epoch(5)) == "ok");
    REQUIRE(b.outcome(raise_epoch(3)) == "ok");
    CHECK(b.create("b", 4) == "cancelled");
    CHECK(b.outcome(log::ObjectPut{"connector", "c", {"1", "id", "text"}, 4}) == "cancelled");
    CHECK(b.outcome(log::ObjectPut{"connector", "c", {"1", "id", "text"}, 5}) == "ok");
    CHECK(b.outcome(log::ObjectPut{"connector", "c", {"2", "id", "paused"}, unclaimed_epoch}) == "ok");
    CHECK(b.create("b", 5) == "ok");
}

TEST_CASE("a shard with claims is not removed, and one that is lost frees its names") {
    ClaimBench b;
    REQUIRE(b.shard(1, 1, shard_ready) == "ok");
    REQUIRE(b.shard(2, 1, shard_ready) == "ok");
    REQUIRE(b.outcome(claim_of("a", 1, 2).take()) == "ok");
    REQUIRE(b.outcome(claim_of("b", 2, 2).take()) == "ok");
    CHECK(b.shard(1, 2, shard_removed) == "conflict");
    CHECK(b.shard(1, 2, shard_lost) == "ok");
    CHECK(b.outcome(claim_of("c", 1, 2).take()) == "conflict");
    CHECK(b.create("a") == "ok");
    CHECK(b.create("b") == "already_exists");
}

}  // namespace weir::apply
