// Derived streams, a table, a join of streams and sessions in the simulated world, with power cuts while they are
// being built.
#include "definitions/tables.h"
#include "obs/log.h"
#include "planner/flow_plan.h"
#include "record/batch.h"
#include "sim/checks.h"
#include "sim/digests.h"
#include "sim/one_node.h"
#include "sql/statement.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

namespace weir::sim {
namespace {

// Each is created once the one before it is live.
constexpr std::array<std::pair<const char*, const char*>, 7> flow_statements = {{
    {"s",
     "CREATE STREAM s (k INTEGER, n INTEGER, ts TIMESTAMP, EVENT TIME ts DELAY 1s IDLE AFTER 1s) PARTITIONS 2 BY k"},
    {"t", "CREATE TABLE t (k INTEGER PRIMARY KEY, n INTEGER)"},
    {"u", "CREATE STREAM u AS SELECT s.n, t.n AS w FROM s JOIN t ON t.k = s.k"},
    {"v", "CREATE TABLE v AS SELECT n % 7 AS k, w FROM u PRIMARY KEY (k) DELETE WHEN n % 5 = 0"},
    {"w", "CREATE STREAM w AS SELECT s.*, v.w FROM s LEFT JOIN v ON v.k = s.k"},
    {"x",
     "CREATE STREAM x AS SELECT a.n, b.n AS m FROM s a LEFT JOIN s b ON b.k = a.k AND b.ts > a.ts AND "
     "b.ts <= a.ts + 3s LATENESS 1s"},
    {"y",
     "CREATE MATERIALIZED VIEW y AS SELECT window_start, window_end, k, median(n) AS middle FROM SESSION(s, 3s) "
     "GROUP BY window_start, k LATENESS 1s SEMANTICS 3"},
}};
using ValuesByPartition = std::map<PartitionNo, std::vector<std::string>>;

std::vector<std::string> values_in_batch(std::string_view batch) {
    std::vector<std::string> values;
    auto records = record::RecordIterator::open(record::read_batch(batch).value(), limits::batch_bytes_max).value();
    for (record::Record record; records.next(record).value();)
        values.emplace_back(record.value);
    return values;
}

std::string member_digits(const std::string& event, const std::string& name) {
    return std::to_string(std::stoll(event.substr(event.find('"' + name + "\":") + name.size() + 3)));
}

// What `u` must hold, from the committed entries alone.
ValuesByPartition joined_by_hand(const World& world, const apply::Definitions& present) {
    ValuesByPartition joined;
    std::map<std::string, std::string> table;
    std::vector<std::pair<PartitionNo, std::string>> waiting;
    bool is_created = false;
    const auto join_waiting = [&] {
        for (const auto& [partition, event] : std::exchange(waiting, {})) {
            if (const auto row = table.find(member_digits(event, "k")); row != table.end())
                joined[partition].push_back("{\"n\":" + member_digits(event, "n") + ",\"w\":" + row->second + "}");
        }
    };
    for (const auto& [index, bytes] : world.log->commands) {
        const log::Entry entry = log::decode_entry(bytes).value();
        for (const log::Section& section : entry.sections) {
            const auto* define = std::get_if<log::DefineStream>(&section);
            is_created = is_created || (define != nullptr && define->id == present.stream("u")->id);
            if (define != nullptr && is_created) join_waiting();
            const auto* batch = std::get_if<log::BatchSection>(&section);
            if (batch == nullptr) continue;
            for (const std::string& event : values_in_batch(batch->batch)) {
                if (batch->stream == present.stream("s")->id)
                    waiting.emplace_back(batch->partition, event);
                else if (event.find("true") != std::string::npos)
                    table.erase(member_digits(event, "k"));
                else
                    table[member_digits(event, "k")] = member_digits(event, "n");
            }
        }
        if (is_created) join_waiting();
    }
    return joined;
}

ValuesByPartition stored_values(World& world, ObjectId stream) {
    ValuesByPartition stored;
    for (PartitionNo p = 0; p < 2; p++) {
        const std::string dir = apply::partition_dir(shard_dir, stream, p);
        const std::vector<std::string> names = world.real_disk.list(dir).value();
        for (const std::string& name : names) {
            if (!name.ends_with(".log")) continue;
            const std::string bytes = os::read_file(world.real_disk, dir + "/" + name, limits::gib).value();
            for (std::string_view rest = bytes; !rest.empty();
                 rest.remove_prefix(record::read_batch(rest).value().bytes.size()))
                for (std::string& value : values_in_batch(rest))
                    stored[p].push_back(std::move(value));
        }
    }
    return stored;
}

class FlowHistory {
  public:
    explicit FlowHistory(std::uint64_t seed)
        : seed_(seed), world_(seed, {.sector_survival = 0.5, .name_survival = 0.5}) {
        world_.clock.look_us = 2'000;  // a slice of a build is an entry or two
    }

