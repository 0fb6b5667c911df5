#include "adapters/topic_reader.h"

#include "adapters/detail/kafka_client.h"
#include "os/client_library.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>
#include <vector>

namespace weir::adapters {

struct TopicReader::State {
    Status check(rd_kafka_resp_err_t code) {
        return code == RD_KAFKA_RESP_ERR_NO_ERROR ? Status() : client.failure(code);
    }
    void drop_messages() {
        for (rd_kafka_message_t* const message : std::exchange(messages, {}))
            CLIENT(rd_kafka_message_destroy)(message);
    }
    Result<TopicRecord> record_of(const rd_kafka_message_t& message) {
        TopicRecord record{message.partition, message.offset, message.err == RD_KAFKA_RESP_ERR__PARTITION_EOF};
        if (message.rkt != nullptr) record.topic = CLIENT(rd_kafka_topic_name)(message.rkt);
        if (record.is_end) return record;
        if (topic.empty() && message.err != RD_KAFKA_RESP_ERR_NO_ERROR)
            return make_error(Errc::io, "topic ", record.topic, ": ", client.failure(message.err).detail);
        TRY(check(message.err));
        if (message.key != nullptr) record.key.emplace(static_cast<const char*>(message.key), message.key_len);
        if (message.payload != nullptr) record.value.emplace(static_cast<const char*>(message.payload), message.len);
        record.time_ms = std::max<std::int64_t>(CLIENT(rd_kafka_message_timestamp)(&message, nullptr), -1);
        rd_kafka_headers_t* headers = nullptr;
        const rd_kafka_resp_err_t code = CLIENT(rd_kafka_message_headers)(&message, &headers);
        if (code == RD_KAFKA_RESP_ERR__NOENT) return record;
        TRY(check(code));
        const char* name = nullptr;
        const void* value = nullptr;
        std::size_t size = 0;
        while (CLIENT(rd_kafka_header_get_all)(headers, record.headers.size(), &name, &value, &size) ==
               RD_KAFKA_RESP_ERR_NO_ERROR)
            record.headers.push_back({name, {static_cast<const char*>(value), value == nullptr ? 0 : size}});
        return record;
    }

