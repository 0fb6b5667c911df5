#include "record/written_values.h"

#include "base/ascii.h"
#include "base/text.h"
#include "record/detail/number_format.h"
#include "record/text_pattern.h"
#include "record/time.h"

namespace weir::record {
namespace {

// Says whether the text is one to three digits, and then groups of three behind `separator`.
bool is_in_thousands(std::string_view text, char separator) {
    for (; text.size() > 4; text.remove_suffix(4))
        if (text[text.size() - 4] != separator || !is_digits(text.substr(text.size() - 3))) return false;
    return text.size() <= 3 && is_digits(text) && text[0] != '0';
}

// Returns how to make a number of such text, or nothing if its commas are no part of a number.
std::string_view advice_on_commas(std::string_view value) {
    if (value.starts_with('-') || value.starts_with('+')) value.remove_prefix(1);
    const std::size_t comma = value.find(',');
    if (comma == std::string_view::npos) return "";
    const std::string_view whole = value.substr(0, comma);
    const bool has_fraction = is_digits(value.substr(comma + 1));
    const bool is_decimal = has_fraction && is_digits(whole);
    const std::size_t point = value.find('.');
    const bool has_thousands = (point == std::string_view::npos || is_digits(value.substr(point + 1))) &&
                               is_in_thousands(value.substr(0, point), ',');
    if (is_decimal && has_thousands)
        return "; replace(x, ',', '') removes thousands separators, and replace(x, ',', '.') reads a decimal comma";
    if (has_thousands) return "; replace(x, ',', '') removes thousands separators";
    if (is_decimal) return "; replace(x, ',', '.') reads a decimal comma";
    if (!has_fraction || !is_in_thousands(whole, '.')) return "";
    return "; replace(replace(x, '.', ''), ',', '.') reads a decimal comma behind thousands separators";
}

}  // namespace

std::string_view number_format_for(std::string_view text) {
    if (is_plain_number(text)) return "";
    if (formatted_number(NumberFormat::money, text)) return "money";
    return text.find('%') != text.npos && formatted_number(NumberFormat::percent, text) ? "percent" : "";
}

bool is_written_duration(std::string_view text) {
    static const TextPattern duration(R"(^(\d{1,6}):[0-5]\d(?::[0-5]\d(?:\.\d+)?)?$)");
    return duration.find(text).has_value();
}

std::string advice_on_number(std::string_view text) {
    text = trimmed(text);
    if (const std::string_view advice = advice_on_commas(text); !advice.empty()) return std::string(advice);
    if (is_written_duration(text)) return concat("; ", duration_advice);
    if (parse_time(text)) return "; to compute with a time, write x::timestamp";
    const std::string_view format = number_format_for(text);
    return format.empty() ? ""
                          : concat("; a stream's column reads it after ALTER COLUMN x TYPE REAL FORMAT '", format, "'");
}

}  // namespace weir::record
