// Tables through power cuts: one that outgrows both caches while it migrates to format 6, one whose columns change,
// and one under racing UPDATEs.
#include "obs/log.h"
#include "sim/checks.h"
#include "sim/digests.h"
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
            apply.slice_rows = 16;
            apply.erases_leftovers = true;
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
        compare_with_replica(node_->applier->digest().value());
        return outdated_;
    }

    // Each round adds a column, joins it, and drops it, often before a checkpoint has any of that. The rows are wide
    // enough to be compacted. Returns how often the power was cut right after a slice.
    int change_columns() {
        constexpr std::uint64_t keys = 300;
        restart();
        node_->control(log::RaiseFormat{}, true);
        create("CREATE TABLE t (first TEXT, k INTEGER PRIMARY KEY, n INTEGER, r REAL, note TEXT)");
        create("CREATE STREAM s (k INTEGER) PARTITIONS 1");
        create("CREATE STREAM seen AS SELECT s.k, t.first AS v FROM s LEFT JOIN t ON t.k = s.k");
        std::string column = "first";
        const auto put_some = [&](std::uint64_t from) {
            std::string lines;
            for (std::uint64_t k = from; k < from + 30; ++k)
                append_all(lines, "{\"", column, "\":\"secret", k, "\",",
                           change(k, world_.prng.chance(0.1), 1000).substr(1));
            store("t", lines);
        };
        for (std::uint64_t from = 0; from < keys; from += 30)
            put_some(from);
        int cuts_in_work = cut_during_slices();
        for (int round = 0; round < 8; ++round) {
            const std::uint64_t from = world_.prng.below(keys - 30);
            store("s", concat("{\"k\":", from, "}\n{\"k\":", from + 1, "}\n"));
            const std::string old = std::exchange(column, concat("added", round));
            alter(concat("ALTER TABLE t ADD COLUMN ", column, " TEXT DEFAULT 'as ", round, "'"));
            join_column(column);
            alter("ALTER TABLE t DROP COLUMN " + old);
            put_some(from);
            if (world_.prng.chance(0.5)) restart();
            cuts_in_work += cut_during_slices();
            put_some(world_.prng.below(keys - 30));
        }
        join_column("note");
        alter("ALTER TABLE t DROP COLUMN " + column);
        const std::string tables = node_->applier->digest().value();
        const ObjectId id = node_->definitions->flow("t")->id;
        const std::string rows = rows_in_digest(tables, id);
        for (const auto& [k, n] : rows_)
            REQUIRE(rows.find(shown(k) + shown(n)) != std::string::npos);
        compare_with_replica(tables);
        wait_for_file([](const std::string& bytes) {
            return bytes.find("secret") == std::string::npos && bytes.size() < 4 * keys * 1000;
        });
        CHECK(rows_in_digest(node_->applier->digest().value(), id) == rows);
        node_->control(log::DropStream{id, true}, true);
        wait_until([this] { return node_->definitions->stream("t") == nullptr; });
        cuts_in_work += cut_during_slices();
        wait_for_file([](const std::string& bytes) {
            return bytes.find("xxxxxxxx") == std::string::npos && bytes.size() < 400 * limits::kib;
        });
        return cuts_in_work;
    }

    const std::string& digest() const { return digest_; }

  private:
    int cut_during_slices() {
        int cuts = 0;
        for (int turn = 0; turn < 2; ++turn) {
            const std::uint64_t until = node_->applier->counters().upkeep_slices + 1 + world_.prng.below(20);
            for (int steps = 0; steps < 400 && node_->applier->counters().upkeep_slices < until; ++steps)
                REQUIRE(node_->step(world_.prng.next()));
            cuts += node_->applier->counters().upkeep_slices >= until ? 1 : 0;
            world_.cut_at = world_.real_disk.operations() + world_.prng.below(60) + 1;
            for (int steps = 0; steps < 20 && node_->step(world_.prng.next());)
                ++steps;
            restart();
        }
        return cuts;
    }

    void wait_for_file(const auto& is_done) {
        for (int seconds = 0;
             !is_done(os::read_file(world_.real_disk, concat(shard_dir, "/view.db"), SIZE_MAX).value()); ++seconds) {
            REQUIRE(seconds < 200);
            world_.clock.advance_ms(1000);
            for (std::uint64_t step = 0; step < 50; ++step)
                REQUIRE(node_->step(step));
        }
    }

    void define(const log::DefineStream& next) {
        node_->control(next, true);
        wait_until([&] { return node_->definitions->stream(next.name)->version == next.version; });
    }

    void alter(const std::string& text) { define(alteration_of(text, *node_->definitions).value()); }

    void join_column(const std::string& column) {
        const record::StreamPtr seen = node_->definitions->stream("seen");
        const std::string text =
            concat("CREATE STREAM seen AS SELECT s.k, t.", column, " AS v FROM s LEFT JOIN t ON t.k = s.k");
        define({seen->id, seen->version + 1, seen->name, creation_of(text, *node_->definitions).value().statement});
    }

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
        compare_with_replica(tables);
    }

    void compare_with_replica(const std::string& tables) {
        CHECK(check_replica(*node_, seed_, tables) == "");
        digest_ = digest_of(*node_, tables);
    }

    // -0.0 is a value that only the state store has before the migration.
    std::string change(std::uint64_t k, bool deletes, std::size_t note_bytes = 60) {
        rows_[k] = world_.prng.below(1'000'000);
        std::string line = concat("{\"k\":", k, ",\"n\":", rows_[k], R"(,"r":-0.0,"note":")",
                                  std::string(note_bytes, 'x'), deletes ? "\",\"_deleted\":true}\n" : "\"}\n");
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
    std::string digest_;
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

TEST_CASE("added and dropped columns, compaction and DROP TABLE survive power cuts") {
    obs::set_log_level(obs::Level::error);
    for (std::uint64_t seed = 1; seed <= 4; seed++) {
        INFO("seed " << seed);
        CHECK(TableHistory(seed).change_columns() > 4);
    }
}

TEST_CASE("racing UPDATEs lose no increment through power cuts") {
    obs::set_log_level(obs::Level::error);
    for (std::uint64_t seed = 1; seed <= 5; seed++) {
        INFO("seed " << seed);
        CHECK(TableHistory(seed).race_updates() > 0);
    }
}

TEST_CASE("digests of tables", "[.][digests]") {
    obs::set_log_level(obs::Level::error);
    for (const std::uint64_t seed : chosen_seeds()) {
        INFO("seed " << seed);
        const auto print = [seed](const char* name, int (TableHistory::*run)()) {
            TableHistory history(seed);
            (history.*run)();
            print_digest(name, seed, history.digest());
        };
        print("large table", &TableHistory::run);
        print("columns of a table", &TableHistory::change_columns);
        print("racing updates", &TableHistory::race_updates);
    }
}

}  // namespace weir::sim
