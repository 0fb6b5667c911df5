// Three nodes in a simulated world each, with messages that are delayed and lost, power cuts, and a client that sends
// to whoever leads. One seed is one history.
#include "obs/log.h"
#include "record/batch.h"
#include "sim/one_node.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

namespace weir::sim {
namespace {

constexpr std::size_t members_count = 3;
constexpr const char* cluster_sql =
    "CREATE STREAM s (id TEXT, n INTEGER, ts TIMESTAMP, EVENT TIME ts MAX FUTURE 36500d, DEDUP KEY (id) WITHIN 16h) "
    "PARTITIONS 2 RETAIN 7d";

class Three {
  public:
    explicit Three(std::uint64_t seed) : prng_(seed) {
        constexpr std::array names = {"sim-a", "sim-b", "sim-c"};
        consensus::Membership founders;
        for (std::size_t i = 0; i < members_count; i++)
            founders.voters.push_back({i + 1, names[i]});
        for (std::size_t i = 0; i < members_count; i++) {
            worlds_[i] = std::make_unique<World>(seed * 7 + i, os::SimDiskOptions{0.5}, Guard::none, names[i]);
            worlds_[i]->self = names[i];
            worlds_[i]->founders = founders;
            worlds_[i]->send = [this, i](const consensus::Membership::Member& to, std::string&& bytes) {
                if (!is_cut_[i][to.id - 1]) on_way_[i][to.id - 1].push_back(std::move(bytes));
            };
            begin(i);
        }
    }

