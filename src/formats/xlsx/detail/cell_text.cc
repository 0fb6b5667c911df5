#include "xlsx/detail/cell_text.h"

#include "base/ascii.h"
#include "base/concat.h"
#include "base/number_text.h"
#include "base/utf8.h"
#include "record/time.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <optional>

namespace weir::xlsx::detail {
namespace {

constexpr std::int64_t ms_per_day = 86'400'000, ms_per_hour = 3'600'000;
constexpr double serial_max = 2'957'003;  // the end of the year 9999, counted from 1904

// Returns "08:15:00" or "08:15:00.250". The hours may exceed a day.
std::string clock_text(std::int64_t ms) {
    const std::int64_t hours = ms / ms_per_hour;
    return concat(hours < 10 ? "0" : "", hours,
                  record::format_rfc3339(ms % ms_per_hour).substr(13, ms % 1000 == 0 ? 6 : 10));
}

std::string date_text(std::int64_t ms, bool counts_from_1904) {
    // Excel takes 1900 for a leap year, so its first 60 days count from a later day.
    const std::int64_t day_of_1970 = counts_from_1904 ? 24'107 : ms < 60 * ms_per_day ? 25'568 : 25'569;
    const std::string day = record::format_rfc3339(ms - day_of_1970 * ms_per_day).substr(0, 10);
    return ms % ms_per_day == 0 ? day : day + ' ' + clock_text(ms % ms_per_day);
}

}  // namespace

NumberStyle built_in_style(std::int64_t id) {
    using enum NumberStyle::Kind;
    if (id == 46) return {duration};
    if ((id >= 18 && id <= 21) || id == 32 || id == 33 || id == 45 || id == 47) return {clock};
    return {(id >= 14 && id <= 22) || (id >= 27 && id <= 36) || (id >= 50 && id <= 58) ? date : number};
}

NumberStyle style_of_code(std::string_view code) {
    using enum NumberStyle::Kind;
    if (code.size() > 1 && code.size() <= 20 && code.find_first_not_of('0') == std::string_view::npos)
        return {number, code.size()};
    std::string letters;  // without literal text, colours, conditions and currencies
    for (std::size_t at = 0; at < code.size() && code[at] != ';'; ++at) {
        const char c = code[at];
        if (c == '\\' || c == '_' || c == '*') {
            ++at;
        } else if (c == '"' || c == '[') {
            const std::size_t end = std::min(code.find(c == '[' ? ']' : '"', at + 1), code.size());
            if (c == '[' && end > at + 1 && code.find_first_not_of("hmsHMS", at + 1) == end) return {duration};
            at = end;
        } else {
            letters += lower_letter(c);
        }
    }
    const auto has = [&letters](const char* any) { return letters.find_first_of(any) != std::string::npos; };
    if (has("#?")) return {};
    return {has("yd") ? date : has("hs") ? clock : has("m") ? date : number};
}

std::string number_text(std::string_view value, NumberStyle style, bool counts_from_1904) {
    using Kind = NumberStyle::Kind;
    const std::optional<double> number = number_from<double>(value);
    if (!number || !std::isfinite(*number)) return std::string(value);
    if (style.kind != Kind::number && *number >= 0 && *number < serial_max) {
        const std::int64_t ms = std::llround(*number * ms_per_day);
        // A clock shows 24:00 and sums of hours without their days, which are no dates of the year 1900.
        const bool is_clock = style.kind == Kind::duration || (style.kind == Kind::clock && ms < 366 * ms_per_day);
        return is_clock ? clock_text(ms) : date_text(ms, counts_from_1904);
    }
    if (is_digits(value))
        return std::string(style.padded_digits - std::min(style.padded_digits, value.size()), '0').append(value);
    // Excel saves 0.1 as 0.10000000000000001.
    const bool is_moderate = *number == 0 || (std::abs(*number) > 1e-15 && std::abs(*number) < 1e21);
    std::array<char, 64> text{};
    return {text.data(), std::to_chars(text.data(), text.data() + text.size(), *number,
                                       is_moderate ? std::chars_format::fixed : std::chars_format::scientific)
                             .ptr};
}

std::string without_escapes(std::string_view text) {
    std::string out;
    for (std::size_t at = text.find("_x"); at != std::string_view::npos; at = text.find("_x")) {
        const std::string_view digits = text.substr(at + 2, 4);
        std::uint32_t point = 0;
        const bool is_escape = text.size() > at + 6 && text[at + 6] == '_' &&
                               std::from_chars(digits.begin(), digits.end(), point, 16).ptr == digits.end() &&
                               (point < 0xD800 || point > 0xDFFF);
        out += text.substr(0, is_escape ? at : at + 2);
        if (is_escape) append_code_point(out, point);
        text.remove_prefix(at + (is_escape ? 7 : 2));
    }
    return out.append(text);
}

}  // namespace weir::xlsx::detail
