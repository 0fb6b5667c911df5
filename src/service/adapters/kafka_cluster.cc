#include "adapters/kafka_cluster.h"

#include "adapters/detail/kafka_client.h"
#include "os/client_library.h"

#include <algorithm>
#include <cstddef>
#include <set>
#include <span>
#include <utility>

namespace weir::adapters {
namespace {

template <class T>
using KafkaOwned = std::unique_ptr<T, void (*)(T*)>;

// For the functions that return an array, and store its size.
auto kafka_items(auto list, const auto* owner) {
    std::size_t count = 0;
    const auto items = list(owner, &count);
    return std::span(items, count);
}

}  // namespace

struct KafkaCluster::State {
    Status check(rd_kafka_resp_err_t code) {
        return code == RD_KAFKA_RESP_ERR_NO_ERROR ? Status() : client.failure(code);
    }

    // `send` gets the options and the queue of an admin request, which always ends with one event.
    Result<KafkaOwned<rd_kafka_event_t>> ask(const auto& send) {
        const KafkaOwned<rd_kafka_queue_t> queue(CLIENT(rd_kafka_queue_new)(client.handle()),
                                                 CLIENT(rd_kafka_queue_destroy));
        const KafkaOwned<rd_kafka_AdminOptions_t> options(
            CLIENT(rd_kafka_AdminOptions_new)(client.handle(), RD_KAFKA_ADMIN_OP_ANY),
            CLIENT(rd_kafka_AdminOptions_destroy));
        CLIENT(rd_kafka_AdminOptions_set_request_timeout)(options.get(), kafka_timeout_ms, nullptr, 0);
        (void)CLIENT(rd_kafka_AdminOptions_set_require_stable_offsets)(options.get(), 1);
        send(options.get(), queue.get());
        KafkaOwned<rd_kafka_event_t> event(CLIENT(rd_kafka_queue_poll)(queue.get(), 2 * kafka_timeout_ms),
                                           CLIENT(rd_kafka_event_destroy));
        TRY(check(event ? CLIENT(rd_kafka_event_error)(event.get()) : RD_KAFKA_RESP_ERR__TIMED_OUT));
        return event;
    }

    // Brokers before Kafka 2.6 list no states, and librdkafka 2.0 lacks the names of those in KIP-848.
    Result<bool> is_described_as_empty(const char* group) {
        const auto event = TRY(ask([&](auto* options, auto* queue) {
            CLIENT(rd_kafka_DescribeConsumerGroups)(client.handle(), &group, 1, options, queue);
        }));
        const auto found = kafka_items(CLIENT(rd_kafka_DescribeConsumerGroups_result_groups), event.get());
        return !found.empty() &&
               CLIENT(rd_kafka_ConsumerGroupDescription_state)(found[0]) == RD_KAFKA_CONSUMER_GROUP_STATE_EMPTY;
    }

