#include "cli/bench/kafka_client.h"

#include <cerrno>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <system_error>
#include <utility>

namespace weir::cli {
namespace {

constexpr std::int32_t broker_patience_ms = 60'000;
constexpr std::int32_t fetched_bytes = 1 << 20;  // what consumers ask of a partition by default

// None of the versions here is a flexible one.
kafka::Writer kafka_request(std::int16_t key, std::int16_t version) {
    kafka::Writer out(version, false);
    out.i32(0);  // the size
    out.i16(key);
    out.i16(version);
    out.i32(0);  // the correlation id: responses come in order
    out.string("weir-bench");
    return out;
}

void write_one_partition(kafka::Writer& out, std::string_view topic, std::int32_t partition) {
    out.count(1);
    out.string(topic);
    out.count(1);
    out.i32(partition);
}

void skip_to_one_partition(kafka::Reader& in) {
    in.i32();
    in.string();
    in.i32();
    in.i32();
}

Status check_kafka_code(kafka::Reader& in, const char* request) {
    const std::int16_t code = in.i16();
    if (!in.ok()) return make_error(Errc::io, "the broker's response to ", request, " is too short");
    if (code == 0) return {};
    return make_error(Errc::conflict, "the broker answered ", request, " with error ", code);
}

Error broker_failure(const std::string& what) {
    return {Errc::io, what + ": " + std::generic_category().message(errno), errno};
}

}  // namespace

Result<KafkaClient> KafkaClient::connect(const os::HostPort& broker) {
    for (const os::SocketAddress& address : TRY(os::look_up(broker))) {
        KafkaClient client;
        client.socket_ = net::Socket(::socket(address.bytes.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
        const int fd = client.socket_.descriptor(), yes = 1;
        const timeval patience{broker_patience_ms / 1000, 0};
        ::setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
        ::setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
        ::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes);
        if (::connect(fd, address.get(), address.size) == 0) return client;
    }
    return broker_failure("cannot connect to " + broker.text());
}

Status KafkaClient::send(kafka::Writer&& request, std::string_view tail) {
    std::string head = request.take();
    head.replace(0, sizeof(be32), bytes_of(be32(static_cast<std::int32_t>(head.size() + tail.size() - sizeof(be32)))));
    for (std::string_view left : {std::string_view(head), tail}) {
        const int flags = MSG_NOSIGNAL | (left.data() == head.data() && !tail.empty() ? MSG_MORE : 0);
        while (!left.empty()) {
            const ssize_t sent = ::send(socket_.descriptor(), left.data(), left.size(), flags);
            if (sent < 0) return broker_failure("cannot send to the broker");
            left.remove_prefix(static_cast<std::size_t>(sent));
        }
    }
    return {};
}

Result<kafka::Reader> KafkaClient::receive() {
    const auto read = [this](std::size_t bytes) -> Result<kafka::Reader> {
        if (response_.size() < bytes) response_.resize(bytes);
        for (std::size_t at = 0; at < bytes;) {
            const ssize_t got = ::recv(socket_.descriptor(), &response_[at], bytes - at, MSG_WAITALL);
            if (got == 0) return Error{Errc::io, "the broker closed the connection"};
            if (got < 0) return broker_failure("the broker does not answer");
            at += static_cast<std::size_t>(got);
        }
        return kafka::Reader(std::string_view(response_).substr(0, bytes), 0, false);
    };
    const auto size = static_cast<std::uint32_t>(TRY(read(sizeof(be32))).i32());
    if (size > kafka::response_bytes_max) return Error{Errc::io, "the response is not of the Kafka protocol"};
    kafka::Reader in = TRY(read(size));
    in.i32();  // the correlation id
    return in;
}

Result<kafka::Reader> KafkaClient::ask(kafka::Writer&& request) {
    TRY(send(std::move(request)));
    return receive();
}

Status KafkaClient::create_topic(std::string_view topic, std::int32_t partitions,
                                 const std::vector<std::string>& configs) {
    kafka::Writer out = kafka_request(19, 4);
    out.count(1);
    out.string(topic);
    out.i32(partitions);
    out.i16(-1);   // the default replication factor
    out.count(0);  // assignments
    out.structs(configs, [&out](std::string_view config) {
        out.string(config.substr(0, config.find('=')));
        out.string(config.substr(config.find('=') + 1));
    });
    out.i32(broker_patience_ms);
    out.boolean(false);
    kafka::Reader in = TRY(ask(std::move(out)));
    in.i64();  // the throttle time, and the count
    in.string();
    Status created = check_kafka_code(in, "CreateTopics");
    if (created) return created;
    return make_error(created.error().code, created.error().detail, ": ", in.string());
}

Status KafkaClient::delete_topic(std::string_view topic) {
    kafka::Writer out = kafka_request(20, 1);
    out.count(1);
    out.string(topic);
    out.i32(broker_patience_ms);
    kafka::Reader in = TRY(ask(std::move(out)));
    in.i64();
    in.string();
    return check_kafka_code(in, "DeleteTopics");
}

Result<os::HostPort> KafkaClient::leader_of(std::string_view topic, std::int32_t partition) {
    kafka::Writer out = kafka_request(3, 1);
    out.count(1);
    out.string(topic);
    kafka::Reader in = TRY(ask(std::move(out)));
    const auto brokers = in.array([&in] {
        const std::int32_t id = in.i32();
        const os::HostPort address{std::string(in.string()), static_cast<std::uint16_t>(in.i32())};
        in.string();  // the rack
        return std::pair(id, address);
    });
    in.i64();  // the controller, and the count
    TRY(check_kafka_code(in, "Metadata"));
    in.string();
    in.boolean();
    for (std::int32_t left = in.i32(); left > 0 && in.ok(); --left) {
        in.i16();
        const std::int32_t number = in.i32(), leader = in.i32();
        in.i32s();
        in.i32s();
        for (const auto& [id, address] : brokers)
            if (number == partition && id == leader) return address;
    }
    return make_error(Errc::conflict, "partition ", partition, " has no leader");
}

Result<std::int64_t> KafkaClient::new_producer() {
    kafka::Writer out = kafka_request(22, 0);
    out.string_or_null("");
    out.i32(broker_patience_ms);
    kafka::Reader in = TRY(ask(std::move(out)));
    in.i32();
    TRY(check_kafka_code(in, "InitProducerId"));
    return in.i64();
}

Status KafkaClient::send_batch(std::string_view topic, std::int32_t partition, std::string_view batch) {
    kafka::Writer out = kafka_request(0, 7);
    out.string_or_null("");
    out.i16(-1);
    out.i32(broker_patience_ms);
    write_one_partition(out, topic, partition);
    out.i32(static_cast<std::int32_t>(batch.size()));
    return send(std::move(out), batch);
}

Result<std::int64_t> KafkaClient::receive_base_offset() {
    kafka::Reader in = TRY(receive());
    skip_to_one_partition(in);
    TRY(check_kafka_code(in, "Produce"));
    return in.i64();
}

Result<std::string_view> KafkaClient::fetch(std::string_view topic, std::int32_t partition, std::int64_t offset) {
    kafka::Writer out = kafka_request(1, 4);
    out.i32(-1);   // not a replica
    out.i32(500);  // wait so many milliseconds
    out.i32(1);    // for so many bytes
    out.i32(fetched_bytes);
    out.i8(0);  // read_uncommitted
    write_one_partition(out, topic, partition);
    out.i64(offset);
    out.i32(fetched_bytes);
    kafka::Reader in = TRY(ask(std::move(out)));
    in.i32();
    skip_to_one_partition(in);
    TRY(check_kafka_code(in, "Fetch"));
    in.i64();  // the high watermark, the last stable offset, and aborted transactions
    in.i64();
    in.array([&in] { return std::pair{in.i64(), in.i64()}; });
    return in.bytes();
}

}  // namespace weir::cli
