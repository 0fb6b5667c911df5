#include "parquet/values.h"

#include "parquet/detail/column_values.h"

#include <algorithm>
#include <deque>
#include <vector>

namespace weir::parquet {

Status read_rows(const Source& source, const Footer& footer,
                 const std::function<Status(std::span<const PlainValue>)>& on_row) {
    if (footer.schema.size() != footer.columns.size() + 1 ||
        std::ranges::any_of(footer.columns, &Footer::Column::is_repeated))
        return Error{Errc::corrupt, "a Parquet file has nested columns"};
    std::vector<PlainValue> values(footer.columns.size());
    for (const Footer::RowGroup& group : footer.row_groups) {
        std::size_t held_bytes = 0;
        std::deque<detail::ColumnValues> columns;
        for (std::size_t c = 0; c < values.size(); c++) {
            const detail::ValueLevels most{footer.columns[c].is_required ? 0U : 1U, 0};
            columns.emplace_back(source, footer.columns[c], group.chunks[c], most, held_bytes);
        }
        for (std::size_t row = 0; row < group.rows; row++) {
            for (std::size_t c = 0; c < values.size(); c++)
                values[c] = TRY(columns[c].next());
            TRY(on_row(values));
        }
    }
    return {};
}

}  // namespace weir::parquet
