#include "connect/detail/model.h"

#include "connect/detail/recent_tables.h"
#include "connect/memory_budget.h"
#include "definitions/answering_sinks.h"
#include "sql/statement.h"
#include "support/ok.h"

#include <catch2/catch_test_macros.hpp>

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <variant>
#include <vector>

namespace weir::connect {
namespace {

TEST_CASE("the rooms below read the input and the answers of a stored sink") {
    apply::ObjectMap objects;
    const auto put = [&objects](const std::string& name, std::uint64_t input, std::uint64_t answers) {
        Definition sink;
        sink.said.name = name;
        sink.said.call.stream = answers == 0 ? "" : "answers";
        sink.relation_id = input;
        sink.answers_id = answers;
        objects.put(
            {{definition_kind, name},
             std::make_shared<const apply::CatalogObject>(apply::CatalogObject{{"1", "id", encode_definition(sink)}})});
    };
    put("a", 5, 71);
    put("b", 71, 7);
    put("plain", 7, 0);
    const auto id = ObjectId::from_packed;
    const apply::AnsweringSink a{"a", id(5), id(71)}, b{"b", id(71), id(7)};
    CHECK(apply::answering_sinks(objects) == std::vector{a, b});
    CHECK(apply::answering_sinks(objects, id(7)) == std::vector{b});
    CHECK(apply::answering_sinks(objects, id(5)).empty());
}

TEST_CASE("a loaded table is kept for a second, until its sink writes, and within a limit") {
    RecentTables tables;
    const RecentTables::Key first{{}, "a", 5}, second{{}, "b", 5};
    tables.add({first, 100, "text"});
    const auto found = tables.find(first, 1'000'099);
    REQUIRE(found != nullptr);
    CHECK(found->text == "text");
    CHECK(tables.find(first, 1'000'100) == nullptr);
    CHECK(tables.find({{}, "a", 6}, 100) == nullptr);
    tables.add({second, 200, std::string(RecentTables::bytes_max + 1, ' ')});
    CHECK(tables.find(second, 200) == nullptr);
    CHECK(tables.find(first, 200) != nullptr);
    tables.add({second, 200, std::string(RecentTables::bytes_max, ' ')});
    CHECK(tables.find(second, 200) != nullptr);
    CHECK(tables.find(first, 200) == nullptr);
}

TEST_CASE("a definition is read back, and shown as a statement that says the same") {
    for (const std::string text :
         {"CREATE SINK \"a-b\" FROM orders INTO lake('it''s') FORMAT iceberg EVERY 1m FROM '2026-01-31T00:00:00.000Z'",
          "CREATE SINK a FROM orders INTO hook FROM NOW", "CREATE SOURCE a FROM lake('*.csv') INTO orders",
          "CREATE SOURCE a FROM db('public.*', 'b.t') EXCEPT ('public.s') PREFIX db_ OVERWRITE",
          "CREATE SOURCE a FROM db('public.*') PUBLICATION 'p' ON ERROR STOP",
          "CREATE SOURCE a FROM db('t') INTO t PUBLICATION 'p' ON ERROR CONTINUE",
          "CREATE SOURCE a FROM db('public.*') ON ERROR STOP ON REPLACE COPY"}) {
        Definition definition;
        definition.said = std::get<sql::ChangeConnector>(test::ok(sql::parse(text)));
        CHECK(decode_definition(encode_definition(definition)).statement() == text);
    }
}

TEST_CASE("progress keeps any file name, and tolerates what it does not know") {
    Progress progress;
    progress.file = "in/\xff%41.csv";
    progress.start = progress.position = {"0:1:2", INT64_MAX, 2, 3};
    progress.offsets = {1, 2};
    CHECK(decode_progress(encode_progress(progress)) == progress);
    for (const char* text : {"", "[]", R"({"later": 1, "until": "x"})"})
        CHECK(decode_progress(text) == Progress());
}

TEST_CASE("the states of connectors are stored under their released names") {
    const auto f = [](auto record, auto state, const std::string& name, auto encode, auto decode) {
        const std::string member = R"("state":")" + name + '"';
        record.state = state;
        CHECK(encode(record).find(member) != std::string::npos);
        CHECK(decode('{' + member + '}').state == state);
    };
    f(Progress(), ConnectorState::running, "running", encode_progress, decode_progress);
    f(Progress(), ConnectorState::retrying, "retrying", encode_progress, decode_progress);
    f(Progress(), ConnectorState::stopped, "stopped", encode_progress, decode_progress);
    f(SourceTable(), MirrorState::copying, "copying", encode_source_table, decode_source_table);
    f(SourceTable(), MirrorState::running, "running", encode_source_table, decode_source_table);
    f(SourceTable(), MirrorState::stopped, "stopped", encode_source_table, decode_source_table);
    f(SourceTable(), MirrorState::skipped, "skipped", encode_source_table, decode_source_table);
    f(Verification(), VerificationState::running, "running", encode_verification, decode_verification);
    f(Verification(), VerificationState::equal, "equal", encode_verification, decode_verification);
    f(Verification(), VerificationState::different, "different", encode_verification, decode_verification);
    f(Verification(), VerificationState::failed, "failed", encode_verification, decode_verification);
}

TEST_CASE("a mirror's planned columns count only if it was altered since they were stored") {
    SourceTable before;
    before.state = MirrorState::running;
    before.columns = {{1, "id", 23, "INTEGER", "id", 1}};
    SourceTable planning = before;
    planning.planned_columns = {before.columns[0], {2, "total", 23, "INTEGER", "total"}};
    planning.planned_version = 7;
    const auto resolved = [](const SourceTable& stored, std::uint64_t mirror_version) {
        SourceTable table = decode_source_table(encode_source_table(stored));
        CHECK(table == stored);
        resolve_planned_columns(table, mirror_version);
        return table;
    };
    CHECK(resolved(before, 8) == before);
    CHECK(resolved(planning, 7) == before);

    SourceTable after;
    after.state = MirrorState::copying;
    after.columns = planning.planned_columns;
    CHECK(resolved(planning, 8) == after);
    planning.state = after.state = MirrorState::stopped;
    CHECK(resolved(planning, 8) == after);
}

TEST_CASE("a connector's object changes only from the revision before") {
    const auto follows = apply::find_catalog_kind(state_kind)->may_follow;
    const apply::ObjectBody present = Revised{9, "id"}.body();
    CHECK(follows(nullptr, Revised{1, "id"}.body()));
    CHECK(follows(&present, Revised{10, "id"}.body()));
    CHECK_FALSE(follows(nullptr, Revised{10, "id"}.body()));
    CHECK_FALSE(follows(&present, Revised{9, "id"}.body()));
    CHECK_FALSE(follows(&present, Revised{10, "other"}.body()));
}

TEST_CASE("a run may hold the memory that the others leave, and always an equal share") {
    using limits::mib;
    MemoryBudget budget(120 * mib);
    CHECK(budget.change(0, 100 * mib) == 120 * mib);
    CHECK(budget.change(0, 1 * mib) == 60 * mib);
    CHECK(budget.change(100 * mib, 100 * mib) == 119 * mib);
    CHECK(budget.change(1 * mib, 30 * mib) == 60 * mib);
    CHECK(budget.change(100 * mib, 100 * mib) == 90 * mib);
    CHECK(budget.change(0, 0) == 40 * mib);
    budget.change(100 * mib, 0);
    CHECK(budget.change(30 * mib, 0) == 120 * mib);
    CHECK(budget.held_bytes() == 0);
}

TEST_CASE("a source keeps the kind that its definition has noted, whatever its connection becomes") {
    using enum connection::Kind;
    Definition plain;
    plain.said.is_source = true;
    Definition following = plain, of_topics = plain, of_slot = plain;
    following.said.follows = true;
    of_topics.said.tables = {"*"};
    of_topics.mirrors_topics = true;
    of_slot.slot = "weir_1";
    CHECK(plain.source_kind(s3) == SourceKind::files);
    CHECK(plain.source_kind(kafka) == SourceKind::kafka_records);
    CHECK(plain.source_kind(postgresql) == SourceKind::files);
    for (const connection::Kind from : {folder, kafka, postgresql, redis}) {
        CHECK(following.source_kind(from) == SourceKind::followed_files);
        CHECK(of_topics.source_kind(from) == SourceKind::kafka_topics);
        CHECK(of_slot.source_kind(from) == SourceKind::postgres);
    }
    CHECK(source_kind_of(plain.said, postgresql) == SourceKind::postgres);
    CHECK(!source_kind_of(plain.said, iceberg));
    CHECK((of_slot.has_slot() && of_slot.has_tables() && !of_slot.has_topics() && of_topics.has_topics()));
}

TEST_CASE("a sink's kind follows from its relation and its connection") {
    using enum connection::Kind;
    Definition sink;
    CHECK((!sink.has_slot() && !sink.has_tables() && !sink.has_topics()));
    CHECK(sink.sink_kind(kafka) == SinkKind::events);
    CHECK(sink.sink_kind(webhook) == SinkKind::webhook_batches);
    sink.is_keyed = true;
    CHECK(sink.sink_kind(webhook) == SinkKind::rows);
    sink.replaces_files = true;
    CHECK(sink.sink_kind(s3) == SinkKind::replaced_files);
    sink = {};
    sink.said.call.stream = "answers";
    CHECK(sink.sink_kind(webhook) == SinkKind::calls);
}

}  // namespace
}  // namespace weir::connect
