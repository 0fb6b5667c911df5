// Any bytes as a customer's token, and as the grant inside one. Only what the secret has signed is accepted.
#include "auth/token.h"

#include "require.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

using namespace weir;
using namespace weir::fuzz;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const std::string_view input(reinterpret_cast<const char*>(data), size);
    const auth::ApiKey key{"app", os::Sha256().of("key")};
    const auto key_named = [&key](std::string_view) { return &key; };
    require(!auth::verify_token(input, key_named, "secret", 0));
    const auto grant = auth::Grant::decode(input);
    if (!grant) return 0;
    const auto token = auth::sign_token(grant.value(), key, "secret");
    if (!token) return 0;
    require(!auth::verify_token(token.value(), key_named, "another", 0));
    const auto verified = auth::verify_token(token.value(), key_named, "secret", 0);
    require(verified.has_value() == (grant.value().expires_at_ms > 0));
    if (verified) require(verified.value().encode() == grant.value().encode());
    return 0;
}
