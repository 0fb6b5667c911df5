// Tables through power cuts: one that outgrows both caches while it migrates to format 6, and one under racing UPDATEs.
#include "obs/log.h"
#include "sim/checks.h"
#include "sim/one_node.h"
#include "sim/statements.h"

#include <catch2/catch_test_macros.hpp>

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace weir::sim {
namespace {

constexpr std::uint64_t large_table_keys = 4000, raced_keys = 3;

class TableHistory {
  public:
    explicit TableHistory(std::uint64_t seed)
        : seed_(seed), world_(seed, {.sector_survival = 0.5, .name_survival = 0.5}) {
        world_.tune = [](auto&, log::WalOptions& wal, apply::ApplyOptions& apply) {
            wal = {.file_bytes = 256 * 1024, .wal_bytes = 4096 * 1024};
            apply.views_cache_bytes = 1;
            apply.database.cache_kib = 32;
        };
    }

    // Returns how often the power was cut.
    int run() {
        restart();
        node_->control(log::RaiseFormat{Format::v5}, true);
        create("CREATE TABLE t (k INTEGER PRIMARY KEY, n INTEGER, r REAL, note TEXT)");
        create("CREATE STREAM s (k INTEGER, wanted INTEGER, n INTEGER) PARTITIONS 1");
        create(
            "CREATE TABLE seen AS SELECT s.n, s.wanted IS t.n AS is_right FROM s LEFT JOIN t ON t.k = s.k "
            "PRIMARY KEY (n)");
        for (std::uint64_t first = 0; first < large_table_keys; first += 200) {
            std::string lines;
            for (std::uint64_t k = first; k < first + 200; ++k)
                lines += change(k, false);
            store("t", lines);
        }
        REQUIRE(node_->checkpoint());
        node_->control(log::RaiseFormat{Format::v6}, true);
        for (int round = 0; round < 30; ++round) {
            if (round == 15)
                create(
                    "CREATE MATERIALIZED VIEW joined AS SELECT count(*) AS c, sum(b.n) AS total FROM t a "
                    "JOIN t b ON b.k = a.n % 4000");
            send_some();
            if (world_.prng.chance(0.4)) node_->applier->want_checkpoint();
            world_.cut_at = world_.real_disk.operations() + world_.prng.below(120) + 1;
            for (std::uint64_t steps = world_.prng.below(30); steps > 0 && node_->step(world_.prng.next());)
                --steps;
            if (world_.power_is_cut() || world_.prng.chance(0.3)) restart();
            world_.cut_at = 0;
        }
        wait_until([this] { return node_->quiet(); });
        check(node_->applier->digest().value());
        return cuts_;
    }

    // Each client reads a counter, and sends it back increased by one, as `SET n = n + 1` does. Between the two, other
    // clients write and the power fails. Returns how many of them had to read again.
    int race_updates() {
        restart();
        node_->control(log::RaiseFormat{}, true);
        create("CREATE TABLE t (k INTEGER PRIMARY KEY, n INTEGER)");
        for (std::uint64_t k = 0; k < raced_keys; ++k)
            store("t", concat("{\"k\":", k, ",\"n\":0}\n"));
        wait_until([this] { return node_->quiet(); });
        std::vector<std::optional<Reading>> clients(4);
        for (int turn = 0; turn < 150; ++turn) {
            std::optional<Reading>& client = clients[world_.prng.below(clients.size())];
            if (client) increase(*client);
            client = client ? std::nullopt : std::optional(read_counter(world_.prng.below(raced_keys)));
            if (world_.prng.chance(0.1)) node_->applier->want_checkpoint();
            if (world_.prng.chance(0.1)) world_.cut_at = world_.real_disk.operations() + world_.prng.below(6) + 1;
            std::uint64_t steps = world_.prng.below(16);
            while (steps > 0 && node_->step(world_.prng.next()))
                --steps;
            if (world_.power_is_cut()) {
                restart();
                wait_until([this] { return node_->quiet(); });
            }
            world_.cut_at = 0;
        }
        wait_until([this] { return node_->quiet(); });
        std::uint64_t total = 0;
        for (std::uint64_t k = 0; k < raced_keys; ++k)
            total += read_counter(k).n;
        CHECK(increased_.size() > 10);
        CHECK(total >= increased_.size());
        CHECK(total <= increased_.size() + unanswered_);
        CHECK(check_replica(*node_, seed_, node_->applier->digest().value()) == "");
        return outdated_;
    }

  private:
    struct Reading {
        std::uint64_t k = 0, n = 0;
        LogIndex at;
    };

    static std::string shown(std::uint64_t number) {
        return concat("|", static_cast<int>(store::ValueType::integer), ":", number, ":0.000000:");
    }

    Reading read_counter(std::uint64_t k) {
        const std::string rows = rows_in_digest(node_->applier->digest().value(), node_->definitions->flow("t")->id);
        std::uint64_t n = 0;
        while (rows.find(shown(k) + shown(n)) == std::string::npos)
            if (++n > 150) FAIL("row " << k << " is missing");
        return {k, n, node_->applier->applied()};
    }

    void increase(const Reading& read) {
        ++unanswered_;
        const auto on_answer = [this, read](replica::IngestOutcome&& outcome) {
            if (outcome.status || outcome.is_outdated) --unanswered_;
            if (outcome.is_outdated) ++outdated_;
            if (outcome.status) CHECK(increased_.emplace(read.k, read.n).second);
        };
        node_->send(concat("{\"k\":", read.k, ",\"n\":", read.n + 1, "}\n"), on_answer, "t",
                    replica::RowsRead{read.at, world_.prng.chance(0.1)});
    }

    void check(const std::string& tables) {
        const auto rows_of = [&](const char* name) {
            return rows_in_digest(tables, node_->definitions->flow(name)->id);
        };
        std::uint64_t count = 0, total = 0;
        for (const auto& [k, n] : rows_) {
            const auto partner = rows_.find(n % large_table_keys);
            if (partner == rows_.end()) continue;
            ++count;
            total += partner->second;
        }
        CHECK(rows_of("joined").find(shown(count) + shown(total)) != std::string::npos);
        const std::string rows = rows_of("t"), seen = rows_of("seen");
        for (const auto& [k, n] : rows_)
            REQUIRE(rows.find(shown(k) + shown(n)) != std::string::npos);
        for (std::uint64_t visit = 0; visit < visits_; ++visit)
            REQUIRE(seen.find(shown(visit) + shown(1)) != std::string::npos);
        CHECK(check_replica(*node_, seed_, tables) == "");
    }

    // -0.0 is a value that only the state store has before the migration.
    std::string change(std::uint64_t k, bool deletes) {
        rows_[k] = world_.prng.below(1'000'000);
        std::string line = concat("{\"k\":", k, ",\"n\":", rows_[k], R"(,"r":-0.0,"note":")", std::string(60, 'x'),
                                  deletes ? "\",\"_deleted\":true}\n" : "\"}\n");
        if (deletes) rows_.erase(k);
        return line;
    }

    // Each event says which row it must join.
    void send_some() {
        std::string events, changes;
        for (int i = 0; i < 20; ++i) {
            const std::uint64_t k = world_.prng.below(large_table_keys);
            if (changes.find(concat("{\"k\":", k, ',')) != std::string::npos) continue;
            append_all(events, "{\"k\":", k, ",\"n\":", visits_++,
                       ",\"wanted\":", rows_.contains(k) ? std::to_string(rows_[k]) : "null", "}\n");
            changes += change(k, world_.prng.chance(0.2));
        }
        store("s", events);
        store("t", changes);
    }

    // Until it is acknowledged. Apply may not have it yet.
    void store(const char* stream, const std::string& lines) {
        bool is_stored = false;
        node_->send(
            lines, [&is_stored](replica::IngestOutcome&& outcome) { is_stored = outcome.status.has_value(); }, stream);
        wait_until([&is_stored] { return is_stored; });
    }

    void wait_until(const auto& condition) {
        for (std::uint64_t step = 0; !condition(); ++step) {
            const bool is_alive = node_->step(step);
            if (!is_alive || step > 100'000) FAIL("the node does not go on: " << world_.violation);
        }
    }

    void restart() {
        REQUIRE(world_.violation == "");
        ++cuts_;
        world_.real_disk.crash();
        world_.cut_at = 0;
        node_.reset();
        world_.dead = false;
        node_ = std::make_unique<Node>(world_);
        const Status opened = node_->open();
        REQUIRE((opened ? "" : opened.error().detail) == "");
        wait_until([this] { return node_->ready() && node_->definitions != nullptr; });
    }

    void create(const std::string& text) {
        wait_until([this] { return node_->quiet(); });
        node_->control(creation_of(text, *node_->definitions).value(), true);
        wait_until([this] { return !node_->definitions->loose.empty(); });
        const apply::Definitions::Loose loose = node_->definitions->loose.at(0);
        if (loose.kind == log::ObjectKind::stream)
            node_->define_loose();
        else
            node_->control(log::DefineView{loose.id, node_->definitions->stream("t")->id, loose.name, loose.statement});
        wait_until([this] { return node_->definitions->loose.empty() && node_->quiet(); });
    }

    std::uint64_t seed_;
    World world_;
    std::unique_ptr<Node> node_;
    std::map<std::uint64_t, std::uint64_t> rows_;  // n by k
    std::uint64_t visits_ = 0;
    std::set<std::pair<std::uint64_t, std::uint64_t>> increased_;  // k, and the n that an acknowledged UPDATE had read
    std::uint64_t unanswered_ = 0;
    int cuts_ = 0, outdated_ = 0;
};

}  // namespace

TEST_CASE("a large table, its migration and its joins survive power cuts") {
    obs::set_log_level(obs::Level::error);
    int cuts = 0;
    for (std::uint64_t seed = 1; seed <= 3; seed++) {
        INFO("seed " << seed);
        cuts += TableHistory(seed).run();
    }
    CHECK(cuts > 20);
}

TEST_CASE("racing UPDATEs lose no increment through power cuts") {
    obs::set_log_level(obs::Level::error);
    for (std::uint64_t seed = 1; seed <= 5; seed++) {
        INFO("seed " << seed);
        CHECK(TableHistory(seed).race_updates() > 0);
    }
}

}  // namespace weir::sim