    KafkaClient client;
};

Result<std::vector<std::string>> identify_brokers(const connection::Connection& connection) {
    constexpr std::size_t identities_max = 100;
    KafkaClient client;
    TRY(client.open(connection, RD_KAFKA_PRODUCER, ""));
    const rd_kafka_metadata_t* metadata = nullptr;
    const rd_kafka_resp_err_t code =
        CLIENT(rd_kafka_metadata)(client.handle(), 0, nullptr, &metadata, kafka_timeout_ms);
    if (code != RD_KAFKA_RESP_ERR_NO_ERROR) return client.failure(code);
    char* const id = CLIENT(rd_kafka_clusterid)(client.handle(), 0);
    std::set<std::string> all;
    for (const auto& broker : std::span(metadata->brokers, static_cast<std::size_t>(metadata->broker_cnt))) {
        all.insert(concat(broker.host, ':', broker.port));
        if (id != nullptr) all.insert(concat(broker.host, ' ', id));
    }
    if (id != nullptr) CLIENT(rd_kafka_mem_free)(client.handle(), id);
    CLIENT(rd_kafka_metadata_destroy)(metadata);
    std::vector<std::string> first(all.begin(), all.end());
    first.resize(std::min(first.size(), identities_max));
    return first;
}

KafkaCluster::KafkaCluster() : state_(std::make_unique<State>()) {}
KafkaCluster::~KafkaCluster() = default;

Result<std::unique_ptr<KafkaCluster>> KafkaCluster::open(const connection::Connection& connection) {
    std::unique_ptr<KafkaCluster> cluster(new KafkaCluster());
    TRY(cluster->state_->client.open(connection, RD_KAFKA_CONSUMER, "", {{"isolation.level", "read_uncommitted"}}));
    return cluster;
}

Result<KafkaCluster::Topics> KafkaCluster::topics() {
    CLIENT(rd_kafka_poll)(state_->client.handle(), 0);  // or its reports would pile up
    const rd_kafka_metadata_t* metadata = nullptr;
    TRY(state_->check(CLIENT(rd_kafka_metadata)(state_->client.handle(), 1, nullptr, &metadata, kafka_timeout_ms)));
    Topics all;
    for (const rd_kafka_metadata_topic_t& one :
         std::span(metadata->topics, static_cast<std::size_t>(metadata->topic_cnt)))
        if (one.partition_cnt > 0) all[one.topic] = one.partition_cnt;
    CLIENT(rd_kafka_metadata_destroy)(metadata);
    return all;
}

Result<std::map<std::string, TopicSettings>> KafkaCluster::settings(const Topics& topics) {
    std::map<std::string, TopicSettings> all;
    if (topics.empty()) return all;
    const auto event = TRY(state_->ask([&](auto* options, auto* queue) {
        std::vector<rd_kafka_ConfigResource_t*> asked;
        for (const auto& topic : topics)
            asked.push_back(CLIENT(rd_kafka_ConfigResource_new)(RD_KAFKA_RESOURCE_TOPIC, topic.first.c_str()));
        CLIENT(rd_kafka_DescribeConfigs)(state_->client.handle(), asked.data(), asked.size(), options, queue);
        CLIENT(rd_kafka_ConfigResource_destroy_array)(asked.data(), asked.size());
    }));
    for (const auto* topic : kafka_items(CLIENT(rd_kafka_DescribeConfigs_result_resources), event.get())) {
        TopicSettings& found = all[CLIENT(rd_kafka_ConfigResource_name)(topic)];
        if (const rd_kafka_resp_err_t code = CLIENT(rd_kafka_ConfigResource_error)(topic);
            code != RD_KAFKA_RESP_ERR_NO_ERROR)
            found.error = CLIENT(rd_kafka_err2str)(code);
        for (const auto* entry : kafka_items(CLIENT(rd_kafka_ConfigResource_configs), topic)) {
            auto& values = CLIENT(rd_kafka_ConfigEntry_is_default)(entry) == 1 ? found.defaults : found.own;
            if (const char* const value = CLIENT(rd_kafka_ConfigEntry_value)(entry))
                values[CLIENT(rd_kafka_ConfigEntry_name)(entry)] = value;
        }
    }
    return all;
}

Result<std::map<std::string, std::vector<std::int64_t>>> KafkaCluster::offsets(const Topics& topics, Edge edge) {
    std::map<std::string, std::vector<std::int64_t>> all;
    if (topics.empty()) return all;
    const KafkaOwned<rd_kafka_topic_partition_list_t> list(CLIENT(rd_kafka_topic_partition_list_new)(1),
                                                           CLIENT(rd_kafka_topic_partition_list_destroy));
    for (const auto& [topic, partitions] : topics) {
        all[topic].resize(static_cast<std::size_t>(partitions));
        for (std::int32_t partition = 0; partition < partitions; partition++) {
            auto* const added = CLIENT(rd_kafka_topic_partition_list_add)(list.get(), topic.c_str(), partition);
            added->offset = edge == Edge::first ? RD_KAFKA_OFFSET_BEGINNING : RD_KAFKA_OFFSET_END;
        }
    }
    TRY(state_->check(CLIENT(rd_kafka_offsets_for_times)(state_->client.handle(), list.get(), kafka_timeout_ms)));
    for (const rd_kafka_topic_partition_t& one : std::span(list->elems, static_cast<std::size_t>(list->cnt))) {
        TRY(prefixed(state_->check(one.err), "topic ", one.topic, ": "));
        if (one.offset < 0)
            return make_error(Errc::io, "Kafka: partition ", one.partition, " of ", one.topic, " has no leader");
        all[one.topic].at(static_cast<std::size_t>(one.partition)) = one.offset;
    }
    return all;
}

Result<std::map<std::string, bool>> KafkaCluster::groups() {
    const auto event = TRY(state_->ask([this](auto* options, auto* queue) {
        CLIENT(rd_kafka_ListConsumerGroups)(state_->client.handle(), options, queue);
    }));
    for (const auto* error : kafka_items(CLIENT(rd_kafka_ListConsumerGroups_result_errors), event.get()))
        TRY(state_->check(CLIENT(rd_kafka_error_code)(error)));
    std::map<std::string, bool> all;
    for (const auto* group : kafka_items(CLIENT(rd_kafka_ListConsumerGroups_result_valid), event.get())) {
        const char* const name = CLIENT(rd_kafka_ConsumerGroupListing_group_id)(group);
        const rd_kafka_consumer_group_state_t state = CLIENT(rd_kafka_ConsumerGroupListing_state)(group);
        const bool is_empty =
            state == RD_KAFKA_CONSUMER_GROUP_STATE_UNKNOWN
                ? TRY(state_->is_described_as_empty(name))
                : state == RD_KAFKA_CONSUMER_GROUP_STATE_EMPTY || state == RD_KAFKA_CONSUMER_GROUP_STATE_DEAD;
        all[name] = !is_empty;
    }
    return all;
}

Result<std::optional<std::vector<PartitionOffset>>> KafkaCluster::positions(const std::string& group) {
    const auto event = TRY(state_->ask([&](auto* options, auto* queue) {
        auto* asked = CLIENT(rd_kafka_ListConsumerGroupOffsets_new)(group.c_str(), nullptr);
        CLIENT(rd_kafka_ListConsumerGroupOffsets)(state_->client.handle(), &asked, 1, options, queue);
        CLIENT(rd_kafka_ListConsumerGroupOffsets_destroy)(asked);
    }));
    std::vector<PartitionOffset> all;
    for (const auto* result : kafka_items(CLIENT(rd_kafka_ListConsumerGroupOffsets_result_groups), event.get())) {
        TRY(state_->check(CLIENT(rd_kafka_error_code)(CLIENT(rd_kafka_group_result_error)(result))));
        const rd_kafka_topic_partition_list_t* const list = CLIENT(rd_kafka_group_result_partitions)(result);
        if (list == nullptr) continue;
        for (const rd_kafka_topic_partition_t& one : std::span(list->elems, static_cast<std::size_t>(list->cnt))) {
            if (one.err == RD_KAFKA_RESP_ERR_UNSTABLE_OFFSET_COMMIT)
                return std::optional<std::vector<PartitionOffset>>();
            TRY(state_->check(one.err));
            const std::string_view metadata(static_cast<const char*>(one.metadata), one.metadata_size);
            if (one.offset >= 0) all.push_back({one.topic, one.partition, one.offset, std::string(metadata)});
        }
    }
    return std::optional(std::move(all));
}

}  // namespace weir::adapters
