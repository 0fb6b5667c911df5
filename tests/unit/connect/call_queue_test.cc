#include "connect/worker/calls/call_queue.h"

#include <catch2/catch_test_macros.hpp>

#include <functional>
#include <map>
#include <random>
#include <set>
#include <string>
#include <vector>

namespace weir::connect {
namespace {

using Outcome = CallOutcome::Kind;
constexpr std::int64_t second_us = 1'000'000;

Call call_with(std::string body) {
    Call call;
    call.events.resize(1);
    call.request.body = std::move(body);
    return call;
}

struct QueueOfCalls {
    sql::CallClauses clauses{.stream = "answers", .concurrency = 8, .attempts = 8};
    CallQueue queue{clauses, false};
    std::int64_t now_us = second_us;
    std::vector<Call*> made;

    // Each letter is the body of one request, and its event has no key.
    void add(std::string_view bodies) {
        for (const char body : bodies)
            queue.add(call_with(std::string(1, body)));
    }
    std::string next(std::size_t bytes_max = SIZE_MAX) {
        std::string bodies;
        made.clear();
        while (Call* const call = queue.next(now_us, bytes_max))
            bodies += made.emplace_back(call)->request.body;
        return bodies;
    }
    void finish(std::size_t at, Outcome kind, std::int64_t retry_after_ms = 0) {
        queue.finish(*made.at(at), {kind, "1", 200, retry_after_ms}, now_us);
    }
};

TEST_CASE("calls obey their rate, and a quiet time saves none up") {
    QueueOfCalls calls;
    calls.clauses.rate = 10;
    calls.add("abc");
    CHECK(calls.next() == "a");
    calls.now_us += 90'000;
    CHECK(calls.next().empty());
    calls.now_us = calls.queue.next_due_us(calls.now_us);
    CHECK(calls.next() == "b");
    calls.now_us += 60 * second_us;
    calls.add("de");
    CHECK(calls.next() == "c");
}

TEST_CASE("Retry-After pauses all calls, and is no attempt") {
    QueueOfCalls calls;
    calls.clauses.concurrency = calls.clauses.attempts = 1;
    calls.add("ab");
    CHECK(calls.next() == "a");
    calls.finish(0, Outcome::throttled, 5000);
    calls.now_us += 5 * second_us - 1;
    CHECK(calls.next().empty());
    calls.now_us++;
    CHECK(calls.next() == "a");
}

using SimulatedService = std::function<CallOutcome(int event, std::int64_t now_us)>;

// Runs a queue for a day at most, and returns its dead letters. Requests overtake each other on their way to the
// service. An `unavailable` without a status is a timeout.
std::set<int> letters_after(int events, std::int64_t concurrency, std::int64_t attempts, unsigned seed,
                            const SimulatedService& service) {
    const sql::CallClauses clauses{.stream = "answers", .concurrency = concurrency, .attempts = attempts};
    CallQueue queue(clauses, false);
    for (int event = 0; event < events; event++)
        queue.add(call_with(std::to_string(event)));
    std::mt19937 chance(seed);
    std::multimap<std::int64_t, std::pair<Call*, std::optional<CallOutcome>>> under_way;
    std::set<int> letters, answered;
    for (std::int64_t now_us = 1; queue.size() > 0 && now_us < 86'400 * second_us;) {
        const auto soon_us = [&] { return now_us + 1000 + static_cast<std::int64_t>(chance() % 1000); };
        if (!under_way.empty() && under_way.begin()->first <= now_us) {
            auto [call, outcome] = under_way.extract(under_way.begin()).mapped();
            if (outcome) {
                queue.finish(*call, *outcome, now_us);
            } else {
                const int event = std::stoi(call->request.body);
                if (answered.contains(event)) FAIL("a call that has succeeded is repeated");
                outcome = service(event, now_us);
                if (outcome->kind == Outcome::answered) answered.insert(event);
                const bool times_out = outcome->kind == Outcome::unavailable && outcome->status == 0;
                under_way.insert({soon_us() + (times_out ? 30 * second_us : 0), {call, outcome}});
            }
        }
        for (; queue.size() > 0 && queue.front()->is_over; queue.pop())
            if (!queue.front()->is_answered()) letters.insert(std::stoi(queue.front()->request.body));
        while (Call* const call = queue.next(now_us, SIZE_MAX))
            under_way.insert({soon_us(), {call, std::nullopt}});
        now_us = std::min(queue.next_due_us(now_us), under_way.empty() ? INT64_MAX : under_way.begin()->first);
    }
    CHECK(queue.size() == 0);
    return letters;
}

// Calls `check` with each failure that can be the event's or the service's, under several limits and seeds.
void with_unclear_failures(
    const std::function<void(const CallOutcome&, const std::function<std::set<int>(int, const SimulatedService&)>&)>&
        check) {
    const std::vector<CallOutcome> failures{{Outcome::unavailable, "", 403},
                                            {Outcome::unavailable, "", 0},
                                            {Outcome::throttled, "", 429},
                                            {Outcome::throttled, "", 429, 1000}};
    unsigned seed = 0;
    for (const CallOutcome& failure : failures) {
        for (const std::int64_t concurrency : {1, 2, 8, 64}) {
            for (const std::int64_t attempts : {1, 8}) {
                CAPTURE(failure.status, failure.retry_after_ms, concurrency, attempts);
                check(failure, [&](int events, const SimulatedService& service) {
                    return letters_after(events, concurrency, attempts, ++seed, service);
                });
            }
        }
    }
}

TEST_CASE("events that always fail become dead letters, also after an outage, and all others are answered") {
    with_unclear_failures([](const CallOutcome& failure, const auto& letters_of) {
        for (const std::set<int>& bad : {std::set{5}, {0, 1}, {5, 105, 205}}) {
            for (const std::int64_t outage_us : {0 * second_us, 100 * second_us}) {
                CAPTURE(outage_us);
                CHECK(bad == letters_of(*bad.rbegin() + 95, [&](int event, std::int64_t now_us) {
                          if (now_us < outage_us) return CallOutcome{Outcome::unavailable, "", 503};
                          return bad.contains(event) ? failure : CallOutcome();
                      }));
            }
        }
    });
}

TEST_CASE("a rate limit or a quota makes no dead letters") {
    with_unclear_failures([](const CallOutcome& failure, const auto& letters_of) {
        for (const int limit : {1, 5, 20}) {
            for (const std::int64_t window_us : {second_us, 60 * second_us}) {
                CAPTURE(limit, window_us);
                std::map<std::int64_t, int> used;
                CHECK(std::set<int>() == letters_of(limit * 5 + 10, [&](int, std::int64_t now_us) {
                          return used[now_us / window_us]++ < limit ? CallOutcome() : failure;
                      }));
            }
        }
    });
}

TEST_CASE("an outage of a quiet sink makes no dead letter, also if an answer has overtaken the event") {
    with_unclear_failures([](const CallOutcome& failure, const auto& letters_of) {
        for (const int events : {1, 2, 4})
            CHECK(letters_of(events, [&](int event, std::int64_t now_us) {
                      return event == 1 || now_us > 600 * second_us ? CallOutcome() : failure;
                  }).empty());
    });
    CHECK(letters_after(100, 8, 1, 1, [](int event, std::int64_t now_us) {
              return event > 0 || now_us > 600 * second_us ? CallOutcome() : CallOutcome{Outcome::unreachable, ""};
          }).empty());
}

TEST_CASE("an outage that answers 500 makes no dead letters, but an event that goes on getting 500 does") {
    for (const std::int64_t concurrency : {1, 8, 64})
        CHECK(std::set{5} == letters_after(100, concurrency, 3, 1, [](int event, std::int64_t now_us) {
                  return event == 5 || now_us < 600 * second_us ? CallOutcome{Outcome::failed, "", 500} : CallOutcome();
              }));
}

TEST_CASE("by default, nothing overtakes a webhook's request, which never runs out of attempts") {
    QueueOfCalls calls;
    calls.clauses = {};
    calls.add("ab");
    for (int attempt = 0; attempt < 20; attempt++) {
        REQUIRE(calls.next() == "a");
        calls.finish(0, Outcome::failed);
        CHECK(calls.next().empty());
        calls.now_us = calls.queue.next_due_us(calls.now_us);
    }
}

TEST_CASE("equal requests wait for one call, and share its answer until it expires, but never a failure") {
    QueueOfCalls calls;
    calls.clauses.cache_ms = 10'000;
    calls.add("aaab");
    CHECK(calls.next() == "ab");
    calls.finish(0, Outcome::refused);
    CHECK(calls.next() == "a");
    calls.finish(0, Outcome::answered);
    calls.add("a");
    CHECK(calls.next().empty());
    calls.now_us += 10 * second_us;
    calls.add("a");
    CHECK(calls.next() == "a");
}

TEST_CASE("a queue without memory makes only its oldest call") {
    QueueOfCalls calls;
    calls.add("ab");
    CHECK(calls.next(0) == "a");
    calls.finish(0, Outcome::answered);
    calls.queue.pop();
    CHECK(calls.next(0) == "b");
}

}  // namespace
}  // namespace weir::connect
