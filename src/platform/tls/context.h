// What one side of a TLS connection presents and trusts. A context never changes: to use a new certificate, load a new
// context and start new sessions from it. Running sessions keep the old one alive.
//
// TLS 1.2 and 1.3, with forward secrecy and AEAD ciphers only. Sessions are not resumed, so a server keeps no ticket
// keys and sends nothing after the handshake that a write-only client would leave unread. Any thread.
#pragma once

#include "base/result.h"

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

namespace weir::tls {

struct Certificate {
    std::string subject;  // "CN=weir.example.com"
    std::string sha256;   // in hex
    std::int64_t valid_from_ms = 0, valid_until_ms = 0;

    // Why clients refuse it at this time; "" if they do not.
    std::string_view fault_at(std::int64_t now_ms) const {
        return now_ms < valid_from_ms ? "is not valid yet" : now_ms > valid_until_ms ? "has expired" : "";
    }
};

class Context;
using ContextPtr = std::shared_ptr<const Context>;

class Context {
  public:
    // PEM files: the server's certificate followed by its intermediates, and its key without a passphrase. The dates of
    // the certificate are not checked. Errors: invalid_argument, which names the file.
    static Result<ContextPtr> server(const std::string& cert_file, const std::string& key_file);
    // Trusts the certificates in the PEM file `ca_file`, or the system's if it is "". Errors: invalid_argument.
    static Result<ContextPtr> client(const std::string& ca_file);
    // For both ends of a connection between programs that share a secret: TLS 1.3 with a pre-shared key and an
    // ephemeral key exchange (RFC 8446, 2.2). Each end proves that it knows the secret; there are no certificates.
    static ContextPtr shared_secret(std::string_view secret);

    ~Context();
    const Certificate& certificate() const { return certificate_; }  // empty unless made by server()

    struct State;  // OpenSSL's side, for this room only
    const State& state() const { return *state_; }

  private:
    Context();

    std::unique_ptr<State> state_;
    Certificate certificate_;
};

}  // namespace weir::tls
