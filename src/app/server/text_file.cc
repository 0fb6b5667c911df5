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
    // Windows marks its UTF-16. Other encodings are not guessed: a wrong guess would change what the text says.
    record::TextDecoder decoder(record::marked_encoding(text).value_or(record::TextEncoding::utf8));
    std::string made;
    TRY(prefixed(decoder.decode(text, made), path, ": "));
    TRY(prefixed(decoder.finish(made), path, ": "));
    return made;
}

}  // namespace weir::server
