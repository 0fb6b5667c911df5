// The scalar functions over DECIMALs (record/exact_number.h). Only sql/ writes their calls, because only it knows which
// text is a held DECIMAL. Stored flows call them by name, so what they compute must never change.
//
//   weir_exact(x)                 a number, or all digits that a text says; else NULL with a warning
//   weir_exact_member(json)       the same of what -> gives, where true is 1
//   weir_exact_cast(d, p, s)      rounded to s places, with a warning if it has more than p digits
//   weir_exact_text(d, places)    its digits, padded with zeros
//   weir_exact_real(d)            the nearest REAL
//   weir_exact_integer(d)         without its fraction; beyond 64 bits the least or greatest INTEGER, as CAST gives
//   weir_exact_any(d)             a number if that loses nothing, and otherwise its digits
//
// The others compute what their names say. A result that does not fit is an error.
#include "base/ascii.h"
#include "base/reason.h"
#include "record/exact_number.h"
#include "store/detail/function_table.h"
#include "store/native_calls.h"

#include <algorithm>
#include <functional>

namespace weir::store::detail {
namespace {

using record::ExactNumber;

std::optional<ExactNumber> exact_argument(sqlite3_value* argument) {
    return ExactNumber::of_held(value_of(argument).text);
}

void give_exact(sqlite3_context* context, const std::optional<ExactNumber>& number) {
    if (!number) return;
    if (!number->fits()) return fail_with(context, numeric_overflow, Reason::decimal_overflow);
    give_string(context, number->held());
}

std::optional<ExactNumber> exact_of(const Value& value) {
    if (value.type == ValueType::integer) return ExactNumber(value.integer);
    return value.type == ValueType::real ? ExactNumber::of_real(value.real)
                                         : ExactNumber::parse(trimmed(unquoted(value.text)));
}

bool has_too_many_digits(const ExactNumber& rounded, std::int64_t precision, int scale) {
    return rounded.whole_digits() > precision - scale;
}

void make_exact(sqlite3_context* context, int, sqlite3_value** arguments) {
    const Value value = value_of(arguments[0]);
    if (value.type == ValueType::null) return;
    const std::optional<ExactNumber> number = exact_of(value);
    if (!number)
        warn(context, ValueWarnings::Kind::number, value.type == ValueType::blob ? "" : argument_text(arguments[0]));
    give_exact(context, number);
}

void make_exact_of_member(sqlite3_context* context, int count, sqlite3_value** arguments) {
    const std::string_view json = value_of(arguments[0]).text;
    if (json == "true" || json == "false") return give_exact(context, ExactNumber(json == "true" ? 1 : 0));
    if (json != "null") make_exact(context, count, arguments);
}

void cast_exact(sqlite3_context* context, int, sqlite3_value** arguments) {
    const std::optional<ExactNumber> number = exact_argument(arguments[0]);
    if (!number) return;
    const std::int64_t precision = sqlite3_value_int(arguments[1]);
    const int scale = sqlite3_value_int(arguments[2]);
    const ExactNumber rounded = number->rounded(scale);
    if (has_too_many_digits(rounded, precision, scale)) warn(context, ValueWarnings::Kind::digits, rounded.digits());
    give_exact(context, rounded);
}

void exact_as_text(sqlite3_context* context, int, sqlite3_value** arguments) {
    if (const std::optional<ExactNumber> number = exact_argument(arguments[0]))
        give_string(context, number->digits(std::min(sqlite3_value_int(arguments[1]), record::decimal_digits_max)));
}

void exact_as_real(sqlite3_context* context, int, sqlite3_value** arguments) {
    if (const std::optional<ExactNumber> number = exact_argument(arguments[0]))
        sqlite3_result_double(context, number->real());
}

void exact_as_integer(sqlite3_context* context, int, sqlite3_value** arguments) {
    const std::optional<ExactNumber> number = exact_argument(arguments[0]);
    if (!number) return;
    const std::optional<std::int64_t> whole = number->rounded(0, ExactNumber::Rounding::toward_zero).integer();
    sqlite3_result_int64(context, whole.value_or(number->sign() < 0 ? INT64_MIN : INT64_MAX));
}

void exact_as_any(sqlite3_context* context, int, sqlite3_value** arguments) {
    constexpr int real_digits = 15;
    const std::optional<ExactNumber> number = exact_argument(arguments[0]);
    if (!number) return;
    const std::optional<std::int64_t> whole = number->whole_digits() > real_digits ? number->integer() : std::nullopt;
    if (whole) return sqlite3_result_int64(context, *whole);
    if (number->survives_as_real()) return sqlite3_result_double(context, number->real());
    give_string(context, number->digits());
}

void exact_sign(sqlite3_context* context, int, sqlite3_value** arguments) {
    if (const std::optional<ExactNumber> number = exact_argument(arguments[0]))
        sqlite3_result_int(context, number->sign());
}

template <bool only_if_negative>
void negate_exact(sqlite3_context* context, int, sqlite3_value** arguments) {
    if (const std::optional<ExactNumber> number = exact_argument(arguments[0]))
        give_exact(context, only_if_negative && number->sign() >= 0 ? *number : -*number);
}

template <ExactNumber::Rounding rounding>
void round_exact(sqlite3_context* context, int count, sqlite3_value** arguments) {
    const std::optional<ExactNumber> number = exact_argument(arguments[0]);
    if (!number || has_null(count, arguments)) return;
    const std::int64_t places = count == 2 ? sqlite3_value_int64(arguments[1]) : 0;
    give_exact(context,
               number->rounded(static_cast<int>(std::clamp<std::int64_t>(places, INT32_MIN, INT32_MAX)), rounding));
}

struct ExactQuotient {
    auto operator()(const ExactNumber& a, const ExactNumber& b) const { return a.divided_by(b); }
};
struct ExactRemainder {
    auto operator()(const ExactNumber& a, const ExactNumber& b) const { return a.remainder(b); }
};

template <class Operation>
void compute_exact(sqlite3_context* context, int, sqlite3_value** arguments) {
    const std::optional<ExactNumber> a = exact_argument(arguments[0]), b = exact_argument(arguments[1]);
    if (a && b) give_exact(context, Operation()(*a, *b));
}

// `compute` returns nothing where the function warns.
template <class Compute>
NativeCall giving_exact(Compute compute) {
    const auto held = [compute](const Value& value, std::string& scratch) -> std::optional<Value> {
        const std::optional<ExactNumber> number = compute(value);
        if (!number || !number->fits()) return std::nullopt;
        scratch = number->held();
        return Value::of(scratch);
    };
    return {held, true};
}

}  // namespace

NativeCall native_exact_call(std::string_view name, std::span<const Value> fixed) {
    if (name == "weir_exact") return giving_exact([](const Value& value) { return exact_of(value); });
    if (name == "weir_exact_real") {
        return {[](const Value& held, std::string&) -> std::optional<Value> {
            const std::optional<ExactNumber> number = ExactNumber::of_held(held.text);
            return number ? std::optional(Value::of(number->real())) : std::nullopt;
        }};
    }
    const bool is_cast = name == "weir_exact_cast" && fixed.size() == 2;
    if (!is_cast && (name != "weir_exact_round" || fixed.size() != 1)) return {};
    const auto scale = static_cast<int>(fixed.back().integer);
    return giving_exact(
        [is_cast, scale, precision = fixed[0].integer](const Value& held) -> std::optional<ExactNumber> {
            const std::optional<ExactNumber> number = ExactNumber::of_held(held.text);
            if (!number) return std::nullopt;
            ExactNumber rounded = number->rounded(scale);
            if (is_cast && has_too_many_digits(rounded, precision, scale)) return std::nullopt;
            return rounded;
        });
}

Status register_exact_functions(sqlite3* db, ValueWarnings* warnings) {
    TRY(register_canonical_forms(db, warnings));
    using enum ExactNumber::Rounding;
    constexpr ScalarFunction functions[] = {
        {"weir_exact", 1, make_exact},
        {"weir_exact_abs", 1, negate_exact<true>},
        {"weir_exact_add", 2, compute_exact<std::plus<>>},
        {"weir_exact_any", 1, exact_as_any},
        {"weir_exact_cast", 3, cast_exact},
        {"weir_exact_ceil", 1, round_exact<up>},
        {"weir_exact_divide", 2, compute_exact<ExactQuotient>},
        {"weir_exact_floor", 1, round_exact<down>},
        {"weir_exact_integer", 1, exact_as_integer},
        {"weir_exact_member", 1, make_exact_of_member},
        {"weir_exact_mod", 2, compute_exact<ExactRemainder>},
        {"weir_exact_multiply", 2, compute_exact<std::multiplies<>>},
        {"weir_exact_negate", 1, negate_exact<false>},
        {"weir_exact_real", 1, exact_as_real},
        {"weir_exact_round", 2, round_exact<nearest>},
        {"weir_exact_sign", 1, exact_sign},
        {"weir_exact_subtract", 2, compute_exact<std::minus<>>},
        {"weir_exact_text", 2, exact_as_text},
        {"weir_exact_trunc", 2, round_exact<toward_zero>},
    };
    return register_scalars(db, functions, warnings);
}

}  // namespace weir::store::detail
