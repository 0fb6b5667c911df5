#include "record/detail/time_advice.h"

#include "record/detail/decimal.h"
#include "record/detail/time_forms.h"
#include "record/time_rule.h"

#include <algorithm>
#include <cstddef>
#include <vector>

namespace weir::record::detail {
namespace {

constexpr std::size_t advised_bytes_max = 48;

// `text` as a FORMAT. Its first numbers are the parts in `date`, such as "dmY", and the others the time of day.
std::string format_like(std::string_view text, std::string_view date) {
    const bool has_half_days = text.ends_with('M') || text.ends_with('m');
    const std::string parts = std::string(date) + (has_half_days ? "IMSf" : "HMSf");
    std::string format;
    for (std::size_t part = 0; !text.empty();) {
        if (part > date.size() + 1 && (text[0] == '+' || text[0] == '-' || text == "Z")) return format + "%z";
        if (has_half_days && text.size() == 2) return format + "%p";
        const bool is_month_name = part < date.size() && parts[part] == 'm' && month_of(text.substr(0, 3)) != 0;
        const std::size_t size = is_month_name ? 3 : digits_at(text);
        if (size > 0 && part < parts.size()) {
            format += {'%', is_month_name ? 'b' : parts[part]};
            ++part;
        } else {
            format += text[0];
        }
        text.remove_prefix(std::max<std::size_t>(size, 1));
    }
    return format;
}

}  // namespace

std::vector<std::string> formats_that_read(std::string_view text) {
    std::vector<std::string> formats;
    if (text.size() > advised_bytes_max || text.find('\'') != text.npos) return formats;
    if (digits_at(text) == text.size()) {
        formats = {"%Y%m%d", "%Y%m%d%H%M", "%Y%m%d%H%M%S"};
    } else {
        for (const std::string_view date : {"dmY", "mdY", "dmy", "mdy", "ymd"})
            formats.push_back(format_like(text, date));
    }
    std::erase_if(formats, [text](const std::string& format) {
        const auto rule = TimeRule::make(format, "", "");
        return !rule || !rule.value()->read(text);
    });
    return formats;
}

std::string time_fault(std::string_view text) {
    std::string declare;
    for (const std::string& format : formats_that_read(text))
        declare += (declare.empty() ? "declare the column with FORMAT '" : " or '") + format + "'";
    const std::size_t digits = digits_at(text);
    if ((digits == text.size() && digits > 0) || spells_time(text))
        return "it could be a date or a number of seconds; " +
               (declare.empty() ? "declare the column with FORMAT" : declare);
    if (!declare.empty()) return "the order of day, month and year is not guessed; " + declare;
    const char separator = digits < text.size() ? text[digits] : '\0';
    if (digits == 5 && separator == '.') return "if it is a date serial of a spreadsheet, declare FORMAT 'excel'";
    if (digits > 0 && digits <= 2 && separator == ':') return "there is no date in it; FORMAT can describe other times";
    const std::size_t word = text.find_last_of(' ');
    if (word != std::string_view::npos && read_time_form(text.substr(0, word)))
        return "the last word is not an offset, and zone abbreviations are ambiguous; send an offset, or declare "
               "FORMAT and ZONE";
    return "FORMAT can describe other ways to write a time";
}

}  // namespace weir::record::detail
