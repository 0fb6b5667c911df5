// Random changes of columns under running flows in the simulated world, with kills and power cuts.
#include "obs/log.h"
#include "sim/checks.h"
#include "sim/digests.h"
#include "sim/one_node.h"
#include "sim/statements.h"
#include "sql/statement.h"

#include <catch2/catch_test_macros.hpp>

#include <array>
#include <memory>
#include <string>
#include <utility>

namespace weir::sim {
namespace {

// The flows over `s` and `t` have twins over `s2` and `t2`, which get the same events and are never altered.
constexpr std::array<const char*, 6> altered_statements = {
    "CREATE STREAM s@ (unread TEXT, k INTEGER, n INTEGER) PARTITIONS 2 BY k",
    "CREATE TABLE t@ (unread INTEGER, k INTEGER PRIMARY KEY, n INTEGER)",
    "CREATE STREAM d@ AS SELECT e.k, e.n AS m FROM s@ e WHERE e.n % 3 > 0",
    "CREATE MATERIALIZED VIEW best@ AS SELECT k, n FROM s@ QUALIFY row_number() OVER (PARTITION BY k ORDER BY n DESC) "
    "< 3",
    "CREATE MATERIALIZED VIEW top@ AS SELECT k, n FROM t@ ORDER BY n DESC LIMIT 3",
    "CREATE MATERIALIZED VIEW sums@ AS SELECT e.k, sum(l.n) AS total FROM s@ e JOIN t@ l ON l.k = e.k GROUP BY e.k",
};

class AlteringHistory {
  public:
    explicit AlteringHistory(std::uint64_t seed)
        : seed_(seed), world_(seed, {.sector_survival = 0.5, .name_survival = 0.5}) {}

    // Returns how many changes have taken effect.
    std::uint32_t run() {
        restart(true);
        node_->control(log::RaiseFormat{seed_ % 2 == 0 ? Format::v6 : Format::v5}, true);
        for (const char* twin : {"", "2"})
            for (const char* statement : altered_statements)
                create(statement, twin);
        for (int round = 0; round < 25; round++) {
            if (round == 15) node_->control(log::RaiseFormat{Format::v6}, true);
            send_to_twins(world_.prng.chance(0.5) ? "s" : "t");
            alter(world_.prng.chance(0.5) ? "s" : "t");
            if (world_.prng.chance(0.3)) node_->applier->want_checkpoint();
            if (world_.prng.chance(0.3)) world_.cut_at = world_.real_disk.operations() + world_.prng.below(30) + 1;
            bool is_alive = true;
            for (std::uint64_t steps = world_.prng.below(150); steps > 0 && is_alive; steps--)
                is_alive = node_->step(world_.prng.next());
            if (!is_alive || world_.cut_at != 0 || world_.prng.chance(0.2)) restart(world_.cut_at != 0);
            settle();
        }
        const std::string tables = node_->applier->digest().value();
        for (const char* view : {"best", "top", "sums"}) {
            CHECK(!rows_of(tables, view).empty());
            CHECK(rows_of(tables, view) == rows_of(tables, concat(view, "2")));
        }
        CHECK(check_replica(*node_, seed_, tables) == "");
        digest_ = digest_of(*node_, tables);
        return node_->definitions->stream("s")->version + node_->definitions->stream("t")->version - 2;
    }

    // The entry that defines `reader` was proposed while `v` read `a`, and is applied when `v` reads `b`.
    void define_reader_late() {
        restart(true);
        node_->control(log::RaiseFormat{Format::v5}, true);
        create("CREATE STREAM a (k INTEGER)", "");
        create("CREATE STREAM b (k INTEGER)", "");
        create("CREATE MATERIALIZED VIEW v AS SELECT k, count(*) AS n FROM a GROUP BY k", "");
        const ObjectId a = node_->definitions->stream("a")->id;
        create("CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT k, count(*) AS n FROM b GROUP BY k", "");
        node_->control(log::CatalogDrop{node_->definitions->loose.at(0).id}, true);
        const std::string reader = "CREATE MATERIALIZED VIEW reader AS SELECT sum(n) AS n FROM v";
        node_->control(creation_of(reader, *node_->definitions).value(), true);
        settle();
        const apply::Definitions::Loose loose = node_->definitions->loose.at(0);
        node_->control(log::DefineView{loose.id, a, loose.name, loose.statement});
        node_->control(log::DropStream{a}, true);
        settle();
        REQUIRE(node_->definitions->stream("a") == nullptr);
        REQUIRE(node_->checkpoint());
        restart(true);
        REQUIRE(node_->definitions->view("reader") != nullptr);
        CHECK(node_->definitions->view("reader")->stream == node_->definitions->stream("b")->id);
    }

