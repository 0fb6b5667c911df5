#include "record/detail/number_format.h"

#include "base/ascii.h"
#include "base/concat.h"
#include "record/detail/decimal.h"
#include "record/json_syntax.h"
#include "record/text_pattern.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdlib>
#include <unordered_set>

namespace weir::record {
namespace {

using detail::digits_at;

constexpr std::size_t number_bytes_max = 40;
constexpr std::size_t group_digits = 3;
constexpr char space_mark = ' ';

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

constexpr std::size_t formatted_bytes_max = 64;

// Only listed words count, because 5 MIO and 1.5 K are not 5 and 1.5.
constexpr std::string_view currencies =
    " $ £ ¥ ￥ ฿ 円 元 원 US$ A$ AU$ C$ CA$ HK$ MX$ NT$ NZ$ R$ S$ R RM Rp Rs Rs. Fr. Ft Kč kr kr. lei zł лв. руб. грн"
    " AED ARS AUD BDT BGN BHD BRL CAD CHF CLP CNY COP CZK DKK EGP EUR GBP GHS HKD HUF IDR ILS INR ISK JOD JPY KES KRW"
    " KWD KZT LKR MAD MXN MYR NGN NOK NZD OMR PEN PHP PKR PLN QAR RMB RON RSD RUB SAR SEK SGD THB TND TRY TWD UAH USD"
    " UYU VND ZAR ";

bool is_currency(std::string_view word) {
    // U+20A0 to U+20BF, Unicode's currency symbols: € ₹ ₩ ₽ and others.
    if (word.size() == 3 && word.starts_with("\xE2\x82") && static_cast<unsigned char>(word[2]) >= 0xA0) return true;
    // Every text field of a CSV file that has a digit comes here.
    static const std::unordered_set<std::string_view> words = [] {
        std::unordered_set<std::string_view> all;
        for (std::size_t at = 1; at < currencies.size(); at = currencies.find(' ', at) + 1)
            all.insert(currencies.substr(at, currencies.find(' ', at) - at));
        return all;
    }();
    return words.contains(word);
}

std::string_view without_spaces(std::string_view text) {
    constexpr std::array<std::string_view, 3> spaces{" ", "\xC2\xA0", "\xE2\x80\xAF"};
    for (std::size_t before = 0; before != text.size();) {
        before = text.size();
        for (const std::string_view space : spaces) {
            if (text.starts_with(space)) text.remove_prefix(space.size());
            if (text.ends_with(space)) text.remove_suffix(space.size());
        }
    }
    return text;
}

struct Formatted {
    std::string_view before, digits, after;  // `before` and `after`: without the sign and spaces
    int minus_signs = 0;
    bool has_currency() const {
        return !(before.empty() && after.empty()) && (before.empty() || is_currency(before)) &&
               (after.empty() || is_currency(after));
    }
    bool has_percent() const { return (before.empty() && after == "%") || (before == "%" && after.empty()); }
};

// Takes a sign off either end: -$5, $-5, 5- €.
std::string_view without_sign(std::string_view text, int& minus_signs) {
    text = without_spaces(text);
    for (const std::string_view sign : {"-", "\xE2\x88\x92", "+"}) {
        if (text.starts_with(sign))
            text.remove_prefix(sign.size());
        else if (text.ends_with(sign))
            text.remove_suffix(sign.size());
        else
            continue;
        minus_signs += sign == "+" ? 0 : 1;
        break;
    }
    return without_spaces(text);
}

std::optional<Formatted> split_formatted(std::string_view text) {
    if (text.size() > formatted_bytes_max) return std::nullopt;
    Formatted parts;
    text = without_spaces(text);
    if (text.starts_with('(') && text.ends_with(')')) {  // as accountants write a loss
        text = text.substr(1, text.size() - 2);
        parts.minus_signs = 1;
    }
    constexpr std::string_view digits = "0123456789";
    std::size_t first = text.find_first_of(digits);
    if (first == text.npos) return std::nullopt;
    const std::size_t end = text.find_last_of(digits) + 1;
    int ignored = 0;
    // The point of $.50 belongs to the number, and that of Fr.50 to the currency.
    if (first > 0 && text[first - 1] == '.' && !is_currency(without_sign(text.substr(0, first), ignored))) --first;
    parts.before = without_sign(text.substr(0, first), parts.minus_signs);
    parts.digits = text.substr(first, end - first);
    const std::string_view after = text.substr(end);
    const bool is_whole = after.starts_with(",-") || after.starts_with(".-");  // 12,- €
    parts.after = without_sign(after.substr(is_whole ? 2 : 0), parts.minus_signs);
    if (parts.minus_signs > 1) return std::nullopt;
    return parts;
}

// For one mark with three digits after it. $1,115 and 1.400 € follow the custom of their notation; $3.499 and 1,799 €
// may be prices of fuel, or thousands in another country, and so may an amount of 1.500. 0: ambiguous.
char customary_mark(NumberFormat format, const Formatted& parts) {
    const bool has_point = parts.digits.find('.') != std::string_view::npos;
    if (!parts.has_currency()) return has_point && format != NumberFormat::money ? '.' : '\0';
    if (has_point) return parts.after == "€" ? ',' : '\0';
    constexpr std::array<std::string_view, 7> leading{"$", "US$", "USD", "£", "¥", "₹", "₩"};
    return std::ranges::find(leading, parts.before) != leading.end() ? '.' : '\0';
}

// Moves the currency of "$(5.00)" into its parentheses, and reads "$-" as 0.
std::optional<std::string> in_parentheses(std::string_view text) {
    const std::size_t open = text.find_first_of("(-");
    if (open == text.npos || text.size() > formatted_bytes_max) return std::nullopt;
    const std::size_t close = text[open] == '(' ? text.find(')', open) : open;
    if (close == text.npos) return std::nullopt;
    const std::string_view before = without_spaces(text.substr(0, open)),
                           after = without_spaces(text.substr(close + 1));
    if (before.empty() == after.empty() || !is_currency(before.empty() ? after : before)) return std::nullopt;
    return open == close ? "0" : concat("(", before, text.substr(open + 1, close - open - 1), after, ")");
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
    const std::string_view grouped = std::string_view(number).substr(0, end);
    const auto whole = marks->group == 0 ? std::string(grouped) : without_groups(grouped, marks->group);
    if (!whole) return std::nullopt;
    std::string out = (is_negative ? "-" : "") + *whole;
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
        return number_of(concat(sign, zero, text), decimal_mark, true);
    }
    // Without a comma it stays text, which a REAL column reads and an INTEGER column refuses: 5E10 may be a name.
    std::string number = concat(sign, text);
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
    char mark = marks->decimal;
    if (mark == 0 && marks->group == '.') mark = ',';
    if (mark == 0 && marks->group == ',') mark = '.';
    return mark != 0 && number_of(number, mark, true) ? mark : '\0';
}

std::optional<std::string> formatted_number(NumberFormat format, std::string_view text, char decimal_mark) {
    const std::optional<Formatted> parts = split_formatted(text);
    if (!parts) return std::nullopt;
    const bool is_bare = parts->before.empty() && parts->after.empty();
    const bool is_percent = format == NumberFormat::percent && parts->has_percent();
    if (!is_bare && !is_percent && !(format == NumberFormat::money && parts->has_currency())) return std::nullopt;
    char mark = 0;
    if (has_unclear_mark(parts->digits)) {
        mark = decimal_mark != 0 ? decimal_mark : customary_mark(format, *parts);
        if (mark == 0) return std::nullopt;
    }
    std::optional<std::string> number = column_number_of(parts->digits, mark);
    if (!number && is_bare && mark == 0 && is_json(parts->digits)) number = parts->digits;  // 1e-05
    if (!number || (!is_bare && !is_plain_number(*number))) return std::nullopt;
    // Dividing by 100 would round a second time.
    return (parts->minus_signs > 0 ? "-" : "") + *number + (is_percent ? "e-2" : "");
}

// Excel translates their names, so the form decides. LibreOffice also writes Err:502.
bool is_spreadsheet_error(std::string_view text) {
    static const TextPattern form(R"(^(#[¡¿]?\p{Lu}[\p{Lu}/._0]{1,14}[!?]|#\p{Lu}/\p{Lu}|#NV|Err:5\d\d)$)");
    return (text.starts_with('#') || text.starts_with('E')) && form.find(text).has_value();
}

std::optional<std::string> from_accounting(std::string_view text) {
    text = without_spaces(text);
    if (const std::size_t comma = text.find(','); text.size() <= formatted_bytes_max && comma != text.npos &&
                                                  digits_at(text, comma + 1) == 2 &&
                                                  text.substr(comma + 3).starts_with(',')) {
        const std::size_t last = text.rfind(',');
        if (digits_at(text, last + 1) != group_digits) return std::nullopt;
        std::string plain(text);
        std::erase(plain, ',');
        return in_parentheses(plain).value_or(plain);
    }
    return in_parentheses(text);
}

std::string_view digits_of_formatted(std::string_view text) {
    const std::optional<Formatted> parts = split_formatted(text);
    return parts && (parts->has_currency() || parts->has_percent()) ? parts->digits : std::string_view();
}

bool shows_amount(std::string_view text) {
    const auto is_of_code = [](char c) { return is_letter_or_digit(c) || c == '-'; };
    return !digits_of_formatted(text).empty() && !std::ranges::all_of(text, is_of_code);
}

}  // namespace weir::record
