// What contexts and sessions share of OpenSSL.
#pragma once

#include "os/digest.h"
#include "tls/context.h"

#include <memory>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <string>

namespace weir::tls {

struct Context::State {
    std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> openssl{nullptr, SSL_CTX_free};
    bool has_shared_key = false;
    os::Digest shared_key{};
};

// The first cause in this thread's error queue, which is empty afterwards.
inline std::string take_openssl_error() {
    const char* reason = ERR_reason_error_string(ERR_peek_error());
    ERR_clear_error();
    return reason != nullptr ? reason : "unknown error";
}

}  // namespace weir::tls
