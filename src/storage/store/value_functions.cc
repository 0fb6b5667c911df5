// How SEMANTICS 3 converts and orders values. sql/ writes the calls whose names begin with weir_.
//
//   weir_number(x)            a number, or the number that all of a text says; else NULL with a warning
//   weir_integer(x)           that, rounded
//   weir_decimal(x [, digits]) that as a REAL, but an integer beyond 2^53 stays one
//   weir_boolean(x)           1 or 0 from a number or from 'true', 'f', 'yes', 'off' and their like
//   weir_truth(x)             1 or 0 for the texts of true, false, 1 and 0, else x
//   weir_group_key(x)         the number of which a text is the shortest spelling, else x
//   weir_remainder(x, y)      x % y, with the fractions of REALs
//   weir_random()             a REAL from 0 to below 1
//   weir_json_order(x)        the number that a text says, else x: what JSON values are sorted by
//   weir_json_key(x)          a text that sorts as the number that x says, else as x, and that holds x
//   weir_json_value(key)      that x
//   weir_json_like(x, y)      y is a number: the number that x says. y is text: the word of y that says the number x,
//                             where 'true' and 'false' say 1 and 0, else x
//   COLLATE weir_numbers      two texts that both say numbers are compared as those
//   greatest(...), least(...) leave NULLs out
//   round(x, -2)              rounds to hundreds
#include "base/encodings.h"
#include "base/wire.h"
#include "store/detail/function_table.h"
#include "store/detail/real_text.h"
#include "store/json_key.h"
#include "store/native_calls.h"
#include "store/native_functions.h"
#include "syntax/tokens.h"

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>
#include <cmath>
#include <cstdint>
#include <string>

