#include "query/scan/scaled_terms.h"

#include "record/held_units.h"
#include "types/words.h"

#include <algorithm>
#include <bit>
#include <cstdint>
#include <span>

namespace weir::query {
namespace {

constexpr int unit_digits_max = 18;

std::int64_t power_of_ten(std::int64_t digits) {
    std::int64_t power = 1;
    for (; digits > 0; --digits)
        power *= 10;
    return power;
}

// Replaces each entry but that of NULL. nullopt: `change` gave nothing for one.
template <class Change>
std::optional<Vector> with_changed_entries(const Vector& numbers, store::ValueType type, Change change) {
    Vector out{{numbers.codes, numbers.entries, {}}, type, {}};
    for (std::int64_t& entry : std::span(out.entries).subspan(1)) {
        const std::optional<std::int64_t> changed = change(entry);
        if (!changed) return std::nullopt;
        entry = *changed;
    }
    return out;
}

template <class Change>
std::optional<ScaledDecimals> with_changed_units(const Vector& numbers, int exponent, Change change) {
    std::optional<Vector> units = with_changed_entries(numbers, store::ValueType::integer, change);
    return units ? std::optional(ScaledDecimals{std::move(*units), exponent}) : std::nullopt;
}

std::optional<ScaledDecimals> scale_numbers(const Vector& numbers) {
    if (numbers.holds_only(store::ValueType::integer))
        return with_changed_units(numbers, 0, [](std::int64_t whole) { return std::optional(whole); });
    if (!numbers.holds_only(store::ValueType::real)) return std::nullopt;
    return with_changed_units(numbers, -6,
                              [](std::int64_t bits) { return record::millionths_of(std::bit_cast<double>(bits)); });
}

// A cast has a `precision`, and warns of a result with more digits. The exponent stays even, and at most 0.
std::optional<ScaledDecimals> round_scaled(const ScaledDecimals& decimals, std::int64_t scale,
                                           std::optional<std::int64_t> precision) {
    if (scale < 0 || scale > unit_digits_max || -decimals.exponent > unit_digits_max ||
        precision.value_or(scale) < scale)
        return std::nullopt;
    const int places = std::min(static_cast<int>(scale), -decimals.exponent);
    const std::int64_t divisor = power_of_ten(-decimals.exponent - places), factor = places % 2 == 0 ? 1 : 10;
    const std::int64_t digits = precision ? *precision - scale + places : unit_digits_max;
    const std::int64_t bound = power_of_ten(std::min<std::int64_t>(digits, unit_digits_max - 1));
    return with_changed_units(decimals.units, -(places + places % 2), [=](std::int64_t units) {
        const std::int64_t rounded = record::rounded_quotient(units, divisor, record::ExactNumber::Rounding::nearest);
        return rounded < bound && rounded > -bound ? std::optional(rounded * factor) : std::nullopt;
    });
}

}  // namespace

bool is_scaled(const sql::PushedScan::Term& term) {
    const bool is_arithmetic = term.kind >= Operation::exact_add && term.kind <= Operation::exact_multiply;
    constexpr std::string_view functions =
        "weir_exact weir_exact_abs weir_exact_cast weir_exact_negate weir_exact_round";
    return !term.inputs.empty() &&
           (is_arithmetic || (term.kind == Operation::call && types::has_word(functions, term.function)));
}

// This and ScaledTerms recurse as deep as the expression is, which the parser limits.
void add_unscaled_operands(const sql::PushedScan& scan, std::size_t term, std::vector<std::size_t>& terms) {
    const sql::PushedScan::Term& wanted = scan.terms[term];
    if (!is_scaled(wanted)) return terms.push_back(term);
    if (wanted.function == "weir_exact") return terms.push_back(wanted.operands[0]);
    for (const std::size_t operand : wanted.operands)
        add_unscaled_operands(scan, operand, terms);
}

std::optional<Vector> reals_of(const ScaledDecimals& decimals) {
    if (-decimals.exponent > unit_digits_max) return std::nullopt;
    const std::int64_t power = power_of_ten(-decimals.exponent);
    return with_changed_entries(decimals.units, store::ValueType::real, [power](std::int64_t units) {
        const std::optional<double> real = record::real_of_units(units, power);
        return real ? std::optional(std::bit_cast<std::int64_t>(*real)) : std::nullopt;
    });
}

Result<const ScaledDecimals*> ScaledTerms::of(std::size_t term) {
    if (!known_.contains(term)) known_.emplace(term, TRY(compute(term)));
    const std::optional<ScaledDecimals>& result = known_.at(term);
    return result ? &*result : nullptr;
}

Result<std::optional<ScaledDecimals>> ScaledTerms::compute(std::size_t term) {
    const sql::PushedScan::Term& wanted = scan_.terms[term];
    if (!is_scaled(wanted)) return scale_decimals(*TRY(values_(term)), rows_);
    if (wanted.function == "weir_exact") return scale_numbers(*TRY(values_(wanted.operands[0])));
    const ScaledDecimals* const first = TRY(of(wanted.operands[0]));
    if (first == nullptr) return std::optional<ScaledDecimals>();
    if (wanted.kind != Operation::call) {
        const ScaledDecimals* const second = TRY(of(wanted.operands[1]));
        return second == nullptr ? std::nullopt : apply_to_scaled(wanted.kind, *first, *second, rows_);
    }
    if (wanted.operands.size() == 1) {
        return with_changed_units(
            first->units, first->exponent, [is_abs = wanted.function == "weir_exact_abs"](std::int64_t units) {
                return units == INT64_MIN ? std::nullopt : std::optional(is_abs && units > 0 ? units : -units);
            });
    }
    std::vector<std::int64_t> digits;  // the scale, or the precision and the scale
    for (const std::size_t operand : std::span(wanted.operands).subspan(1)) {
        const store::Value constant = TRY(values_(operand))->at(rows_[0]);
        if (constant.type != store::ValueType::integer || constant.integer > INT16_MAX)
            return std::optional<ScaledDecimals>();
        digits.push_back(constant.integer);
    }
    return round_scaled(*first, digits.back(), digits.size() == 2 ? std::optional(digits[0]) : std::nullopt);
}

}  // namespace weir::query
