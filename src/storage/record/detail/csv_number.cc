#include "record/detail/csv_number.h"

#include "base/ascii.h"
#include "record/json_syntax.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdlib>

namespace weir::record {
namespace {

constexpr std::size_t number_bytes_max = 40;
constexpr std::size_t group_digits = 3;
constexpr char space_mark = ' ';

std::size_t digits_at(std::string_view text, std::size_t at) {
    std::size_t end = at;
    while (end < text.size() && is_digit(text[end]))
        ++end;
    return end - at;
}

// Digits and marks, the spaces of all kinds that stand between thousands as one byte.
std::string with_simple_spaces(std::string_view text) {
    constexpr std::array<std::string_view, 3> spaces{"\xC2\xA0", "\xE2\x80\xAF", "\xE2\x80\x89"};
    std::string out(text);
    for (const std::string_view space : spaces) {
        for (std::size_t at = out.find(space); at != std::string::npos; at = out.find(space, at))
            out.replace(at, space.size(), 1, space_mark);
    }
    return out;
}

// 1234 of "1.234", where '.' stands between thousands. nullopt: it does not.
std::optional<std::string> without_groups(std::string_view whole, char mark) {
    std::size_t digits = digits_at(whole, 0);
    if (digits == 0 || digits > group_digits || whole[0] == '0') return std::nullopt;
    std::string out(whole.substr(0, digits));
    whole.remove_prefix(digits);
    while (!whole.empty()) {
        digits = digits_at(whole, 1);
        if (whole[0] != mark || digits != group_digits) return std::nullopt;
        out += whole.substr(1, digits);
        whole.remove_prefix(1 + digits);
    }
    return out;
}

struct Marks {
    char decimal = 0;  // 0: no decimals
    char group = 0;
    bool is_certain = true;  // false: a mark alone, with three digits behind it, may be either
};

// nullopt: no number has these marks.
std::optional<Marks> marks_of(std::string_view number) {
    const std::size_t point = number.rfind('.'), comma = number.rfind(',');
    const auto count = [&](char c) { return std::count(number.begin(), number.end(), c); };
    Marks marks;
    if (count(space_mark) > 0) marks.group = space_mark;
    if (count('\'') > 0) marks.group = '\'';
    if (point == std::string_view::npos && comma == std::string_view::npos) return marks;
    const bool has_both = point != std::string_view::npos && comma != std::string_view::npos;
    const char last = comma == std::string_view::npos || (has_both && point > comma) ? '.' : ',';
    const std::size_t last_at = last == '.' ? point : comma;
    if (has_both) {
        if (count(last) > 1 || marks.group != 0) return std::nullopt;
        return Marks{last, last == '.' ? ',' : '.'};
    }
    if (count(last) > 1) return marks.group != 0 ? std::nullopt : std::optional(Marks{0, last});
    marks.decimal = last;
    const bool could_be_group = last_at > 0 && last_at <= group_digits && number[0] != '0' &&
                                number.size() - last_at - 1 == group_digits && marks.group == 0;
    marks.is_certain = !could_be_group;
    return marks;
}

}  // namespace

bool is_plain_number(std::string_view text) {
    if (text.empty() || text.size() > number_bytes_max) return false;
    std::size_t at = text[0] == '-' ? 1 : 0;
    const std::size_t whole = digits_at(text, at);
    if (whole == 0 || (text[at] == '0' && whole > 1)) return false;
    at += whole;
    if (at == text.size()) return true;
    return text[at] == '.' && digits_at(text, at + 1) > 0 && at + 1 + digits_at(text, at + 1) == text.size();
}

std::optional<std::string> number_of(std::string_view text, char decimal_mark, bool has_groups) {
    const bool is_plain = is_plain_number(text);
    if (is_plain && (decimal_mark != ',' || text.find('.') == std::string_view::npos)) return std::string(text);
    if (text.size() > number_bytes_max || text.find_first_of(":/-", 1) != std::string_view::npos) return std::nullopt;
    const bool is_negative = text.starts_with('-');
    const std::string number = with_simple_spaces(text.substr(is_negative ? 1 : 0));
    if (number.empty() || !is_digit(number[0]) || !is_digit(number.back())) return std::nullopt;
    auto marks = marks_of(number);
    if (!marks) return std::nullopt;
    if (marks->decimal != 0 && decimal_mark != 0 && marks->decimal != decimal_mark) {
        // With decimal commas 1.234 is a thousand and more; 12.5 is no number of such a table.
        if (marks->is_certain) return std::nullopt;
        marks = Marks{0, marks->decimal};
    }
    const bool is_clear = marks->is_certain || marks->decimal == decimal_mark || marks->decimal == 0;
    if (!is_clear || (marks->group != 0 && !has_groups)) return std::nullopt;
    if (marks->decimal == ',' && decimal_mark != ',' && !has_groups) return std::nullopt;
    const std::size_t end = marks->decimal == 0 ? number.size() : number.rfind(marks->decimal);
    std::string out = is_negative ? "-" : "";
    if (marks->group == 0) {
        out += number.substr(0, end);
    } else {
        const auto whole = without_groups(std::string_view(number).substr(0, end), marks->group);
        if (!whole) return std::nullopt;
        out += *whole;
    }
    if (marks->decimal != 0) out += '.' + number.substr(end + 1);
    if (!is_plain_number(out)) return std::nullopt;
    return out;
}

std::optional<std::string> column_number_of(std::string_view text, char decimal_mark) {
    if (auto number = number_of(text, decimal_mark, true)) return number;
    const bool is_negative = text.starts_with('-');
    if (is_negative || text.starts_with('+')) text.remove_prefix(1);
    if (text.empty() || text[0] == '-' || text.size() > number_bytes_max) return std::nullopt;
    const std::string sign = is_negative ? "-" : "";
    const std::size_t exponent = text.find_first_of("eE");
    if (exponent == std::string_view::npos) {
        const char* const zero = text[0] == '.' || text[0] == ',' ? "0" : "";
        return number_of(sign + zero + std::string(text), decimal_mark, true);
    }
    // Without a comma it stays text, which a REAL column reads and an INTEGER column refuses: 5E10 may be a name.
    std::string number = sign + std::string(text);
    const std::size_t comma = number.find(',');
    if (comma == std::string::npos || !is_digit(text[0])) return std::nullopt;
    number[comma] = '.';
    return is_json(number) ? std::optional(number) : std::nullopt;
}

bool has_unclear_mark(std::string_view text) {
    if (text.starts_with('-') || text.starts_with('+')) text.remove_prefix(1);
    const std::size_t whole = digits_at(text, 0);
    return whole > 0 && whole <= group_digits && text[0] != '0' && text.size() == whole + 1 + group_digits &&
           (text[whole] == '.' || text[whole] == ',') && digits_at(text, whole + 1) == group_digits;
}

char decimal_mark_of(std::string_view text) {
    if (text.empty() || text.size() > number_bytes_max || text.find_first_of(".,") == std::string_view::npos) return 0;
    if (text[0] == '-') text.remove_prefix(1);
    const std::string number = with_simple_spaces(text);
    if (number.find_first_not_of("0123456789., '") != std::string::npos || !is_digit(number[0]) ||
        !is_digit(number.back()))
        return 0;
    const auto marks = marks_of(number);
    if (!marks || !marks->is_certain) return 0;
    const char mark = marks->decimal != 0   ? marks->decimal
                      : marks->group == '.' ? ','
                      : marks->group == ',' ? '.'
                                            : '\0';
    return mark != 0 && number_of(number, mark, true) ? mark : '\0';
}

}  // namespace weir::record
