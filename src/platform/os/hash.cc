#include "os/hash.h"

#include "base/check.h"

#include <array>
#include <climits>
#include <cstddef>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

namespace weir::os {
namespace {

const EVP_MD* algorithm_of(Hash hash) {
    if (hash == Hash::sha1) return EVP_sha1();
    return hash == Hash::sha256 ? EVP_sha256() : hash == Hash::sha384 ? EVP_sha384() : EVP_sha512();
}

std::string room_for_hash(Hash hash) {
    std::string room(static_cast<std::size_t>(EVP_MD_get_size(algorithm_of(hash))), '\0');
    return room;
}

const unsigned char* hash_input(std::string_view bytes) {
    return reinterpret_cast<const unsigned char*>(bytes.data());
}

unsigned char* hash_output(std::string& bytes) {
    return reinterpret_cast<unsigned char*>(bytes.data());
}

int length_for_openssl(std::string_view bytes) {
    CHECK(bytes.size() <= INT_MAX);
    return static_cast<int>(bytes.size());
}

}  // namespace

const char* hash_name(Hash hash) {
    return std::array{"SHA-256", "SHA-384", "SHA-512", "SHA-1"}.at(static_cast<std::size_t>(hash));
}

std::string hash_of(Hash hash, std::string_view bytes) {
    std::string out = room_for_hash(hash);
    CHECK(EVP_Digest(bytes.data(), bytes.size(), hash_output(out), nullptr, algorithm_of(hash), nullptr) == 1);
    return out;
}

std::string hmac_of(Hash hash, std::string_view key, std::string_view bytes) {
    std::string out = room_for_hash(hash);
    CHECK(::HMAC(algorithm_of(hash), key.data(), length_for_openssl(key), hash_input(bytes), bytes.size(),
                 hash_output(out), nullptr) != nullptr);
    return out;
}

std::string pbkdf2_of(Hash hash, std::string_view password, std::string_view salt, int iterations) {
    std::string out = room_for_hash(hash);
    CHECK(PKCS5_PBKDF2_HMAC(password.data(), length_for_openssl(password), hash_input(salt), length_for_openssl(salt),
                            iterations, algorithm_of(hash), length_for_openssl(out), hash_output(out)) == 1);
    return out;
}

bool same_secret(std::string_view a, std::string_view b) {
    return a.size() == b.size() && CRYPTO_memcmp(a.data(), b.data(), a.size()) == 0;
}

}  // namespace weir::os
