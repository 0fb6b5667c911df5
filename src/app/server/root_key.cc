#include "server/root_key.h"

#include "base/ascii.h"
#include "base/text.h"
#include "base/utf8.h"
#include "obs/log.h"
#include "os/digest.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>
#include <utility>

namespace weir::server {
namespace {

constexpr std::size_t key_bytes_max = 1024, foreign_secret_bytes_max = 65'536;

Error wrong(const std::string& path, std::string why) {
    return Error{Errc::invalid_argument, printable(path) + ' ' + std::move(why)};
}

// Returns the content without the space around it. It is longer than `bytes_max` if the file is.
Result<std::string> read_private_file(const std::string& path, std::size_t bytes_max) {
    const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0) return wrong(path, concat("cannot be read: ", std::strerror(errno)));
    struct stat facts {};
    std::string bytes(bytes_max + 64, '\0');
    ssize_t got = -1;
    const bool is_file = ::fstat(fd, &facts) == 0 && S_ISREG(facts.st_mode);
    // Its group may read it: that is how Kubernetes (fsGroup) and systemd hand a secret to a service.
    const bool is_private = is_file && (facts.st_mode & (S_IWGRP | S_IRWXO)) == 0;
    if (is_private) got = ::read(fd, bytes.data(), bytes.size());
    ::close(fd);
    if (!is_file) return wrong(path, "is not a file");
    if (!is_private) {
        const bool may_be_mounted = (facts.st_mode & S_IWUSR) == 0;  // chmod fails on a container's secret
        return wrong(path, concat((facts.st_mode & S_IROTH) != 0 ? "can be read by others" : "is open to others",
                                  ": chmod 600 it", may_be_mounted ? ", or mount the secret with mode 0440" : ""));
    }
    if (got < 0) return wrong(path, "cannot be read");
    if (got == std::ssize(bytes)) return bytes;
    std::string_view text = trimmed({bytes.data(), static_cast<std::size_t>(got)});
    if (text.starts_with(byte_order_mark)) text.remove_prefix(byte_order_mark.size());  // an editor's, not the secret's
    while (text.ends_with('\n') || text.ends_with('\r'))
        text.remove_suffix(1);
    std::string content(trimmed(text));
    os::wipe(bytes);
    return content;
}

}  // namespace

Result<std::string> read_foreign_secret(const std::string& path) {
    std::string secret = TRY(read_private_file(path, foreign_secret_bytes_max));
    const bool has_control = std::ranges::any_of(secret, [](unsigned char c) { return c < ' ' && c != '\t'; });
    if (!secret.empty() && secret.size() <= foreign_secret_bytes_max && !has_control) return secret;
    os::wipe(secret);
    return wrong(path, "must hold one line: a secret of at most 64 KiB, without control characters");
}

Result<std::string> read_key_file(const std::string& path) {
    std::string key = TRY(read_private_file(path, key_bytes_max));
    const bool is_plain = std::ranges::all_of(key, [](char c) { return c > ' ' && c <= '~'; });
    if (key.empty() || key.size() > key_bytes_max || !is_plain) {
        os::wipe(key);
        return wrong(path,
                     "must hold one line: a key or password of at most 1024 printable ASCII letters, without spaces");
    }
    return key;
}

Result<std::string> read_secret_file(const std::string& path) {
    std::string secret = TRY(read_key_file(path));
    if (secret.size() < secret_bytes_min) {
        os::wipe(secret);
        return wrong(path, "holds a key that can be guessed: 20 letters at least (openssl rand -hex 32)");
    }
    return secret;
}

Status write_private_file(const std::string& path, const std::string& text) {
    const int fd = ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    const bool is_written = fd >= 0 && ::write(fd, text.data(), text.size()) == std::ssize(text);
    const int why = errno;
    if (fd >= 0) ::close(fd);
    return is_written ? Status() : make_error(Errc::io, path, ": ", std::strerror(why));
}

Result<std::string> read_token_secret(const std::string& path) {
    std::string secret = TRY(read_key_file(path));
    if (os::parse_digest(secret)) return secret;
    os::wipe(secret);
    return wrong(path, "must hold 64 hex digits (openssl rand -hex 32)");
}

std::string own_token_secret(const std::string& data_dir) {
    const std::string path = data_dir + "/weir.token-secret";
    if (Result<std::string> stored = read_token_secret(path)) return std::move(stored).value();
    // A file that is damaged, or that others could read, is replaced. That ends its tokens.
    const bool existed = ::unlink(path.c_str()) == 0;
    std::string secret = os::random_secret();
    const Status written = write_private_file(path, secret + '\n');
    if (existed) obs::log(obs::Level::warning, "token_secret_replaced", {{"file", path}});
    return written ? secret : std::string();
}

Result<auth::ApiKey> read_root_key(const std::string& path) {
    std::string key = TRY(read_secret_file(path));
    auth::ApiKey root{root_key_name, os::Sha256().of(key), auth::Role::admin};
    os::wipe(key);
    return root;
}

}  // namespace weir::server
