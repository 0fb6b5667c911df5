#include "store/detail/known_functions.h"

#include <algorithm>
#include <array>
#include <iterator>

namespace weir::store::detail {

namespace {

constexpr KnownFunction known_functions[] = {
    {"->", Takes::text, GivesReal::never},
    {"->>", Takes::text, GivesReal::maybe},
    {"abs", Takes::values, GivesReal::maybe},
    {"acos", Takes::values, GivesReal::maybe, false},
    {"acosh", Takes::values, GivesReal::maybe, false},
    {"asin", Takes::values, GivesReal::maybe, false},
    {"asinh", Takes::values, GivesReal::maybe, false},
    {"atan", Takes::values, GivesReal::maybe, false},
    {"atan2", Takes::values, GivesReal::maybe, false},
    {"atanh", Takes::values, GivesReal::maybe, false},
    {"bucket", Takes::values, GivesReal::never},
    {"ceil", Takes::values, GivesReal::maybe},
    {"ceiling", Takes::values, GivesReal::maybe},
    {"char", Takes::values, GivesReal::never},
    {"coalesce", Takes::values, GivesReal::passes},
    {"cos", Takes::values, GivesReal::maybe, false},
    {"cosh", Takes::values, GivesReal::maybe, false},
    {"date", Takes::time, GivesReal::never},
    {"datetime", Takes::time, GivesReal::never},
    {"degrees", Takes::values, GivesReal::maybe},
    {"epoch_ms", Takes::values, GivesReal::never},
    {"exp", Takes::values, GivesReal::maybe, false},
    {"floor", Takes::values, GivesReal::maybe},
    {"format", Takes::format, GivesReal::never},
    {"glob", Takes::text, GivesReal::never},
    {"hex", Takes::text, GivesReal::never},
    {"ifnull", Takes::values, GivesReal::passes},
    {"iif", Takes::values, GivesReal::passes},
    {"instr", Takes::text, GivesReal::never},
    {"json", Takes::text, GivesReal::never},
    {"json_array", Takes::json, GivesReal::never},
    {"json_array_length", Takes::text, GivesReal::never},
    {"json_extract", Takes::text, GivesReal::maybe},
    {"json_insert", Takes::json_edits, GivesReal::never},
    {"json_object", Takes::json_pairs, GivesReal::never},
    {"json_patch", Takes::json_patch, GivesReal::never},
    {"json_quote", Takes::json, GivesReal::never},
    {"json_remove", Takes::text, GivesReal::never},
    {"json_replace", Takes::json_edits, GivesReal::never},
    {"json_set", Takes::json_edits, GivesReal::never},
    {"json_type", Takes::text, GivesReal::never},
    {"json_valid", Takes::text, GivesReal::never},
    {"julianday", Takes::time, GivesReal::maybe},
    {"length", Takes::text, GivesReal::never},
    {"like", Takes::text, GivesReal::never},
    {"likelihood", Takes::values, GivesReal::passes},
    {"likely", Takes::values, GivesReal::passes},
    {"ln", Takes::values, GivesReal::maybe, false},
    {"log", Takes::values, GivesReal::maybe, false},
    {"log10", Takes::values, GivesReal::maybe, false},
    {"log2", Takes::values, GivesReal::maybe, false},
    {"lower", Takes::text, GivesReal::never},
    {"ltrim", Takes::text, GivesReal::never},
    {"max", Takes::values, GivesReal::passes},
    {"min", Takes::values, GivesReal::passes},
    {"mod", Takes::values, GivesReal::maybe},
    {"nullif", Takes::values, GivesReal::passes},
    {"pi", Takes::values, GivesReal::maybe},
    {"pow", Takes::values, GivesReal::maybe, false},
    {"power", Takes::values, GivesReal::maybe, false},
    {"printf", Takes::format, GivesReal::never},
    {"quote", Takes::values, GivesReal::never},  // our own: register_functions()
    {"radians", Takes::values, GivesReal::maybe},
    {"replace", Takes::text, GivesReal::never},
    {"rfc3339", Takes::values, GivesReal::never},
    {"round", Takes::values, GivesReal::maybe},  // our own, likewise
    {"rtrim", Takes::text, GivesReal::never},
    {"sign", Takes::values, GivesReal::never},
    {"sin", Takes::values, GivesReal::maybe, false},
    {"sinh", Takes::values, GivesReal::maybe, false},
    {"soundex", Takes::text, GivesReal::never},
    {"sqrt", Takes::values, GivesReal::maybe},
    {"strftime", Takes::time_format, GivesReal::never},
    {"substr", Takes::first_text, GivesReal::never},
    {"substring", Takes::first_text, GivesReal::never},
    {"tan", Takes::values, GivesReal::maybe, false},
    {"tanh", Takes::values, GivesReal::maybe, false},
    {"time", Takes::time, GivesReal::never},
    {"trim", Takes::text, GivesReal::never},
    {"trunc", Takes::values, GivesReal::maybe},
    {"typeof", Takes::values, GivesReal::never},
    {"unicode", Takes::text, GivesReal::never},
    {"unixepoch", Takes::time, GivesReal::maybe},
    {"unlikely", Takes::values, GivesReal::passes},
    {"upper", Takes::text, GivesReal::never},
    {"weir_json_like", Takes::values, GivesReal::maybe},
    {"weir_json_number", Takes::values, GivesReal::maybe},
    {"weir_number", Takes::values, GivesReal::maybe},
    {"weir_time", Takes::values, GivesReal::passes},
    {"zeroblob", Takes::size, GivesReal::never},
    // SEMANTICS 3
    {"concat", Takes::text, GivesReal::never},
    {"concat_ws", Takes::text, GivesReal::never},
    {"date_diff", Takes::values, GivesReal::never},
    {"date_part", Takes::values, GivesReal::maybe},
    {"ends_with", Takes::text, GivesReal::never},
    {"greatest", Takes::values, GivesReal::passes},
    {"least", Takes::values, GivesReal::passes},
    {"lpad", Takes::text, GivesReal::never},
    {"regexp", Takes::text, GivesReal::never},
    {"regexp_extract", Takes::text, GivesReal::never},
    {"regexp_like", Takes::text, GivesReal::never},
    {"regexp_replace", Takes::text, GivesReal::never},
    {"reverse", Takes::text, GivesReal::never},
    {"rpad", Takes::text, GivesReal::never},
    {"split_part", Takes::text, GivesReal::never},
    {"starts_with", Takes::text, GivesReal::never},
    {"to_timestamp", Takes::values, GivesReal::never},
    {"weir_add_months", Takes::values, GivesReal::never},
    {"weir_boolean", Takes::values, GivesReal::never},
    {"weir_date", Takes::values, GivesReal::never},
    {"weir_date_modifier", Takes::values, GivesReal::never},
    {"weir_decimal", Takes::values, GivesReal::maybe},
    {"weir_duration_part", Takes::values, GivesReal::maybe},
    {"weir_integer", Takes::values, GivesReal::never},
    {"weir_interval", Takes::values, GivesReal::never},
    {"weir_json_key", Takes::values, GivesReal::never},
    {"weir_json_order", Takes::values, GivesReal::maybe},
    {"weir_json_value", Takes::values, GivesReal::maybe},
    {"weir_left", Takes::first_text, GivesReal::never},
    {"weir_local", Takes::values, GivesReal::never},
    {"weir_milliseconds", Takes::values, GivesReal::passes},
    {"weir_regexp_substring", Takes::text, GivesReal::never},
    {"weir_right", Takes::first_text, GivesReal::never},
    {"weir_seconds", Takes::values, GivesReal::maybe},
    {"weir_shown_time", Takes::values, GivesReal::never},
    {"weir_strftime", Takes::values, GivesReal::never},
    {"weir_time_text", Takes::values, GivesReal::passes},
    {"weir_timestamp", Takes::values, GivesReal::never},
    {"weir_try_timestamp", Takes::values, GivesReal::never},
    {"weir_utc", Takes::values, GivesReal::never},
};

constexpr std::array<std::string_view, 3> clocks = {"current_date", "current_time", "current_timestamp"};
constexpr std::array<std::string_view, 2> chances = {"random", "randomblob"};
constexpr std::array<std::string_view, 7> aggregates = {
    "avg", "count", "group_concat", "json_group_array", "json_group_object", "sum", "total"};
constexpr std::array<std::string_view, 11> window_functions = {"cume_dist",    "dense_rank", "first_value", "lag",
                                                               "last_value",   "lead",       "nth_value",   "ntile",
                                                               "percent_rank", "rank",       "row_number"};

template <std::size_t n>
bool is_one_of(const std::array<std::string_view, n>& names, std::string_view name) {
    return std::ranges::find(names, name) != names.end();
}

}  // namespace

const KnownFunction* known_function(std::string_view name) {
    const auto* found = std::ranges::find(known_functions, name, &KnownFunction::name);
    return found == std::end(known_functions) ? nullptr : found;
}

std::string why_refused(std::string_view name, Use use) {
    const KnownFunction* function = known_function(name);
    if (function != nullptr && (function->is_exact || use == Use::once)) return {};
    const std::string call = std::string(name) + "()";
    if (function != nullptr) {
        return call +
               " is not allowed in a view: its last digits depend on the machine's mathematics library, so replicas "
               "could differ; a CHECK or a DEFAULT may call it";
    }
    if (is_one_of(clocks, name))
        return std::string(name) +
               " is not allowed here: it depends on the clock, and a replay must give the same result";
    if (is_one_of(chances, name)) return call + " is not allowed here: it is not deterministic";
    if (is_one_of(aggregates, name))
        return call + " is not allowed here: it is an aggregate, and this expression sees only one row";
    if (is_one_of(window_functions, name))
        return call + " is not allowed here: it is a window function, and this expression sees only one row";
    return call + " is not allowed here: its result may depend on more than its arguments";
}

}  // namespace weir::store::detail