    std::string topic;
    KafkaClient client;
    rd_kafka_queue_t* queue = nullptr;
    std::vector<rd_kafka_message_t*> messages;
    std::map<std::string, rd_kafka_topic_t*> handles;
    std::set<std::pair<std::string, std::int32_t>> started;
    std::string user, password;
};

TopicReader::TopicReader() : state_(std::make_unique<State>()) {}

TopicReader::~TopicReader() {
    stop_all();
    for (const auto& [name, handle] : state_->handles)
        if (handle != nullptr) CLIENT(rd_kafka_topic_destroy)(handle);
    if (state_->queue != nullptr) CLIENT(rd_kafka_queue_destroy)(state_->queue);
}

Result<std::unique_ptr<TopicReader>> TopicReader::open(const connection::Connection& connection,
                                                       const std::string& topic) {
    std::unique_ptr<TopicReader> reader(new TopicReader());
    State& state = *reader->state_;
    state.topic = topic;
    state.user = connection.parts.user.empty() ? "weir" : connection.parts.user;
    state.password = connection.secret;
    TRY(state.client.open(connection, RD_KAFKA_CONSUMER, topic));
    state.queue = CLIENT(rd_kafka_queue_new)(state.client.handle());
    return reader;
}

Result<std::int32_t> TopicReader::count_partitions() {
    return state_->client.count_partitions();
}

Status TopicReader::check_leaders() {
    for (const auto& led : state_->client.led_partitions())
        TRY(offsets(led.second));
    return {};
}

Result<TopicReader::Offsets> TopicReader::offsets(std::int32_t partition) {
    Offsets found;
    TRY(state_->check(CLIENT(rd_kafka_query_watermark_offsets)(state_->client.handle(), state_->topic.c_str(),
                                                               partition, &found.first, &found.end, kafka_timeout_ms)));
    return found;
}

Result<std::int64_t> TopicReader::offset_at(std::int32_t partition, std::int64_t time_ms) {
    const std::int64_t end = TRY(offsets(partition)).end;
    rd_kafka_topic_partition_list_t* const list = CLIENT(rd_kafka_topic_partition_list_new)(1);
    CLIENT(rd_kafka_topic_partition_list_add)
    (list, state_->topic.c_str(), partition)->offset = time_ms < 0 ? 0 : time_ms;
    const rd_kafka_resp_err_t code =
        CLIENT(rd_kafka_offsets_for_times)(state_->client.handle(), list, kafka_timeout_ms);
    const rd_kafka_topic_partition_t found = list->elems[0];
    CLIENT(rd_kafka_topic_partition_list_destroy)(list);
    TRY(state_->check(code));
    TRY(state_->check(found.err));
    return found.offset < 0 ? end : found.offset;
}

Status TopicReader::start(std::int32_t partition, std::int64_t offset) {
    return start(state_->topic, partition, offset);
}

Status TopicReader::start(const std::string& topic, std::int32_t partition, std::int64_t offset) {
    rd_kafka_topic_t*& handle = state_->handles[topic];
    if (handle == nullptr) handle = CLIENT(rd_kafka_topic_new)(state_->client.handle(), topic.c_str(), nullptr);
    if (handle == nullptr || CLIENT(rd_kafka_consume_start_queue)(handle, partition, offset, state_->queue) != 0)
        return state_->client.failure(CLIENT(rd_kafka_last_error)());
    state_->started.emplace(topic, partition);
    return {};
}

void TopicReader::stop(const std::string& topic, std::int32_t partition) {
    if (state_->started.erase({topic, partition}) > 0)
        CLIENT(rd_kafka_consume_stop)(state_->handles.at(topic), partition);
}

void TopicReader::stop_all() {
    state_->drop_messages();
    for (const auto& [topic, partition] : std::exchange(state_->started, {}))
        CLIENT(rd_kafka_consume_stop)(state_->handles.at(topic), partition);
}

bool TopicReader::has_lost_connection() const {
    return state_->client.has_trouble();
}

Result<std::vector<TopicRecord>> TopicReader::read(int timeout_ms, std::size_t count_max, std::size_t bytes_max) {
    state_->drop_messages();
    if (timeout_ms > 0) CLIENT(rd_kafka_poll)(state_->client.handle(), 0);  // or its reports would pile up
    std::vector<TopicRecord> records;
    std::size_t bytes = 0;
    for (; records.size() < count_max && bytes < bytes_max; timeout_ms = 0) {
        rd_kafka_message_t* const message = CLIENT(rd_kafka_consume_queue)(state_->queue, timeout_ms);
        if (message == nullptr) break;
        state_->messages.push_back(message);
        records.push_back(TRY(state_->record_of(*message)));
        bytes += message->key_len + message->len;
        for (const record::Header& one : records.back().headers)
            bytes += one.key.size() + one.value.size();
    }
    // Once its queue was full, librdkafka 2.0 sleeps for up to a second. Only this call wakes a consumer's threads.
    if (count_max > 1 && (records.size() == count_max || bytes >= bytes_max)) CLIENT(rd_kafka_error_destroy)
    (CLIENT(rd_kafka_sasl_set_credentials)(state_->client.handle(), state_->user.c_str(), state_->password.c_str()));
    return records;
}

std::string_view TopicReader::header(const char* name) const {
    rd_kafka_headers_t* headers = nullptr;
    const void* value = nullptr;
    std::size_t size = 0;
    if (CLIENT(rd_kafka_message_headers)(state_->messages.back(), &headers) != RD_KAFKA_RESP_ERR_NO_ERROR ||
        CLIENT(rd_kafka_header_get_last)(headers, name, &value, &size) != RD_KAFKA_RESP_ERR_NO_ERROR)
        return {};
    return {static_cast<const char*>(value), size};
}

std::int64_t TopicReader::known_end(std::int32_t partition) const {
    std::int64_t first = -1, end = -1;
    CLIENT(rd_kafka_get_watermark_offsets)(state_->client.handle(), state_->topic.c_str(), partition, &first, &end);
    return end;
}

}  // namespace weir::adapters
