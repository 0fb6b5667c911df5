#include "log/producers.h"

#include <catch2/catch_test_macros.hpp>

#include <map>
#include <optional>
#include <string>

namespace weir::log {
namespace {

using VerdictKind = Producers::Verdict::Kind;
constexpr ObjectId a_topic{ShardId(0), LogIndex(3)};

// Ten records, stored at 1000 + their sequence.
Produced ten_from(std::int32_t sequence, std::int16_t epoch = 0, std::int64_t producer = 7) {
    return {a_topic, 0, producer, epoch, sequence, sequence_after(sequence, 9), std::int64_t{1000} + sequence};
}

TEST_CASE("producers: the last five batches are answered again, and only the next one is stored") {
    Producers producers;
    CHECK(producers.check(ten_from(10)).kind == VerdictKind::unknown);
    for (std::int32_t sequence = 0; sequence < 60; sequence += 10) {
        REQUIRE(producers.check(ten_from(sequence)).kind == VerdictKind::next);
        producers.note(ten_from(sequence), LogIndex(20 + static_cast<std::uint64_t>(sequence)));
    }
    const Producers::Verdict again = producers.check(ten_from(10));
    CHECK(again.kind == VerdictKind::repeated);
    CHECK(again.first.base_offset == 1010);
    CHECK(again.first.index == LogIndex(30));
    CHECK(producers.check(ten_from(0)).kind == VerdictKind::out_of_order);
    CHECK(producers.check(ten_from(55)).kind == VerdictKind::out_of_order);
    CHECK(producers.check(ten_from(70)).expected == 60);

    CHECK(producers.check(ten_from(60, 1)).kind == VerdictKind::out_of_order);
    CHECK(producers.check(ten_from(0, 1)).kind == VerdictKind::next);
    producers.note(ten_from(0, 1), LogIndex(90));
    CHECK(producers.check(ten_from(60)).kind == VerdictKind::old_epoch);
    CHECK(producers.check(ten_from(50, 1)).kind == VerdictKind::out_of_order);

    producers.note(ten_from(INT32_MAX - 4, 1), LogIndex(91));
    CHECK(producers.check(ten_from(5, 1)).kind == VerdictKind::next);
}

// limit: Sending: idempotent Kafka producers
TEST_CASE("producers: the longest unused is evicted, and is then unknown") {
    Producers producers(2);
    producers.note(ten_from(0, 0, 7), LogIndex(20));
    producers.note(ten_from(0, 0, 8), LogIndex(21));
    producers.note(ten_from(10, 0, 7), LogIndex(22));
    producers.note(ten_from(0, 0, 9), LogIndex(23));
    CHECK(producers.size() == 2);
    CHECK(producers.check(ten_from(10, 0, 7)).kind == VerdictKind::repeated);
    CHECK(producers.check(ten_from(0, 0, 8)).kind == VerdictKind::next);
    CHECK(producers.check(ten_from(30, 0, 8)).kind == VerdictKind::unknown);
}

TEST_CASE("producers: one whose topic was dropped is unknown") {
    Producers producers;
    producers.note(ten_from(0), LogIndex(20));
    producers.forget(a_topic);
    CHECK(producers.size() == 0);
    CHECK(producers.check(ten_from(10)).kind == VerdictKind::unknown);
}

TEST_CASE("producers: a checkpoint has what changed, and gives the same table back") {
    std::map<std::string, std::string> stored;
    const auto store = [&stored](const std::string& key, const std::optional<std::string>& value) {
        if (value) stored[key] = *value;
        if (!value) stored.erase(key);
        return Status();
    };
    Producers producers(2);
    producers.track_changes();
    for (std::uint64_t id = 7; id <= 9; id++) {
        producers.note(ten_from(0, 3, static_cast<std::int64_t>(id)), LogIndex(20 + id));
        REQUIRE(producers.take_changes(store));
    }
    CHECK(stored.size() == 3);
    Producers restored(2);
    for (const auto& [key, value] : stored) {
        CHECK_FALSE(Producers().restore(key, value + "x"));
        REQUIRE(restored.restore(key, value));
    }
    CHECK(restored.check(ten_from(0, 3, 9)).first.base_offset == 1000);
    CHECK(restored.check(ten_from(0, 2, 9)).kind == VerdictKind::old_epoch);
    CHECK(restored.check(ten_from(50, 3, 7)).kind == VerdictKind::unknown);
    restored.note(ten_from(0, 0, 10), LogIndex(40));
    CHECK(restored.check(ten_from(0, 3, 9)).kind == VerdictKind::repeated);
}

TEST_CASE("producers: ids differ between logs, and are never negative") {
    CHECK(producer_id(0, ShardId(0), LogIndex(17)) == 17);
    CHECK(producer_id(UINT32_MAX, ShardId(255), LogIndex(17)) > 17);
}

}  // namespace
}  // namespace weir::log
