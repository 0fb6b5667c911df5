// Three shards with their threads. The test carries their messages.
#include "life.h"
#include "os/inbox.h"

#include <catch2/catch_test_macros.hpp>

#include <array>

namespace weir::shard::test {
namespace {

struct TurnedClock final : Clock {
    std::int64_t wall_ms() override { return t0 + us / 1000; }
    std::int64_t monotonic_us() override { return us += look_us; }
    std::atomic<std::int64_t> us{1'000'000}, look_us{0};
};

class ThreeShards {
  public:
    struct One {
        weir::test::TempDir dir;
        weir::test::GateDisk disk{os::make_real_disk()};
        obs::Metrics metrics;
        std::unique_ptr<LocalShard> shard;
    };

    ThreeShards() {
        for (consensus::NodeId id = 1; id <= nodes_.size(); id++)
            open(nodes_[id - 1], id);
    }
    ~ThreeShards() {
        clock_.look_us = 1'000;  // a stop waits for deadlines
        for (One& node : nodes_)
            node.disk.flush.open();
    }

    // Null: none within half a minute.
    One* next_leader(const One* former) {
        One* found = nullptr;
        (void)deliver_until([&] {
            for (One& node : nodes_)
                if (&node != former && node.shard->ready()) found = &node;
            return found != nullptr;
        });
        return found;
    }
    bool deliver_until(const std::function<bool()>& condition) {
        return eventually([&] {
            std::vector<std::function<void()>> deliveries;
            on_way_.drain(deliveries);
            for (const auto& deliver : deliveries)
                deliver();
            turn_clock();
            return condition();
        });
    }
    consensus::NodeId id_of(const One* node) const { return static_cast<consensus::NodeId>(node - nodes_.data() + 1); }

    // Messages to this node never arrive. The counts are of those that hold `section`, and of repeats held back.
    const std::string section = log::encode_section(log::CatalogDrop{});
    std::atomic<consensus::NodeId> slow{0};
    std::atomic<bool> is_congested{true};
    std::atomic<int> sent_to_slow{0}, held_back{0};

  private:
    // Time passes only when each raft loop has had a turn, so a thread that gets no CPU causes no election.
    void turn_clock() {
        for (One& node : nodes_) {
            const auto turned = std::make_shared<os::Progress>();
            node.shard->tell(
                replica::message::ListUncommitted{[turned](LogIndex, const auto&) { turned->advance(1); }});
            REQUIRE(turned->wait_for(1, std::chrono::seconds(60)));
        }
        clock_.us += 2'000;
    }
    void open(One& node, consensus::NodeId id) {
        LocalShardOptions options = Life::small();
        options.data_dir = node.dir.path();
        options.seed = id * 7919;
        const consensus::Membership founders{{{1, "1"}, {2, "2"}, {3, "3"}}};
        must(must(log::Wal::open(node.disk, options.data_dir + "/wal", options.wal))
                 ->append_start(ShardId(0), {1, {}, 0, founders.encode(), {}, {}}));
        using Member = replica::PeerLinks::Member;
        Replication& replication = options.replication.emplace();
        replication.self = std::to_string(id);
        replication.wal_keep = limits::mib;
        replication.peers.reaches = [](const Member&) { return true; };
        replication.peers.is_congested = [this](const Member& to) {
            const bool is_it = to.id == slow && is_congested;
            held_back += is_it ? 1 : 0;
            return is_it;
        };
        replication.peers.send = [this, id](const Member& to, std::string&& bytes) {
            if (to.id == slow) {
                sent_to_slow += bytes.find(section) != std::string::npos ? 1 : 0;
                return;
            }
            (void)on_way_.post([this, id, to, bytes] { nodes_.at(to.id - 1).shard->receive(id, std::string(bytes)); });
        };
        replication.check_log = [](std::uint64_t) { return Status(); };
        node.shard = must(LocalShard::open(std::move(options), node.disk, clock_, node.metrics, [](const auto&) {}));
        node.shard->start();
    }

    TurnedClock clock_;
    os::Inbox<std::function<void()>> on_way_{SIZE_MAX};
    std::array<One, 3> nodes_;
};

}  // namespace

TEST_CASE("three shards: a leader whose disk hangs steps down, and answers for its entry when the disk is back") {
    std::atomic<bool> is_applied{false};
    ThreeShards three;
    ThreeShards::One* former = three.next_leader(nullptr);
    REQUIRE(former != nullptr);
    former->disk.flush.close();
    const auto applied = [&is_applied](LogIndex, const Status& status) { is_applied = status.has_value(); };
    REQUIRE(former->shard->propose({log::encode_section(log::CatalogDrop{}), applied}));
    REQUIRE(three.next_leader(former) != nullptr);
    CHECK(former->shard->trouble() == "its disk does not respond");
    CHECK(!is_applied);
    former->disk.flush.open();
    CHECK(three.deliver_until([&] { return is_applied && former->shard->trouble().empty(); }));
}

TEST_CASE("three shards: entries are not sent again while the link is congested") {
    ThreeShards three;
    ThreeShards::One* leader = three.next_leader(nullptr);
    REQUIRE(leader != nullptr);
    three.slow = three.id_of(leader) % 3 + 1;
    REQUIRE(leader->shard->propose({three.section, [](LogIndex, const Status&) {}}));
    REQUIRE(three.deliver_until([&] { return three.held_back >= 3; }));
    const int sent = three.sent_to_slow;
    CHECK(sent <= 1);
    three.is_congested = false;
    CHECK(three.deliver_until([&] { return three.sent_to_slow > sent; }));
}

}  // namespace weir::shard::test
