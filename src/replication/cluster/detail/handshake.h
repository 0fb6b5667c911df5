// The handshake of two nodes: each proves that it knows the cluster's secret before the other uses what it says.
//
//   dialer   -> acceptor   opening:  "weirlink" | protocol version u32 | nonce, 32 bytes
//   acceptor -> dialer     opening
//   dialer   -> acceptor   greeting: verdict u8 = 0 | length u32 | name of the node it dials, its hello | proof, 32
//   bytes acceptor -> dialer     greeting; or only a verdict that is not 0, if it rejects the proof
//
//   proof = HMAC-SHA-256(secret, role | dialer's nonce | acceptor's nonce | the bytes before the proof)
//
// The nonces prevent the replay of a proof, and the role prevents sending it back to its author. An acceptor tells
// nothing about itself to a program that does not know the secret, and buffers less than 16 KiB from it.
//
// A state machine without I/O. Owner: weir-links.
#pragma once

#include "base/result.h"
#include "cluster/hello.h"
#include "os/digest.h"

#include <cstdint>
#include <string>
#include <string_view>

namespace weir::cluster {

constexpr std::uint32_t link_protocol_version = 1;
constexpr std::string_view link_magic = "weirlink";

Error different_secrets();                  // unauthorised
Error not_a_node(const std::string& what);  // corrupt; `what` gave it away

class Handshake {
  public:
    enum class Role : std::uint8_t { dialer, acceptor };

    // `wanted`: the node that a dialer expects to reach; "" for an acceptor. `nonce`: random. `own` and the texts must
    // outlive the object.
    Handshake(Role role, const Hello& own, std::string_view wanted, std::string_view secret, const os::Digest& nonce);

    // Removes what it needs from the front of `input`. True: complete, and peer() is authentic; what is left of `input`
    // follows the handshake. After an error, send output() and close the connection. Errors: unsupported (different
    // protocol version), unauthorised (different secret), conflict (not the expected node), corrupt (not a node).
    Result<bool> feed(std::string& input);
    // Returns the bytes to send now; may be "".
    std::string output() { return std::exchange(output_, {}); }
    const Hello& peer() const { return peer_; }

  private:
    enum class Step : std::uint8_t { opening, greeting, over };

    Status take_opening(std::string& input);
    Status take_greeting(std::string& input);
    void greet();
    os::Digest proof(Role of, std::string_view greeting) const;

    const Role role_;
    const Hello& own_;
    const std::string_view wanted_, secret_;
    const std::string nonce_;
    std::string their_nonce_;
    std::string output_;
    Hello peer_;
    Step step_ = Step::opening;
};

}  // namespace weir::cluster
