// One connection: accepting, TLS, reading at the pace of the intake, acknowledging, closing.
#include "record/json_string.h"
#include "record/time.h"
#include "tcp/detail/loop.h"

#include <algorithm>
#include <sys/ioctl.h>
#include <utility>

namespace weir::tcp {
namespace {

constexpr std::size_t backlog_bytes_max = 2 * batch_bytes_max;  // one batch is stored while the next one arrives
constexpr std::int64_t handshake_us_max = 10'000'000;
constexpr std::int64_t long_line_us_max = 30'000'000;  // while memory is short
constexpr std::int64_t closing_us_max = 2'000'000;
constexpr unsigned keepalive_s = 60;  // senders may be silent for days, so only this finds those that have vanished
constexpr std::size_t opening_bytes = 9;

uv_stream_t* stream_of(Sender& sender) {
    return reinterpret_cast<uv_stream_t*>(&sender.tcp);
}

int socket_of(const Sender& sender) {
    uv_os_fd_t socket = -1;
    uv_fileno(reinterpret_cast<const uv_handle_t*>(&sender.tcp), &socket);
    return socket;
}

bool has_unread_input(const Sender& sender) {
    int bytes = 0;
    return ::ioctl(socket_of(sender), FIONREAD, &bytes) == 0 && bytes > 0;
}

// Any web page can make a browser send an HTTP request with lines of JSON to a port on its machine.
bool is_other_protocol(std::string_view opening) {
    constexpr std::array<std::string_view, 6> starts{"GET /", "HEAD /", "POST /", "PUT /", "OPTIONS /", "\x16\x03"};
    return std::ranges::any_of(starts, [opening](std::string_view start) { return opening.starts_with(start); });
}

}  // namespace

void Loop::on_connection(Port& port) {
    auto made = std::make_unique<Sender>(port.listener->format);
    Sender& sender = *made;
    sender.id = ++last_id_;
    sender.port = &port;
    sender.memory = budget_.lease(intake::Account::bodies);
    sender.since_us = parts_.clock.monotonic_us();
    uv_tcp_init(&loop_, &sender.tcp);
    sender.tcp.data = sender.write.data = &sender;
    senders_.emplace(sender.id, std::move(made));
    connections_.set(static_cast<double>(senders_.size()));
    os::SocketAddress from;
    from.size = sizeof from.bytes;
    if (uv_accept(reinterpret_cast<uv_stream_t*>(&port.tcp), stream_of(sender)) != 0 ||
        ::getpeername(socket_of(sender), reinterpret_cast<sockaddr*>(&from.bytes), &from.size) != 0)
        return close(sender);
    sender.address = source_text(from);
    if (!port.listener->allows(from)) {
        refuse(port, Refusal::address, sender.address + " is not in `from`");
        return close(sender);
    }
    if (senders_.size() > options_.connections_max) {
        refuse(port, Refusal::connections, "more than " + std::to_string(options_.connections_max) + " connections");
        return close(sender);
    }
    uv_tcp_nodelay(&sender.tcp, 1);
    uv_tcp_keepalive(&sender.tcp, 1, keepalive_s);
    if (!port.listener->uses_tls) return advance(sender);
    sender.state = SenderState::handshake;
    set_reading(sender, true);
}

void Loop::set_reading(Sender& sender, bool is_on) {
    if (sender.state == SenderState::closed || std::exchange(sender.is_reading, is_on) == is_on) return;
    if (!is_on) {
        uv_read_stop(stream_of(sender));
        return;
    }
    const int failed = uv_read_start(
        stream_of(sender),
        [](uv_handle_t* tcp, std::size_t, uv_buf_t* out) {
            Loop& loop = *static_cast<Loop*>(tcp->loop->data);
            const std::size_t size = loop.held_bytes_ > share_bytes ? small_bytes : loop.buffer_.size();
            *out = uv_buf_init(loop.buffer_.data(), static_cast<unsigned>(size));
        },
        [](uv_stream_t* tcp, ssize_t size, const uv_buf_t* in) {
            if (size != 0)
                static_cast<Loop*>(tcp->loop->data)->on_read(*static_cast<Sender*>(tcp->data), in->base, size);
        });
    if (failed != 0) close(sender);
}

void Loop::on_read(Sender& sender, const char* data, ssize_t size) {
    if (size < 0) {
        sender.has_ended = true;
        if (size == UV_ECONNRESET) on_reset(sender);
        if (sender.state == SenderState::handshake) return close(sender);
        set_reading(sender, false);
        stop_reading(sender, size != UV_EOF);
        return advance(sender);
    }
    const std::string_view bytes(data, static_cast<std::size_t>(size));
    if (sender.state == SenderState::handshake) return on_handshake_bytes(sender, bytes);
    if (sender.state != SenderState::reading) return;
    if (sender.tls) {
        sender.tls->feed(bytes);
        decrypt(sender);
    } else {
        on_bytes(sender, bytes);
    }
    advance(sender);
}

// Only the first read or write after a reset reports it. A reset that follows the end of the input is EPIPE instead.
void Loop::on_reset(const Sender& sender) {
    if (sender.port->listener->format != Format::lines || sender.backlog.received() == 0) return;
    sender.port->resets.add();
    warn(*sender.port, "tcp_reset",
         sender.address +
             " reset its connection, so its last lines may be lost; a client must read the answers before it closes");
}

void Loop::on_handshake_bytes(Sender& sender, std::string_view bytes) {
    if (sender.tls == nullptr) {
        sender.session = budget_.lease(intake::Account::buffers);
        if (!budget_.hold_buffers(sender.session, tls::handshake_bytes)) {
            refuse(*sender.port, Refusal::memory, "too many TLS handshakes at once");
            return close(sender);
        }
        sender.tls = tls::Session::accept(certificate_.get());
    }
    set_reading(sender, false);
    handshakes_.submit(sender.tls, std::string(bytes), [this, id = sender.id](Result<bool> is_complete) {
        post(HandshakeStep{id, std::move(is_complete)});
    });
}

void Loop::on_handshake_step(Sender& sender, const Result<bool>& is_complete) {
    sender.to_write += sender.tls->take_output();
    if (!is_complete) {
        refuse(*sender.port, Refusal::tls, sender.address + ": " + is_complete.error().detail);
        sender.tls.reset();
        return begin_closing(sender);
    }
    if (!is_complete.value()) {
        set_reading(sender, true);
        return flush(sender);
    }
    sender.state = SenderState::reading;
    sender.session = budget_.lease(intake::Account::sessions, tls::session_bytes);
    decrypt(sender);  // lines may have come with the end of the handshake
    advance(sender);
}

// Decrypts everything at once, so that no line waits in the session while the socket is silent.
void Loop::decrypt(Sender& sender) {
    while (sender.state == SenderState::reading) {
        const Result<std::size_t> size = sender.tls->read(plaintext_);
        if (!size) {
            refuse(*sender.port, Refusal::tls, sender.address + ": " + size.error().detail);
            return stop_reading(sender, true);
        }
        if (size.value() == 0 && sender.tls->has_ended()) stop_reading(sender, false);
        if (size.value() == 0) return;
        on_bytes(sender, {plaintext_.data(), size.value()});
    }
}

void Loop::on_bytes(Sender& sender, std::string_view bytes) {
    if (sender.opening.size() < opening_bytes) {
        sender.opening += bytes.substr(0, opening_bytes - sender.opening.size());
        if (is_other_protocol(sender.opening)) {
            const Error error{Errc::unsupported, std::string("this port takes ") +
                                                     format_name(sender.port->listener->format) +
                                                     (sender.opening[0] == '\x16' ? " without TLS" : ", not HTTP")};
            refuse(*sender.port, Refusal::protocol, sender.address + ": " + error.detail);
            return fail(sender, error);
        }
    }
    const std::size_t before = sender.backlog.size();
    const bool is_new_line = sender.framer.unfinished_bytes() == 0;
    sender.framer.put(bytes, {sender.address, record::format_rfc3339(parts_.clock.wall_ms())}, sender.backlog.lines());
    if (!is_new_line && sender.backlog.size() == before) return;
    sender.since_us = parts_.clock.monotonic_us();
    if (favoured_ == sender.id) favoured_ = 0;
}

void Loop::stop_reading(Sender& sender, bool is_cut) {
    if (sender.state != SenderState::reading) return;
    sender.framer.finish(is_cut, {sender.address, record::format_rfc3339(parts_.clock.wall_ms())},
                         sender.backlog.lines());
    sender.state = SenderState::storing;
    if (favoured_ == sender.id) favoured_ = 0;
}

// Does whatever is next for a sender. Safe to call at any time.
void Loop::advance(Sender& sender) {
    if (sender.state == SenderState::reading && is_draining_ && !has_unread_input(sender)) stop_reading(sender, true);
    if (sender.state == SenderState::storing && sender.backlog.size() == 0) return begin_closing(sender);
    if (sender.state == SenderState::reading || sender.state == SenderState::storing) {
        store(sender);
        const bool has_room = account(sender, sender.framer.memory_bytes());
        set_reading(sender, sender.state == SenderState::reading && may_read(sender, has_room));
    }
    flush(sender);
}

bool Loop::may_read(const Sender& sender, bool has_room) {
    if (sender.backlog.size() >= backlog_bytes_max) return false;
    if (has_room) return true;
    const std::size_t unfinished = sender.framer.unfinished_bytes();
    if (sender.backlog.size() + unfinished < small_bytes) return held_bytes_ <= 2 * share_bytes;
    // Unfinished lines free their memory only by being finished, so one of them at a time may grow.
    if (favoured_ == 0 && sender.backlog.size() == 0 && held_bytes_ <= 2 * share_bytes) favoured_ = sender.id;
    return favoured_ == sender.id;
}

void Loop::check_deadline(Sender& sender) {
    const std::int64_t waited_us = parts_.clock.monotonic_us() - sender.since_us;
    if (sender.state == SenderState::closing && waited_us > closing_us_max) return close(sender);
    if (sender.state == SenderState::handshake && waited_us > handshake_us_max) {
        refuse(*sender.port, Refusal::tls, sender.address + ": no TLS handshake within 10 s");
        return close(sender);
    }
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
    if (sender.state == SenderState::handshake) return close(sender);
    if (sender.state == SenderState::closed) return;
    if (sender.port->listener->format == Format::lines)
        stop_reading(sender, true);
    else
        ::shutdown(socket_of(sender), SHUT_WR);
    advance(sender);
}

void Loop::fail(Sender& sender, const Error& error) {
    sender.error = std::string(",\"error\":\"") + errc_name(error.code) + "\",\"detail\":";
    record::append_json_string(error.detail, sender.error);
    begin_closing(sender);
}

void Loop::begin_closing(Sender& sender) {
    give_up(sender);
    std::string dropped;
    sender.framer.finish(true, {}, dropped);
    if (favoured_ == sender.id) favoured_ = 0;
    sender.state = SenderState::closing;
    sender.since_us = parts_.clock.monotonic_us();
    set_reading(sender, !sender.has_ended);
    flush(sender);
}

void Loop::flush(Sender& sender) {
    if (sender.state == SenderState::closed || !sender.writing.empty()) return;
    const bool is_closing = sender.state == SenderState::closing;
    if (sender.can_write && sender.state != SenderState::handshake) {
        std::string line;
        const bool has_news =
            sender.backlog.received() > sender.acknowledged && sender.port->listener->format == Format::lines;
        if (has_news || !sender.error.empty()) {
            sender.acknowledged = sender.backlog.received();
            line = "{\"received\":" + std::to_string(sender.acknowledged) + std::exchange(sender.error, {}) + "}\n";
        }
        if (sender.tls) (void)sender.tls->write(line);  // a session that has failed only has its alert to send
        if (sender.tls && is_closing) sender.tls->close();
        sender.to_write += sender.tls ? sender.tls->take_output() : line;
    }
    if (sender.can_write && !sender.to_write.empty()) {
        sender.writing = std::exchange(sender.to_write, {});
        const uv_buf_t all = uv_buf_init(sender.writing.data(), static_cast<unsigned>(sender.writing.size()));
        const int failed = uv_write(&sender.write, stream_of(sender), &all, 1, [](uv_write_t* write, int status) {
            Sender& writer = *static_cast<Sender*>(write->data);
            writer.writing.clear();
            // A client that has closed its socket cannot be answered, but what it sent is still read and stored.
            writer.can_write = status == 0;
            Loop& loop = *static_cast<Loop*>(writer.tcp.loop->data);
            if (status == UV_ECONNRESET) loop.on_reset(writer);
            loop.flush(writer);
        });
        if (failed == 0) return;
        sender.writing.clear();
        sender.can_write = false;
    }
    if (!is_closing) return;
    if (sender.has_ended || !sender.can_write || (is_draining_ && !has_unread_input(sender))) return close(sender);
    ::shutdown(socket_of(sender), SHUT_WR);
}

void Loop::close(Sender& sender) {
    if (std::exchange(sender.state, SenderState::closed) == SenderState::closed) return;
    give_up(sender);
    if (favoured_ == sender.id) favoured_ = 0;
    uv_close(reinterpret_cast<uv_handle_t*>(&sender.tcp), [](uv_handle_t* tcp) {
        Loop& loop = *static_cast<Loop*>(tcp->loop->data);
        const std::uint64_t id = static_cast<Sender*>(tcp->data)->id;
        loop.senders_.erase(id);
        loop.connections_.set(static_cast<double>(loop.senders_.size()));
    });
}

Sender* Loop::find(std::uint64_t id) {
    const auto found = senders_.find(id);
    return found == senders_.end() || found->second->state == SenderState::closed ? nullptr : found->second.get();
}

}  // namespace weir::tcp
