// SCRAM-SHA-256 and SCRAM-SHA-512 (RFC 5802 and 7677) with API keys, without channel binding. The user is the key's
// name, and the password is the key, which never travels.
//
// A verifier is what the server keeps. It is one word, and cannot be made from a key's SHA-256:
//
//   the first 8 hex digits of the key's SHA-256 | "." | base64 of:
//   salt (18 bytes) | SHA-256: stored key, server key (32 each) | SHA-512: stored key, server key (64 each)
#pragma once

#include "auth/authenticator.h"
#include "base/result.h"
#include "os/digest.h"
#include "os/hash.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace weir::auth {

// Makes a verifier with a random salt. Errors: invalid_argument (the key is not 1 to 1,024 printable ASCII characters;
// clients disagree on how to normalise others).
Result<std::string> make_scram_verifier(std::string_view secret);
// Errors: invalid_argument (it is no verifier, or that of another key).
Status check_scram_verifier(std::string_view verifier, const os::Digest& key_sha256);

// The server's side of one login. Owner: the thread that owns the Authenticator.
class ScramExchange {
  public:
    // `what` names the port in the log, and is a literal. `seed` is secret, and the same on all nodes and after a
    // restart: the made-up salt of an unknown user follows from it. `user` takes the place of the name in the first
    // message, for a protocol that has sent one already.
    ScramExchange(os::Hash hash, std::string_view what, std::uint64_t seed, std::optional<std::string> user = {});

    // Takes the client's next message, and returns the server's. The second call sets the name, role and scope of
    // `caller`. Errors, which end the exchange: invalid_argument (the message is malformed); unauthorised (the same for
    // an unknown user, a key without a verifier and a wrong password); recovering (the stored keys are not loaded).
    Result<std::string> answer(Authenticator& keys, std::string_view message, Caller& caller);
    bool has_begun() const { return !nonce_.empty(); }
    bool is_done() const { return is_done_; }

  private:
    Result<std::string> answer_first(Authenticator& keys, std::string_view message);
    Result<std::string> answer_final(Authenticator& keys, std::string_view message, Caller& caller);

    os::Hash hash_;
    std::string_view what_;
    std::uint64_t seed_;
    std::optional<std::string> user_;
    std::string header_, nonce_;
    std::string said_;  // both first messages, as the proofs cover them
    bool is_done_ = false;
};

}  // namespace weir::auth
