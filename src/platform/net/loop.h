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
#include "os/buffer_pool.h"
#include "os/disk.h"
#include "tls/context.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace weir::net {

inline constexpr std::size_t read_bytes_max = 64 * limits::kib;  // also the largest datagram

inline constexpr const char* late_handshake = "no TLS handshake within 10 s";  // a `why` of on_refused()

enum class Sent : std::uint8_t {
    all,     // the socket has it
    queued,  // on_sent() follows
    ended,   // nothing more can be written
};

enum class Farewell : std::uint8_t {
    none,
    proper,  // TLS says that the output is whole, unless some of it waits
    reset,   // for output that the client must not take for whole
};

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
    virtual void write_owned(std::string&& bytes) = 0;  // the same, but large pieces are not copied
    // The same for a part of a file, which goes from the page cache to a plain socket without a copy. If it cannot be
    // read, the connection is closed.
    virtual void write_file(os::FilePart part);
    // For a protocol that accounts for each write. If the socket takes all at once, that costs no allocation and no
    // call of the protocol. Otherwise `bytes` wait without a copy.
    virtual Sent send(std::string&& bytes) = 0;
    virtual void end_output() = 0;  // asks the client to close, and goes on reading
    // Sends what is queued and closes, within 2 s unless the port awaits_uploads. Input is discarded until then, so
    // that no reset overtakes the output.
    virtual void finish() = 0;
    // For a protocol that begins TLS itself, on a plain connection of a loop with a certificate. Sends `consent` in
    // plain text. The connection is then not open until the handshake is complete, which on_progress() tells; on_open()
    // does not come again. False: the client has sent more without waiting for `consent`, and nothing was done. Anybody
    // on the way could have added such bytes, so the protocol must also refuse those that it has got already.
    [[nodiscard]] virtual bool start_tls(std::string_view consent) = 0;

    virtual std::size_t unsent_bytes() const = 0;        // in memory: a write counts whole until all of it has left
    virtual std::size_t untaken_bytes() const = 0;       // the part of those that the socket does not have yet
    virtual bool has_unacknowledged_output() const = 0;  // in the socket
    virtual bool has_unread_input() const = 0;
    // At once, in any state.
    virtual void close_with(Farewell farewell) = 0;
    void close() { close_with(Farewell::none); }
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
    virtual void on_progress(Connection& /*connection*/) {}
    // The oldest queued send() has left. Not `is_ok`: it never will, nor any other.
    virtual void on_sent(Connection& /*connection*/, bool /*is_ok*/) {}
    virtual void on_reset(Connection& /*connection*/) {}  // the client has discarded what it had not sent
    // For metrics and the log. The loop ends the connection, or its input, itself.
    virtual void on_refused(Connection& /*connection*/, Refusal /*reason*/, const std::string& /*why*/) {}
    virtual void on_closed(Connection& connection) = 0;
    virtual void on_datagram(std::size_t /*port*/, std::string_view /*bytes*/, const os::SocketAddress& /*from*/) {}

    virtual std::size_t next_read_bytes() const { return read_bytes_max; }
    // Where the next plaintext is to arrive, to save a copy. Empty: anywhere.
    virtual std::span<char> read_space(Connection& /*connection*/) { return {}; }
    // For a client that speaks plain text to a TLS port. Empty: it fails like any wrong handshake.
    virtual std::string answer_to_plain_text() const { return {}; }
    virtual void on_tick() {}  // every Options::tick_ms
    // Before each wait, so after all reads of one turn: the place to hand on together what they have brought. Returns
    // the longest time to sleep in ms, if there is one.
    virtual std::optional<std::uint64_t> before_sleep() { return std::nullopt; }
    // The ports are closed. run() returns once all connections are too and is_idle(), or when the time is over.
    virtual void on_drain() = 0;
    // The time is over. Returns how many ms to go on, and is then called again.
    virtual std::uint64_t on_drain_timeout() { return 0; }
    virtual bool is_idle() const { return true; }
};

struct Options {
    std::size_t connections_max = 0;        // above: accepted and closed
    tls::ContextPtr certificate = nullptr;  // needed if a port uses TLS, and for start_tls()
    std::uint64_t tick_ms = 100;
    os::BufferPool* buffers = nullptr;  // gets the strings of write_owned() once they are sent; outlives the loop
};

struct PortOptions {
    bool uses_tls = false;
    bool has_proxy_header = false;  // every connection begins with one (proxy_header.h)
    // Finds vanished clients by output that stays unacknowledged so long. 0: by TCP's keepalive.
    unsigned unacknowledged_ms_max = 0;
    bool lingers_in_drain = false;  // else a stop cuts finish() short once the socket has no input
    // For clients that send a whole request before they read. finish() then waits while input keeps coming, with gaps
    // of up to 10 s and for up to 5 minutes. A client that expects no response must get its error sooner than that.
    bool awaits_uploads = false;
};

class Loop {
  public:
    // `protocol` and `clock` outlive run(). Errors: io.
    static Result<std::unique_ptr<Loop>> open(Options options, Protocol& protocol, Clock& clock);
    virtual ~Loop() = default;

    virtual void serve(Bound bound, const PortOptions& options) = 0;
    virtual void watch(int descriptor, std::function<void()> on_readable) = 0;
    virtual void run() = 0;
    virtual std::uint64_t take_id() = 0;  // for a Connection of the protocol's own making

    // Any thread.
    virtual void post(std::function<void()> task) = 0;              // runs it on the loop. The caller bounds these
    virtual void set_certificate(tls::ContextPtr certificate) = 0;  // for new connections
    virtual void stop(std::int64_t drain_ms) = 0;                   // does not wait
};

}  // namespace weir::net
