#include "binder/typing/calendar_parts.h"

#include "base/ascii.h"
#include "record/time.h"
#include "record/time_math.h"

#include <algorithm>
#include <array>
#include <string>
#include <string_view>

namespace weir::sql::binder {
namespace {

using syntax::Expr;
using syntax::Kind;

// The names and patterns that read each unit. The first pattern gives the unit's number.
struct UnitSpellings {
    Grain grain;
    std::string_view fields, of_strftime, of_to_char;
};
constexpr auto unit_spellings = std::to_array<UnitSpellings>({
    {Grain::year, "year", "Y", "yyyy"},
    {Grain::quarter, "quarter", "", "q"},
    {Grain::month, "month", "m b B", "mm mon"},
    {Grain::day, "day dow isodow doy week isoyear", "d e j w u a A W U V G F", "dd d w i"},
    {Grain::hour, "hour", "H I k l p P", "hh24 hh am pm"},
    {Grain::minute, "minute", "M R", "mi"},
    {Grain::finer, "", "S f s J T", "ss ms us ff"},
});

// Whether one of the words, which blanks separate, passes the test.
bool has_word(std::string_view words, const auto& test) {
    for (std::size_t at = 0; at < words.size();) {
        const std::size_t end = std::min(words.find(' ', at), words.size());
        if (test(words.substr(at, end - at))) return true;
        at = end + 1;
    }
    return false;
}

CalendarPart of_field(const Expr* time, const std::string& field) {
    for (const UnitSpellings& unit : unit_spellings)
        if (has_word(unit.fields, [&](std::string_view word) { return same_text(word, field); }))
            return {time, unit.grain, unit.grain == Grain::year ? Grain::year : Grain::none};
    return {time};
}

CalendarPart of_format(const Expr* time, const std::string& written, bool is_strftime) {
    const std::string format = is_strftime ? written : lower_ascii(written);
    const auto is_used = [&](std::string_view word) {
        // The i of an ISO week is also a letter of mi, which needs more anyway.
        return format.find(is_strftime ? concat("%", word) : std::string(word)) != std::string::npos;
    };
    CalendarPart part{time, Grain::year};
    bool has_all_coarser = true;
    for (const UnitSpellings& unit : unit_spellings) {
        const std::string_view words = is_strftime ? unit.of_strftime : unit.of_to_char;
        if (has_word(words, is_used)) part.needs = unit.grain;
        if (unit.grain == Grain::quarter) continue;
        has_all_coarser = has_all_coarser && is_used(words.substr(0, words.find(' ')));
        if (has_all_coarser) part.fixes = std::min(unit.grain, Grain::minute);
    }
    return part;
}

CalendarPart of_bucket(const Expr* time, const Expr& written) {
    const std::string& size = written.kind == Kind::interval ? written.args[0]->text : written.text;
    std::optional<record::Interval> length = record::interval_of_unit(size);
    if (!length)
        length = record::parse_interval(written.kind == Kind::interval ? concat(size, " ", written.text) : size);
    CalendarPart part{time};
    if (!length || (length->months > 0) == (length->ms > 0)) return part;
    constexpr std::array<std::int64_t, 6> units = {12, 3, 1, 86'400'000, 3'600'000, 60'000};  // months, then ms
    for (std::size_t u = 0; u < units.size(); ++u) {
        const auto grain = static_cast<Grain>(u + 1);
        const std::int64_t own = grain <= Grain::month ? length->months : length->ms;
        if (own > 0 && own % units[u] == 0) part.needs = std::min(part.needs, grain);
        if (own > 0 && units[u] % own == 0) part.fixes = grain;
    }
    return part;
}

}  // namespace

std::optional<CalendarPart> calendar_part(const Expr& written) {
    const Expr& expr = written.bare();
    const std::vector<const Expr*>& args = expr.args;
    const auto calls = [&expr](std::string_view names) {
        return expr.kind == Kind::call && has_word(names, [&expr](std::string_view name) { return name == expr.text; });
    };
    if (args.size() == 1) {
        if (expr.kind == Kind::cast ? expr.type->word == "date" : calls("date todate to_date"))
            return CalendarPart{args[0], Grain::day, Grain::day};
        if (calls("year month week day isodow hour minute")) return of_field(args[0], expr.text);
    }
    if (args.size() != 2) return std::nullopt;
    const auto is_literal = [](const Expr* arg) { return arg->kind == Kind::string || arg->kind == Kind::field; };
    if (calls("extract date_part datepart") && is_literal(args[0])) return of_field(args[1], args[0]->text);
    if (calls("strftime") && is_literal(args[0])) return of_format(args[1], args[0]->text, true);
    if (calls("strftime to_char") && is_literal(args[1])) return of_format(args[0], args[1]->text, calls("strftime"));
    if (calls("bucket")) return of_bucket(args[0], *args[1]);
    if (calls("date_trunc datetrunc time_bucket")) return of_bucket(args[1], *args[0]);
    return std::nullopt;
}

}  // namespace weir::sql::binder
