// Secrets in files of their own, so that they stand in no configuration and on no command line.
#pragma once

#include "auth/api_key.h"
#include "base/result.h"

#include <cstddef>
#include <string>

namespace weir::server {

inline constexpr const char* root_key_name = "root";
inline constexpr std::size_t secret_bytes_min = 20;  // of base 64 that is 120 bits

// The file's first and only line; spaces around it do not count. What is kept is the key's SHA-256. Errors:
// invalid_argument (not there, not a file, open to others or writable by its group, too short, not one line of
// printable ASCII).
Result<auth::ApiKey> read_root_key(const std::string& path);

// The secret that all nodes of a cluster share. The same rules.
Result<std::string> read_secret_file(const std::string& path);

// A key for the client commands from a file: the same rules, but for its length, and the key itself.
Result<std::string> read_key_file(const std::string& path);

// Reads a secret that another system has chosen. The file must be as private, and its one line can have up to 64 KiB of
// anything but control characters.
Result<std::string> read_foreign_secret(const std::string& path);

// The secret that signs tokens (auth/token.h): a file as private, with 256 bits in hex.
Result<std::string> read_token_secret(const std::string& path);
// Returns that of a single node, <data>/weir.token-secret, and creates it if needed. Empty: it cannot be written.
std::string own_token_secret(const std::string& data_dir);

// Creates a file that only its owner can read, unlike those that os::Disk creates. Errors: io, also if it exists.
Status write_private_file(const std::string& path, const std::string& text);

}  // namespace weir::server
