// Sockets: accept, read, write, deadlines, the end. What the bytes mean is in connection.cc.
#include "http/detail/loop.h"

#include "base/ascii.h"
#include "base/limits.h"
#include "http/detail/bearer.h"
#include "http/detail/body_pace.h"
#include "http/live/ws_handshake.h"
#include "os/clock.h"

#include <algorithm>
#include <array>
#include <csignal>
#include <cstring>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <utility>

namespace weir::http {
namespace {

using intake::Account;

constexpr std::uint64_t tick_ms = 500;                   // one coarse timer for all connections
constexpr std::int64_t head_us_max = 10'000'000;         // a request's head, from its first byte
constexpr std::int64_t write_stall_us_max = 30'000'000;  // an answer that nobody reads
constexpr std::int64_t short_stall_us_max = 5'000'000;   // likewise, while others find no room for theirs
constexpr std::int64_t live_stall_us_max = 120'000'000;  // a tail: a pager may stand still for a while
constexpr std::uint64_t stopped_queries_ms = 1000;       // for answers to say that their queries were stopped
constexpr std::int64_t idle_us_max = 75'000'000;         // between requests
constexpr std::int64_t linger_us_max = 2'000'000;
constexpr std::size_t linger_bytes_max = limits::body_bytes_max + limits::mib;  // who sends on reads the refusal then
constexpr std::size_t read_bytes = 64 * limits::kib;
constexpr std::size_t answer_bytes_kept = 16 * limits::mib;  // by the allocator, when they have left
constexpr std::int64_t return_every_us = 2'000'000;          // where there is little room
constexpr int backlog = 1024;
constexpr unsigned vanished_ms_max = 120'000;  // a peer that acknowledges nothing that long is gone: no FIN ever comes

std::string too_slow(const BodyPace& pace) {
    const std::int64_t bytes_a_second = static_cast<std::int64_t>(pace.bytes) * 1'000'000 / pace.window_us;
    std::string text = "the body arrived more slowly than " + std::to_string(bytes_a_second / 1024) + " KiB per second";
    if (pace.window_us != body_pace(0, false).window_us)
        text += ", the minimum for its size while memory is short; nothing was stored, send it again later";
    return text;
}

Connection& of(uv_handle_t* handle) {
    return *static_cast<Connection*>(handle->data);
}

struct Write {
    uv_write_t request{};
    Connection* connection = nullptr;  // libuv calls back before it calls the close back
    std::string bytes;
    bool counts = true;
    intake::Lease unsent;
    intake::Lease answer;  // in memory until all of it has left; 0 of a tail
};

// "127.0.0.1:8080", "[::1]:8080", "localhost:0"
Status parse_address(const std::string& text, sockaddr_storage& out) {
    const Error bad{Errc::invalid_argument, "[http] listen must be host:port (an IP address or localhost): " + text};
    const std::size_t colon = text.rfind(':');
    if (colon == std::string::npos || colon + 1 == text.size() || text.size() - colon > 6) return bad;
    int port = 0;
    for (const char c : text.substr(colon + 1)) {
        if (c < '0' || c > '9') return bad;
        port = port * 10 + (c - '0');
    }
    if (port > 65'535) return bad;
    std::string host = text.substr(0, colon);
    if (host == "localhost") host = "127.0.0.1";
    if (host.size() > 2 && host.front() == '[' && host.back() == ']') host = host.substr(1, host.size() - 2);
    if (uv_ip4_addr(host.c_str(), port, reinterpret_cast<sockaddr_in*>(&out)) == 0) return {};
    if (uv_ip6_addr(host.c_str(), port, reinterpret_cast<sockaddr_in6*>(&out)) == 0) return {};
    return bad;
}

// Of this end of a socket, or with uv_tcp_getpeername of the other one; "" when it is gone.
std::string address_text(const uv_tcp_t& tcp, int (*end_of)(const uv_tcp_t*, sockaddr*, int*)) {
    sockaddr_storage bound{};
    int size = sizeof bound;
    if (end_of(&tcp, reinterpret_cast<sockaddr*>(&bound), &size) != 0) return {};
    std::array<char, 64> name{};
    if (bound.ss_family == AF_INET6) {
        const auto* in6 = reinterpret_cast<const sockaddr_in6*>(&bound);
        uv_ip6_name(in6, name.data(), name.size());
        return '[' + std::string(name.data()) + "]:" + std::to_string(ntohs(in6->sin6_port));
    }
    const auto* in = reinterpret_cast<const sockaddr_in*>(&bound);
    uv_ip4_name(in, name.data(), name.size());
    return std::string(name.data()) + ':' + std::to_string(ntohs(in->sin_port));
}

}  // namespace

Result<std::unique_ptr<Loop>> Loop::open(const ServerOptions& options, ServerParts parts, auth::Authenticator& auth,
                                         LiveServer& live, std::shared_ptr<Mailbox> mailbox) {
    std::unique_ptr<Loop> loop(new Loop(options, parts, auth, live, std::move(mailbox)));
    TRY(loop->listen());
    return loop;
}

Loop::Loop(const ServerOptions& options, ServerParts parts, auth::Authenticator& auth, LiveServer& live,
           std::shared_ptr<Mailbox> mailbox)
    : options_(options),
      parts_(parts),
      mailbox_(std::move(mailbox)),
      rules_(std::make_shared<const AccessRules>(options.rules)),
      auth_(auth),
      live_(live),
      browsers_(rules_->hosts, rules_->origins),
      budget_(options.memory, parts.ledger != nullptr ? *parts.ledger : own_ledger_, parts.catalog, parts.clock),
      intake_({options.undeclared_streams, kept_answer, true},
              {parts.catalog, parts.metrics, parts.clock, options.shards}, budget_),
      short_sql_(parts),
      metrics_(parts.metrics),
      buffer_(read_bytes),
      plaintext_(options.rules.tls ? read_bytes : 0) {
    if (rules_->tls) metrics_.certificate_expires(rules_->tls->certificate().valid_until_ms);
}

Status Loop::listen() {
    sockaddr_storage where{};
    TRY(parse_address(options_.listen, where));
    if (const int failed = uv_loop_init(&loop_); failed != 0) return Error{Errc::io, uv_strerror(failed), -failed};
    loop_open_ = true;
    uv_tcp_init(&loop_, &listener_);
    uv_timer_init(&loop_, &tick_);
    uv_timer_init(&loop_, &drain_);
    uv_timer_init(&loop_, &poll_);
    uv_poll_init(&loop_, &mail_poll_, mailbox_->fd());
    uv_poll_init(&loop_, &intake_poll_, intake_.descriptor());
    uv_prepare_init(&loop_, &before_sleep_);
    listener_.data = before_sleep_.data = mail_poll_.data = tick_.data = drain_.data = intake_poll_.data = this;
    int failed = options_.socket >= 0 ? uv_tcp_open(&listener_, ::fcntl(options_.socket, F_DUPFD_CLOEXEC, 0))
                                      : uv_tcp_bind(&listener_, reinterpret_cast<const sockaddr*>(&where), 0);
    if (failed == 0) {
        failed = uv_listen(reinterpret_cast<uv_stream_t*>(&listener_), backlog, [](uv_stream_t* s, int status) {
            if (status == 0) static_cast<Loop*>(s->data)->on_connection();
        });
    }
    if (failed != 0) {
        std::string detail = "cannot listen on " + options_.listen + ": " + uv_strerror(failed);
        if (failed == UV_EADDRINUSE)
            detail += "; another program has that address: stop it, or choose another with --http";
        return Error{Errc::io, detail, -failed};
    }
    address_ = address_text(listener_, uv_tcp_getsockname);
    return {};
}

Loop::~Loop() {
    if (!loop_open_) return;
    end_run();
    uv_run(&loop_, UV_RUN_DEFAULT);  // only closes are left
    uv_loop_close(&loop_);
}

void Loop::run(Workers& workers) {
    owned_.assert_owner();
    workers_ = &workers;
    // A client that has gone must be an error of write(2), not the end of the process.
    sigset_t pipe;
    sigemptyset(&pipe);
    sigaddset(&pipe, SIGPIPE);
    pthread_sigmask(SIG_BLOCK, &pipe, nullptr);
    date_ = http_date(parts_.clock.wall_ms());
    uv_poll_start(&mail_poll_, UV_READABLE, [](uv_poll_t* p, int, int) { static_cast<Loop*>(p->data)->on_mail(); });
    uv_prepare_start(&before_sleep_, [](uv_prepare_t* p) { static_cast<Loop*>(p->data)->on_before_sleep(); });
    uv_poll_start(&intake_poll_, UV_READABLE,
                  [](uv_poll_t* p, int, int) { static_cast<Loop*>(p->data)->on_receipts(); });
    if (rules_->tls) handshakes_ = std::make_unique<tls::HandshakeThread>();
    next_pass_ += os::random_u64() / 2;  // other nodes may still have guests from before a restart
    serve_guests();
    uv_run(&loop_, UV_RUN_DEFAULT);
    dismiss_guests();
    handshakes_.reset();
    owned_.release();
}

Connection& Loop::add_connection() {
    auto made = std::make_unique<Connection>();
    Connection& c = *made;
    c.loop = this;
    c.id = ConnectionId(next_id_++);
    c.body = budget_.lease(Account::bodies);
    c.buffers = budget_.lease(Account::buffers);
    uv_tcp_init(&loop_, &c.tcp);
    c.tcp.data = &c;
    connections_.emplace(c.id.value, std::move(made));
    return c;
}

void Loop::on_connection() {
    Connection& c = add_connection();
    const bool accepted =
        uv_accept(reinterpret_cast<uv_stream_t*>(&listener_), reinterpret_cast<uv_stream_t*>(&c.tcp)) == 0;
    const std::size_t most = std::min(options_.connections_max, rules_->tls ? tls_connections_max : SIZE_MAX);
    if (accepted && connections_.size() > most) metrics_.refused(Refusal::connections);
    if (!accepted || connections_.size() > most) return close(c);
    if (rules_->tls) c.state = ConnectionState::handshake;
    uv_tcp_nodelay(&c.tcp, 1);
    uv_os_fd_t fd = -1;
    if (uv_fileno(reinterpret_cast<uv_handle_t*>(&c.tcp), &fd) == 0)
        ::setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &vanished_ms_max, sizeof vanished_ms_max);
    metrics_.connections(connections_.size());
    c.caller.peer = address_text(c.tcp, uv_tcp_getpeername);
    c.mark_us = parts_.clock.monotonic_us();
    start_ticking();
    read_on(c);
}

void Loop::start_ticking() {
    if (std::exchange(ticking_, true)) return;
    date_ = http_date(parts_.clock.wall_ms());
    uv_timer_start(
        &tick_, [](uv_timer_t* t) { static_cast<Loop*>(t->data)->on_tick(); }, tick_ms, tick_ms);
}

// The rest of a body goes right to where it stays.
std::span<char> Loop::space_for(Connection& c, std::vector<char>& buffer) {
    if (c.state != ConnectionState::body || !c.pending.empty()) return buffer;
    const std::span<char> space = c.parser->body_space();
    return space.empty() ? buffer : space;
}

void Loop::read_on(Connection& c) {
    if (c.reading || c.half_closed || c.state == ConnectionState::closed || c.guest != nullptr) return;
    const int started = uv_read_start(
        reinterpret_cast<uv_stream_t*>(&c.tcp),
        [](uv_handle_t* handle, std::size_t, uv_buf_t* out) {
            Connection& connection = of(handle);
            std::vector<char>& buffer = connection.loop->buffer_;
            const std::span<char> space = connection.tls ? buffer : space_for(connection, buffer);
            *out = uv_buf_init(space.data(), static_cast<unsigned>(space.size()));
        },
        [](uv_stream_t* stream, ssize_t size, const uv_buf_t* in) {
            Connection& connection = of(reinterpret_cast<uv_handle_t*>(stream));
            if (size != 0) connection.loop->on_read(connection, in->base, size);
        });
    if (started == 0)
        c.reading = true;
    else
        close(c);
}

void Loop::pause(Connection& c) {
    if (!c.reading) return;
    c.reading = false;
    uv_read_stop(reinterpret_cast<uv_stream_t*>(&c.tcp));
}

void Loop::on_read(Connection& c, const char* data, ssize_t size) {
    if (c.state == ConnectionState::closed) return;
    if (size == UV_EOF) return on_end_of_input(c);
    if (size < 0) return close(c);
    const std::string_view bytes(data, static_cast<std::size_t>(size));
    if (c.state == ConnectionState::lingering) {
        c.lingered_bytes += bytes.size();
        if (c.lingered_bytes > linger_bytes_max) close(c);
        return;
    }
    if (c.state == ConnectionState::handshake) return on_handshake_bytes(c, bytes);
    if (c.tls == nullptr) return on_bytes(c, bytes);
    c.tls->feed(bytes);
    decrypt(c);
}

void Loop::on_end_of_input(Connection& c) {
    pause(c);
    c.half_closed = true;
    if (c.flow) c.flow->hung_up.store(true);
    pass_hang_up(c);
    // A complete request still gets its answer. A tail never completes, so it ends when the client closes its side.
    if (c.is_live) return close(c);
    if (c.state != ConnectionState::busy && c.state != ConnectionState::sending) close(c);
}

void Loop::on_bytes(Connection& c, std::string_view bytes) {
    if (c.state == ConnectionState::upgraded) {
        on_socket_bytes(c, bytes);
    } else if (c.state == ConnectionState::busy || c.state == ConnectionState::sending) {
        c.pending.append(bytes);
        if (c.pending.size() >= pending_bytes_max) pause(c);
    } else {
        on_request_bytes(c, bytes);
    }
    if (!hold(c)) turn_away(c);
}

void Loop::on_request_bytes(Connection& c, std::string_view bytes) {
    if (c.pending.empty()) {
        const std::size_t used = drive(c, bytes);
        if (c.state != ConnectionState::closed && c.state != ConnectionState::lingering)
            c.pending.assign(bytes.substr(used));
    } else {
        c.pending.append(bytes);
        const std::size_t used = drive(c, c.pending);
        c.pending.erase(0, used);
    }
    // Frames that came right behind the handshake.
    if (c.state == ConnectionState::upgraded) on_socket_bytes(c, std::exchange(c.pending, {}));
}

void Loop::write(Connection& c, std::string&& bytes, bool counts) {
    if (c.state == ConnectionState::closed || bytes.empty()) return;
    if (c.guest != nullptr) return write_to_guest(c, std::move(bytes), counts);
    const std::size_t size = bytes.size();
    if (c.tls) {
        if (!c.tls->write(bytes)) return close(c);
        bytes = c.tls->take_output();
    }
    send(c, std::move(bytes), size, counts);
}

void Loop::send(Connection& c, std::string&& bytes, std::size_t size, bool counts) {
    std::size_t sent = 0, credited = 0;
    if (c.unsent_bytes == 0) {
        const uv_buf_t all = uv_buf_init(bytes.data(), static_cast<unsigned>(bytes.size()));
        const int n = uv_try_write(reinterpret_cast<uv_stream_t*>(&c.tcp), &all, 1);
        if (n < 0 && n != UV_EAGAIN) return close(c);
        sent = n > 0 ? static_cast<std::size_t>(n) : 0;
        // A tail's text may be large, and is in memory until the last byte has left: as long all of it is unsent.
        credited = sent == bytes.size() ? size : c.is_live || c.tls ? 0 : sent;
        if (counts && c.flow && credited > 0) c.flow->credits.post(static_cast<std::int64_t>(credited));
        if (sent == bytes.size()) return;
        c.mark_us = parts_.clock.monotonic_us();
    }
    // Of a larger one on(ReplyPart) has asked already. This is one that the socket would have taken of a reader.
    if (c.answered && !c.is_live && !budget_.may_queue_answer(bytes.size())) {
        metrics_.refused(Refusal::answer_memory);
        return close(c);
    }
    auto* write = new Write;  // libuv's until its callback
    write->bytes = std::move(bytes);
    write->connection = &c;
    write->counts = counts;
    write->unsent = budget_.lease(Account::unsent, size - credited);
    write->answer = budget_.lease(Account::answers, c.is_live ? 0 : write->bytes.capacity());
    owes_memory_ |= budget_.bytes(Account::answers) > answer_bytes_kept;
    write->request.data = write;
    const uv_buf_t buffer = uv_buf_init(write->bytes.data() + sent, static_cast<unsigned>(write->bytes.size() - sent));
    const auto on_done = [](uv_write_t* request, int status) {
        std::unique_ptr<Write> done(static_cast<Write*>(request->data));
        Connection& connection = *done->connection;
        const std::size_t written = done->unsent.bytes();
        const bool is_counted = done->counts;
        done.reset();
        connection.loop->repay_memory();
        connection.loop->on_written(connection, written, is_counted, status == 0);
    };
    if (uv_write(&write->request, reinterpret_cast<uv_stream_t*>(&c.tcp), &buffer, 1, on_done) == 0) {
        c.unsent_bytes += size - credited;
        return;
    }
    delete write;
    close(c);
}

void Loop::repay_memory() {
    if (!owes_memory_ || budget_.bytes(Account::answers) > limits::mib || ended_) return;
    owes_memory_ = !workers_->submit(ReturnMemory{});
}

void Loop::on_written(Connection& c, std::size_t bytes, bool counts, bool ok) {
    c.unsent_bytes -= bytes;
    if (c.state == ConnectionState::closed) return;
    if (!ok) return close(c);
    c.mark_us = parts_.clock.monotonic_us();
    if (counts && c.flow) c.flow->credits.post(static_cast<std::int64_t>(bytes));
    if (c.unsent_bytes > 0 || c.state != ConnectionState::sending || !c.answered) return;
    finish(c);
    resume(c);
}

void Loop::linger(Connection& c) {
    c.state = ConnectionState::lingering;
    c.mark_us = parts_.clock.monotonic_us();
    if (c.tls) {
        c.tls->close();
        send_tls_output(c);
        if (c.state == ConnectionState::closed) return;
    }
    c.pending.clear();
    c.parser.reset();  // and the body that it may hold
    c.head_bytes = 0;
    hold(c);
    // FIN behind the answer; shutting down twice or after a reset fails, and then the close comes by itself.
    auto* request = new uv_shutdown_t;
    const int started =
        uv_shutdown(request, reinterpret_cast<uv_stream_t*>(&c.tcp), [](uv_shutdown_t* r, int) { delete r; });
    if (started != 0) delete request;
    if (c.half_closed || started != 0) return close(c);
    read_on(c);
}

void Loop::close(Connection& c) {
    if (c.state == ConnectionState::closed) return;
    if (c.guest != nullptr) return end_guest(c, PassEnd::cut);
    while (!c.passes.empty())
        end_pass(c.passes.back());
    // In HTTP/1.0 the end of the connection ends the answer: one that is not whole must not look so.
    const bool is_torn = c.http10 && c.state == ConnectionState::sending && (!c.answered || c.unsent_bytes > 0);
    if (c.tls && c.state != ConnectionState::handshake && !is_torn && c.unsent_bytes == 0) {
        c.tls->close();
        std::string last = c.tls->take_output();
        const uv_buf_t all = uv_buf_init(last.data(), static_cast<unsigned>(last.size()));
        if (!last.empty()) uv_try_write(reinterpret_cast<uv_stream_t*>(&c.tcp), &all, 1);
    }
    c.state = ConnectionState::closed;
    if (c.flow) {
        c.flow->hung_up.store(true);
        c.flow->credits.post(std::int64_t(Flow::gone));
    }
    c.body.resize(0);
    c.buffers.resize(0);
    intake_.cancel(c.ticket);
    const uv_close_cb on_close = [](uv_handle_t* handle) { of(handle).loop->on_closed(of(handle).id); };
    if (is_torn && uv_tcp_close_reset(&c.tcp, on_close) == 0) return;
    uv_close(reinterpret_cast<uv_handle_t*>(&c.tcp), on_close);
}

void Loop::on_closed(ConnectionId id) {
    connections_.erase(id.value);
    if (connections_.empty())
        metrics_.body_bytes_in_flight(budget_.bytes(Account::bodies));  // nobody looks from here on
    metrics_.connections(connections_.size());
    if (!connections_.empty()) return;
    ticking_ = !guests_.empty();
    if (!ticking_) uv_timer_stop(&tick_);
    if (draining_) end_run();
}

void Loop::on_before_sleep() {
    replay_applied();
    if (!due_passes_.empty()) advance_passes();
    if (!ready_guests_.empty()) answer_guests();
    const bool must_poll = intake_.before_sleep() || !unapplied_.empty() || !due_passes_.empty();
    if (must_poll)
        uv_timer_start(
            &poll_, [](uv_timer_t*) {}, intake::poll_ms, 0);
}

void Loop::on_tick() {
    const std::int64_t now = parts_.clock.monotonic_us();
    date_ = http_date(parts_.clock.wall_ms());
    metrics_.body_bytes_in_flight(budget_.bytes(Account::bodies));
    workers_->expire(now);
    intake_.expire();
    tick_guests(now);
    if (budget_.free_memory().is_tight()) return_memory();
    // close() only marks: the map changes in on_closed.
    for (auto& [id, connection] : connections_)
        if (connection->guest == nullptr) check_deadlines(*connection, now);
}

void Loop::return_memory() {
    const std::int64_t now_us = parts_.clock.monotonic_us();
    if (now_us >= next_return_us_ && workers_->submit(ReturnMemory{})) next_return_us_ = now_us + return_every_us;
}

// How long a client may take nothing of what waits for it.
std::int64_t Loop::stall_us_max(const Connection& c, std::int64_t now_us) const {
    if (!c.is_live) return now_us < answers_short_us_ ? short_stall_us_max : write_stall_us_max;
    const bool is_in_the_way = now_us < tails_short_us_ && c.unsent_bytes > tails_short_holders_;
    return is_in_the_way ? short_stall_us_max : live_stall_us_max;
}

void Loop::check_deadlines(Connection& c, std::int64_t now_us) {
    const std::int64_t since = now_us - c.mark_us;
    if (c.unsent_bytes > 0) {
        if (c.socket) c.socket->heard_us = now_us;  // a ping would stand behind all that: silence says nothing
        const std::size_t left = uv_stream_get_write_queue_size(reinterpret_cast<uv_stream_t*>(&c.tcp));
        if (left != c.mark_bytes) {
            c.mark_bytes = left;
            c.mark_us = now_us;
        } else if (since > stall_us_max(c, now_us)) {
            metrics_.refused(Refusal::write_time);
            close(c);
        }
        return;
    }
    switch (c.state) {
        case ConnectionState::handshake:
            if (since <= head_us_max) return;
            metrics_.refused(Refusal::header_time);
            return close(c);
        case ConnectionState::idle:
            if (since > idle_us_max) {
                metrics_.refused(Refusal::idle_time);
                close(c);
            }
            return;
        case ConnectionState::head: {
            if (since <= head_us_max) return;
            Problem p{.status = 408,
                      .code = "request_timeout",
                      .detail = "the request's headers took longer than 10 s to arrive",
                      .retryable = true};
            return fail(c, p, Refusal::header_time);
        }
        case ConnectionState::body:
        case ConnectionState::discarding: {
            const bool is_short = now_us < short_until_us_;
            if (is_short && c.mark_us < short_since_us_) {  // what came before went by the usual pace
                c.mark_us = now_us;
                c.mark_bytes = c.parser->body_bytes();
                return;
            }
            const BodyPace pace = body_pace(c.body.bytes(), is_short);
            if (since < pace.window_us) return;
            const std::size_t moved = c.parser->body_bytes() - c.mark_bytes;
            if (moved >= pace.bytes) {
                c.mark_us = now_us;
                c.mark_bytes = c.parser->body_bytes();
                return;
            }
            // Senders that see a 408 take it for their own fault and drop the events.
            if (pace.window_us != body_pace(0, false).window_us)
                return fail(c, problem_of({Errc::overloaded, too_slow(pace)}), Refusal::body_memory);
            return fail(c, {.status = 408, .code = "request_timeout", .detail = too_slow(pace), .retryable = true},
                        Refusal::body_time);
        }
        case ConnectionState::lingering:
            if (since > linger_us_max) close(c);
            return;
        case ConnectionState::upgraded:
            return tick_socket(c, now_us);
        case ConnectionState::busy:  // queries and the intake have their own deadlines
            if (c.is_held_back) submit_events(c);
            return;
        case ConnectionState::sending:
        case ConnectionState::closed:
            return;
    }
}

bool Loop::authenticate(Connection& c) {
    if (c.guest != nullptr) {
        identify_guest(c);
        return true;
    }
    const Permission needs = c.route != nullptr ? c.route->needs : Permission::read;
    const std::string_view route = c.route != nullptr ? c.route->pattern : "an unknown address";
    RequestHead head = c.parser->head();
    std::string offered;  // by a page, which cannot send the field
    if (c.route != nullptr && c.route->id == RouteId::socket && head.authorizations == 0) {
        if (const auto key = key_of_protocols(head.ws_protocols)) {
            offered = "Bearer " + *key;
            head.authorization = offered;
            head.authorizations = 1;
        }
    }
    if (c.route != nullptr && c.route->id == RouteId::influx && head.authorizations == 0) {
        const auto query = parameters_of(head.target);  // version 1 has ?u=NAME&p=PASSWORD
        if (const auto key = query ? parameter(query.value(), "p") : std::nullopt) {
            offered = "Bearer " + std::string(*key);
            head.authorization = offered;
            head.authorizations = 1;
        }
    }
    auto problem = check_bearer(auth_, head, needs, route, c.caller);
    // What a browser sends that is not of an origin the operator named; behind a proxy that one may be this page's own.
    const bool is_page = is_browser(head) && (c.origin.empty() || same_text(head.sec_fetch_site, "same-origin"));
    c.caller.only_reads = rules_->page_reads_only && is_page;
    const bool changes = needs == Permission::write || needs == Permission::admin;
    if (!problem && changes) {
        if (const Status allowed = auth_.check_changes(c.caller, route); !allowed)
            problem = problem_of(allowed.error());
    }
    if (problem) refuse(c, *problem, problem->status == 401 ? Refusal::unauthorised : Refusal::forbidden);
    return !problem;
}

std::string Loop::who(const Connection& c) {
    return c.caller.name + '@' + c.caller.peer.substr(0, c.caller.peer.rfind(':'));
}

Connection* Loop::find(ConnectionId id) {
    const auto found = connections_.find(id.value);
    return found == connections_.end() || found->second->state == ConnectionState::closed ? nullptr
                                                                                          : found->second.get();
}

void Loop::on_mail() {
    owned_.assert_owner();
    mailbox_->drain(mail_);
    for (Mail& mail : mail_)
        std::visit([this]<class M>(M&& m) { on(std::forward<M>(m)); }, std::move(mail));
    mail_.clear();  // an answer that found no room is still in it
}

void Loop::on(QueryFound&& mail) {
    Connection* c = find(mail.call->connection);
    const std::size_t bytes = mail.call->body.capacity();
    const bool is_inflated = c != nullptr && c->state == ConnectionState::busy && bytes > c->body.bytes();
    const bool has_room = !is_inflated || budget_.hold_body(c->body, bytes);
    if ((has_room && workers_->submit(std::move(mail.call))) || c == nullptr) return;
    turn_call_away(*c);
    resume(*c);
}

void Loop::on(WorkerFree&& mail) {
    workers_->on_free(mail.worker);
}

void Loop::on(TailsWait&& mail) {
    const std::int64_t now_us = parts_.clock.monotonic_us();
    const bool goes_on = now_us < tails_short_us_;
    tails_short_holders_ = goes_on ? std::min(tails_short_holders_, mail.holders) : mail.holders;
    tails_short_us_ = now_us + shortage_us;
}

void Loop::on(RulesChanged&& mail) {
    const auto before = std::exchange(rules_, std::move(mail.rules));
    auth_.change(rules_->keys);
    if (rules_->tls) metrics_.certificate_expires(rules_->tls->certificate().valid_until_ms);
    browsers_ = BrowserRules(rules_->hosts, rules_->origins);
    for (auto& [id, connection] : connections_) {
        Connection& c = *connection;
        if (c.guest != nullptr || !may_last(c) || is_welcome(c, *before)) continue;
        if (c.state == ConnectionState::upgraded)
            close_socket(c, WsClose::policy, "the API key or origin is no longer allowed");
        else
            close(c);
    }
}

// A body, a query or a tail may take hours. What is being stored is over in a moment, and whoever asked for other rules
// is still to hear of them.
bool Loop::may_last(const Connection& c) {
    if (c.state == ConnectionState::body || c.state == ConnectionState::upgraded) return true;
    if (c.state != ConnectionState::busy && c.state != ConnectionState::sending) return false;
    if (c.route == nullptr || c.route->id == RouteId::reload) return false;
    return c.route->place == Place::pool || c.route->place == Place::live;
}

bool Loop::is_welcome(const Connection& c, const AccessRules& before) const {
    if (!c.origin.empty() && !browsers_.allows_origin(c.origin)) return false;
    return auth::is_still_valid(c.caller.name, before.keys, rules_->keys);
}

void Loop::on(StopRequested&& mail) {
    if (draining_) return;
    draining_ = true;
    stop_passed_tails();
    live_.stop();
    uv_close(reinterpret_cast<uv_handle_t*>(&listener_), nullptr);
    for (auto& [id, connection] : connections_) {
        connection->keep_alive = false;
        if (connection->state == ConnectionState::idle || connection->state == ConnectionState::handshake)
            close(*connection);
    }
    if (connections_.empty()) return end_run();
    uv_timer_start(
        &drain_, [](uv_timer_t* t) { static_cast<Loop*>(t->data)->on_drained(); },
        static_cast<std::uint64_t>(std::max<std::int64_t>(mail.drain_ms, 0)), 0);
}

void Loop::on_drained() {
    // Kills and does not wait: what runs comes back with an error, and a moment is left to say so.
    parts_.queries.stop();
    if (parts_.own_queries != nullptr) parts_.own_queries->stop();
    for (auto& [id, connection] : connections_)
        if (!connection->flow) close(*connection);
    uv_timer_start(
        &drain_,
        [](uv_timer_t* t) {
            auto* loop = static_cast<Loop*>(t->data);
            for (auto& [id, connection] : loop->connections_)
                loop->close(*connection);
        },
        stopped_queries_ms, 0);
}

void Loop::end_run() {
    if (ended_) return;
    ended_ = true;
    // With its last handle closed uv_run returns.
    for (auto& [id, connection] : connections_)
        close(*connection);
    for (uv_handle_t* handle : {reinterpret_cast<uv_handle_t*>(&listener_), reinterpret_cast<uv_handle_t*>(&mail_poll_),
                                reinterpret_cast<uv_handle_t*>(&before_sleep_), reinterpret_cast<uv_handle_t*>(&tick_),
                                reinterpret_cast<uv_handle_t*>(&drain_), reinterpret_cast<uv_handle_t*>(&poll_),
                                reinterpret_cast<uv_handle_t*>(&intake_poll_)})
        if (!uv_is_closing(handle)) uv_close(handle, nullptr);
}

}  // namespace weir::http
