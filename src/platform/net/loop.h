// An event loop for listeners. It accepts connections, reads PROXY headers, speaks TLS, buffers writes and drains at a
// stop. A Protocol gets plaintext, and decides when to read.
//
//   on_accept -> [PROXY header] -> [TLS handshake] -> on_open -> on_bytes ... on_end -> [finish()] -> on_closed
//
// Owner: the thread that calls run(), except where noted; open(), serve() and watch() come before it. The loop never
// calls the protocol from inside a method of Connection.
#pragma once

#include "base/clock.h"
#include "base/limits.h"
#include "base/result.h"
#include "net/socket.h"
#include "os/address.h"
#include "tls/context.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace weir::net {

inline constexpr std::size_t read_bytes_max = 64 * limits::kib;  // also the largest datagram

// Valid from on_accept() until on_closed() returns.
class Connection {
  public:
    virtual ~Connection() = default;
    virtual std::uint64_t id() const = 0;  // never reused
    virtual std::size_t port() const = 0;  // counts the calls of serve(), from 0
    // The other end of the socket. From on_open() on, the client that a PROXY header has named.
    virtual const os::SocketAddress& peer() const = 0;
    virtual os::SocketAddress local() const = 0;  // the address that the client has reached
    virtual bool is_open() const = 0;             // after on_open(), and neither finished nor closed

    // These do nothing unless is_open().
    // Reading is off at first. While it is off, TCP slows the client down; what TLS has decrypted still arrives.
    virtual void set_reading(bool is_on) = 0;
    // Queues without a limit: the protocol bounds it by unsent_bytes(). Dropped if the client has gone.
    virtual void write(std::string_view bytes) = 0;
    virtual void write_owned(std::string&& bytes) = 0;  // the same, and may save a copy
    virtual void end_output() = 0;                      // asks the client to close, and goes on reading
    // Sends what is queued and closes, within 2 s. Input is discarded until then, so that no reset overtakes the
    // output.
    virtual void finish() = 0;
    // For a protocol that begins TLS itself, on a plain connection of a loop with a certificate. Sends `consent` in
    // plain text. The connection is then not open until the handshake is complete, which on_progress() tells; on_open()
    // does not come again. False: the client has sent more without waiting for `consent`, and nothing was done. Anybody
    // on the way could have added such bytes, so the protocol must also refuse those that it has got already.
    [[nodiscard]] virtual bool start_tls(std::string_view consent) = 0;

    virtual std::size_t unsent_bytes() const = 0;
    virtual bool has_unread_input() const = 0;
    virtual void close() = 0;  // at once, in any state
};

enum class Refusal : std::uint8_t {
    connections,  // above Options::connections_max
    tls,
    protocol,  // a PROXY header is missing, wrong, late or not expected
};

class Protocol {
  public:
    virtual ~Protocol() = default;
    // Both may close the connection. A handshake takes tls::handshake_bytes, and its session tls::session_bytes.
    virtual void on_accept(Connection& /*connection*/) {}
    virtual void on_handshake(Connection& /*connection*/) {}
    virtual void on_open(Connection& connection) = 0;
    virtual void on_bytes(Connection& connection, std::string_view bytes) = 0;
    // No more input; writing still works. `is_cut`: the client did not close it properly.
    virtual void on_end(Connection& connection, bool is_cut) = 0;
    // After the calls above that one read has caused, and after a write has left: the time to work and to
    // set_reading().
    virtual void on_progress(Connection& connection) = 0;
    virtual void on_reset(Connection& /*connection*/) {}  // the client has discarded what it had not sent
    // For metrics and the log. The loop ends the connection, or its input, itself.
    virtual void on_refused(Connection& /*connection*/, Refusal /*reason*/, const std::string& /*why*/) {}
    virtual void on_closed(Connection& connection) = 0;
    virtual void on_datagram(std::size_t /*port*/, std::string_view /*bytes*/, const os::SocketAddress& /*from*/) {}

    virtual std::size_t next_read_bytes() const { return read_bytes_max; }
    virtual void on_tick() {}  // every 100 ms
    // Before each wait. Returns the longest time to sleep in ms, if there is one.
    virtual std::optional<std::uint64_t> before_sleep() { return std::nullopt; }
    // The ports are closed. run() returns once all connections are too and is_idle(), or when the time is over.
    virtual void on_drain() = 0;
    virtual bool is_idle() const { return true; }
};

struct Options {
    std::size_t connections_max = 0;        // above: accepted and closed
    tls::ContextPtr certificate = nullptr;  // needed if a port uses TLS, and for start_tls()
};

struct PortOptions {
    bool uses_tls = false;
    bool has_proxy_header = false;  // every connection begins with one (proxy_header.h)
};

class Loop {
  public:
    // `protocol` and `clock` outlive run(). Errors: io.
    static Result<std::unique_ptr<Loop>> open(Options options, Protocol& protocol, Clock& clock);
    virtual ~Loop() = default;

    virtual void serve(Bound bound, const PortOptions& options) = 0;
    virtual void watch(int descriptor, std::function<void()> on_readable) = 0;
    virtual void run() = 0;

    // Any thread.
    virtual void post(std::function<void()> task) = 0;              // runs it on the loop. The caller bounds these
    virtual void set_certificate(tls::ContextPtr certificate) = 0;  // for new connections
    virtual void stop(std::int64_t drain_ms) = 0;                   // does not wait
};

}  // namespace weir::net
