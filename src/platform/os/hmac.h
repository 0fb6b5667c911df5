// HMAC-SHA-256 (RFC 2104), from OpenSSL's libcrypto: a proof that its maker knows a secret. Defined in digest.cc.
#pragma once

#include "os/digest.h"

#include <string_view>

namespace weir::os {

// `key`: of any length, also empty.
Digest hmac_sha256(std::string_view key, std::string_view bytes);

}  // namespace weir::os
