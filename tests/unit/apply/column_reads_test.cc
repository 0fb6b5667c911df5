// The law of builds and repairs: a replica with any of the column files gets the state of one that reads only the log.
// WEIR_TEST_HISTORIES sets the number of generated histories.
#include "base/encodings.h"
#include "base/prng.h"
#include "bench.h"
#include "durable/checkpoint.h"
#include "planner/flow_plan.h"
#include "query/compactor.h"
#include "sql/settle_stream.h"
#include "sql/statement.h"
#include "support/ok.h"

#include <array>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <set>
#include <string>
#include <vector>

namespace weir::apply {
namespace {

constexpr std::array selects_from_columns = {
    "SELECT k, count(*) AS c, sum(n) AS n, sum(r) AS r, min(r) AS least, sum(d) AS d FROM s GROUP BY k",
    "SELECT window_start, ok, first(k) AS a, last(r) AS z, count(DISTINCT n) AS c FROM TUMBLE(s, 1m) "
    "GROUP BY window_start, ok LATENESS 0s",
    "SELECT window_start, avg(r) AS r, arg_max(k, n) AS k FROM HOP(s, 2m, 1m) WHERE n > 0 GROUP BY window_start "
    "LATENESS 30s EMIT FINAL",
    "SELECT window_start, k, count(*) AS c FROM SESSION(s, 20s) GROUP BY window_start, k",
    "SELECT u, count(*) AS c, max(u) AS most FROM s GROUP BY u",
    "SELECT payload ->> '$.u' AS u, count(*) AS c, max(payload ->> 'r') AS r, count(payload ->> '$.none') AS none "
    "FROM s WHERE payload ->> '$.k' <> 'b' GROUP BY 1",
    "SELECT date_trunc('minute', ts) AS m, sum(payload ->> '$.o.x') AS x, max(payload ->> '$.tags') AS tags FROM s "
    "GROUP BY 1",
    "SELECT (payload ->> 'k') || (payload ->> 'ok') AS m, sum(payload ->> 'r') AS r, max(coalesce(u, k)) AS u FROM s "
    "WHERE payload ->> 'n' IS NOT payload ->> 'd' GROUP BY 1",
    "SELECT k, median(n) AS n FROM s GROUP BY k",
};
// These need the log for some events, or for all.
constexpr std::array selects_from_both = {
    "SELECT k, max(note) AS note, min(payload ->> '$.note') AS other FROM s GROUP BY k",
    "SELECT k, sum(payload ->> '$.u') AS u, sum(abs(n)) AS n FROM s GROUP BY k",
    "SELECT payload ->> '$.k' AS k, sum(length(payload)) AS bytes FROM s GROUP BY 1",
    "SELECT k, max(payload ->> '$.o') AS o, max(payload ->> '$.tags[0]') AS tag FROM s GROUP BY k",
    "SELECT k, count(b) AS b, max(payload -> '$.u') AS u FROM s GROUP BY k",
    // Only a large event may make so long a text.
    "SELECT k, count(replace(replace(replace(payload ->> '$.k', 'a', 'aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa'), "
    "'a', 'aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa'), 'a', 'aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa')) AS n "
    "FROM s WHERE n = 3 GROUP BY k",
    "SELECT window_start, m, count(*) AS c FROM TUMBLE(e, 1m) GROUP BY window_start, m LATENESS 0s",
};
constexpr std::array changes_of_columns = {
    "ALTER STREAM s ADD COLUMN more INTEGER FROM '$.o.x'", "ALTER STREAM s DROP COLUMN more",
    "ALTER STREAM s ALTER COLUMN r SET DEFAULT 1.5",       "ALTER STREAM s ALTER COLUMN r DROP DEFAULT",
    "ALTER STREAM s ALTER COLUMN d TYPE DECIMAL(14, 3)",
};

class ReplicasWithFiles {
  public:
    explicit ReplicasWithFiles(std::uint64_t seed) : prng_(seed), ends_(1 + prng_.below(3)) {
        REQUIRE(answer_to(log::RaiseFormat{}) == "accepted");
        create(concat("CREATE STREAM s (k TEXT, n INTEGER, r REAL, d DECIMAL(12, 2), ok BOOLEAN, u ANY, b BLOB, ",
                      "note TEXT, ts ", seed % 3 == 0 ? "TIMESTAMP(6)" : "TIMESTAMP", ", payload JSON FROM '$'",
                      seed % 4 == 3 ? "" : ", EVENT TIME ts DELAY 10s", ") PARTITIONS ", ends_.size(),
                      " ON ERROR KEEP"));
        create("CREATE STREAM e AS SELECT k, payload ->> '$.u' AS m FROM s");
        query::CompactorOptions options{.shard_dir = subject_.shard(),
                                        .shard = [this] { return state_; },
                                        .tail_events_min = 10,
                                        .free_bytes_min = 0};
        compactor_ = query::Compactor::make(options, *subject_.disk, compactor_clock_);
    }

