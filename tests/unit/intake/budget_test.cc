#include "intake/budget.h"

#include "support/fake_catalog.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::intake {
namespace {

TEST_CASE("Thousands of streams leave less for bodies, and always room for one") {
    auto f = [](std::size_t bytes_max, std::size_t streams, std::size_t want) {
        INFO(bytes_max << " bytes, " << streams << " streams");
        CHECK(body_budget(bytes_max, streams) == want);
    };
    using limits::kib, limits::mib;
    f(128 * mib, 0, 128 * mib);
    f(128 * mib, 1'024, 116 * mib);
    f(128 * mib, 4'778, 128 * mib - 4'778 * 12 * kib);
    f(128 * mib, 4'779, 72 * mib);
    f(128 * mib, limits::streams_max, 72 * mib);
    f(1 * mib, 10, 1 * mib);
    CHECK(body_budget(128 * mib, 1'024, 30 * mib) == 86 * mib);  // and what clients have not read
    CHECK(body_budget(128 * mib, 1'024, 100 * mib) == 72 * mib);
}

TEST_CASE("A lease returns its bytes however it ends") {
    Ledger ledger;
    {
        Lease first(ledger, Account::bodies, 100), other(ledger, Account::answers, 7);
        first.resize(60);
        Lease second = first.take();
        first.resize(5);
        CHECK(ledger.bytes(Account::bodies) == 65);
        other = std::move(second);
        CHECK(ledger.bytes(Account::answers) == 0);
        CHECK(ledger.bytes(Account::bodies) == 65);
    }
    CHECK(ledger.bytes(Account::bodies) == 0);
}

TEST_CASE("Two doors share one limit") {
    test::FakeCatalog catalog;
    test::FakeClock clock;
    Ledger ledger;
    Budget one({.body_bytes_max = 1000}, ledger, catalog, clock), two({.body_bytes_max = 1000}, ledger, catalog, clock);
    Lease of_one = one.lease(Account::bodies), of_two = two.lease(Account::bodies);
    CHECK(one.hold_body(of_one, 600));
    CHECK(two.hold_body(of_two, 400));
    CHECK_FALSE(two.hold_body(of_two, 401));
    of_one.resize(0);
    CHECK(two.hold_body(of_two, 401));
}

TEST_CASE("Small buffers and answers fit when their accounts are full") {
    test::FakeCatalog catalog;
    test::FakeClock clock;
    Ledger ledger;
    Budget budget({}, ledger, catalog, clock);
    CHECK(budget.may_queue_answer(limits::gib));
    const Lease answers = budget.lease(Account::answers, Limits().answer_bytes_max);
    const Lease buffers = budget.lease(Account::buffers, buffer_bytes_max);
    CHECK(budget.may_queue_answer(answer_bytes_free));
    CHECK_FALSE(budget.may_queue_answer(answer_bytes_free + 1));
    Lease own = budget.lease(Account::buffers);
    CHECK(budget.hold_buffers(own, buffer_bytes_free));
    CHECK_FALSE(budget.hold_buffers(own, buffer_bytes_free + 1));
}

}  // namespace
}  // namespace weir::intake
