#include "os/digest.h"

#include "base/check.h"
#include "base/encodings.h"
#include "base/wire.h"
#include "os/clock.h"
#include "os/hmac.h"
#include "os/md5.h"

#include <bit>
#include <climits>
#include <cstring>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

namespace weir::os {

struct Sha256::State {
    std::unique_ptr<EVP_MD, decltype(&EVP_MD_free)> algorithm{EVP_MD_fetch(nullptr, "SHA256", nullptr), EVP_MD_free};
    std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> context{EVP_MD_CTX_new(), EVP_MD_CTX_free};
};

Sha256::Sha256() : state_(std::make_unique<State>()) {
    // Only an OpenSSL that is broken or told to do without SHA-256 comes here: then no key could be checked.
    CHECK(state_->algorithm != nullptr);
    CHECK(state_->context != nullptr);
}
Sha256::~Sha256() = default;

Digest Sha256::of(std::string_view bytes) {
    Digest digest{};
    EVP_MD_CTX* context = state_->context.get();
    CHECK(EVP_DigestInit_ex(context, state_->algorithm.get(), nullptr) == 1);
    CHECK(EVP_DigestUpdate(context, bytes.data(), bytes.size()) == 1);
    unsigned size = 0;
    CHECK(EVP_DigestFinal_ex(context, digest.data(), &size) == 1);
    CHECK(size == digest.size());
    return digest;
}

std::array<std::uint8_t, 20> sha1(std::string_view bytes) {
    std::array<std::uint8_t, 20> digest{};
    unsigned size = 0;
    CHECK(EVP_Digest(bytes.data(), bytes.size(), digest.data(), &size, EVP_sha1(), nullptr) == 1);
    CHECK(size == digest.size());
    return digest;
}

std::string md5(std::string_view bytes) {
    std::array<std::uint8_t, 16> digest{};
    if (EVP_Digest(bytes.data(), bytes.size(), digest.data(), nullptr, EVP_md5(), nullptr) != 1) return {};
    return {digest.begin(), digest.end()};
}

Digest hmac_sha256(std::string_view key, std::string_view bytes) {
    Digest digest{};
    unsigned size = 0;
    CHECK(key.size() <= INT_MAX);
    CHECK(::HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()),
                 reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size(), digest.data(), &size) != nullptr);
    CHECK(size == digest.size());
    return digest;
}

bool same_digest(const Digest& a, const Digest& b) {
    return CRYPTO_memcmp(a.data(), b.data(), a.size()) == 0;
}

void wipe(std::string& secret) {
    OPENSSL_cleanse(secret.data(), secret.size());
    secret.clear();
}

Digest random_digest() {
    return std::bit_cast<Digest>(std::array{random_u64(), random_u64(), random_u64(), random_u64()});
}

std::string random_secret() {
    return hex_of(random_digest());
}

std::string hex_of(const Digest& digest) {
    return to_hex(bytes_of(digest));
}

std::optional<Digest> parse_digest(std::string_view hex) {
    Digest digest{};
    const std::optional<std::string> bytes = from_hex(hex);
    if (!bytes || bytes->size() != digest.size()) return std::nullopt;
    std::memcpy(digest.data(), bytes->data(), digest.size());
    return digest;
}

}  // namespace weir::os
