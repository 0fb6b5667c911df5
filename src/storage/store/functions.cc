#include "store/functions.h"

#include "base/ascii.h"
#include "base/encodings.h"
#include "base/semantics_rules.h"
#include "base/utf8.h"
#include "record/json_syntax.h"
#include "record/time.h"
#include "record/time_math.h"
#include "store/database.h"
#include "store/detail/function_table.h"
#include "store/detail/real_text.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <optional>
#include <string>

namespace weir::store {

namespace {

using detail::fail_with;
using detail::give_string;
using detail::has_null;
using detail::real_literal;
using detail::ScalarFunction;
using detail::value_of;

using ReadTime = std::optional<std::int64_t> (*)(std::string_view text);

// The time an argument means, in ms; nullopt: none.
template <ReadTime read>
std::optional<std::int64_t> time_of(const Value& value) {
    if (value.type == ValueType::integer) return value.integer;
    if (value.type == ValueType::text) return read(value.text);
    // Outside of int64 (or NaN, which SQLite never hands out) there is no such time.
    if (value.type != ValueType::real || !(value.real >= -9.2e18 && value.real <= 9.2e18)) return std::nullopt;
    return static_cast<std::int64_t>(std::floor(value.real));
}

template <ReadTime read>
void epoch_ms(sqlite3_context* context, int, sqlite3_value** arguments) {
    if (const auto ms = time_of<read>(value_of(arguments[0]))) sqlite3_result_int64(context, *ms);
}

template <ReadTime read>
void rfc3339(sqlite3_context* context, int, sqlite3_value** arguments) {
    if (const auto ms = time_of<read>(value_of(arguments[0]))) give_string(context, record::format_rfc3339(*ms));
}

// The duration of an argument; sets the error and yields nullopt when it is not one above zero.
std::optional<std::int64_t> duration_of(sqlite3_context* context, sqlite3_value* argument, std::int64_t least) {
    const Value value = value_of(argument);
    std::optional<std::int64_t> ms;
    if (value.type == ValueType::text) ms = record::parse_duration_ms(value.text);
    if (ms && *ms >= least) return ms;
    sqlite3_result_error(context, "not a duration (write it as text: '15m', '1h', '7d')", -1);
    return std::nullopt;
}

// Of buckets that are counted from `origin_ms`, which is less than their size.
std::optional<std::int64_t> start_from(std::int64_t origin_ms, std::int64_t ms, std::int64_t size_ms) {
    // A duration is at most 2^62, so the sums fit.
    const std::int64_t into = (((ms % size_ms) + size_ms) % size_ms - origin_ms + size_ms) % size_ms;
    if (ms < INT64_MIN + into) return std::nullopt;
    return ms - into;
}

// Before SEMANTICS 3, where weeks start on Thursday.
template <ReadTime read>
void bucket(sqlite3_context* context, int, sqlite3_value** arguments) {
    if (sqlite3_value_type(arguments[0]) == SQLITE_NULL || sqlite3_value_type(arguments[1]) == SQLITE_NULL) return;
    const auto size = duration_of(context, arguments[1], 1);
    if (!size) return;
    const auto ms = time_of<read>(value_of(arguments[0]));
    if (!ms) return;
    if (const auto start = start_from(0, *ms, *size)) sqlite3_result_int64(context, *start);
}

// `bad_is_null`: text that is no time gives NULL, else an error.
template <ReadTime read, bool bad_is_null>
void weir_time(sqlite3_context* context, int, sqlite3_value** arguments) {
    const Value value = value_of(arguments[0]);
    if (value.type != ValueType::text) return sqlite3_result_value(context, arguments[0]);
    if (const auto ms = read(value.text)) return sqlite3_result_int64(context, *ms);
    if (bad_is_null) return;
    fail_with(context, concat("a TIMESTAMP is compared with '", cut_utf8(value.text, 40),
                              "', which is not a time (such as '2015-05-18T00:00:00Z')"));
}

void quote_value(sqlite3_context* context, int, sqlite3_value** arguments) {
    const Value value = value_of(arguments[0]);
    std::string text = "NULL";
    if (value.type == ValueType::integer) text = std::to_string(value.integer);
    if (value.type == ValueType::real) text = real_literal(value.real);
    if (value.type == ValueType::text) text = quote_text(value.text.substr(0, value.text.find('\0')));
    if (value.type == ValueType::blob) text = "X'" + upper_ascii(to_hex(value.text)) + "'";
    give_string(context, text);
}

// round(x) and round(x, digits).
void round_value(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    const int digits = count == 2 ? sqlite3_value_int(arguments[1]) : 0;
    sqlite3_result_double(context, detail::real_round(sqlite3_value_double(arguments[0]), digits));
}

void weir_number(sqlite3_context* context, int, sqlite3_value** arguments) {
    sqlite3_value* value = arguments[0];
    const int type = sqlite3_value_numeric_type(value);  // text that is no number stays text
    if (type == SQLITE_INTEGER)
        sqlite3_result_int64(context, sqlite3_value_int64(value));
    else if (type != SQLITE_NULL)
        sqlite3_result_double(context, sqlite3_value_double(value));
}

const QueryClock& clock_of(sqlite3_context* context) {
    return *static_cast<const QueryClock*>(sqlite3_user_data(context));
}

void now(sqlite3_context* context, int, sqlite3_value**) {
    sqlite3_result_int64(context, clock_of(context).now_ms);
}

void append_time(sqlite3_context* context, int, sqlite3_value**) {
    sqlite3_result_int64(context, clock_of(context).append_ms);
}

void hash_as_masked(sqlite3_context* context, int, sqlite3_value** arguments) {
    const auto* text = reinterpret_cast<const char*>(sqlite3_value_text(arguments[0]));
    if (text == nullptr) return;
    const auto size = static_cast<std::size_t>(sqlite3_value_bytes(arguments[0]));
    give_string(context, mask_hash(clock_of(context).mask_secret, {text, size}));
}

void ago(sqlite3_context* context, int, sqlite3_value** arguments) {
    if (sqlite3_value_type(arguments[0]) == SQLITE_NULL) return;
    const auto ms = duration_of(context, arguments[0], 0);
    // Durations end at 2^62 ms and now is a clock's: the difference fits unless the clock is set before year -1e8.
    if (ms) sqlite3_result_int64(context, std::max(clock_of(context).now_ms, INT64_MIN / 2) - *ms);
}

// json_valid() as before SQLite 3.42, which gives NULL for NULL where stored views have 0.
void is_valid_json(sqlite3_context* context, int, sqlite3_value** arguments) {
    const auto* text = reinterpret_cast<const char*>(sqlite3_value_text(arguments[0]));
    sqlite3_result_int(context, text != nullptr && record::is_json(text) ? 1 : 0);
}

template <ReadTime read>
std::array<ScalarFunction, 4> time_functions(bool bad_time_is_null) {
    return {{{"epoch_ms", 1, epoch_ms<read>},
             {"rfc3339", 1, rfc3339<read>},
             {"bucket", 2, bucket<read>},
             {"weir_time", 1, bad_time_is_null ? weir_time<read, true> : weir_time<read, false>}}};
}

}  // namespace

std::optional<std::int64_t> bucket_start(std::int64_t ms, std::int64_t size_ms) {
    return start_from(record::start_of_bucket(0, {0, size_ms}), ms, size_ms);
}

Status register_functions(sqlite3* db, const QueryClock* clock, bool bad_time_is_null, int semantics) {
    constexpr ScalarFunction functions[] = {{"quote", 1, quote_value},
                                            {"round", 1, round_value},
                                            {"round", 2, round_value},
                                            {"weir_number", 1, weir_number}};
    // now() and ago() stand still during a statement, which is all that DETERMINISTIC claims: SQLite calls them once.
    constexpr ScalarFunction of_clock[] = {
        {"now", 0, now}, {"ago", 1, ago}, {"mask_hash", 1, hash_as_masked}, {"weir_append_time", 0, append_time}};
    constexpr ScalarFunction as_before[] = {{"json_valid", 1, is_valid_json}};
    TRY(detail::register_scalars(db, functions));
    if (clock != nullptr) TRY(detail::register_scalars(db, of_clock, const_cast<QueryClock*>(clock)));
    if (sqlite3_libversion_number() >= 3'042'000) TRY(detail::register_scalars(db, as_before));
    if (semantics < since::own_json_functions)
        return detail::register_scalars(db, time_functions<record::parse_time_literal>(bad_time_is_null));
    TRY(detail::register_scalars(db, time_functions<record::parse_time>(bad_time_is_null)));
    return detail::register_json_functions(db);
}

}  // namespace weir::store
