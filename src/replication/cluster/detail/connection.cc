#include "cluster/detail/connection.h"

#include "base/check.h"
#include "cluster/links.h"
#include "os/digest.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <cerrno>
#include <cstring>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <utility>

namespace weir::cluster {
namespace {

// Limits the unsent bytes in the kernel, so that a short frame does not wait behind megabytes of a long one.
constexpr int unsent_bytes = 256 * 1024;
// Writes per call. Then other peers get their turn; epoll reports the socket again at once.
constexpr int turns_max = 4;
// Encrypted or read at once. A short frame waits behind at most this much more.
constexpr std::size_t tls_piece_bytes = 128 * 1024;

Error failed(const std::string& address, int number) {
    std::string why = std::strerror(number);
    if (why.size() > 1 && std::islower(static_cast<unsigned char>(why[1])) != 0)
        why[0] = static_cast<char>(std::tolower(static_cast<unsigned char>(why[0])));
    return Error{Errc::io, address + ", " + why, number};
}

// Errors are ignored: without these options the connection still works, only slower.
void tune(int socket, std::int64_t silence_ms) {
    const int on = 1, silence = static_cast<int>(silence_ms);
    (void)::setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    (void)::setsockopt(socket, IPPROTO_TCP, TCP_USER_TIMEOUT, &silence, sizeof silence);
    (void)::setsockopt(socket, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent_bytes, sizeof unsent_bytes);
}

}  // namespace

Connection::Connection(int socket, bool is_dialed, std::string address, const Terms& terms)
    : socket_(socket),
      is_connecting_(is_dialed),
      address_(std::move(address)),
      own_(terms.own),
      handshake_(is_dialed ? Handshake::Role::dialer : Handshake::Role::acceptor, *own_, terms.wanted, terms.secret,
                 os::random_digest()),
      reader_(link_bytes_max) {
    tune(socket, terms.silence_ms);
    if (terms.tls == nullptr) {
        out_ = handshake_.output();
    } else if (is_dialed) {
        tls_ = tls::Session::connect(terms.tls, {});
        (void)tls_->handshake();  // greet() would report an error
        out_ = tls_->take_output();
    } else {
        tls_ = tls::Session::accept(terms.tls);
    }
}

Result<std::unique_ptr<Connection>> Connection::dial(const os::SocketAddress& to, const Terms& terms) {
    const std::string address = to.host_port().text();
    const int socket = ::socket(to.bytes.ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (socket < 0) return failed(address, errno);
    auto connection = std::make_unique<Connection>(socket, /*is_dialed=*/true, address, terms);
    if (::connect(socket, to.get(), to.size) != 0 && errno != EINPROGRESS) return failed(address, errno);
    return connection;
}

Status Connection::finish_connect() {
    CHECK(is_connecting_);
    int failure = 0;
    socklen_t size = sizeof failure;
    if (::getsockopt(socket(), SOL_SOCKET, SO_ERROR, &failure, &size) != 0) failure = errno;
    if (failure != 0) return failed(address_, failure);
    is_connecting_ = false;
    return {};
}

Result<bool> Connection::receive() {
    std::array<char, 4096> greeting;
    if (tls_ && !is_greeting_) ciphertext_.resize(tls_piece_bytes);
    const std::span<char> room = is_greeting_ ? std::span<char>(greeting)
                                 : tls_       ? std::span<char>(ciphertext_)
                                              : reader_.room();
    CHECK(!room.empty());
    const ssize_t got = ::recv(socket(), room.data(), room.size(), 0);
    if (got == 0) return make_error(Errc::io, address_, ", the other node closed the connection");
    if (got < 0 && (errno == EAGAIN || errno == EINTR)) return false;
    if (got < 0) return failed(address_, errno);
    const std::string_view bytes(room.data(), static_cast<std::size_t>(got));
    if (is_greeting_)
        (tls_ ? ciphertext_ : greeting_in_) += bytes;
    else if (tls_)
        tls_->feed(bytes);
    else
        reader_.received(bytes.size());
    return true;
}

Result<bool> Connection::greet_in_tls() {
    const std::string bytes = std::exchange(ciphertext_, {});
    if (bytes.empty()) return is_tls_ready_;
    // A node without a secret does not use TLS.
    if (!std::exchange(is_tls_begun_, true) && bytes.front() == link_magic.front()) return different_secrets();
    tls_->feed(bytes);
    if (!is_tls_ready_) {
        const Result<bool> is_ready = tls_->handshake();
        out_ += tls_->take_output();
        if (!is_ready && is_ready.error().code == Errc::unauthorised) return different_secrets();
        if (!is_ready) return not_a_node(is_ready.error().detail);
        is_tls_ready_ = is_ready.value();
        if (!is_tls_ready_) return false;
    }
    std::array<char, 4096> plain;
    while (const std::size_t size = TRY(tls_->read(plain)))
        greeting_in_.append(plain.data(), size);
    return true;
}

Result<bool> Connection::greet() {
    if (tls_ && !TRY(greet_in_tls())) return false;
    Result<bool> is_over = handshake_.feed(greeting_in_);
    if (tls_) TRY(tls_->write(handshake_.output()));
    out_ += tls_ ? tls_->take_output() : handshake_.output();
    if (!is_over || !is_over.value()) return is_over;
    is_greeting_ = false;
    // The rest of the last read already belongs to the frames.
    const std::span<char> room = reader_.room();
    CHECK(greeting_in_.size() <= room.size());
    std::memcpy(room.data(), greeting_in_.data(), greeting_in_.size());
    reader_.received(greeting_in_.size());
    std::string().swap(greeting_in_);
    return true;
}

Result<std::optional<Frame>> Connection::next() {
    while (true) {
        Result<std::optional<Frame>> frame = reader_.next();
        if (!tls_ || !frame || frame.value()) return frame;
        const Result<std::size_t> size = tls_->read(reader_.room());
        if (!size) return make_error(Errc::io, address_, ", ", size.error().detail);
        if (size.value() == 0) return frame;
        reader_.received(size.value());
    }
}

Result<bool> Connection::send_out() {
    while (!out_.empty()) {
        const ssize_t sent = ::send(socket(), out_.data(), out_.size(), MSG_NOSIGNAL);
        if (sent < 0 && errno == EINTR) continue;
        if (sent < 0 && errno == EAGAIN) return false;
        if (sent < 0) return failed(address_, errno);
        out_.erase(0, static_cast<std::size_t>(sent));
    }
    return true;
}

// The pieces are joined first, or each head of 9 bytes would become a TLS record.
Result<std::size_t> Connection::encrypt_frames() {
    std::string plain;
    for (const iovec& piece : writer_.next())
        plain.append(static_cast<const char*>(piece.iov_base), std::min(piece.iov_len, tls_piece_bytes - plain.size()));
    TRY(tls_->write(plain));
    out_ = tls_->take_output();
    return plain.size();
}

Result<FrameWriter::Weight> Connection::flush() {
    FrameWriter::Weight left;
    if (!TRY(send_out())) return left;
    for (int turn = 0; turn < turns_max && !writer_.is_empty(); ++turn) {
        if (tls_) {
            left += writer_.sent(TRY(encrypt_frames()));
            if (!TRY(send_out())) return left;
            continue;
        }
        const std::span<const iovec> pieces = writer_.next();
        msghdr message{};
        message.msg_iov = const_cast<iovec*>(pieces.data());
        message.msg_iovlen = pieces.size();
        const ssize_t sent = ::sendmsg(socket(), &message, MSG_NOSIGNAL);
        if (sent < 0 && errno == EINTR) continue;
        if (sent < 0 && errno == EAGAIN) return left;
        if (sent < 0) return failed(address_, errno);
        left += writer_.sent(static_cast<std::size_t>(sent));
    }
    return left;
}

}  // namespace weir::cluster
