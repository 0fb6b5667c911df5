// Where this machine keeps the certificates that it trusts. OpenSSL looks only where the system that built it does, but
// the portable program runs on others.
#pragma once

#include <string>

namespace weir::tls {

// A PEM file. "": OpenSSL finds them by itself, or there are none.
std::string system_bundle();

// The same for a library that never lets OpenSSL look by itself. It always names a file, which may not exist.
std::string system_bundle_file();

}  // namespace weir::tls
