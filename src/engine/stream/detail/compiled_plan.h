// What every operator of a view makes of its plan before the first event. Private to stream/.
#pragma once

#include "base/limits.h"
#include "base/result.h"
#include "store/expression.h"
#include "stream/aggregation.h"
#include "stream/detail/aggregate.h"
#include "stream/detail/key_plan.h"
#include "stream/detail/row_expressions.h"

#include <cstddef>
#include <memory>

namespace weir::stream::detail {

constexpr std::size_t evaluated_bytes_max = 16 * limits::mib;  // what expressions make of the rows of one process()

struct CompiledPlan {
    KeyPlan keys;
    AggregateLayout aggregates;
    // Null where the plan has none.
    std::unique_ptr<store::Expression> where;
    std::unique_ptr<store::Expression> values;  // keys, then arguments
    std::unique_ptr<RowExpressions> of_rows;
};

// Errors: invalid_argument, forbidden.
Result<CompiledPlan> compile_plan(const record::Schema& schema, const AggregationPlan& plan);

}  // namespace weir::stream::detail
