// Subscribes to an MQTT broker. A message is stored as a Kafka record: its topic is the key and chooses the partition,
// its payload is the value, and its user properties, named levels and `retained` are headers.
//
// The broker gets its acknowledgements only when every message of a batch is in the log, as an event or as a refusal.
// Any failure ends the run before that, and the broker sends the batch again. So a message is stored at least once.
// On a clean stop, the server waits for the last batch and its acknowledgements (Runner::must_end()).
// MQTT has nothing that tells a repeated message from a new one with the same bytes, so only a DEDUP KEY removes those.
#include "adapters/mqtt_reader.h"
#include "base/format_rules.h"
#include "base/limits.h"
#include "base/text.h"
#include "connect/detail/mqtt_filter.h"
#include "connect/detail/mqtt_notes.h"
#include "connect/detail/mqtt_statements.h"
#include "connect/worker/job.h"
#include "record/batch.h"
#include "record/fingerprint.h"

#include <algorithm>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace weir::connect {
namespace {

constexpr int mqtt_read_ms = 500;
constexpr std::size_t mqtt_batch_messages_max = 10'000;
constexpr std::int64_t mqtt_look_every_us = 5'000'000;
constexpr std::int64_t qos_0_listed_every_ms = 3'600'000;
constexpr std::int64_t no_record_time = -1;  // the server gives such a record the time of its arrival

class MqttSource {
  public:
    MqttSource(Job& job, MqttFilter filter)
        : job_(job), filter_(std::move(filter)), notes_(MqttNotes::decode(job.progress.position.cursor)) {}

    Error run() {
        TRY(job_.ask(message::Settle{}));  // the stream may be as new as the source
        TRY(read_stream_settings());
        TRY(log_in());
        for (std::int64_t next_look_us = 0;;) {
            if (notes_.is_subscribed && job_.clock.monotonic_us() >= next_look_us) {
                TRY(read_stream_settings());
                // A full queue also drops the broker's answer, so the source keeps asking a broker that has answered
                // before.
                if (std::exchange(may_ask_once_, false) || notes_.broker_drops >= 0) TRY(reader_->ask_for_drops());
                next_look_us = job_.clock.monotonic_us() + mqtt_look_every_us;
            }
            TRY(copy_some());
        }
    }

  private:
    using Messages = std::span<const adapters::MqttMessage* const>;

    Status read_stream_settings() {
        const record::StreamPtr stream = TRY(job_.in_snapshot([this] { return job_.find_stream(); }));
        if (stream == nullptr || stream->id.packed() != job_.definition.relation_id)
            return mqtt_stream_is_dropped(job_.definition);
        partitions_ = static_cast<std::uint32_t>(stream->schema.partitions);
        keeps_all_ = stream->schema.keeps_all();
        return {};
    }

    // Saves before it logs in. Only the newest run can save, so a replaced run fails before it can take the session
    // away from the newest run.
    Status log_in() {
        reader_ = TRY(adapters::MqttReader::open(job_.connection, job_.definition.client_id));
        const bool was_subscribed = std::exchange(notes_.is_subscribed, false);
        job_.progress.position.cursor = notes_.encode();
        TRY(job_.save_progress());
        TRY(job_.ask(message::Settle{}));
        session_ = TRY(reader_->log_in());
        if (!session_.existed && job_.progress.has_begun) {
            TRY(job_.refuse({0, -1, 0, job_.definition.said.target,
                             "the broker has lost the session, so the messages that were published while the source "
                             "was away are missing. Let the broker keep its sessions on disk"},
                            true));
            TRY(job_.save_refusals());
        }
        // With MQTT 3.1.1, another SUBSCRIBE would bring all retained messages again.
        notes_.is_subscribed = was_subscribed && session_.existed;
        if (!notes_.is_subscribed) TRY(reader_->subscribe(filter_.for_broker));
        show_notes();
        return job_.save_progress();
    }

    void show_notes() {
        job_.progress.position.cursor = notes_.encode();
        job_.progress.warning = notes_.warning(session_, job_.clock.wall_ms());
    }

    Status note_losses(const std::vector<adapters::MqttMessage>& messages) {
        const std::int64_t now_ms = job_.clock.wall_ms();
        const auto unsafe = std::ranges::find(messages, true, &adapters::MqttMessage::is_qos_0);
        if (unsafe != messages.end() && now_ms - notes_.qos_0_ms >= qos_0_listed_every_ms) {
            notes_.qos_0_ms = now_ms;
            TRY(job_.warn(unsafe->topic, "a message came at QoS 0, and those are lost whenever the source is away"));
        }
        if (const std::int64_t more = notes_.note_drops(reader_->drops().value_or(-1), now_ms); more > 0)
            TRY(job_.warn("", concat("the broker has dropped ", people_count_of(more, "message"),
                                     " because a queue was full. It does not say for which client")));
        show_notes();
        return {};
    }

