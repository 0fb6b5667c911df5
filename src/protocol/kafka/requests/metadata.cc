// What the cluster offers, and which node serves what: ApiVersions, Metadata, DescribeCluster and FindCoordinator.
#include "cluster/shards.h"
#include "kafka/detail/broker.h"
#include "kafka/detail/topics.h"
#include "kafka/requests/readers.h"
#include "sql/relation_statements.h"

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <numeric>
#include <set>
#include <utility>

namespace weir::kafka {
namespace {

struct TopicAsked {
    Uuid id{};
    std::optional<std::string_view> name;  // nullopt: by its id
    FoundTopic found = {};
};

struct MetadataAsked {
    bool wants_all = false, may_create = false;
    bool wants_cluster_operations = false, wants_topic_operations = false;
    // A transaction of librdkafka can wait for ever for a coordinator that has left the list of brokers. Other clients
    // get no absent nodes, because they ask every listed broker for its groups, and fail if one does not answer.
    bool lists_absent = false;
    std::vector<TopicAsked> topics;
    std::shared_ptr<const cluster::Directory> directory;  // holds some of their names
};

using ShardBrokers = std::map<ShardId, Brokers>;

// The bits of authorized_operations, by the codes of Kafka's AclOperation (KIP-430).
constexpr std::int32_t acl_read = 1 << 3, acl_write = 1 << 4, acl_create = 1 << 5, acl_delete = 1 << 6,
                       acl_alter = 1 << 7, acl_describe = 1 << 8, acl_describe_configs = 1 << 10,
                       acl_alter_configs = 1 << 11, acl_idempotent_write = 1 << 12;

// No key has ALTER_CONFIGS, because the server's settings are in its file.
std::int32_t cluster_operations(const auth::Caller& caller) {
    std::int32_t may = acl_describe;
    if (caller.role != auth::Role::reader) may |= acl_idempotent_write;
    if (caller.is_per_customer) return may;
    if (caller.role >= auth::Role::reader) may |= acl_describe_configs;
    if (caller.role >= auth::Role::writer && !caller.streams.is_limited()) may |= acl_create;
    if (caller.role == auth::Role::admin) may |= acl_alter;
    return may;
}

// For a topic that the key sees. DELETE also stands for DeleteTopics, so a writer does not have it.
std::int32_t topic_operations(const auth::Caller& caller, const record::Stream& topic) {
    std::int32_t may = acl_describe;
    if (caller.role != auth::Role::reader && !topic.is_derived) may |= acl_write;
    if (caller.is_per_customer) return may;
    if (caller.role >= auth::Role::reader) may |= acl_read | acl_describe_configs;
    if (caller.role >= auth::Role::writer) may |= acl_create;
    if (caller.role == auth::Role::admin) may |= acl_alter | acl_alter_configs | (topic.is_protected ? 0 : acl_delete);
    return may;
}

// Any node serves what clients send to the controller. This is the leader of the first shard that has one.
std::int32_t controller_of(const ShardBrokers& shards) {
    for (const auto& [id, brokers] : shards)
        if (brokers.leader.id >= 0) return brokers.leader.id;
    return -1;
}

void write_broker_nodes(Writer& out, const ShardBrokers& shards, bool has_rack, bool lists_absent) {
    std::vector<BrokerNode> nodes;
    for (const auto& [id, brokers] : shards) {
        nodes.insert(nodes.end(), brokers.reachable.begin(), brokers.reachable.end());
        if (lists_absent) nodes.insert(nodes.end(), brokers.absent.begin(), brokers.absent.end());
    }
    out.structs(nodes, [&](const BrokerNode& node) {
        out.i32(node.id);
        out.string(node.address.host);
        out.i32(node.address.port);
        if (has_rack) out.string_or_null("");
    });
}

void write_topic_metadata(Writer& out, const Broker& broker, const ShardBrokers& shards, const TopicAsked& topic) {
    const record::StreamPtr& stream = topic.found.stream;
    const Brokers& brokers = shards.at(stream ? stream->id.shard : broker.home().id());
    out.code(topic.found.code);
    // Kafka gives an unknown id a null name. A Java consumer with a pattern asks for the ids of dropped topics, and
    // after such a name it never updates its metadata again.
    out.string(stream ? std::string_view(stream->name) : topic.name.value_or(""));
    if (out.since(10)) out.uuid(stream ? broker.topic_id(*stream) : topic.id);
    if (out.since(1)) out.boolean(false);  // internal
    std::vector<std::int32_t> partitions(stream ? static_cast<std::size_t>(stream->schema.partitions) : 0);
    std::iota(partitions.begin(), partitions.end(), 0);
    out.structs(partitions, [&](std::int32_t partition) {
        out.code(brokers.leader.id < 0 ? Code::leader_not_available : Code::none);
        out.i32(partition);
        out.i32(brokers.leader.id);
        if (out.since(7)) out.i32(brokers.epoch);
        out.i32s(brokers.replicas);
        out.i32s(brokers.in_sync);
        if (out.since(5)) out.i32s(brokers.offline);
    });
}

void answer_metadata(Call& call, const MetadataAsked& asked, Freshness freshness) {
    ShardBrokers brokers = call.brokers_by_shard();
    if (freshness == Freshness::unknown) brokers.at(call.broker.home().id()).leader.id = -1;
    Writer out = call.response(ThrottleSince{3});
    write_broker_nodes(out, brokers, out.since(1), asked.lists_absent);
    if (out.since(2)) out.string(call.broker.cluster_id());
    if (out.since(1)) out.i32(controller_of(brokers));
    out.structs(asked.topics, [&](const TopicAsked& topic) {
        write_topic_metadata(out, call.broker, brokers, topic);
        const bool has_operations = asked.wants_topic_operations && topic.found.stream;
        if (out.since(8))
            out.i32(has_operations ? topic_operations(call.client->caller, *topic.found.stream) : operations_unknown);
    });
    if (out.since(8) && !out.since(11))
        out.i32(asked.wants_cluster_operations ? cluster_operations(call.client->caller) : operations_unknown);
    call.answer(std::move(out));
}

void find_topics(const Call& call, MetadataAsked& asked, Freshness freshness) {
    const sql::StreamScope& scope = call.client->caller.streams;
    std::set<std::pair<Uuid, std::optional<std::string_view>>> seen;
    std::erase_if(asked.topics,
                  [&seen](const TopicAsked& topic) { return !seen.emplace(topic.id, topic.name).second; });
    const bool has_ids = std::ranges::any_of(asked.topics, [](const TopicAsked& topic) { return !topic.name; });
    const auto by_id = has_ids ? call.broker.topics_by_id(*call.names()) : std::map<Uuid, record::StreamPtr>();
    for (TopicAsked& topic : asked.topics) {
        const auto known = by_id.find(topic.id);
        if (topic.name)
            topic.found = call.find_topic(*topic.name, Need::any);
        else if (known != by_id.end() && catalog::within(call.names(), scope)->stream(known->second->name))
            topic.found.stream = known->second;
        else
            topic.found.code = Code::unknown_topic_id;
        if (topic.found.code != Code::unknown_topic_or_partition) continue;
        if (freshness != Freshness::current) topic.found.code = Code::leader_not_available;
        if (!sql::check_name(topic.name.value_or(""))) topic.found.code = Code::invalid_topic;
    }
    if (!asked.wants_all) return;
    const auto present = catalog::within(call.names(), scope);
    for (const auto& stream : present->streams)
        asked.topics.push_back({{}, std::nullopt, {Code::none, stream.value}});
    if (!call.survey) return;
    // Of a shard that has been down since this node started, only the names are known.
    asked.directory = call.broker.options.shards->directory();
    for (const auto& owned : asked.directory->names) {
        if (owned.value.type == apply::NameType::stream && call.survey->is_silent(owned.value.shard) &&
            !call.names()->stream(owned.name) && scope.has(owned.name))
            asked.topics.push_back({{}, owned.name, {Code::leader_not_available}});
    }
}

bool can_be_created(const TopicAsked& topic) {
    return topic.found.code == Code::unknown_topic_or_partition && topic.name != offsets_topic;
}

void create_unknown_topics(Call& call, MetadataAsked& asked) {
    for (TopicAsked& topic : asked.topics) {
        if (!can_be_created(topic) || call.is_abandoned) continue;
        const std::string_view name = topic.name.value_or("");
        const Code code = create_topic(call, {name, call.broker.options.listener.partitions}).code;
        call.survey_again();
        topic.found = call.find_topic(name, Need::any);
        const bool is_final = code == Code::invalid_topic || code == Code::policy_violation;
        if (!topic.found.stream) topic.found.code = is_final ? code : Code::leader_not_available;
    }
}

struct Coordinated {
    Code code = Code::none;
    std::string message = {};
    BrokerNode node = {-1, {}};
};

Coordinated coordinator_of(const Call& call, std::string_view key, bool is_group, const Brokers& brokers) {
    // Some clients look up the empty name, and only fail when they use it.
    if (is_group && call.check_group(key) == Code::group_authorization_failed)
        return {Code::group_authorization_failed, "this API key may not use the group"};
    if (!is_group && call.check_transaction(key, Need::any) == Code::transactional_id_authorization_failed)
        return {Code::transactional_id_authorization_failed,
                "this API key may only use transactional ids that match its groups"};
    if (brokers.leader.id < 0 || !call.broker.home().ready())
        return {Code::coordinator_not_available, "there is no leader with a Kafka port now"};
    return {Code::none, "", brokers.leader};
}

// librdkafka repeats its request twice a second while it waits. On a node that is behind, those waits would add up, and
// block everything else on the connection. So requests that have queued behind a long wait do not wait again.
void catch_up_for_metadata(const CallPtr& call, const std::function<void(Freshness)>& then) {
    constexpr std::int64_t long_wait_us = 1'000'000, queued_within_us = 100'000;
    const std::int64_t began_us = call->broker.parts.clock.monotonic_us();
    call->login->fetch_catches_up = true;
    if (began_us < call->login->metadata_waits_from_us) return then(Freshness::behind);
    call->broker.catch_up_definitions([call, then, began_us](Freshness freshness) {
        const std::int64_t now_us = call->broker.parts.clock.monotonic_us();
        if (freshness != Freshness::unknown && now_us - began_us >= long_wait_us)
            call->login->metadata_waits_from_us = now_us + queued_within_us;
        then(freshness);
    });
}

}  // namespace

Action read_api_versions(Reader& in) {
    // A copy reads the name, because a version that is not offered must get its answer whatever its body is.
    const std::string_view software = in.since(3) ? Reader(in).string() : "";
    // The bindings of librdkafka send names such as confluent-kafka-python and rust-rdkafka.
    const bool is_librdkafka =
        software.starts_with("confluent-kafka-") || software.find("rdkafka") != std::string_view::npos;
    return [is_librdkafka, is_java = software == "apache-kafka-java"](const CallPtr& call) {
        call->login->is_java = is_java;
        call->login->is_librdkafka = is_librdkafka;
        Writer out = call->response(no_throttle);
        out.code(call->header.is_offered() ? Code::none : Code::unsupported_version);
        out.structs(apis(), [&out](const Api& api) {
            out.i16(static_cast<std::int16_t>(api.key));
            out.i16(api.version_min);
            out.i16(api.version_max);
        });
        if (out.since(1)) out.i32(call->throttle_ms);
        call->answer(std::move(out));
    };
}

// Metadata and DescribeCluster. Any node answers them, once it shows the topics that are committed.
Action read_metadata(Reader& in) {
    const auto asked = std::make_shared<MetadataAsked>();
    asked->wants_all = in.is_null();
    asked->topics = in.structs([&in] {
        TopicAsked topic{in.since(10) ? in.uuid() : Uuid{}, in.nullable_string()};
        if (topic.id != Uuid{} && topic.name == "") topic.name.reset();
        return topic;
    });
    if (!in.since(1)) asked->wants_all = asked->topics.empty();
    asked->may_create = !in.since(4) || in.boolean();
    asked->wants_cluster_operations = in.since(8) && !in.since(11) && in.boolean();
    asked->wants_topic_operations = in.since(8) && in.boolean();
    return [asked](const CallPtr& call) {
        asked->lists_absent = call->login->is_librdkafka;
        catch_up_for_metadata(call, [call, asked](Freshness freshness) {
            // The response has no field for "ask again", and an empty list would mean that all topics are gone.
            if (!call->broker.home().ready()) return call->hang_up({});
            find_topics(*call, *asked, freshness);
            // As over HTTP, whoever may send events creates their stream.
            const bool creates = asked->may_create && call->broker.options.undeclared_streams &&
                                 call->client->caller.role != auth::Role::reader;
            if (!creates || std::ranges::none_of(asked->topics, can_be_created))
                return answer_metadata(*call, *asked, freshness);
            call->broker.change([call, asked, freshness] {
                create_unknown_topics(*call, *asked);
                answer_metadata(*call, *asked, freshness);
            });
        });
    };
}

Action read_describe_cluster(Reader& in) {
    const bool wants_operations = in.boolean();
    constexpr std::int8_t broker_endpoints = 1;
    return [wants_operations, endpoints = in.since(1) ? in.i8() : broker_endpoints](const CallPtr& call) {
        const ShardBrokers brokers = call->brokers_by_shard();
        Writer out = call->response();
        out.code(endpoints == broker_endpoints ? Code::none : Code::unsupported_endpoint_type);
        out.string_or_null("");
        if (out.since(1)) out.i8(endpoints);
        out.string(call->broker.cluster_id());
        out.i32(controller_of(brokers));
        write_broker_nodes(out, brokers, /*has_rack=*/true, /*lists_absent=*/false);
        out.i32(wants_operations ? cluster_operations(call->client->caller) : operations_unknown);
        call->answer(std::move(out));
    };
}

Action read_find_coordinator(Reader& in) {
    std::vector<std::string_view> asked;
    if (!in.since(4)) asked.push_back(in.string());
    const bool is_group = !in.since(1) || in.i8() == 0;
    if (in.since(4)) asked = in.strings();
    return [is_group, keys = std::move(asked)](const CallPtr& call) {
        const Brokers brokers = call->brokers_by_shard()[cluster::first_shard];
        Writer out = call->response(ThrottleSince{1});
        const auto write = [&](std::string_view key) {
            const Coordinated found = coordinator_of(*call, key, is_group, brokers);
            const auto write_code = [&] {
                out.code(found.code);
                if (out.since(1)) out.string_or_null(found.message);
            };
            out.since(4) ? out.string(key) : write_code();
            out.i32(found.node.id);
            out.string(found.node.address.host);
            out.i32(found.node.id < 0 ? -1 : found.node.address.port);
            if (out.since(4)) write_code();
        };
        out.since(4) ? out.structs(keys, write) : write(keys.front());
        call->answer(std::move(out));
    };
}

}  // namespace weir::kafka
