// The web origins (RFC 6454) that may use a public key or a token. Pure functions; any thread.
//
//   https://shop.example        exactly this one; it may have a port
//   https://*.shop.example      every subdomain, but not shop.example itself
//   *                           any origin, and requests without one
#pragma once

#include "base/result.h"

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace weir::auth {

inline constexpr std::size_t origins_max = 32, origins_bytes_max = 1400;

// Errors: invalid_argument.
Status check_origins(const std::vector<std::string>& origins);
// `origin` is the request's header, and "" if it has none. An origin that is allowed can be repeated in a response.
bool allows_origin(const std::vector<std::string>& origins, std::string_view origin);

}  // namespace weir::auth