    Status copy_some() {
        const std::vector<adapters::MqttMessage> messages =
            TRY(reader_->read(mqtt_read_ms, mqtt_batch_messages_max, limits::mib));
        const bool has_just_subscribed = !notes_.is_subscribed && reader_->is_subscribed();
        if (has_just_subscribed) notes_.is_subscribed = job_.progress.has_begun = may_ask_once_ = true;
        const bool has_first_count = notes_.broker_drops < 0 && reader_->drops().has_value();
        TRY(note_losses(messages));
        std::map<std::int32_t, std::vector<const adapters::MqttMessage*>> by_partition;
        for (const adapters::MqttMessage& one : messages) {
            if (one.bytes > limits::message_bytes_max)
                TRY(refuse(one, concat("the message has ", one.bytes, " bytes, and the limit is ",
                                       limits::message_bytes_max)));
            else
                by_partition[static_cast<std::int32_t>((record::murmur2(one.topic) & 0x7fffffff) % partitions_)]
                    .push_back(&one);
        }
        for (const auto& [partition, some] : by_partition)
            TRY(store(partition, some));
        TRY(job_.save_refusals());
        TRY(reader_->acknowledge());
        // A login alone does not count, because a run that cannot store its messages would look healthy at each
        // attempt.
        if (notes_.is_subscribed) job_.mark_healthy();
        // Without this question, a quiet topic would also look like a stall.
        if (TRY(job_.ask(message::Acknowledged{messages.empty()}))) {
            reader_->close();
            TRY(job_.save_progress());
            return Error{Errc::cancelled, "the connector was stopped"};
        }
        return has_just_subscribed || has_first_count ? job_.save_progress() : job_.report();
    }

    // A column reads the last header of its name. The source's own headers come last, so a device cannot override them
    // with a user property.
    std::string batch_of(Messages messages) const {
        record::BatchBuilder batch;
        std::vector<record::Header> headers;
        for (const adapters::MqttMessage* one : messages) {
            headers.clear();
            for (const auto& [name, value] : one->properties)
                headers.push_back({name, value});
            for (const MqttFilter::NamedLevel& level : filter_.named)
                headers.push_back({level.name, topic_level(one->topic, level.index)});
            headers.push_back({retained_header, one->is_retained ? "true" : "false"});
            // An empty payload clears the broker's retained message. As a null value, it replaces no device's state.
            // A stream that takes only JSON would read a null value as {}, so there it stays a dead letter.
            const std::string_view value = one->payload.empty() && keeps_all_ ? std::string_view() : one->payload;
            if (one->payload.empty() && job_.format >= since::marked_empty_messages)
                headers.push_back({record::empty_message_header, "true"});
            batch.add(no_record_time, one->topic, value, headers);
        }
        batch.finish(0, 0);
        return batch.take();
    }

    // If the stream refuses the batch, each half is tried, down to the messages that it can never take.
    Status store(std::int32_t partition, Messages all) {
        for (std::vector<Messages> parts{all}; !parts.empty();) {
            const Messages messages = parts.back();
            parts.pop_back();
            const std::string why = TRY(job_.store(batch_of(messages), std::ssize(messages), partition));
            if (why.empty()) continue;
            if (const std::size_t half = messages.size() / 2; half > 0)
                parts.insert(parts.end(), {messages.subspan(half), messages.first(half)});
            else
                TRY(refuse(*messages.front(), why));
        }
        return {};
    }

    Status refuse(const adapters::MqttMessage& one, const std::string& why) {
        job_.progress.position.refused++;
        return job_.refuse({0, -1, 0, one.topic, why}, true);
    }

    Job& job_;
    const MqttFilter filter_;
    MqttNotes notes_;
    adapters::MqttSession session_;
    std::unique_ptr<adapters::MqttReader> reader_;
    // Whether to ask for the drop count of a broker that has never reported it. A run that follows an error does not
    // ask, because the question may be why the broker closed the connection.
    bool may_ask_once_ = job_.progress.error.empty();
    std::uint32_t partitions_ = 1;  // of the stream
    bool keeps_all_ = false;        // it has ON ERROR KEEP
};

}  // namespace

Error run_mqtt_source(Job& job) {
    if (job.connection.kind != connection::Kind::mqtt)
        return make_error(Errc::invalid_argument, "the connection ", job.definition.said.connection,
                          " is no longer an MQTT broker. Its url must begin with mqtt or mqtts");
    return MqttSource(job, TRY(parse_mqtt_filter(job.definition.said.target))).run();
}

}  // namespace weir::connect
