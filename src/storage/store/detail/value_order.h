// SQLite's order of values: NULL, numbers, text by its bytes, blobs. Private to store/.
#pragma once

#include "store/value.h"

namespace weir::store::detail {

// Below zero: `a` comes first.
inline int compare_values(const Value& a, const Value& b) {
    if (a.type == ValueType::integer && b.type == a.type) return (a.integer > b.integer) - (a.integer < b.integer);
    const auto rank = [](const Value& v) {
        return static_cast<int>(v.type == ValueType::real ? ValueType::integer : v.type);
    };
    if (rank(a) != rank(b)) return rank(a) - rank(b);
    if (a.type == ValueType::text || a.type == ValueType::blob) {
        const int order = a.text.compare(b.text);
        return order < 0 ? -1 : order > 0 ? 1 : 0;
    }
    // A long double holds every 64-bit integer.
    const auto number = [](const Value& v) {
        return v.type == ValueType::real ? static_cast<long double>(v.real) : static_cast<long double>(v.integer);
    };
    return number(a) < number(b) ? -1 : number(a) > number(b) ? 1 : 0;
}

}  // namespace weir::store::detail
