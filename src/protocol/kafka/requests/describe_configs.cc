#include "kafka/detail/broker.h"
#include "kafka/detail/topics.h"
#include "kafka/requests/configs.h"
#include "kafka/requests/readers.h"

#include <algorithm>
#include <utility>

namespace weir::kafka {
namespace {

struct Describing {
    std::int8_t type = 0;
    std::string_view name;
    std::vector<std::string_view> keys;  // empty: all
};

// The ones that clients and tools read. Kafka Connect, for one, decides by them whether it may create topics.
std::vector<sql::TopicConfig> broker_configs(const Call& call) {
    using Type = sql::ConfigType;
    const Broker& broker = call.broker;
    const auto config = [](std::string_view name, Type type, std::string value) {
        return sql::TopicConfig{name, std::move(value), "", type, false};
    };
    const std::size_t nodes = broker.brokers(*call.client).replicas.size();
    return {config("auto.create.topics.enable", Type::boolean, broker.options.undeclared_streams ? "true" : "false"),
            config("broker.id", Type::integer, std::to_string(broker.node_number())),
            config("default.replication.factor", Type::integer, std::to_string(nodes)),
            config("delete.topic.enable", Type::boolean, "true"),
            config("group.initial.rebalance.delay.ms", Type::integer, std::to_string(first_rebalance_delay_ms)),
            config("group.max.session.timeout.ms", Type::integer, std::to_string(session_timeout_ms_max)),
            config("group.min.session.timeout.ms", Type::integer, std::to_string(session_timeout_ms_min)),
            config("log.retention.ms", Type::long_integer, std::to_string(record::Stream().retain_ms)),
            config("message.max.bytes", Type::integer, std::to_string(limits::event_bytes_max)),
            config("num.partitions", Type::integer, std::to_string(broker.options.listener.partitions)),
            config("offsets.retention.minutes", Type::integer, std::to_string(log::group_kept_ms / 60'000))};
}

Refusal find_configs(const Call& call, const Describing& asked, std::vector<sql::TopicConfig>& configs) {
    if (asked.type == topic_resource) {
        const FoundTopic found = call.find_topic(asked.name, Need::read);
        if (found.stream) configs = sql::topic_configs(*found.stream);
        return refusal_of(found.code);
    }
    if (asked.type != broker_resource) return {Code::invalid_request, "only topics and brokers have configs"};
    const Code code = call.check(Need::read);
    if (code == Code::none && !asked.name.empty()) configs = broker_configs(call);  // no name: the dynamic defaults
    return {code};
}

void write_config(Writer& out, const sql::TopicConfig& config, bool is_topic, bool with_synonyms) {
    const std::int8_t source = !is_topic           ? static_broker_config
                               : config.is_default ? default_config
                                                   : dynamic_topic_config;
    out.string(config.name);
    out.string(config.value);
    out.boolean(!is_topic);  // read-only
    out.i8(source);
    out.boolean(false);  // sensitive
    std::vector<std::pair<std::string_view, std::int8_t>> synonyms;
    if (with_synonyms) synonyms.emplace_back(config.value, source);
    if (with_synonyms && source == dynamic_topic_config) synonyms.emplace_back(config.default_value, default_config);
    out.structs(synonyms, [&](const auto& synonym) {
        out.string(config.name);
        out.string(synonym.first);
        out.i8(synonym.second);
    });
    if (!out.since(3)) return;
    out.i8(static_cast<std::int8_t>(config.type));
    out.string_or_null("");  // documentation
}

}  // namespace

Action read_describe_configs(Reader& in) {
    std::vector<Describing> asked = in.structs([&in] { return Describing{in.i8(), in.string(), in.strings()}; });
    return [resources = std::move(asked), with_synonyms = in.boolean()](const CallPtr& call) {
        call->broker.catch_up([=](Freshness) {
            call->broker.read([=](Tables&) {  // a tool may ask for thousands of topics
                Writer out = call->response();
                out.i32(call->throttle_ms);
                out.structs(resources, [&](const Describing& resource) {
                    std::vector<sql::TopicConfig> configs;
                    const Refusal refusal = find_configs(*call, resource, configs);
                    std::erase_if(configs, [&](const sql::TopicConfig& config) {
                        return !resource.keys.empty() && std::ranges::count(resource.keys, config.name) == 0;
                    });
                    out.code(refusal.code);
                    out.string_or_null(refusal.message);
                    out.i8(resource.type);
                    out.string(resource.name);
                    out.structs(configs, [&](const sql::TopicConfig& config) {
                        write_config(out, config, resource.type == topic_resource, with_synonyms);
                    });
                });
                call->answer(std::move(out));
            });
        });
    };
}

}  // namespace weir::kafka
