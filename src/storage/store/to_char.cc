// The formats of PostgreSQL's to_char(), in English and UTC (its manual, "Data Type Formatting Functions"). A pattern
// that we do not have is an error, never text.
#include "base/ascii.h"
#include "record/exact_number.h"
#include "record/subtypes.h"
#include "record/time.h"
#include "record/time_math.h"
#include "store/detail/function_table.h"
#include "store/detail/real_text.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdlib>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

namespace weir::store::detail {
namespace {

using record::TimeField;

// A pattern of a format, or else text.
struct FormatPiece {
    std::string_view pattern;  // in capitals; empty: text
    std::string_view written;
};

// Patterns are in capitals or in lower case. Names can also begin with a capital.
bool is_pattern_at(std::string_view format, std::string_view pattern) {
    const std::string_view written = format.substr(0, pattern.size());
    if (!same_text(written, pattern)) return false;
    const bool is_name = pattern.starts_with("MON") || pattern == "DAY" || pattern == "DY";
    return written == pattern || written.substr(is_name ? 1 : 0) == lower_ascii(pattern.substr(is_name ? 1 : 0));
}

// `patterns`: a longer one stands before one that it begins with.
std::vector<FormatPiece> format_pieces(std::string_view format, std::span<const std::string_view> patterns) {
    std::vector<FormatPiece> pieces;
    for (bool is_quoted = false; !format.empty();) {
        if (format[0] == '"') {
            is_quoted = !is_quoted;
            format.remove_prefix(1);
            continue;
        }
        const bool is_escaped = format[0] == '\\' && format.size() > 1 && (is_quoted || format[1] == '"');
        format.remove_prefix(is_escaped ? 1 : 0);
        const auto found = std::ranges::find_if(patterns, [&](auto one) { return is_pattern_at(format, one); });
        const std::string_view pattern = is_quoted || found == patterns.end() ? "" : *found;
        pieces.push_back({pattern, format.substr(0, std::max<std::size_t>(pattern.size(), 1))});
        format.remove_prefix(pieces.back().written.size());
    }
    return pieces;
}

Error missing_pattern(std::string_view written) {
    return {Errc::invalid_argument,
            concat("to_char() does not have the pattern ", written, "; put text in double quotes")};
}

constexpr auto time_patterns = std::to_array<std::string_view>(
    {"A.D.", "A.M.", "AD",   "AM",  "B.C.",  "BC",    "CC",   "DAY", "DDD",  "DD",    "DY",  "D",
     "FF1",  "FF2",  "FF3",  "FF4", "FF5",   "FF6",   "FM",   "FX",  "HH24", "HH12",  "HH",  "IDDD",
     "ID",   "IW",   "IYYY", "IYY", "IY",    "I",     "J",    "MI",  "MM",   "MONTH", "MON", "MS",
     "OF",   "P.M.", "PM",   "Q",   "RM",    "SSSSS", "SSSS", "SS",  "TH",   "TM",    "TZH", "TZM",
     "TZ",   "US",   "WW",   "W",   "Y,YYY", "YYYY",  "YYY",  "YY",  "Y"});

struct TimeNumber {
    std::int64_t value = 0;
    std::size_t width = 1;
    bool is_fraction = false;  // FM leaves its zeros
};

std::optional<TimeNumber> time_number(std::string_view pattern, std::int64_t ms, std::int64_t more_us) {
    const auto field = [ms](TimeField which) { return static_cast<std::int64_t>(record::field_of_time(which, ms)); };
    const auto last_digits = [](std::int64_t value, std::size_t digits) {
        constexpr std::array<std::int64_t, 5> tens = {1, 10, 100, 1'000, 10'000};
        return TimeNumber{value % tens[digits], digits};
    };
    constexpr std::int64_t day_ms = 86'400'000, julian_day_of_1970 = 2'440'588;
    const std::int64_t of_day = (ms % day_ms + day_ms) % day_ms;
    if (pattern.empty()) return std::nullopt;
    if (pattern == "HH24") return TimeNumber{field(TimeField::hour), 2};
    if (pattern.starts_with("HH")) return TimeNumber{(field(TimeField::hour) + 11) % 12 + 1, 2};
    if (pattern == "MI") return TimeNumber{field(TimeField::minute), 2};
    if (pattern == "SS") return TimeNumber{of_day / 1000 % 60, 2};
    if (pattern.starts_with("SSSS")) return TimeNumber{of_day / 1000};
    if (pattern == "MS" || pattern == "US" || pattern.starts_with("FF")) {
        const int digits = pattern == "MS" ? 3 : pattern == "US" ? 6 : pattern[2] - '0';
        std::int64_t fraction = of_day % 1000 * 1000 + more_us;
        for (int dropped = digits; dropped < 6; ++dropped)
            fraction /= 10;
        return TimeNumber{fraction, static_cast<std::size_t>(digits), true};
    }
    if (pattern == "MM") return TimeNumber{field(TimeField::month), 2};
    if (pattern == "DDD") return TimeNumber{field(TimeField::day_of_year), 3};
    if (pattern == "DD") return TimeNumber{field(TimeField::day), 2};
    if (pattern == "D") return TimeNumber{field(TimeField::weekday) + 1};
    if (pattern == "IDDD") return TimeNumber{(field(TimeField::week) - 1) * 7 + field(TimeField::iso_weekday), 3};
    if (pattern == "ID") return TimeNumber{field(TimeField::iso_weekday)};
    if (pattern == "IW") return TimeNumber{field(TimeField::week), 2};
    if (pattern == "WW") return TimeNumber{(field(TimeField::day_of_year) + 6) / 7, 2};
    if (pattern == "W") return TimeNumber{(field(TimeField::day) + 6) / 7};
    if (pattern == "Q") return TimeNumber{field(TimeField::quarter)};
    if (pattern == "CC") return TimeNumber{(field(TimeField::year) + 99) / 100, 2};
    if (pattern == "J") return TimeNumber{(ms - of_day) / day_ms + julian_day_of_1970};
    if (pattern.starts_with('I')) return last_digits(field(TimeField::iso_year), pattern.size());
    if (pattern.starts_with('Y') && pattern != "Y,YYY") return last_digits(field(TimeField::year), pattern.size());
    return std::nullopt;
}

// A word, in the letter case of its pattern.
Result<std::string> time_word(const FormatPiece& piece, std::int64_t ms, bool is_padded) {
    constexpr std::pair<std::string_view, std::string_view> as_strftime[] = {
        {"MONTH", "%B"}, {"MON", "%b"}, {"DAY", "%A"}, {"DY", "%a"},  {"AM", "%p"},   {"PM", "%p"},  {"A.M.", "%p"},
        {"P.M.", "%p"},  {"AD", "AD"},  {"BC", "AD"},  {"TZ", "UTC"}, {"TZH", "+00"}, {"TZM", "00"}, {"OF", "+00"}};
    const auto* found = std::ranges::find(as_strftime, piece.pattern, [](const auto& row) { return row.first; });
    if (found == std::end(as_strftime)) return missing_pattern(piece.written);
    std::string word = TRY(record::format_time(found->second, ms));
    if (piece.pattern.ends_with('.')) word = {word[0], '.', word[1], '.'};
    constexpr std::size_t longest_name = 9;
    if (is_padded && (piece.pattern == "MONTH" || piece.pattern == "DAY")) word.resize(longest_name, ' ');
    if (piece.written == piece.pattern) return upper_ascii(word);
    return piece.written[0] == piece.pattern[0] ? word : lower_ascii(word);
}

std::string ordinal_ending(std::int64_t number) {
    constexpr std::array<std::string_view, 4> endings = {"TH", "ST", "ND", "RD"};
    return std::string(endings[number % 10 > 3 || number / 10 % 10 == 1 ? 0 : static_cast<std::size_t>(number % 10)]);
}

constexpr auto number_patterns = std::to_array<std::string_view>(
    {"9", "0", ".", ",", "B", "C", "D", "EEEE", "FM", "G", "L", "MI", "PL", "PR", "RN", "SG", "SP", "S", "TH", "V"});

// What a format of a number says as a whole. Its places are numbered from the left.
struct NumberLayout {
    std::size_t before = 0, after = 0;                 // places, of the point
    std::size_t first_zero = SIZE_MAX, zeros_end = 0;  // the places between these always show a digit
    bool is_trimmed = false;                           // FM
    std::string_view sign = {};                        // S, MI, SG or PR
    bool is_sign_last = false;
};

Result<NumberLayout> layout_of(const std::vector<FormatPiece>& pieces) {
    NumberLayout layout;
    bool has_point = false;
    for (const auto& [pattern, written] : pieces) {
        if (pattern == "9" || pattern == "0") {
            if (pattern == "0" && !has_point) layout.first_zero = std::min(layout.first_zero, layout.before);
            ++(has_point ? layout.after : layout.before);
            if (pattern == "0") layout.zeros_end = layout.before + layout.after;
            layout.is_sign_last = false;
        } else if (pattern == "." || pattern == "D") {
            if (std::exchange(has_point, true)) return Error{Errc::invalid_argument, "to_char() has one decimal point"};
        } else if (pattern == "S" || pattern == "MI" || pattern == "SG" || pattern == "PR") {
            if (!layout.sign.empty()) return Error{Errc::invalid_argument, "to_char() has one of S, MI, SG and PR"};
            layout.sign = pattern;
            layout.is_sign_last = true;
        } else if (pattern == "FM") {
            layout.is_trimmed = true;
        } else if (!pattern.empty() && pattern != "," && pattern != "G") {
            return missing_pattern(written);
        }
    }
    if (layout.before + layout.after > 0) return layout;
    return Error{Errc::invalid_argument,
                 "to_char() of a number needs 9 or 0 in its format; for a time write CAST(x AS TIMESTAMP)"};
}

// The digits of `number` down to `after` places behind the point, rounded half up, with one digit or more before it.
std::string rounded_digits(std::string_view number, std::size_t after) {
    const std::size_t exponent_at = std::min(number.find('e'), number.size());
    int exponent = 0;
    if (exponent_at < number.size()) {
        const std::string_view text = number.substr(exponent_at + (number[exponent_at + 1] == '+' ? 2 : 1));
        std::from_chars(text.data(), text.data() + text.size(), exponent);
    }
    std::string digits(number.substr(0, exponent_at));
    const std::size_t point = std::min(digits.find('.'), digits.size());
    digits.erase(point, 1);
    digits.insert(0, 1 + static_cast<std::size_t>(std::max(-exponent, 0)), '0');
    digits.resize(1 + point + static_cast<std::size_t>(std::max(exponent, 0)) + after + 1, '0');
    bool carries = digits.back() >= '5';
    digits.pop_back();
    for (std::size_t i = digits.size(); carries && i-- > 0;) {
        carries = digits[i] == '9';
        digits[i] = carries ? '0' : static_cast<char>(digits[i] + 1);
    }
    return digits.erase(0, std::min(digits.find_first_not_of('0'), digits.size() - after - 1));
}

// A character for each place: a digit, '#' if the number is too large, or a space.
std::string places_of(std::string digits, const NumberLayout& layout) {
    const std::size_t all = layout.before + layout.after;
    if (layout.after > 0 && digits.size() == layout.after + 1 && digits[0] == '0') digits.erase(0, 1);  // .5
    if (digits.size() > all) return std::string(all, '#');
    const std::size_t missing = all - digits.size(), blank = std::min(missing, layout.first_zero);
    digits.insert(0, concat(std::string(blank, ' '), std::string(missing - blank, '0')));
    if (!layout.is_trimmed) return digits;
    for (std::size_t i = all; i > std::max(layout.before, layout.zeros_end) && digits[i - 1] == '0'; --i)
        digits[i - 1] = ' ';
    if (layout.before > 0 && digits.find_first_not_of(" 0") == std::string::npos && layout.zeros_end <= layout.before)
        digits[layout.before - 1] = '0';
    return digits;
}

// A to_char() format for times, parsed once for all rows.
struct TimeFormat {
    std::unique_ptr<const std::string> text;  // `pieces` point into this string
    std::vector<FormatPiece> pieces;
};

Result<TimeFormat> read_time_format(std::string_view format) {
    for (const std::string_view letters : {"%Y", "%y", "%m", "%d", "%H", "%M", "%S", "%F", "%T"})
        if (format.find(letters) != std::string_view::npos)
            return make_error(Errc::invalid_argument, "to_char() takes a format such as 'YYYY-MM-DD'; for ", letters,
                              ", write strftime(format, time)");
    TimeFormat out{std::make_unique<const std::string>(format), {}};
    out.pieces = format_pieces(*out.text, time_patterns);
    return out;
}

// `ms` is a calendar time (record::is_calendar_time), and `more_us` are the three digits behind it.
Result<std::string> time_to_char(std::int64_t ms, const TimeFormat& format, std::int64_t more_us = 0) {
    std::string out;
    bool is_padded = true;
    std::optional<TimeNumber> number;  // of the piece before
    for (const FormatPiece& piece : format.pieces) {
        const std::optional<TimeNumber> before = std::exchange(number, time_number(piece.pattern, ms, more_us));
        const bool pads = std::exchange(is_padded, piece.pattern != "FM" && piece.pattern != "TM");
        if (!is_padded || piece.pattern == "FX") continue;
        if (number) {
            const std::string digits = std::to_string(number->value);
            if (pads || number->is_fraction) out.append(number->width - std::min(number->width, digits.size()), '0');
            out += digits;
        } else if (piece.pattern == "TH" && before) {
            out += piece.written == "TH" ? ordinal_ending(before->value) : lower_ascii(ordinal_ending(before->value));
        } else if (piece.pattern.empty() || piece.pattern == "TH") {
            out += piece.written;
        } else {
            out += TRY(time_word(piece, ms, pads));
        }
    }
    return out;
}

// The hours include the days unless the format has DD.
Result<std::string> interval_to_char(std::int64_t ms, std::string_view format) {
    constexpr std::int64_t hour_ms = 3'600'000, day_ms = 24 * hour_ms;
    constexpr auto of_clock = std::to_array<std::string_view>({"MI", "SS", "MS", "US"});
    const std::vector<FormatPiece> pieces = format_pieces(format, time_patterns);
    const bool has_days = std::ranges::count(pieces, "DD", &FormatPiece::pattern) > 0;
    const std::int64_t days = std::abs(ms / day_ms), rest_ms = std::abs(ms % day_ms);
    std::string out = ms < 0 ? "-" : "";
    bool is_padded = true;
    for (const auto& [pattern, written] : pieces) {
        const bool pads = std::exchange(is_padded, pattern != "FM");
        if (pattern == "DD" || pattern == "HH24") {
            const std::int64_t number = pattern == "DD" ? days : rest_ms / hour_ms + (has_days ? 0 : days * 24);
            out += concat(pads && number < 10 ? "0" : "", number);
        } else if (std::ranges::count(of_clock, pattern) > 0) {
            const TimeFormat alone = TRY(read_time_format(concat(pads ? "" : "FM", pattern)));
            out += TRY(time_to_char(rest_ms, alone));
        } else if (pattern.empty()) {
            out += written;
        } else if (is_padded) {
            return make_error(Errc::invalid_argument,
                              "to_char() of an interval has DD, HH24, MI, SS, MS and US, but not ", written);
        }
    }
    return out;
}

// `number` is decimal: "-12.5", "1.0e+20".
Result<std::string> number_to_char(std::string_view number, std::string_view format) {
    const std::vector<FormatPiece> pieces = format_pieces(format, number_patterns);
    const NumberLayout layout = TRY(layout_of(pieces));
    const bool has_minus = number.starts_with('-');
    number.remove_prefix(has_minus ? 1 : 0);
    const bool is_finite = !number.empty() && is_digit(number[0]);
    const std::string digits =
        is_finite ? rounded_digits(number, layout.after) : std::string(layout.before + layout.after + 1, '9');
    const bool is_negative = has_minus && digits.find_first_not_of('0') != std::string::npos;
    const std::string places = places_of(digits, layout);

    const std::string_view blank = layout.is_trimmed ? "" : " ", minus = is_negative ? "-" : blank,
                           plus_or_minus = is_negative ? "-" : "+";
    std::string_view opening = layout.sign.empty() ? minus : "", closing;  // they touch the digits
    if (layout.sign == "S") (layout.is_sign_last ? closing : opening) = plus_or_minus;
    if (layout.sign == "PR") {
        opening = is_negative ? "<" : blank;
        closing = is_negative ? ">" : blank;
    }
    std::string out;
    bool has_begun = false;
    const auto write = [&](char c) {
        if (!std::exchange(has_begun, true)) out += opening;
        out += c;
    };
    std::size_t place = 0;
    for (const auto& [pattern, written] : pieces) {
        const bool is_place = pattern == "9" || pattern == "0", is_group = pattern == "," || pattern == "G";
        if (is_place && places[place] != ' ') write(places[place]);
        if (is_place && places[place] == ' ') out += blank;
        if (is_place && ++place == places.size()) out += closing;
        if (pattern == "." || pattern == "D") write('.');
        if (is_group) out += has_begun ? "," : blank;
        if (pattern == "MI") out += minus;
        if (pattern == "SG") out += plus_or_minus;
        if (pattern.empty()) out += written;
    }
    return out;
}

enum class CharsOf : std::uint8_t { any, interval, exact };

// A TIMESTAMP comes as its text, and a DECIMAL as its digits. Text that says a number is one. Only `exact` reads all
// digits of a DECIMAL or a TIMESTAMP(6).
template <CharsOf subject>
void to_char(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    constexpr std::size_t format_bytes_max = 1000;
    const std::string_view format = argument_text(arguments[1]);
    if (format.size() > format_bytes_max) return fail_with(context, "a format of to_char() has at most 1000 bytes");
    const bool is_real = sqlite3_value_type(arguments[0]) == SQLITE_FLOAT;
    const std::string text =
        is_real ? real_text(sqlite3_value_double(arguments[0])) : std::string(unquoted(argument_text(arguments[0])));
    if (subject == CharsOf::interval)
        return give_made(context, interval_to_char(sqlite3_value_int64(arguments[0]), format));
    if (is_real || (subject == CharsOf::exact && record::ExactNumber::parse(text) &&
                    text.find_first_of("eE+") == std::string::npos))
        return give_made(context, number_to_char(text, format));
    if (const Value number = said_number(text); number.is_number()) {
        const bool is_whole = number.type == ValueType::integer;
        return give_made(context, number_to_char(is_whole ? concat(number.integer) : real_text(number.real), format));
    }
    const bool is_time_of_day = text.size() > 2 && text[2] == ':';
    const std::optional<std::int64_t> ms = record::parse_time(is_time_of_day ? "1970-01-01 " + text : text);
    if (!ms || !record::is_calendar_time(*ms)) return warn(context, ValueWarnings::Kind::time, text);
    const std::int64_t more_us = subject == CharsOf::exact ? record::microseconds_of(text, *ms) - *ms * 1000 : 0;
    if (const auto pieces = compiled_argument<TimeFormat>(context, arguments, 1, read_time_format))
        give_made(context, time_to_char(*ms, *pieces, more_us));
}

}  // namespace

Status register_to_char(sqlite3* db, ValueWarnings* warnings) {
    constexpr ScalarFunction functions[] = {{"to_char", 2, to_char<CharsOf::any>},
                                            {"weir_exact_to_char", 2, to_char<CharsOf::exact>},
                                            {"weir_interval_to_char", 2, to_char<CharsOf::interval>}};
    return register_scalars(db, functions, warnings);
}

}  // namespace weir::store::detail
