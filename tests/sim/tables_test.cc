// A table that outgrows both caches, with power cuts before, during and after its migration to format 6.
#include "obs/log.h"
#include "sim/checks.h"
#include "sim/one_node.h"
#include "sim/statements.h"

#include <catch2/catch_test_macros.hpp>

#include <cstdint>
#include <map>
#include <memory>
#include <string>

namespace weir::sim {
namespace {

constexpr std::uint64_t large_table_keys = 4000;

class LargeTableHistory {
  public:
    explicit LargeTableHistory(std::uint64_t seed)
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

  private:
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
        const auto shown = [](std::uint64_t number) {
            return concat("|", static_cast<int>(store::ValueType::integer), ":", number, ":0.000000:");
        };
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
    int cuts_ = 0;
};

}  // namespace

TEST_CASE("a large table, its migration and its joins survive power cuts") {
    obs::set_log_level(obs::Level::error);
    int cuts = 0;
    for (std::uint64_t seed = 1; seed <= 3; seed++) {
        INFO("seed " << seed);
        cuts += LargeTableHistory(seed).run();
    }
    CHECK(cuts > 20);
}

}  // namespace weir::sim
