// libmosquitto cannot defer a PUBACK: it queues the PUBACK before it delivers the message. But after
// mosquitto_threaded_set(), only mosquitto_loop_write() sends queued packets, and only State::flush() calls that
// function. So a PUBACK is held back until the next flush().
#include "adapters/mqtt_reader.h"

#include "base/encodings.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "base/text.h"
#include "base/wire.h"
#include "connection/mqtt_address.h"
#include "os/client_library.h"
#include "os/clock.h"
#include "tls/system_bundle.h"

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <mosquitto.h>
#include <mqtt_protocol.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

// Replaces the library's function of this name, which refuses text with control characters or invalid UTF-8. Other
// brokers pass such topics and properties on. The library would close the connection, and the broker would send the
// same message after each login. Only a zero byte is still refused, because the library's strings would end there.
// A library that was linked with -Bsymbolic-functions keeps its own function, and State::failure() names the remedy.
extern "C" [[gnu::visibility("default")]] int mosquitto_validate_utf8(const char* str, int len) {
    if (str == nullptr || len < 0 || len > UINT16_MAX) return MOSQ_ERR_INVAL;
    return std::memchr(str, 0, static_cast<std::size_t>(len)) == nullptr ? MOSQ_ERR_SUCCESS : MOSQ_ERR_MALFORMED_UTF8;
}

namespace weir::adapters {
namespace {

constexpr int mqtt_keepalive_s = 20;
constexpr std::int64_t mqtt_answer_us_max = 20'000'000;
constexpr int mqtt_in_flight_max = 65'535;  // MQTT's maximum, because a broker drops messages when its queue is full
// A batch ends after mqtt_gap_ms without a message. Without that wait, a steady flow would produce a log entry for
// every few messages. Once a batch is mqtt_batch_us_max old, it takes only messages that have already arrived, so a
// backlog still gives full batches on a busy machine.
constexpr int mqtt_gap_ms = 1;
constexpr std::int64_t mqtt_batch_us_max = 50'000;
constexpr int mqtt_first_failure_code = 0x80;
constexpr const char* mqtt_drops_topic = "$SYS/broker/publish/messages/dropped";

// Returns whether a read or write that has just failed with `code` found the connection closed.
bool is_mqtt_closed(int code) {
    return code == MOSQ_ERR_CONN_LOST || code == MOSQ_ERR_NO_CONN ||
           (code == MOSQ_ERR_ERRNO && (errno == EPROTO || errno == EPIPE));
}

void read_user_properties(const mosquitto_property* all, MqttMessage& message) {
    char *name = nullptr, *value = nullptr;
    for (bool skips_first = false; all != nullptr; skips_first = true) {
        all = CLIENT(mosquitto_property_read_string_pair)(all, MQTT_PROP_USER_PROPERTY, &name, &value, skips_first);
        if (all == nullptr) return;
        message.bytes += std::strlen(name) + std::strlen(value);
        if (message.bytes <= limits::message_bytes_max) message.properties.emplace_back(name, value);
        std::free(name);
        std::free(value);
    }
}

}  // namespace

struct MqttReader::State {
    connection::Connection broker;
    std::string client_id;
    bool ends_session = false;
    mosquitto* client = nullptr;
    os::RealClock clock;
    // The callbacks write these.
    MqttSession session;
    std::optional<int> login_code, subscription_code;
    int subscription_id = 0, disconnect_code = 0;
    std::vector<MqttMessage> messages;
    std::size_t bytes = 0;  // of `messages`
    std::uint64_t packets = 0;
    bool has_unsubscribed = false;
    std::optional<std::int64_t> drops;
    std::string trouble;  // what the library has logged

    std::int64_t subscribed_until_us = INT64_MAX;  // when the SUBACK is overdue
    bool has_unacknowledged = false;               // read() has returned messages
    std::optional<Error> loss;  // the connection broke after those messages; acknowledge() reports it

    ~State() { close(); }
    void close() {
        if (client != nullptr) CLIENT(mosquitto_destroy)(std::exchange(client, nullptr));
    }
    int socket() const { return CLIENT(mosquitto_socket)(client); }

