// The configs of topics and brokers: DescribeConfigs, AlterConfigs and IncrementalAlterConfigs.
#include "base/text.h"
#include "kafka/detail/broker.h"
#include "kafka/detail/topics.h"
#include "kafka/requests/readers.h"
#include "sql/stream_defaults.h"

#include <algorithm>
#include <memory>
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
    const std::int64_t retain_ms = sql::topic_retain_ms(broker.parts.catalog.retain_setting_ms());
    return {config("auto.create.topics.enable", Type::boolean, broker.options.undeclared_streams ? "true" : "false"),
            config("broker.id", Type::integer, std::to_string(broker.node_number())),
            config("default.replication.factor", Type::integer, std::to_string(nodes)),
            config("delete.topic.enable", Type::boolean, "true"),
            config("group.initial.rebalance.delay.ms", Type::integer, std::to_string(first_rebalance_delay_ms)),
            config("group.max.session.timeout.ms", Type::integer, std::to_string(session_timeout_ms_max)),
            config("group.min.session.timeout.ms", Type::integer, std::to_string(session_timeout_ms_min)),
            config("log.retention.ms", Type::long_integer,
                   std::to_string(retain_ms == record::retain_forever_ms ? -1 : retain_ms)),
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

enum class ConfigOperation : std::int8_t { set, remove, append, subtract };

struct Altering {
    std::int8_t type = 0;
    std::string_view name;
    std::vector<sql::ConfigChange> changes;
    std::vector<ConfigOperation> operations = {};  // of each change, if the request is incremental
};

std::optional<std::string> read_config_value(Reader& in) {
    const auto value = in.nullable_string();
    return value ? std::optional(std::string(*value)) : std::nullopt;
}

std::vector<std::string> config_items(std::string_view list) {
    std::vector<std::string> items;
    for (std::size_t at = 0, end = 0; at < list.size(); at = end + 1) {
        end = std::min(list.find(',', at), list.size());
        items.emplace_back(list.substr(at, end - at));
    }
    return items;
}

std::string changed_list(const std::string& list, const std::string& given, bool appends) {
    std::vector<std::string> items = config_items(list);
    for (const std::string& item : config_items(given)) {
        if (!appends) std::erase(items, item);
        if (appends && std::ranges::count(items, item) == 0) items.push_back(item);
    }
    return join_with(items, ",");
}

// Turns each operation into a plain value.
Refusal settle_operations(Altering& asked, const std::vector<sql::TopicConfig>& present) {
    for (std::size_t i = 0; i < asked.changes.size(); ++i) {
        sql::ConfigChange& change = asked.changes[i];
        const ConfigOperation operation = asked.operations[i];
        if (operation == ConfigOperation::remove) change.value.reset();
        if (operation == ConfigOperation::remove) continue;
        if (!change.value) return {Code::invalid_request, change.name + " needs a value"};
        if (operation == ConfigOperation::set) continue;
        if (operation != ConfigOperation::append && operation != ConfigOperation::subtract)
            return {Code::invalid_request, "unknown operation for " + change.name};
        const auto config = std::ranges::find(present, change.name, &sql::TopicConfig::name);
        if (config == present.end() || config->type != sql::ConfigType::list)
            return {Code::invalid_config, change.name + " is not a list"};
        change.value = changed_list(config->value, *change.value, operation == ConfigOperation::append);
    }
    return {};
}

Refusal alter_resource(const Call& call, Altering& asked, bool only_checks) {
    if (asked.type != topic_resource)
        return {Code::invalid_request,
                "only topics can be altered; the server's settings are in its configuration file"};
    const FoundTopic found = call.find_topic(asked.name, Need::admin);
    if (!found.stream) return refusal_of(found.code);
    const std::vector<sql::TopicConfig> present = sql::topic_configs(*found.stream);
    if (call.header.api->key == Key::incremental_alter_configs) {
        if (Refusal wrong = settle_operations(asked, present); wrong.code != Code::none) return wrong;
    } else {
        for (const sql::TopicConfig& config : present)
            if (!config.is_default && std::ranges::count(asked.changes, config.name, &sql::ConfigChange::name) == 0)
                asked.changes.push_back({std::string(config.name), std::nullopt});
    }
    return alter_topic(call, asked.name, asked.changes, only_checks);
}

Action alter_resources(std::vector<Altering> asked, bool only_checks) {
    return [resources = std::make_shared<std::vector<Altering>>(std::move(asked)), only_checks](const CallPtr& call) {
        call->broker.catch_up([=](Freshness) {
            call->broker.change([=] {
                Writer out = call->response();
                out.structs(*resources, [&](Altering& resource) {
                    const Refusal refusal = alter_resource(*call, resource, only_checks);
                    out.code(refusal.code);
                    out.string_or_null(refusal.message);
                    out.i8(resource.type);
                    out.string(resource.name);
                });
                call->answer(std::move(out));
            });
        });
    };
}

}  // namespace

Action read_describe_configs(Reader& in) {
    std::vector<Describing> asked = in.structs([&in] { return Describing{in.i8(), in.string(), in.strings()}; });
    return [resources = std::move(asked), with_synonyms = in.boolean()](const CallPtr& call) {
        call->broker.catch_up_and_read([=](Tables&, Freshness) {  // a tool may ask for thousands of topics
            Writer out = call->response();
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
    };
}

std::vector<sql::ConfigChange> read_config_changes(Reader& in) {
    return in.structs([&in] { return sql::ConfigChange{std::string(in.string()), read_config_value(in)}; });
}

// AlterConfigs replaces all configs of a topic. IncrementalAlterConfigs changes those that it names.
Action read_alter_configs(Reader& in) {
    std::vector<Altering> asked = in.structs([&in] { return Altering{in.i8(), in.string(), read_config_changes(in)}; });
    return alter_resources(std::move(asked), in.boolean());
}

Action read_incremental_alter_configs(Reader& in) {
    std::vector<Altering> asked = in.structs([&in] {
        Altering resource{in.i8(), in.string(), {}};
        resource.changes = in.structs([&] {
            std::string name(in.string());
            resource.operations.push_back(static_cast<ConfigOperation>(in.i8()));
            return sql::ConfigChange{std::move(name), read_config_value(in)};
        });
        return resource;
    });
    return alter_resources(std::move(asked), in.boolean());
}

}  // namespace weir::kafka
