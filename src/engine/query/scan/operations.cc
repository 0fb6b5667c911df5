// SQLite's operators on whole vectors (vector.h).
#include "query/scan/vector.h"
#include "record/exact_number.h"
#include "store/native_functions.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstdint>
#include <optional>
#include <vector>

namespace weir::query {
namespace {

using store::ValueType;

// A number or NULL, small enough for two registers.
struct Numeric {
    ValueType type = ValueType::null;
    std::int64_t bits = 0;

    static Numeric of(std::int64_t integer) { return {ValueType::integer, integer}; }
    static Numeric of(double real) {
        return std::isnan(real) ? Numeric() : Numeric{ValueType::real, std::bit_cast<std::int64_t>(real)};
    }
    bool is_real() const { return type == ValueType::real; }
    double real() const { return is_real() ? std::bit_cast<double>(bits) : static_cast<double>(bits); }
    // As CAST cuts it.
    std::int64_t integer() const {
        if (!is_real()) return bits;
        return real() <= -0x1p63 ? INT64_MIN : real() >= 0x1p63 ? INT64_MAX : static_cast<std::int64_t>(real());
    }
    bool holds() const { return is_real() ? real() != 0 : bits != 0; }
};

// A vector's entries, by plain pointers that a loop keeps in registers.
class NumericEntries {
  public:
    explicit NumericEntries(const Vector& of)
        : bits_(of.entries.data()), types_(of.types.empty() ? nullptr : of.types.data()), type_(of.type) {}
    Numeric operator[](Code code) const { return {types_ == nullptr ? type_ : types_[code], bits_[code]}; }  // not 0