    Error failure(std::string_view what) const {
        return make_error(Errc::io, "MQTT: ", what, trouble.empty() ? "" : "; ", trouble);
    }
    Error failure(int code) const {
        if (disconnect_code == MQTT_RC_SESSION_TAKEN_OVER)
            return failure("another client has taken the session over. Check that no copy of this server is running");
        if (disconnect_code >= mqtt_first_failure_code)
            return failure(
                concat("the broker has closed the connection: ", CLIENT(mosquitto_reason_string)(disconnect_code)));
        if (code == MOSQ_ERR_MALFORMED_UTF8 && login_code)
            return failure(concat(
                "the broker has sent a message whose topic or property has a character that MQTT forbids, and sends it "
                "again after each login. Correct the device, and remove that one message from the queue of the client ",
                client_id,
                ". If the broker cannot do that, drop the source and create it again, which loses all waiting ones"));
        if (code == MOSQ_ERR_KEEPALIVE) return failure("the broker has not answered a ping within 20 s");
        if (!is_mqtt_closed(code)) return failure(CLIENT(mosquitto_strerror)(code));
        if (login_code) return failure("the connection to the broker was lost");
        return failure(concat("the broker has closed the connection without an answer. Check whether it needs ",
                              uses_mqtt_tls(broker) ? "a client certificate or no TLS" : "mqtts://",
                              session.is_version_5 ? ", or ?version=3.1.1" : ""));
    }
    Status check(int code) const { return code == MOSQ_ERR_SUCCESS ? Status() : failure(code); }

    void on_message(const mosquitto_message& sent, const mosquitto_property* properties) {
        packets++;
        const std::string_view payload(static_cast<const char*>(sent.payload),
                                       static_cast<std::size_t>(sent.payloadlen));
        if (std::strcmp(sent.topic, mqtt_drops_topic) == 0) {
            drops = number_from<std::int64_t>(payload);
            return;
        }
        MqttMessage& message = messages.emplace_back();
        message.topic = sent.topic;
        message.is_retained = sent.retain;
        message.is_qos_0 = sent.qos == 0;
        message.bytes = message.topic.size() + payload.size();
        read_user_properties(properties, message);
        if (message.bytes <= limits::message_bytes_max) message.payload = payload;
        bytes += message.bytes;
    }

    void set_callbacks() const {
        const auto on_login = [](mosquitto*, void* self, int code, int flags, const mosquitto_property* properties) {
            State& state = *static_cast<State*>(self);
            state.packets++;
            state.login_code = code;
            state.session.existed = (flags & 1) != 0;
            CLIENT(mosquitto_property_read_int32)
            (properties, MQTT_PROP_SESSION_EXPIRY_INTERVAL, &state.session.kept_for_s, false);
        };
        const auto on_subscribed = [](mosquitto*, void* self, int id, int count, const int* codes) {
            State& state = *static_cast<State*>(self);
            state.packets++;
            if (id == state.subscription_id && count == 1) state.subscription_code = codes[0];
        };
        const auto on_sent = [](mosquitto*, void* self, const mosquitto_message* sent, const mosquitto_property* more) {
            static_cast<State*>(self)->on_message(*sent, more);
        };
        const auto on_closed = [](mosquitto*, void* self, int code) {
            static_cast<State*>(self)->disconnect_code = code;
        };
        CLIENT(mosquitto_connect_v5_callback_set)(client, on_login);
        CLIENT(mosquitto_subscribe_callback_set)(client, on_subscribed);
        CLIENT(mosquitto_message_v5_callback_set)(client, on_sent);
        CLIENT(mosquitto_disconnect_callback_set)(client, on_closed);
        // Only the log says why TLS has failed.
        CLIENT(mosquitto_log_callback_set)
        (client, [](mosquitto*, void* self, int level, const char* text) {
            std::string& first = static_cast<State*>(self)->trouble;
            if (level == MOSQ_LOG_ERR && first.empty()) first = text;
        });
    }

