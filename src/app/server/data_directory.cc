#include "server/data_directory.h"

#include "base/text.h"
#include "base/utf8.h"
#include "obs/log.h"

#include <cerrno>
#include <filesystem>
#include <system_error>
#include <unistd.h>

namespace weir::server {
namespace {

bool has_entry(const std::filesystem::path& folder, const char* name) {
    std::error_code ignored;
    return std::filesystem::exists(folder / name, ignored);
}

// Returns the errno for a path that exists and cannot be used, or else 0.
int access_errno(const std::filesystem::path& path) {
    std::error_code ignored;
    const int wanted = R_OK | W_OK | (std::filesystem::is_directory(path, ignored) ? X_OK : 0);
    if (::access(path.c_str(), wanted) == 0) return 0;
    return errno == EACCES || errno == EROFS ? errno : 0;
}

std::string advice_for(int denied, const std::filesystem::path& path, const std::string& data_dir) {
    if (denied == EROFS)
        return concat("\n  ", printable(path.string()),
                      " is on a read-only file system\n  try: mount it writable, or choose another folder with --data. "
                      "Under systemd, add the folder to ReadWritePaths");
    const std::string dir = printable(data_dir);
    return concat("\n  the server runs as user ", ::getuid(), ", who cannot write ", printable(path.string()),
                  "\n  if the folder is only for Weirhouse, run as root: mkdir -p ", dir, " && chown -R ", ::getuid(),
                  ':', ::getgid(), ' ', dir, " && chmod -R u+rwX ", dir,
                  "\n  That user must also be able to enter the folders above it");
}

}  // namespace

Status check_new_directory(const std::string& data_dir) {
    if (has_entry(data_dir, "weir.identity") || has_entry(data_dir, "wal")) return {};
    if (has_entry(data_dir, "weir-backup") || (has_entry(data_dir, "complete") && has_entry(data_dir, "files")))
        return make_error(Errc::conflict, data_dir, " is a backup, not a data directory: run `weir backup restore ",
                          data_dir, " --data DIR`, and start the server with that DIR");
    std::error_code failed;
    for (std::filesystem::directory_iterator at(data_dir, failed), end; !failed && at != end; at.increment(failed)) {
        if (!has_entry(at->path(), "weir.identity")) continue;
        obs::log(
            obs::Level::warning, "data_in_subfolder",
            {{"data", data_dir},
             {"what", concat("this node begins without events, but ", at->path().string(), " is a data directory")},
             {"try", "if that is this node's data, stop the server and name that folder with --data"}});
        break;
    }
    return {};
}

std::string permission_advice(const std::string& data_dir) {
    namespace fs = std::filesystem;
    std::error_code failed;
    fs::path nearest = fs::absolute(data_dir, failed);
    const bool exists = fs::exists(nearest, failed);
    while (nearest.has_relative_path() && !fs::exists(nearest, failed))
        nearest = nearest.parent_path();
    if (const int denied = access_errno(nearest); denied != 0) return advice_for(denied, nearest, data_dir);
    if (!exists) return {};
    for (fs::recursive_directory_iterator at(nearest, failed), end; !failed && at != end; at.increment(failed)) {
        if (at->path().filename() == "lost+found")  // belongs to root on every volume
            at.disable_recursion_pending();
        else if (const int denied = access_errno(at->path()); denied != 0)
            return advice_for(denied, at->path(), data_dir);
    }
    return {};
}

}  // namespace weir::server
