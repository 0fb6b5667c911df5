#include "record/written_values.h"

#include "record/detail/number_format.h"
#include "record/text_pattern.h"

namespace weir::record {

std::string_view number_format_for(std::string_view text) {
    if (is_plain_number(text)) return "";
    if (formatted_number(NumberFormat::money, text)) return "money";
    return text.find('%') != text.npos && formatted_number(NumberFormat::percent, text) ? "percent" : "";
}

bool is_written_duration(std::string_view text) {
    static const TextPattern duration(R"(^(\d{1,6}):[0-5]\d(?::[0-5]\d(?:\.\d+)?)?$)");
    return duration.find(text).has_value();
}

}  // namespace weir::record
