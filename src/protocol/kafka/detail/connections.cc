#include "kafka/detail/connections.h"

#include "base/check.h"
#include "obs/log.h"
#include "record/json.h"
#include "tls/session.h"

#include <algorithm>
#include <utility>

namespace weir::kafka {
namespace {

constexpr std::size_t overlapping_max = 16;
constexpr std::int64_t slowed_after_us = 500'000;
// The byte limit is for one connection. The batch limit is for all connections together.
constexpr std::size_t slowed_bytes_max = 256 * limits::kib, slowed_batches_max = 4096;
constexpr std::size_t unsent_bytes_max = 64 * limits::kib;
constexpr std::size_t first_frame_bytes = 2 * limits::mib;  // reserved at once; the rest when these have arrived
constexpr std::int64_t warn_every_us = 10'000'000;

constexpr int ticks_a_second = 10;
constexpr int login_ticks_max = 10 * ticks_a_second;
constexpr int ended_ticks_max = 30 * ticks_a_second;
constexpr int patient_ticks_max = 120 * ticks_a_second;  // to send a MiB, or to take a response
constexpr int hurried_ticks_max = 10 * ticks_a_second;   // the same while others wait for memory

// In the order of Connections::Cause.
constexpr std::array<const char*, 6> cause_names{"connections", "tls", "protocol", "login", "memory", "deadline"};

// IPv4 clients of a socket on [::] must get an address that they can use.
os::HostPort plain_address(const os::SocketAddress& address) {
    os::HostPort plain = address.host_port();
    constexpr std::string_view mapped = "::ffff:";
    if (plain.host.starts_with(mapped) && plain.host.find('.') != std::string::npos) plain.host.erase(0, mapped.size());
    return plain;
}

Key key_of_frame(std::string_view frame) {
    return static_cast<Key>(Reader(frame, 0, false).i16());
}

bool is_part_of_login(Key key) {
    return key == Key::api_versions || key == Key::sasl_handshake || key == Key::sasl_authenticate;
}

// What a client probably meant, by the four bytes that should be a size.
std::string bad_size_text(std::string_view size, std::size_t bytes_max) {
    if (size.starts_with("\x16\x03")) return "the client uses TLS, and kafka.tls is off";
    if (size == "GET " || size == "POST" || size == "PUT " || size == "HEAD") return "this port takes Kafka, not HTTP";
    return concat("a request is empty, or larger than ", bytes_max, " bytes");
}

}  // namespace

Connections::Connections(const Parts& parts) : parts_(parts) {
    obs::Metrics& metrics = parts.metrics;
    for (std::size_t i = 0; i < closed_.size(); ++i)
        closed_[i] = metrics.counter("weir_kafka_closed_total", "Kafka connections that the server ended, by reason.",
                                     {{"reason", cause_names.at(i)}});
    for (const Api& api : apis())
        requests_.push_back(
            metrics.counter("weir_kafka_requests_total", "Kafka requests, by their name.", {{"request", api.name}}));
    received_bytes_ = metrics.counter("weir_kafka_received_bytes_total", "Bytes of Kafka requests.");
    sent_bytes_ = metrics.counter("weir_kafka_sent_bytes_total", "Bytes of Kafka responses.");
    open_ = metrics.gauge("weir_kafka_connections", "Open connections to the Kafka port.");
}

Status Connections::listen(Options options, net::Bound bound) {
    net_ = TRY(net::Loop::open({.connections_max = options.connections_max,
                                .certificate = std::exchange(options.certificate, nullptr),
                                .buffers = &buffers_},
                               *this, parts_.clock));
    net_->serve(std::move(bound), {options.listener.uses_tls, false});
    keys_ = options.keys;
    broker_ = std::make_unique<Broker>(std::move(options), parts_, *net_, buffers_);
    return {};
}

void Connections::run() {
    broker_->start();
    net_->run();
    broker_->join_threads();
}

void Connections::change_keys(const std::vector<auth::ApiKey>& keys) {
    for (auto& [id, peer] : peers_) {
        if (peer.login->is_done && !auth::is_still_valid(peer.login->client->caller.name, keys_, keys))
            close(peer, Cause::login, "its API key was revoked or changed");
    }
    // A higher rate limit must not leave clients waiting under the old one.
    if (keys != keys_)
        for (auto& [id, peer] : peers_)
            peer.muted_until_us = 0;
    keys_ = keys;
    broker_->auth.change(keys);
}

void Connections::on_accept(net::Connection& connection) {
    Peer& peer = peers_.try_emplace(connection.id(), connection).first->second;
    peer.input = broker_->budget.lease(intake::Account::bodies);
    peer.unsent = broker_->budget.lease(intake::Account::unsent);
    peer.answers = broker_->budget.lease(intake::Account::answers);
    open_.set(static_cast<double>(peers_.size()));
}

void Connections::on_handshake(net::Connection& connection) {
    Peer& peer = peers_.at(connection.id());
    peer.session = broker_->budget.lease(intake::Account::buffers);
    if (!broker_->budget.hold_buffers(peer.session, tls::handshake_bytes))
        close(peer, Cause::memory, "too many TLS handshakes at once");
}

void Connections::on_open(net::Connection& connection) {
    Peer& peer = peers_.at(connection.id());
    if (broker_->options.listener.uses_tls)
        peer.session = broker_->budget.lease(intake::Account::sessions, tls::session_bytes);
    const os::HostPort from = plain_address(connection.peer());
    Client client{{}, from.host, plain_address(connection.local())};
    client.caller.peer = from.text();
    peer.login->is_done = !broker_->auth.has_keys() && broker_->auth.identify({}, "Kafka", client.caller);
    peer.login->client = std::make_shared<const Client>(std::move(client));
}

void Connections::on_bytes(net::Connection& connection, std::string_view bytes) {
    Peer& peer = peers_.at(connection.id());
    received_bytes_.add(static_cast<double>(bytes.size()));
    while (!bytes.empty() && connection.is_open()) {
        const bool has_size = peer.size.size() == sizeof(be32);
        const std::string_view piece =
            bytes.substr(0, has_size ? peer.frame_bytes - peer.received_bytes : sizeof(be32) - peer.size.size());
        bytes.remove_prefix(piece.size());
        if (!has_size) {
            peer.size += piece;
            if (peer.size.size() == sizeof(be32) && !begin_frame(peer)) return;
            continue;
        }
        if (peer.received_bytes == peer.frame.size()) {  // else it has arrived in read_space()
            extend_frame(peer, piece.size());
            piece.copy(&peer.frame[peer.received_bytes], piece.size());
        } else {
            CHECK(piece.data() == &peer.frame[peer.received_bytes]);
        }
        if (peer.received_bytes % limits::mib + piece.size() >= limits::mib) peer.frame_ticks = 0;
        peer.received_bytes += piece.size();
        if (peer.received_bytes < peer.frame_bytes) continue;
        peer.received_bytes = 0;
        peer.waiting.push_back(std::exchange(peer.frame, {}));
        peer.size.clear();
        peer.frame_ticks = 0;
    }
}

bool Connections::begin_frame(Peer& peer) {
    const std::int32_t said = Reader(peer.size, 0, false).i32();
    // Requests that were sent without waiting for the end of SASL count as anonymous.
    const std::size_t bytes_max = peer.login->is_done ? request_bytes_max : login_bytes_max;
    if (said <= 0 || static_cast<std::size_t>(said) > bytes_max) {
        close(peer, Cause::protocol, bad_size_text(peer.size, bytes_max));
        return false;
    }
    peer.frame_bytes = static_cast<std::size_t>(said);
    peer.frame.reserve(std::min(peer.frame_bytes, first_frame_bytes) + record::JsonDecoder::padding_bytes);
    return true;
}

void Connections::extend_frame(Peer& peer, std::size_t bytes) {
    if (peer.frame.size() + bytes > first_frame_bytes)
        peer.frame.reserve(peer.frame_bytes + record::JsonDecoder::padding_bytes);
    peer.frame.resize(peer.frame.size() + bytes);
    hold(peer, bytes, 0);
}

// The space grows with what has arrived, so that a client cannot hold memory by only announcing a size.
std::span<char> Connections::read_space(net::Connection& connection) {
    Peer& peer = peers_.at(connection.id());
    if (peer.received_bytes >= small_request_bytes && peer.received_bytes == peer.frame.size() &&
        held_bytes_ <= request_share_bytes / 2)
        extend_frame(peer, std::min({peer.frame_bytes - peer.received_bytes, 4 * peer.received_bytes, limits::mib}));
    return std::span(peer.frame).subspan(peer.received_bytes);
}

// Whole requests are still served: a producer with acks=0 closes right after its last one.
void Connections::on_end(net::Connection& connection, bool /*is_cut*/) {
    Peer& peer = peers_.at(connection.id());
    peer.has_ended = true;
    for (const Running& running : peer.running)
        running.call->is_abandoned = true;
}

void Connections::on_progress(net::Connection& connection) {
    Peer& peer = peers_.at(connection.id());
    if (connection.unsent_bytes() < peer.unsent.bytes()) peer.unsent_ticks = 0;
    advance(peer);
}

void Connections::on_refused(net::Connection& connection, net::Refusal reason, const std::string& why) {
    note(reason == net::Refusal::connections ? Cause::connections
         : reason == net::Refusal::tls       ? Cause::tls
                                             : Cause::protocol,
         connection, why);
}

void Connections::on_closed(net::Connection& connection) {
    on_end(connection, true);
    held_bytes_ -= peers_.at(connection.id()).held_bytes;
    peers_.erase(connection.id());
    if (favoured_ == connection.id()) favoured_ = 0;
    open_.set(static_cast<double>(peers_.size()));
}

std::size_t Connections::next_read_bytes() const {
    return held_bytes_ > request_share_bytes ? small_request_bytes : net::read_bytes_max;
}

void Connections::on_tick() {
    broker_->on_tick();
    for (auto& [id, peer] : peers_) {
        if (!peer.connection.is_open()) continue;
        check_deadlines(peer);
        advance(peer);
    }
}

void Connections::on_drain() {
    for (auto& [id, peer] : peers_)
        on_end(peer.connection, true);
    broker_->on_drain();
    for (auto& [id, peer] : peers_)
        advance(peer);
}

void Connections::advance(Peer& peer) {
    net::Connection& connection = peer.connection;
    while (connection.is_open() && !peer.running.empty() && peer.running.front().response) {
        Running done = std::move(peer.running.front());
        peer.running.pop_front();
        peer.first_running++;
        hold(peer, 0, done.bytes);
        if (done.call->throttle_ms > 0)
            peer.muted_until_us = parts_.clock.monotonic_us() + std::int64_t{done.call->throttle_ms} * 1000;
        Response& response = done.response.value();
        for (Piece& piece : response.pieces) {
            sent_bytes_.add(static_cast<double>(piece.bytes.size() + piece.then_from_file.bytes));
            if (!piece.bytes.empty()) connection.write_owned(std::move(piece.bytes));
            connection.write_file(std::move(piece.then_from_file));
        }
        if (response.then == Response::Then::go_on) continue;
        if (!response.why.empty()) note(Cause::protocol, connection, response.why);
        connection.finish();
    }
    while (connection.is_open() && may_begin(peer))
        begin(peer);
    peer.unsent.resize(connection.unsent_bytes());
    peer.answers.resize(connection.unsent_bytes());
    if (!connection.is_open()) return;
    if (peer.has_ended && peer.running.empty() && peer.waiting.empty()) return connection.finish();
    std::size_t input_bytes = peer.frame.size();
    for (const std::string& frame : peer.waiting)
        input_bytes += frame.size();
    const bool has_room = broker_->budget.hold_body(peer.input, input_bytes) && held_bytes_ <= request_share_bytes;
    if (favoured_ == connection.id() && peer.held_bytes < small_request_bytes) favoured_ = 0;
    peer.is_reading = may_read(peer, has_room);
    connection.set_reading(peer.is_reading);
}

bool Connections::may_begin(const Peer& peer) const {
    if (peer.waiting.empty() || peer.connection.unsent_bytes() > unsent_bytes_max) return false;
    if (is_muted(peer)) return false;
    return peer.running.empty() || (may_overlap(peer) && peer.running.back().call->header.api->key == Key::produce &&
                                    key_of_frame(peer.waiting.front()) == Key::produce);
}

// Backpressure delays a request for a time that counts from its arrival at the shard. If the requests behind it stayed
// in the socket, their delays would add up until the client timed out. So once the oldest request is slow, more small
// requests may begin, and their delays overlap.
bool Connections::may_overlap(const Peer& peer) const {
    if (peer.running.size() < overlapping_max) return true;
    return parts_.clock.monotonic_us() - peer.running.front().began_us >= slowed_after_us &&
           peer.running.size() < slowed_batches_max && broker_->batches.waiting_count() < slowed_batches_max &&
           peer.held_bytes < slowed_bytes_max;
}

bool Connections::is_muted(const Peer& peer) const {
    return peer.muted_until_us != 0 && !peer.has_ended && parts_.clock.monotonic_us() < peer.muted_until_us;
}

bool Connections::mute_for_debt(Peer& peer) {
    const auth::Meter* meter = peer.login->client->caller.meter;
    if (meter == nullptr || !meter->is_limited()) return false;
    const std::int64_t now_us = parts_.clock.monotonic_us();
    peer.muted_until_us = now_us + meter->wait_us(now_us);
    return peer.muted_until_us > now_us;
}

void Connections::begin(Peer& peer) {
    const bool is_produce = peer.login->is_done && key_of_frame(peer.waiting.front()) == Key::produce;
    // A new connection must not be a way around the limit. But its request waits in memory that all keys share, so it
    // goes ahead, and adds to the debt, if waiting could stop the other connections.
    const bool may_wait = held_bytes_ <= request_share_bytes / 2 && favoured_ != peer.connection.id();
    if (is_produce && !std::exchange(peer.has_produced, true) && may_wait && mute_for_debt(peer)) return;
    std::string frame = std::move(peer.waiting.front());
    peer.waiting.pop_front();
    if (peer.login->next == Login::Step::bare_token) {
        hold(peer, 0, frame.size());
        const Result<std::string> token = log_in(broker_->auth, *peer.login, frame);
        if (!token) return peer.connection.close();
        return peer.connection.write(
            concat(bytes_of(be32(static_cast<std::int32_t>(token.value().size()))), token.value()));
    }
    if (!peer.login->is_done && !is_part_of_login(key_of_frame(frame))) {
        broker_->auth.note(auth::Failure::missing, peer.login->client->caller, "Kafka");
        return close(peer, Cause::login,
                     "this server has API keys: use SASL PLAIN or SCRAM, with a key's name and the key");
    }
    const auto deliver = [this, id = peer.connection.id(),
                          number = peer.first_running + peer.running.size()](Response response) {
        net_->post(
            [this, id, number, made = std::move(response)]() mutable { on_response(id, number, std::move(made)); });
    };
    const auto call = std::make_shared<Call>(*broker_, peer.login, deliver);
    call->connection = peer.connection.id();
    call->body = std::move(frame);
    call->memory = broker_->budget.lease(intake::Account::bodies, call->body.size());
    call->is_abandoned = peer.has_ended;
    const Result<Request> request = parse_request(call->body);
    if (!request) return close(peer, Cause::protocol, request.error().detail);
    call->header = request.value().header;
    requests_[static_cast<std::size_t>(call->header.api - apis().data())].add();
    const std::size_t bytes = call->body.size();
    if (cluster::is_sharded(broker_->options.shards) && call->header.api->needs_survey) {
        broker_->survey([call, action = request.value().action](SurveyPtr survey) {
            call->survey = std::move(survey);
            action(call);
        });
    } else {
        request.value().action(call);
    }
    if (is_produce) mute_for_debt(peer);  // before the response, because the next requests would overlap
    // The events of a Produce are somewhere in memory until its response, whatever has become of its body.
    const std::size_t held = call->header.api->key == Key::produce ? bytes : call->memory.bytes();
    hold(peer, held, bytes);
    peer.running.push_back({call, held, parts_.clock.monotonic_us()});
}

void Connections::on_response(std::uint64_t id, std::uint64_t number, Response response) {
    const auto found = peers_.find(id);
    if (found == peers_.end()) return;
    Peer& peer = found->second;
    const bool was_short = held_bytes_ > request_share_bytes;
    peer.running.at(number - peer.first_running).response = std::move(response);
    advance(peer);
    if (!was_short || held_bytes_ > request_share_bytes) return;
    for (auto& [other_id, other] : peers_)
        if (!other.is_reading) advance(other);
}

bool Connections::may_read(const Peer& peer, bool has_room) {
    if (peer.has_ended || !peer.waiting.empty() || is_muted(peer)) return false;
    if (has_room || peer.held_bytes < small_request_bytes) return true;
    // Unfinished requests may hold all of the memory, so one of them must be able to finish.
    if (!peer.running.empty()) return false;
    if (favoured_ == 0) favoured_ = peer.connection.id();
    return favoured_ == peer.connection.id();
}

void Connections::check_deadlines(Peer& peer) {
    if (!peer.login->is_done && ++peer.anonymous_ticks > login_ticks_max)
        return close(peer, Cause::login, "no SASL login within 10 s");
    if (peer.has_ended && ++peer.ended_ticks > ended_ticks_max) return peer.connection.close();
    if (peer.is_reading && !peer.size.empty() &&
        ++peer.frame_ticks > (favoured_ != 0 ? hurried_ticks_max : patient_ticks_max))
        return close(peer, Cause::deadline, "a request arrives too slowly");
    peer.unsent_ticks = peer.connection.unsent_bytes() == 0 ? 0 : peer.unsent_ticks + 1;
    if (peer.unsent_ticks > hurried_ticks_max &&
        (peer.unsent_ticks > patient_ticks_max || !broker_->has_room_to_fetch(limits::mib)))
        close(peer, Cause::deadline, "the client does not read its response");
}

void Connections::hold(Peer& peer, std::size_t more, std::size_t less) {
    peer.held_bytes = peer.held_bytes + more - less;
    held_bytes_ = held_bytes_ + more - less;
}

void Connections::note(Cause cause, const net::Connection& connection, const std::string& why) {
    closed_[static_cast<std::size_t>(cause)].add();
    const std::int64_t now_us = parts_.clock.monotonic_us();
    if (now_us < next_warning_us_) return;
    next_warning_us_ = now_us + warn_every_us;
    obs::log(obs::Level::warning, "kafka_connection_closed",
             {{"peer", plain_address(connection.peer()).text()}, {"why", why}});
}

void Connections::close(Peer& peer, Cause cause, const std::string& why) {
    note(cause, peer.connection, why);
    peer.connection.close();
}

}  // namespace weir::kafka
