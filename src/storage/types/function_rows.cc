// The rows of the table of functions. The implementations are SQLite's, or in store/.
#include "types/functions.h"

namespace weir::types {
// Its short names would collide with others of the room, and with clock() of C.
namespace rows {

using enum Takes;
using enum Flows;

template <class... Each>
constexpr Parameters of(Each... each) {
    return {{each...}, sizeof...(each), sizeof...(each), 0};
}
// Only the first `required` must be given.
constexpr Parameters at_least(std::uint8_t required, Parameters parameters) {
    parameters.required = required;
    return parameters;
}
// The last `repeated` can come again.
constexpr Parameters many(std::uint8_t required, Parameters parameters, std::uint8_t repeated = 1) {
    parameters.repeated = repeated;
    return at_least(required, parameters);
}

constexpr Gives to_any{Rule::fixed, Type::any}, to_integer{Rule::fixed, Type::integer},
    to_real{Rule::fixed, Type::real}, to_text{Rule::fixed, Type::text}, to_boolean{Rule::fixed, Type::boolean},
    to_time{Rule::fixed, Type::timestamp}, to_date{Rule::fixed, Type::date}, to_time_of_day{Rule::fixed, Type::time},
    to_interval{Rule::fixed, Type::interval}, to_json{Rule::fixed, Type::json}, to_blob{Rule::fixed, Type::blob},
    to_decimal{Rule::fixed, Type::decimal};
constexpr Gives to_common{Rule::common}, to_first{Rule::first}, to_number{Rule::number}, to_numeric{Rule::numeric},
    to_mean{Rule::mean};

constexpr Kind aggregate = Kind::aggregate, window = Kind::window;
constexpr Parameters of_dates = many(0, of(moment, modifier)), of_edits = many(1, of(document, path, json_value), 2);

constexpr Function all[] = {
    // Values of any type
    {"coalesce", many(2, of(common)), to_common, since_1, "a, b, ...", "the first that is not NULL"},
    {"greatest", many(1, of(ordered)), to_common, since_3, "a, b, ...", "the greatest that is not NULL"},
    {"ifnull", of(common, common), to_common, since_1, "a, b", "a, or b if a is NULL"},
    {"iif", of(condition, common, common), to_common, since_1, "condition, a, b", "a if the condition holds, else b"},
    {"least", many(1, of(ordered)), to_common, since_3, "a, b, ...", "the least that is not NULL"},
    {"max", many(2, of(ordered)), to_common, since_1, "a, b, ...", "the greatest; NULL if one is NULL"},
    {"min", many(2, of(ordered)), to_common, since_1, "a, b, ...", "the least; NULL if one is NULL"},
    {"nullif", of(common, common), to_first, since_1, "a, b", "a, or NULL if it equals b"},
    {"quote", of(value), to_text, since_1, "x", "x as a literal of SQL"},
    {"typeof", of(value), to_text, since_1, "x", "how x is held: null, integer, real, text or blob"},

    // Numbers
    {"abs", of(number), to_number, since_1, "x", "x without its sign"},
    {"acos", of(number), to_real, rounded, "x", "the arc cosine, in radians"},
    {"acosh", of(number), to_real, rounded, "x", "the inverse hyperbolic cosine"},
    {"asin", of(number), to_real, rounded, "x", "the arc sine, in radians"},
    {"asinh", of(number), to_real, rounded, "x", "the inverse hyperbolic sine"},
    {"atan", of(number), to_real, rounded, "x", "the arc tangent, in radians"},
    {"atan2", of(number, number), to_real, rounded, "y, x", "the angle of the point, in radians"},
    {"atanh", of(number), to_real, rounded, "x", "the inverse hyperbolic tangent"},
    {"ceil", of(number), to_number, since_1, "x", "rounded up"},
    {"ceiling", of(number), to_number, since_1, "x", "rounded up"},
    {"cos", of(number), to_real, rounded, "radians", "the cosine"},
    {"cosh", of(number), to_real, rounded, "x", "the hyperbolic cosine"},
    {"degrees", of(number), to_real, since_1, "radians", "the angle in degrees"},
    {"exp", of(number), to_real, rounded, "x", "e to the power of x"},
    {"floor", of(number), to_number, since_1, "x", "rounded down"},
    {"ln", of(number), to_real, rounded, "x", "the natural logarithm"},
    {"log", at_least(1, of(number, number)), to_real, rounded, "[base,] x", "the logarithm, to base 10 without a base"},
    {"log10", of(number), to_real, rounded, "x", "the logarithm to base 10"},
    {"log2", of(number), to_real, rounded, "x", "the logarithm to base 2"},
    {"mod", of(number, number), to_real, since_1, "x, y", "the remainder of x / y, with its fraction"},
    {"pi", of(), to_real, since_1, "", "3.14159..."},
    {"pow", of(number, number), to_real, rounded, "x, y", "x to the power of y"},
    {"power", of(number, number), to_real, rounded, "x, y", "x to the power of y"},
    {"radians", of(number), to_real, since_1, "degrees", "the angle in radians"},
    {"random", of(), to_integer, chance, "", "a random integer of 64 bits"},
    {"round", at_least(1, of(number, integer)), to_real, since_1, "x [, digits]", "rounded; -2 digits are hundreds"},
    {"sign", of(number), to_integer, since_1, "x", "-1, 0 or 1"},
    {"sin", of(number), to_real, rounded, "radians", "the sine"},
    {"sinh", of(number), to_real, rounded, "x", "the hyperbolic sine"},
    {"sqrt", of(number), to_real, since_1, "x", "the square root"},
    {"tan", of(number), to_real, rounded, "radians", "the tangent"},
    {"tanh", of(number), to_real, rounded, "x", "the hyperbolic tangent"},
    {"trunc", of(number), to_number, since_1, "x", "rounded towards zero"},

    // Text and bytes
    {"char", many(0, of(integer)), to_text, since_1, "code, ...", "the characters with these code points"},
    {"chr", of(integer), to_text, since_4, "code", "the character with this code point"},
    {"concat", many(0, of(text)), to_text, since_3, "a, b, ...", "joined, without the NULLs"},
    {"concat_ws", many(1, of(text)), to_text, since_3, "separator, a, b, ...", "joined, without the NULLs"},
    {"encode", of(text, text), to_text, since_4, "bytes, format", "the bytes in 'hex' or 'base64'"},
    {"ends_with", of(text, text), to_boolean, since_3, "text, end", "whether the text ends so"},
    {"format", many(0, of(format, formatted)), to_text, since_1, "format, ...", "the same as printf()"},
    {"glob", of(text, text), to_boolean, since_1, "pattern, text", "text GLOB pattern"},
    {"hex", of(text), to_text, since_1, "bytes", "the bytes in hexadecimal capitals"},
    {"inet", of(text), to_blob, since_4, "text", "an IPv4 or IPv6 address as 16 bytes that sort; NULL if it is none"},
    {"initcap", of(text), to_text, since_4, "text", "each word with a capital, and the rest in lower case"},
    {"instr", of(text, text), to_integer, since_1, "text, part", "where the part begins, from 1; 0 if nowhere"},
    {"length", of(text), to_integer, since_1, "text", "the number of characters, or of a BLOB's bytes"},
    {"like", at_least(2, of(text, text, text)), to_boolean, since_1, "pattern, text [, escape]", "text LIKE pattern"},
    {"lower", of(text), to_text, since_1, "text", "in lower case"},
    {"lpad", at_least(2, of(text, integer, text)), to_text, since_3, "text, length [, fill]", "filled on the left"},
    {"ltrim", at_least(1, of(text, text)), to_text, since_1, "text [, characters]", "trimmed on the left"},
    {"mask_hash", of(text), to_text, never, "text", "what MASK ... AS HASH stores for this text"},
    {"md5", of(text), to_text, since_4, "text", "the MD5 hash in hexadecimal"},
    {"printf", many(0, of(format, formatted)), to_text, since_1, "format, ...", "formatted as in C: '%05d', '%s'"},
    {"randomblob", of(size), to_blob, chance, "n", "n random bytes"},
    {"regexp", of(text, text), to_boolean, since_3, "pattern, text", "text REGEXP pattern"},
    {"regexp_extract", at_least(2, of(text, text, integer)), to_text, since_3, "text, pattern [, group]",
     "the first match, or a group of it"},
    {"regexp_like", at_least(2, of(text, text, text)), to_boolean, since_3, "text, pattern [, flags]",
     "whether a part of the text matches"},
    {"regexp_replace", at_least(3, of(text, text, text, text)), to_text, since_3, "text, pattern, new [, flags]",
     "with the first match replaced, or all with the flag 'g'"},
    {"repeat", of(text, integer), to_text, since_4, "text, n", "the text n times"},
    {"replace", of(text, text, text), to_text, since_1, "text, old, new", "with every old part replaced"},
    {"reverse", of(text), to_text, since_3, "text", "the characters from last to first"},
    {"rpad", at_least(2, of(text, integer, text)), to_text, since_3, "text, length [, fill]", "filled on the right"},
    {"rtrim", at_least(1, of(text, text)), to_text, since_1, "text [, characters]", "trimmed on the right"},
    {"sha256", of(text), to_blob, since_4, "text", "the SHA-256 hash; encode(sha256(x), 'hex') is its text"},
    {"soundex", of(text), to_text, since_1, "text", "a code for the sound of an English name"},
    {"split_part", of(text, text, integer), to_text, since_3, "text, separator, n",
     "part n, from 1; from the end if n is negative"},
    {"starts_with", of(text, text), to_boolean, since_3, "text, start", "whether the text starts so"},
    {"substr", at_least(2, of(text, integer, integer)), to_text, since_1, "text, from [, n]", "n characters, from 1"},
    {"substring", at_least(2, of(text, integer, integer)), to_text, since_1, "text, from [, n]",
     "n characters, from 1"},
    {"to_char", of(text, text), to_text, since_4, "x, format",
     "a time or number in a format of PostgreSQL: 'YYYY-MM-DD HH24:MI', 'FM9,990.00'"},
    {"trim", at_least(1, of(text, text)), to_text, since_1, "text [, characters]",
     "without spaces, or these characters, at both ends"},
    {"unicode", of(text), to_integer, since_1, "text", "the code point of the first character"},
    {"upper", of(text), to_text, since_1, "text", "in capitals"},
    {"zeroblob", of(size), to_blob, since_1, "n", "n zero bytes"},

    // Time
    {"ago", of(text), to_time, clock, "'15m'", "the time so long ago"},
    {"bucket", at_least(2, of(timestamp, text, text)), to_time, since_1, "time, '1h' [, zone]",
     "the start of its hour, day, week or month"},
    {"date", of_dates, to_date, since_1, "time, modifier, ...", "its date, after SQLite's modifiers"},
    {"date_diff", of(text, timestamp, timestamp), to_integer, since_3, "unit, earlier, later",
     "how many boundaries of the unit lie between them"},
    {"date_part", of(text, timestamp), to_numeric, since_3, "field, time", "its 'year', 'dow', 'hour', 'epoch' ..."},
    {"datetime", of_dates, to_text, since_1, "time, modifier, ...", "as '2026-03-01 23:30:00'"},
    {"epoch_ms", of(value), to_integer, since_1, "time", "milliseconds since 1970"},
    {"julianday", of_dates, to_real, since_1, "time, modifier, ...", "its Julian day"},
    {"now", of(), to_time, clock, "", "the time at which the query began"},
    {"rfc3339", of(value), to_text, since_1, "ms", "as '2026-03-01T23:30:00.000Z'"},
    {"strftime", many(1, of(time_format, moment, modifier)), to_text, since_1, "format, time, modifier, ...",
     "formatted as in C: '%Y-%m-%d'"},
    {"time", of_dates, to_time_of_day, since_1, "time, modifier, ...", "its time of day"},
    {"to_timestamp", of(number), to_time, since_3, "seconds", "the time so long after 1970"},
    {"unixepoch", of_dates, to_numeric, since_1, "time, modifier, ...", "seconds since 1970"},

    // JSON
    {"json", of(document), to_json, since_1, "text", "checked, and without blanks"},
    {"json_array", many(0, of(json_value)), to_json, since_1, "a, b, ...", "an array"},
    {"json_array_length", at_least(1, of(document, text)), to_integer, since_1, "json [, path]",
     "the number of elements"},
    {"json_extract", many(1, of(document, text)), to_any, since_1, "json, path, ...", "the member at '$.a.b'"},
    {"json_insert", of_edits, to_json, since_1, "json, path, value, ...", "with the members that it lacked"},
    {"json_object", many(0, of(text, json_value), 2), to_json, since_1, "name, value, ...", "an object"},
    {"json_patch", of(document, patch), to_json, since_1, "json, patch", "merged as in RFC 7396"},
    {"json_quote", of(json_value), to_json, since_1, "x", "x as JSON"},
    {"json_remove", many(1, of(document, text)), to_json, since_1, "json, path, ...", "without these members"},
    {"json_replace", of_edits, to_json, since_1, "json, path, value, ...", "with new values for members that it has"},
    {"json_set", of_edits, to_json, since_1, "json, path, value, ...", "with these members set"},
    {"json_type", at_least(1, of(document, text)), to_text, since_1, "json [, path]",
     "null, true, false, integer, real, text, array or object"},
    {"json_valid", of(document), to_boolean, since_1, "text", "whether it is JSON"},

    // Aggregates
    {"approx_quantile", of(quantity, number), to_mean, since_1, "x, 0.99", "an estimate of the percentile", aggregate},
    {"arg_max", many(2, of(value, key)), to_first, since_1, "x, y", "the x of the greatest y", aggregate},
    {"arg_min", many(2, of(value, key)), to_first, since_1, "x, y", "the x of the least y", aggregate},
    {"avg", of(quantity), to_mean, since_1, "x", "the mean", aggregate},
    {"corr", of(number, number), to_real, never, "y, x", "the correlation", aggregate},
    {"count", at_least(0, of(value)), to_integer, since_1, "x", "the values that are not NULL; with * the rows",
     aggregate},
    {"covar_pop", of(number, number), to_real, never, "y, x", "the covariance of a population", aggregate},
    {"covar_samp", of(number, number), to_real, never, "y, x", "the covariance of a sample", aggregate},
    {"first", many(1, of(value, key)), to_first, since_1, "x", "the x of the earliest event", aggregate},
    {"group_concat", at_least(1, of(text, text)), to_text, never, "text [, separator]", "joined", aggregate},
    {"json_group_array", of(json_value), to_json, never, "x", "an array of all values", aggregate},
    {"json_group_object", of(text, json_value), to_json, never, "name, value", "an object of all pairs", aggregate},
    {"last", many(1, of(value, key)), to_first, since_1, "x", "the x of the latest event", aggregate},
    {"max", of(ordered), to_common, since_1, "x", "the greatest", aggregate},
    {"median", of(quantity), to_mean, since_1, "x", "the middle value", aggregate},
    {"min", of(ordered), to_common, since_1, "x", "the least", aggregate},
    {"mode", of(value), to_first, never, "x", "the most frequent value", aggregate},
    {"percentile_cont", at_least(2, of(quantity, number, value)), to_mean, since_1, "x, 0.99",
     "the percentile, between two values", aggregate},
    {"percentile_disc", at_least(2, of(quantity, number, value)), to_first, since_1, "x, 0.99",
     "the first value that reaches the percentile", aggregate},
    {"stddev_pop", of(number), to_real, since_1, "x", "the standard deviation of a population", aggregate},
    {"stddev_samp", of(number), to_real, since_1, "x", "the standard deviation of a sample", aggregate},
    {"sum", of(number), to_number, since_1, "x", "the sum; NULL without values", aggregate},
    {"total", of(number), to_real, never, "x", "the sum; 0 without values", aggregate},
    {"var_pop", of(number), to_real, since_1, "x", "the variance of a population", aggregate},
    {"var_samp", of(number), to_real, since_1, "x", "the variance of a sample", aggregate},

    // With OVER
    {"cume_dist", of(), to_real, never, "", "the share of rows up to this one and its peers", window},
    {"dense_rank", of(), to_integer, never, "", "the rank, without gaps", window},
    {"first_value", of(value), to_first, never, "x", "the x of the frame's first row", window},
    {"lag", at_least(1, of(common, integer, common)), to_common, never, "x [, n [, default]]", "the x of n rows before",
     window},
    {"last_value", of(value), to_first, never, "x", "the x of the frame's last row", window},
    {"lead", at_least(1, of(common, integer, common)), to_common, never, "x [, n [, default]]", "the x of n rows after",
     window},
    {"nth_value", of(value, integer), to_first, never, "x, n", "the x of the frame's row n", window},
    {"ntile", of(integer), to_integer, never, "n", "which of n equal groups the row is in", window},
    {"percent_rank", of(), to_real, never, "", "the rank, from 0 to 1", window},
    {"rank", of(), to_integer, never, "", "the rank, with gaps after ties", window},
    {"row_number", of(), to_integer, never, "", "the number of the row, from 1", window},

    // In FROM. The type is that of the column `value`.
    {"generate_series", at_least(2, of(common, common, value)), to_common, never, "first, last [, step]",
     "a row for each number or time from first to last", Kind::table},
    {"json_each", at_least(1, of(document, text)), to_any, since_1, "json [, path]",
     "a row for each element or member, with its key and value", Kind::table},
    {"json_tree", at_least(1, of(document, text)), to_any, never, "json [, path]", "a row for each part, at any depth",
     Kind::table},

    // SQLite's operators, keywords and hints to its planner
    {"->", of(document, text), to_json},
    {"->>", of(document, text), to_any},
    {"current_date", of(), to_date, clock},
    {"current_time", of(), to_time_of_day, clock},
    {"current_timestamp", of(), to_text, clock},
    {"likelihood", of(value, value), to_first},
    {"likely", of(value), to_first},
    {"match", of(value, value), to_boolean, never},
    {"subtype", of(value), to_integer, never},
    {"unlikely", of(value), to_first},

    // What printed SQL calls. The files of store/ that implement them say what they do.
    {"weir_add_months", of(timestamp, value), to_time, since_3},
    {"weir_append_time", of(), to_time, clock},
    {"weir_avg", of(value, value), to_real, never, "", "", aggregate},
    {"weir_boolean", of(value), to_boolean, since_3},
    {"weir_date", of(timestamp), to_date, since_3},
    {"weir_date_modifier", of(value), to_text, since_3},
    {"weir_decimal", at_least(1, of(value, value)), to_real, since_3},
    {"weir_duration_part", of(value, value), to_numeric, since_3},
    {"weir_exact", of(value), to_decimal, since_5},
    {"weir_exact_abs", of(value), to_decimal, since_5},
    {"weir_exact_add", of(value, value), to_decimal, since_5},
    {"weir_exact_any", of(value), to_any, since_5},
    {"weir_exact_avg", of(value), to_decimal, never, "", "", aggregate},
    {"weir_exact_cast", of(value, value, value), to_decimal, since_5},
    {"weir_exact_ceil", of(value), to_decimal, since_5},
    {"weir_exact_divide", of(value, value), to_decimal, since_5},
    {"weir_exact_floor", of(value), to_decimal, since_5},
    {"weir_exact_integer", of(value), to_integer, since_5},
    {"weir_exact_member", of(value), to_decimal, since_5},
    {"weir_exact_mod", of(value, value), to_decimal, since_5},
    {"weir_exact_multiply", of(value, value), to_decimal, since_5},
    {"weir_exact_negate", of(value), to_decimal, since_5},
    {"weir_exact_real", of(value), to_real, since_5},
    {"weir_exact_round", of(value, value), to_decimal, since_5},
    {"weir_exact_sign", of(value), to_integer, since_5},
    {"weir_exact_subtract", of(value, value), to_decimal, since_5},
    {"weir_exact_sum", of(value), to_decimal, never, "", "", aggregate},
    {"weir_exact_text", of(value, value), to_text, since_5},
    {"weir_exact_to_char", of(value, value), to_text, since_5},
    {"weir_exact_trunc", of(value, value), to_decimal, since_5},
    {"weir_integer", of(value), to_integer, since_3},
    {"weir_interval", of(value), to_interval, since_3},
    {"weir_interval_to_char", of(value, text), to_text, since_4},
    {"weir_join", many(3, of(text, text, value, key)), to_text, never, "", "", aggregate},
    {"weir_json_as", of(value, value), to_any, since_4},
    {"weir_json_contains", of(document, document), to_boolean, since_4},
    {"weir_json_has", of(document, text), to_boolean, since_4},
    {"weir_json_key", of(value), to_text, since_3},
    {"weir_json_like", of(value, value), to_any, since_2},
    {"weir_json_number", of(value), to_numeric, since_2},
    {"weir_json_order", of(value), to_any, since_3},
    {"weir_json_value", of(value), to_any, since_3},
    {"weir_left", of(text, integer), to_text, since_3},
    {"weir_local", of(timestamp, text), to_time, since_3},
    {"weir_milliseconds", of(value), to_first, since_3},
    {"weir_number", of(value), to_numeric},
    {"weir_only", of(value), to_first, never, "", "", aggregate},
    {"weir_regexp_substring", of(text, text), to_text, since_3},
    {"weir_right", of(text, integer), to_text, since_3},
    {"weir_seconds", of(value), to_any, since_3},
    {"weir_shown_time", of(value), to_text, since_3},
    {"weir_strftime", of(value, value), to_text, since_3},
    {"weir_sum", of(value), to_numeric, never, "", "", aggregate},
    {"weir_time", of(value), to_first},
    {"weir_time_text", of(value), to_first, since_3},
    {"weir_timestamp", of(value), to_time, since_3},
    {"weir_total", of(value), to_real, never, "", "", aggregate},
    {"weir_try_timestamp", of(value), to_time, since_3},
    {"weir_utc", of(timestamp, text), to_time, since_3},
};

}  // namespace rows

std::span<const Function> all_functions() {
    return rows::all;
}

}  // namespace weir::types
