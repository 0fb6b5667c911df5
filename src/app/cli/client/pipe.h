// HTTP/1.1 over one socket without waiting: requests are written ahead, answers are read in order (RFC 9112 9.3.2).
// AnswerParser cuts the answers out of the bytes; Pipe owns the socket and its TLS session.
//
// Owner: one thread.
#pragma once

#include "base/result.h"
#include "cli/client/client.h"

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

namespace weir::tls {
class Session;
}

namespace weir::cli {

struct PipeAnswer {
    int status = 0;
    std::int64_t retry_after_s = -1;  // -1: not said
    bool closes = false;              // the server takes nothing more on this connection (RFC 9112 9.6)
    std::string body;
};

// Bytes in, answers out. Content-Length and chunked bodies; 1xx answers are skipped. Bounded: heads up to 64 KiB,
// bodies up to 16 MiB.
class AnswerParser {
  public:
    void feed(std::string_view bytes);
    // True: `out` is the next whole answer. False: more bytes are needed. Errors: corrupt (the peer does not speak
    // HTTP/1.1).
    Result<bool> next(PipeAnswer& out);
    void reset();
    bool is_between_answers() const { return at_ == buffer_.size(); }

  private:
    Result<bool> take_head(PipeAnswer& out);
    Result<bool> take_chunked(PipeAnswer& out);

    std::string buffer_;
    std::size_t at_ = 0;  // parsed up to here
    bool has_head_ = false;
    bool is_chunked_ = false;
    std::size_t body_bytes_ = 0;  // Content-Length
    std::size_t chunk_at_ = 0;    // where the next chunk's head starts
    PipeAnswer head_;
};

// One connection that never blocks after it is made.
class Pipe {
  public:
    // Connects within `timeout_ms`, and waits as long for each step of a TLS handshake; the name look-up has no limit.
    // Errors: io (says why: refused, no such host, a certificate that is not trusted, ...).
    static Result<Pipe> connect(const ServerAddress& address, std::int64_t timeout_ms);
    ~Pipe();
    Pipe(Pipe&& other) noexcept;
    Pipe& operator=(Pipe&& other) noexcept;

    int fd() const { return fd_; }
    // Sends from `bytes` followed by `more`, and returns how many were taken. If that is not all, wait until fd() is
    // writable and call again with the rest. Errors: io (the connection is gone).
    Result<std::size_t> write(std::string_view bytes, std::string_view more = {});
    // Appends what has arrived, which may be nothing. False: the server has closed the connection. Nothing stays
    // buffered here, so fd() becomes readable when there is more. Errors: io.
    Result<bool> read(std::string& into);
    // Reads what is there into `parser`. False: nothing was there. Errors: io (gone; "closed by the server" at its
    // end).
    Result<bool> read_into(AnswerParser& parser);

  private:
    explicit Pipe(int fd);
    Status shake_hands(const ServerAddress& address, std::int64_t timeout_ms);
    Status send_ciphertext();
    Status decrypt(std::string& into);

    int fd_ = -1;
    std::unique_ptr<tls::Session> session_;  // null: plain HTTP
    std::string ciphertext_;                 // not yet taken by the kernel
    // write() reports the last byte that it encrypted only when the kernel has all of its ciphertext. So the caller
    // keeps waiting for a writable socket, as it does without TLS.
    bool holds_last_byte_ = false;
};

// The head of a request. `content_type` "": it has no body.
std::string request_head(const ServerChoice& choice, const std::string& path, std::string_view content_type,
                         std::size_t body_bytes, std::string_view method = "POST");

}  // namespace weir::cli
