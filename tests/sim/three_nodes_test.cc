// Histories of three nodes: see sim/three_nodes.h for what must hold, and sim/faults.cc for what happens to them.
#include "sim/three_nodes.h"

#include "base/crc32c.h"
#include "obs/log.h"
#include "sim/digests.h"

#include <catch2/catch_test_macros.hpp>

#include <iostream>
#include <string>

namespace weir::sim {
namespace {

constexpr std::uint64_t little_log_bytes = 2'000;

// Faults meet some clusters while they grow, and the others afterwards.
void add_history(std::uint64_t seed, Tally& sum) {
    obs::set_log_level(obs::Level::error);
    ThreeNodes three(seed, seed % 5 == 0 ? limits::mib : little_log_bytes);
    three.found(seed / 3 % 2 == 0);
    if (seed % 7 > 1) three.run_until("there are three voters", [&] { return three.has_three_voters(); });
    three.fault_chance = seed % 11 < 4 ? 0.002 : 0.0007;
    three.run(14'000);
    three.finish();
    INFO("seed " << seed);
    CHECK(three.violation() == "");
    for (const auto& [name, count] : three.tally())
        sum[name] += count;
}

void add_history_with_changes(std::uint64_t seed, Tally& sum) {
    obs::set_log_level(obs::Level::error);
    ThreeNodes five(seed, seed % 2 == 0 ? limits::mib : little_log_bytes, machines_count);
    five.found(false);
    five.run_until("there are three voters", [&] { return five.has_three_voters(); });
    five.fault_chance = 0.0004;
    five.command_chance = 0.002;
    five.run(30'000);
    five.finish();
    INFO("seed " << seed);
    CHECK(five.violation() == "");
    for (const auto& [name, count] : five.tally())
        sum[name] += count;
}

// A follower is away until it needs a copy, and the power of one side is cut at that operation of its disk.
// False: the copy was installed, and the node ran again, before that operation came.
bool cut_copy_at(std::uint64_t operation, bool of_sender) {
    obs::set_log_level(obs::Level::error);
    ThreeNodes three(2, little_log_bytes);
    three.found(false);
    REQUIRE(three.run_until("there are three voters", [&] { return three.has_three_voters(); }));
    three.run(1'000);
    const std::size_t away = (three.leader().value() + 1) % cluster::voters_min;
    three.keep_down(away, 5'000);
    Machine* victim = nullptr;
    std::uint64_t crashes = 0;
    three.on_copy = [&](std::size_t sender, std::size_t receiver) {
        if (victim != nullptr) return;
        victim = &three.machine(of_sender ? sender : receiver);
        victim->cut_power_after(operation);
        crashes = victim->counts().crashes;
    };
    const Machine& receiver = three.machine(away);
    three.run_until("the node has its copy", [&] { return victim != nullptr && receiver.node() != nullptr; });
    const bool was_cut = victim != nullptr && (victim->is_ending() || victim->counts().crashes > crashes);
    three.finish();
    INFO("power cut at operation " << operation << " of the " << (of_sender ? "sender" : "receiver"));
    REQUIRE(three.violation() == "");
    return was_cut;
}

void cut_copies(std::uint64_t stride) {
    for (const bool of_sender : {false, true}) {
        std::uint64_t operation = 1;
        while (cut_copy_at(operation, of_sender))
            operation += stride;
        CHECK(operation > 50);
    }
}

}  // namespace

TEST_CASE("three nodes: whatever fails, what was acknowledged is stored once, and all agree") {
    Tally sum;
    for (std::uint64_t seed = 1; seed <= 100; seed++)
        add_history(seed, sum);
    for (const char* name :
         {"crashes", "terms", "failed copies", "copies for nodes that were behind", "replaced nodes", "hand-overs",
          "failed hand-overs", "duplicates", "live views", "dropped views", "confirmed reads", "tables compared"}) {
        INFO(name);
        CHECK(sum[name] >= 3);
    }
}

TEST_CASE("three nodes: whatever fails, all agree on compressed batches") {
    obs::set_log_level(obs::Level::error);
    std::size_t saved_bytes = 0;
    for (const std::uint64_t seed : chosen_seeds(1, 6)) {
        ThreeNodes three(seed, seed % 2 == 0 ? limits::mib : little_log_bytes);
        Prng chance(seed);
        three.send_large_events();
        three.on_leader = [&chance](Node& node) {
            if (node.applier->format() < Format::v6 && chance.chance(0.002))
                node.control(log::RaiseFormat{Format::v6}, true);
        };
        three.found(seed % 3 == 0);
        three.fault_chance = 0.001;
        three.run(14'000);
        three.finish();
        INFO("seed " << seed);
        CHECK(three.violation() == "");
        for (const auto& command : three.machine(0).world.log->commands)
            saved_bytes += log::buffer_of_entry(command.second)->saved_bytes;
    }
    CHECK(saved_bytes > 200'000);
}

TEST_CASE("five nodes: whatever fails while nodes are added and removed, nothing is lost, and the changes finish") {
    Tally sum;
    for (const std::uint64_t seed : chosen_seeds(1, 12))
        add_history_with_changes(seed, sum);
    for (const char* name : {"crashes", "commands", "removed nodes", "leaders asked to leave"}) {
        INFO(name);
        CHECK(sum[name] >= 2);
    }
}

TEST_CASE("three nodes: flipped bits, cut files and folders that are put back lose nothing") {
    obs::set_log_level(obs::Level::error);
    Tally sum;
    for (const std::uint64_t seed : chosen_seeds(1, 3)) {
        ThreeNodes three(seed, seed % 2 == 0 ? limits::mib : little_log_bytes);
        three.allow_damage();
        three.found(false);
        three.run_until("there are three voters", [&] { return three.has_three_voters(); });
        three.fault_chance = 0.0001;
        for (std::uint64_t round = 0; round < 12; round++) {
            three.run(3'000);
            three.keep_down((seed + round / 6) % cluster::voters_min, 100);
        }
        three.finish();
        INFO("seed " << seed);
        CHECK(three.violation() == "");
        for (const auto& [name, count] : three.tally())
            sum[name] += count;
    }
    for (const char* name :
         {"flipped bits", "flipped bits in segments and journals", "cut files", "deleted logs", "folders put back"}) {
        INFO(name);
        CHECK(sum[name] >= 1);
    }
}

// A follower may have to read entries back from its log, and then it needs a copy.
TEST_CASE("three nodes: a log that is deleted or cut under the leader heals") {
    obs::set_log_level(obs::Level::error);
    ThreeNodes three(1, limits::mib);
    three.allow_damage();
    three.found(false);
    REQUIRE(three.run_until("there are three voters", [&] { return three.has_three_voters(); }));
    for (const bool cuts : {false, true}) {
        three.run(2'000);
        Machine& leader = three.machine(three.leader().value());
        const std::uint32_t before = leader.node()->flusher->counters().healed_files;
        REQUIRE(leader.spoil_open_log(cuts));
        three.run_until("the log has healed", [&] { return leader.node()->flusher->counters().healed_files > before; });
        REQUIRE(three.violation() == "");
    }
    for (std::size_t number = 0; number < cluster::voters_min; number++)
        three.machine(number).cut_power_after(0);
    three.run(2'000);
    three.finish();
    CHECK(three.violation() == "");
}

TEST_CASE("three nodes: the same seed is the same history") {
    Tally first, second;
    add_history(4711, first);
    add_history(4711, second);
    CHECK(first == second);
}

TEST_CASE("three nodes: a copy survives a power cut of its sender or its receiver") {
    cut_copies(17);
}

// By hand, before a release, with the release build: WEIR_SEEDS=20000 sim_test "[many]"
// One history again: WEIR_FIRST_SEED=1234 WEIR_SEEDS=1 sim_test "*many seeds"
TEST_CASE("three nodes: many seeds", "[.][many]") {
    Tally sum;
    for (const std::uint64_t seed : chosen_seeds(1'000))
        add_history(seed, sum);
    for (const auto& [name, total] : sum)
        std::cout << name << ": " << total << '\n';
}

TEST_CASE("digests of one node", "[.][digests]") {
    obs::set_log_level(obs::Level::error);
    for (const std::uint64_t seed : chosen_seeds()) {
        const HistoryResult result =
            run_history({.seed = seed, .crash_chance = seed % 5 == 0 ? 0.0 : 0.004, .expiry = seed % 2 == 0});
        INFO("seed " << seed);
        CHECK(result.violation == "");
        print_digest("one node", seed, concat(crc32c(0, result.tables), ", crashes ", result.crashes));
    }
}

TEST_CASE("digests of three nodes", "[.][digests]") {
    obs::set_log_level(obs::Level::error);
    for (const std::uint64_t seed : chosen_seeds()) {
        std::uint32_t crc = 0, digests = 0;
        ThreeNodes three(seed, little_log_bytes);
        three.comparable = [&](std::string tables) {
            crc = crc32c(crc, tables);
            digests++;
            return tables;
        };
        if (seed % 2 == 0) three.allow_damage();
        three.found(false);
        three.run_until("there are three voters", [&] { return three.has_three_voters(); });
        three.fault_chance = seed % 2 == 0 ? 0.0001 : 0.001;
        three.run(14'000);
        three.finish();
        INFO("seed " << seed);
        CHECK(three.violation() == "");
        print_digest("three nodes", seed, concat(crc, " of ", digests, " digests"));
    }
}

TEST_CASE("three nodes: a copy survives a power cut at every operation", "[.][many]") {
    cut_copies(1);
}

}  // namespace weir::sim
