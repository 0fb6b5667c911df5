#include "target/detail/redis_client.h"

#include <array>
#include <cerrno>
#include <cstring>
#include <hiredis/hiredis.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

namespace weir::target {
namespace {

Error redis_error(const std::string& why) {
    return {Errc::io, "Redis: " + why};
}

Error redis_socket_error(const std::string& act) {
    return redis_error(act + ": " +
                       (errno == EAGAIN || errno == EINPROGRESS ? "no answer in time" : std::strerror(errno)));
}

}  // namespace

RedisCommand& RedisCommand::add(std::string_view word) {
    words_.append("$").append(std::to_string(word.size())).append("\r\n").append(word).append("\r\n");
    count_++;
    return *this;
}

RedisClient::RedisClient() : reader_(redisReaderCreate()), received_(16 * limits::kib) {}

RedisClient::~RedisClient() {
    redisReaderFree(reader_);
    if (socket_ >= 0) ::close(socket_);
}

Status RedisClient::open_socket(const os::HostPort& address) {
    const auto found = os::look_up(address);
    if (!found) return redis_error("the host name " + address.host + " is unknown");
    for (const os::SocketAddress& one : found.value()) {
        if (socket_ >= 0) ::close(socket_);
        socket_ = ::socket(one.bytes.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
        const timeval send_timeout{10, 0}, receive_timeout{30, 0};
        const int on = 1;
        ::setsockopt(socket_, SOL_SOCKET, SO_SNDTIMEO, &send_timeout, sizeof send_timeout);
        ::setsockopt(socket_, SOL_SOCKET, SO_RCVTIMEO, &receive_timeout, sizeof receive_timeout);
        ::setsockopt(socket_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
        if (::connect(socket_, one.get(), one.size) == 0) return {};
    }
    return redis_socket_error("cannot connect to " + address.text());
}

Status RedisClient::connect(const connection::Connection& to) {
    auto address = os::parse_host_port(to.parts.hosts);
    if (!address) address = os::parse_host_port(to.parts.hosts + ":6379");
    if (!address) return redis_error(to.parts.hosts + " is not a valid address");
    TRY(open_socket(address.value()));
    if (to.parts.scheme == "rediss") {
        const auto context = tls::Context::client(to.ca_file);
        if (!context) return redis_error(context.error().detail);
        tls_ = tls::Session::connect(context.value(), address.value().host);
        while (true) {
            const Result<bool> is_done = tls_->handshake();
            if (!is_done) return redis_error("TLS: " + is_done.error().detail);
            TRY(send_raw(tls_->take_output()));
            if (is_done.value()) break;
            tls_->feed(TRY(receive_raw()));
        }
    }
    if (!to.secret.empty()) {
        RedisCommand login;
        login.add("AUTH");
        if (!to.parts.user.empty()) login.add(to.parts.user);
        TRY(run(login.add(to.secret)));
    }
    if (to.parts.path.size() > 1) TRY(run(RedisCommand().add("SELECT").add(to.parts.path.substr(1))));
    return {};
}

Status RedisClient::send_raw(std::string_view bytes) const {
    while (!bytes.empty()) {
        const ssize_t sent = ::send(socket_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
        if (sent < 0 && errno != EINTR) return redis_socket_error("cannot send");
        if (sent > 0) bytes.remove_prefix(static_cast<std::size_t>(sent));
    }
    return {};
}

Result<std::string_view> RedisClient::receive_raw() {
    const ssize_t got = TEMP_FAILURE_RETRY(::recv(socket_, received_.data(), received_.size(), 0));
    if (got == 0) return redis_error("the server closed the connection");
    if (got < 0) return redis_socket_error("cannot receive");
    return std::string_view(received_.data(), static_cast<std::size_t>(got));
}

Status RedisClient::receive() {
    const std::string_view bytes = TRY(receive_raw());
    if (!tls_) {
        redisReaderFeed(reader_, bytes.data(), bytes.size());
        return {};
    }
    tls_->feed(bytes);
    std::array<char, 4096> plain{};
    while (const std::size_t size = TRY(tls_->read(plain)))
        redisReaderFeed(reader_, plain.data(), size);
    return {};
}

Result<std::string> RedisClient::run(const RedisCommand& command) {
    std::vector<std::string> texts = TRY(run_for_list(command));
    return texts.size() == 1 ? std::move(texts[0]) : std::string();
}

Result<std::vector<std::string>> RedisClient::run_for_list(const RedisCommand& command) {
    if (tls_) TRY(tls_->write(command.bytes()));
    TRY(send_raw(tls_ ? tls_->take_output() : command.bytes()));
    void* read = nullptr;
    while (read == nullptr) {
        TRY(receive());
        if (redisReaderGetReply(reader_, &read) != REDIS_OK) return redis_error("the server does not speak Redis");
    }
    const std::unique_ptr<redisReply, void (*)(void*)> reply(static_cast<redisReply*>(read), freeReplyObject);
    const auto text = [](const redisReply& one) { return one.str == nullptr ? "" : std::string(one.str, one.len); };
    if (reply->type == REDIS_REPLY_ERROR) return redis_error(text(*reply));
    if (reply->type != REDIS_REPLY_ARRAY) return std::vector{text(*reply)};
    std::vector<std::string> texts(reply->elements);
    for (std::size_t at = 0; at < texts.size(); at++)
        texts[at] = text(*reply->element[at]);
    return texts;
}

}  // namespace weir::target
