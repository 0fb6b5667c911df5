// Gives a view's rows on, through HAVING and computed columns where there are any. Private to stream/.
#pragma once

#include "base/result.h"
#include "store/value.h"
#include "stream/detail/row_expressions.h"
#include "stream/operator.h"

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace weir::stream::detail {

// A row whose values are its own. It moves with its texts: a vector gives its buffer on.
struct OwnedRow {
    std::string key;
    std::vector<store::Value> values;
    std::vector<std::string> texts;  // that the values point to
    void own_texts();
    std::size_t bytes() const;
};

class RowWriter {
  public:
    // All must outlive it. `expressions`: null where the plan has neither HAVING nor a computed column.
    RowWriter(RowExpressions* expressions, const OnRow& on_row, const OnGone& on_gone);

    // The row may wait for flush().
    Status write(std::string_view key, const std::vector<store::Value>& row);
    Status flush();

  private:
    RowExpressions* expressions_;
    const OnRow& on_row_;
    const OnGone& on_gone_;
    std::vector<OwnedRow> pending_;
    std::size_t bytes_ = 0;
};

}  // namespace weir::stream::detail
