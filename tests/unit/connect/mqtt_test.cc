#include "base/text.h"
#include "connect/detail/model.h"
#include "connect/detail/mqtt_filter.h"
#include "connect/detail/mqtt_notes.h"
#include "sql/column_paths.h"
#include "sql/statement.h"
#include "support/ok.h"

#include <catch2/catch_test_macros.hpp>

#include <string>

namespace weir::connect {
namespace {

TEST_CASE("a named level of a topic filter is a + for the broker") {
    const auto gives = [](const char* text, const char* for_broker, const char* names) {
        const MqttFilter filter = test::ok(parse_mqtt_filter(text));
        std::string found;
        for (const MqttFilter::NamedLevel& level : filter.named)
            append_all(found, level.name, level.index, ' ');
        CHECK(filter.for_broker == for_broker);
        CHECK(found == names);
    };
    gives("home/{room}/{sensor}", "home/+/+", "room1 sensor2 ");
    gives("#", "#", "");
    gives("/{a}//+/{B_2}/#", "/+//+/+/#", "a1 B_24 ");
    gives("a b/*x/", "a b/*x/", "");
}

TEST_CASE("a wrong topic filter is refused with what to write") {
    const auto refuses = [](const std::string& text, const char* why) {
        const Result<MqttFilter> filter = parse_mqtt_filter(text);
        REQUIRE_FALSE(filter);
        CHECK(filter.error().detail.find(why) != std::string::npos);
    };
    for (const char* text : {"#/a", "a#", "a/b+", "dev-{id}", "{a", "{a/b}", "a/#/"})
        refuses(text, "a whole level");
    for (const char* text : {"{}", "{1a}", "{a-b}", "{a}{b}"})
        refuses(text, "needs a name");
    refuses("{a}/{A}", "twice");
    refuses("{Topic}", "another name");
    refuses("home/*", "no wildcard *");
    refuses("$share/g/a", "shared subscription");
    refuses("$SYS/#", "$SYS");
    refuses("a\nb", "control characters");
    CHECK(parse_mqtt_filter(std::string(mqtt_filter_bytes_max, 'a')).has_value());
    refuses(std::string(mqtt_filter_bytes_max + 1, 'a'), "4096 bytes");
    std::string many;
    for (std::size_t n = 0; n < mqtt_names_max; n++)
        append_all(many, "{n", n, "}/");
    CHECK(parse_mqtt_filter(many).has_value());
    refuses(many + "{last}", "too many");
}

TEST_CASE("an empty level of a topic differs from a missing one") {
    CHECK(topic_level("a//c", 0) == "a");
    CHECK(topic_level("a//c", 2) == "c");
    CHECK(topic_level("a//c", 1).empty());
    CHECK(topic_level("a//c", 1).data() != nullptr);
    CHECK(topic_level("a/", 1).data() != nullptr);
    CHECK(topic_level("a/", 2).data() == nullptr);
}

TEST_CASE("the stream of a topic filter has a column for each name, also for a keyword") {
    const std::string text = test::ok(parse_mqtt_filter("{order}/{check}/{event}/{dedup}")).stream_statement("a.b");
    const auto create = test::ok(sql::parse_as<sql::CreateStream>(text));
    CHECK(create.name == "a.b");
    CHECK(create.schema.keeps_all());
    for (const char* name : {"order", "check", "event", "dedup"}) {
        REQUIRE(create.schema.column(name) >= 0);
        CHECK(create.schema.columns[static_cast<std::size_t>(create.schema.column(name))].header == name);
    }
}

TEST_CASE("the column value of a topic filter's stream reads the member value, or else the whole message") {
    const std::string text = test::ok(parse_mqtt_filter("#")).stream_statement("s");
    const record::Schema schema = test::ok(sql::parse_as<sql::CreateStream>(text)).schema;
    CHECK(sql::source_text(schema.columns.at(static_cast<std::size_t>(schema.column("value")))) == "'$.value' OR '$'");
}

TEST_CASE("only a rise of the broker's count of drops is a loss") {
    MqttNotes notes;
    CHECK(notes.note_drops(-1, 1) == 0);
    CHECK(notes.note_drops(500, 2) == 0);
    CHECK(notes.dropped_ms == 0);
    CHECK(notes.note_drops(507, 3) == 7);
    CHECK(notes.note_drops(-1, 4) == 0);
    CHECK(notes.note_drops(507, 5) == 0);
    CHECK(notes.dropped_ms == 3);
    CHECK(notes.note_drops(4, 6) == 4);  // the broker was restarted
    CHECK(notes.note_drops(0, 7) == 0);
    CHECK(notes.dropped_ms == 6);
}

TEST_CASE("the notes of an MQTT source survive in its progress, and warn for a day") {
    Progress progress;
    progress.position.cursor = MqttNotes{true, -1, 1000, 2000}.encode();
    const MqttNotes notes = MqttNotes::decode(decode_progress(encode_progress(progress)).position.cursor);
    CHECK(notes.encode() == "1,-1,1000,2000");
    CHECK(MqttNotes::decode("").encode() == "0,-1,0,0");
    const auto warns = [&notes](const adapters::MqttSession& session, std::int64_t late_ms, const char* text) {
        return notes.warning(session, MqttNotes::shown_for_ms + late_ms).find(text) != std::string::npos;
    };
    CHECK(warns({}, 999, "has dropped"));
    CHECK_FALSE(warns({}, 1000, "has dropped"));
    CHECK(warns({}, 1999, "QoS 0"));
    CHECK(notes.warning({}, MqttNotes::shown_for_ms + 2000).empty());
    CHECK(warns({.is_version_5 = false}, 2000, "max_inflight_messages"));
    CHECK(warns({.kept_for_s = 3600}, 2000, "only 1h"));
    CHECK(warns({.kept_for_s = 0}, 2000, "keeps no messages"));
    CHECK_FALSE(warns({.kept_for_s = 86'400}, 2000, "keeps"));
}

TEST_CASE("a source with a session stays one of MQTT, whatever its connection becomes") {
    Definition source;
    source.said.is_source = true;
    CHECK(encode_definition(source).find("client_id") == std::string::npos);
    source.client_id = "weir1";
    const Definition read = decode_definition(encode_definition(source));
    CHECK(read.client_id == "weir1");
    CHECK(read.source_kind(connection::Kind::kafka) == SourceKind::mqtt);
}

}  // namespace
}  // namespace weir::connect