  private:
    const std::int64_t* bits_;
    const ValueType* types_;
    ValueType type_;
};

// For each of `rows`, the code that `code_of` gives for its codes in `a` and `b`; NULL if one of them is. Where the
// dictionaries are small, it is called for each pair of entries instead, and always at most once for each row.
template <class CodeOf>
std::vector<Code> map_pairs(const Vector& a, const Vector& b, const Selection& rows, CodeOf code_of) {
    std::vector<Code> codes(a.codes.size());
    Code* const out = codes.data();
    const Code *const left = a.codes.data(), *const right = b.codes.data();
    const std::size_t height = a.entries.size(), width = &a == &b ? 1 : b.entries.size();
    if ((height - 1) * std::max<std::size_t>(width - 1, 1) > rows.size()) {
        for (const Code row : rows)
            if (left[row] != 0 && right[row] != 0) out[row] = code_of(left[row], right[row]);
        return codes;
    }
    std::vector<Code> table(height * width);
    for (std::size_t x = 1; x < height; ++x) {
        if (&a == &b) table[x] = code_of(static_cast<Code>(x), static_cast<Code>(x));
        for (std::size_t y = 1; y < width; ++y)
            table[x * width + y] = code_of(static_cast<Code>(x), static_cast<Code>(y));
    }
    const Code mask = &a == &b ? 0 : UINT16_MAX;
    for (const Code row : rows)
        out[row] = table[left[row] * width + (right[row] & mask)];
    return codes;
}

// `compute` makes a Numeric of two codes. `merges`: many rows get the same result. Most of those then share an entry,
// which makes later steps and grouping cheap.
template <bool merges, class Compute>
Vector map_to_numbers(const Vector& a, const Vector& b, const Selection& rows, Compute compute) {
    const int recent_bits = std::max(a.entries.size(), b.entries.size()) > 8'192 ? 16 : 13;
    Vector out;
    out.entries.resize(std::min(rows.size(), a.entries.size() * b.entries.size()) + 1);
    out.types.resize(out.entries.size());
    std::vector<Code> recent(merges ? 1 << recent_bits : 0);
    std::int64_t* const entries = out.entries.data();
    ValueType* const types = out.types.data();
    Code count = 0;
    std::size_t reals = 0;
    out.codes = map_pairs(a, b, rows, [&, compute, known = recent.data()](Code x, Code y) -> Code {
        const Numeric number = compute(x, y);
        if (number.type == ValueType::null) return 0;
        if constexpr (merges) {
            const auto bits = static_cast<std::uint64_t>(number.bits);
            Code& same = known[(bits ^ bits >> 32) * 0x9e3779b97f4a7c15 >> (64 - recent_bits)];
            if (entries[same] == number.bits && types[same] == number.type) return same;
            same = static_cast<Code>(count + 1);
        }
        entries[++count] = number.bits;
        types[count] = number.type;
        reals += number.is_real() ? 1 : 0;
        return count;
    });
    out.entries.resize(count + 1U);
    out.type = reals > 0 ? ValueType::real : ValueType::integer;
    out.types.resize(reals > 0 && reals < count ? count + 1U : 0);
    return out;
}

// Integers give an integer, unless it would overflow.
template <Operation operation>
Numeric arithmetic_of(Numeric a, Numeric b) {
    if constexpr (operation == Operation::remainder) {
        return b.bits == 0 ? Numeric() : Numeric::of(b.bits == -1 ? std::int64_t{0} : a.bits % b.bits);
    }
    if (operation == Operation::divide && !b.holds()) return {};
    if (std::int64_t whole = 0; !a.is_real() && !b.is_real()) {
        if (operation == Operation::add && !__builtin_add_overflow(a.bits, b.bits, &whole)) return Numeric::of(whole);
        if (operation == Operation::subtract && !__builtin_sub_overflow(a.bits, b.bits, &whole))
            return Numeric::of(whole);
        if (operation == Operation::multiply && !__builtin_mul_overflow(a.bits, b.bits, &whole))
            return Numeric::of(whole);
        if (operation == Operation::divide && (a.bits != INT64_MIN || b.bits != -1))
            return Numeric::of(a.bits / b.bits);
    }
    return Numeric::of(operation == Operation::add        ? a.real() + b.real()
                       : operation == Operation::subtract ? a.real() - b.real()
                       : operation == Operation::multiply ? a.real() * b.real()
                                                          : a.real() / b.real());
}

template <Operation operation, bool merges>
Vector map_arithmetic(const Vector& a, const Vector& b, const Selection& rows) {
    return map_to_numbers<merges>(a, b, rows, [left = NumericEntries(a), right = NumericEntries(b)](Code x, Code y) {
        return arithmetic_of<operation>(left[x], right[y]);
    });
}

Numeric conversion_of(Operation operation, Numeric number) {
    if (operation == Operation::to_integer) return Numeric::of(number.integer());
    if (operation == Operation::to_real) return Numeric::of(number.real());
    if (operation == Operation::square_root) return Numeric::of(std::sqrt(number.real()));
    if (operation == Operation::logarithm) return number.real() > 0 ? Numeric::of(std::log(number.real())) : Numeric();
    if (operation == Operation::rounded)
        return number.is_real() ? Numeric::of(static_cast<std::int64_t>(std::llround(number.real()))) : number;
    if (operation == Operation::absolute && number.real() < 0)
        return arithmetic_of<Operation::subtract>(Numeric::of(std::int64_t{0}), number);
    if (operation == Operation::absolute || !number.is_real()) return number;
    return Numeric::of(operation == Operation::floor ? std::floor(number.real()) : std::ceil(number.real()));
}

// For each entry, its code in a truth_vector().
std::vector<std::uint8_t> truths_of(const Vector& condition) {
    std::vector<std::uint8_t> truths(condition.entries.size());
    const NumericEntries numbers(condition);
    for (std::size_t code = 1; code < truths.size(); ++code)
        truths[code] = static_cast<std::uint8_t>(numbers[static_cast<Code>(code)].holds() ? true_code : false_code);
    return truths;
}

// Multiplies by ten to an even power. False: it overflows.
bool shift_units(std::int64_t& units, int places) {
    for (; places > 0 && units != 0; places -= 2)
        if (__builtin_mul_overflow(units, 100, &units)) return false;
    return true;
}

bool shift_entries(Vector& units, int places) {
    return std::ranges::all_of(units.entries, [places](std::int64_t& entry) { return shift_units(entry, places); });
}

}  // namespace

Vector truth_vector(std::size_t block_rows, bool truth) {
    Vector out;
    out.type = ValueType::integer;
    out.entries = {0, 0, 1};
    out.codes = repeated_code(block_rows, truth ? true_code : false_code);
    return out;
}

std::optional<Vector> apply_unary(Operation operation, const Vector& a, const Selection& rows) {
    if (operation == Operation::is_null) {
        Vector out = truth_vector(a.codes.size(), false);
        for (const Code row : rows)
            out.codes[row] = a.codes[row] == 0 ? true_code : false_code;
        return out;
    }
    if (operation == Operation::group_key) {
        Vector out;
        out.codes = map_pairs(a, a, rows, [&](Code x, Code) { return out.append(store::group_key_of(a.entry(x))); });
        return out;
    }
    if (operation == Operation::length) {
        if (!a.holds_only(ValueType::text)) return std::nullopt;
        return map_to_numbers<true>(a, a, rows,
                                    [&a](Code x, Code) { return Numeric::of(store::length_of(a.text(x))); });
    }
    if (!a.holds_numbers()) return std::nullopt;
    // SQLite fails for that one.
    if (operation == Operation::absolute && std::ranges::count(a.entries, INT64_MIN) > 0) return std::nullopt;
    const NumericEntries numbers(a);
    // Rounding a REAL outside the range of INTEGER is also left to SQLite.
    for (std::size_t code = 1; operation == Operation::rounded && code < a.entries.size(); ++code)
        if (const Numeric number = numbers[static_cast<Code>(code)];
            number.is_real() && !(std::abs(number.real()) < 0x1p63))
            return std::nullopt;
    if (operation == Operation::logical_not) {
        Vector out = truth_vector(0, false);
        out.codes = map_pairs(a, a, rows, [=](Code x, Code) { return numbers[x].holds() ? false_code : true_code; });
        return out;
    }
    return map_to_numbers<true>(a, a, rows, [=](Code x, Code) { return conversion_of(operation, numbers[x]); });
}

std::optional<Vector> apply_call(const store::NativeCall& call, const Vector& a, const Selection& rows) {
    std::string scratch;
    bool is_left_to_sqlite = false;
    const auto mapped = [&](Code code, const auto& keep) -> decltype(keep(store::Value())) {
        if (is_left_to_sqlite) return {};
        const std::optional<store::Value> result = call.compute(a.entry(code), scratch);
        if (result) return keep(*result);
        is_left_to_sqlite = true;
        return {};
    };
    Vector out;
    if (call.gives_text) {
        const auto append = [&out](const store::Value& text) { return out.append(text); };
        out.entries.reserve(std::min(a.entries.size(), rows.size() + 1));
        out.codes = map_pairs(a, a, rows, [&](Code x, Code) { return mapped(x, append); });
    } else {
        const auto as_number = [](const store::Value& number) {
            return number.type == ValueType::real ? Numeric::of(number.real) : Numeric{number.type, number.integer};
        };
        out = map_to_numbers<true>(a, a, rows, [&](Code x, Code) { return mapped(x, as_number); });
    }
    return is_left_to_sqlite ? std::nullopt : std::optional(std::move(out));
}

std::optional<Vector> apply_arithmetic(Operation operation, const Vector& a, const Vector& b, const Selection& rows) {
    if (!a.holds_numbers() || !b.holds_numbers()) return std::nullopt;
    if (operation == Operation::add) return map_arithmetic<Operation::add, false>(a, b, rows);
    if (operation == Operation::subtract) return map_arithmetic<Operation::subtract, false>(a, b, rows);
    if (operation == Operation::multiply) return map_arithmetic<Operation::multiply, false>(a, b, rows);
    const bool are_integers = a.holds_only(ValueType::integer) && b.holds_only(ValueType::integer);
    if (operation == Operation::remainder) {
        if (!are_integers) return std::nullopt;  // % and weir_remainder() differ for REALs
        return map_arithmetic<Operation::remainder, true>(a, b, rows);
    }
    return are_integers ? map_arithmetic<Operation::divide, true>(a, b, rows)
                        : map_arithmetic<Operation::divide, false>(a, b, rows);
}

Vector pick_extremes(Operation operation, const Vector& a, const Vector& b, const Selection& rows) {
    const int direction = operation == Operation::greatest ? 1 : -1;
    const bool are_integers = a.holds_only(ValueType::integer) && b.holds_only(ValueType::integer);
    const auto order_of = [&](Code x, Code y) {
        if (are_integers) return (b.entries[y] > a.entries[x]) - (b.entries[y] < a.entries[x]);
        return store::order_of(b.entry(y), a.entry(x));
    };
    // Of equal values, such as 1 and 1.0, the first is taken.
    Vector out;
    out.codes.resize(a.codes.size());
    std::vector<Code> copied_a(a.entries.size()), copied_b(b.entries.size());
    for (const Code row : rows) {
        const Code x = a.codes[row], y = b.codes[row];
        const bool takes_b = x == 0 || (y != 0 && order_of(x, y) * direction > 0);
        Code& copied = takes_b ? copied_b[y] : copied_a[x];
        if (copied == 0) copied = out.append(takes_b ? b.entry(y) : a.entry(x));
        out.codes[row] = copied;
    }
    return out;
}

std::optional<Vector> apply_to_decimals(Operation operation, const Vector& a, const Vector& b, const Selection& rows) {
    using record::ExactNumber;
    constexpr std::size_t held_bytes_max = 64;  // longer ones are left to SQLite, whose results count against a limit
    if (!a.holds_only(ValueType::text) || !b.holds_only(ValueType::text)) return std::nullopt;
    Vector out;
    bool is_left_to_sqlite = false;
    std::vector<Code> codes = map_pairs(a, b, rows, [&](Code x, Code y) -> Code {
        const std::optional<ExactNumber> left = ExactNumber::of_held(a.text(x)),
                                         right = ExactNumber::of_held(b.text(y));
        if (!left || !right || is_left_to_sqlite) return 0;
        const ExactNumber result = operation == Operation::exact_add        ? *left + *right
                                   : operation == Operation::exact_subtract ? *left - *right
                                                                            : *left * *right;
        const std::string held = result.held();
        is_left_to_sqlite = !result.fits() || held.size() > held_bytes_max;
        return out.append(store::Value::of(std::string_view(held)));
    });
    out.codes = std::move(codes);
    return is_left_to_sqlite ? std::nullopt : std::optional(std::move(out));
}

std::optional<ScaledDecimals> scale_decimals(const Vector& held, const Selection& rows) {
    if (!held.holds_only(ValueType::text)) return std::nullopt;
    ScaledDecimals out;
    out.units.type = ValueType::integer;
    // An entry that was appended later has no integer.
    if (held.units.size() == held.entries.size() && held.units_exponent <= 0 && held.units_exponent % 2 == 0)
        return ScaledDecimals{{{held.codes, held.units, {}}, ValueType::integer, {}}, held.units_exponent};
    out.units.entries.reserve(std::min(held.entries.size(), rows.size() + 1));
    bool fits = true;
    out.units.codes = map_pairs(held, held, rows, [&](Code code, Code) -> Code {
        std::int64_t units = 0;
        int exponent = 0;
        fits = fits && record::read_short_held(held.text(code), units, exponent);
        if (fits && exponent < out.exponent) {
            fits = shift_entries(out.units, out.exponent - exponent);
            out.exponent = exponent;
        }
        fits = fits && shift_units(units, exponent - out.exponent);
        return out.units.append_number(units);
    });
    return fits ? std::optional(std::move(out)) : std::nullopt;
}

std::optional<ScaledDecimals> apply_to_scaled(Operation operation, const ScaledDecimals& a, const ScaledDecimals& b,
                                              const Selection& rows) {
    constexpr int exponent_min = -100;  // far from the most digits that a DECIMAL may have
    ScaledDecimals out{{}, std::min(a.exponent, b.exponent)};
    if (operation == Operation::exact_multiply) {
        out = {map_arithmetic<Operation::multiply, false>(a.units, b.units, rows), a.exponent + b.exponent};
    } else {
        Vector shifted;
        if (a.exponent != b.exponent) shifted = (a.exponent > b.exponent ? a : b).units;
        if (!shift_entries(shifted, std::abs(a.exponent - b.exponent))) return std::nullopt;
        const Vector& left = a.exponent > out.exponent ? shifted : a.units;
        const Vector& right = b.exponent > out.exponent ? shifted : b.units;
        out.units = operation == Operation::exact_add ? map_arithmetic<Operation::add, false>(left, right, rows)
                                                      : map_arithmetic<Operation::subtract, false>(left, right, rows);
    }
    // An overflow has left a REAL.
    const bool fits = out.units.holds_only(ValueType::integer) && out.exponent >= exponent_min;
    return fits ? std::optional(std::move(out)) : std::nullopt;
}

std::optional<Vector> compare_vectors(unsigned orders, const Vector& a, const Vector& b, const Selection& rows) {
    const auto truth_of = [orders](int order) {
        return static_cast<Code>(false_code + (orders >> (1 + (order > 0) - (order < 0)) & 1));
    };
    Vector out = truth_vector(0, false);
    if (a.holds_only(ValueType::text) && b.holds_only(ValueType::text)) {
        out.codes = map_pairs(a, b, rows, [&](Code x, Code y) { return truth_of(a.text(x).compare(b.text(y))); });
        return out;
    }
    if (!a.holds_numbers() || !b.holds_numbers()) return std::nullopt;
    out.codes = map_pairs(a, b, rows, [&, left = NumericEntries(a), right = NumericEntries(b)](Code x, Code y) {
        const Numeric m = left[x], n = right[y];
        if (!m.is_real() && !n.is_real()) return truth_of((m.bits > n.bits) - (m.bits < n.bits));
        // An integer may have been rounded to the REAL that it is compared with.
        if (m.real() != n.real()) return truth_of(m.real() < n.real() ? -1 : 1);
        return truth_of(store::order_of(a.entry(x), b.entry(y)));
    });
    return out;
}

void connect_truths(const Vector& condition, bool decisive, Selection& rows, Vector& out) {
    const std::vector<std::uint8_t> truths = truths_of(condition);
    const Code deciding = decisive ? true_code : false_code, neutral = decisive ? false_code : true_code;
    std::size_t open = 0;
    for (const Code row : rows) {
        const Code truth = truths[condition.codes[row]], before = out.codes[row];
        out.codes[row] = truth == neutral ? before : truth;
        rows[open] = row;
        open += truth != deciding ? 1 : 0;
    }
    rows.resize(open);
}

Selection take_rows(const Vector& values, bool must_hold, Selection& rows) {
    const std::vector<std::uint8_t> truths = must_hold ? truths_of(values) : std::vector<std::uint8_t>();
    Selection taken(rows.size());
    std::size_t count = 0, open = 0;
    for (const Code row : rows) {
        const std::size_t takes = (must_hold ? truths[values.codes[row]] == true_code : values.codes[row] != 0) ? 1 : 0;
        taken[count] = rows[open] = row;
        count += takes;
        open += 1 - takes;
    }
    taken.resize(count);
    rows.resize(open);
    return taken;
}

void copy_rows(const Vector& from, const Selection& rows, Vector& to) {
    std::vector<Code> copied(from.entries.size());
    for (const Code row : rows) {
        const Code code = from.codes[row];
        if (copied[code] == 0 && code != 0) copied[code] = to.append(from.entry(code));
        to.codes[row] = copied[code];
    }
}

}  // namespace weir::query
