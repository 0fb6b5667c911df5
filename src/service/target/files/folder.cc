// A folder as a file store. The folder itself is never created: if it is missing, a disk is probably not mounted.
#include "base/encodings.h"
#include "os/clock.h"
#include "target/file_store.h"
#include "target/files/descriptor.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <fcntl.h>
#include <filesystem>
#include <sys/stat.h>
#include <system_error>

namespace weir::target {
namespace {

constexpr std::int64_t settled_after_ms = 5'000;

Error folder_error(const char* act, const std::string& path) {
    return {Errc::io, std::string("cannot ") + act + ' ' + path + ": " + std::strerror(errno), errno};
}

Status sync_folder_of(const std::string& path) {
    const Descriptor folder(::open(path.substr(0, path.rfind('/') + 1).c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    return folder.get() >= 0 && ::fsync(folder.get()) == 0 ? Status() : folder_error("sync the folder of", path);
}

StoredFile stored_file(std::string path, const struct stat& facts) {
    const std::int64_t changed_ms = facts.st_mtim.tv_sec * 1000 + facts.st_mtim.tv_nsec / 1'000'000;
    return {std::move(path), std::to_string(facts.st_size) + '-' + std::to_string(changed_ms), facts.st_size,
            std::abs(os::RealClock().wall_ms() - changed_ms) >= settled_after_ms};
}

class FolderStore final : public FileStore {
  public:
    explicit FolderStore(const connection::Connection& connection) : root_(percent_decoded(connection.parts.path)) {
        if (!root_.ends_with('/')) root_ += '/';
    }

    Status put(const std::string& path, std::string bytes, Put mode) override {
        TRY(enter_folders(path, true));
        const std::string whole = root_ + path;
        const std::string hidden = whole.substr(0, whole.rfind('/')) + "/.weir-" + std::to_string(os::random_u64());
        const Descriptor file(::open(hidden.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666));
        const auto publish = mode == Put::if_absent ? ::link : ::rename;
        const bool is_done = file.get() >= 0 && file.write(bytes) && ::fsync(file.get()) == 0 &&
                             publish(hidden.c_str(), whole.c_str()) == 0;
        Error failure = folder_error("write", whole);
        ::unlink(hidden.c_str());
        if (is_done) return sync_folder_of(whole);
        if (failure.os_errno == EEXIST) failure.code = Errc::already_exists;
        return failure;
    }

    Result<std::string> get(const std::string& path) override {
        const Descriptor file(TRY(open_file(path)));
        std::string bytes;
        std::array<char, 65'536> piece{};
        while (const ssize_t got = ::read(file.get(), piece.data(), piece.size())) {
            if (got < 0) return folder_error("read", root_ + path);
            bytes.append(piece.data(), static_cast<std::size_t>(got));
        }
        return bytes;
    }

    Status remove(const std::string& path) override {
        TRY(enter_folders(path, false));
        return ::unlink((root_ + path).c_str()) == 0 || errno == ENOENT ? Status()
                                                                        : folder_error("remove", root_ + path);
    }

    Status list(const std::string& prefix, const std::function<Status(const StoredFile&)>& on_file) override {
        TRY(enter_folders(prefix, false));
        const std::string top = root_ + prefix.substr(0, prefix.rfind('/') + 1);
        std::error_code failure;
        std::filesystem::recursive_directory_iterator at(
            top, std::filesystem::directory_options::skip_permission_denied, failure);
        if (failure == std::errc::no_such_file_or_directory) return {};
        for (; !failure && at != std::filesystem::recursive_directory_iterator(); at.increment(failure)) {
            std::string path = at->path().string().substr(root_.size());
            struct stat facts {};
            if (!path.starts_with(prefix))
                at.disable_recursion_pending();
            else if (::lstat(at->path().c_str(), &facts) == 0 && S_ISREG(facts.st_mode))
                TRY(on_file(stored_file(std::move(path), facts)));
        }
        return failure ? Error{Errc::io, "cannot list " + top + ": " + failure.message()} : Status();
    }

    Result<int> open(const StoredFile& file, const std::string& /*scratch_dir*/) override {
        Descriptor opened(TRY(open_file(file.path)));
        struct stat facts {};
        if (::fstat(opened.get(), &facts) != 0) return folder_error("read", root_ + file.path);
        if (stored_file({}, facts).version != file.version) return Error{Errc::not_found, file.path + " has changed"};
        return opened.release();
    }

    std::string uri(const std::string& path) const override { return "file://" + root_ + path; }

  private:
    // A link among the folders of `path` would lead out of the root.
    Status enter_folders(const std::string& path, bool creates) const {
        struct stat facts {};
        if (::stat(root_.c_str(), &facts) != 0) return folder_error("open the folder", root_);
        for (std::size_t end = path.find('/'); end != std::string::npos; end = path.find('/', end + 1)) {
            const std::string folder = root_ + path.substr(0, end);
            if (::lstat(folder.c_str(), &facts) == 0) {
                if (!S_ISDIR(facts.st_mode)) return Error{Errc::io, folder + " is a link or a file, not a folder"};
            } else if (creates) {
                if (::mkdir(folder.c_str(), 0777) != 0 && errno != EEXIST) return folder_error("create", folder);
                TRY(sync_folder_of(folder));
            }
        }
        return {};
    }

    Result<int> open_file(const std::string& path) const {
        TRY(enter_folders(path, false));
        const int file = ::open((root_ + path).c_str(), O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
        if (file >= 0) return file;
        Error failure = folder_error("read", root_ + path);
        if (failure.os_errno == ENOENT) failure.code = Errc::not_found;
        return failure;
    }

    std::string root_;  // ends with a slash
};

}  // namespace

std::unique_ptr<FileStore> folder_store(const connection::Connection& connection) {
    return std::make_unique<FolderStore>(connection);
}

Status check_path(std::string_view path) {
    const std::string framed = '/' + std::string(path) + '/';
    const bool has_control = std::ranges::any_of(path, [](unsigned char c) { return c < ' '; });
    if (!has_control && framed.find("//") == std::string::npos && framed.find("/./") == std::string::npos &&
        framed.find("/../") == std::string::npos)
        return {};
    return Error{Errc::invalid_argument,
                 "the target must be a path within the connection, such as 'shop/orders': without . or .., and "
                 "without a slash at either end"};
}

}  // namespace weir::target
