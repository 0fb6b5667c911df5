#include "sql/topic.h"

#include "binder/tokens.h"
#include "record/time.h"
#include "sql/settle_stream.h"
#include "sql/statement.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <string>
#include <variant>
#include <vector>

namespace weir::sql {
namespace {

using Configs = std::vector<ConfigChange>;

CreateStream topic_from(const std::string& text) {
    auto parsed = parse(text);
    if (!parsed) FAIL(text << ": " << parsed.error().detail);
    CreateStream stream = std::get<CreateStream>(std::move(parsed).value());
    CHECK(canonical(std::get<CreateStream>(parse(canonical(stream)).value())) == canonical(stream));
    return stream;
}

Result<CreateStream> topic_after(const CreateStream& stream, const std::string& alter) {
    const CreateStream next = TRY(altered(stream, std::get<AlterStream>(TRY(parse(alter)))));
    TRY(check_change(stream, next));
    return topic_from(canonical(next));
}

CreateStream configured(const CreateStream& stream, const Configs& changes) {
    return topic_after(stream, alter_topic_sql(stream.name, changes)).value();
}

std::string clauses_of(const CreateStream& stream) {
    const std::string text = canonical(stream);
    return text.substr(text.find("PARTITIONS"));
}

// With a star if it is not the default.
std::string reported(const CreateStream& statement, std::string_view name) {
    record::Stream stream;
    stream.schema = statement.schema;
    stream.retain_ms = statement.retain_ms;
    stream.retain_bytes = statement.retain_bytes;
    const std::vector<TopicConfig> all = topic_configs(stream);
    const auto config = std::ranges::find(all, name, &TopicConfig::name);
    return config->value + (config->is_default ? "" : "*");
}

void is_no_topic(const std::string& text, const std::string& why) {
    const auto parsed = parse("CREATE STREAM " + text);
    INFO(text);
    REQUIRE_FALSE(parsed);
    INFO(parsed.error().detail);
    CHECK(parsed.error().detail.find(why) != std::string::npos);
}

TEST_CASE("topic: the stream that a client creates keeps every record") {
    CHECK(
        canonical(topic_from(create_topic_sql("1-a.b", 3, {}))) ==
        "CREATE STREAM \"1-a.b\" (" + quoted_if_needed("key") +
            " TEXT FROM KEY, event_time TIMESTAMP FROM TIMESTAMP, payload JSON FROM '$', EVENT TIME event_time DELAY " +
            record::format_duration(0) + " MAX FUTURE 1h) PARTITIONS 3 RETAIN " + record::format_duration(604'800'000) +
            " ON ERROR KEEP");
    const record::Column header = topic_from("CREATE STREAM s (t INTEGER FROM HEADER 'it''s')").schema.columns[0];
    CHECK(header.source == record::ColumnSource::header);
    CHECK(header.header == "it's");
}

TEST_CASE("topic: retention configs are RETAIN and MAX, and the others are stored") {
    const Configs configs{{"retention.ms", "3600000"}, {"retention.bytes", "1000"}, {"segment.ms", "5"}};
    const CreateStream topic = topic_from(create_topic_sql("t", 3, configs));
    CHECK(clauses_of(topic) == "PARTITIONS 3 RETAIN 1h MAX 3KB ON ERROR KEEP WITH ('segment.ms' = '5')");
    CHECK(reported(topic, "retention.ms") == "3600000*");
    CHECK(reported(topic, "retention.bytes") == "1000*");
    CHECK(reported(topic, "segment.ms") == "5*");
    CHECK(reported(topic, "cleanup.policy") == "delete");
    const CreateStream next = configured(
        topic,
        {{"retention.ms", "-1"}, {"retention.bytes", {}}, {"segment.ms", {}}, {"message.timestamp.after.max.ms", "5"}});
    CHECK(clauses_of(next) == "PARTITIONS 3 RETAIN FOREVER ON ERROR KEEP");
    CHECK(next.schema.max_future_ms == 5);
    CHECK(reported(next, "retention.ms") == "-1*");
    CHECK(configured(topic, {{"retention.ms", "9223372036854775807"}}).retain_ms == record::retain_forever_ms);
}

TEST_CASE("topic: compact means RETAIN FOREVER, and the retention comes back with delete") {
    const CreateStream topic = topic_from(create_topic_sql("t", 2, Configs{{"retention.ms", "3600000"}}));
    const CreateStream compact = configured(topic, {{"cleanup.policy", "compact"}});
    CHECK(compact.retain_ms == record::retain_forever_ms);
    CHECK(compact.schema.needs_keys());
    CHECK(reported(compact, "retention.ms") == "3600000*");
    CHECK_FALSE(topic_after(compact, "ALTER STREAM t SET RETAIN 1d"));
    const CreateStream both = configured(compact, {{"cleanup.policy", "compact, delete"}});
    CHECK(both.retain_ms == 3'600'000);
    CHECK(both.schema.needs_keys());
    CHECK(canonical(configured(compact, {{"cleanup.policy", {}}})) == canonical(topic));
}

TEST_CASE("topic: partitions can be added where no column decides them") {
    const CreateStream topic = topic_from(create_topic_sql("t", 2, {}));
    CHECK(topic_after(topic, "ALTER STREAM t SET PARTITIONS 5").value().schema.partitions == 5);
    CHECK_FALSE(topic_after(topic, "ALTER STREAM t SET PARTITIONS 1"));
    CHECK_FALSE(
        topic_after(topic_from("CREATE STREAM t (a TEXT) PARTITIONS 2 BY a"), "ALTER STREAM t SET PARTITIONS 3"));
    CHECK_FALSE(topic_after(topic_from("CREATE STREAM t (a TEXT, DEDUP KEY (a) WITHIN 1h)"),
                            "ALTER STREAM t SET PARTITIONS 5"));
}

TEST_CASE("topic: clauses that contradict each other are refused") {
    is_no_topic("s (a TEXT NOT NULL) ON ERROR KEEP", "cannot have NOT NULL");
    is_no_topic("s (a TEXT CHECK (a <> '')) ON ERROR KEEP", "cannot have a CHECK");
    is_no_topic("s (a TEXT FROM TIMESTAMP)", "needs a TIMESTAMP column");
    is_no_topic("s (a TIMESTAMP FROM TIMESTAMP, DEDUP KEY (a) WITHIN 1h)", "cannot be in DEDUP KEY");
    is_no_topic("s (a TEXT FROM HEADER)", "expected text after HEADER");
    is_no_topic("s (a TEXT) WITH ('retention.sm' = '1')", "did you mean retention.ms?");
    is_no_topic("s (a TEXT) WITH ('retention.ms' = '-2')", "a whole number from -1");
    is_no_topic("s (a TEXT) WITH ('cleanup.policy' = 'compact,')", "one of compact,delete");
    is_no_topic("s (a TEXT) WITH ('segment.ms' = '1', 'segment.ms' = '2')", "given twice");
    is_no_topic("s (a TEXT) RETAIN 1d WITH ('retention.ms' = '1')", "remove one");
    is_no_topic("s (a TEXT) RETAIN 1d WITH ('cleanup.policy' = 'compact')", "means RETAIN FOREVER");
    is_no_topic("1s (a TEXT)", "needs double quotes");
    CHECK_FALSE(
        topic_after(topic_from(create_topic_sql("t", 1, {})), "ALTER STREAM t ADD COLUMN a TEXT CHECK (a <> '')"));
}

TEST_CASE("topic: a max.message.bytes that is too large is refused, unless the stream has it already") {
    CreateStream stream = topic_from("CREATE STREAM s (a TEXT) WITH ('max.message.bytes' = '10485761')");
    CHECK(settle_stream(stream, nullptr, format_newest).error().code == Errc::invalid_argument);
    const record::Stream stored = stream_of(stream, "");
    CHECK(settle_stream(stream, &stored.schema, format_newest));
    for (const TopicConfig& config : topic_configs(stored))
        if (config.name == "max.message.bytes") CHECK(config.value == "10485760");
}

}  // namespace
}  // namespace weir::sql
