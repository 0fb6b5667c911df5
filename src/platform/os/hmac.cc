#include "os/hmac.h"

#include "base/check.h"

#include <climits>
#include <openssl/evp.h>
#include <openssl/hmac.h>

namespace weir::os {

Digest hmac_sha256(std::string_view key, std::string_view bytes) {
    Digest digest{};
    unsigned size = 0;
    CHECK(key.size() <= INT_MAX);
    CHECK(::HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()),
                 reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size(), digest.data(), &size) != nullptr);
    CHECK(size == digest.size());
    return digest;
}

}  // namespace weir::os
