// The registry in apply: revisions, and how versions reach streams. Also the sample of fields.
#include "definitions/registry.h"
#include "unit/apply/bench.h"

#include <catch2/catch_test_macros.hpp>

#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace weir::apply {
namespace {

using namespace std::string_literals;

constexpr const char* schema_topic_sql =
    "CREATE STREAM t (key TEXT FROM KEY, payload JSON FROM '$') PARTITIONS 1 ON ERROR KEEP";

Subject subject_now(Bench& b) {
    b.settle();
    return Subject::of(find_in(b.definitions->objects)({subject_kind_name, "t-value"}).value().get());
}

// Registers an Avro record of these fields as the next version of t-value, with the version as its id.
void register_fields(Bench& b, const std::string& fields) {
    Subject subject = subject_now(b);
    const auto id = static_cast<std::int32_t>(subject.versions.size() + 1);
    StoredSchema stored;
    stored.text = std::make_shared<const std::string>(R"({"type":"record","name":"R","fields":[)" + fields + "]}");
    subject.versions.push_back({id, id});
    REQUIRE(b.add({log::ObjectPut{schema_kind_name, std::to_string(id), stored.body()}}));
    REQUIRE(b.add({log::ObjectPut{subject_kind_name, "t-value", subject.body()}}));
    b.settle();
}

std::string topic_columns(const Bench& b) {
    std::string text;
    for (const record::Column& column : b.definitions->stream("t")->schema.columns)
        text += (text.empty() ? "" : ", ") + column.name + " " + std::string(record::type_name(column.type));
    return text;
}

TEST_CASE("a change of a subject that somebody else changed first is refused") {
    Bench b;
    REQUIRE(b.add({log::RaiseFormat{}}));
    register_fields(b, "");
    Subject outdated = subject_now(b);
    register_fields(b, R"({"name":"a","type":"int"})");
    outdated.compatibility = "NONE";
    REQUIRE(b.add({log::ObjectPut{subject_kind_name, "t-value", outdated.body()}}, true));
    CHECK(subject_now(b).versions.size() == 2);
    CHECK(b.answers.back().error().code == Errc::conflict);
}

TEST_CASE("a topic gets the same columns whether it or its subject came first") {
    for (const bool is_topic_first : {true, false}) {
        Bench b;
        REQUIRE(b.add({log::RaiseFormat{}}));
        if (is_topic_first) b.make(log::ObjectKind::stream, "t", schema_topic_sql);
        register_fields(
            b, R"({"name":"amount","type":"int"},{"name":"KEY","type":"int"},{"name":"_offset","type":"int"})");
        register_fields(b, R"({"name":"amount","type":"long"},{"name":"from","type":"string"})");
        register_fields(b, R"({"name":"amount","type":"double"})");
        if (!is_topic_first) b.make(log::ObjectKind::stream, "t", schema_topic_sql);
        CHECK(topic_columns(b) == "key TEXT, payload JSON, amount REAL, KEY_field INTEGER, from TEXT, amount_v3 REAL");
    }
}

TEST_CASE("a column waits for a build before it widens, and notes the flows that have missed values") {
    for (const bool comes_between : {false, true}) {
        Bench b;
        REQUIRE(b.add({log::RaiseFormat{}}));
        const ObjectId topic = b.make(log::ObjectKind::stream, "t", schema_topic_sql);
        const auto misfits = [&] {
            b.settle();
            return StreamBinding::of(find_in(b.definitions->objects)(StreamBinding::name_of(topic)).value().get())
                .misfits;
        };
        register_fields(b, R"({"name":"n","type":"long"})");
        REQUIRE(b.add({b.batch_of(topic, 0, 0, {{t0, R"({"n":1})"}})}));
        const ObjectId view = b.make(log::ObjectKind::view, "v",
                                     "CREATE MATERIALIZED VIEW v AS SELECT window_start, sum(n) AS total FROM "
                                     "TUMBLE(t, 1d) GROUP BY window_start",
                                     topic);
        register_fields(b, R"({"name":"n","type":"double"})");
        REQUIRE(misfits().size() == 1);
        CHECK(misfits()[0].state == ColumnMisfit::State::waiting);
        if (comes_between) REQUIRE(b.add({b.batch_of(topic, 0, 1, {{t0, R"({"n":0.25})"}})}));
        b.make_live();
        REQUIRE(b.add({log::ViewLive{}}));
        REQUIRE(b.add({b.batch_of(topic, 0, comes_between ? 2 : 1, {{t0, R"({"n":0.5})"}})}));
        b.reopen_and_replay();
        REQUIRE(misfits().size() == (comes_between ? 1 : 0));
        if (comes_between) CHECK(misfits()[0].flows == std::vector{view});
        CHECK(topic_columns(b) == "key TEXT, payload JSON, n REAL, n_v2 REAL");
        CHECK(b.rows("SELECT CAST(c1 AS TEXT) FROM \"" + view_table(view) + "\"") == "1.5");
    }
}

TEST_CASE("a column does not follow its schema before format 6, and is a misfit from then on") {
    Bench b;
    REQUIRE(b.add({log::RaiseFormat{Format::v5}}));
    const ObjectId topic = b.make(log::ObjectKind::stream, "t", schema_topic_sql);
    register_fields(b, R"({"name":"n","type":"long"})");
    register_fields(b, R"({"name":"n","type":"double"},{"name":"c","type":"string","default":"EUR"})");
    CHECK(topic_columns(b) == "key TEXT, payload JSON, n INTEGER, n_v2 REAL, c TEXT");
    CHECK(b.definitions->stream("t")->schema.columns.back().default_sql.empty());
    REQUIRE(b.add({log::RaiseFormat{Format::v6}}));
    b.settle();
    const auto binding =
        StreamBinding::of(find_in(b.definitions->objects)(StreamBinding::name_of(topic)).value().get());
    REQUIRE(binding.misfits.size() == 1);
    CHECK(binding.misfits[0].state == ColumnMisfit::State::blocked);
    CHECK(binding.misfits[0].wanted == "REAL");
}

TEST_CASE("format 6 keeps its rules for schemas, and format 7 finds what they have missed") {
    Bench b;
    REQUIRE(b.add({log::RaiseFormat{Format::v6}}));
    const ObjectId topic = b.make(log::ObjectKind::stream, "t", schema_topic_sql);
    register_fields(b, R"({"name":"key","type":"int"},{"name":"qty","type":"int","default":1})");
    register_fields(b, R"({"name":"key","type":"int"})");
    CHECK(topic_columns(b) == "key TEXT, payload JSON, qty INTEGER");
    CHECK(StreamBinding::of(*b.definitions->objects, topic).body().size() == 3);
    REQUIRE(b.add({log::RaiseFormat{Format::v7}}));
    b.settle();
    CHECK(topic_columns(b) == "key TEXT, payload JSON, qty INTEGER, key_field INTEGER");
    const auto binding = StreamBinding::of(*b.definitions->objects, topic);
    REQUIRE(binding.changes.size() == 1);
    CHECK(binding.changes[0].what == "dropped $.qty");
    CHECK(binding.versions.back().filled.empty());
}

TEST_CASE("a record that came before its schema stays undecoded: live, in a build and after a restart") {
    Bench b;
    REQUIRE(b.add({log::RaiseFormat{}}));
    const ObjectId topic = b.make(log::ObjectKind::stream, "t", schema_topic_sql);
    const std::string select =
        " AS SELECT window_start, count(*) AS c, sum(payload ->> '$.n') AS total FROM TUMBLE(t, "
        "1d) GROUP BY window_start";
    const ObjectId live =
        b.make(log::ObjectKind::view, "live", ("CREATE MATERIALIZED VIEW live" + select).c_str(), topic);
    const std::string five = "\0\0\0\0\x01\x0A"s;
    REQUIRE(b.add({b.batch_of(topic, 0, 0, {{t0, five}})}));
    register_fields(b, R"({"name":"n","type":"int"})");
    b.checkpoint();
    REQUIRE(b.add({b.batch_of(topic, 0, 1, {{t0, five}})}));
    b.reopen_and_replay();
    REQUIRE(b.add({b.batch_of(topic, 0, 2, {{t0, five}})}));
    const ObjectId built =
        b.make(log::ObjectKind::view, "built", ("CREATE MATERIALIZED VIEW built" + select).c_str(), topic);
    b.make_live();
    for (const ObjectId view : {live, built})
        CHECK(b.rows("SELECT c1, c2 FROM \"" + view_table(view) + "\"") == "3|10");
    CHECK(b.rows("SELECT type FROM _fields WHERE field = '$.n'") == "number");

    REQUIRE(b.add({log::DropStream{topic, true}}));
    b.settle();
    CHECK(b.rows("SELECT kind FROM _catalog_objects ORDER BY 1") == "schema subject");
    CHECK(b.rows("SELECT count(*) FROM _fields") == "0");
}

TEST_CASE("a replay meets a new version while the batch before it is not written yet") {
    Bench b;
    REQUIRE(b.add({log::RaiseFormat{}}));
    const ObjectId topic = b.make(log::ObjectKind::stream, "t", schema_topic_sql);
    REQUIRE(b.add({b.batch_of(topic, 0, 0, {{t0, "{}"}})}));
    register_fields(b, R"({"name":"n","type":"int"})");
    b.open(LogIndex(b.entries.size()));
    for (std::uint64_t index = 1; index <= b.entries.size(); index++)
        REQUIRE(b.apply_bytes(index, b.entries[index - 1], false).has_value());
    b.settle();
    CHECK(topic_columns(b) == "key TEXT, payload JSON, n INTEGER");
}

// limit: Schemas: the sample of one stream
// limit: Schemas: rows of a stream in
TEST_CASE("the sample of fields is bounded, and still finds a new member") {
    Bench b;
    const ObjectId stream = b.make(log::ObjectKind::stream, "t", "CREATE STREAM t (a TEXT) PARTITIONS 1");
    b.step_ms = 0;
    std::int64_t offset = 0;
    for (; offset < 4'000; offset += 200) {
        std::vector<std::pair<std::int64_t, std::string>> records;
        for (std::int64_t i = offset; i < offset + 200; ++i)
            records.emplace_back(t0, "{\"k" + std::to_string(i) + "\":1}");
        REQUIRE(b.add({b.batch_of(stream, 0, offset, records)}));
        b.settle();
    }
    CHECK(b.rows("SELECT CAST(weight AS INTEGER) FROM _fields WHERE field = '$'") == "1000");
    b.step_ms = 1'000;
    REQUIRE(b.add({b.batch_of(stream, 0, offset, {{t0, R"({"new":{"a b":true}})"}})}));
    b.settle();
    CHECK(b.rows("SELECT field, type FROM _fields WHERE field LIKE '$.new%' ORDER BY 1") ==
          R"($.new|object $.new."a b"|boolean)");
    CHECK(b.rows("SELECT count(*) FROM _fields WHERE field <> '$'") == "500");
}

// limit: Schemas: a sampled event
TEST_CASE("the sample of fields leaves out an event above 256 KiB") {
    Bench b;
    const ObjectId stream = b.make(log::ObjectKind::stream, "t", "CREATE STREAM t (a TEXT) PARTITIONS 1");
    const auto event = [](const char* name, std::size_t bytes) {
        return concat("{\"", name, "\":\"", std::string(bytes, 'x'), "\"}");
    };
    REQUIRE(b.add({b.batch_of(stream, 0, 0, {{t0, event("below", 262'000)}, {t0, event("beyond", 3'000'000)}})}));
    b.settle();
    CHECK(b.rows("SELECT field FROM _fields WHERE field <> '$'") == "$.below");
}

// limit: Schemas: the sample of one stream
// limit: Schemas: the samples of all streams
TEST_CASE("all streams together sample a thousand events a second") {
    const auto sampled_of_first = [](int streams) {
        Bench b;
        std::vector<ObjectId> ids;
        for (int n = 0; n < streams; ++n) {
            const std::string name = concat("t", n), sql = concat("CREATE STREAM ", name, " (a TEXT) PARTITIONS 1");
            ids.push_back(b.make(log::ObjectKind::stream, name.c_str(), sql.c_str()));
            REQUIRE(b.add({b.batch_of(ids.back(), 0, 0, {{t0, "{}"}})}));
        }
        std::int64_t offset = 1;
        const auto send = [&](std::int64_t step_ms, int entries, const char* event) {
            b.step_ms = step_ms;
            for (int entry = 0; entry < entries; ++entry, offset += 200)
                REQUIRE(b.add({b.batch_of(ids[0], 0, offset, std::vector(200, std::pair(t0, std::string(event))))}));
            b.settle();
        };
        send(0, 20, "{}");  // uses up what it may sample at once
        send(1'000, 20, R"({"a":1})");
        return std::stoi(b.rows("SELECT CAST(weight AS INTEGER) FROM _fields WHERE field = '$.a'"));
    };
    const int alone = sampled_of_first(1), of_many = sampled_of_first(200);
    CHECK((alone > 18 * 18 && alone <= 20 * 20));
    CHECK((of_many > 18 * 4 && of_many <= 20 * 5));
}

}  // namespace
}  // namespace weir::apply
