// HAVING and computed columns over the rows of groups, a batch of rows at a time. Private to stream/.
//
// An expression reads the row's slots under the names of row_term(): one column for a slot whose type the plan tells,
// else a tag and a column for each type, between which a CASE chooses.
#pragma once

#include "base/result.h"
#include "record/columns.h"
#include "store/expression.h"
#include "store/value.h"
#include "stream/aggregation.h"

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace weir::stream::detail {

// The columns that such expressions read.
record::Schema row_schema(const record::Schema& schema, const AggregationPlan& plan);

class RowExpressions {
  public:
    // The plan has HAVING or a computed column. Errors: invalid_argument, forbidden, as store::Expression::compile.
    static Result<std::unique_ptr<RowExpressions>> compile(const record::Schema& schema, const AggregationPlan& plan,
                                                           store::ResultBounds bounds);

    // Copies what the expressions read.
    void add(const std::vector<store::Value>& row);
    void clear() { batch_.reset(schema_); }
    std::size_t rows() const { return batch_.rows; }
    std::size_t bytes() const { return batch_.bytes.size(); }
    // For each row added since the last call, in order: whether it satisfies HAVING, and its computed columns, which
    // are valid inside the call. Errors: io, and what on_row returns.
    using OnResult = std::function<Status(std::size_t row, bool passes, std::span<const store::Value> computed)>;
    Status evaluate(const OnResult& on_row);

  private:
    RowExpressions() = default;

    bool has_having_ = false;                               // the first of the expressions
    std::vector<std::optional<record::ColumnType>> slots_;  // nullopt: of any type
    record::Schema schema_;
    std::unique_ptr<store::Expression> expression_;
    record::ColumnBatch batch_;
    store::Evaluated evaluated_;
};

}  // namespace weir::stream::detail
