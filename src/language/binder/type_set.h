// The type of an expression while it is bound: the set of types that its values can have. NULL is the empty set, and
// the branches of CASE have the union of theirs.
#pragma once

#include "record/exact_number.h"
#include "types/type.h"

#include <algorithm>
#include <cstdint>
#include <string_view>

namespace weir::sql::binder {

// What a value is in arithmetic with times.
enum class Measure : std::uint8_t { other, number, duration, date, time };

struct TypeSet {
    static constexpr std::uint32_t microseconds_bit = 1U << 26;
    static constexpr std::uint32_t value_bits = 0xffff | microseconds_bit;  // the others are marks
    static constexpr std::uint32_t decimal_bit = 1U << 15, old_decimal_bit = 1U << 25;
    static constexpr std::uint32_t uuid_bit = 1U << 30;
    std::uint32_t bits = 0;
    std::uint8_t precision = 0, scale = 0;  // of a DECIMAL, as in record::DecimalType

    constexpr TypeSet operator|(TypeSet other) const {
        const bool both_have_digits = has({decimal_bit}) && other.has({decimal_bit});
        const bool differ = both_have_digits && (precision != other.precision || scale != other.scale);
        const bool mixes_uuids = !is_null() && !other.is_null() && has({uuid_bit}) != other.has({uuid_bit});
        return {(bits | other.bits) & ~(mixes_uuids ? uuid_bit : 0),
                differ ? std::uint8_t{0} : std::max(precision, other.precision), std::max(scale, other.scale)};
    }
    constexpr TypeSet operator&(TypeSet other) const { return {bits & other.bits}; }
    constexpr TypeSet without(TypeSet other) const { return {bits & ~other.bits, precision, scale}; }
    constexpr bool has(TypeSet other) const { return (bits & other.bits) != 0; }
    constexpr bool is_null() const { return (bits & value_bits) == 0; }
    // Whether it has some of these types, and no others.
    constexpr bool is(TypeSet these) const { return !is_null() && without(these).is_null(); }

    bool is_number() const;  // that SQLite holds as one, so not a DECIMAL
    bool is_old_decimal() const { return has({old_decimal_bit}) && is_number(); }
    bool is_surely_real() const;  // SQLite holds no value of it as an integer
    bool is_text() const;         // not a literal, and not from JSON
    bool is_json() const;         // each value is text or a number, as it came
    bool is_time() const;         // it is compared as a time
    bool is_mixed_time() const { return is_time() && may_be_text(); }
    bool is_pure_time() const { return is_time() && !may_be_text(); }
    bool may_be_text() const;
    Measure measure() const;
};

namespace of {

inline constexpr TypeSet integer{1U << 0};
inline constexpr TypeSet real{1U << 1};
inline constexpr TypeSet boolean{1U << 2};
inline constexpr TypeSet text{1U << 3};
inline constexpr TypeSet literal{1U << 4};  // text in quotes: it takes the type of what it meets
inline constexpr TypeSet moment{1U << 5};   // text that datetime() wrote
inline constexpr TypeSet stamp{1U << 6};
inline constexpr TypeSet instant{1U << 7};  // a time that is shown as milliseconds: ts + 1
inline constexpr TypeSet date{1U << 8};
inline constexpr TypeSet clock{1U << 9};
inline constexpr TypeSet interval{1U << 10};  // together with `real`: it may have a fraction
inline constexpr TypeSet json{1U << 11};
inline constexpr TypeSet any{1U << 12};
inline constexpr TypeSet blob{1U << 13};
inline constexpr TypeSet other{1U << 14};
inline constexpr TypeSet decimal{TypeSet::decimal_bit};
inline constexpr TypeSet microseconds{TypeSet::microseconds_bit};  // a TIMESTAMP(6)

// Marks, which say more about the values.
inline constexpr TypeSet timely{1U << 16};    // compared as a time
inline constexpr TypeSet unsure{1U << 17};    // may be text, whatever else the set has
inline constexpr TypeSet computed{1U << 18};  // not stored: a result shows a BOOLEAN as 1, and JSON as a string
inline constexpr TypeSet stated{1U << 19};    // an interval that was written as one: what it is added to is a time
inline constexpr TypeSet scaled{1U << 20};    // an interval in another unit: (b - a) / 1000
inline constexpr TypeSet spelled{1U << 21};   // made from a value in which true had become 1
inline constexpr TypeSet local{1U << 22};     // made from what a local clock shows
inline constexpr TypeSet wide{1U << 23};      // a REAL that may be an integer which no REAL holds
// INTEGER and REAL branches. Each value stays as it is, until it is divided or stored.
inline constexpr TypeSet promoted{1U << 24};
// A REAL from a column that version 0.3 declared as DECIMAL.
inline constexpr TypeSet old_decimal{TypeSet::old_decimal_bit};
inline constexpr TypeSet given{1U << 27};  // made from an exact parameter (equality.h)
inline constexpr TypeSet days{1U << 28};   // a number of days: date - date
// A number whose quotient keeps its fraction, even where SQLite holds it as an integer.
inline constexpr TypeSet fractional{1U << 29};
// Text in which every UUID has one spelling. A union keeps the mark only if both sides have it.
inline constexpr TypeSet uuid{TypeSet::uuid_bit};

inline constexpr TypeSet number = integer | real;
inline constexpr TypeSet timestamp = stamp | timely;
inline constexpr TypeSet condition = boolean | computed;
inline constexpr TypeSet unknown = other | unsure;

}  // namespace of

inline bool TypeSet::is_number() const {
    return is(of::number | of::boolean | of::interval);
}
inline bool TypeSet::is_surely_real() const {
    return is(of::real) && !has(of::fractional);
}
inline bool TypeSet::is_text() const {
    return has(of::text | of::moment) && is(of::text | of::moment | of::literal);
}
inline bool TypeSet::is_json() const {
    return has(of::json | of::any);
}
inline bool TypeSet::is_time() const {
    return has(of::timely);
}
inline bool TypeSet::may_be_text() const {
    return has(of::text | of::literal | of::moment | of::date | of::clock | of::json | of::any | of::unsure);
}

TypeSet set_of(types::Type type);
// From and to the names in a TableShape (rewrite.h).
TypeSet set_named(std::string_view name);
std::string name_of(TypeSet set);

}  // namespace weir::sql::binder
