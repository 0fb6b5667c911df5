// What apply does with the entries of an older format, which killed nodes, backups and archives still have. Each case
// runs the same entries before and after a rule of base/format_rules.h. The numbers are written out, because a rule
// must never move to another format.
#include "definitions/plain_view.h"
#include "definitions/registry.h"
#include "definitions/undo_step.h"
#include "planner/flow_plan.h"
#include "planner/refresh.h"
#include "planner/replace_view.h"
#include "sql/alter_columns.h"
#include "sql/statement.h"
#include "unit/apply/bench.h"

#include <catch2/catch_test_macros.hpp>

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

namespace weir::apply {
namespace {

// A shard in one format, with the stream s. Statements give "accepted", or why apply has refused them.
struct OldShard : Bench {
    static constexpr const char* topic_sql =
        "CREATE STREAM t (key TEXT FROM KEY, payload JSON FROM '$') PARTITIONS 1 ON ERROR KEEP";
    static constexpr const char* sums = "SELECT k, sum(n) AS n FROM s GROUP BY k";

    explicit OldShard(Format format) : Bench([](ApplyOptions& options) { options.groups_max = 4; }) {
        if (format > Format::v2) REQUIRE(add({log::RaiseFormat{format}}));
        create("CREATE STREAM s (k INTEGER, n INTEGER) PARTITIONS 1");
    }

    ObjectId id(const std::string& stream) const { return definitions->stream(stream)->id; }
    std::string answer_to(const log::Section& section) {
        REQUIRE(add({section}, true));
        settle();
        return answers.back() ? "accepted" : answers.back().error().detail;
    }
    std::string try_create(const std::string& text) {
        INFO(text);
        const sql::FindStream find = [this](std::string_view name) { return definitions->source(name); };
        sql::Statement parsed = sql::parse(text).value();
        const ObjectId next{ShardId(0), LogIndex(entries.size() + 1)};
        if (auto* stream = std::get_if<sql::CreateStream>(&parsed)) {
            if (stream->query) *stream = settle_flow(*stream, nullptr, find, applier->format()).value();
            const std::string stored = sql::canonical(*stream);
            const std::string put = answer_to(log::CatalogPut{log::ObjectKind::stream, stream->name, stored});
            return put != "accepted" ? put : answer_to(log::DefineStream{next, 1, stream->name, stored});
        }
        auto& view = std::get<sql::CreateView>(parsed);
        view.is_row_view = view.is_row_view || find(view.stream)->is_table();
        sql::settle(view, newest_semantics(applier->format()));
        const record::StreamPtr root = definitions->root_stream(view.stream);
        if (view.semantics >= since::printed_expressions) view.printed = plan_flow(*root, view, find).value().printed;
        const std::string stored = sql::canonical(view);
        const std::string put = answer_to(log::CatalogPut{log::ObjectKind::view, view.name, stored});
        return put != "accepted" ? put : answer_to(log::DefineView{next, root->id, view.name, stored});
    }
    void create(const std::string& text) { REQUIRE(try_create(text) == "accepted"); }
    void view(const std::string& name, const std::string& select) {
        create("CREATE MATERIALIZED VIEW " + name + " AS " + select);
    }
    std::string replace(const std::string& name, const std::string& select) {
        return try_create("CREATE OR REPLACE MATERIALIZED VIEW " + name + " AS " + select);
    }
    void end_replacement(const std::string& name) {
        REQUIRE(add({log::ViewLive{definitions->flow(name)->replacement}}));
        settle();
    }
    // That includes the thinning of journals, which no counter shows.
    void end_rewrites() {
        settle();
        for (int turn = 0; turn < 20 || (turn < 1000 && applier->counters().rewrites_waiting > 0); ++turn) {
            clock.advance_ms(200);
            if (!jobs.empty()) run_job();
            settle();
        }
        REQUIRE(applier->counters().rewrites_waiting == 0);
    }
    std::string redefine(const std::string& text) {
        const record::StreamPtr s = definitions->stream("s");
        const std::string stored = sql::definition(sql::parse_as<sql::CreateStream>(text).value());
        return answer_to(log::DefineStream{s->id, s->version + 1, "s", stored});
    }
    void send(const std::vector<int>& keys, std::int64_t time_ms = t0) {
        std::vector<std::pair<std::int64_t, std::string>> records;
        records.reserve(keys.size());
        for (const int k : keys)
            records.emplace_back(time_ms, concat("{\"k\":", k, ",\"n\":", k, "}"));
        REQUIRE(add({batch_of(id("s"), 0, std::exchange(end, end + std::ssize(keys)), records)}));
        settle();
    }
    void send_record(const std::string& topic, std::string_view value) {
        record::BatchBuilder builder;
        builder.add(t0, "key", value);
        builder.mark_undecoded();
        log::BatchSection section = batch_of(id(topic), 0, 0, {{t0, "{}"}});
        section.batch = builder.finish(0, 1);
        REQUIRE(add({section}));
        settle();
    }
    // The schema of the next id becomes the subject's only version.
    void register_avro(const std::string& name, const std::string& fields) {
        Subject subject = Subject::of(find_in(definitions->objects)({subject_kind_name, name}).value().get());
        StoredSchema stored;
        stored.text = std::make_shared<const std::string>(R"({"type":"record","name":"R","fields":[)" + fields + "]}");
        ++last_schema;
        subject.versions.clear();
        subject.versions.push_back({last_schema, last_schema});
        REQUIRE(answer_to(log::ObjectPut{schema_kind_name, std::to_string(last_schema), stored.body()}) == "accepted");
        REQUIRE(answer_to(log::ObjectPut{subject_kind_name, name, subject.body()}) == "accepted");
    }
    StreamBinding binding() const { return StreamBinding::of(*definitions->objects, id("t")); }
    std::string type_of(const std::string& stream, const std::string& column) const {
        const record::Schema& schema = definitions->stream(stream)->schema;
        const int index = schema.column(column);
        return index < 0 ? "none" : schema.columns[static_cast<std::size_t>(index)].stored_type();
    }

