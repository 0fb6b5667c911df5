#include "net/loop.h"

#include "base/check.h"
#include "net/proxy_header.h"
#include "os/inbox.h"
#include "os/poll_bell.h"
#include "os/snapshot.h"
#include "tls/handshake_thread.h"

#include <uv.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <deque>
#include <linux/sockios.h>
#include <list>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/sendfile.h>
#include <sys/socket.h>
#include <unordered_map>
#include <utility>
#include <vector>

namespace weir::net {
namespace {

constexpr std::int64_t opening_us_max = 10'000'000;  // for the PROXY header and the TLS handshake together
constexpr std::int64_t closing_us_max = 2'000'000;
constexpr std::int64_t upload_silence_us_max = 10'000'000, upload_us_max = 300'000'000;  // see awaits_uploads
constexpr unsigned keepalive_s = 60;  // clients may be silent for days, so only this finds those that have vanished
constexpr int datagrams_a_turn = 32;
constexpr std::size_t joined_bytes_max = 64 * limits::kib;  // a larger piece of write_owned() gets a write of its own
constexpr std::size_t waiting_file_bytes = 4 * limits::kib;

struct Port {
    std::size_t index = 0;
    PortOptions options;
    uv_tcp_t tcp{};
    Socket udp;  // not given to libuv, which would set SO_REUSEADDR
    uv_poll_t* udp_poll = nullptr;
};

struct Watched {
    uv_poll_t poll{};
    std::function<void()> on_readable;
};

// Bytes as they go to the socket.
struct Output {
    std::string bytes = {};
    std::size_t taken = 0;  // by the socket, before they were queued
    bool is_of_send = false;
    bool is_large = false;   // nothing is appended to it
    os::FilePart part = {};  // instead of `bytes`
};

// What the loop shares with its connections.
struct Shared {
    Protocol& protocol;
    Clock& clock;
    os::Snapshot<tls::Context> certificate;
    os::BufferPool* buffers = nullptr;
    std::vector<char> buffer = std::vector<char>(read_bytes_max);
    std::vector<char> plaintext = std::vector<char>(read_bytes_max);
    bool is_draining = false;
};

class UvLoop;

template <class Handle>
UvLoop& loop_of(Handle* handle) {
    return *static_cast<UvLoop*>(handle->loop->data);
}

template <class Handle>
void close_handle(Handle* handle) {
    auto* any = reinterpret_cast<uv_handle_t*>(handle);
    if (uv_is_closing(any) == 0) uv_close(any, nullptr);
}

class UvConnection final : public Connection {
  public:
    UvConnection(Shared& shared, Port& port, std::uint64_t id)
        : shared_(shared), port_(port), id_(id), since_us_(shared.clock.monotonic_us()) {
        uv_tcp_init(port.tcp.loop, &tcp_);
        tcp_.data = write_.data = this;
    }

    std::uint64_t id() const override { return id_; }
    std::size_t port() const override { return port_.index; }
    const os::SocketAddress& peer() const override { return peer_; }
    os::SocketAddress local() const override {
        os::SocketAddress own{.size = sizeof(sockaddr_storage)};
        ::getsockname(socket(), reinterpret_cast<sockaddr*>(&own.bytes), &own.size);
        return own;
    }
    bool is_open() const override { return state_ == State::open; }
    std::size_t unsent_bytes() const override {
        std::size_t bytes = 0;
        for (const Output& output : queue_)
            bytes += output.bytes.size() + output.part.bytes;
        return bytes;
    }
    std::size_t untaken_bytes() const override {
        if (!is_writing_) return unsent_bytes();
        return unsent_bytes() - queue_.front().bytes.size() + tcp_.write_queue_size;
    }