    const std::string& digest() const { return digest_; }

  private:
    void settle() {
        const bool is_quiet = node_->run_until_quiet();
        REQUIRE(world_.violation == "");
        REQUIRE(is_quiet);
    }

    void restart(bool power) {
        REQUIRE(world_.violation == "");
        power ? world_.real_disk.crash() : world_.real_disk.kill_process();
        world_.cut_at = 0;
        node_.reset();
        world_.dead = false;
        node_ = std::make_unique<Node>(world_);
        const Status opened = node_->open();
        REQUIRE((opened ? "" : opened.error().detail) == "");
        settle();
    }

    void create(std::string text, const std::string& twin) {
        for (std::size_t at = text.find('@'); at != std::string::npos; at = text.find('@'))
            text.replace(at, 1, twin);
        settle();
        node_->control(creation_of(text, *node_->definitions).value(), true);
        settle();
        const apply::Definitions::Loose loose = node_->definitions->loose.at(0);
        if (loose.kind == log::ObjectKind::stream) {
            node_->define_loose();
        } else {
            const std::string source = sql::stored_view(loose.statement).value().stream;
            node_->control(
                log::DefineView{loose.id, node_->definitions->root_stream(source)->id, loose.name, loose.statement});
        }
        settle();
    }

    // Both have them before anything can crash.
    void send_to_twins(const std::string& name) {
        std::string lines;
        for (std::uint64_t left = world_.prng.below(6) + 1; left > 0; left--) {
            const bool deletes = name == "t" && world_.prng.chance(0.15);  // before the key, with every compiler
            append_all(lines, R"({"unread":7,"k":)", world_.prng.below(5), ",\"n\":", sent_++,
                       deletes ? ",\"_deleted\":true}\n" : "}\n");
        }
        for (const char* twin : {"", "2"})
            node_->send(
                lines, [](replica::IngestOutcome&&) {}, name + twin);
        settle();
    }

    std::string random_change(const record::Stream& stream) {
        const std::size_t width = stream.schema.columns.size() - (stream.is_table() ? 1 : 0);
        const std::string& column = stream.schema.columns[world_.prng.below(width)].name;
        const std::string fresh = concat("c", sent_);
        switch (world_.prng.below(6)) {
            case 0:
                return concat("ADD COLUMN ", fresh, " INTEGER DEFAULT ", sent_);
            case 1:
                return "DROP COLUMN " + column;
            case 2:
                return concat("ALTER COLUMN ", column, " TYPE TEXT");
            case 3:
                return concat("ALTER COLUMN ", column, " SET DEFAULT ", sent_, " FROM NOW");
            default:
                return concat("RENAME COLUMN ", column, " TO ", fresh);
        }
    }

    void alter(const std::string& name) {
        const record::StreamPtr stream = node_->definitions->stream(name);
        const std::string text =
            concat(stream->is_table() ? "ALTER TABLE " : "ALTER STREAM ", name, " ", random_change(*stream));
        if (const auto define = alteration_of(text, *node_->definitions)) node_->control(define.value(), true);
    }

    std::string rows_of(const std::string& tables, const std::string& view) const {
        return rows_in_digest(tables, node_->definitions->view(view)->id);
    }

    std::uint64_t seed_;
    World world_;
    std::unique_ptr<Node> node_;
    std::uint64_t sent_ = 0;
    std::string digest_;
};

}  // namespace

TEST_CASE("rule: a derived row is the log's alone: columns change at random under flows, with crashes", "[rule]") {
    obs::set_log_level(obs::Level::error);
    std::uint32_t changes = 0;
    for (std::uint64_t seed = 1; seed <= 4; seed++) {
        INFO("seed " << seed);
        changes += AlteringHistory(seed).run();
    }
    CHECK(changes > 30);
}

TEST_CASE("a new reader of a view that has just moved to another stream does not need the old stream") {
    obs::set_log_level(obs::Level::error);
    AlteringHistory(1).define_reader_late();
}

TEST_CASE("digests of altered columns", "[.][digests]") {
    obs::set_log_level(obs::Level::error);
    for (const std::uint64_t seed : chosen_seeds()) {
        INFO("seed " << seed);
        AlteringHistory history(seed);
        history.run();
        print_digest("altered columns", seed, history.digest());
    }
}

}  // namespace weir::sim
