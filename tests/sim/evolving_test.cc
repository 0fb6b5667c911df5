// A pipeline that changes at random on three nodes, while they crash and take copies. Views are replaced and rebuilt
// under their readers, columns and dedup keys change, and old events go. The nodes must have equal tables at equal
// indexes, and in the end each reader must equal a new view with its SELECT.
#include "obs/log.h"
#include "sim/checks.h"
#include "sim/digests.h"
#include "sim/statements.h"
#include "sim/three_nodes.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <array>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

namespace weir::sim {
namespace {

using NamedText = std::pair<std::string, std::string>;

// `$w` and `$x` stand for the present name of the column n of that stream or table.
constexpr std::array<const char*, 3> windowed_selects = {
    "SELECT window_start, k, sum($w) AS n FROM TUMBLE(w, 10s) GROUP BY window_start, k",
    "SELECT count(*) AS events, sum($w + 1) AS n, window_start FROM TUMBLE(w, 10s) GROUP BY window_start, k KEEP 3m",
    "SELECT max($w) AS n, k, window_start FROM TUMBLE(w, 10s) GROUP BY window_start, k EMIT CHANGES EVERY 100ms",
};
constexpr std::array<const char*, 4> keyed_selects = {
    "SELECT k, sum($w) AS n FROM w GROUP BY k",
    "SELECT count(*) AS events, max($w) AS n, k FROM w WHERE k > 0 GROUP BY k", "SELECT $x AS n, k FROM x",
    "SELECT 0 AS unread, count(*) AS n, n % 5 AS k FROM windowed GROUP BY n % 5",  // younger than this one, or older
};
constexpr std::array<std::pair<const char*, const char*>, 5> reader_selects = {{
    {"amounts", "SELECT k, sum(m) AS m FROM z GROUP BY k"},
    {"total", "SELECT sum(n) AS n, count(*) AS groups FROM windowed"},
    {"paired", "SELECT a.k, a.n + coalesce(b.$x, 0) AS n FROM keyed a LEFT JOIN x b ON b.k = a.k"},
    {"both_sides", "SELECT sum(a.n + b.n) AS n FROM keyed a JOIN paired b ON b.k = a.k"},
    {"largest", "SELECT k, n FROM paired ORDER BY n DESC LIMIT 2"},
}};

class EvolvingHistory {
  public:
    explicit EvolvingHistory(std::uint64_t seed) : seed_(seed), prng_(mix64(seed)), three_(seed, 2'000) {
        to_create_ = {
            {"w", "CREATE STREAM w (unread TEXT, k INTEGER, n INTEGER, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1"},
            {"x", "CREATE TABLE x (unread INTEGER, k INTEGER PRIMARY KEY, n INTEGER)"},
            {"z", "CREATE STREAM z (id INTEGER, k INTEGER, m INTEGER, DEDUP KEY (id) WITHIN 1d) PARTITIONS 1"},
            view_named("windowed", windowed_selects[0]),
            view_named("keyed", keyed_selects[0]),
            {"y", "CREATE STREAM y AS SELECT w.k, keyed.n FROM w LEFT JOIN keyed ON keyed.k = w.k"},
            view_named("looked_up", "SELECT w.k, sum(keyed.n) AS n FROM w JOIN keyed ON keyed.k = w.k GROUP BY w.k"),
        };
        for (const auto& [name, select] : reader_selects)
            to_create_.push_back(view_named(name, select));
        three_.on_leader = [this](Node& node) { use(node); };
        three_.own_check = [this] { return check(); };
        three_.comparable = [this](std::string tables) { return comparable(std::move(tables)); };
        three_.acts_as_catalog = true;
        for (std::size_t number = 0; number < cluster::voters_min; number++)
            three_.machine(number).world.changes_ids = true;
    }

