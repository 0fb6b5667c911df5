#include "cli/client/pipe.h"

#include "base/ascii.h"
#include "base/check.h"
#include "base/limits.h"
#include "base/reason.h"
#include "os/address.h"
#include "tls/session.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <cstring>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>
#include <utility>

namespace weir::cli {
namespace {

constexpr std::size_t answer_body_bytes_max = 16 * limits::mib;
constexpr std::size_t pipe_block_bytes = 64 * limits::kib;  // received, or encrypted, at once

Error not_http(const char* what) {
    return make_error(Errc::corrupt, "the peer does not speak HTTP/1.1: ", what);
}

Error lost(const char* what, int number) {
    return Error{Errc::io, concat(what, ": ", std::strerror(number)), number};
}

std::string_view trimmed_field(std::string_view text) {
    while (!text.empty() && (text.front() == ' ' || text.front() == '\t'))
        text.remove_prefix(1);
    while (!text.empty() && (text.back() == ' ' || text.back() == '\t' || text.back() == '\r'))
        text.remove_suffix(1);
    return text;
}

// What the kernel takes of both pieces; 0: its buffer is full.
Result<std::size_t> send_pieces(int fd, std::string_view first, std::string_view second) {
    std::array<iovec, 2> pieces{
        {{const_cast<char*>(first.data()), first.size()}, {const_cast<char*>(second.data()), second.size()}}};
    msghdr message{};
    message.msg_iov = pieces.data();
    message.msg_iovlen = pieces.size();
    const ssize_t sent = ::sendmsg(fd, &message, MSG_NOSIGNAL);
    if (sent >= 0) return static_cast<std::size_t>(sent);
    if (errno == EAGAIN || errno == EINTR) return std::size_t{0};
    return lost("send", errno);
}

Error with_tls_remedy(const Error& error, const ServerAddress& address) {
    std::string remedy;
    if (error.reason == Reason::peer_without_tls) {
        remedy = "use http:// for this server";
    } else if (error.reason == Reason::certificate_of_other_host) {
        remedy = "it is not valid for " + address.host + ", so use a host name that it lists";
    } else if (error.reason == Reason::certificate_out_of_date) {
        remedy = "check this machine's clock, or renew the certificate";
    } else if (error.code == Errc::unauthorised) {
        remedy = "name the certificate that signed it with --ca FILE or WEIR_CA";
    }
    return Error{Errc::io, remedy.empty() ? error.detail : error.detail + "; " + remedy};
}

template <class T>
bool parse_number(std::string_view text, T& out, int base = 10) {
    const auto [end, failure] = std::from_chars(text.data(), text.data() + text.size(), out, base);
    return !text.empty() && failure == std::errc() && end == text.data() + text.size();
}

}  // namespace

void AnswerParser::feed(std::string_view bytes) {
    // What was parsed goes once it is the larger part, so that each byte moves at most about once.
    if (at_ > 0 && at_ >= buffer_.size() / 2) {
        buffer_.erase(0, at_);
        at_ = 0;
    }
    buffer_ += bytes;
}

// `body` becomes the part with which the body begins.
Status AnswerParser::read_field(std::string_view line, Part& body) {
    const std::size_t colon = line.find(':');
    if (colon == std::string_view::npos) return not_http("a header without a colon");
    const std::string_view value = trimmed_field(line.substr(colon + 1));
    const auto is = [name = line.substr(0, colon)](const char* wanted) { return same_text(name, wanted); };
    if (is("content-length") && body != Part::chunk_size) {
        if (!parse_number(value, left_)) return not_http("Content-Length");
        body = Part::counted;
    }
    if (is("transfer-encoding")) {
        if (!same_text(value, "chunked")) return not_http("Transfer-Encoding");
        body = Part::chunk_size;
    }
    if (is("connection") && same_text(value, "close")) answer_.closes = true;
    if (is("content-type")) answer_.type = value;
    if (is("retry-after")) parse_number(value, answer_.retry_after_s);
    if (is("weir-stale-ms")) parse_number(value, answer_.stale_ms);
    if (is("weir-created")) answer_.created = value;
    if (is("weir-stream")) answer_.stream = value;
    if (is("x-truncated")) answer_.truncated = value == "true";
    if (is("x-behind")) answer_.behind = value == "true";
    if (is("x-warning")) answer_.warnings.append(value).append("\n");
    return {};
}

Result<bool> AnswerParser::read_head() {
    while (part_ == Part::head) {
        const std::string_view rest = std::string_view(buffer_).substr(at_);
        const std::size_t end = rest.find("\r\n\r\n");
        if (end == std::string_view::npos) {
            if (rest.size() > limits::header_bytes_max) return not_http("no end of the head");
            if (rest.size() >= 5 && !rest.starts_with("HTTP/")) return not_http("no status line");
            return false;
        }
        if (end > limits::header_bytes_max) return not_http("the head is too large");
        answer_ = PipeAnswer();
        answer_.closes = rest.starts_with("HTTP/1.0 ");
        if ((!answer_.closes && !rest.starts_with("HTTP/1.1 ")) || end < 12 ||
            !parse_number(rest.substr(9, 3), answer_.status) || answer_.status < 100)
            return not_http("no status line");
        Part body = Part::rest;
        for (std::size_t at = rest.find("\r\n"); at < end;) {
            const std::size_t begin = at + 2;
            at = rest.find("\r\n", begin);
            TRY(read_field(rest.substr(begin, at - begin), body));
        }
        at_ += end + 4;
        if (answer_.status < 200) continue;  // 100 Continue and its like
        const bool has_body = answer_.status != 204 && answer_.status != 304;
        part_ = has_body ? body : Part::counted;
        if (!has_body || body != Part::counted) left_ = 0;
        if (part_ == Part::rest) answer_.closes = true;
        trailer_bytes_ = 0;
    }
    return true;
}

Status AnswerParser::read_chunk_line(std::string_view line) {
    if (part_ == Part::chunk_size) {
        if (!parse_number(trimmed_field(line.substr(0, line.find(';'))), left_, 16)) return not_http("chunk size");
        part_ = left_ == 0 ? Part::trailers : Part::chunk;
    } else if (line.empty()) {
        part_ = part_ == Part::chunk_end ? Part::chunk_size : Part::head;
    } else {
        trailer_bytes_ += line.size();
        if (trailer_bytes_ > limits::header_bytes_max) return not_http("the trailers are too large");
        Part body = Part::chunk_size;
        return read_field(line, body);
    }
    return {};
}

Result<std::string_view> AnswerParser::read_piece() {
    std::string_view rest = std::string_view(buffer_).substr(at_);
    while (part_ == Part::chunk_size || part_ == Part::chunk_end || part_ == Part::trailers) {
        const std::size_t end = rest.find("\r\n");
        if (part_ == Part::chunk_end && rest.size() >= 2 && end != 0) return not_http("the end of a chunk");
        if (std::min(end, rest.size()) > limits::header_bytes_max) return not_http("a line is too long");
        if (end == rest.npos) return std::string_view();
        TRY(read_chunk_line(rest.substr(0, end)));
        rest.remove_prefix(end + 2);
        at_ += end + 2;
    }
    if (part_ != Part::rest) {
        rest = rest.substr(0, left_);
        left_ -= rest.size();
        if (left_ == 0) part_ = part_ == Part::chunk ? Part::chunk_end : Part::head;
    }
    at_ += rest.size();
    return rest;
}

Result<bool> AnswerParser::next(PipeAnswer& out) {
    if (!TRY(read_head())) return false;
    if (ends_with_connection()) return not_http("a body without a length");
    while (is_in_body()) {
        const std::string_view piece = TRY(read_piece());
        const std::size_t room = answer_body_bytes_max - answer_.body.size();
        if (piece.size() > room || left_ > room - piece.size()) return not_http("the body is too large");
        if (piece.empty() && is_in_body()) return false;
        answer_.body += piece;
    }
    out = std::move(answer_);
    return true;
}

Result<Pipe> Pipe::connect(const ServerAddress& address, std::int64_t timeout_ms) {
    Result<std::vector<os::SocketAddress>> found = os::look_up({address.host, address.port});
    if (!found) return Error{Errc::io, found.error().detail};
    Error last{Errc::io, "no address"};
    for (const os::SocketAddress& option : found.value()) {
        const int fd = socket(option.bytes.ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
        if (fd < 0) {
            last = lost("socket", errno);
            continue;
        }
        Pipe pipe(fd);
        if (::connect(fd, option.get(), option.size) != 0 && errno != EINPROGRESS) {
            last = lost("connect", errno);
            continue;
        }
        pollfd ready{fd, POLLOUT, 0};
        const int count = ::poll(&ready, 1, static_cast<int>(timeout_ms));
        int failure = count == 0 ? ETIMEDOUT : count < 0 ? errno : 0;
        socklen_t length = sizeof failure;
        if (count > 0) getsockopt(fd, SOL_SOCKET, SO_ERROR, &failure, &length);
        if (failure != 0) {
            last = lost("connect", failure);
            continue;
        }
        const int on = 1;
        setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
        if (!address.trust) return pipe;
        if (const Status secured = pipe.shake_hands(address, timeout_ms); !secured)
            return with_tls_remedy(secured.error(), address);
        return pipe;
    }
    return last;
}

Status Pipe::shake_hands(const ServerAddress& address, std::int64_t timeout_ms) {
    session_ = tls::Session::connect(address.trust, address.host);
    std::array<char, 4096> block{};
    // Ends because OpenSSL limits the size of a handshake, and each wait has its time.
    for (;;) {
        const Result<bool> is_done = session_->handshake();
        const Status sent = send_ciphertext();  // also the alert of a failure
        if (!is_done) return is_done.error();
        TRY(sent);
        // Session tickets may have come with the last message. An HTTP server sends no data before a request.
        if (std::string early; is_done.value()) return decrypt(early);
        ssize_t got = -1;
        while (got < 0) {
            pollfd ready{fd_, static_cast<short>(ciphertext_.empty() ? POLLIN : POLLIN | POLLOUT), 0};
            if (::poll(&ready, 1, static_cast<int>(timeout_ms)) == 0)
                return Error{Errc::io, "the TLS handshake timed out; if the server does not use TLS, use http://"};
            TRY(send_ciphertext());
            got = ::recv(fd_, block.data(), block.size(), 0);
            if (got < 0 && errno != EAGAIN && errno != EINTR) return lost("TLS handshake", errno);
        }
        if (got == 0) return Error{Errc::io, "the server closed the connection during the TLS handshake"};
        session_->feed({block.data(), static_cast<std::size_t>(got)});
    }
}

Pipe::Pipe(int fd) : fd_(fd) {}
Pipe::~Pipe() {
    if (fd_ >= 0) ::close(fd_);
}
Pipe::Pipe(Pipe&& other) noexcept {
    *this = std::move(other);
}
Pipe& Pipe::operator=(Pipe&& other) noexcept {
    std::swap(fd_, other.fd_);
    std::swap(session_, other.session_);
    std::swap(ciphertext_, other.ciphertext_);
    std::swap(holds_last_byte_, other.holds_last_byte_);
    return *this;
}

Status Pipe::send_ciphertext() {
    ciphertext_ += session_->take_output();
    if (!ciphertext_.empty()) ciphertext_.erase(0, TRY(send_pieces(fd_, ciphertext_, {})));
    return {};
}

Result<std::size_t> Pipe::write(std::string_view bytes, std::string_view more) {
    CHECK(fd_ >= 0);
    if (!session_) return send_pieces(fd_, bytes, more);
    std::size_t count = 1;  // the byte that is held
    if (!holds_last_byte_) {
        std::string plaintext(bytes.substr(0, pipe_block_bytes));
        plaintext += more.substr(0, pipe_block_bytes - plaintext.size());
        if (plaintext.empty()) return std::size_t{0};
        TRY(session_->write(plaintext));
        count = plaintext.size();
    }
    TRY(send_ciphertext());
    holds_last_byte_ = !ciphertext_.empty();
    return holds_last_byte_ ? count - 1 : count;
}

Status Pipe::decrypt(std::string& into) {
    std::array<char, 16 * limits::kib> record;
    while (const std::size_t size = TRY(session_->read(record)))
        into.append(record.data(), size);
    return {};
}

Result<bool> Pipe::read(std::string& into) {
    CHECK(fd_ >= 0);
    std::array<char, pipe_block_bytes> block;
    const ssize_t got = ::recv(fd_, block.data(), block.size(), 0);
    if (got == 0) return false;
    if (got < 0 && (errno == EAGAIN || errno == EINTR)) return true;
    if (got < 0) return lost("receive", errno);
    const std::string_view bytes(block.data(), static_cast<std::size_t>(got));
    if (!session_) {
        into += bytes;
        return true;
    }
    const std::size_t before = into.size();
    session_->feed(bytes);
    TRY(decrypt(into));
    return into.size() > before || !session_->has_ended();
}

Result<bool> Pipe::read_into(AnswerParser& parser) {
    std::string bytes;
    if (!TRY(read(bytes))) return Error{Errc::io, "closed by the server"};
    parser.feed(bytes);
    return !bytes.empty();
}

Status Pipe::wait_for(short events, Patience patience) const {
    std::array<pollfd, 2> waits{{{fd_, events, 0}, {patience.stop_fd, POLLIN, 0}}};
    const int timeout_ms = static_cast<int>(std::min<std::int64_t>(patience.silence_ms, 1 << 30));
    if (::poll(waits.data(), waits.size(), timeout_ms) == 0) return Error{Errc::deadline, "the server does not answer"};
    if (waits[1].revents != 0) return Error{Errc::cancelled, "cancelled"};
    return {};
}

Status Pipe::send_all(std::string_view bytes, Patience patience) {
    while (!bytes.empty()) {
        bytes.remove_prefix(TRY(write(bytes)));
        if (!bytes.empty()) TRY(wait_for(POLLOUT, patience));
    }
    return {};
}

Status Pipe::receive_head(AnswerParser& parser, Patience patience) {
    while (!TRY(parser.read_head())) {
        TRY(wait_for(POLLIN, patience));
        TRY(read_into(parser));
    }
    return {};
}

Result<bool> Pipe::receive_body(AnswerParser& parser, Patience patience, const Client::Take& take) {
    while (parser.is_in_body()) {
        const std::string_view piece = TRY(parser.read_piece());
        if (!piece.empty() && !take(piece)) return false;
        if (!piece.empty() || !parser.is_in_body()) continue;
        TRY(wait_for(POLLIN, patience));
        std::string bytes;
        if (TRY(read(bytes))) {
            parser.feed(bytes);
            continue;
        }
        if (parser.ends_with_connection()) break;
        return Error{Errc::io, "closed by the server"};
    }
    return true;
}

std::string request_head(const ServerChoice& choice, const std::string& path, std::string_view content_type,
                         std::size_t body_bytes, std::string_view method) {
    std::string head(method);
    head += concat(" ", choice.address.prefix, path, " HTTP/1.1\r\nHost: ", choice.address.authority(), "\r\n");
    if (!content_type.empty()) {
        head.append("Content-Type: ").append(content_type);
        head += concat("\r\nContent-Length: ", body_bytes, "\r\n");
    }
    if (!choice.api_key.empty()) head += "Authorization: Bearer " + choice.api_key + "\r\n";
    return head + "\r\n";
}

}  // namespace weir::cli
