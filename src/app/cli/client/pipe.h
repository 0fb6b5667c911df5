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

struct PipeAnswer : Answer {
    std::string type;     // Content-Type
    bool closes = false;  // the server takes nothing more on this connection (RFC 9112 9.6)
};

// Bytes in, answers out: whole by next(), or in pieces by read_head() and read_piece(). 1xx answers are skipped. A head
// may have 64 KiB. Errors: corrupt (the peer does not speak HTTP/1.1).
class AnswerParser {
  public:
    void feed(std::string_view bytes);
    // True: `out` is the next whole answer, whose body has a length or chunks, and at most 16 MiB. False: more bytes
    // are needed.
    Result<bool> next(PipeAnswer& out);

    // True: head() is that of the next answer. False: more bytes are needed.
    Result<bool> read_head();
    const PipeAnswer& head() const { return answer_; }  // has the trailers too, once the body is read
    // A piece of the body, valid until feed(). Empty: more bytes are needed, unless is_in_body() is false now.
    Result<std::string_view> read_piece();
    bool is_in_body() const { return part_ != Part::head; }
    bool ends_with_connection() const { return part_ == Part::rest; }

    void reset() { *this = AnswerParser(); }
    bool is_between_answers() const { return !is_in_body() && at_ == buffer_.size(); }

  private:
    enum class Part : std::uint8_t { head, counted, rest, chunk_size, chunk, chunk_end, trailers };

    Status read_field(std::string_view line, Part& body);
    Status read_chunk_line(std::string_view line);

    std::string buffer_;
    std::size_t at_ = 0;  // parsed up to here
    Part part_ = Part::head;
    std::size_t left_ = 0;  // bytes of the counted body, or of the chunk
    std::size_t trailer_bytes_ = 0;
    PipeAnswer answer_;
};

// How long a call may wait for the server.
struct Patience {
    std::int64_t silence_ms = 0;
    int stop_fd = -1;  // readable: give up. -1: none
};

// One connection, on a socket that does not block.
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

    // These wait. Errors: io, deadline, cancelled, and those of the parser.
    Status send_all(std::string_view bytes, Patience patience);
    Status receive_head(AnswerParser& parser, Patience patience);
    Result<bool> receive_body(AnswerParser& parser, Patience patience, const Client::Take& take);  // false: by `take`

  private:
    explicit Pipe(int fd);
    Status shake_hands(const ServerAddress& address, std::int64_t timeout_ms);
    Status wait_for(short events, Patience patience) const;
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
