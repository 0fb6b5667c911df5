#include "query/scan_range.h"

#include <algorithm>
#include <cmath>

namespace weir::query {

void IntegerRange::narrow(store::Comparison op, const store::Value& value) {
    using store::Comparison;
    // Beyond 2^53 a double stands for several integers; nobody prunes by such a thing.
    constexpr double exact = 9'007'199'254'740'992.0;
    const bool is_real = value.type == store::ValueType::real;
    if (is_real ? !(std::abs(value.real) < exact) : value.type != store::ValueType::integer) return;
    const std::int64_t below = is_real ? static_cast<std::int64_t>(std::floor(value.real)) : value.integer;
    const std::int64_t above = is_real ? static_cast<std::int64_t>(std::ceil(value.real)) : value.integer;
    if ((op == Comparison::eq && below != above) || (op == Comparison::gt && below == INT64_MAX) ||
        (op == Comparison::lt && above == INT64_MIN)) {
        *this = {1, 0};
        return;
    }
    if (op == Comparison::eq || op == Comparison::ge) least = std::max(least, above);
    if (op == Comparison::eq || op == Comparison::le) greatest = std::min(greatest, below);
    if (op == Comparison::gt) least = std::max(least, below + 1);
    if (op == Comparison::lt) greatest = std::min(greatest, above - 1);
}

}  // namespace weir::query
