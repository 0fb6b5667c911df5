#include "adapters/detail/kafka_client.h"

#include "os/client_library.h"
#include "tls/system_bundle.h"

#include <array>
#include <map>

namespace weir::adapters {
namespace {

std::map<std::string, std::string> kafka_settings(const connection::Connection& to, rd_kafka_type_t type) {
    const bool uses_tls = to.parts.option("tls") == "true" || !to.ca_file.empty() || !to.cert_file.empty();
    std::map<std::string, std::string> settings{{"bootstrap.servers", to.parts.hosts},
                                                {"client.id", "weirhouse"},
                                                {"log_level", "0"},
                                                {"socket.nagle.disable", "true"},
                                                {"security.protocol", uses_tls ? "ssl" : "plaintext"}};
    if (!to.secret.empty()) {
        const std::string mechanism = to.parts.option("mechanism");
        settings["security.protocol"] = uses_tls ? "sasl_ssl" : "sasl_plaintext";
        settings.insert({{"sasl.mechanisms", mechanism.empty() ? "PLAIN" : mechanism},
                         {"sasl.username", to.parts.user.empty() ? "weir" : to.parts.user},
                         {"sasl.password", to.secret}});
    }
    if (const std::string trusted = to.ca_file.empty() ? tls::system_bundle() : to.ca_file; !trusted.empty())
        settings["ssl.ca.location"] = trusted;
    if (!to.cert_file.empty())
        settings.insert({{"ssl.certificate.location", to.cert_file}, {"ssl.key.location", to.key_file}});
    // Azure's Event Hubs has this one user name. It refuses LZ4, and silently drops a connection after four idle
    // minutes.
    const bool is_event_hubs = to.parts.user == "$ConnectionString";
    if (is_event_hubs) settings.insert({{"connections.max.idle.ms", "180000"}, {"metadata.max.age.ms", "180000"}});
    if (type == RD_KAFKA_PRODUCER) {
        // Keys go to the partitions that Kafka's own producer would choose.
        settings.insert({{"enable.idempotence", "true"},
                         {"partitioner", "murmur2_random"},
                         {"compression.codec", is_event_hubs ? "none" : "lz4"},
                         {"message.max.bytes", "100000000"},  // the brokers decide; batch.size still limits a batch
                         {"message.timeout.ms", "20000"}});
    } else {
        settings.insert({{"auto.offset.reset", "error"},
                         {"auto.commit.enable", "false"},
                         {"enable.partition.eof", "true"},
                         {"check.crcs", "true"},
                         {"fetch.wait.max.ms", "100"},
                         {"queued.max.messages.kbytes", "16384"}});
    }
    return settings;
}

// Before 2.6.1, librdkafka repeats its own part of the SCRAM nonce, and Kafka 4 takes that for a wrong password.
std::string advice_on_login(const connection::Connection& to) {
    constexpr int mended_version = 0x02060100;
    if (!to.parts.option("mechanism").starts_with("SCRAM") || CLIENT(rd_kafka_version)() >= mended_version) return {};
    return concat(". If the password is right, the cause is librdkafka ", CLIENT(rd_kafka_version_str)(),
                  ", whose SCRAM Kafka 4 refuses. Use a client certificate (cert_file and key_file), or "
                  "mechanism=PLAIN with tls=true, or build weir from source on Debian 13");
}

}  // namespace

KafkaClient::~KafkaClient() {
    if (topic_ != nullptr) CLIENT(rd_kafka_topic_destroy)(topic_);
    if (handle_ != nullptr) CLIENT(rd_kafka_destroy)(handle_);
}

Status KafkaClient::open(const connection::Connection& to, rd_kafka_type_t type, const std::string& topic,
                         std::map<std::string, std::string> settings) {
    TRY(os::load_client("librdkafka.so.1", "librdkafka1"));
    login_advice_ = advice_on_login(to);
    std::array<char, 512> why{};
    rd_kafka_conf_t* const conf = CLIENT(rd_kafka_conf_new)();
    bool is_valid = true;
    settings.merge(kafka_settings(to, type));
    for (const auto& [name, value] : settings)
        is_valid = is_valid && CLIENT(rd_kafka_conf_set)(conf, name.c_str(), value.c_str(), why.data(), why.size()) ==
                                   RD_KAFKA_CONF_OK;
    const auto on_error = [](rd_kafka_t* /*handle*/, int code, const char* reason, void* self) {
        KafkaClient& client = *static_cast<KafkaClient*>(self);
        if (code != RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN) client.trouble_ = reason;
        if (code == RD_KAFKA_RESP_ERR__AUTHENTICATION) client.trouble_ += client.login_advice_;
    };
    const auto on_delivery = [](rd_kafka_t* /*handle*/, const rd_kafka_message_t* message, void* self) {
        rd_kafka_resp_err_t& first = static_cast<KafkaClient*>(self)->undelivered_;
        if (first == RD_KAFKA_RESP_ERR_NO_ERROR) first = message->err;
        if (message->_private != nullptr) *static_cast<rd_kafka_resp_err_t*>(message->_private) = message->err;
    };
    CLIENT(rd_kafka_conf_set_opaque)(conf, this);
    CLIENT(rd_kafka_conf_set_error_cb)(conf, on_error);
    if (type == RD_KAFKA_PRODUCER) CLIENT(rd_kafka_conf_set_dr_msg_cb)(conf, on_delivery);
    if (is_valid) handle_ = CLIENT(rd_kafka_new)(type, conf, why.data(), why.size());
    if (handle_ == nullptr) {
        CLIENT(rd_kafka_conf_destroy)(conf);
        return make_error(Errc::io, "Kafka: ", why.data());
    }
    if (topic.empty()) return {};
    topic_ = CLIENT(rd_kafka_topic_new)(handle_, topic.c_str(), nullptr);
    return topic_ == nullptr ? failure(CLIENT(rd_kafka_last_error)()) : Status();
}

Result<std::int32_t> KafkaClient::count_partitions() {
    const rd_kafka_metadata_t* metadata = nullptr;
    rd_kafka_resp_err_t code = CLIENT(rd_kafka_metadata)(handle_, 0, topic_, &metadata, kafka_timeout_ms);
    if (code != RD_KAFKA_RESP_ERR_NO_ERROR) return failure(code);
    trouble_.clear();
    std::int32_t count = metadata->broker_cnt;
    if (topic_ != nullptr) {
        code = metadata->topic_cnt == 1 ? metadata->topics[0].err : RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART;
        count = metadata->topic_cnt == 1 ? metadata->topics[0].partition_cnt : 0;
        led_partitions_.clear();
        for (std::int32_t at = 0; at < count; at++)
            led_partitions_.emplace(metadata->topics[0].partitions[at].leader, metadata->topics[0].partitions[at].id);
    }
    CLIENT(rd_kafka_metadata_destroy)(metadata);
    if (code != RD_KAFKA_RESP_ERR_NO_ERROR) return failure(code);
    return count;
}

Error KafkaClient::failure(rd_kafka_resp_err_t code) {
    CLIENT(rd_kafka_poll)(handle_, 0);
    return {Errc::io, concat("Kafka: ", CLIENT(rd_kafka_err2str)(code), trouble_.empty() ? "" : "; " + trouble_)};
}

}  // namespace weir::adapters
