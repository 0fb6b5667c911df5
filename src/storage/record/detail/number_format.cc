#include "record/detail/number_format.h"

#include "record/detail/csv_number.h"
#include "record/json_syntax.h"

#include <algorithm>
#include <array>
#include <cstddef>

namespace weir::record {
namespace {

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
    return word.find(' ') == word.npos && currencies.find(' ' + std::string(word) + ' ') != currencies.npos;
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

}  // namespace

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

std::string_view digits_of_formatted(std::string_view text) {
    const std::optional<Formatted> parts = split_formatted(text);
    return parts && (parts->has_currency() || parts->has_percent()) ? parts->digits : std::string_view();
}

}  // namespace weir::record
