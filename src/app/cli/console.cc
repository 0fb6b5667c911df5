#include "cli/console.h"

#include <cerrno>
#include <sys/ioctl.h>

namespace weir::cli {

bool Console::write(std::string_view data) const {
    const bool wrote = std::fwrite(data.data(), 1, data.size(), out) == data.size();
    if (!wrote && write_error == 0) write_error = errno;
    return wrote;
}

bool Console::flush() const {
    const bool flushed = std::fflush(out) == 0;
    if (!flushed && write_error == 0) write_error = errno;
    return flushed;
}

int Console::columns() const {
    winsize size{};
    return ::ioctl(fileno(out), TIOCGWINSZ, &size) == 0 && size.ws_col > 0 ? size.ws_col : width;
}

void Console::say(std::string_view line) const {
    std::fprintf(err, "%.*s\n", static_cast<int>(line.size()), line.data());
}

void Console::error(std::string_view text, std::string_view next) const {
    flush();
    std::fprintf(err, "error: %.*s\n", static_cast<int>(text.size()), text.data());
    if (!next.empty()) std::fprintf(err, "  try: %.*s\n", static_cast<int>(next.size()), next.data());
}

void Console::errors(std::string_view lines, std::string_view next) const {
    for (std::size_t end = lines.find('\n'); end != std::string_view::npos; end = lines.find('\n')) {
        error(printable(lines.substr(0, end)));
        lines.remove_prefix(end + 1);
    }
    error(printable(lines), next);
}

}  // namespace weir::cli
