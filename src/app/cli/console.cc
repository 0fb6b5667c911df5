#include "cli/console.h"

#include <cerrno>
#include <poll.h>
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

Exit Console::fail(Exit exit, std::string_view text, std::string_view next) const {
    error(text, next);
    return exit;
}

void Console::errors(std::string_view lines, std::string_view next) const {
    for (std::size_t end = lines.find('\n'); end != std::string_view::npos; end = lines.find('\n')) {
        error(printable(lines.substr(0, end)));
        lines.remove_prefix(end + 1);
    }
    error(printable(lines), next);
}

std::string printable_message(std::string_view text) {
    std::string shown;
    for (std::size_t end = text.find("\n  "); end != std::string_view::npos; end = text.find("\n  ")) {
        shown += printable(text.substr(0, end)) + '\n';
        text.remove_prefix(end + 1);
    }
    return shown + printable(text);
}

Exit print_text(const Console& console, std::string_view text) {
    console.write(text);
    console.flush();
    return Exit::ok;
}

Exit print_lines(const Console& console, std::string_view text) {
    return print_text(console, concat(text, text.ends_with('\n') ? "" : "\n"));
}

Exit print_foreign_lines(const Console& console, std::string_view text) {
    if (!console.out_is_terminal) return print_lines(console, text);
    std::string shown;
    for (std::size_t end = text.find('\n'); end != std::string_view::npos; end = text.find('\n')) {
        shown += printable(text.substr(0, end)) + '\n';
        text.remove_prefix(end + 1);
    }
    return print_lines(console, shown + printable(text));
}

bool is_stopped(int stop_fd, std::int64_t within_ms) {
    pollfd stop{stop_fd, POLLIN, 0};
    return ::poll(&stop, 1, static_cast<int>(within_ms)) > 0;
}

}  // namespace weir::cli
