// Connections that stay: tails and WebSockets, on the loop's side.
#include "cluster/shard_calls.h"
#include "http/detail/loop.h"
#include "http/detail/media_type.h"
#include "http/live/ws_handshake.h"
#include "http/serving/token_check.h"

#include <utility>

namespace weir::http {

constexpr std::int64_t socket_ping_us = 15'000'000;    // keeps proxies that end silent connections from it
constexpr std::int64_t socket_silent_us = 45'000'000;  // of a peer that answers no ping: it has gone

void Loop::start_live(Connection& c) {
    const RequestHead& head = c.parser->head();
    const bool is_socket = c.route->id == RouteId::socket;
    LiveOpen open;
    open.connection = c.id;
    open.route = c.route->id;
    open.parameter = std::exchange(c.live_parameter, {});
    open.query = query_of(head.target);
    open.last_event_id = head.last_event_id;
    open.headers = concat(c.cors, "X-Accel-Buffering: no\r\n", interface_lines);
    open.who = c.who();
    open.key = c.caller.name;
    open.peer = c.caller.peer;
    open.streams = c.caller.streams;
    open.grant = c.grant;
    if (c.grant != nullptr) open.token_secret = token_secret(options_, *rules_);
    open.is_event_source = is_accepted(head.accept, "text/event-stream");
    open.head_only = c.head_only;
    open.keep_alive = c.keep_alive;
    open.http10 = c.http10;
    open.flow = c.flow = std::make_shared<Flow>();
    c.flow->credits.set_wake([live = &live_, id = c.id] { live->credited(id); });
    c.is_live = true;
    live_.open(std::move(open));  // before the first write: that may find that the client has gone, and says so
    if (!is_socket) return;
    std::string accepted = accept_upgrade(head, date_);
    const std::int64_t now = parts_.clock.monotonic_us();
    if (c.guest == nullptr) metrics_.answered(RouteId::socket, 101, static_cast<double>(now - c.began_us) / 1e6);
    c.state = ConnectionState::upgraded;
    c.socket = std::make_unique<WebSocket>();
    c.socket->heard_us = c.socket->pinged_us = now;
    c.parser.reset();  // frames from here on
    write(c, std::move(accepted), false);
}

// What a client sends over its WebSocket; everything is used up.
void Loop::on_socket_bytes(Connection& c, std::string_view bytes) {
    c.socket->heard_us = parts_.clock.monotonic_us();
    while (c.state == ConnectionState::upgraded) {
        WsDecoder::Put put = c.socket->decoder.put(bytes);
        bytes.remove_prefix(put.consumed);
        if (put.failure == WsClose::too_big)
            return close_socket(c, *put.failure, concat("a message has at most ", ws_message_bytes_max, " bytes"));
        if (put.failure) return close_socket(c, *put.failure, "invalid WebSocket frame");
        if (!put.message) break;
        switch (put.message->opcode) {
            case WsOpcode::text:
                if (cluster::is_sharded(options_.shards) && passes_.take_message(c, put.message->bytes)) break;
                live_.text(c.id, c.flow, std::move(put.message->bytes));
                break;
            case WsOpcode::ping:
                if (c.unsent_bytes > pong_unsent_max) break;  // the latest that is answered stands for those before it
                write(c, ws_frame(WsOpcode::pong, put.message->bytes), false);
                break;
            case WsOpcode::pong:
                break;
            case WsOpcode::close:
                return close_socket(c, WsClose::normal, {});
            case WsOpcode::binary:
            case WsOpcode::continuation:
                return close_socket(c, WsClose::unsupported, "only text messages are supported");
        }
    }
    if (c.state == ConnectionState::upgraded && c.flow->incoming.load() > Flow::incoming_max) c.set_reading(false);
}

void Loop::close_socket(Connection& c, WsClose code, std::string_view reason) {
    write(c, ws_close_frame(code, reason), false);
    end_socket(c);
}

// The last frame is with the socket: what the client still sends is thrown away for a moment.
void Loop::end_socket(Connection& c) {
    if (c.state == ConnectionState::closed) return;
    c.flow->credits.post(std::int64_t(Flow::gone));
    c.flow.reset();
    c.socket.reset();
    linger(c);
}

void Loop::tick_socket(Connection& c, std::int64_t now_us) {
    WebSocket& socket = *c.socket;
    // The system takes megabytes for a slow reader, who comes to a ping behind them in minutes.
    if (c.link->has_unacknowledged_output()) socket.heard_us = now_us;
    if (now_us - socket.heard_us > socket_silent_us) {
        metrics_.refused(Refusal::idle_time);
        return close(c);
    }
    if (now_us - socket.pinged_us < socket_ping_us) return;
    socket.pinged_us = now_us;
    write(c, ws_frame(WsOpcode::ping, {}), false);
}

void Loop::on(SocketRoom&& mail) {
    Connection* c = find(mail.connection);
    if (c == nullptr || c->state != ConnectionState::upgraded || c->reading) return;
    c->socket->heard_us = parts_.clock.monotonic_us();  // it was this end that did not listen
    c->set_reading(true);
}

}  // namespace weir::http
