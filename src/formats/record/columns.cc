#include "record/columns.h"

namespace weir::record {

const ColumnData& ColumnList::skipped(std::size_t c) const {
    return whole().columns.list_[c];
}

void ColumnBatch::reset(const Schema& schema) {
    columns.resize(schema.columns.size());
    for (ColumnData& column : columns) {
        column.present.clear();
        column.number.clear();
        column.slice.clear();
        column.fallback = {};
        column.is_skipped = false;
    }
    columns.whole = nullptr;
    columns.member = nullptr;
    bytes.clear();
    event_time_ms.clear();
    rows = 0;
}

}  // namespace weir::record
