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
    std::unique_ptr<RowWriter> row_writer;
    // Null where the plan has none.
    std::unique_ptr<store::Expression> where;
    std::unique_ptr<store::Expression> values;  // keys, then arguments
};

// 1 where `sql` is true, else 0; null: `sql` is empty. Errors of both: invalid_argument, forbidden.
Result<std::unique_ptr<store::Expression>> compile_condition(const record::Schema& schema, const std::string& sql,
                                                             int semantics);
Result<CompiledPlan> compile_plan(const record::Schema& schema, const AggregationPlan& plan);

// As open_aggregation(), for a view over sessions.
Result<std::unique_ptr<Operator>> open_sessions(AggregationPlan plan, CompiledPlan compiled, StateReader& state,
                                                std::string prefix);

}  // namespace weir::stream::detail