    std::uint64_t from_files() const { return subject_.applier->counters().from_column_files; }
    std::uint64_t repairs() const { return repairs_; }
    std::uint64_t alterations() const { return alterations_; }
    std::uint64_t sent() const { return sent_; }

    void send() {
        for (std::uint64_t batches = 2 + prng_.below(6); batches > 0; --batches) {
            const std::size_t p = prng_.below(ends_.size());
            std::vector<std::pair<std::int64_t, std::string>> records;
            for (std::uint64_t count = 1 + prng_.below(25); count > 0; --count)
                records.push_back(!records.empty() && prng_.chance(0.1) ? records.back() : event());
            log::BatchSection batch = subject_.batch_of(id("s"), static_cast<PartitionNo>(p), ends_[p], records);
            batch.version = subject_.definitions->stream("s")->version;
            for (Bench* b : {&reference_, &subject_})
                REQUIRE(b->add({batch}));
            ends_[p] += std::ssize(records);
            sent_ += records.size();
        }
        drain();
    }

    void write_files() {
        ++state_.visible.value;
        compactor_clock_.advance_ms(61'000);
        for (const char* stream : {"s", "e"})
            compactor_->want_column_files(id(stream), false);
        while (test::ok(compactor_->step())) {
        }
    }

    void play_round() {
        for (std::uint64_t steps = 2 + prng_.below(3); steps > 0; --steps) {
            send();
            if (prng_.chance(0.2)) REQUIRE(answer_to(some_events()) == "accepted");
            if (prng_.chance(0.8)) write_files();
            if (prng_.chance(0.2)) alter(pick(changes_of_columns));
        }
        lose_files();
        std::vector<ObjectId> views, of_s;
        for (int v = 0; v < 4; ++v) {
            const std::string select = v < 2 ? pick(selects_from_columns) : pick(selects_from_both);
            views.push_back(build(select));
            if (select.find("(e, ") == std::string::npos) of_s.push_back(views.back());
        }
        compare();
        for (const ObjectId view : of_s) {
            log::Retract retract{id("s"), log::Retract::Step::rebuild, {some_events()}, {view}, of_s};
            std::erase(retract.kept, view);
            retract.kept.push_back(id("e"));
            if (answer_to(retract) != "accepted") continue;
            ++repairs_;
            break;
        }
        send();
        compare();
        for (const ObjectId view : views)
            REQUIRE(answer_to(log::DropView{view}) == "accepted");
    }

    ObjectId build(const std::string& select) {
        const ObjectId view = create(concat("CREATE MATERIALIZED VIEW v", subject_.entries.size(), " AS ", select));
        views_ += concat(view.file_text(), ": ", select, "\n");
        if (select.find("SESSION(") != std::string::npos)
            of_sessions_.insert(object_key(stream::state_owner_letter, view));
        REQUIRE(answer_to(log::ViewLive{view}) == "accepted");
        return view;
    }

    void compare() {
        REQUIRE(subject_.digest() == reference_.digest());
        auto state = state_of(subject_);
        for (const auto& [key, value] : state_of(reference_)) {
            INFO(to_hex(key) << " of one of\n" << views_);
            REQUIRE(to_hex(state.extract(state.try_emplace(key).first).mapped()) == to_hex(value));
        }
        REQUIRE(state.empty());
        REQUIRE(reference_.applier->counters().from_column_files == 0);
    }

  private:
    ObjectId id(const std::string& stream) const { return subject_.definitions->stream(stream)->id; }
    template <std::size_t count>
    std::string pick(const std::array<const char*, count>& all) {
        return all.at(prng_.below(count));
    }

    std::pair<std::int64_t, std::string> event() {
        time_ms_ += static_cast<std::int64_t>(prng_.below(3'000));
        const std::int64_t own_ms = time_ms_ - (prng_.chance(0.1) ? 200'000 : 0);
        const bool has_time = prng_.chance(0.95);
        std::string json = has_time ? concat("{\"ts\":", own_ms) : "{\"ts\":\"soon\"";
        const auto add = [&](const char* name, double chance, const std::string& value) {
            if (prng_.chance(chance)) json += concat(",\"", name, "\":", value);
        };
        add("k", 0.9, pick(std::array{"\"a\"", "\"b\"", "\"\\u0061\"", "\"\"", "\"x\\u0000y\"", "7", "null"}));
        add("n", 0.9, pick(std::array{"1", "2", "3", "-4", "\"5\"", "9223372036854775807", "1.5"}));
        add("n", 0.01, "-9223372036854775808");
        add("r", 0.9, pick(std::array{"0.1", "-0.0", "1e300", "2", "3.0", "1e-7", "\"0.25\""}));
        add("d", 0.9, concat(prng_.below(900), pick(std::array{"", ".5", ".50", ".125", "e1"})));
        add("ok", 0.8, pick(std::array{"true", "false", "1"}));
        add("u", 0.8, pick(std::array{"9", "\"9\"", "9.0", "true", "\"many\"", "[1, 2]", "18446744073709551616"}));
        add("b", 0.5, "\"AP8=\"");
        add("o", 0.7, pick(std::array{"{\"x\":1}", "{ \"x\": 2.5, \"x\": 3 }", "{}", "4", "\"{\\\"x\\\":5}\""}));
        add("tags", 0.5, pick(std::array{"[]", "[\"a\", \"b\"]"}));
        add("note", 0.5, concat('"', std::string(prng_.chance(0.02) ? 5'000 : prng_.below(9), 'n'), '"'));
        add("pad", 0.005, concat('"', std::string(70'000, 'p'), '"'));
        return {has_time ? own_ms : subject_.next_append_ms(), prng_.chance(0.002) ? "no JSON" : json + "}"};
    }

    log::Remove some_events() {
        const std::size_t p = static_cast<std::size_t>(std::ranges::max_element(ends_) - ends_.begin());
        const auto from = static_cast<std::int64_t>(prng_.below(static_cast<std::uint64_t>(ends_[p])));
        const std::int64_t to = std::min(ends_[p], from + 1 + static_cast<std::int64_t>(prng_.below(30)));
        return {id("s"), static_cast<PartitionNo>(p), {{from, to}}};
    }

    void lose_files() {
        namespace fs = std::filesystem;
        std::error_code none;
        std::vector<fs::path> files;
        for (const auto& entry : fs::recursive_directory_iterator(columns_dir(subject_.shard()), none))
            if (entry.path().extension() == ".parquet") files.push_back(entry.path());
        std::ranges::sort(files);
        for (const fs::path& file : files) {
            if (prng_.chance(0.2)) {
                fs::remove(file);
            } else if (prng_.chance(0.1)) {
                std::fstream bytes(file, std::ios::in | std::ios::out | std::ios::binary);
                bytes.seekp(static_cast<std::streamoff>(prng_.below(fs::file_size(file)))).put('?');
            }
        }
    }

    void alter(const std::string& text) {
        const record::StreamPtr s = subject_.definitions->stream("s");
        auto next = sql::altered(test::ok(sql::parse_as<sql::CreateStream>(s->statement)),
                                 test::ok(sql::parse_as<sql::AlterStream>(text)));
        if (next &&
            answer_to(log::DefineStream{s->id, s->version + 1, "s", sql::definition(next.value())}) == "accepted")
            ++alterations_;
    }

    ObjectId create(const std::string& text) {
        INFO(text);
        const sql::FindStream find = [this](std::string_view name) { return subject_.definitions->source(name); };
        sql::Statement parsed = test::ok(sql::parse(text));
        const ObjectId next{ShardId(0), LogIndex(subject_.entries.size() + 1)};
        if (auto* stream = std::get_if<sql::CreateStream>(&parsed)) {
            if (stream->query)
                *stream = test::ok(settle_flow(*stream, nullptr, find, format_newest));
            else
                REQUIRE(sql::settle_stream(*stream, nullptr, format_newest));
            const std::string stored = sql::canonical(*stream);
            REQUIRE(answer_to(log::CatalogPut{log::ObjectKind::stream, stream->name, stored}) == "accepted");
            REQUIRE(answer_to(log::DefineStream{next, 1, stream->name, stored}) == "accepted");
            return next;
        }
        auto& view = std::get<sql::CreateView>(parsed);
        view.is_row_view = view.is_row_view || text.find("median(") != std::string::npos;
        sql::settle(view, newest_semantics(format_newest));
        const record::StreamPtr root = subject_.definitions->root_stream(view.stream);
        view.printed = test::ok(plan_flow(*root, view, find)).printed;
        const std::string stored = sql::canonical(view);
        REQUIRE(answer_to(log::CatalogPut{log::ObjectKind::view, view.name, stored}) == "accepted");
        REQUIRE(answer_to(log::DefineView{next, root->id, view.name, stored}) == "accepted");
        return next;
    }

    std::string answer_to(const log::Section& section) {
        std::vector<std::string> answers;
        for (Bench* b : {&reference_, &subject_}) {
            REQUIRE(b->add({section}, true));
            b->settle();
            answers.push_back(b->answers.back() ? "accepted" : b->answers.back().error().detail);
        }
        drain();
        REQUIRE(answers[0] == answers[1]);
        return answers[0];
    }

    void drain() {
        for (Bench* b : {&reference_, &subject_}) {
            for (int turn = 0; turn == 0 || b->applier->counters().rewrites_waiting > 0; ++turn) {
                REQUIRE(turn < 1000);
                b->clock.advance_ms(200);
                b->settle();
                if (!b->jobs.empty()) b->run_job();
            }
        }
    }

    // The ids of sessions depend on how events are cut into batches (session_store.h), so only their rows are compared.
    std::map<std::string, std::string> state_of(Bench& b) const {
        b.applier->want_checkpoint();
        b.settle();
        if (!b.jobs.empty()) b.run_job();
        std::map<std::string, std::string> items;
        REQUIRE(b.state->scan({&stream::state_owner_letter, 1}, [&items](std::string_view key, std::string_view value) {
            return items.emplace(key, value).second;
        }));
        REQUIRE(!items.empty());
        std::erase_if(items, [this](const auto& item) {
            return of_sessions_.contains(item.first.substr(0, stream::state_owner_bytes));
        });
        return items;
    }

    Prng prng_;
    std::vector<std::int64_t> ends_;
    std::int64_t time_ms_ = t0 - 86'400'000;
    std::uint64_t sent_ = 0, repairs_ = 0, alterations_ = 0;
    std::string views_;                  // for messages
    std::set<std::string> of_sessions_;  // prefixes in the state store
    Bench reference_, subject_;
    os::SimClock compactor_clock_;
    query::CompactorOptions::Shard state_{true, LogIndex(0), LogIndex(0)};
    std::unique_ptr<query::Compactor> compactor_;
};

TEST_CASE("column reads: builds and repairs give the log's state with any of the column files", "[large]") {
    const char* const wanted = std::getenv("WEIR_TEST_HISTORIES");  // NOLINT(concurrency-mt-unsafe)
    const std::uint64_t histories = wanted == nullptr ? 4 : std::stoull(wanted);
    std::uint64_t repairs = 0, alterations = 0;
    for (std::uint64_t seed = 1; seed <= histories; ++seed) {
        INFO("seed " << seed);
        ReplicasWithFiles replicas(seed);
        for (int round = 0; round < 3; ++round)
            replicas.play_round();
        CHECK(replicas.from_files() > 0);
        repairs += replicas.repairs();
        alterations += replicas.alterations();
    }
    CHECK(repairs >= histories);
    CHECK(alterations >= histories / 2);
}

TEST_CASE("column reads: a view of columns and members takes all events from the files", "[large]") {
    ReplicasWithFiles replicas(1);
    replicas.send();
    replicas.write_files();
    for (const char* select : selects_from_columns) {
        INFO(select);
        const std::uint64_t before = replicas.from_files();
        replicas.build(select);
        CHECK(replicas.from_files() - before == replicas.sent());
    }
    replicas.compare();
}

}  // namespace
}  // namespace weir::apply
