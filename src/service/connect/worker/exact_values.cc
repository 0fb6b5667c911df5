#include "connect/worker/exact_values.h"

#include "record/subtypes.h"
#include "record/time.h"
#include "record/time_math.h"

#include <string>
#include <string_view>

namespace weir::connect {

ExactValues::ExactValues(const record::Schema& schema) : schema_(schema) {
    as_json_.on_error = schema.on_error;
    as_json_.registered = schema.registered;
    for (std::size_t c = 0; c < schema.columns.size(); c++) {
        const record::Column& column = schema.columns[c];
        if (column.subtype != record::Subtype::decimal && column.subtype != record::Subtype::microseconds) continue;
        columns_.push_back(c);
        record::Column& token = as_json_.columns.emplace_back();
        const bool is_member = column.source == record::ColumnSource::value;
        token.type = is_member ? record::ColumnType::json : record::ColumnType::text;
        if (column.source == record::ColumnSource::timestamp) token.type = column.type;
        token.path = column.path;
        token.source = column.source;
        token.header = column.header;
    }
}

void ExactValues::add(const record::StoredEvent& event) {
    if (!columns_.empty()) decoder_.decode_stored(as_json_, event, tokens_);
}

void ExactValues::finish(Rows& rows) const {
    for (std::size_t r = 0; r < rows.rows.size(); r++) {
        for (std::size_t t = 0; t < columns_.size(); t++) {
            store::Value& cell = rows.cells[r * schema_.columns.size() + columns_[t]];
            const bool has_token = record::is_sliced(as_json_.columns[t].type) && tokens_.columns[t].present[r] != 0;
            const std::string_view token = has_token ? tokens_.text(t, r) : "";
            if (cell.type == store::ValueType::real) {
                const record::NumberFormat format = schema_.columns[columns_[t]].number_format;
                cell = store::Value::of(rows.keep(record::digits_of(token, format, cell.real)));
            } else if (cell.type == store::ValueType::integer && record::is_calendar_time(cell.integer)) {
                const std::int64_t below_ms = record::microseconds_of(token, cell.integer) - cell.integer * 1000;
                if (below_ms == 0) continue;
                std::string time = record::format_rfc3339(cell.integer);
                time.insert(time.size() - 1, std::to_string(1000 + below_ms).substr(1));  // before the Z
                cell = store::Value::of(rows.keep(time));
            }
        }
    }
}

}  // namespace weir::connect