namespace weir::store::detail {
namespace {

void cast_to_number(sqlite3_context* context, int, sqlite3_value** arguments) {
    set_result(context, number_argument(context, arguments[0]));
}

void cast_to_integer(sqlite3_context* context, int, sqlite3_value** arguments) {
    const Value number = number_argument(context, arguments[0]);
    if (number.type != ValueType::real) return set_result(context, number);
    if (!(std::abs(number.real) < 0x1p63)) return fail_with(context, "integer overflow");
    sqlite3_result_int64(context, std::llround(number.real));
}

void cast_to_boolean(sqlite3_context* context, int, sqlite3_value** arguments) {
    const Value value = value_of(arguments[0]);
    if (value.type == ValueType::null) return;
    if (value.is_number()) return sqlite3_result_int(context, sqlite3_value_double(arguments[0]) != 0 ? 1 : 0);
    for (const std::string_view word : {"true", "t", "yes", "y", "on", "1"})
        if (syntax::same_word(unquoted(value.text), word)) return sqlite3_result_int(context, 1);
    for (const std::string_view word : {"false", "f", "no", "n", "off", "0"})
        if (syntax::same_word(unquoted(value.text), word)) return sqlite3_result_int(context, 0);
    warn(context, ValueWarnings::Kind::boolean, value.text);
}

void truth_of_member(sqlite3_context* context, int, sqlite3_value** arguments) {
    const Value value = value_of(arguments[0]);
    const std::string_view word = value.type == ValueType::text ? unquoted(value.text) : "";
    if (syntax::same_word(word, "true") || word == "1") return sqlite3_result_int(context, 1);
    if (syntax::same_word(word, "false") || word == "0") return sqlite3_result_int(context, 0);
    sqlite3_result_value(context, arguments[0]);
}

void member_group_key(sqlite3_context* context, int, sqlite3_value** arguments) {
    const Value key = group_key_of(value_of(arguments[0]));
    if (key.is_number()) return set_result(context, key);
    sqlite3_result_value(context, arguments[0]);
}

void remainder_with_fraction(sqlite3_context* context, int, sqlite3_value** arguments) {
    const Value a = number_argument(context, arguments[0]), b = number_argument(context, arguments[1]);
    if (!a.is_number() || !b.is_number() || b.as_double() == 0) return;
    if (a.type == ValueType::integer && b.type == ValueType::integer)
        return sqlite3_result_int64(context, b.integer == -1 ? 0 : a.integer % b.integer);
    sqlite3_result_double(context, std::fmod(a.as_double(), b.as_double()) + 0.0);  // never -0.0
}

void random_fraction(sqlite3_context* context, int, sqlite3_value**) {
    std::uint64_t bits = 0;
    sqlite3_randomness(sizeof bits, &bits);
    sqlite3_result_double(context, static_cast<double>(bits >> 11) * 0x1p-53);
}

void json_order(sqlite3_context* context, int, sqlite3_value** arguments) {
    const Value value = value_of(arguments[0]);
    const std::string_view text = unquoted(value.text);
    const Value number = value.type == ValueType::text ? said_number(text) : Value::null();
    // An integer beyond 64 bits keeps its digits.
    const bool is_long = number.type == ValueType::real && text.find_first_of(".eE") == std::string_view::npos;
    if (number.type == ValueType::null || is_long) return sqlite3_result_value(context, arguments[0]);
    set_result(context, number);
}

// A key is 'n', the number's place and the value, or the value alone. A value is a letter for its type and its bytes;
// those of a number are hexadecimal.
constexpr std::size_t key_word_size = 16;
constexpr std::uint64_t key_sign = std::uint64_t{1} << 63;

std::string key_word(std::uint64_t word) {
    return to_hex(bytes_of(WireInt<std::uint64_t, std::endian::big>(word)));
}

void json_key(sqlite3_context* context, int, sqlite3_value** arguments) {
    const Value value = value_of(arguments[0]);
    if (value.type == ValueType::null) return;
    const Value number = value.type == ValueType::text ? said_number(unquoted(value.text)) : value;
    std::string key;
    if (number.is_number()) {
        const bool is_whole = number.type == ValueType::integer;
        const double real = number.as_double();
        const auto bits = std::bit_cast<std::uint64_t>(real == 0 ? 0.0 : real);
        // What an integer loses as a REAL is at most 512.
        const long double rest = is_whole ? static_cast<long double>(number.integer) - real : 0;
        key = "n" + key_word(real < 0 ? ~bits : bits | key_sign) + key_word(static_cast<std::uint64_t>(rest + 512));
    }
    if (value.type == ValueType::integer)
        key += "i" + key_word(static_cast<std::uint64_t>(value.integer));
    else if (value.type == ValueType::real)
        key += "r" + key_word(std::bit_cast<std::uint64_t>(value.real));
    else
        key.append(value.type == ValueType::text ? "t" : "x").append(value.text);
    give_string(context, key);
}

void json_key_value(sqlite3_context* context, int, sqlite3_value** arguments) {
    const Value value = value_of_json_key(argument_text(arguments[0]));
    if (value.type == ValueType::text) return give_string(context, value.text);
    set_result(context, value);
}

void json_like_other(sqlite3_context* context, int, sqlite3_value** arguments) {
    const Value value = value_of(arguments[0]), other = value_of(arguments[1]);
    if (!value.is_number() && other.is_number()) {
        if (value.type == ValueType::text) set_result(context, said_number(unquoted(value.text)));
        return;
    }
    for (std::string_view words = value.is_number() && other.type == ValueType::text ? other.text : "";
         !words.empty();) {
        const std::string_view word = words.substr(0, words.find(' '));
        words.remove_prefix(std::min(word.size() + 1, words.size()));
        const Value said = said_number(syntax::same_word(word, "true")    ? "1"
                                       : syntax::same_word(word, "false") ? "0"
                                                                          : word);
        if (said.type != ValueType::null && order_of(said, value) == 0) return give_string(context, word);
    }
    sqlite3_result_value(context, arguments[0]);
}

int collate_numbers(void*, int a_size, const void* a_bytes, int b_size, const void* b_bytes) {
    const std::string_view a(static_cast<const char*>(a_bytes), static_cast<std::size_t>(a_size));
    const std::string_view b(static_cast<const char*>(b_bytes), static_cast<std::size_t>(b_size));
    const Value a_number = said_number(unquoted(a)), b_number = said_number(unquoted(b));
    const bool are_numbers = a_number.type != ValueType::null && b_number.type != ValueType::null;
    return are_numbers ? order_of(a_number, b_number) : a.compare(b);
}

template <int direction>
void extreme_argument(sqlite3_context* context, int count, sqlite3_value** arguments) {
    sqlite3_value* best = nullptr;
    for (sqlite3_value* argument : std::span(arguments, static_cast<std::size_t>(count))) {
        if (sqlite3_value_type(argument) == SQLITE_NULL) continue;
        if (best == nullptr || order_of(value_of(argument), value_of(best)) * direction > 0) best = argument;
    }
    if (best != nullptr) sqlite3_result_value(context, best);
}

double rounded_to_digits(double number, int digits) {
    double step = 1;
    for (int i = std::max(digits, -22); i < 0; ++i)  // 1e22 is the last exact one
        step *= 10;
    return real_round(number / step, digits) * step;
}

void round_to_digits(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    const Value number = number_argument(context, arguments[0]);
    if (number.type == ValueType::null) return;
    const int digits = count == 2 ? sqlite3_value_int(arguments[1]) : 0;
    sqlite3_result_double(context, rounded_to_digits(number.as_double(), digits));
}

void cast_to_decimal(sqlite3_context* context, int count, sqlite3_value** arguments) {
    constexpr std::int64_t exact_max = std::int64_t{1} << 53;
    const Value number = number_argument(context, arguments[0]);
    if (number.type == ValueType::integer && (number.integer > exact_max || number.integer < -exact_max))
        return set_result(context, number);
    if (count == 2) return round_to_digits(context, count, arguments);
    set_result(context, number.type == ValueType::integer ? Value::of(static_cast<double>(number.integer)) : number);
}

}  // namespace

Value number_argument(sqlite3_context* context, sqlite3_value* argument) {
    const Value value = value_of(argument);
    if (value.type != ValueType::text && value.type != ValueType::blob) return value;
    std::string_view text = unquoted(value.text);
    constexpr std::string_view blanks = " \t\r\n";
    text.remove_prefix(std::min(text.find_first_not_of(blanks), text.size()));
    text = text.substr(0, text.find_last_not_of(blanks) + 1);
    if (text.starts_with('+')) text.remove_prefix(1);
    Value number = said_number(text);
    if (number.type == ValueType::null && text.size() > 1) {
        // JSON has digits on both sides of the point, people may not.
        std::string padded(text);
        const std::size_t point = padded.find('.');
        if (point + 1 == padded.size()) padded += '0';
        if (point == (padded[0] == '-' ? 1U : 0U)) padded.insert(point, "0");
        if (padded.size() == text.size() + 1) number = said_number(padded);
    }
    if (number.type == ValueType::null)
        warn(context, ValueWarnings::Kind::number, value.type == ValueType::text ? value.text : "");
    return number;
}

NativeCall native_round(std::span<const Value> fixed) {
    const int digits = fixed.empty() ? 0 : static_cast<int>(fixed[0].integer);
    return {[digits](const Value& value, std::string&) -> std::optional<Value> {
        if (!value.is_number()) return std::nullopt;
        return Value::of(rounded_to_digits(value.as_double(), digits));
    }};
}

Status register_value_functions(sqlite3* db, ValueWarnings* warnings) {
    constexpr ScalarFunction functions[] = {
        {"greatest", -1, extreme_argument<1>},   {"least", -1, extreme_argument<-1>},
        {"round", 1, round_to_digits},           {"round", 2, round_to_digits},
        {"weir_boolean", 1, cast_to_boolean},    {"weir_integer", 1, cast_to_integer},
        {"weir_json_like", 2, json_like_other},  {"weir_json_order", 1, json_order},
        {"weir_number", 1, cast_to_number},      {"weir_decimal", 1, cast_to_decimal},
        {"weir_decimal", 2, cast_to_decimal},    {"weir_json_key", 1, json_key},
        {"weir_json_value", 1, json_key_value},  {"weir_truth", 1, truth_of_member},
        {"weir_group_key", 1, member_group_key}, {"weir_remainder", 2, remainder_with_fraction},
    };
    TRY(status_of(db,
                  sqlite3_create_function_v2(db, "weir_random", 0, SQLITE_UTF8 | SQLITE_INNOCUOUS, nullptr,
                                             random_fraction, nullptr, nullptr, nullptr),
                  "register function"));
    TRY(status_of(db, sqlite3_create_collation(db, "weir_numbers", SQLITE_UTF8, nullptr, collate_numbers),
                  "register collation"));
    return register_scalars(db, functions, warnings);
}

}  // namespace weir::store::detail

