#include "base/text.h"

#include "base/concat.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdio>
#include <utf8proc.h>

namespace weir {
namespace {

// Of the first character, which is taken off. A broken byte and a control character take one column.
int take_width(std::string_view& text) {
    utf8proc_int32_t point = 0;
    const utf8proc_ssize_t size =
        static_cast<unsigned char>(text[0]) < 0x80
            ? 0
            : utf8proc_iterate(reinterpret_cast<const utf8proc_uint8_t*>(text.data()), std::ssize(text), &point);
    text.remove_prefix(size > 0 ? static_cast<std::size_t>(size) : 1);
    return size > 0 && point >= 0xA0 ? utf8proc_charwidth(point) : 1;
}

// One is the other cut short, or with letters left out: list and ls, out and output.
bool is_shortened(std::string_view a, std::string_view b) {
    if (a.size() < b.size()) std::swap(a, b);
    if (b.size() < 2 || a.front() != b.front()) return false;
    for (const char c : a)
        if (!b.empty() && b.front() == c) b.remove_prefix(1);
    return b.empty();
}

std::string with_one_digit(double value, const char* unit) {
    char text[48];
    std::snprintf(text, sizeof text, value < 9.95 ? "%.1f %s" : "%.0f %s", value, unit);
    return text;
}

}  // namespace

std::string printable(std::string_view text) {
    std::string out;
    out.reserve(text.size());
    for (std::size_t i = 0; i < text.size(); ++i) {
        const auto c = static_cast<unsigned char>(text[i]);
        const bool c1 = c == 0xc2 && i + 1 < text.size() && (static_cast<unsigned char>(text[i + 1]) & 0xe0) == 0x80;
        if (c == '\n') {
            out += "\\n";
        } else if (c == '\t') {
            out += "\\t";
        } else if (c == '\r') {
            out += "\\r";
        } else if (c < 0x20 || c == 0x7f || c1) {
            char escape[8];
            std::snprintf(escape, sizeof escape, "\\x%02x", c1 ? static_cast<unsigned char>(text[++i]) : c);
            out += escape;
        } else {
            out += static_cast<char>(c);
        }
    }
    return out;
}

int display_width(std::string_view text) {
    int width = 0;
    while (!text.empty())
        width += take_width(text);
    return width;
}

std::string_view beginning_within(std::string_view text, int width_max) {
    std::string_view rest = text;
    for (std::string_view next = text; !next.empty(); rest = next) {
        width_max -= take_width(next);
        if (width_max < 0) break;
    }
    return text.substr(0, text.size() - rest.size());
}

std::string people_count(std::int64_t count) {
    std::string digits = std::to_string(count);
    const std::size_t first = count < 0 ? 1 : 0;
    for (std::size_t at = digits.size(); at > first + 3;) {
        at -= 3;
        digits.insert(at, ",");
    }
    return digits;
}

std::string people_count_of(std::int64_t count, std::string_view noun) {
    return concat(people_count(count), " ", noun, count == 1 ? "" : "s");
}

std::string people_bytes(double bytes) {
    constexpr std::array<const char*, 6> units{"B", "KiB", "MiB", "GiB", "TiB", "PiB"};
    std::size_t unit = 0;
    while (bytes >= 1023.5 && unit + 1 < units.size()) {
        bytes /= 1024;
        ++unit;
    }
    if (unit == 0) return concat(static_cast<std::int64_t>(bytes), " B");
    char text[48];
    std::snprintf(text, sizeof text, bytes < 99.95 ? "%.1f %s" : "%.0f %s", bytes, units[unit]);
    return text;
}

std::string people_duration_ms(double ms) {
    if (ms < 0.9995) return concat(std::lround(ms * 1000), " µs");
    if (ms < 999.5) return with_one_digit(ms, "ms");
    if (ms < 59'950) return with_one_digit(ms / 1000, "s");
    const auto seconds = static_cast<std::int64_t>(ms / 1000);
    char text[64];
    if (seconds < 3600) {
        std::snprintf(text, sizeof text, "%d m %02d s", static_cast<int>(seconds / 60), static_cast<int>(seconds % 60));
    } else {
        std::snprintf(text, sizeof text, "%lld h %02d m", static_cast<long long>(seconds / 3600),
                      static_cast<int>(seconds / 60 % 60));
    }
    return text;
}

std::string join_with(const std::vector<std::string>& parts, std::string_view between) {
    std::string text;
    for (const std::string& part : parts)
        text.append(&part == parts.data() ? "" : between).append(part);
    return text;
}

std::size_t edit_distance(std::string_view a, std::string_view b) {
    std::vector<std::size_t> before(b.size() + 1), last(b.size() + 1), row(b.size() + 1);
    for (std::size_t j = 0; j <= b.size(); ++j)
        row[j] = j;
    for (std::size_t i = 1; i <= a.size(); ++i) {
        before.swap(last);
        last.swap(row);
        row[0] = i;
        for (std::size_t j = 1; j <= b.size(); ++j) {
            row[j] = std::min({last[j - 1] + (a[i - 1] == b[j - 1] ? 0 : 1), last[j] + 1, row[j - 1] + 1});
            if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1])
                row[j] = std::min(row[j], before[j - 2] + 1);
        }
    }
    return row[b.size()];
}

std::string nearest(std::string_view word, const std::vector<std::string>& candidates) {
    constexpr std::size_t word_bytes_max = 64;  // the distance costs the product of both lengths
    if (word.size() > word_bytes_max) return {};
    constexpr std::size_t distance_max = 2;
    const auto bare = [](std::string_view name) {
        return name.substr(std::min(name.find_first_not_of('-'), name.size()));
    };
    std::string best, shortened;
    std::size_t best_distance = SIZE_MAX;
    for (const std::string& candidate : candidates) {
        const std::size_t distance = edit_distance(bare(word), bare(candidate));
        // A third of the letters: --nope is not --file.
        const bool is_close = distance <= distance_max && distance * 3 <= bare(word).size();
        if (is_close && distance < best_distance) {
            best_distance = distance;
            best = candidate;
        }
        if (shortened.empty() && is_shortened(bare(word), bare(candidate))) shortened = candidate;
    }
    return best.empty() ? shortened : best;
}

}  // namespace weir
