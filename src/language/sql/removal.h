// What a new definition takes from a stream or a table. The archive marks such a change, and PROTECTED refuses it.
#pragma once

#include "record/stream.h"
#include "sql/statement.h"

#include <string>
#include <vector>

namespace weir::sql {

struct Loss {
    std::vector<std::string> columns = {};
    bool has_shorter_retain = false, has_lower_max = false;

    bool any() const { return !columns.empty() || has_shorter_retain || has_lower_max; }
};

// Columns are compared by their numbers, so a renamed one is not lost.
inline Loss loss_between(const record::Stream& before, const CreateStream& next) {
    Loss loss;
    for (const record::Column& column : before.schema.columns)
        if (column.number > 0 && next.schema.numbered(column.number) < 0) loss.columns.push_back(column.name);
    loss.has_shorter_retain = next.retain_ms < before.retain_ms;
    loss.has_lower_max = next.retain_bytes >= 0 && (before.retain_bytes < 0 || next.retain_bytes < before.retain_bytes);
    return loss;
}

}  // namespace weir::sql
