// One TCP connection to another node: first the handshake, then frames in both directions; all of it inside TLS if
// the nodes have a secret. Owner: weir-links.
#pragma once

#include "base/result.h"
#include "cluster/detail/frames.h"
#include "cluster/detail/handshake.h"
#include "cluster/hello.h"
#include "os/address.h"
#include "os/descriptor.h"
#include "tls/session.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace weir::cluster {

class Connection {
  public:
    // The texts must outlive the connection.
    struct Terms {
        std::shared_ptr<const Hello> own;
        std::string_view wanted;  // the node that is dialed; "" if the connection was accepted
        std::string_view secret;
        std::int64_t silence_ms = 0;
        tls::ContextPtr tls = nullptr;  // made from `secret`; null: no encryption
    };

    // Starts to connect. Errors: io.
    static Result<std::unique_ptr<Connection>> dial(const os::SocketAddress& to, const Terms& terms);
    // Takes over `socket`. `address`: of the other end.
    Connection(int socket, bool is_dialed, std::string address, const Terms& terms);

    int socket() const { return socket_.descriptor(); }
    bool is_connecting() const { return is_connecting_; }
    const std::string& address() const { return address_; }  // of the other end
    const std::shared_ptr<const Hello>& own() const { return own_; }
    const Hello& peer() const { return handshake_.peer(); }  // valid once greet() has returned true

    // Call it when a dialed socket becomes writable. Errors: io (refused, unreachable, ...).
    Status finish_connect();
    // Reads once from the socket. False: nothing to read now. Errors: io (closed or broken).
    Result<bool> receive();
    // Continues the handshake. True: complete. Errors: those of Handshake::feed().
    Result<bool> greet();
    // After the handshake: the next frame received. Call it until it returns nullopt before the next receive(): the
    // socket does not signal what the connection has already read. Errors: corrupt, io.
    Result<std::optional<Frame>> next();
    FrameWriter& writer() { return writer_; }
    // Writes what the socket accepts, up to a few MiB. Returns the weight of the frames that were sent. Errors: io.
    Result<FrameWriter::Weight> flush();
    // Remembers which events epoll watches for. False: no change.
    bool watch_changes(std::uint32_t events) { return std::exchange(watched_, events) != events; }
    bool wants_to_write() const { return is_connecting_ || !out_.empty() || !writer_.is_empty(); }

  private:
    Result<bool> greet_in_tls();           // true: plaintext flows
    Result<bool> send_out();               // true: all of out_ is sent
    Result<std::size_t> encrypt_frames();  // returns how many bytes of writer_ it took

    const os::Descriptor socket_;
    bool is_connecting_;
    bool is_greeting_ = true;
    std::uint32_t watched_ = 0;
    const std::string address_;
    const std::shared_ptr<const Hello> own_;
    Handshake handshake_;
    std::unique_ptr<tls::Session> tls_;  // null: no encryption
    bool is_tls_begun_ = false, is_tls_ready_ = false;
    std::string ciphertext_;  // the last read, which tls_ borrows
    std::string greeting_in_;
    std::string out_;  // goes to the socket before anything in writer_
    FrameReader reader_;
    FrameWriter writer_;
};

}  // namespace weir::cluster
