// One end of a TLS connection, without I/O: bytes in, bytes out.
//
//   socket --> feed() --> handshake(), then read() --> plaintext
//   plaintext --> write() --> take_output() --> socket
//
// Any call can produce output, even one that fails (an alert), so send take_output() after each of them.
// After feed(), call read() until it returns 0: the socket will not signal the bytes that the session already has. That
// also applies right after the handshake, because data can arrive together with its last message.
//
// Owner: one thread at a time.
#pragma once

#include "base/limits.h"
#include "base/result.h"
#include "tls/context.h"

#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <string_view>

namespace weir::tls {

// Memory of one session, for budgets.
inline constexpr std::size_t session_bytes = 23 * limits::kib;
inline constexpr std::size_t handshake_bytes = 48 * limits::kib;  // until the handshake is complete

// Whether a connection that begins with these bytes (at least one) speaks TLS.
constexpr bool begins_handshake(std::string_view bytes) {
    return bytes.starts_with('\x16');
}

class Session {
  public:
    static std::unique_ptr<Session> accept(ContextPtr context);
    // The server's certificate must be valid for `host`, a name or an IP address without brackets. A context with a
    // shared secret ignores it.
    static std::unique_ptr<Session> connect(ContextPtr context, const std::string& host);
    ~Session();

    // Borrows bytes from the socket until handshake() returns, or until read() returns 0 or fails.
    void feed(std::string_view ciphertext);
    // Continues the handshake; a client also calls it to begin. True: complete. False: feed more. It can take 3 ms of
    // CPU, so an event loop uses a HandshakeThread. Errors: unauthorised (the certificate is not trusted, or the
    // secrets differ), io.
    Result<bool> handshake();
    // Decrypts as much as fits into `out`, which is not empty. 0: feed more, unless has_ended(). Errors: io.
    Result<std::size_t> read(std::span<char> out);
    bool has_ended() const;  // the other end has closed its side properly
    // Encrypts all of it. Errors: io (the session has failed or is closed).
    Status write(std::string_view plaintext);
    void close();  // tells the other end that nothing more will be written

    std::string take_output();

  private:
    struct State;
    explicit Session(ContextPtr context);

    std::unique_ptr<State> state_;
};

}  // namespace weir::tls
