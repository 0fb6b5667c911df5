// A librdkafka producer or consumer for a connection.
#pragma once

#include "base/result.h"
#include "connection/connection.h"

#include <cstdint>
#include <librdkafka/rdkafka.h>
#include <map>
#include <string>
#include <utility>

namespace weir::adapters {

inline constexpr int kafka_timeout_ms = 10'000;

class KafkaClient {
  public:
    KafkaClient() = default;
    KafkaClient(const KafkaClient&) = delete;
    KafkaClient& operator=(const KafkaClient&) = delete;
    ~KafkaClient();

    // `topic` "": none. `settings` replace the usual ones. Errors: io.
    Status open(const connection::Connection& to, rd_kafka_type_t type, const std::string& topic,
                std::map<std::string, std::string> settings = {});
    rd_kafka_t* handle() const { return handle_; }
    rd_kafka_topic_t* topic() const { return topic_; }

    // Asks a broker. Without a topic: the number of brokers. Errors: io.
    Result<std::int32_t> count_partitions();
    // One partition for each broker that leads any, by the broker's id, as of the last count_partitions().
    const std::map<std::int32_t, std::int32_t>& led_partitions() const { return led_partitions_; }
    // With the last thing that went wrong in the background, which says more than a timeout does.
    Error failure(rd_kafka_resp_err_t code);
    // The first failed delivery since the last call.
    rd_kafka_resp_err_t take_undelivered() { return std::exchange(undelivered_, RD_KAFKA_RESP_ERR_NO_ERROR); }
    bool has_trouble() const { return !trouble_.empty(); }  // a connection has failed since count_partitions()

  private:
    rd_kafka_t* handle_ = nullptr;
    rd_kafka_topic_t* topic_ = nullptr;
    std::map<std::int32_t, std::int32_t> led_partitions_;
    std::string login_advice_;  // added to the error of a failed login
    // Set by callbacks, which run within rd_kafka_poll().
    std::string trouble_;
    rd_kafka_resp_err_t undelivered_ = RD_KAFKA_RESP_ERR_NO_ERROR;
};

}  // namespace weir::adapters
