// A key that stands in a web page, where anybody can read it. It can only send to the streams that it names.
//
// It is never in a list of API keys, so every route and port that looks there treats it as a wrong key.
#pragma once

#include "auth/api_key.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace weir::auth {

inline constexpr std::string_view public_role = "public";     // as it is stored and shown
inline constexpr std::string_view public_prefix = "public_";  // of its text, so that people can tell it from a secret
inline constexpr std::string_view public_key_usage =
    "a public key works only in POST /v1/public/STREAM?key=KEY, with no slash after the name; that route also takes "
    "OTLP as JSON. For RudderStack's SDK, the data plane URL is /v1/public/STREAM";

struct PublicKey {
    static constexpr std::uint64_t events_per_second_default = 10'000, per_address_max = 1'000'000;
    static constexpr std::uint64_t burst_seconds = 10;  // of its rate that one address may send at once
    static constexpr std::uint64_t byte_burst_seconds = 50, per_address_default = 20;

    ApiKey key;  // its role is sender
    std::vector<std::string> origins = {};
    std::uint64_t per_address = per_address_default;  // events per second

    // Per second. A key that allows few events may still need large ones.
    std::uint64_t bytes_per_address() const { return std::max(per_address, per_address_default) * 1024; }
};

}  // namespace weir::auth
