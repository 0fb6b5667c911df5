#include "intake/intake.h"

#include "record/batch.h"
#include "sql/statement.h"
#include "sql/topic.h"
#include "support/fake_catalog.h"
#include "support/packed.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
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
    void produce(std::string batch, std::int32_t partition = 0) {
        Plan plan;
        plan.stream = "topic";
        plan.partition = partition;
        batch.reserve(batch.size() + record::JsonDecoder::padding_bytes);
        intake.submit(++owners, std::move(plan), std::move(batch), budget.lease(Account::bodies));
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

TEST_CASE("A request may be held for as long as its door says") {
    Node node;
    Door door(node);
    Plan plan;
    plan.stream = "fresh";
    plan.shape = record::BodyShape::ndjson;
    plan.hold_ms = 7;
    std::string body = event_of(0);
    body.reserve(body.size() + record::JsonDecoder::padding_bytes);
    door.intake.submit(1, std::move(plan), std::move(body), door.budget.lease(Account::bodies));
    CHECK(door.receipt().outcome.accepted == 1);
    CHECK(node.catalog.shard.last_hold_ms == 7);
}

TEST_CASE("Several threads decode bodies side by side, and each body is stored once") {
    Node node;
    Door door(node, {.decode_threads = 3});
    std::vector<std::string> bodies;
    for (std::size_t i = 0; i < 30; ++i)
        door.submit("fresh", bodies.emplace_back(event_of(loop_body_bytes_max + i)));
    door.turn_until([&] { return door.receipts.size() == bodies.size(); });
    for (const Receipt& receipt : door.receipts)
        CHECK(receipt.outcome.accepted == 1);
    CHECK(std::ranges::is_permutation(node.catalog.shard.bodies, bodies));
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
    door.intake.before_sleep();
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

void make_topic(Node& node, const std::vector<sql::ConfigChange>& configs = {}) {
    auto topic = std::make_shared<record::Stream>(*test::make_stream("topic", 9));
    topic->schema = std::get<sql::CreateStream>(sql::parse(sql::create_topic_sql("topic", 1, configs)).value()).schema;
    node.catalog.set({topic});
}

std::string batch_with(std::string_view value, record::Codec codec = record::Codec::none, std::int64_t time_ms = 5000,
                       std::optional<std::string_view> key = "k") {
    record::BatchBuilder builder;
    builder.add(time_ms, key, value);
    return std::string(builder.finish(0, -1, codec));
}

TEST_CASE("Kafka's batches keep their order, whatever their size, and wait while the shard is full") {
    Node node;
    make_topic(node);
    Door door(node);
    node.catalog.shard.full = true;
    for (std::int64_t i = 0; i < 12; ++i) {
        const std::string value(i % 3 == 1 ? 2 * loop_body_bytes_max : 10, 'x');
        door.produce(batch_with(value, i % 2 == 0 ? record::Codec::none : record::Codec::zstd, i));
    }
    door.turn_until([&] { return door.intake.before_sleep(); });
    CHECK(door.receipts.empty());
    node.catalog.shard.full = false;
    door.turn_until([&] { return door.receipts.size() == 12; });
    for (std::size_t i = 0; i < 12; ++i) {
        const record::BatchView batch = record::read_batch(node.catalog.shard.bodies.at(i)).value();
        CHECK(batch.header.max_timestamp_ms == static_cast<std::int64_t>(i));
        CHECK(batch.codec() == (i % 2 == 0 ? record::Codec::none : record::Codec::zstd));
        CHECK(batch.reader() == record::reader_version);
        CHECK(record::check_crc(batch));
    }
    CHECK(node.ledger.bytes(Account::bodies) == 0);
}

TEST_CASE("A record with an unknown schema id waits until the node has applied what is committed") {
    Node node;
    node.catalog.set({test::make_stream("topic", 9)});
    Door door(node);
    const std::string framed = batch_with(std::string("\0\0\0\0\1{}", 7));
    node.catalog.shard.committed_index = 8;
    door.produce(framed);
    CHECK(door.error() == Errc::overloaded);
    door.produce(batch_with("not JSON"));
    CHECK(door.receipt().outcome.rejected == 1);

    // The entry that it waits for changes the stream, so that the record fits.
    node.catalog.shard.waiting.close();
    door.produce(framed);
    node.catalog.shard.waiting.wait_for_somebody();
    make_topic(node);
    node.catalog.shard.visible_index = 8;
    node.catalog.shard.waiting.open();
    const replica::IngestOutcome outcome = door.receipt().outcome;
    CHECK(outcome.status);
    CHECK(outcome.rejected == 0);
}

TEST_CASE("A batch that Kafka would refuse is refused, with the same reason") {
    using replica::BatchFault;
    Node node;
    make_topic(node, {{"cleanup.policy", "compact"}, {"max.message.bytes", "2000"}});
    Door door(node);
    const auto f = [&door](std::string batch, Errc code, BatchFault fault, std::int32_t partition = 0) {
        door.produce(std::move(batch), partition);
        const replica::IngestOutcome outcome = door.receipt().outcome;
        REQUIRE_FALSE(outcome.status);
        CHECK(outcome.status.error().code == code);
        CHECK(outcome.fault == fault);
    };
    const std::string good = batch_with("v");
    const auto changed = [&good](std::size_t at, char byte) { return std::string(good).replace(at, 1, 1, byte); };
    f(changed(good.size() - 2, 'w'), Errc::invalid_argument, BatchFault::bad_crc);
    f(changed(offsetof(record::BatchHeader, magic), 1), Errc::invalid_argument, BatchFault::invalid_record);
    f(changed(offsetof(record::BatchHeader, attributes) + 1, 8), Errc::invalid_argument, BatchFault::invalid_record);
    f(good + good, Errc::invalid_argument, BatchFault::invalid_record);
    f("", Errc::invalid_argument, BatchFault::invalid_record);
    f(batch_with("v", record::Codec::none, 5000, std::nullopt), Errc::invalid_argument, BatchFault::invalid_record);
    f(batch_with("v", record::Codec::none, node.clock.wall_ms() + 3'600'001), Errc::invalid_argument,
      BatchFault::invalid_timestamp);
    f(batch_with(std::string(2000, 'v')), Errc::too_large, BatchFault::none);
    f(batch_with(std::string(16 * limits::mib, 'v'), record::Codec::zstd), Errc::too_large, BatchFault::none);
    f(good, Errc::not_found, BatchFault::none, 1);
    CHECK(node.catalog.shard.bodies.empty());
}

TEST_CASE("A stored CHECK without SEMANTICS keeps its rules") {
    const auto f = [](const std::string& semantics, std::size_t want_rejected) {
        Node node;
        auto stream = std::make_shared<record::Stream>(*test::make_stream("s", 9));
        const std::string text = "CREATE STREAM s (a TEXT CHECK (lower(a) <> 'é')" + semantics + ")";
        stream->schema = std::get<sql::CreateStream>(sql::parse(text).value()).schema;
        node.catalog.set({stream});
        std::size_t rejected = SIZE_MAX;
        node.catalog.shard.reply = [&rejected](const replica::IngestRequest& request) {
            rejected = request.events->rejected.size();
            return replica::IngestOutcome();
        };
        Door door(node);
        door.submit("s", R"({"a":"É"})");
        door.receipt();
        CHECK(rejected == want_rejected);
    };
    f("", 0);  // lower() only knew ASCII
    f(" SEMANTICS 11", 1);
}

TEST_CASE("The first sender of events to a topic is told that it has no dedup") {
    Node node;
    make_topic(node);
    Door door(node);
    door.submit("topic", "not JSON");
    const Receipt first = door.receipt();
    CHECK(first.outcome.accepted == 1);
    CHECK(first.warnings.at(0).code == "no_dedup");
    door.submit("topic", "{}");
    CHECK(door.receipt().warnings.empty());
}

}  // namespace
}  // namespace weir::intake
