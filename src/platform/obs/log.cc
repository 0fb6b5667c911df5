// Log lines on stderr, escaped and limited in length.
#include "obs/log.h"

#include "base/ascii.h"
#include "base/concat.h"
#include "base/encodings.h"
#include "base/utf8.h"
#include "obs/log_writer.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <ctime>

namespace weir::obs {
namespace {

std::atomic<Level> least_level = Level::info;
std::atomic<bool> is_json_log = false;

constexpr std::size_t time_and_level_bytes = 33;  // "2015-05-17T10:05:04.123Z warning "
constexpr std::size_t text_bytes_max = log_line_bytes_max - time_and_level_bytes - 1;

// Length of the UTF-8 sequence at the front of `text` that is safe to show; 0: escape its first byte.
std::size_t showable(std::string_view text) {
    const std::string_view one = text.substr(0, utf8_length(text.data(), text.size()));
    // C1 controls (U+0080 to U+009F) steer terminals as the escape byte does.
    const bool is_control = one < " " || (one >= "\x7F" && one <= "\xC2\x9F");
    // U+2028 and U+2029 end a line for some readers; U+202A to U+202E and U+2066 to U+2069 reorder it.
    const bool breaks_line =
        (one >= "\xE2\x80\xA8" && one <= "\xE2\x80\xAE") || (one >= "\xE2\x81\xA6" && one <= "\xE2\x81\xA9");
    return is_control || breaks_line ? 0 : one.size();
}

// Appends one token that ends where it seems to end. False: `out` has reached the limit and the rest was left out.
bool append_escaped(std::string& out, std::string_view text) {
    if (!text.empty() && is_word_with(text, "._-:/+@%,")) {
        const std::size_t room = text_bytes_max - std::min(text_bytes_max, out.size());
        out.append(text.substr(0, room));
        return text.size() <= room;
    }
    out.push_back('"');
    while (!text.empty()) {
        if (out.size() >= text_bytes_max) return false;
        const char c = text.front();
        std::size_t taken = showable(text);
        if (c == '"' || c == '\\') {
            out.push_back('\\');
            out.push_back(c);
        } else if (taken > 0) {
            out.append(text.substr(0, taken));
        } else if (c == '\n' || c == '\r' || c == '\t') {
            out.append(c == '\n' ? "\\n" : c == '\r' ? "\\r" : "\\t");
        } else {
            out.append("\\x");
            append_hex(out, text.substr(0, 1));
        }
        text.remove_prefix(std::max<std::size_t>(taken, 1));
    }
    out.push_back('"');
    return true;
}

// False: the limit was reached, and the string ends early. Bytes that are not UTF-8 become U+FFFD.
bool append_json_text(std::string& out, std::string_view text) {
    constexpr std::size_t bytes_max = log_line_bytes_max - 128;  // leaves room for time, level and the mark
    out.push_back('"');
    while (!text.empty() && out.size() < bytes_max) {
        const auto byte = static_cast<unsigned char>(text.front());
        const std::size_t taken = showable(text);
        if (byte == '"' || byte == '\\') out.push_back('\\');
        if (taken > 0) {
            out.append(text.substr(0, taken));
        } else if (byte < 0x80) {
            out.append("\\u00");
            append_hex(out, text.substr(0, 1));
        } else {
            out.append("\\ufffd");
        }
        text.remove_prefix(std::max<std::size_t>(taken, 1));
    }
    out.push_back('"');
    return text.empty();
}

// Returns the present time in UTC, such as 2015-05-17T10:05:04.123Z.
std::string time_of_line() {
    timespec now{};
    clock_gettime(CLOCK_REALTIME, &now);
    std::tm utc{};
    gmtime_r(&now.tv_sec, &utc);
    std::array<char, 32> seconds{};
    const std::size_t size = std::strftime(seconds.data(), seconds.size(), "%Y-%m-%dT%H:%M:%S", &utc);
    return concat(std::string_view(seconds.data(), size), '.', concat(1000 + now.tv_nsec / 1'000'000).substr(1), 'Z');
}

constexpr std::array level_words{"debug", "info", "warning", "error"};  // by Level

}  // namespace

std::string format_fields(std::string_view event, std::initializer_list<Field> fields) {
    std::string out;
    bool whole = append_escaped(out, event);
    for (const Field& field : fields) {
        if (!whole) break;
        out.push_back(' ');
        whole = append_escaped(out, field.key);
        if (!whole) break;
        out.push_back('=');
        whole = append_escaped(out, field.value);
    }
    if (whole && out.size() <= text_bytes_max) return out;
    constexpr std::string_view mark = "...";
    return concat(cut_utf8(out, text_bytes_max - mark.size()), mark);
}

std::string format_json_fields(std::string_view event, std::initializer_list<Field> fields) {
    std::string out = "\"event\":";
    bool whole = append_json_text(out, event);
    for (const Field& field : fields) {
        if (!whole) break;
        out.push_back(',');
        whole = append_json_text(out, field.key);
        out.push_back(':');
        whole = append_json_text(out, field.value) && whole;
    }
    if (!whole) out += R"(,"truncated":"true")";
    return out;
}

void set_log_json(bool on) {
    is_json_log.store(on, std::memory_order_relaxed);
}

bool logs_json() {
    return is_json_log.load(std::memory_order_relaxed);
}

void set_log_level(Level least) {
    least_level.store(least, std::memory_order_relaxed);
}

void log(Level level, std::string_view event, std::initializer_list<Field> fields) {
    if (level < least_level.load(std::memory_order_relaxed)) return;
    const char* word = level_words[static_cast<std::size_t>(level)];
    const std::string line = logs_json() ? concat(R"({"time":")", time_of_line(), R"(","level":")", word, R"(",)",
                                                  format_json_fields(event, fields), "}\n")
                                         : concat(time_of_line(), ' ', word, ' ', format_fields(event, fields), '\n');
    write_log_line(line);
}

}  // namespace weir::obs
