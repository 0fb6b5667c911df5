#include "kafka/detail/broker.h"
#include "kafka/detail/topics.h"
#include "kafka/requests/configs.h"
#include "kafka/requests/readers.h"

#include <map>
#include <memory>
#include <utility>

namespace weir::kafka {
namespace {

struct Creating {
    std::string_view name;
    std::int32_t partitions = -1;   // -1: the default
    std::int16_t replication = -1;  // every node has every partition, whatever this says
    std::size_t assignments = 0;
    std::vector<sql::ConfigChange> configs;
};

Refusal create_asked_topic(Call& call, Creating& topic, bool only_checks) {
    if (const Code code = call.check_topic(topic.name, Need::write); code != Code::none) return refusal_of(code);
    if (topic.assignments > 0 && (topic.partitions != -1 || topic.replication != -1))
        return {Code::invalid_request, "give either replica assignments, or partitions and a replication factor"};
    if (topic.replication == 0 || topic.replication < -1)
        return {Code::invalid_replication_factor, "the replication factor must be -1 or at least 1"};
    if (topic.assignments > 0)
        topic.partitions = static_cast<std::int32_t>(topic.assignments);
    else if (topic.partitions == -1)
        topic.partitions = call.broker.options.listener.partitions;
    Refusal refusal = create_topic(call, {topic.name, topic.partitions, topic.configs, only_checks});
    call.survey_again();
    return refusal;
}

void write_created(Writer& out, const Call& call, const Creating& topic, const Refusal& refusal) {
    const bool is_made = refusal.code == Code::none;
    const record::StreamPtr stream = is_made ? call.names()->stream(topic.name) : nullptr;
    out.string(topic.name);
    if (out.since(7)) out.uuid(stream ? call.broker.topic_id(*stream) : Uuid{});
    out.code(refusal.code);
    out.string_or_null(refusal.message);
    if (!out.since(5)) return;
    out.i32(is_made ? topic.partitions : -1);
    out.i16(static_cast<std::int16_t>(is_made ? std::ssize(call.broker.brokers(*call.client).replicas) : -1));
    out.structs(stream ? sql::topic_configs(*stream) : std::vector<sql::TopicConfig>(),
                [&out](const sql::TopicConfig& config) {
                    out.string(config.name);
                    out.string(config.value);
                    out.boolean(false);  // read-only
                    out.i8(config.is_default ? default_config : dynamic_topic_config);
                    out.boolean(false);  // sensitive
                });
}

}  // namespace

Action read_create_topics(Reader& in) {
    const auto topics = std::make_shared<std::vector<Creating>>(in.structs([&in] {
        return Creating{in.string(), in.i32(), in.i16(), in.structs([&in] {
                                                               in.i32();
                                                               return in.i32s().size();
                                                           }).size(),
                        read_config_changes(in)};
    }));
    in.i32();  // timeout: the response always waits until the topics exist
    return [topics, only_checks = in.boolean()](const CallPtr& call) {
        call->broker.change([=] {
            std::map<std::string_view, int> mentions;
            for (const Creating& topic : *topics)
                mentions[topic.name]++;
            Writer out = call->response();
            out.i32(call->throttle_ms);
            out.structs(*topics, [&](Creating& topic) {
                write_created(out, *call, topic,
                              mentions[topic.name] > 1 ? Refusal{Code::invalid_request, "the topic is named twice"}
                                                       : create_asked_topic(*call, topic, only_checks));
            });
            call->answer(std::move(out));
        });
    };
}

}  // namespace weir::kafka