    const ThreeNodes& run() {
        three_.found(false);
        three_.run_until("the pipeline exists", [this] { return three_.has_three_voters() && is_complete_; });
        changes_ = true;
        three_.fault_chance = 0.0004;
        three_.run(20'000);
        changes_ = is_complete_ = false;
        three_.fault_chance = 0;
        for (const auto& [name, select] : reader_selects)
            to_create_.push_back(view_named(concat("new_", name), select));
        if (three_.run_until("the new views exist", [this] { return is_complete_; })) three_.finish();
        return three_;
    }

    // Counts the changes that have taken effect.
    void add_changes(Tally& sum) const {
        sum["replaced views"] += ids_.size() - 2;
        sum["kept histories"] += kept_.size();
        sum["changed columns"] += versions_.size() - 2;
        sum["added view columns"] += with_new_column_.size();
        sum["new dedup keys"] += key_versions_.size() - 1;
        sum["forgotten ids"] += stored_again_;
    }

    const std::string& digest() const { return digest_; }

  private:
    static NamedText view_named(const std::string& name, const char* select) {
        return {name, concat("CREATE MATERIALIZED VIEW ", name, " AS ", select)};
    }

    bool forgets_ids() const { return seed_ % 3 == 0; }

    // Each node rewrites its segments and journals at its own pace after a removal.
    std::string comparable(std::string tables) const {
        if (!forgets_ids()) return tables;
        const std::size_t from = tables.find("SELECT * FROM _ends");
        return tables.erase(from, tables.find("SELECT * FROM _counters") - from);
    }

    static bool is_busy(const apply::Definitions& present) {
        return !present.loose.empty() || std::ranges::any_of(present.views, [](const auto& flow) {
            return flow.value->state.is_building() || !flow.value->replacement.is_null();
        });
    }

    void use(Node& node) {
        const apply::Definitions& present = *node.definitions;
        if (present.format < Format::v6) {
            if (prng_.chance(0.02)) node.control(log::RaiseFormat{Format::v6}, true);
            return;
        }
        if (node.stream() == nullptr) return;
        const auto missing = std::ranges::find_if(
            to_create_, [&present](const NamedText& one) { return present.source(one.first) == nullptr; });
        if (missing == to_create_.end())
            is_complete_ = is_complete_ || !is_busy(present);
        else if (present.loose.empty() && unanswered() == 0 && prng_.chance(0.1))
            create(node, missing->second);
        if (present.view("keyed") == nullptr) return;
        note_changes(present);
        if (prng_.chance(0.02)) send(node, prng_.chance(0.7) ? "w" : "x");
        if (prng_.chance(0.02)) send_id(node);
        if (changes_ && unanswered() < 2 && prng_.chance(0.05)) change(node);
    }

    // Each statement takes an entry of its own. Without a limit they would come faster than they are committed, and the
    // second half of each would wait behind an ever longer backlog.
    void propose(Node& node, const log::Section& section) {
        node.to_admission.push_back(
            replica::message::Control{log::encode_section(section), [held = token_](LogIndex, const Status&) {}, true});
    }
    long unanswered() const { return token_.use_count() - 1; }

    void note_changes(const apply::Definitions& present) {
        for (const char* name : {"windowed", "keyed"})
            ids_.insert(present.view(name)->id);
        for (const char* name : {"w", "x"})
            versions_.emplace(name, present.stream(name)->version);
        if (present.source("windowed")->schema.column("kinds") >= 0)
            with_new_column_.insert(present.view("windowed")->id);
        key_versions_.insert(present.stream("z")->version);
        for (const apply::Definitions::Loose& loose : present.loose)
            if (is_trimmed_ && loose.statement.find("KEEP HISTORY") != std::string::npos)
                asked_to_keep_.insert(loose.id);
        if (const ObjectId id = present.view("windowed")->id; asked_to_keep_.contains(id)) kept_.insert(id);
    }

    void create(Node& node, std::string text) {
        for (const char* source : {"w", "x"}) {
            for (std::size_t at = 0; (at = text.find(concat("$", source))) != std::string::npos;) {
                const record::Schema& schema = node.definitions->stream(source)->schema;
                text.replace(at, 2, schema.columns.at(static_cast<std::size_t>(schema.numbered(3))).name);
            }
        }
        const Result<log::CatalogPut> put = creation_of(text, *node.definitions);
        if (!put) return node.world.fail(text + ": " + put.error().detail);
        propose(node, put.value());
    }

    void send(Node& node, const std::string& name) {
        std::string lines;
        for (std::uint64_t left = prng_.below(3) + 1; left > 0; left--, sent_++) {
            const std::uint64_t key = prng_.below(5), late_ms = prng_.below(5'000);  // in one order for all compilers
            append_all(lines, R"({"unread":7,"k":)", key, ",\"n\":", sent_ % 100,
                       ",\"ts\":", 1'000'000'000'000 + 1'000 * sent_ - late_ms,
                       name == "x" && prng_.chance(0.15) ? ",\"_deleted\":true}\n" : "}\n");
        }
        node.send(
            lines, [](replica::IngestOutcome&&) {}, name);
    }

    // Each key that the stream gets tells the same events apart, so a repeated one is a duplicate unless its id was
    // forgotten. Events that may be removed add nothing to the sums.
    void send_id(Node& node) {
        const bool repeats = !acknowledged_.empty() && prng_.chance(0.5);
        const std::uint64_t id = repeats ? acknowledged_[prng_.below(acknowledged_.size())] : next_id_++;
        const auto on_answer = [this, id, repeats, &world = node.world](replica::IngestOutcome&& outcome) {
            if (!outcome.status) return;
            if (!repeats) acknowledged_.push_back(id);
            stored_again_ += repeats ? outcome.accepted : 0;
            if (repeats ? outcome.accepted > 0 && !forgets_ids() : outcome.accepted == 0)
                world.fail(concat("the event ", id, repeats ? " was stored twice" : " is new, and was not stored"));
        };
        node.send(concat(R"({"id":)", id, R"(,"k":)", id % 2, R"(,"m":)", forgets_ids() ? 0 : id, "}\n"), on_answer,
                  "z");
    }

    void change_ids(Node& node) {
        const record::StreamPtr stream = node.definitions->stream("z");
        const auto state = node.applier->partition_state(stream->id, 0);
        if (forgets_ids() && state && state.value().end_offset > 4 && prng_.chance(0.5)) {
            const auto offset =
                static_cast<std::int64_t>(prng_.below(static_cast<std::uint64_t>(state.value().end_offset - 4)));
            return propose(node, log::Remove{stream->id, 0, {{offset + 2, offset + 4}}, true});
        }
        const char* const key = stream->schema.dedup_key.size() == 1 ? "(k, id)" : "(id)";
        const auto define =
            alteration_of(prng_.chance(0.2) ? "ALTER STREAM z ALTER COLUMN m TYPE REAL"
                                            : concat("ALTER STREAM z SET DEDUP KEY ", key, " WITHIN 1d"),
                          *node.definitions);
        if (define) propose(node, define.value());
    }

    // Apply refuses some of these, for example while a flow is being built. All nodes must refuse the same.
    void change(Node& node) {
        if (!is_trimmed_) return trim(node);
        const char* const history = prng_.chance(0.7) ? " KEEP HISTORY" : " FROM RETAINED";
        const std::string replace = "CREATE OR REPLACE MATERIALIZED VIEW ";
        switch (prng_.below(11)) {
            case 0:
                return create(node, concat(replace, "windowed AS ", windowed_selects[prng_.below(3)], history));
            case 1:
                return create(node, concat("ALTER MATERIALIZED VIEW windowed REBUILD", history));
            case 2:
            case 3:
                return create(node, concat(replace, "keyed AS ", keyed_selects[prng_.below(4)], " FROM RETAINED"));
            case 4:
                return create(node, concat("ALTER MATERIALIZED VIEW ", prng_.chance(0.5) ? "keyed" : "paired",
                                           " REBUILD FROM RETAINED"));
            case 5:
                return trim(node);
            case 6:
                return change_ids(node);
            case 7:
            case 8:
                return alter_windowed(node);
            default:
                return alter(node, *node.definitions->stream(prng_.chance(0.5) ? "w" : "x"));
        }
    }

    void alter_windowed(Node& node) {
        const bool has_it = node.definitions->source("windowed")->schema.column("kinds") >= 0;
        create(node, concat("ALTER MATERIALIZED VIEW windowed ",
                            has_it ? "DROP kinds" : "ADD kinds AS count(DISTINCT $w) FIRST"));
    }

    // A removal counts with the latest event of its segment, so KEEP HISTORY is refused for a while afterwards.
    void trim(Node& node) {
        if (is_trimmed_ && !prng_.chance(0.2)) return;
        const ObjectId id = node.definitions->stream("w")->id;
        const auto state = node.applier->partition_state(id, 0);
        if (!state || state.value().end_offset < 2) return;
        node.control(log::Trim{id, 0, prng_.chance(0.3) ? -1 : state.value().end_offset / 2});
        is_trimmed_ = true;
    }

    void alter(Node& node, const record::Stream& stream) {
        const std::vector<record::Column>& columns = stream.schema.columns;
        const record::Column& column = columns[prng_.below(columns.size() - (stream.is_table() ? 1 : 0))];
        const std::string fresh = concat("c", sent_, "_", stream.version);
        const std::string& read = columns.at(static_cast<std::size_t>(stream.schema.numbered(3))).name;
        const std::array<std::string, 3> changes = {concat("ADD COLUMN ", fresh, " INTEGER DEFAULT 1"),
                                                    "DROP COLUMN " + (column.name == read ? fresh : column.name),
                                                    concat("RENAME COLUMN ", read, " TO ", fresh)};
        const auto define = alteration_of(
            concat(stream.is_table() ? "ALTER TABLE " : "ALTER STREAM ", stream.name, " ", changes[prng_.below(3)]),
            *node.definitions);
        if (define) propose(node, define.value());
    }

    std::string check() {
        const Node& first = *three_.machine(0).node();
        const std::string tables = first.applier->digest().value();
        digest_ = digest_of(first, tables);
        for (std::size_t number = 1; number < cluster::voters_min; number++)
            if (comparable(three_.machine(number).node()->applier->digest().value()) != comparable(tables))
                return "the tables differ at the end";
        for (const auto& [name, select] : reader_selects) {
            const std::string rows = rows_in_digest(tables, first.definitions->view(name)->id);
            if (rows.empty() || rows != rows_in_digest(tables, first.definitions->view(concat("new_", name))->id))
                return concat(name, " has other rows than a new view");
        }
        return forgets_ids() ? "" : check_replica(first, seed_, tables);
    }

    std::uint64_t seed_;
    Prng prng_;
    ThreeNodes three_;
    std::shared_ptr<int> token_ = std::make_shared<int>();  // a statement holds it until its answer or a crash
    std::vector<NamedText> to_create_;                      // each when those before it exist
    bool is_complete_ = false, changes_ = false, is_trimmed_ = false;
    std::uint64_t sent_ = 0, next_id_ = 0, stored_again_ = 0;
    std::vector<std::uint64_t> acknowledged_;  // ids in z
    std::set<std::uint32_t> key_versions_;
    std::set<ObjectId> ids_, asked_to_keep_, kept_, with_new_column_;
    std::set<std::pair<std::string, std::uint32_t>> versions_;
    std::string digest_;
};

}  // namespace

// More histories: WEIR_FIRST_SEED=1 WEIR_SEEDS=100 sim_test "*views are replaced*"
TEST_CASE("three nodes: views are replaced and columns change at random, and all nodes stay equal") {
    obs::set_log_level(obs::Level::error);
    Tally sum;
    for (const std::uint64_t seed : chosen_seeds(3, 4)) {
        EvolvingHistory history(seed);
        const ThreeNodes& three = history.run();
        INFO("seed " << seed);
        CHECK(three.violation() == "");
        history.add_changes(sum);
        for (const auto& [name, count] : three.tally())
            sum[name] += count;
    }
    for (const char* name : {"replaced views", "kept histories", "changed columns", "added view columns",
                             "new dedup keys", "forgotten ids", "crashes", "tables compared"}) {
        INFO(name);
        CHECK(sum[name] >= 3);
    }
}

TEST_CASE("digests of an evolving pipeline", "[.][digests]") {
    obs::set_log_level(obs::Level::error);
    for (const std::uint64_t seed : chosen_seeds()) {
        INFO("seed " << seed);
        EvolvingHistory history(seed);
        CHECK(history.run().violation() == "");
        print_digest("evolving pipeline", seed, history.digest());
    }
}

}  // namespace weir::sim