    void run(int steps, double crash_chance) {
        for (int i = 0; i < steps && violation().empty(); i++) {
            const std::size_t who = prng_.below(members_count);
            if (prng_.chance(crash_chance)) crash(who);
            if (prng_.chance(crash_chance * 2)) is_cut_[who][prng_.below(members_count)] ^= true;  // in one direction
            step(who);
            if (prng_.chance(0.05)) send_events();
        }
    }
    // Everybody up and connected, until all have applied the same and nothing is on its way.
    void heal() {
        is_cut_ = {};
        for (std::size_t i = 0; i < members_count; i++)
            if (!nodes_[i]) begin(i);
        for (int i = 0; i < 300'000 && violation().empty(); i++) {
            step(static_cast<std::size_t>(i) % members_count);
            if (i % 100 == 0 && i > 10'000 && is_calm()) return;
        }
        if (violation().empty()) worlds_[0]->fail("the healed cluster does not come to rest");
    }
    void create() {
        for (int i = 0; i < 100'000 && violation().empty(); i++) {
            step(prng_.below(members_count));
            Node* leader = this->leader();
            if (leader == nullptr) continue;
            if (leader->stream() != nullptr) return;
            const bool is_there = leader->definitions && !leader->definitions->loose.empty();
            if (is_there)
                leader->define_loose();
            else if (i % 2'000 == 0)
                leader->control(log::CatalogPut{log::ObjectKind::stream, "s", cluster_sql}, true);
        }
        worlds_[0]->fail("no stream could be made");
    }
    std::string violation() const {
        for (const auto& world : worlds_)
            if (!world->violation.empty()) return world->self + ": " + world->violation;
        return {};
    }
    // What must hold of a healed cluster.
    void check() {
        std::map<std::string, int> stored;
        for (const auto& [index, bytes] : worlds_[0]->committed)
            for (const std::string& id : ids_in(bytes))
                stored[id]++;
        for (const auto& world : worlds_) {
            for (const auto& [index, bytes] : world->committed) {
                const auto at = worlds_[0]->committed.find(index);
                if (at != worlds_[0]->committed.end()) CHECK(at->second == bytes);
            }
        }
        for (const auto& [id, count] : stored)
            CHECK(count == 1);
        for (const std::string& id : acknowledged)
            CHECK(stored.contains(id));
        for (const std::string& id : refused)
            CHECK_FALSE(stored.contains(id));
        const auto tables = nodes_[0]->applier->digest().value();
        CHECK(nodes_[1]->applier->digest().value() == tables);
        CHECK(nodes_[2]->applier->digest().value() == tables);
    }

    std::set<std::string> acknowledged, refused;
    std::uint64_t crashes = 0;
    std::set<std::uint64_t> terms;  // in which somebody led

  private:
    void begin(std::size_t i) {
        worlds_[i]->dead = false;
        nodes_[i] = std::make_unique<Node>(*worlds_[i]);
        if (const auto opened = nodes_[i]->open(); !opened) worlds_[i]->fail("open: " + opened.error().detail);
    }
    void crash(std::size_t i) {
        if (!nodes_[i]) return;
        crashes++;
        nodes_[i].reset();
        if (prng_.chance(0.5))
            worlds_[i]->real_disk.crash();
        else
            worlds_[i]->real_disk.kill_process();
        // A connection that ends takes along what was on its way, in both directions.
        for (std::size_t other = 0; other < members_count; other++) {
            on_way_[i][other].clear();
            on_way_[other][i].clear();
        }
    }
    void step(std::size_t i) {
        if (!nodes_[i]) {
            if (prng_.chance(0.01)) begin(i);
            return;
        }
        for (std::size_t from = 0; from < members_count; from++) {
            auto& queue = on_way_[from][i];
            for (std::size_t n = prng_.below(4); n > 0 && !queue.empty(); n--) {
                nodes_[i]->to_raft.push_back(replica::message::FromPeer{from + 1, std::move(queue.front())});
                queue.pop_front();
            }
        }
        nodes_[i]->step(prng_.below(6));
        if (nodes_[i]->raft->leads()) terms.insert(nodes_[i]->raft->term().value);
    }
    Node* leader() {
        for (auto& node : nodes_)
            if (node && node->ready()) return node.get();
        return nullptr;
    }
    void send_events() {
        Node* node = leader();
        if (node == nullptr || node->stream() == nullptr) return;
        std::vector<std::string> ids;
        std::string lines;
        for (std::size_t n = prng_.below(5) + 1; n > 0; n--) {
            ids.push_back("e" + std::to_string(next_id_++));
            lines += "{\"id\":\"" + ids.back() + "\",\"n\":1,\"ts\":1700000000000}\n";
        }
        node->send(lines, [this, ids](replica::IngestOutcome&& outcome) {
            if (!outcome.status) {
                if (outcome.status.error().code == Errc::not_leader) refused.insert(ids.begin(), ids.end());
                return;
            }
            if (outcome.accepted != ids.size()) worlds_[0]->fail("an event that was sent once is no new one");
            acknowledged.insert(ids.begin(), ids.end());
        });
    }
    bool is_calm() {
        const bool leads = leader() != nullptr;
        const auto applied = nodes_[0]->applier->applied();
        return leads && std::ranges::all_of(nodes_, [&](const auto& node) {
                   return node->applier->recovered() && node->applier->applied() == applied &&
                          node->applier->visible() == applied && node->to_apply.empty() && node->to_flusher.empty() &&
                          node->admission->idle() && node->raft->committed() == applied;
               });
    }
    static std::vector<std::string> ids_in(const std::string& entry) {
        std::vector<std::string> ids;
        const auto decoded = log::decode_entry(entry);
        REQUIRE(decoded);
        for (const auto& section : decoded.value().sections) {
            const auto* batch = std::get_if<log::BatchSection>(&section);
            if (batch == nullptr || batch->stream.is_null()) continue;
            const auto read = record::read_batch(batch->batch);
            REQUIRE(read);
            auto records = record::RecordIterator::open(read.value(), limits::batch_bytes_max).value();
            record::Record record;
            while (records.next(record).value()) {
                const std::string value(record.value);
                const auto begin = value.find("\"id\":\"") + 6;
                ids.push_back(value.substr(begin, value.find('"', begin) - begin));
            }
        }
        return ids;
    }

    Prng prng_;
    std::array<std::unique_ptr<World>, members_count> worlds_;
    std::array<std::unique_ptr<Node>, members_count> nodes_;  // behind their worlds: they go first
    std::array<std::array<std::deque<std::string>, members_count>, members_count> on_way_;  // from, to
    std::array<std::array<bool, members_count>, members_count> is_cut_{};
    std::uint64_t next_id_ = 1;
};

struct Seen {
    std::uint64_t crashes = 0, terms = 0, acknowledged = 0, refused = 0;
};

Seen histories(std::uint64_t first, std::uint64_t count) {
    obs::set_log_level(obs::Level::error);
    Seen seen;
    for (std::uint64_t seed = first; seed < first + count; seed++) {
        INFO("seed " << seed);
        Three three(seed);
        three.create();
        three.run(20'000, 0.0004);
        three.heal();
        REQUIRE(three.violation() == "");
        three.check();
        seen.crashes += three.crashes;
        seen.terms += three.terms.size();
        seen.acknowledged += three.acknowledged.size();
        seen.refused += three.refused.size();
    }
    return seen;
}

}  // namespace

TEST_CASE("three nodes: whoever crashes or is cut off, what was acknowledged is stored once, and all agree") {
    const Seen seen = histories(1, 12);
    INFO(seen.crashes << " crashes, " << seen.terms << " terms, " << seen.acknowledged << " acknowledged, "
                      << seen.refused << " refused");
    CHECK(seen.crashes > 30);
    CHECK(seen.terms > 24);
    CHECK(seen.acknowledged > 1'000);
}

// By hand, before a release: WEIR_SEEDS=20000 sim_test "[many]"
TEST_CASE("three nodes: the same for many seeds", "[.][many]") {
    const char* count = std::getenv("WEIR_SEEDS");
    CHECK(histories(1'000, count != nullptr ? std::stoull(count) : 1'000).acknowledged > 0);
}

}  // namespace weir::sim