    std::int64_t end = 0;
    std::int32_t last_schema = 0;
};

// `run` gives a text that contains `before` in the format before `first`, and one with `after` in that format.
void check_rule(Format first, const std::string& before, const std::string& after,
                const std::function<std::string(OldShard&)>& run) {
    for (const bool has_rule : {false, true}) {
        OldShard shard(static_cast<Format>(static_cast<std::uint32_t>(first) - (has_rule ? 0 : 1)));
        const std::string result = run(shard);
        INFO(format_text(shard.applier->format()) << " gives " << result);
        CHECK(result.find(has_rule ? after : before) != std::string::npos);
        shard.end_rewrites();
        const std::string digest = shard.digest();
        shard.jobs.clear();
        shard.reopen_and_replay();
        shard.end_rewrites();
        CHECK(shard.digest() == digest);
    }
}

}  // namespace

TEST_CASE("old rules: a new definition of a stream") {
    check_rule(Format::v4, "column n is missing", "accepted",
               [](OldShard& b) { return b.redefine("CREATE STREAM s (k INTEGER) PARTITIONS 1 REVISION 1"); });
    check_rule(Format::v5, "reads the column text", "accepted", [](OldShard& b) {
        REQUIRE(b.redefine("CREATE STREAM s (k INTEGER, n INTEGER, text TEXT) PARTITIONS 1") == "accepted");
        b.view("v", "SELECT k::text AS label, count(*) AS c FROM s GROUP BY 1");
        return b.redefine("CREATE STREAM s (k INTEGER, n INTEGER) PARTITIONS 1 REVISION 1");
    });
    check_rule(Format::v10, "zstd", "lz4", [](OldShard& b) { return b.defined.back().uses_lz4 ? "lz4" : "zstd"; });
}

TEST_CASE("old rules: what becomes of a column") {
    const auto fate = [](const std::string& from, const std::string& to, Format format) {
        const auto schema_of = [](const std::string& column) {
            return sql::parse_as<sql::CreateStream>("CREATE STREAM s (" + column + ")").value().schema;
        };
        const sql::ColumnFate one = sql::column_fates(schema_of(from), schema_of(to), format).at(0);
        return std::string(one.index < 0    ? "dropped"
                           : one.is_widened ? "widened"
                           : one.is_changed ? "changed"
                                            : "kept");
    };
    CHECK(fate("a TEXT", "b TEXT FROM '$.a'", Format::v4) == "dropped");
    CHECK(fate("a TEXT", "b TEXT FROM '$.a'", Format::v5) == "kept");
    CHECK(fate("a INTEGER", "a REAL", Format::v4) == "changed");
    CHECK(fate("a INTEGER", "a REAL", Format::v5) == "widened");
    CHECK(fate("a DECIMAL(10, 2) EXACT", "a DECIMAL(12, 4) EXACT", Format::v5) == "changed");
    CHECK(fate("a DECIMAL(10, 2) EXACT", "a DECIMAL(12, 4) EXACT", Format::v6) == "widened");
}

TEST_CASE("old rules: an entry of formats 5 and 6 has only the new query of a plain view") {
    OldShard b(Format::v5);
    const PlainView plain{.name = "p", .sql = "SELECT n FROM s", .reads = "s", .revision = 1};
    REQUIRE(b.answer_to(log::ObjectPut{plain_view_kind_name, "p", plain.body()}) == "accepted");
    const std::string renamed = "CREATE STREAM s (k INTEGER, m INTEGER FROM '$.n') PARTITIONS 1 REVISION 1";
    log::DefineStream define{b.id("s"), 2, "s", sql::definition(sql::parse_as<sql::CreateStream>(renamed).value())};
    define.author.text = "ALTER STREAM s RENAME COLUMN n TO m";
    define.readers = {{{}, "p", 7, "SELECT m AS n FROM s"}};
    CHECK(b.answer_to(define) != "accepted");  // that is not its revision
    define.readers[0].version = 1;
    REQUIRE(b.answer_to(define) == "accepted");
    b.jobs.clear();
    b.reopen_and_replay();
    const PlainView after = find_plain_view(*b.definitions->objects, "p").value();
    CHECK(after.sql == "SELECT m AS n FROM s");
    CHECK(after.revision == 2);
}

TEST_CASE("old rules: OR REPLACE") {
    check_rule(Format::v3, "at once", "after its build", [](OldShard& b) {
        const std::string select = "SELECT window_start, count(*) AS c FROM TUMBLE(s, 1m) GROUP BY window_start";
        b.view("v", select);
        b.send({1});
        const ObjectId old = b.definitions->flow("v")->id;
        REQUIRE(b.replace("v", select + " LATENESS 1s") == "accepted");
        const bool stands_by = b.definitions->flow("v")->id == old;
        b.make_live();
        return stands_by ? "after its build" : "at once";
    });
    check_rule(Format::v5, "v is read by reader", "accepted", [](OldShard& b) {
        b.view("v", OldShard::sums);
        b.view("reader", "SELECT k, n FROM v WHERE n > 0");
        return b.replace("v", "SELECT k, sum(n) AS n FROM s WHERE k > 0 GROUP BY k");
    });
    check_rule(Format::v5, "accepted", "recomputes the rows", [](OldShard& b) {
        b.create(concat(OldShard::topic_sql, " WITH ('cleanup.policy' = 'compact')"));
        b.view("v", "SELECT count(*) AS c FROM t");
        b.send_record("t", "{}");
        REQUIRE(b.add({log::Compact{b.id("t")}}));
        b.end_rewrites();
        std::string answer = b.replace("v", "SELECT count(*) + 1 AS c FROM t");
        if (answer == "accepted") b.end_replacement("v");
        return answer;
    });
    check_rule(Format::v6, "accepted", "recomputes the rows", [](OldShard& b) {
        b.create("CREATE STREAM other (k INTEGER, n INTEGER) PARTITIONS 1");
        b.view("v", OldShard::sums);
        b.send({1, 2});
        REQUIRE(b.answer_to(log::Trim{b.id("s"), 0, 1}) == "accepted");
        return b.replace("v", "SELECT k, sum(n) AS n FROM other GROUP BY k");
    });
    check_rule(Format::v6, "stopped", "live", [](OldShard& b) {
        b.view("v", OldShard::sums);
        b.view("reader", "SELECT k, n FROM v WHERE n > 0");
        b.send({1, 2, 3, 4, 5, 6});
        REQUIRE(b.definitions->flow("reader")->state.is_stopped());
        REQUIRE(b.replace("v", "SELECT k, sum(n) AS n FROM s WHERE k < 3 GROUP BY k") == "accepted");
        b.end_replacement("v");
        return b.definitions->flow("reader")->state.text();
    });
    check_rule(Format::v6, "0 rows", "1 rows", [](OldShard& b) {
        // The second partition has no events, so only the FLUSH makes a window final.
        b.create("CREATE STREAM timed (ts TIMESTAMP, EVENT TIME ts) PARTITIONS 2");
        const std::string rest = " AS c FROM TUMBLE(timed, 1m) GROUP BY window_start EMIT FINAL";
        b.view("v", "SELECT window_start, count(*)" + rest);
        const auto at = [](std::int64_t ms) { return std::pair(ms, concat("{\"ts\":", ms, "}")); };
        REQUIRE(b.add({b.batch_of(b.id("timed"), 0, 0, {at(t0 - 600'000), at(t0 - 300'000)})}));
        REQUIRE(b.answer_to(log::Flush{b.definitions->flow("v")->id}) == "accepted");
        REQUIRE(b.replace("v", "SELECT window_start, count(ts)" + rest) == "accepted");
        b.end_replacement("v");
        return b.rows("SELECT min(count(*), 1) || ' rows' FROM " + view_table(b.definitions->flow("v")->id));
    });
}

TEST_CASE("old rules: KEEP HISTORY") {
    const auto view_of = [](const std::string& select) {
        return sql::parse_as<sql::CreateView>("CREATE MATERIALIZED VIEW v AS " + select).value();
    };
    const std::string rest = " FROM TUMBLE(s, 1m) GROUP BY window_start";
    const sql::CreateView old = view_of("SELECT window_start, sum(n) AS a" + rest);
    const sql::CreateView renamed = view_of("SELECT window_start, sum(n) AS b" + rest);
    CHECK(kept_view_columns(old, renamed, Format::v5) == std::vector{0, -1});
    CHECK(kept_view_columns(old, renamed, Format::v6) == std::vector{0, 1});
    check_rule(Format::v6, "refused", "kept", [&](OldShard& b) {
        b.create("CREATE STREAM timed (ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1");
        const auto view = view_of("SELECT time_bucket('1h', ts) AS h, count(*) AS c FROM timed GROUP BY 1");
        return groups_by_buckets(*b.definitions, view) ? "kept" : "refused";
    });
}

TEST_CASE("old rules: KEEP HISTORY does not know the times of events that were removed before format 5") {
    // All events are a day old. The removed one may have had any time up to its arrival and MAX FUTURE.
    check_rule(Format::v5, "is not final yet", "accepted", [](OldShard& b) {
        b.create("CREATE STREAM timed (ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1");
        const std::string rest = " AS c FROM TUMBLE(timed, 1m) GROUP BY window_start LATENESS 0s";
        b.view("v", "SELECT window_start, count(*)" + rest);
        const auto send_at = [&b](std::int64_t offset, std::int64_t ms) {
            REQUIRE(b.add({b.batch_of(b.id("timed"), 0, offset, {{ms, concat("{\"ts\":", ms, "}")}})}));
        };
        send_at(0, t0 - 86'400'000);
        REQUIRE(b.answer_to(log::Trim{b.id("timed"), 0, 1}) == "accepted");
        send_at(1, t0 - 86'000'000);
        REQUIRE(b.add({log::RaiseFormat{}}));
        std::string answer = b.replace("v", "SELECT window_start, count(ts)" + rest + " KEEP HISTORY");
        if (answer == "accepted") b.end_replacement("v");
        return answer;
    });
}

TEST_CASE("old rules: a topic and its schemas") {
    const auto type_for = [](const std::string& avro) {
        return [avro](OldShard& b) {
            b.create(OldShard::topic_sql);
            b.register_avro("t-value", R"({"name":"a","type":)" + avro + "}");
            return "<" + b.type_of("t", "a") + ">";
        };
    };
    check_rule(Format::v4, "<TIMESTAMP>", "<TIMESTAMP(6)>",
               type_for(R"({"type":"long","logicalType":"timestamp-micros"})"));
    check_rule(Format::v5, "<DECIMAL(9, 2)>", "EXACT",
               type_for(R"({"type":"bytes","logicalType":"decimal","precision":9,"scale":2})"));
    check_rule(Format::v4, "2 versions, first", "1 versions, json_form", [](OldShard& b) {
        b.create(OldShard::topic_sql);
        b.register_avro("t-value", "");
        b.register_avro("t-value", R"({"name":"a","type":"int"})");
        const bool is_first = b.binding().versions.back().mapping == schemas::Mapping::first;
        return concat(b.binding().versions.size(), " versions, ", is_first ? "first" : "json_form");
    });
    check_rule(Format::v6, "0 versions", "1 versions", [](OldShard& b) {
        b.create(OldShard::topic_sql);
        b.register_avro("t-com.acme.R", "");
        return concat(b.binding().versions.size(), " versions");
    });
    check_rule(Format::v6, "none", "INTEGER", [](OldShard& b) {
        b.create(OldShard::topic_sql);
        b.create("CREATE TABLE latest FROM TOPIC t");
        b.register_avro("t-value", R"({"name":"a","type":"int"})");
        return b.type_of("latest", "a");
    });
    check_rule(Format::v7, "0 ids", "1 ids", [](OldShard& b) {
        b.create(OldShard::topic_sql);
        b.send_record("t", std::string_view("\0\0\0\0\7\2", 6));
        return concat(b.binding().undecoded.size(), " ids");
    });
}

TEST_CASE("old rules: removing and restoring") {
    check_rule(Format::v7, "dropped", "accepted", [](OldShard& b) {
        return b.answer_to(log::Trim{b.id("s"), dead_letter_partition, -1});
    });
    check_rule(Format::v7, "0 streams", "1 streams", [](OldShard& b) {
        b.send({1, 2});
        REQUIRE(b.answer_to(log::Trim{b.id("s"), 0, 1}) == "accepted");
        return b.rows("SELECT count(*) || ' streams' FROM _lost_offsets");
    });
    check_rule(Format::v7, "already", "accepted", [](OldShard& b) {
        const UndoStep begin{.name = "s", .moment = LogIndex(1), .run = 1, .body = UndoBegin{b.id("s")}};
        return b.answer_to(log::Undo{.step = begin.encode()});
    });
    check_rule(Format::v8, "emptied", "waits for a run", [](OldShard& b) {
        constexpr const char* stored =
            "CREATE MATERIALIZED VIEW r AS SELECT count(*) AS c FROM s REFRESH EVERY 1h SEMANTICS 8 PRINTED ("
            "'(column) c' 'INTEGER', '(result) c' 'INTEGER', '(key) _row' '', '(input) s' '')";
        const ObjectId id = b.make(log::ObjectKind::view, "r", stored, b.id("s"));
        REQUIRE(b.answer_to(log::Refresh{.view = id, .step = log::Refresh::Step::erase}) == "accepted");
        const RefreshState state = RefreshState::of(*b.definitions->objects, id);
        return concat(state.was_erased ? "emptied" : "", state.is_erasing() ? "waits for a run" : "");
    });
}

}  // namespace weir::apply
