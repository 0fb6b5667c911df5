// Checks signatures with a public key, by OpenSSL's libcrypto. Numbers are big-endian bytes.
#pragma once

#include "os/hash.h"

#include <string_view>

namespace weir::os {

// RFC 8017. False also for a key of fewer than 2,048 bits.
bool is_signed_by_rsa(std::string_view modulus, std::string_view exponent, Hash hash, bool is_pss,
                      std::string_view message, std::string_view signature);
// ECDSA on P-256. `signature`: r and s, of 32 bytes each, over SHA-256.
bool is_signed_by_p256(std::string_view x, std::string_view y, std::string_view message, std::string_view signature);
// The same with OpenSSL's encodings: `key` is a SubjectPublicKeyInfo, and both it and `signature` are DER.
bool is_signed_by_der_p256(std::string_view key, std::string_view message, std::string_view signature);
bool is_der_p256_key(std::string_view key);

}  // namespace weir::os
