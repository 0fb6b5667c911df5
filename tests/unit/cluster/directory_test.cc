#include "cluster/directory.h"

#include "base/encodings.h"
#include "cluster/founding.h"
#include "cluster/shard_status.h"
#include "hellos.h"

#include <catch2/catch_test_macros.hpp>

#include <memory>
#include <set>
#include <string>
#include <vector>

namespace weir::cluster {
namespace {

ShardRecord record_of(std::uint16_t id, ShardRecord::Phase phase, const std::string& node) {
    return {ShardId(id), phase, 1, test::random_id('c'), Members::parse(node + "@10.0.0.1:7400").value()};
}

Directory four_shards() {
    using enum ShardRecord::Phase;
    return Directory::of({record_of(0, ready, "n1"), record_of(1, ready, "n2"), record_of(2, forming, "n3"),
                          record_of(3, removed, "n4")},
                         {{{}, "Orders", apply::NameType::stream, ShardId(1), 4},
                          {{}, "orders", apply::NameType::view, ShardId(0)},
                          {{}, "totals", apply::NameType::view, ShardId(0)},
                          {"connector", "orders", apply::NameType::object, ShardId(0)}});
}

}  // namespace

TEST_CASE("a directory reads as it was written, and any damage is noticed") {
    const std::string bytes = four_shards().encode();
    const Directory read = Directory::decode(bytes).value();
    CHECK(read.shards == four_shards().shards);
    CHECK(read.owner("ORDERS")->shard == ShardId(1));
    CHECK(read.owner("orders")->epoch == 4);
    CHECK(read.owner("connector", "orders")->shard == ShardId(0));
    CHECK(read.owner("connector", "totals") == nullptr);
    for (std::size_t at = 0; at < bytes.size(); at++) {
        std::string damaged = bytes;
        damaged[at] ^= 1;
        CHECK(!Directory::decode(damaged));
        CHECK(!Directory::decode(bytes.substr(0, at)));
    }
}

TEST_CASE("a new name goes to its owner, where it wishes, or to the shard with the fewest streams") {
    const auto placed = [](const std::string& name, const Wish& wish, bool spreads = false,
                           const Directory& directory = four_shards()) {
        const Result<ShardId> shard = directory.place(name, wish, spreads, {ShardId(0), ShardId(1)});
        return shard ? std::to_string(shard.value().value) : errc_name(shard.error().code);
    };
    CHECK(placed("orders", {0}) == "1");
    CHECK(placed("s", {}) == "0");
    CHECK(placed("s", {1}) == "1");
    CHECK(placed("s", {2}) == "recovering");
    CHECK(placed("s", {3}) == "not_found");
    CHECK(placed("s", {4}) == "not_found");
    CHECK(placed("s", {-1, "orders"}) == "1");
    CHECK(placed("s", {0, "orders"}) == "conflict");
    CHECK(placed("s", {-1, "none"}) == "not_found");
    std::set<std::string> by_count, in_a_tie;
    for (char letter = 'a'; letter <= 'z'; letter++) {
        by_count.insert(placed({letter}, {}, true));
        in_a_tie.insert(placed({letter}, {}, true, Directory()));
    }
    CHECK(by_count == std::set<std::string>{"0"});
    CHECK(in_a_tie == std::set<std::string>{"0", "1"});
}

TEST_CASE("nodes of different shards work together only if they have the same home") {
    const Members seeds = Members::parse("n1@10.0.0.1:7400").value();
    Hello home = test::hello_of("n1", seeds), other = test::hello_of("n2", seeds);
    home.cluster_id = other.home_id = test::random_id('a');
    other.cluster_id = test::random_id('b');
    other.shard = ShardId(1);
    CHECK(Hello::decode(other.encode()).value() == other);
    CHECK(conflict(home, other).empty());
    home.cluster_id = test::random_id('d');  // restored
    CHECK(!conflict(other, home).empty());
    home.home_id = other.home_id;
    CHECK(conflict(other, home).empty());
    home.shard = other.shard;
    CHECK(!conflict(other, home).empty());
}

TEST_CASE("only a shard that is forming is founded, and only when all its nodes have answered") {
    ShardRecords shards = four_shards().shards;
    Hello own = test::hello_of("n3", shards[0].nodes);
    PeerStatus seed;
    seed.name = "n1";
    seed.is_connected = true;
    Hello member = test::hello_of("n1", shards[0].nodes);
    member.cluster_id = test::random_id('a');
    seed.hello = std::make_shared<Hello>(member);
    const auto act = [&] { return decide_in_shard(own, {seed}, shard_to_join(own, shards), shards).act; };
    CHECK(shard_to_join(own, shards) == ShardId(2));
    CHECK(act() == Decision::Act::found);
    shards[2].phase = ShardRecord::Phase::ready;
    CHECK(act() == Decision::Act::wait);
    shards[2].phase = ShardRecord::Phase::removed;
    CHECK(act() == Decision::Act::join);  // shard 0, if that admits it
    own.is_empty = false;
    own.shard = ShardId(2);
    CHECK(act() == Decision::Act::wait);
    shards[2].phase = ShardRecord::Phase::forming;
    CHECK(act() == Decision::Act::found);
    shards[2].nodes = Members::parse("n3@h:1,n5@h:2,n6@h:3").value();
    CHECK(act() == Decision::Act::wait);
}

TEST_CASE("a shard's status reads as it was written") {
    ShardStatus status{
        test::random_id('a'), test::random_id('b'), 7, four_shards().shards, {ShardId(1), Availability::ready}, 9};
    status.state.cluster = {"n2", {{"n2", "h:8080", NodeRole::leader, "1.0", 17}}};
    status.events = {5, 6, 7, 8};
    const ShardStatus read = ShardStatus::decode(status.encode()).value();
    CHECK(read.events == status.events);
    CHECK(read.encode() == status.encode());
    CHECK(read.state.cluster.nodes.at(0).applied == 17);
    CHECK(read.state.cluster.nodes.at(0).shard == ShardId(1));
    CHECK(!ShardStatus::decode(status.encode().substr(1)));
}

TEST_CASE("a directory and a shard's status: golden bytes") {
    const Directory directory = Directory::of({record_of(2, ShardRecord::Phase::ready, "n2")},
                                              {{"kind", "name", apply::NameType::object, ShardId(3), 4}});
    CHECK(to_hex(directory.encode()) ==
          "4700000001000000020001010000000000000020000000636363636363636363636363636363636363636363636363636363"
          "6363636363100000006e324031302e302e302e313a3734303001000000040000006b696e64040000006e616d650303000400"
          "0000000000001b0e1ca4");
    ShardStatus status{
        test::random_id('a'), test::random_id('b'), 1, {}, {ShardId(2), Availability::forming, "p", 3, 4}, 5,
        {6, 7, 8, 9}};
    const NodeState node{
        "n",        "a", NodeRole::replica,   "v", 10,  11,  12,         13,   14, false, "p", Format::v2,
        Format::v3, 15,  NodeChange::leaving, -16, "w", "k", ShardId(2), true, "q"};
    status.state.cluster = {"l", {node}, {}, true, "o", Format::v3};
    status.state.cluster.spare_voters = 17;
    const std::string of_last_release =
        "2000000061616161616161616161616161616161616161616161616161616161616161612000000062626262626262626262"
        "6262626262626262626262626262626262626262626201000000000000000400000000000000020007000000666f726d696e"
        "670100000070010000006c010000006f030000000400000011000000030000000100000077000000010000006e0100000061"
        "070000007265706c69636101000000760100000070070000006c656176696e670100000077010000006b0c00000000000000"
        "0d000000000000000e00000000000000f0ffffffffffffff0a000000000000000b000000000000000002000000030000000f"
        "00000001010000007105000000000000000600000000000000070000000000000008000000000000000900000000000000"
        "00";
    CHECK(ShardStatus::decode(from_hex(of_last_release).value()).value().encode() == status.encode());
    CHECK(ShardStatus::decode(status.encode()).value().encode() == status.encode());

    // The same status, with names for the state, the role and the change that this version does not know.
    const std::string with_other_names =
        "2000000061616161616161616161616161616161616161616161616161616161616161612000000062626262626262626262"
        "6262626262626262626262626262626262626262626201000000000000000400000000000000020001000000730100000070"
        "010000006c010000006f03000000040000001100000003000000010000006b000000010000006e0100000061010000007201"
        "00000076010000007001000000630100000077010000006b0c000000000000000d000000000000000e00000000000000f0ff"
        "ffffffffffff0a000000000000000b000000000000000002000000030000000f000000010100000071050000000000000006"
        "0000000000000007000000000000000800000000000000090000000000000000";
    status.state.state = Availability::unavailable;
    status.state.cluster.nodes[0].role = NodeRole::away;
    status.state.cluster.nodes[0].change = NodeChange::joining;
    CHECK(ShardStatus::decode(from_hex(with_other_names).value()).value().encode() == status.encode());
}

}  // namespace weir::cluster
