#include "replica/throttle.h"

#include "admission_bench.h"

#include <catch2/catch_test_macros.hpp>

#include <memory>
#include <string>
#include <vector>

namespace weir::replica {
namespace {

constexpr std::int64_t one_second_us = 1'000'000;

// Apply has taken one second for one MiB.
struct ThrottleBench {
    ThrottleBench() {
        CHECK_FALSE(send(1, 10 * limits::mib));  // the rate is unknown
        throttle.on_applied(LogIndex(last), now_us += 10 * one_second_us);
    }

    // Commits an entry with one request. Returns whether its answer is delayed.
    bool send(std::uint64_t stream, std::uint64_t bytes) {
        if (!throttle.add({LogIndex(++last), ObjectId::from_packed(stream), bytes, bytes})) return false;
        throttle.delay([this, index = last](IngestOutcome&&) { answered.push_back(index); }, now_us)({});
        throttle.release(now_us);
        return true;
    }

    std::vector<std::uint64_t> answered;
    Throttle throttle;
    std::int64_t now_us = 0;
    std::uint64_t last = 0;
};

}  // namespace

TEST_CASE("throttle: an answer waits until apply is two seconds from its events") {
    ThrottleBench b;
    CHECK_FALSE(b.send(1, limits::mib));
    CHECK_FALSE(b.send(1, limits::mib / 2));
    CHECK(b.send(1, limits::mib));
    CHECK(b.send(1, limits::mib));
    CHECK(b.throttle.backlog_us() / 1000 == 3500);
    CHECK(b.answered.empty());
    b.throttle.on_applied(LogIndex(2), b.now_us += one_second_us);
    CHECK(b.throttle.release(b.now_us) == b.now_us + 4 * one_second_us);
    CHECK(b.answered == std::vector<std::uint64_t>{4});
}

TEST_CASE("throttle: a stream that adds little to the backlog is not slowed") {
    ThrottleBench b;
    CHECK(b.send(1, 8 * limits::mib));
    CHECK_FALSE(b.send(2, 100 * limits::kib));
    CHECK(b.send(2, 4 * limits::mib));
}

TEST_CASE("throttle: a stall of apply delays nothing by itself, and no answer for more than five seconds") {
    ThrottleBench b;
    b.now_us += 60 * one_second_us;
    CHECK_FALSE(b.send(1, limits::mib));
    CHECK(b.send(1, 2 * limits::mib));
    b.throttle.release(b.now_us + 5 * one_second_us - 1);
    CHECK(b.answered.empty());
    CHECK(b.throttle.release(b.now_us + 5 * one_second_us) == INT64_MAX);
    CHECK(b.answered.size() == 1);
}

TEST_CASE("throttle: entries without events and small backlogs do not change the rate") {
    ThrottleBench b;
    CHECK_FALSE(b.send(1, limits::kib));
    b.throttle.on_applied(LogIndex(b.last), b.now_us += 2 * one_second_us);
    CHECK_FALSE(b.send(1, limits::mib));
    b.throttle.on_applied(LogIndex(b.last - 1), b.now_us += 60 * one_second_us);
    CHECK(b.throttle.backlog_us() / 1000 == 1000);
}

TEST_CASE("throttle: delayed answers cannot use up the memory of the doors") {
    ThrottleBench b;
    for (int i = 0; i < 6; ++i)
        CHECK(b.send(1, 8 * limits::mib));
    CHECK(b.answered == std::vector<std::uint64_t>{2, 3});
}

TEST_CASE("throttle: a delayed request gets its entry's outcome, also when the leader resigns") {
    for (const bool commits_first : {false, true}) {
        test::Bench b;
        const auto send = [&b](const std::string& id) {
            b.send(concat(R"({"id":")", id, R"(","more":")", std::string(limits::mib, 'x'), R"("})"));
            (void)b.admission.step();
        };
        send("a");
        b.commit(0);
        b.clock.advance_ms(3000);
        b.admission.on_message(message::AppliedUpTo{b.proposals[0].index});
        send("b");
        REQUIRE(b.proposals.size() == 2);
        if (commits_first) b.commit(1);
        CHECK(b.outcomes.size() == 1);
        CHECK(b.admission.counters().delayed.load() == 1);
        b.admission.resign();
        CHECK(b.outcomes.size() == (commits_first ? 2u : 1u));
        if (!commits_first) b.commit(1);
        REQUIRE(b.outcomes.size() == 2);
        CHECK(b.outcomes[1].accepted == 1);
    }
}

TEST_CASE("throttle: a view that changes many pages gets a longer backlog, by eight seconds at most") {
    const auto admitted_ms = [](double scattered_ns) {
        Throttle throttle;
        const ObjectId stream = ObjectId::from_packed(1);
        const log::EventCost cost{.event_ns = 1e6, .scattered_ns = scattered_ns};
        throttle.set_costs(std::make_shared<log::EventCosts>(log::EventCosts{{stream, cost}}));
        std::uint64_t entries = 0;
        while (!throttle.add({LogIndex(++entries), stream, 1000, 1, 100})) {
        }
        return entries * 100;
    };
    CHECK(admitted_ms(0) == 2100);
    CHECK(admitted_ms(1.025e9) == 4100);
    CHECK(admitted_ms(1e12) / 200 == 50);
}

}  // namespace weir::replica
