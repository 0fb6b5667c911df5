#include "tcp/detail/loop.h"

#include "base/check.h"
#include "obs/log.h"
#include "record/time.h"

#include <algorithm>
#include <csignal>
#include <cstring>
#include <sys/socket.h>
#include <unistd.h>
#include <utility>

namespace weir::tcp {
namespace {

constexpr std::uint64_t tick_ms = 100;
constexpr std::size_t read_bytes = 64 * limits::kib;  // also the largest datagram
constexpr std::size_t udp_backlog_bytes_max = 4 * limits::mib;
constexpr int udp_socket_bytes = 4 << 20;  // the kernel grants at most net.core.rmem_max
constexpr int listen_backlog = 1024;
constexpr int port_attempts_max = 20;
constexpr std::int64_t warn_every_us = 10'000'000;

// In the order of Refusal.
constexpr std::array<const char*, 5> refusal_names{"address", "connections", "tls", "protocol", "memory"};

Error cannot_listen(const os::HostPort& address, int type, int number) {
    std::string why = std::string("tcp.listeners: cannot listen on ") + (type == SOCK_DGRAM ? "UDP " : "") +
                      address.text() + ": " + std::strerror(number);
    if (number == EADDRINUSE) why += "; stop the program that has this port, or choose another";
    if (number == EACCES) why += "; ports below 1024 need privileges, so choose another, such as 5514";
    return Error{Errc::io, why, number};
}

// Sets the port of `address` if it was 0.
Result<int> bound_socket(os::HostPort& address, int type) {
    os::SocketAddress where;
    if (!os::parse_literal(address, where))
        return Error{Errc::invalid_argument, "tcp.listeners: " + address.host + " is not an IP address"};
    const int socket = ::socket(where.bytes.ss_family, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (socket < 0) return cannot_listen(address, type, errno);
    const int on = 1;
    if (type == SOCK_STREAM) (void)::setsockopt(socket, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (type == SOCK_DGRAM)
        (void)::setsockopt(socket, SOL_SOCKET, SO_RCVBUF, &udp_socket_bytes, sizeof udp_socket_bytes);
    if (::bind(socket, where.get(), where.size) != 0 ||
        (type == SOCK_STREAM && ::listen(socket, listen_backlog) != 0) ||
        ::getsockname(socket, reinterpret_cast<sockaddr*>(&where.bytes), &where.size) != 0) {
        const int number = errno;
        ::close(socket);
        return cannot_listen(address, type, number);
    }
    address.port = where.host_port().port;
    return socket;
}

struct Sockets {
    int tcp = -1, udp = -1;
};

Result<Sockets> bound_sockets(Listener& listener) {
    for (int attempt = 1;; ++attempt) {
        os::HostPort address = listener.address;
        const int tcp = TRY(bound_socket(address, SOCK_STREAM));
        const Result<int> udp = listener.takes_udp() ? bound_socket(address, SOCK_DGRAM) : Result<int>(-1);
        if (udp) {
            listener.address = address;
            return Sockets{tcp, udp.value()};
        }
        ::close(tcp);
        // A port that the kernel chose for TCP can be taken for UDP.
        if (listener.address.port != 0 || attempt == port_attempts_max) return udp.error();
    }
}

// Whether nothing was stored, and the same batch can succeed later without anybody changing the configuration.
bool is_temporary(Errc code) {
    switch (code) {
        case Errc::overloaded:
        case Errc::disk_full:
        case Errc::not_leader:
        case Errc::recovering:
        case Errc::building:
        case Errc::deadline:
        case Errc::cancelled:
        case Errc::shutting_down:
            return true;
        case Errc::invalid_argument:
        case Errc::not_found:
        case Errc::already_exists:
        case Errc::conflict:
        case Errc::too_large:
        case Errc::timed_out:
        case Errc::unauthorised:
        case Errc::forbidden:
        case Errc::unsupported:
        case Errc::corrupt:
        case Errc::io:
            return false;
    }
    return false;
}

template <class Handle>
Loop& loop_of(Handle* handle) {
    return *static_cast<Loop*>(handle->loop->data);
}

void close_handle(uv_handle_t* handle, void* /*unused*/) {
    if (uv_is_closing(handle) == 0) uv_close(handle, nullptr);
}

}  // namespace

Loop::Loop(Options options, const intake::Parts& parts, intake::Ledger& ledger)
    : options_(std::move(options)),
      parts_(parts),
      certificate_(std::exchange(options_.certificate, nullptr)),
      budget_(options_.memory, ledger, parts.catalog, parts.clock),
      intake_({.undeclared_streams = options_.undeclared_streams}, parts, budget_),
      connections_(parts.metrics.gauge("weir_tcp_connections", "Open connections to TCP listeners.")),
      buffer_(read_bytes),
      plaintext_(read_bytes) {
    mail_.set_wake([this] { bell_.ring(); });
    for (std::size_t i = 0; i < refused_.size(); ++i)
        refused_[i] = parts.metrics.counter("weir_tcp_refused_total",
                                            "Connections and datagrams that TCP listeners refused, by reason.",
                                            {{"reason", refusal_names.at(i)}});
}

Loop::~Loop() {
    if (!is_open_) return;
    end_run();
    uv_run(&loop_, UV_RUN_DEFAULT);  // only closes are left
    uv_loop_close(&loop_);
}

Status Loop::listen() {
    if (const int failed = uv_loop_init(&loop_); failed != 0) return Error{Errc::io, uv_strerror(failed), -failed};
    is_open_ = true;
    loop_.data = this;
    uv_poll_init(&loop_, &mail_poll_, bell_.descriptor());
    uv_poll_init(&loop_, &intake_poll_, intake_.descriptor());
    uv_prepare_init(&loop_, &before_sleep_);
    for (uv_timer_t* timer : {&tick_, &poll_, &drain_})
        uv_timer_init(&loop_, timer);
    for (Listener& listener : options_.listeners)
        TRY(open_port(listener));
    return {};
}

Status Loop::open_port(Listener& listener) {
    CHECK(!listener.uses_tls || certificate_.get() != nullptr);
    const Sockets sockets = TRY(bound_sockets(listener));
    Port& port = ports_.emplace_back();
    port.listener = &listener;
    port.datagrams.id = ++last_id_;
    port.datagrams.port = &port;
    port.datagrams.memory = budget_.lease(intake::Account::bodies);
    const obs::Labels labels{{"listener", listener.address.text()}};
    port.received =
        parts_.metrics.counter("weir_tcp_lines_total", "Lines and syslog messages that reached their stream.", labels);
    port.dropped = parts_.metrics.counter("weir_tcp_dropped_total",
                                          "Syslog messages that were received but could not be stored.", labels);
    port.retries = parts_.metrics.counter("weir_tcp_retries_total",
                                          "Batches that could not be stored and are tried again.", labels);
    port.resets = parts_.metrics.counter("weir_tcp_resets_total",
                                         "Connections that a sender of lines reset, which can lose lines.", labels);
    uv_tcp_init(&loop_, &port.tcp);
    uv_udp_init(&loop_, &port.udp);
    port.tcp.data = port.udp.data = &port;
    CHECK(uv_tcp_open(&port.tcp, sockets.tcp) == 0);
    const int failed =
        uv_listen(reinterpret_cast<uv_stream_t*>(&port.tcp), listen_backlog, [](uv_stream_t* tcp, int status) {
            if (status == 0) loop_of(tcp).on_connection(*static_cast<Port*>(tcp->data));
        });
    CHECK(failed == 0);  // the socket listens already
    if (sockets.udp < 0) return {};
    CHECK(uv_udp_open(&port.udp, sockets.udp) == 0);
    uv_udp_recv_start(
        &port.udp,
        [](uv_handle_t* udp, std::size_t, uv_buf_t* out) {
            *out = uv_buf_init(loop_of(udp).buffer_.data(), read_bytes);
        },
        [](uv_udp_t* udp, ssize_t size, const uv_buf_t* in, const sockaddr* from, unsigned /*flags*/) {
            if (size > 0)
                loop_of(udp).on_datagram(*static_cast<Port*>(udp->data), {in->base, static_cast<std::size_t>(size)},
                                         from);
        });
    return {};
}

void Loop::run() {
    // A client that has gone must make write(2) fail, not end the process.
    sigset_t pipe;
    sigemptyset(&pipe);
    sigaddset(&pipe, SIGPIPE);
    pthread_sigmask(SIG_BLOCK, &pipe, nullptr);
    uv_poll_start(&mail_poll_, UV_READABLE, [](uv_poll_t* poll, int, int) { loop_of(poll).on_mail(); });
    uv_poll_start(&intake_poll_, UV_READABLE, [](uv_poll_t* poll, int, int) { loop_of(poll).on_receipts(); });
    uv_prepare_start(&before_sleep_, [](uv_prepare_t* prepare) { loop_of(prepare).on_before_sleep(); });
    uv_timer_start(
        &tick_, [](uv_timer_t* timer) { loop_of(timer).on_tick(); }, tick_ms, tick_ms);
    uv_run(&loop_, UV_RUN_DEFAULT);
}

void Loop::on_datagram(Port& port, std::string_view bytes, const sockaddr* from) {
    os::SocketAddress sender;
    sender.size = from->sa_family == AF_INET6 ? sizeof(sockaddr_in6) : sizeof(sockaddr_in);
    std::memcpy(&sender.bytes, from, sender.size);
    const std::string address = source_text(sender);
    if (!port.listener->allows(sender)) return refuse(port, Refusal::address, address + " is not in `from`");
    Source& source = port.datagrams;
    if (source.backlog.size() >= (account(source, 0) ? udp_backlog_bytes_max : read_bytes)) {
        port.dropped.add();
        return warn(port, "tcp_dropped", "UDP messages arrive faster than they can be stored");
    }
    append_syslog_event(bytes, {address, record::format_rfc3339(parts_.clock.wall_ms())}, false,
                        source.backlog.lines());
}

void Loop::on_mail() {
    bell_.hear();
    std::vector<Mail> all;
    mail_.drain(all);
    for (const Mail& mail : all) {
        if (const auto* stop = std::get_if<StopRequested>(&mail)) begin_drain(stop->drain_ms);
        const auto* step = std::get_if<HandshakeStep>(&mail);
        if (Sender* sender = step != nullptr ? find(step->sender) : nullptr)
            on_handshake_step(*sender, step->is_complete);
    }
}

void Loop::on_tick() {
    intake_.expire();
    // close() only marks a sender. The map changes in libuv's callback.
    for (const auto& [id, sender] : senders_) {
        check_deadline(*sender);
        advance(*sender);
    }
}

void Loop::on_before_sleep() {
    for (Port& port : ports_)
        store(port.datagrams);
    if (intake_.before_sleep())
        uv_timer_start(
            &poll_, [](uv_timer_t*) {}, intake::poll_ms, 0);
    const auto is_stored = [](const Port& port) { return port.datagrams.backlog.size() == 0; };
    if (is_draining_ && senders_.empty() && std::ranges::all_of(ports_, is_stored)) end_run();
}

void Loop::store(Source& source) {
    if (!source.backlog.is_due(parts_.clock.monotonic_us())) return;
    intake::Plan plan;
    plan.stream = source.port->listener->stream;
    plan.content_type = "application/x-ndjson";
    plan.shape = record::BodyShape::ndjson;
    source.ticket =
        intake_.submit(source.id, std::move(plan), source.backlog.take_batch(), budget_.lease(intake::Account::bodies));
}

void Loop::on_receipts() {
    intake_.collect(receipts_);
    for (const intake::Receipt& receipt : receipts_) {
        if (receipt.owner <= ports_.size()) {
            Source& source = ports_[receipt.owner - 1].datagrams;
            (void)settle(source, receipt.outcome.status);  // syslog has no errors to tell
            account(source, 0);
        } else if (Sender* sender = find(receipt.owner); sender != nullptr && sender->state != SenderState::closing) {
            if (const Status settled = settle(*sender, receipt.outcome.status); !settled)
                fail(*sender, settled.error());
            if (!receipt.outcome.status) leave_to_port(*sender);
            advance(*sender);
        }
    }
    receipts_.clear();
}

Status Loop::settle(Source& source, const Status& outcome) {
    Port& port = *source.port;
    if (outcome) {
        port.received.add(static_cast<double>(source.backlog.pop()));
        return {};
    }
    const Error& error = outcome.error();
    if (error.code == Errc::too_large && source.backlog.split()) return {};
    warn(port, "tcp_not_stored", error.detail);
    // A `lines` client still has its lines. A syslog sender does not, so those are kept until they can be stored, even
    // if that repeats some whose outcome is unknown.
    if (port.listener->format == Format::lines && !is_temporary(error.code)) return error;
    if (error.code == Errc::too_large) {
        port.dropped.add(static_cast<double>(source.backlog.pop()));
        return {};
    }
    port.retries.add();
    source.backlog.retry_later(parts_.clock.monotonic_us());
    return {};
}

bool Loop::account(Source& source, std::size_t other_bytes) {
    const std::size_t bytes = source.backlog.memory_bytes() + other_bytes;
    held_bytes_ = held_bytes_ - source.memory.bytes() + bytes;
    return budget_.hold_body(source.memory, bytes) && held_bytes_ <= share_bytes;
}

// `logger` connects once for each message. While its stream is stuck, those connections would use up the limit, which
// all listeners share. Requires that no batch of the sender is in the intake.
void Loop::leave_to_port(Sender& sender) {
    Source& heir = sender.port->datagrams;
    if (sender.state != SenderState::storing || sender.port->listener->format != Format::syslog ||
        heir.backlog.size() + sender.backlog.size() > udp_backlog_bytes_max)
        return;
    heir.backlog.lines() += sender.backlog.lines();
    sender.backlog.clear();
    account(heir, 0);
}

void Loop::give_up(Source& source) {
    intake_.cancel(source.ticket);
    const std::size_t lines = source.backlog.clear();
    held_bytes_ -= source.memory.bytes();
    source.memory.resize(0);
    if (lines == 0 || source.port->listener->format != Format::syslog) return;
    source.port->dropped.add(static_cast<double>(lines));
    obs::log(obs::Level::warning, "tcp_dropped",
             {{"listener", source.port->listener->address.text()},
              {"messages", std::to_string(lines)},
              {"why", "the server stopped before they were stored"}});
}

void Loop::warn(Port& port, std::string_view event, const std::string& why) {
    const std::int64_t now_us = parts_.clock.monotonic_us();
    if (now_us < port.next_warning_us) return;
    port.next_warning_us = now_us + warn_every_us;
    obs::log(obs::Level::warning, event, {{"listener", port.listener->address.text()}, {"why", why}});
}

void Loop::refuse(Port& port, Refusal reason, const std::string& why) {
    refused_[static_cast<std::size_t>(reason)].add();
    warn(port, "tcp_refused", why);
}

void Loop::begin_drain(std::int64_t drain_ms) {
    is_draining_ = true;
    for (Port& port : ports_) {
        close_handle(reinterpret_cast<uv_handle_t*>(&port.tcp), nullptr);
        close_handle(reinterpret_cast<uv_handle_t*>(&port.udp), nullptr);
    }
    for (const auto& [id, sender] : senders_)
        drain(*sender);
    uv_timer_start(
        &drain_, [](uv_timer_t* timer) { loop_of(timer).end_run(); }, static_cast<std::uint64_t>(drain_ms), 0);
}

// uv_run returns when the last handle is closed.
void Loop::end_run() {
    for (const auto& [id, sender] : senders_)
        close(*sender);
    for (Port& port : ports_)
        give_up(port.datagrams);
    uv_walk(&loop_, close_handle, nullptr);
}

}  // namespace weir::tcp
