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
#include "stream/operator.h"

#include <algorithm>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::stream::detail {

// Calls on_row(at, i) for each rows[at], which is then row i of `evaluated`. Takes `step` rows at a time, or fewer if
// their results are too large. `expression` may be null.
Status evaluate_in_parts(store::Expression* expression, const record::ColumnBatch& batch,
                         std::span<const std::uint32_t> rows, std::size_t step, store::Evaluated& evaluated,
                         const auto& on_row) {
    for (std::size_t from = 0; from < rows.size();) {
        const auto some = rows.subspan(from, std::min(step, rows.size() - from));
        Status done = expression != nullptr ? expression->evaluate(batch, some, evaluated) : Status();
        if (!done && done.error().code == Errc::overloaded) {
            step = (some.size() + 1) / 2;
            continue;
        }
        TRY(std::move(done));
        if (expression != nullptr) evaluated.count_failures();
        for (std::size_t i = 0; i < some.size(); ++i, ++from)
            TRY(on_row(from, i));
    }
    return {};
}

// The columns that such expressions read.
record::Schema row_schema(const record::Schema& schema, const AggregationPlan& plan);

// A row whose values are its own. It moves with its texts: a vector gives its buffer on.
struct OwnedRow {
    std::string key;
    std::vector<store::Value> values;
    std::vector<std::string> texts;  // that the values point to
    void own_texts();
};

// Gives a view's rows on, through HAVING and computed columns where there are any.
class RowWriter {
  public:
    // Errors: invalid_argument, forbidden, as store::Expression::compile.
    static Result<std::unique_ptr<RowWriter>> compile(const record::Schema& schema, const AggregationPlan& plan,
                                                      store::ResultBounds bounds);

    // Both must live until flush(). Forgets what an error left.
    void begin(const OnRow& on_row, const OnGone& on_gone);
    // The row may wait for flush(). Errors of both: io, and those of the callbacks.
    Status write(std::string_view key, const std::vector<store::Value>& row);
    Status flush();

  private:
    void add_to_batch(const std::vector<store::Value>& row);
    void clear();

    bool has_having_ = false;                               // the first of the expressions
    std::vector<std::optional<record::ColumnType>> slots_;  // nullopt: of any type
    record::Schema schema_;
    std::unique_ptr<store::Expression> expression_;  // null: the plan has neither HAVING nor a computed column
    const OnRow* on_row_ = nullptr;
    const OnGone* on_gone_ = nullptr;
    std::vector<OwnedRow> pending_;
    std::size_t pending_bytes_ = 0;
    record::ColumnBatch batch_;  // what the expressions read of pending_
    store::Evaluated evaluated_;
};

}  // namespace weir::stream::detail
