#include "connect/follow/file_content.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fcntl.h>
#include <iterator>
#include <limits>
#include <unistd.h>

namespace weir::connect {

FileContent::~FileContent() {
    ::close(descriptor_);
}

Result<std::string> FileContent::stored_bytes(std::int64_t offset, std::int64_t count) const {
    std::string bytes(static_cast<std::size_t>(count), '\0');
    std::size_t filled = 0;
    while (filled < bytes.size()) {
        const ssize_t got =
            ::pread(descriptor_, bytes.data() + filled, bytes.size() - filled, offset + static_cast<off_t>(filled));
        if (got == 0) break;
        if (got > 0) filled += static_cast<std::size_t>(got);
        if (got < 0 && errno != EINTR) return make_error(Errc::io, "cannot read ", name_, ": ", std::strerror(errno));
    }
    bytes.resize(filled);
    return bytes;
}

bool FileContent::is_packed() const {
    const Result<std::string> first = stored_bytes(0, 4);
    return first && (first.value().starts_with("\x1f\x8b") || first.value() == "\x28\xb5\x2f\xfd");
}

Result<std::string> FileContent::bytes(std::int64_t offset, std::int64_t count) {
    if (!is_packed()) return stored_bytes(offset, count);
    if (!unpacked_ || offset < window_at_) {
        const int copy = ::fcntl(descriptor_, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
        if (copy < 0) return make_error(Errc::io, "cannot read ", name_, ": ", std::strerror(errno));
        ::lseek(copy, 0, SEEK_SET);
        unpacked_ = unpack_(copy, name_);
        window_.clear();
        window_at_ = 0;
    }
    while (true) {  // to the end of the file at most
        const std::int64_t passed =
            std::clamp<std::int64_t>(offset - look_back_bytes - window_at_, 0, std::ssize(window_));
        window_.erase(0, static_cast<std::size_t>(passed));
        window_at_ += passed;
        if (window_at_ + std::ssize(window_) - count >= offset) break;
        const Result<std::string> more = unpacked_();
        if (!more) {
            unpacked_ = nullptr;
            return more.error();
        }
        if (more.value().empty()) break;
        window_ += more.value();
    }
    return window_.substr(std::min(static_cast<std::size_t>(offset - window_at_), window_.size()),
                          static_cast<std::size_t>(count));
}

Result<std::int64_t> FileContent::size() {
    if (!is_packed()) return TRY(facts()).bytes;
    TRY(bytes(std::numeric_limits<std::int64_t>::max(), 1));
    return window_at_ + std::ssize(window_);
}

std::size_t whole_lines_bytes(std::string_view text, bool is_table, std::int64_t lines_max) {
    constexpr std::string_view before_field = ",;|\t\n";
    std::size_t end = 0, row_begin = 0, line_begin = 0, closed_at = std::string_view::npos;
    bool is_quoted = false;
    for (std::size_t at = 0; lines_max > 0; at++) {
        at = is_table ? text.find_first_of("\"\n", at) : text.find('\n', at);
        if (at == std::string_view::npos) break;
        if (text[at] == '\n') {
            line_begin = at + 1;
            if (is_quoted) continue;
            end = row_begin = at + 1;
            lines_max--;
        } else if (is_quoted) {
            is_quoted = false;
            closed_at = at;
            // With text behind it, it closes no quote of an earlier line: the reader begins a row with this line.
            const std::size_t behind = text.find_first_not_of(" \r", at + 1);
            if (line_begin > row_begin && behind != std::string_view::npos && text[behind] != '"' &&
                before_field.find(text[behind]) == std::string_view::npos) {
                row_begin = line_begin;
                at = line_begin - 1;
            }
        } else {  // a quote within a field, as in 5" pipe, opens nothing
            is_quoted = at == 0 || closed_at == at - 1 || before_field.find(text[at - 1]) != std::string_view::npos;
        }
    }
    return end;
}

}  // namespace weir::connect
