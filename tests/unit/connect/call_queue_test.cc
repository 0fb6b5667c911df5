#include "connect/worker/call_queue.h"

#include <catch2/catch_test_macros.hpp>

#include <string>
#include <vector>

namespace weir::connect {
namespace {

using Outcome = CallOutcome::Kind;
constexpr std::int64_t second_us = 1'000'000;

struct QueueOfCalls {
    sql::CallClauses clauses;
    CallQueue queue{clauses, false};
    std::int64_t now_us = second_us;
    std::vector<Call*> made;

    // Each letter is the body of one request, and its event has no key.
    void add(std::string_view bodies) {
        for (const char body : bodies)
            queue.add({}, connection::WebhookMessage{"", std::string(1, body)}, "cursor", 0);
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

TEST_CASE("an unavailable service counts against an event only while it answers others") {
    QueueOfCalls calls;
    calls.clauses.attempts = 1;
    calls.add("a");
    CHECK(calls.next() == "a");
    calls.finish(0, Outcome::unavailable);
    CHECK(!calls.queue.front()->is_over);
    calls.add("b");
    calls.now_us += second_us;
    CHECK(calls.next() == "ab");
    calls.finish(1, Outcome::answered);
    calls.finish(0, Outcome::unavailable);
    CHECK(calls.queue.front()->is_over);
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
