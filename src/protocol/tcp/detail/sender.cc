// One connection: reading at the pace of the intake, acknowledging, closing.
#include "auth/meter.h"
#include "net/proxy_header.h"
#include "record/json_string.h"
#include "record/time.h"
#include "tcp/detail/loop.h"
#include "tls/session.h"

namespace weir::tcp {
namespace {

constexpr std::size_t backlog_bytes_max = 2 * batch_bytes_max;  // one batch is stored while the next one arrives
constexpr std::int64_t long_line_us_max = 30'000'000;           // while memory is short

// Why a connection with these first bytes is refused; "" if it is not.
std::string other_protocol(std::string_view opening, const Listener& listener) {
    if (net::begins_proxy_header(opening))
        return listener.proxy_protocol ? "a second PROXY protocol header came: only the last proxy may send one"
                                       : net::unexpected_proxy_header;
    const std::string takes = concat("this port takes ", format_name(listener.format));
    if (opening.starts_with("\x16\x03")) return takes + " without TLS";
    // Any web page can make a browser send an HTTP request with lines of JSON to a port on its machine.
    for (const std::string_view start : {"GET /", "HEAD /", "POST /", "PUT /", "OPTIONS /"})
        if (opening.starts_with(start)) return takes + ", not HTTP";
    return {};
}

}  // namespace

void Loop::on_accept(net::Connection& connection) {
    Port& port = ports_[connection.port()];
    Sender& sender = senders_.try_emplace(id_of(connection), connection, port.listener->format).first->second;
    sender.id = id_of(connection);
    sender.port = &port;
    sender.memory = budget_.lease(intake::Account::bodies);
    sender.address = source_text(connection.peer());
    connections_.set(static_cast<double>(senders_.size()));
    if (port.listener->allows(connection.peer())) return;
    refuse(port, Refusal::address, sender.address + " is not in `from`");
    connection.close();
}

void Loop::on_handshake(net::Connection& connection) {
    Sender& sender = sender_of(connection);
    sender.session = budget_.lease(intake::Account::buffers);
    if (budget_.hold_buffers(sender.session, tls::handshake_bytes)) return;
    refuse(*sender.port, Refusal::memory, "too many TLS handshakes at once");
    connection.close();
}

void Loop::on_open(net::Connection& connection) {
    Sender& sender = sender_of(connection);
    if (sender.port->listener->uses_tls) sender.session = budget_.lease(intake::Account::sessions, tls::session_bytes);
    sender.address = source_text(connection.peer());
    sender.state = SenderState::reading;
    sender.since_us = parts_.clock.monotonic_us();
}

void Loop::on_bytes(net::Connection& connection, std::string_view bytes) {
    Sender& sender = sender_of(connection);
    if (sender.state != SenderState::reading) return;
    if (sender.opening.size() < net::proxy_opening_bytes) {
        sender.opening += bytes.substr(0, net::proxy_opening_bytes - sender.opening.size());
        if (const std::string why = other_protocol(sender.opening, *sender.port->listener); !why.empty()) {
            refuse(*sender.port, Refusal::protocol, sender.address + ": " + why);
            return fail(sender, {Errc::unsupported, why});
        }
    }
    const std::size_t before = sender.backlog.size();
    const bool is_new_line = sender.framer.unfinished_bytes() == 0;
    sender.framer.put(bytes,
                      {sender.address, record::format_rfc3339(parts_.clock.wall_ms()), sender.port->listener->encoding},
                      sender.backlog.lines());
    charge(*sender.port, std::string_view(sender.backlog.lines()).substr(before), bytes.size());
    if (is_over_limit(*sender.port)) sender.port->meter->count_throttled();
    if (!is_new_line && sender.backlog.size() == before) return;
    sender.since_us = parts_.clock.monotonic_us();
    if (favoured_ == sender.id) favoured_ = 0;
}

void Loop::on_end(net::Connection& connection, bool is_cut) {
    stop_reading(sender_of(connection), is_cut);
}

void Loop::on_progress(net::Connection& connection) {
    advance(sender_of(connection));
}

void Loop::on_reset(net::Connection& connection) {
    const Sender& sender = sender_of(connection);
    if (sender.port->listener->format != Format::lines || sender.backlog.received() == 0) return;
    sender.port->resets.add();
    warn(*sender.port, "tcp_reset",
         sender.address +
             " reset its connection, so its last lines may be lost; a client must read the answers before it closes");
}

void Loop::on_refused(net::Connection& connection, net::Refusal reason, const std::string& why) {
    const Sender& sender = sender_of(connection);
    switch (reason) {
        case net::Refusal::connections:
            return refuse(*sender.port, Refusal::connections, why);
        case net::Refusal::tls:
            return refuse(*sender.port, Refusal::tls, sender.address + ": " + why);
        case net::Refusal::protocol:
            return refuse(*sender.port, Refusal::protocol, sender.address + ": " + why);
    }
}

void Loop::on_closed(net::Connection& connection) {
    give_up(sender_of(connection));
    if (favoured_ == id_of(connection)) favoured_ = 0;
    senders_.erase(id_of(connection));
    connections_.set(static_cast<double>(senders_.size()));
}

void Loop::stop_reading(Sender& sender, bool is_cut) {
    if (sender.state != SenderState::reading) return;
    sender.framer.finish(
        is_cut, {sender.address, record::format_rfc3339(parts_.clock.wall_ms()), sender.port->listener->encoding},
        sender.backlog.lines());
    sender.state = SenderState::storing;
    if (favoured_ == sender.id) favoured_ = 0;
}

// Does whatever is next for a sender. Safe to call at any time.
void Loop::advance(Sender& sender) {
    net::Connection& connection = sender.connection;
    if (!connection.is_open()) return;
    if (is_draining_ && !connection.has_unread_input()) stop_reading(sender, true);
    if (sender.state == SenderState::storing && sender.backlog.size() == 0) return begin_closing(sender, {});
    store(sender);
    const bool has_room = account(sender, sender.framer.memory_bytes());
    connection.set_reading(sender.state == SenderState::reading && may_read(sender, has_room));
    // Acknowledgements that come up during a write collapse into the latest, so a client that never reads them costs
    // nothing.
    if (connection.unsent_bytes() == 0) acknowledge(sender, {});
}

bool Loop::may_read(const Sender& sender, bool has_room) {
    if (sender.backlog.size() >= backlog_bytes_max || is_over_limit(*sender.port)) return false;
    if (has_room) return true;
    const std::size_t unfinished = sender.framer.unfinished_bytes();
    if (sender.backlog.size() + unfinished < small_bytes) return held_bytes_ <= 2 * share_bytes;
    // Unfinished lines free their memory only by being finished, so one of them at a time may grow.
    if (favoured_ == 0 && sender.backlog.size() == 0 && held_bytes_ <= 2 * share_bytes) favoured_ = sender.id;
    return favoured_ == sender.id;
}

void Loop::check_deadline(Sender& sender) {
    const std::int64_t waited_us = parts_.clock.monotonic_us() - sender.since_us;
    // With a backlog, it is the server that keeps the line from being finished.
    if (sender.state == SenderState::reading && sender.backlog.size() > 0) sender.since_us += waited_us;
    if (sender.state != SenderState::reading || sender.backlog.size() > 0 || waited_us <= long_line_us_max ||
        sender.framer.unfinished_bytes() < small_bytes || account(sender, sender.framer.memory_bytes()))
        return;
    const Error error{Errc::overloaded, "a long line was not finished within 30 s while memory is short"};
    refuse(*sender.port, Refusal::memory, sender.address + ": " + error.detail);
    stop_reading(sender, true);
    if (sender.port->listener->format == Format::lines) fail(sender, error);
}

// A `lines` client repeats what was not acknowledged, so nothing more is read from it. A syslog sender cannot: it is
// asked to reconnect, and read until its socket is empty.
void Loop::drain(Sender& sender) {
    if (sender.port->listener->format == Format::lines)
        stop_reading(sender, true);
    else
        sender.connection.end_output();
    advance(sender);
}

void Loop::fail(Sender& sender, const Error& error) {
    std::string members = concat(",\"error\":\"", errc_name(error.code), "\",\"detail\":");
    record::append_json_string(error.detail, members);
    begin_closing(sender, members);
}

void Loop::begin_closing(Sender& sender, const std::string& error_members) {
    give_up(sender);
    std::string dropped;
    sender.framer.finish(true, {}, dropped);
    if (favoured_ == sender.id) favoured_ = 0;
    sender.state = SenderState::closing;
    acknowledge(sender, error_members);
    sender.connection.finish();
}

void Loop::acknowledge(Sender& sender, const std::string& error_members) {
    const bool has_news =
        sender.backlog.received() > sender.acknowledged && sender.port->listener->format == Format::lines;
    if (!has_news && error_members.empty()) return;
    sender.acknowledged = sender.backlog.received();
    sender.connection.write(concat("{\"received\":", sender.acknowledged, error_members, "}\n"));
}

}  // namespace weir::tcp
