// Computes terms over DECIMALs on integers, as far as 64 bits reach, so that no step in between writes or reads their
// text. Private to query/.
#pragma once

#include "base/result.h"
#include "pushdown/pushdown.h"
#include "query/scan/vector.h"

#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <vector>

namespace weir::query {

// Whether ScaledTerms computes the term from its operands. It asks for the values of all other terms.
bool is_scaled(const sql::PushedScan::Term& term);
void add_unscaled_operands(const sql::PushedScan& scan, std::size_t term, std::vector<std::size_t>& terms);

// Returns weir_exact_real() of each. nullopt: one of them has too many digits.
std::optional<Vector> reals_of(const ScaledDecimals& decimals);

class ScaledTerms {
  public:
    using Values = std::function<Result<const Vector*>(std::size_t term)>;

    // `scan`, `rows` and the vectors of `values` outlive this object.
    ScaledTerms(const sql::PushedScan& scan, const Selection& rows, Values values)
        : scan_(scan), rows_(rows), values_(std::move(values)) {}

    // Null: 64 bits are not enough, or a function would convert a value or warn. Errors: those of `values`.
    Result<const ScaledDecimals*> of(std::size_t term);

  private:
    Result<std::optional<ScaledDecimals>> compute(std::size_t term);

    const sql::PushedScan& scan_;
    const Selection& rows_;
    const Values values_;
    std::map<std::size_t, std::optional<ScaledDecimals>> known_;
};

}  // namespace weir::query