    // Answers how often the node died while something was being built.
    int run() {
        restart(true);
        int deaths_in_builds = 0;
        for (int step = 0; step < 1200 || !is_live(flow_statements.back().first); step++) {
            REQUIRE(step < 50'000);
            const bool was_building = is_building();
            if (was_building && world_.prng.chance(0.03)) node_->applier->want_checkpoint();
            if (was_building && world_.cut_at == 0 && world_.prng.chance(0.01))
                world_.cut_at = world_.real_disk.operations() + world_.prng.below(40) + 1;
            const bool is_killed = was_building && world_.prng.chance(0.004);
            if (is_killed || !node_->step(world_.prng.next())) {
                deaths_in_builds += was_building ? 1 : 0;
                restart(!is_killed || world_.power_is_cut());
            } else if (node_->ready() && node_->definitions) {
                drive(step);
            }
        }
        if (world_.power_is_cut()) restart(true);
        world_.cut_at = 0;
        const bool is_settled = node_->run_until_quiet() && node_->checkpoint();
        REQUIRE(world_.violation == "");
        REQUIRE(is_settled);
        CHECK(stored_values(world_, node_->definitions->stream("u")->id) ==
              joined_by_hand(world_, *node_->definitions));
        const std::string tables = node_->applier->digest().value();
        CHECK(check_replica(*node_, seed_, tables) == "");
        digest_ = digest_of(*node_, tables);
        return deaths_in_builds;
    }

    const std::string& digest() const { return digest_; }

  private:
    void restart(bool power) {
        REQUIRE(world_.violation == "");
        power ? world_.real_disk.crash() : world_.real_disk.kill_process();
        world_.cut_at = 0;
        node_.reset();
        world_.dead = false;
        asked_ = nullptr;
        node_ = std::make_unique<Node>(world_);
        const Status opened = node_->open();
        REQUIRE((opened ? "" : opened.error().detail) == "");
    }

    bool exists(const char* name) const {
        return node_->definitions && (node_->definitions->stream(name) || node_->definitions->view(name));
    }

    bool is_live(const char* name) const {
        if (!exists(name)) return false;
        const apply::ViewPtr flow = node_->definitions->flow(name);
        return flow == nullptr || flow->state.is_live();
    }

    bool is_building() const {
        return std::ranges::any_of(flow_statements,
                                   [this](const auto& flow) { return exists(flow.first) && !is_live(flow.first); });
    }

    void drive(int step) {
        node_->define_loose();
        const apply::Definitions& present = *node_->definitions;
        // Some histories move their tables to format 6, mostly while something is being built.
        if (seed_ % 3 != 0 && present.format < Format::v6 && world_.prng.chance(is_building() ? 0.01 : 0.0005))
            node_->control(log::RaiseFormat{Format::v6}, true);
        const auto* next =
            std::ranges::find_if(flow_statements, [this](const auto& flow) { return !is_live(flow.first); });
        if (next != flow_statements.end() && asked_ != next->first && !exists(next->first)) {
            if (std::holds_alternative<sql::CreateView>(sql::parse(next->second).value())) {
                asked_ = next->first;
                return node_->control(log::CatalogPut{log::ObjectKind::view, next->first, next->second}, true);
            }
            auto create = std::get<sql::CreateStream>(sql::parse(next->second).value());
            if (create.query && step < 600) return send();
            if (create.query)
                create = apply::settle_flow(
                             create, nullptr, [&](auto name) { return present.stream(name); }, Format::v3)
                             .value();
            asked_ = next->first;
            node_->control(log::CatalogPut{log::ObjectKind::stream, create.name, sql::canonical(create)}, true);
        }
        if (is_live("t")) send();
    }

    void send() {
        if (!world_.prng.chance(0.1)) return;
        const bool is_change = world_.prng.chance(0.4);
        std::string lines;
        for (std::uint64_t left = world_.prng.below(4) + 1; left > 0; left--) {
            // Out of order by up to 4 s, so that some are late and some join two sessions.
            const auto time_ms = 1'000'000'000'000 + sent_ * std::uint64_t{200} - world_.prng.below(4'000);
            lines += "{\"k\":" + std::to_string(world_.prng.below(12)) + ",\"n\":" + std::to_string(sent_++) +
                     ",\"ts\":" + std::to_string(time_ms) +
                     (is_change && world_.prng.chance(0.3) ? ",\"_deleted\":true}\n" : "}\n");
        }
        node_->send(
            lines, [](replica::IngestOutcome&&) {}, is_change ? "t" : "s");
    }

    std::uint64_t seed_;
    World world_;
    std::unique_ptr<Node> node_;
    const char* asked_ = nullptr;
    std::uint64_t sent_ = 0;
    std::string digest_;
};

}  // namespace

TEST_CASE("rule: a derived row is the log's alone: flows of all kinds, with crashes during their builds", "[rule]") {
    obs::set_log_level(obs::Level::error);
    int deaths_in_builds = 0;
    for (std::uint64_t seed = 1; seed <= 6; seed++) {
        INFO("seed " << seed);
        deaths_in_builds += FlowHistory(seed).run();
    }
    CHECK(deaths_in_builds > 12);
}

TEST_CASE("digests of flows", "[.][digests]") {
    obs::set_log_level(obs::Level::error);
    for (const std::uint64_t seed : chosen_seeds()) {
        INFO("seed " << seed);
        FlowHistory history(seed);
        history.run();
        print_digest("flows", seed, history.digest());
    }
}

}  // namespace weir::sim
