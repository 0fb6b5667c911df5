// Hashes for protocols that let a peer choose one, from OpenSSL's libcrypto. Results are raw bytes.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace weir::os {

enum class Hash : std::uint8_t { sha256, sha384, sha512, sha1 };  // SHA-1 is safe only in an HMAC

const char* hash_name(Hash hash);  // "SHA-256"
std::string hash_of(Hash hash, std::string_view bytes);
std::string hmac_of(Hash hash, std::string_view key, std::string_view bytes);  // RFC 2104
// PBKDF2 with HMAC (RFC 8018). The result is as long as the hash.
std::string pbkdf2_of(Hash hash, std::string_view password, std::string_view salt, int iterations);

// How long it takes tells nothing about where the two differ.
bool same_secret(std::string_view a, std::string_view b);

}  // namespace weir::os
