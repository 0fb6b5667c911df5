// Files under a connection's folder or S3 prefix. A path is relative, with / between its parts, and has no "." or "..".
//
// Calls block. Errors: io, unless a call says more. Owner: one thread.
#pragma once

#include "base/result.h"
#include "connection/connection.h"
#include "connection/http_client.h"

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace weir::adapters {

struct StoredFile {
    std::string path;
    std::string version = {};  // the ETag, or size and time of modification
    std::int64_t bytes = 0;
    bool is_settled = true;  // false: somebody may still be writing it
    // A bucket gives only `changed_ms`. A time of 0 is unknown.
    std::uint64_t inode = 0;
    std::int64_t born_ns = 0, changed_ms = 0;
};

// What a listing does not look into.
struct Obstacle {
    std::string path;
    bool is_folder = false;
    std::string why;
};

class FileStore {
  public:
    enum class Put : std::uint8_t { replace, if_absent };

    virtual ~FileStore() = default;
    // Atomic and durable. Errors of if_absent: also already_exists, even if an attempt whose response was lost has
    // created the file; unsupported (the store refuses such requests).
    virtual Status put(const std::string& path, std::string bytes, Put mode = Put::replace) = 0;
    virtual Result<std::string> get(const std::string& path) = 0;  // Errors: also not_found
    virtual Status remove(const std::string& path) = 0;            // a missing file is no error
    // The files whose paths begin with `prefix`, in any order. Symbolic links are not followed.
    virtual Status list(const std::string& prefix, const std::function<Status(const StoredFile&)>& on_file,
                        const std::function<Status(const Obstacle&)>& on_obstacle = {}) = 0;
    // A descriptor that the caller closes. A download goes to a nameless file in `scratch_dir`.
    // The version "" stands for any. Errors: also not_found (it is gone, or has another version now),
    // forbidden (this file cannot be read now, but others may).
    virtual Result<int> open(const StoredFile& file, const std::string& scratch_dir) = 0;
    virtual std::string uri(const std::string& path) const = 0;  // as other programs name it
};

std::unique_ptr<FileStore> folder_store(const connection::Connection& connection);
std::unique_ptr<FileStore> s3_store(const connection::Connection& connection, const connection::OnRetry& on_retry);
// What Iceberg's clients need to read the bucket. It has the connection's key for readers, and never its own.
std::map<std::string, std::string> s3_reader_settings(const connection::Connection& connection);

inline std::unique_ptr<FileStore> file_store(const connection::Connection& connection,
                                             const connection::OnRetry& on_retry = {}) {
    return connection.kind == connection::Kind::s3 ? s3_store(connection, on_retry) : folder_store(connection);
}

// Returns the location of the connection's files, with a trailing slash. Two connections to the same place return the
// same text.
std::string s3_location(const connection::Connection& connection);
std::string location_of(const connection::Connection& connection);

// A regular file of this machine; symbolic links are followed. nullopt: there is none.
std::optional<StoredFile> describe_file(const std::string& path);
Result<StoredFile> describe_open_file(int descriptor, const std::string& path);

// Errors: invalid_argument.
Status check_path(std::string_view path);

}  // namespace weir::adapters