    Status use_tls() const {
        for (const std::string* file : {&broker.ca_file, &broker.cert_file, &broker.key_file})
            if (!file->empty() && ::access(file->c_str(), R_OK) != 0)
                return failure(concat(*file, " cannot be read: ", std::strerror(errno)));
        const auto or_null = [](const std::string& file) { return file.empty() ? nullptr : file.c_str(); };
        const std::string trusted = broker.ca_file.empty() ? tls::system_bundle() : broker.ca_file;
        if (trusted.empty()) TRY(check(CLIENT(mosquitto_int_option)(client, MOSQ_OPT_TLS_USE_OS_CERTS, 1)));
        // The library wants a file or a folder. Without the callback, OpenSSL would ask a terminal for a passphrase.
        return check(CLIENT(mosquitto_tls_set)(client, or_null(trusted), trusted.empty() ? "/etc/ssl/certs" : nullptr,
                                               or_null(broker.cert_file), or_null(broker.key_file),
                                               [](char*, int, int, void*) { return 0; }));
    }

    // Opens the socket, and queues CONNECT.
    Status connect() {
        TRY(os::load_client("libmosquitto.so.1", "libmosquitto1"));
        CLIENT(mosquitto_lib_init)();
        close();
        login_code.reset();
        trouble.clear();
        disconnect_code = 0;
        client = CLIENT(mosquitto_new)(client_id.c_str(), ends_session, this);
        if (client == nullptr) return failure(std::strerror(errno));
        set_callbacks();
        TRY(check(CLIENT(mosquitto_threaded_set)(client, true)));
        const int version = session.is_version_5 ? MQTT_PROTOCOL_V5 : MQTT_PROTOCOL_V311;
        TRY(check(CLIENT(mosquitto_int_option)(client, MOSQ_OPT_PROTOCOL_VERSION, version)));
        TRY(check(CLIENT(mosquitto_int_option)(client, MOSQ_OPT_RECEIVE_MAXIMUM, mqtt_in_flight_max)));
        TRY(check(CLIENT(mosquitto_int_option)(client, MOSQ_OPT_TCP_NODELAY, 1)));
        if (broker.parts.user.empty() && !broker.secret.empty())
            return failure("a password needs a user in the url: mqtt://USER@HOST");
        if (!broker.parts.user.empty())
            TRY(check(CLIENT(mosquitto_username_pw_set)(client, broker.parts.user.c_str(),
                                                        broker.secret.empty() ? nullptr : broker.secret.c_str())));
        if (uses_mqtt_tls(broker)) TRY(use_tls());
        const os::HostPort address = connection::mqtt_address(broker.parts.hosts, uses_mqtt_tls(broker)).value();
        mosquitto_property* properties = nullptr;
        if (session.is_version_5 && !ends_session)
            TRY(check(
                CLIENT(mosquitto_property_add_int32)(&properties, MQTT_PROP_SESSION_EXPIRY_INTERVAL, mqtt_session_s)));
        const int code = CLIENT(mosquitto_connect_bind_v5)(client, address.host.c_str(), address.port, mqtt_keepalive_s,
                                                           nullptr, properties);
        Status connected =
            code == MOSQ_ERR_SUCCESS
                ? Status()
                : failure(concat("cannot connect to ", broker.parts.hosts, ": ", CLIENT(mosquitto_strerror)(code)));
        CLIENT(mosquitto_property_free_all)(&properties);
        return connected;
    }

    int await_socket(short events, int timeout_ms) const {
        pollfd watched{socket(), events, 0};
        return ::poll(&watched, 1, timeout_ms) > 0 ? watched.revents : 0;
    }

    // Sends all that is queued. The library writes each PUBACK by itself, so the cork joins them into few segments.
    Status flush() {
        CHECK(!has_unacknowledged);
        CHECK(messages.empty());  // their PUBACKs are in the queue
        const auto cork = [this](int is_on) { ::setsockopt(socket(), IPPROTO_TCP, TCP_CORK, &is_on, sizeof is_on); };
        const std::int64_t until_us = clock.monotonic_us() + mqtt_answer_us_max;
        while (socket() >= 0 && CLIENT(mosquitto_want_write)(client)) {
            if (clock.monotonic_us() > until_us) return failure("the broker has stopped reading");
            if (await_socket(POLLOUT, 100) == 0) continue;
            cork(1);
            TRY(check(CLIENT(mosquitto_loop_write)(client, 1)));
            if (socket() >= 0) cork(0);
        }
        return {};
    }

