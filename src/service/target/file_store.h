// Files under a connection's folder or S3 prefix. A path is relative, with / between its parts, and has no "." or "..".
//
// Calls block. Errors: io, unless a call says more. Owner: one thread.
#pragma once

#include "base/result.h"
#include "connection/connection.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

namespace weir::target {

struct StoredFile {
    std::string path;
    std::string version;  // the ETag, or size and time of modification
    std::int64_t bytes = 0;
    bool is_settled = true;  // false: somebody may still be writing it
};

class FileStore {
  public:
    enum class Put : std::uint8_t { replace, if_absent };

    virtual ~FileStore() = default;
    // Atomic and durable. Errors: also already_exists.
    virtual Status put(const std::string& path, std::string bytes, Put mode = Put::replace) = 0;
    virtual Result<std::string> get(const std::string& path) = 0;  // Errors: also not_found
    virtual Status remove(const std::string& path) = 0;            // a missing file is no error
    // The files whose paths begin with `prefix`, in any order. Symbolic links are not followed.
    virtual Status list(const std::string& prefix, const std::function<Status(const StoredFile&)>& on_file) = 0;
    // A descriptor that the caller closes. A download goes to a nameless file in `scratch_dir`.
    // Errors: also not_found (it is gone, or has another version now).
    virtual Result<int> open(const StoredFile& file, const std::string& scratch_dir) = 0;
    virtual std::string uri(const std::string& path) const = 0;  // as other programs name it
};

std::unique_ptr<FileStore> folder_store(const connection::Connection& connection);
std::unique_ptr<FileStore> s3_store(const connection::Connection& connection);

inline std::unique_ptr<FileStore> file_store(const connection::Connection& connection) {
    return connection.kind == connection::Kind::s3 ? s3_store(connection) : folder_store(connection);
}

// Errors: invalid_argument.
Status check_path(std::string_view path);

}  // namespace weir::target
