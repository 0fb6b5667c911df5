#include "tcp/detail/framer.h"

#include "base/check.h"
#include "base/number_text.h"

#include <algorithm>

namespace weir::tcp {
namespace {

constexpr std::size_t length_digits_max = 7;  // no sender has a message of 10 MB
constexpr std::size_t priority_bytes_max = 5;
constexpr std::size_t kept_capacity_max = limits::kib;  // between messages

}  // namespace

void Framer::put(std::string_view bytes, const Arrival& arrival, std::string& out) {
    CHECK(bytes.size() <= limits::mib);  // so a line that is too long always passes through unfinished_
    if (format_ == Format::lines)
        put_lines(bytes, arrival.encoding, out);
    else
        put_syslog(bytes, arrival, out);
}

void Framer::put_lines(std::string_view bytes, record::TextEncoding encoding, std::string& out) {
    const std::size_t first = bytes.find('\n');
    if (first != std::string_view::npos) {
        const std::size_t end = bytes.rfind('\n') + 1;
        keep(bytes.substr(0, first), line_bytes_max);
        const std::string_view ended = bytes.substr(first, end - first);
        if (encoding == record::TextEncoding::utf8) {
            out.reserve(out.size() + unfinished_.size() + ended.size());
            out.append(unfinished_).append(ended);
        } else {
            out += record::decoded_lines(encoding, unfinished_ += ended);
        }
        reset();
        bytes.remove_prefix(end);
    }
    keep(bytes, line_bytes_max);
}

void Framer::put_syslog(std::string_view bytes, const Arrival& arrival, std::string& out) {
    while (!bytes.empty()) {
        if (framing_ == Framing::undecided) {
            bytes.remove_prefix(decide(bytes.front()) ? 1 : 0);
            if (framing_ == Framing::undecided) continue;
        }
        const bool is_counted = framing_ == Framing::counted;
        const auto is_end = [](char c) { return c == '\n' || c == '\0'; };
        const std::size_t size = is_counted
                                     ? std::min(left_, bytes.size())
                                     : static_cast<std::size_t>(std::ranges::find_if(bytes, is_end) - bytes.begin());
        keep(bytes.substr(0, size), syslog_bytes_max);
        bytes.remove_prefix(size);
        if (is_counted) left_ -= size;
        if (is_counted ? left_ > 0 : bytes.empty()) return;
        if (!is_counted) bytes.remove_prefix(1);
        if (of_connection_ == Framing::undecided && begins_with_priority(unfinished_)) of_connection_ = framing_;
        append_syslog_event(unfinished_, arrival, is_truncated_, out);
        reset();
    }
}

// A number is a length only if a whole priority follows it, so that "404 not found" and "502 <html>" are lines.
bool Framer::decide(char next) {
    const std::size_t space = unfinished_.find(' ');
    const bool is_number = next >= '0' && next <= '9';
    bool fits = false;
    if (unfinished_.empty())
        fits = is_number && next != '0';
    else if (space == std::string::npos)
        fits = next == ' ' || (is_number && unfinished_.size() < length_digits_max);
    else if (unfinished_.ends_with(' '))
        fits = next == '<';
    else
        fits = next == '>' || (is_number && unfinished_.size() - space < priority_bytes_max);
    if (fits) unfinished_ += next;
    if (fits && next != '>') return true;
    framing_ = Framing::delimited;
    if (!fits) return false;
    const auto length = leading_number<std::size_t>(unfinished_);
    const std::string_view priority = std::string_view(unfinished_).substr(space + 1);
    if (!begins_with_priority(priority) || length < priority.size()) return true;
    left_ = length - priority.size();
    unfinished_.erase(0, space + 1);
    framing_ = Framing::counted;
    return true;
}

void Framer::finish(bool is_cut, const Arrival& arrival, std::string& out) {
    if (format_ == Format::syslog)
        append_syslog_event(unfinished_, arrival, is_truncated_ || is_cut || framing_ == Framing::counted, out);
    else if (!is_cut && !unfinished_.empty())
        put_lines("\n", arrival.encoding, out);
    reset();
}

void Framer::keep(std::string_view bytes, std::size_t bytes_max) {
    const std::size_t room = bytes_max - unfinished_.size();
    is_truncated_ |= bytes.size() > room;
    unfinished_.append(bytes.substr(0, room));
}

void Framer::reset() {
    unfinished_.clear();
    if (unfinished_.capacity() > kept_capacity_max) unfinished_.shrink_to_fit();
    is_truncated_ = false;
    framing_ = of_connection_ == Framing::delimited ? Framing::delimited : Framing::undecided;
}

}  // namespace weir::tcp
