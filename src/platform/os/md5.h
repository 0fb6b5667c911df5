// MD5 (RFC 1321), from OpenSSL's libcrypto, for protocols that want it as a checksum. Defined in digest.cc.
#pragma once

#include <string>
#include <string_view>

namespace weir::os {

// Returns the 16 bytes, or "" if OpenSSL is configured to do without MD5.
std::string md5(std::string_view bytes);

}  // namespace weir::os
