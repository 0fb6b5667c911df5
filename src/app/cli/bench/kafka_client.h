// As much of a Kafka client as `weir bench kafka` needs, for any broker without TLS or SASL. Every call blocks, for a
// minute at most. Errors: io (the connection), conflict (the broker's error code, which is in the text).
#pragma once

#include "base/result.h"
#include "kafka/wire.h"
#include "net/socket.h"
#include "os/address.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace weir::cli {

class KafkaClient {
  public:
    static Result<KafkaClient> connect(const os::HostPort& broker);

    // `configs`: "name=value".
    Status create_topic(std::string_view topic, std::int32_t partitions, const std::vector<std::string>& configs);
    Status delete_topic(std::string_view topic);
    Result<os::HostPort> leader_of(std::string_view topic, std::int32_t partition);
    Result<std::int64_t> new_producer();

    // With acks=all. Several may be sent before their base offsets are received.
    Status send_batch(std::string_view topic, std::int32_t partition, std::string_view batch);
    Result<std::int64_t> receive_base_offset();
    // Batches, of which the last may be cut off. Valid until the next call.
    Result<std::string_view> fetch(std::string_view topic, std::int32_t partition, std::int64_t offset);

  private:
    Status send(kafka::Writer&& request, std::string_view tail = {});
    Result<kafka::Reader> receive();
    Result<kafka::Reader> ask(kafka::Writer&& request);

    net::Socket socket_;
    std::string response_;
};

}  // namespace weir::cli
