// AlterConfigs replaces all configs of a topic. IncrementalAlterConfigs changes those that it names.
#include "kafka/detail/broker.h"
#include "kafka/detail/topics.h"
#include "kafka/requests/configs.h"
#include "kafka/requests/readers.h"

#include <algorithm>
#include <memory>
#include <utility>

namespace weir::kafka {
namespace {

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
    std::string text;
    for (const std::string& item : items)
        text += (text.empty() ? "" : ",") + item;
    return text;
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
                out.i32(call->throttle_ms);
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

std::vector<sql::ConfigChange> read_config_changes(Reader& in) {
    return in.structs([&in] { return sql::ConfigChange{std::string(in.string()), read_config_value(in)}; });
}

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