namespace weir::store {

// Different texts never get one key, because each number has one shortest spelling.
Value group_key_of(const Value& member) {
    if (member.type != ValueType::text) return member;
    const Value number = detail::said_number(member.text);
    if (!number.is_number()) return member;
    std::array<char, 32> digits{};
    char *const begin = digits.data(), *const end = begin + digits.size();
    const bool is_integer = number.type == ValueType::integer;
    // A whole REAL equals an integer, which has its own spelling.
    if (!is_integer && number.real == std::floor(number.real)) return member;
    const std::to_chars_result written = is_integer ? std::to_chars(begin, end, number.integer)
                                                    : std::to_chars(begin, end, number.real, std::chars_format::fixed);
    return written.ec == std::errc() && std::string_view(begin, written.ptr) == member.text ? number : member;
}

Value value_of_json_key(std::string_view key) {
    if (key.starts_with('n')) key.remove_prefix(std::min(key.size(), 1 + 2 * detail::key_word_size));
    if (key.empty()) return Value::null();
    const std::string_view bytes = key.substr(1);
    if (key[0] == 't') return Value::of(bytes);
    if (key[0] == 'x') return Value::of_blob(bytes);
    std::uint64_t word = 0;
    std::from_chars(bytes.data(), bytes.data() + bytes.size(), word, 16);
    if (key[0] == 'i') return Value::of(static_cast<std::int64_t>(word));
    return key[0] == 'r' ? Value::of(std::bit_cast<double>(word)) : Value::null();
}

}  // namespace weir::store
