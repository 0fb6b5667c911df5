#include "intake/intake.h"

#include "support/fake_catalog.h"
#include "support/packed.h"

#include <catch2/catch_test_macros.hpp>

#include <poll.h>

namespace weir::intake {
namespace {

struct Node {
    test::FakeCatalog catalog;
    test::FakeClock clock;
    obs::Metrics metrics;
    Ledger ledger;
};

// Does what a door's loop does.
struct Door {
    explicit Door(Node& node, const Options& options = {})
        : budget({}, node.ledger, node.catalog, node.clock),
          intake(options, {node.catalog, node.metrics, node.clock}, budget) {}

    Ticket submit(const char* stream, std::string body, Coding coding = Coding::identity) {
        Plan plan;
        plan.stream = stream;
        plan.shape = record::BodyShape::ndjson;
        plan.coding = coding;
        body.reserve(body.size() + record::JsonDecoder::padding_bytes);
        return intake.submit(++owners, std::move(plan), std::move(body), budget.lease(Account::bodies));
    }
    void turn() {
        intake.before_sleep();
        pollfd waits{intake.descriptor(), POLLIN, 0};
        if (::poll(&waits, 1, static_cast<int>(poll_ms)) == 1) intake.collect(receipts);
    }
    template <class IsSo>
    void turn_until(IsSo is_so) {
        for (int i = 0; i < 10'000 && !is_so(); ++i)
            turn();
        REQUIRE(is_so());
    }
    Receipt receipt() {
        turn_until([this] { return !receipts.empty(); });
        REQUIRE(receipts.size() == 1);
        return std::move(std::exchange(receipts, {}).front());
    }
    Errc error() {
        const Status status = receipt().outcome.status;
        REQUIRE_FALSE(status);
        return status.error().code;
    }

    Budget budget;
    Intake intake;
    std::vector<Receipt> receipts;
    std::uint64_t owners = 0;
};

std::string event_of(std::size_t bytes) {
    return R"({"event_id":"a")" + std::string(bytes, ' ') + "}\n";
}

TEST_CASE("A body of any size gets one receipt, and leaves nothing in the ledger", "[large]") {
    Node node;
    Door door(node);
    for (const std::size_t bytes : {std::size_t{0}, loop_body_bytes_max, batch_bytes_max}) {
        for (const Coding coding : {Coding::identity, Coding::gzip}) {
            const std::string body = event_of(bytes);
            door.submit("fresh", coding == Coding::gzip ? test::gzipped(body) : body, coding);
            const Receipt receipt = door.receipt();
            CHECK(receipt.owner == door.owners);
            CHECK(receipt.outcome.accepted == 1);
            CHECK(node.catalog.shard.bodies.back() == body);
            CHECK(node.ledger.bytes(Account::bodies) + node.ledger.bytes(Account::large) == 0);
        }
    }
}

TEST_CASE("A receipt's error says whether to send again") {
    Node node;
    Door door(node, {.undeclared_streams = false});
    door.submit("clicks", "not gzip", Coding::gzip);
    CHECK(door.error() == Errc::invalid_argument);
    door.submit("fresh", "{}");
    CHECK(door.error() == Errc::not_found);
    node.catalog.shard.full = true;
    door.submit("clicks", "{}");
    CHECK(door.error() == Errc::overloaded);
    node.catalog.shard.full = false;
    node.catalog.shard.hold = true;
    door.submit("clicks", "{}");
    node.clock.advance_s(30);
    door.intake.expire();
    CHECK(door.error() == Errc::timed_out);
    node.catalog.shard.release();
    door.turn();
    CHECK(door.receipts.empty());
}

TEST_CASE("A node that may be behind asks the catalog before it calls a stream unknown") {
    Node node;
    node.catalog.shard.is_current = false;
    Door door(node, {.undeclared_streams = false});
    door.submit("made_elsewhere", "{}");
    CHECK(door.receipt().outcome.accepted == 1);
}

TEST_CASE("A large body waits for those of another door, and for apply") {
    Node node;
    Door door(node);
    Lease of_other_door(node.ledger, Account::large, limits::body_bytes_max);
    door.submit("clicks", event_of(batch_bytes_max));
    CHECK(door.intake.before_sleep());
    of_other_door.resize(0);
    node.catalog.shard.backlog = limits::gib;
    CHECK(door.intake.before_sleep());
    SECTION("until there is room") {
        node.catalog.shard.backlog = 0;
        CHECK(door.receipt().outcome.accepted == 1);
    }
    SECTION("but not for a full disk") {
        node.catalog.shard.is_disk_full = true;
        CHECK(door.error() == Errc::disk_full);
    }
}

TEST_CASE("A cancelled body frees its memory and is not stored") {
    Node node;
    Door door(node);
    node.catalog.shard.decoding_held = true;
    const Ticket ticket = door.submit("clicks", event_of(loop_body_bytes_max));
    CHECK(node.ledger.bytes(Account::bodies) > loop_body_bytes_max);
    door.intake.cancel(ticket);
    CHECK(node.ledger.bytes(Account::bodies) == 0);
    node.catalog.shard.decoding_held = false;
    door.submit("clicks", event_of(loop_body_bytes_max));
    CHECK(door.receipt().owner == 2);
    CHECK(node.catalog.shard.bodies.size() == 1);
}

}  // namespace
}  // namespace weir::intake