    // Handles packets that have arrived, or else waits up to `timeout_ms` for data. Returns the library's code, or
    // nullopt on a timeout. It reads before it waits, because TLS may have buffered packets that poll() does not show.
    std::optional<int> receive(int timeout_ms) {
        const std::uint64_t before = packets;
        const int code = socket() < 0 ? MOSQ_ERR_NO_CONN : CLIENT(mosquitto_loop_read)(client, 1);
        if (code != MOSQ_ERR_SUCCESS || packets != before || socket() < 0) return code;
        return await_socket(POLLIN, timeout_ms) != 0 ? std::optional(code) : std::nullopt;
    }

    Status await_login() {
        const std::int64_t until_us = clock.monotonic_us() + mqtt_answer_us_max;
        for (bool was_closed = false; !login_code;) {
            if (clock.monotonic_us() > until_us) return failure("the broker has not answered within 20 s");
            TRY(flush());
            const int code = receive(10).value_or(MOSQ_ERR_SUCCESS);
            // A broker that supports only MQTT 3.1.1 refuses with a short CONNACK, which the library reports as
            // malformed.
            if (!login_code && session.is_version_5 && (code == MOSQ_ERR_PROTOCOL || code == MOSQ_ERR_MALFORMED_PACKET))
                login_code = MQTT_RC_UNSUPPORTED_PROTOCOL_VERSION;
            if (login_code) break;
            TRY(check(code));
            // The library goes on with a TLS handshake although the socket is closed.
            if (char next = 0;
                ::recv(socket(), &next, 1, MSG_PEEK | MSG_DONTWAIT) == 0 && std::exchange(was_closed, true))
                return failure(MOSQ_ERR_CONN_LOST);
        }
        return {};
    }
};

MqttReader::MqttReader(const connection::Connection& broker, const std::string& client_id)
    : state_(std::make_unique<State>()) {
    state_->broker = broker;
    state_->client_id = client_id;
    state_->session.is_version_5 = broker.parts.option("version") != "3.1.1";
}

MqttReader::~MqttReader() = default;

Result<std::unique_ptr<MqttReader>> MqttReader::open(const connection::Connection& broker,
                                                     const std::string& client_id) {
    std::unique_ptr<MqttReader> reader(new MqttReader(broker, client_id));
    TRY(reader->state_->connect());
    return reader;
}

Result<MqttSession> MqttReader::log_in() {
    State& state = *state_;
    TRY(state.await_login());
    if (state.login_code == MQTT_RC_UNSUPPORTED_PROTOCOL_VERSION && state.broker.parts.option("version").empty()) {
        state.session.is_version_5 = false;
        TRY(state.connect());
        TRY(state.await_login());
    }
    const int code = state.login_code.value();
    CLIENT(mosquitto_log_callback_set)(state.client, nullptr);  // avoids formatting two log lines per message
    if (code == 0) return state.session;
    return state.failure(concat("the broker has refused the login: ", code >= mqtt_first_failure_code
                                                                          ? CLIENT(mosquitto_reason_string)(code)
                                                                          : CLIENT(mosquitto_connack_string)(code)));
}

Status MqttReader::subscribe(const std::string& filter) {
    State& state = *state_;
    state.subscribed_until_us = state.clock.monotonic_us() + mqtt_answer_us_max;
    const int options = state.session.is_version_5 ? MQTT_SUB_OPT_SEND_RETAIN_NEW : 0;
    return state.check(
        CLIENT(mosquitto_subscribe_v5)(state.client, &state.subscription_id, filter.c_str(), 1, options, nullptr));
}

bool MqttReader::is_subscribed() const {
    return state_->subscription_code.value_or(mqtt_first_failure_code) < mqtt_first_failure_code;
}

Result<std::vector<MqttMessage>> MqttReader::read(int timeout_ms, std::size_t count_max, std::size_t bytes_max) {
    State& state = *state_;
    if (state.messages.empty()) TRY(state.flush());  // over TLS, messages can arrive with the CONNACK
    const std::optional<int> code_before = state.subscription_code;
    const std::optional<std::int64_t> drops_before = state.drops;
    std::int64_t until_us = state.clock.monotonic_us() + std::int64_t{timeout_ms} * 1000;
    for (bool has_any = false; state.messages.size() < count_max && state.bytes < bytes_max;) {
        const std::int64_t now_us = state.clock.monotonic_us();
        const bool has_news =
            !state.messages.empty() || state.subscription_code != code_before || state.drops != drops_before;
        if (has_news && !std::exchange(has_any, true)) until_us = now_us + mqtt_batch_us_max;
        const bool is_due = now_us >= until_us;
        if (is_due && state.messages.empty()) break;
        const int wait_ms = has_any ? mqtt_gap_ms : timeout_ms;
        const std::optional<int> code = state.receive(is_due ? 0 : wait_ms);
        if (!code) break;
        if (*code == MOSQ_ERR_SUCCESS) continue;
        // After a parse error, the batch is discarded. The broker resends the bad packet and the messages before it
        // after each login, so returning those messages would store them again each time.
        if (state.messages.empty() || !is_mqtt_closed(*code)) return state.failure(*code);
        state.loss = state.failure(*code);
        break;
    }
    if (state.subscription_code && !is_subscribed())
        return state.failure(concat("the broker has refused the subscription: ",
                                    CLIENT(mosquitto_reason_string)(state.subscription_code.value()),
                                    ". Check that this user may read the topics"));
    if (!state.subscription_code && state.messages.empty() && state.clock.monotonic_us() > state.subscribed_until_us)
        return state.failure("the broker has not answered the subscription within 20 s");
    state.has_unacknowledged = !state.messages.empty();
    state.bytes = 0;
    return std::exchange(state.messages, {});
}

Status MqttReader::acknowledge() {
    State& state = *state_;
    if (state.loss) return *state.loss;
    state.has_unacknowledged = false;
    TRY(state.flush());
    return state.check(CLIENT(mosquitto_loop_misc)(state.client));
}

// A broker may discard what it has not yet read when the connection ends, even after a DISCONNECT. It reads packets in
// their order, so its response to a later request shows that it has the PUBACKs. This request changes nothing.
void MqttReader::close() {
    State& state = *state_;
    CLIENT(mosquitto_unsubscribe_callback_set)
    (state.client, [](mosquitto*, void* self, int) {
        static_cast<State*>(self)->has_unsubscribed = true;
        static_cast<State*>(self)->packets++;
    });
    if (CLIENT(mosquitto_unsubscribe)(state.client, nullptr, state.client_id.c_str()) == MOSQ_ERR_SUCCESS &&
        state.flush()) {
        const std::int64_t until_us = state.clock.monotonic_us() + mqtt_answer_us_max;
        while (!state.has_unsubscribed && state.clock.monotonic_us() < until_us &&
               state.receive(100).value_or(MOSQ_ERR_SUCCESS) == MOSQ_ERR_SUCCESS)
            state.messages.clear();  // their PUBACKs are never sent
    }
    state.close();
}

// The count is a retained message, so the broker sends it again for each SUBSCRIBE.
Status MqttReader::ask_for_drops() {
    return state_->check(CLIENT(mosquitto_subscribe)(state_->client, nullptr, mqtt_drops_topic, 0));
}

std::optional<std::int64_t> MqttReader::drops() const {
    return state_->drops;
}

// A clean session replaces the old one, and ends with its connection.
Status end_mqtt_session(const connection::Connection& broker, const std::string& client_id) {
    MqttReader reader(broker, client_id);
    MqttReader::State& state = *reader.state_;
    state.ends_session = true;
    TRY(state.connect());
    TRY(reader.log_in());
    TRY(state.check(CLIENT(mosquitto_disconnect)(state.client)));
    return state.flush();
}

// The test logs in without a clean session. A broker may use the user name as the client id, and a clean login would
// then end the session of a source.
Result<std::string> test_mqtt(const connection::Connection& broker) {
    const std::string client_id = "weir" + to_hex(bytes_of(le64(os::random_u64())));
    const MqttSession session = TRY(TRY(MqttReader::open(broker, client_id))->log_in());
    if (!session.existed) TRY(end_mqtt_session(broker, client_id));
    return concat("a broker with MQTT ", session.is_version_5 ? "5" : "3.1.1");
}

}  // namespace weir::adapters
