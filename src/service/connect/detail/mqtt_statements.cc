#include "connect/detail/mqtt_statements.h"

#include "base/check.h"
#include "base/logs.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "connect/detail/mqtt_filter.h"
#include "os/bell.h"
#include "sql/settle_stream.h"
#include "sql/statement.h"
#include "sql/stream_defaults.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace weir::connect {
namespace {

constexpr std::chrono::milliseconds subscription_look_every{20};
constexpr std::int64_t subscription_wait_us_max = 25'000'000;

Progress mqtt_progress(const apply::ObjectMap& objects, const Definition& source) {
    return decode_progress(find_state(objects, source.id, progress_part).text);
}

Status check_no_start(const sql::ChangeConnector& said) {
    if (said.from != sql::ChangeConnector::From::unsaid)
        return Error{Errc::invalid_argument,
                     "a source of MQTT has no FROM, because a broker keeps no history. It gets the retained messages, "
                     "and all that are published after its CREATE"};
    return {};
}

bool is_of_earlier_log(const Parts& parts, const Definition& source) {
    return source.log != current_log(parts.catalog.home().logs());
}

std::vector<std::string> warnings_of_mqtt_stream(const record::Stream& stream, const MqttFilter& filter) {
    std::vector<std::string> warnings;
    const record::Schema& schema = stream.schema;
    if (!schema.keeps_all())
        warnings.push_back(concat(stream.name, " takes only JSON objects, so a payload such as 21.5 or ON ",
                                  schema.on_error == record::OnError::reject ? "is discarded" : "becomes a dead letter",
                                  ". A stream with ON ERROR KEEP stores every payload"));
    for (const MqttFilter::NamedLevel& level : filter.named) {
        const auto reads_it = [&level](const record::Column& column) {
            return column.source == record::ColumnSource::header && column.header == level.name;
        };
        if (std::ranges::none_of(schema.columns, reads_it))
            warnings.push_back(concat("no column of ", stream.name, " reads the level {", level.name,
                                      "}. Add one that is TEXT FROM HEADER ", sql::quote_string(level.name)));
    }
    return warnings;
}

}  // namespace

Status check_mqtt_clauses(const sql::ChangeConnector& said) {
    TRY(check_no_start(said));
    TRY(parse_mqtt_filter(said.target));
    return {};
}

// Every broker must accept a client id of up to 23 letters and digits (MQTT 5.0, 3.1.3.1).
std::string new_mqtt_client_id() {
    return "weir" + catalog::random_id();
}

Result<std::vector<std::string>> prepare_mqtt_source(const Parts& parts, Definition& source) {
    const MqttFilter filter = TRY(parse_mqtt_filter(source.said.target));
    source.client_id = new_mqtt_client_id();
    const auto present = parts.catalog.snapshot();
    if (const auto* stream = present->streams.find(source.said.relation))
        return warnings_of_mqtt_stream(*stream->value, filter);
    TRY(sql::check_name(source.said.relation));
    const std::string text = filter.stream_statement(source.said.relation);
    auto create = TRY(sql::parse_as<sql::CreateStream>(text));
    create.sent.text = text;
    create.retain_min_ms = sql::telemetry_min_ms(parts.catalog.retain_setting_ms());
    create.if_not_exists = true;  // if another shard has just taken the name, the statement goes there
    TRY(sql::settle_stream(create, nullptr, present->format));
    TRY(parts.catalog.create(create));
    return std::vector<std::string>();
}

std::vector<std::string> await_subscription(const Parts& parts, const Definition& source) {
    const std::int64_t until_us = parts.clock.monotonic_us() + subscription_wait_us_max;
    for (os::Bell nobody;; nobody.wait_for(subscription_look_every)) {
        const Progress progress = mqtt_progress(*parts.catalog.snapshot()->objects, source);
        if (progress.has_begun)
            return progress.warning.empty() ? std::vector<std::string>() : std::vector{progress.warning};
        if (progress.error.empty() && parts.clock.monotonic_us() < until_us) continue;
        return {concat("source ", source.said.name, " was created, but has not subscribed yet",
                       progress.error.empty() ? "" : ": ", progress.error,
                       ". It gets only the messages that are published once it has")};
    }
}

std::vector<std::string> warnings_of_mqtt_pause(const Definition& source) {
    return {concat("the broker keeps messages for source ", source.said.name,
                   " only until its queue is full, which in Mosquitto is after 1,000 unless you have raised "
                   "max_queued_messages. It drops the others, and without upgrade_outgoing_qos all at QoS 0")};
}

Result<std::vector<std::string>> resume_mqtt_source(const Parts& parts, const sql::ChangeConnector& resume,
                                                    Definition& source) {
    CHECK(resume.verb == sql::ChangeConnector::Verb::resume);
    TRY(check_no_start(resume));
    std::vector<std::string> warnings;
    const auto present = parts.catalog.snapshot();
    const auto* const stream = present->streams.find(source.said.relation);
    if (stream != nullptr && stream->value->id.packed() != source.relation_id) {
        if (stream->value->is_derived) return apply::takes_no_events(*stream->value);
        source.said.relation = stream->name;
        source.relation_id = stream->value->id.packed();
        warnings = warnings_of_mqtt_stream(*stream->value, TRY(parse_mqtt_filter(source.said.target)));
    }
    if (!is_of_earlier_log(parts, source)) return warnings;
    source.log = current_log(parts.catalog.home().logs());
    warnings.push_back(concat("source ", source.said.name,
                              " lacks the messages that the original stored after the restored moment, because the "
                              "broker does not send those again"));
    return warnings;
}

std::vector<std::string> release_mqtt_session(const Parts& parts, const AskWorker& ask, const apply::ObjectMap& before,
                                              const Definition& source) {
    if (parts.is_trial || is_of_earlier_log(parts, source)) return {};
    const Progress progress = mqtt_progress(before, source);
    if (progress.position.cursor.empty() && !progress.error.empty()) return {};  // it has never reached the broker
    if (const auto ended = ask(source.said.connection, message::EndSession{source.client_id}); !ended)
        return {concat("the broker may go on keeping messages for the client ", source.client_id,
                       " until that session expires, because it could not be ended: ", ended.error().detail)};
    if (!progress.has_begun || (!source.is_paused && progress.state == ConnectorState::running)) return {};
    return {concat("the broker has discarded the messages that were waiting for source ", source.said.name)};
}

Error mqtt_source_is_restored(const Definition& source) {
    return make_error(Errc::unsupported,
                      "the data was restored, and this copy would take messages away from the original. If the "
                      "original is gone: RESUME SOURCE ",
                      sql::quoted_if_needed(source.said.name),
                      ". If it still runs, drop this source and create it again, so that both get all messages");
}

Error mqtt_stream_is_dropped(const Definition& source) {
    return make_error(Errc::unsupported, "stream ", source.said.relation,
                      " was dropped. Drop this source, or create the stream again and run RESUME SOURCE ",
                      sql::quoted_if_needed(source.said.name));
}

}  // namespace weir::connect