    void set_reading(bool is_on) override {
        if (is_open()) read_socket(is_on && !has_told_end_);
    }
    void write(std::string_view bytes) override {
        if (!is_open() || !can_write_) return;
        if (tls_)
            (void)tls_->write(bytes);  // a session that has failed only has its alert to send
        else
            queue(bytes);
        flush();
    }
    void write_owned(std::string&& bytes) override {
        const bool is_large = bytes.size() > joined_bytes_max;
        if (!is_open() || tls_ || (can_append() && !is_large) || bytes.empty()) {
            write(bytes);
            return recycle(std::move(bytes));
        }
        queue_.push_back({.bytes = std::move(bytes), .is_large = is_large});
        flush();
    }
    void write_file(os::FilePart part) override {
        if (!is_open() || part.bytes == 0) return;
        if (tls_ || part.file->descriptor() < 0) return Connection::write_file(std::move(part));
        queue_.push_back({.is_large = true, .part = std::move(part)});
        flush();
    }
    Sent send(std::string&& bytes) override;
    void end_output() override {
        if (is_open()) ::shutdown(socket(), SHUT_WR);
    }
    void finish() override {
        if (!is_open()) return;
        if (tls_) tls_->close();
        begin_closing();
    }
    bool start_tls(std::string_view consent) override;
    bool has_unread_input() const override { return has_bytes(FIONREAD); }
    bool has_unacknowledged_output() const override { return has_bytes(SIOCOUTQ); }
    void close_with(Farewell farewell) override;

    // For the loop.
    void accept(std::size_t connections, std::size_t connections_max);
    void on_handshake_step(const Result<bool>& is_complete);
    void on_tick();
    void on_drain();

  private:
    enum class State : std::uint8_t { accepted, proxy_header, handshake, open, closing, closed };

