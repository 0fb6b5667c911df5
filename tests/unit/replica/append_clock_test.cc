#include "replica/append_clock.h"

#include "os/clock.h"
#include "support/sim_clock.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::replica {
namespace {

constexpr std::int64_t hour_ms = 3'600'000, day_ms = 24 * hour_ms;

// As a node asks it that has nothing else to do: every ten seconds.
void run(os::SimClock& clock, AppendClock& append, std::int64_t ms) {
    for (std::int64_t passed = 0; passed < ms; passed += 10'000) {
        clock.advance_ms(10'000);
        (void)append.now_ms();
    }
}

}  // namespace

TEST_CASE("rule: append time: starts from the wall clock and runs on the monotonic one", "[rule]") {
    os::SimClock clock;
    AppendClock append(clock);
    CHECK(append.now_ms() == clock.wall);
    clock.advance_ms(1500);
    CHECK(append.now_ms() == clock.wall);
    CHECK(append.published_ms() == clock.wall);
    CHECK_FALSE(append.alert());
}

TEST_CASE("rule: append time: a start follows a clock that is far ahead only once others have checked it", "[rule]") {
    struct CheckedLater final : Clock {
        std::int64_t wall_ms() override { return wall; }
        std::int64_t monotonic_us() override { return 0; }
        bool is_wall_unchecked() override { return is_unchecked; }
        std::int64_t wall = 108 * day_ms;
        bool is_unchecked = true;
    };
    for (const std::int64_t agreed_ms : {100 * day_ms + 5, 108 * day_ms}) {
        CheckedLater clock;
        AppendClock append(clock);
        append.begin(100 * day_ms);
        CHECK(append.now_ms() == 100 * day_ms);
        CHECK(append.expiry_paused());
        clock.wall = agreed_ms;
        clock.is_unchecked = false;
        CHECK(append.now_ms() == agreed_ms);
        CHECK_FALSE(append.expiry_paused());
        CHECK(append.older_than(day_ms, agreed_ms) == agreed_ms - day_ms);
    }
}

TEST_CASE("append time: a single node follows a start that is over a year ahead only after ten minutes") {
    os::SimClock clock;
    AppendClock append(clock);
    const std::int64_t last = clock.wall - 400 * day_ms;
    append.begin(last, INT64_MIN, {}, /*is_alone=*/true);
    CHECK(append.now_ms() == last);
    CHECK(append.expiry_paused());
    run(clock, append, 2 * AppendClock::settled_ms);
    CHECK(append.now_ms() == clock.wall);
    CHECK(append.older_than(day_ms, clock.wall) < last);
}

TEST_CASE("rule: append time: a wall clock that jumps is approached by a tenth of what passes", "[rule]") {
    auto f = [](std::int64_t jump_ms, std::int64_t passed_ms, std::int64_t want_ms) {
        os::SimClock clock;
        AppendClock append(clock);
        const std::int64_t start = append.now_ms();
        clock.wall += jump_ms;
        clock.advance_ms(passed_ms);
        CHECK(append.now_ms() - start == want_ms);
    };
    f(0, 1000, 1000);
    f(10'000, 1000, 1100);
    f(-10'000, 1000, 900);
    f(50, 1000, 1050);
}

TEST_CASE("rule: append time: a wall clock an hour away raises the alert and is not followed", "[rule]") {
    os::SimClock clock;
    AppendClock append(clock);
    const std::int64_t start = append.now_ms();
    clock.wall += AppendClock::far_ms + 1000;
    clock.advance_ms(1000);
    CHECK(append.now_ms() == start + 1000);
    CHECK(append.alert());
    CHECK(append.expiry_paused());
    clock.wall -= AppendClock::far_ms + 1000;
    CHECK(append.now_ms() >= start + 1000);
    CHECK_FALSE(append.alert());
}

TEST_CASE("rule: append time: a wall clock that is an hour ahead for ten minutes is followed, however far", "[rule]") {
    for (const std::int64_t jump_ms : {AppendClock::far_ms + 1000, 8 * hour_ms, 20'000 * day_ms}) {
        os::SimClock clock;
        AppendClock append(clock);
        const std::int64_t start = append.now_ms();
        clock.wall += jump_ms;
        run(clock, append, AppendClock::settled_ms);
        CHECK(append.now_ms() == start + AppendClock::settled_ms);
        CHECK(append.expiry_paused());
        run(clock, append, 10'000);
        CHECK(append.now_ms() == clock.wall);
        CHECK(append.alert() == (jump_ms > AppendClock::gap_ms));  // as after a start with such a gap
        CHECK(append.expiry_paused() == append.alert());
    }
}

TEST_CASE("rule: append time: wall clocks that do not agree with themselves are never followed", "[rule]") {
    os::SimClock clock;
    AppendClock append(clock);
    const std::int64_t start = append.now_ms();
    for (int i = 0; i < 1000; i++) {
        const std::int64_t ahead_ms = (i % 3) * 3650 * day_ms;
        clock.wall += ahead_ms;
        run(clock, append, 10'000);
        clock.wall -= ahead_ms;
    }
    CHECK(append.now_ms() == start + 10'000'000);
}

TEST_CASE("rule: append time: what came in before a leap does not become older by it", "[rule]") {
    os::SimClock clock;
    AppendClock append(clock);
    clock.wall += 8 * hour_ms;
    run(clock, append, AppendClock::settled_ms / 2);
    const std::int64_t in_between = append.now_ms();
    run(clock, append, AppendClock::settled_ms);
    CHECK(append.now_ms() == clock.wall);
    CHECK(append.older_than(hour_ms, append.now_ms()) < in_between);
    run(clock, append, hour_ms - AppendClock::settled_ms);
    CHECK(append.older_than(hour_ms, append.now_ms()) <= in_between);
    run(clock, append, AppendClock::settled_ms);
    CHECK(append.older_than(hour_ms, append.now_ms()) > in_between);
    CHECK(append.older_than(hour_ms, append.now_ms()) == append.now_ms() - hour_ms);
}

TEST_CASE("rule: append time: a second leap makes nothing older either", "[rule]") {
    os::SimClock clock;
    AppendClock append(clock);
    const std::int64_t first = append.now_ms();
    clock.wall += 6 * hour_ms;
    run(clock, append, 2 * AppendClock::settled_ms);
    const std::int64_t second = append.now_ms();
    CHECK(second == clock.wall);
    clock.wall += 2 * hour_ms;
    run(clock, append, 2 * AppendClock::settled_ms);
    CHECK(append.now_ms() == clock.wall);
    CHECK(append.older_than(hour_ms, append.now_ms()) < first);
    run(clock, append, hour_ms / 2);
    CHECK(append.older_than(hour_ms, append.now_ms()) > first);
    CHECK(append.older_than(hour_ms, append.now_ms()) < second);
}

TEST_CASE("rule: append time: what came in before a leap does not become older by a restart behind it", "[rule]") {
    os::SimClock clock;
    AppendClock append(clock);
    run(clock, append, AppendClock::settled_ms);
    const std::int64_t before = append.now_ms();
    CHECK_FALSE(append.take_leap());
    clock.wall += 20 * day_ms;
    std::vector<log::Leap> leaps;
    // It is told when it is seen, and once more when it is followed: a restart may come in between.
    for (const std::int64_t seen_for_ms : {std::int64_t{10'000}, 2 * AppendClock::settled_ms}) {
        run(clock, append, seen_for_ms);
        const auto leap = append.take_leap();
        REQUIRE(leap);
        CHECK_FALSE(append.take_leap());
        log::remember(leaps, *leap);
        REQUIRE(leaps.size() == 1);
        os::SimClock later = clock;
        AppendClock next(later);
        next.begin(append.now_ms(), INT64_MIN, leaps);
        CHECK(next.now_ms() == later.wall);
        CHECK(next.older_than(7 * day_ms, next.now_ms()) < before);
        run(later, next, 7 * day_ms);
        CHECK(next.older_than(7 * day_ms, next.now_ms()) > before);
    }
}

TEST_CASE("rule: append time: a leap that was seen and never followed makes nothing younger", "[rule]") {
    os::SimClock clock;
    AppendClock append(clock);
    clock.wall += 20 * day_ms;
    run(clock, append, 10'000);
    const auto seen = append.take_leap();
    REQUIRE(seen);
    clock.wall -= 20 * day_ms;
    const std::int64_t last = append.now_ms();
    AppendClock next(clock);
    next.begin(last, INT64_MIN, {*seen});
    run(clock, next, 30 * day_ms);
    CHECK(next.older_than(40 * day_ms, next.now_ms()) == next.now_ms() - 40 * day_ms);
}

TEST_CASE("append time: a wall clock that jumps to and fro fills no log", "[rule]") {
    os::SimClock clock;
    AppendClock append(clock);
    int told = 0;
    for (int i = 0; i < 1000; i++) {
        const std::int64_t ahead_ms = (i % 7 + 1) * day_ms;
        clock.wall += ahead_ms;
        clock.advance_ms(100);
        (void)append.now_ms();
        told += append.take_leap().has_value();
        clock.wall -= ahead_ms;
    }
    CHECK(told == 100);
}

TEST_CASE("rule: append time: a wrong wall clock that was followed takes nothing after a restart either", "[rule]") {
    os::SimClock clock;
    AppendClock append(clock);
    clock.wall += 20 * day_ms;
    run(clock, append, 2 * AppendClock::settled_ms);
    const std::int64_t last = append.now_ms();
    CHECK(last == clock.wall);
    clock.wall -= 20 * day_ms;
    append.begin(last);
    CHECK(append.older_than(7 * day_ms, append.now_ms()) == clock.wall - 7 * day_ms);
}

TEST_CASE("rule: append time: a log that is ahead of the wall clock expires like any other, and is waited for",
          "[rule]") {
    os::SimClock clock;
    AppendClock append(clock);
    const std::int64_t last = clock.wall + 2 * hour_ms;
    append.begin(last);
    CHECK_FALSE(append.expiry_paused());
    run(clock, append, 9 * hour_ms);
    CHECK(append.alert());
    CHECK_FALSE(append.expiry_paused());
    CHECK(append.older_than(hour_ms, append.now_ms()) > last);
    run(clock, append, 12 * hour_ms);
    CHECK(append.now_ms() == clock.wall);
    CHECK_FALSE(append.alert());
}

TEST_CASE("rule: append time: the time that the machine was suspended counts at once", "[rule]") {
    struct SuspendedClock : os::SimClock {
        std::int64_t suspended_ms = 0;
        std::int64_t elapsed_us() override { return mono_us + suspended_ms * 1000; }
    } clock;
    AppendClock append(clock);
    clock.suspended_ms = 8 * hour_ms;
    clock.wall += 8 * hour_ms;
    CHECK(append.published_ms() == clock.wall);
    CHECK(append.now_ms() == clock.wall);
    CHECK_FALSE(append.alert());
}

TEST_CASE("rule: append time: never goes back, not behind the last append of an earlier life", "[rule]") {
    os::SimClock clock;
    AppendClock append(clock);
    const std::int64_t last = clock.wall + 20 * 60'000;
    append.begin(last);
    CHECK(append.now_ms() >= last);
    std::int64_t before = append.now_ms();
    for (int i = 0; i < 100; i++) {
        clock.wall += (i % 2 == 0 ? 1 : -1) * 400'000;
        clock.mono_us += 10'000;
        const std::int64_t now = append.now_ms();
        CHECK(now >= before);
        before = now;
    }
}

TEST_CASE("rule: append time: a start more than 30 days after the last append pauses expiry for a day", "[rule]") {
    os::SimClock clock;
    AppendClock append(clock);
    append.begin(clock.wall - AppendClock::gap_ms - 1);
    (void)append.now_ms();
    CHECK(append.alert());
    CHECK(append.expiry_paused());
    clock.advance_ms(AppendClock::pause_ms - 1);
    (void)append.now_ms();
    CHECK(append.expiry_paused());
    clock.advance_ms(2);
    (void)append.now_ms();
    CHECK_FALSE(append.expiry_paused());

    append.begin(clock.wall - AppendClock::gap_ms + 1000);
    (void)append.now_ms();
    CHECK_FALSE(append.expiry_paused());
}

TEST_CASE("rule: append time: a restart within that day leaves the rest of it", "[rule]") {
    os::SimClock clock;
    AppendClock append(clock);
    append.begin(clock.wall - 1000, clock.wall - 20 * hour_ms);
    (void)append.now_ms();
    CHECK(append.alert());
    clock.advance_ms(4 * hour_ms - 1);
    (void)append.now_ms();
    CHECK(append.expiry_paused());
    clock.advance_ms(2);
    (void)append.now_ms();
    CHECK_FALSE(append.expiry_paused());
    append.begin(clock.wall - 1000, clock.wall - 25 * hour_ms);
    CHECK_FALSE(append.alert());
}

}  // namespace weir::replica
