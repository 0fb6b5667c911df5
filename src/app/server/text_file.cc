#include "server/text_file.h"

#include "base/limits.h"
#include "record/text_encoding.h"

#include <array>
#include <cerrno>
#include <cstring>
#include <fcntl.h>
#include <unistd.h>

namespace weir::server {

Result<std::string> read_text_file(const std::string& path, std::size_t bytes_max, std::string_view what) {
    const bool is_stdin = path == "-";
    const int fd = is_stdin ? STDIN_FILENO : ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
    if (fd < 0) return Error{errno == ENOENT ? Errc::not_found : Errc::io, path + ": " + std::strerror(errno), errno};
    std::string text;
    std::array<char, 65536> piece;
    ssize_t got = 0;
    while ((got = ::read(fd, piece.data(), piece.size())) != 0) {
        if (got < 0 && errno == EINTR) continue;
        if (got < 0 || text.size() > bytes_max) break;
        text.append(piece.data(), static_cast<std::size_t>(got));
    }
    const int failure = errno;
    if (!is_stdin) ::close(fd);
    if (got < 0) return Error{Errc::io, path + ": " + std::strerror(failure), failure};
    if (text.size() > bytes_max)
        return make_error(Errc::too_large, path, ": ", what, " may have ", bytes_max / limits::mib, " MiB");
    std::string made;
    TRY(prefixed(record::TextDecoder().finish(made, text), path, ": "));
    return made;
}

}  // namespace weir::server