    uv_stream_t* stream() { return reinterpret_cast<uv_stream_t*>(&tcp_); }
    int socket() const {
        uv_os_fd_t descriptor = -1;
        uv_fileno(reinterpret_cast<const uv_handle_t*>(&tcp_), &descriptor);
        return descriptor;
    }
    bool has_bytes(unsigned long socket_queue) const {
        int bytes = 0;
        return ::ioctl(socket(), socket_queue, &bytes) == 0 && bytes > 0;
    }
    std::span<char> space_or(std::span<char> buffer) {
        const std::span<char> space = shared_.protocol.read_space(*this);
        return space.empty() ? buffer : space;
    }
    void read_socket(bool is_on);
    void on_read(const char* data, ssize_t size);
    void on_header_bytes(std::string_view bytes);
    void begin_stream(std::string_view first_bytes);
    void on_handshake_bytes(std::string_view bytes);
    void decrypt();
    void end_input(bool is_cut);
    void tell_progress() {
        if (is_open()) shared_.protocol.on_progress(*this);
    }
    void refuse(Refusal reason, const std::string& why);
    void begin_closing();
    bool can_append() const {
        return queue_.size() > (is_writing_ ? 1U : 0U) && !queue_.back().is_of_send && !queue_.back().is_large;
    }
    void recycle(std::string&& bytes) const {
        if (shared_.buffers != nullptr) shared_.buffers->give_back(std::move(bytes));
    }
    void queue(std::string_view bytes) {
        if (!bytes.empty()) (can_append() ? queue_.back() : queue_.emplace_back()).bytes += bytes;
    }
    // libuv would call write(2), which takes the longer way through the file layer.
    int try_write(std::string_view bytes) const {
        CHECK(queue_.empty());
        const ssize_t sent = ::send(socket(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
        if (sent >= 0) return static_cast<int>(sent);
        return errno == EINTR || errno == ENOBUFS ? UV_EAGAIN : uv_translate_sys_error(errno);
    }
    Status send_first_file();
    void flush();
    void on_written(int status);

    Shared& shared_;
    Port& port_;
    const std::uint64_t id_;
    std::int64_t since_us_;                     // of the connection, of start_tls(), or of its closing
    std::optional<std::int64_t> discarded_us_;  // when input last came during the closing
    State state_ = State::accepted;
    uv_tcp_t tcp_{};
    os::SocketAddress peer_;
    bool is_announced_ = false;
    std::string header_;                 // an unfinished PROXY header
    std::shared_ptr<tls::Session> tls_;  // in the state handshake, weir-tls may be using it
    bool is_reading_ = false, has_ended_ = false, has_told_end_ = false, can_write_ = true;
    bool is_writing_ = false;  // libuv has the first of `queue_`
    uv_write_t write_{};
    std::list<Output> queue_;
};

class UvLoop final : public Loop {
  public:
    UvLoop(Options options, Protocol& protocol, Clock& clock)
        : connections_max_(options.connections_max),
          tick_ms_(options.tick_ms),
          shared_{protocol, clock, os::Snapshot<tls::Context>(std::move(options.certificate)), options.buffers} {
        tasks_.set_wake([this] { bell_.ring(); });
    }
    ~UvLoop() override {
        if (!is_open_) return;
        end_run();
        uv_run(&loop_, UV_RUN_DEFAULT);  // only closes are left
        uv_loop_close(&loop_);
    }

    Status open_loop();
    void serve(Bound bound, const PortOptions& options) override;
    void watch(int descriptor, std::function<void()> on_readable) override;
    void run() override;
    std::uint64_t take_id() override { return ++last_id_; }
    void post(std::function<void()> task) override { tasks_.post(std::move(task)); }
    void set_certificate(tls::ContextPtr certificate) override { shared_.certificate.set(std::move(certificate)); }
    void stop(std::int64_t drain_ms) override {
        post([this, drain_ms] { begin_drain(drain_ms); });
    }

    // For connections.
    void submit_handshake(std::uint64_t id, const std::shared_ptr<tls::Session>& session, std::string_view bytes);
    void forget(std::uint64_t id) { connections_.erase(id); }

  private:
    void on_connection(Port& port);
    void read_datagrams(const Port& port);
    void run_tasks();
    void on_tick();
    void on_before_sleep();
    void begin_drain(std::int64_t drain_ms);
    void drain_for(std::uint64_t ms);
    void end_run();

    const std::size_t connections_max_;
    const std::uint64_t tick_ms_;
    Shared shared_;
    os::PollBell bell_;
    os::Inbox<std::function<void()>> tasks_{SIZE_MAX};
    std::optional<tls::HandshakeThread> handshakes_;  // from the first handshake on
    uv_loop_t loop_{};
    uv_prepare_t before_sleep_{};
    uv_timer_t tick_{}, wake_{}, drain_{};
    bool is_open_ = false;
    std::deque<Port> ports_;
    std::deque<Watched> watched_;
    std::unordered_map<std::uint64_t, std::unique_ptr<UvConnection>> connections_;
    std::uint64_t last_id_ = 0;
};

// ---- one connection -------------------------------------------------------------------------------------------------

void UvConnection::accept(std::size_t connections, std::size_t connections_max) {
    peer_.size = sizeof peer_.bytes;
    if (uv_accept(reinterpret_cast<uv_stream_t*>(&port_.tcp), stream()) != 0 ||
        ::getpeername(socket(), reinterpret_cast<sockaddr*>(&peer_.bytes), &peer_.size) != 0)
        return close();
    is_announced_ = true;
    shared_.protocol.on_accept(*this);
    if (state_ == State::closed) return;
    if (connections > connections_max)
        return refuse(Refusal::connections, concat("more than ", connections_max, " connections"));
    uv_tcp_nodelay(&tcp_, 1);
    if (const unsigned ms = port_.options.unacknowledged_ms_max; ms > 0)
        ::setsockopt(socket(), IPPROTO_TCP, TCP_USER_TIMEOUT, &ms, sizeof ms);
    else
        uv_tcp_keepalive(&tcp_, 1, keepalive_s);
    if (port_.options.has_proxy_header) {
        state_ = State::proxy_header;
        return read_socket(true);
    }
    begin_stream({});
    tell_progress();
}

void UvConnection::read_socket(bool is_on) {
    if (state_ == State::closed || std::exchange(is_reading_, is_on) == is_on) return;
    if (!is_on) {
        uv_read_stop(stream());
        return;
    }
    const int failed = uv_read_start(
        stream(),
        [](uv_handle_t* tcp, std::size_t, uv_buf_t* out) {
            UvConnection& self = *static_cast<UvConnection*>(tcp->data);
            Shared& shared = self.shared_;
            std::span<char> space(shared.buffer.data(), std::min(shared.protocol.next_read_bytes(), read_bytes_max));
            if (self.is_open() && !self.tls_) space = self.space_or(space);
            *out = uv_buf_init(space.data(), static_cast<unsigned>(space.size()));
        },
        [](uv_stream_t* tcp, ssize_t size, const uv_buf_t* in) {
            if (size == 0) return;
            static_cast<UvConnection*>(tcp->data)->on_read(in->base, size);
            static_cast<UvConnection*>(tcp->data)->tell_progress();
        });
    if (failed != 0) close();
}

void UvConnection::on_read(const char* data, ssize_t size) {
    if (size < 0) {
        has_ended_ = true;
        // Only the first read or write after a reset reports it. A reset after the end of the input is EPIPE instead.
        if (size == UV_ECONNRESET) shared_.protocol.on_reset(*this);
        read_socket(false);
        if (state_ == State::closing) return flush();
        return is_open() ? end_input(size != UV_EOF) : close();
    }
    const std::string_view bytes(data, static_cast<std::size_t>(size));
    if (state_ == State::proxy_header) return on_header_bytes(bytes);
    if (state_ == State::handshake) return on_handshake_bytes(bytes);
    if (state_ == State::closing && port_.options.awaits_uploads) discarded_us_ = shared_.clock.monotonic_us();
    if (!is_open()) return;
    if (!tls_) return shared_.protocol.on_bytes(*this, bytes);
    tls_->feed(bytes);
    decrypt();
}

void UvConnection::on_header_bytes(std::string_view bytes) {
    header_ += bytes;
    const Result<ProxyHeader> header = parse_proxy_header(header_);
    if (!header) return refuse(Refusal::protocol, header.error().detail);
    if (header.value().size == 0) return;
    peer_ = header.value().client.value_or(peer_);
    const std::string received = std::exchange(header_, {});
    begin_stream(std::string_view(received).substr(header.value().size));
}

void UvConnection::begin_stream(std::string_view first_bytes) {
    read_socket(port_.options.uses_tls);
    if (state_ == State::closed) return;
    state_ = port_.options.uses_tls ? State::handshake : State::open;
    if (is_open()) shared_.protocol.on_open(*this);
    if (first_bytes.empty()) return;
    if (state_ == State::handshake) return on_handshake_bytes(first_bytes);
    if (is_open()) shared_.protocol.on_bytes(*this, first_bytes);
}

bool UvConnection::start_tls(std::string_view consent) {
    CHECK(tls_ == nullptr);
    CHECK(shared_.certificate.get() != nullptr);
    if (!is_open() || has_ended_ || has_unread_input()) return false;
    write(consent);
    state_ = State::handshake;
    since_us_ = shared_.clock.monotonic_us();
    read_socket(true);
    return true;
}

void UvConnection::on_handshake_bytes(std::string_view bytes) {
    if (tls_ == nullptr) {
        if (!tls::begins_handshake(bytes)) {
            if (const std::string answer = shared_.protocol.answer_to_plain_text(); !answer.empty()) {
                shared_.protocol.on_refused(*this, Refusal::tls, "the client does not speak TLS");
                queue(answer);
                return begin_closing();
            }
        }
        if (!port_.options.has_proxy_header && begins_proxy_header(bytes))
            return refuse(Refusal::protocol, unexpected_proxy_header);
        shared_.protocol.on_handshake(*this);
        if (state_ == State::closed) return;
        tls_ = tls::Session::accept(shared_.certificate.get());
    }
    read_socket(false);
    loop_of(&tcp_).submit_handshake(id_, tls_, bytes);
}

void UvConnection::on_handshake_step(const Result<bool>& is_complete) {
    if (state_ != State::handshake) return;
    // The end of a good handshake leaves with the first write, or after decrypt().
    if (!is_complete || !is_complete.value()) queue(tls_->take_output());
    if (!is_complete) {
        shared_.protocol.on_refused(*this, Refusal::tls, is_complete.error().detail);
        tls_.reset();
        return begin_closing();  // so that the client gets the alert
    }
    if (!is_complete.value()) {
        read_socket(true);
        return flush();
    }
    state_ = State::open;
    if (port_.options.uses_tls) shared_.protocol.on_open(*this);
    decrypt();  // data may have come with the end of the handshake
    tell_progress();
}

// Decrypts everything at once, so that no plaintext waits in the session while the socket is silent.
void UvConnection::decrypt() {
    while (is_open() && !has_told_end_) {
        const std::span<char> space = space_or(shared_.plaintext);
        const Result<std::size_t> size = tls_->read(space);
        if (size && size.value() > 0) {
            shared_.protocol.on_bytes(*this, {space.data(), size.value()});
            continue;
        }
        if (!size) shared_.protocol.on_refused(*this, Refusal::tls, size.error().detail);
        if (!size || tls_->has_ended()) end_input(!size);
        break;
    }
    flush();
}

void UvConnection::end_input(bool is_cut) {
    read_socket(false);
    if (!std::exchange(has_told_end_, true)) shared_.protocol.on_end(*this, is_cut);
}

void UvConnection::refuse(Refusal reason, const std::string& why) {
    shared_.protocol.on_refused(*this, reason, why);
    close();
}

void UvConnection::begin_closing() {
    if (state_ == State::closed) return;
    state_ = State::closing;
    since_us_ = shared_.clock.monotonic_us();
    read_socket(!has_ended_);
    flush();
}

Sent UvConnection::send(std::string&& bytes) {
    if (!is_open() || !can_write_ || (tls_ && !tls_->write(bytes))) return Sent::ended;
    if (tls_) bytes = tls_->take_output();
    const int tried = queue_.empty() ? try_write(bytes) : 0;
    can_write_ = tried >= 0 || tried == UV_EAGAIN;
    const auto taken = static_cast<std::size_t>(std::max(tried, 0));
    if (taken == bytes.size()) return Sent::all;
    queue_.push_back({std::move(bytes), taken, true});
    flush();
    return can_write_ ? Sent::queued : Sent::ended;
}

// libuv cannot wait for a socket without bytes to write. So if the socket is full, a few of them come before the rest.
// Their write also meets any error of the socket again.
Status UvConnection::send_first_file() {
    os::FilePart& part = queue_.front().part;
    auto offset = static_cast<off_t>(part.offset);
    const ssize_t result = ::sendfile(socket(), part.file->descriptor(), &offset, part.bytes);
    const auto sent = static_cast<std::size_t>(std::max<ssize_t>(result, 0));
    const os::FilePart next{part.file, part.offset + sent, std::min(part.bytes - sent, waiting_file_bytes)};
    part.offset += sent + next.bytes;
    part.bytes -= sent + next.bytes;
    if (part.bytes == 0) queue_.pop_front();
    return next.bytes == 0 ? Status() : next.append_to(queue_.emplace_front(Output{.is_large = true}).bytes);
}

void UvConnection::flush() {
    if (state_ == State::closed) return;
    if (tls_ && state_ != State::handshake) queue(tls_->take_output());
    if (is_writing_) return;
    while (can_write_ && !queue_.empty() && queue_.front().part.bytes > 0)
        if (!send_first_file()) return close();
    if (can_write_ && !queue_.empty()) {
        Output& first = queue_.front();
        const uv_buf_t all =
            uv_buf_init(first.bytes.data() + first.taken, static_cast<unsigned>(first.bytes.size() - first.taken));
        const int failed = uv_write(&write_, stream(), &all, 1, [](uv_write_t* request, int status) {
            static_cast<UvConnection*>(request->data)->on_written(status);
        });
        is_writing_ = can_write_ = failed == 0;
        if (is_writing_) return;
    }
    queue_.clear();
    if (state_ != State::closing) return;
    const bool hurries = shared_.is_draining && !port_.options.lingers_in_drain;
    if (has_ended_ || !can_write_ || (hurries && !has_unread_input())) return close();
    ::shutdown(socket(), SHUT_WR);
}

void UvConnection::on_written(int status) {
    const bool is_of_send = queue_.front().is_of_send;
    recycle(std::move(queue_.front().bytes));
    queue_.pop_front();
    is_writing_ = false;
    // A client that has closed its socket cannot be answered, but what it sent is still read.
    can_write_ = status == 0;
    if (status == UV_ECONNRESET) shared_.protocol.on_reset(*this);
    flush();
    if (is_open() && (is_of_send || !can_write_)) shared_.protocol.on_sent(*this, can_write_);
    tell_progress();
}

void UvConnection::on_tick() {
    if (is_open()) return;
    const std::int64_t now_us = shared_.clock.monotonic_us(), waited_us = now_us - since_us_;
    if (state_ == State::closing) {
        const bool is_uploading = discarded_us_ && now_us - *discarded_us_ <= upload_silence_us_max;
        return waited_us > (is_uploading ? upload_us_max : closing_us_max) ? close() : flush();
    }
    if (waited_us <= opening_us_max) return;
    if (state_ == State::handshake) refuse(Refusal::tls, late_handshake);
    if (state_ == State::proxy_header) refuse(Refusal::protocol, "no PROXY protocol header within 10 s");
}

void UvConnection::on_drain() {
    if (state_ == State::closing) return flush();
    if (!is_open()) close();
}

void UvConnection::close_with(Farewell farewell) {
    if (state_ == State::closed) return;
    if (farewell == Farewell::proper && is_open() && tls_ && queue_.empty()) {
        tls_->close();
        if (std::string last = tls_->take_output(); !last.empty()) try_write(last);
    } else if (farewell == Farewell::reset) {
        const linger none{1, 0};
        ::setsockopt(socket(), SOL_SOCKET, SO_LINGER, &none, sizeof none);
    }
    state_ = State::closed;
    uv_close(reinterpret_cast<uv_handle_t*>(&tcp_), [](uv_handle_t* tcp) {
        UvConnection& connection = *static_cast<UvConnection*>(tcp->data);
        if (connection.is_announced_) connection.shared_.protocol.on_closed(connection);
        loop_of(tcp).forget(connection.id_);
    });
}

// ---- the loop -------------------------------------------------------------------------------------------------------

Status UvLoop::open_loop() {
    if (const int failed = uv_loop_init(&loop_); failed != 0) return Error{Errc::io, uv_strerror(failed), -failed};
    is_open_ = true;
    loop_.data = this;
    uv_prepare_init(&loop_, &before_sleep_);
    for (uv_timer_t* timer : {&tick_, &wake_, &drain_})
        uv_timer_init(&loop_, timer);
    watch(bell_.descriptor(), [this] { run_tasks(); });
    return {};
}

void UvLoop::serve(Bound bound, const PortOptions& options) {
    CHECK(!options.uses_tls || shared_.certificate.get() != nullptr);
    Port& port = ports_.emplace_back();
    port.index = ports_.size() - 1;
    port.options = options;
    uv_tcp_init(&loop_, &port.tcp);
    port.tcp.data = &port;
    CHECK(uv_tcp_open(&port.tcp, bound.tcp.release()) == 0);
    const int failed =
        uv_listen(reinterpret_cast<uv_stream_t*>(&port.tcp), listen_backlog, [](uv_stream_t* tcp, int status) {
            if (status == 0) loop_of(tcp).on_connection(*static_cast<Port*>(tcp->data));
        });
    CHECK(failed == 0);  // the socket listens already
    if (bound.udp.descriptor() < 0) return;
    port.udp = std::move(bound.udp);
    watch(port.udp.descriptor(), [this, &port] { read_datagrams(port); });
    port.udp_poll = &watched_.back().poll;
}

void UvLoop::watch(int descriptor, std::function<void()> on_readable) {
    Watched& watched = watched_.emplace_back();
    watched.on_readable = std::move(on_readable);
    CHECK(uv_poll_init(&loop_, &watched.poll, descriptor) == 0);
    watched.poll.data = &watched;
    uv_poll_start(&watched.poll, UV_READABLE,
                  [](uv_poll_t* poll, int, int) { static_cast<Watched*>(poll->data)->on_readable(); });
}

void UvLoop::run() {
    // A client that has gone must make write(2) fail, not end the process.
    sigset_t pipe;
    sigemptyset(&pipe);
    sigaddset(&pipe, SIGPIPE);
    pthread_sigmask(SIG_BLOCK, &pipe, nullptr);
    uv_prepare_start(&before_sleep_, [](uv_prepare_t* prepare) { loop_of(prepare).on_before_sleep(); });
    uv_timer_start(
        &tick_, [](uv_timer_t* timer) { loop_of(timer).on_tick(); }, tick_ms_, tick_ms_);
    uv_run(&loop_, UV_RUN_DEFAULT);
}

void UvLoop::submit_handshake(std::uint64_t id, const std::shared_ptr<tls::Session>& session, std::string_view bytes) {
    if (!handshakes_) handshakes_.emplace();
    handshakes_->submit(session, std::string(bytes), [this, id](Result<bool> is_complete) {
        post([this, id, step = std::move(is_complete)] {
            if (const auto found = connections_.find(id); found != connections_.end())
                found->second->on_handshake_step(step);
        });
    });
}

void UvLoop::on_connection(Port& port) {
    const std::uint64_t id = take_id();
    UvConnection& connection = *(connections_[id] = std::make_unique<UvConnection>(shared_, port, id));
    connection.accept(connections_.size(), connections_max_);
}

void UvLoop::read_datagrams(const Port& port) {
    for (int i = 0; i < datagrams_a_turn; ++i) {
        os::SocketAddress from{.size = sizeof(sockaddr_storage)};
        const ssize_t size = ::recvfrom(port.udp.descriptor(), shared_.buffer.data(), shared_.buffer.size(), 0,
                                        reinterpret_cast<sockaddr*>(&from.bytes), &from.size);
        if (size < 0) return;
        if (size > 0)
            shared_.protocol.on_datagram(port.index, {shared_.buffer.data(), static_cast<std::size_t>(size)}, from);
    }
}

void UvLoop::run_tasks() {
    bell_.hear();
    for (const auto& task : tasks_.drain())
        task();
}

void UvLoop::on_tick() {
    // close() only marks a connection. The map changes in libuv's callback.
    for (const auto& [id, connection] : connections_)
        connection->on_tick();
    shared_.protocol.on_tick();
}

void UvLoop::on_before_sleep() {
    if (const auto sleep_ms = shared_.protocol.before_sleep())
        uv_timer_start(
            &wake_, [](uv_timer_t*) {}, *sleep_ms, 0);
    if (shared_.is_draining && connections_.empty() && shared_.protocol.is_idle()) end_run();
}

void UvLoop::begin_drain(std::int64_t drain_ms) {
    if (std::exchange(shared_.is_draining, true)) return;
    for (Port& port : ports_) {
        close_handle(&port.tcp);
        if (port.udp_poll != nullptr) close_handle(port.udp_poll);
        port.udp = Socket();
    }
    for (const auto& [id, connection] : connections_)
        connection->on_drain();
    shared_.protocol.on_drain();
    drain_for(static_cast<std::uint64_t>(drain_ms));
}

void UvLoop::drain_for(std::uint64_t ms) {
    const uv_timer_cb on_timeout = [](uv_timer_t* timer) {
        UvLoop& loop = loop_of(timer);
        const std::uint64_t more_ms = loop.shared_.protocol.on_drain_timeout();
        more_ms > 0 ? loop.drain_for(more_ms) : loop.end_run();
    };
    uv_timer_start(&drain_, on_timeout, ms, 0);
}

// uv_run returns when the last handle is closed.
void UvLoop::end_run() {
    for (const auto& [id, connection] : connections_)
        connection->close();
    uv_walk(
        &loop_, [](uv_handle_t* handle, void*) { close_handle(handle); }, nullptr);
}

}  // namespace

void Connection::write_file(os::FilePart part) {  // NOLINT(performance-unnecessary-value-param): overriders keep it
    std::string bytes;
    part.append_to(bytes) ? write_owned(std::move(bytes)) : close();
}

Result<std::unique_ptr<Loop>> Loop::open(Options options, Protocol& protocol, Clock& clock) {
    auto loop = std::make_unique<UvLoop>(std::move(options), protocol, clock);
    TRY(loop->open_loop());
    return std::unique_ptr<Loop>(std::move(loop));
}

}  // namespace weir::net
