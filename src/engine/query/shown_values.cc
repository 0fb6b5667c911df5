#include "query/shown_values.h"

#include "query/row_source.h"

namespace weir::query {

const std::vector<store::Value>& ShownValues::of(const std::vector<store::Value>& held) {
    if (held_.empty()) return held;
    shown_ = held;
    for (Held& one : held_) {
        store::Value& value = shown_.at(one.column);
        if (value.type != (one.digits ? store::ValueType::text : store::ValueType::integer)) continue;
        one.text =
            one.digits ? record::shown_decimal(value.text, *one.digits) : record::format_microseconds(value.integer);
        value = store::Value::of(std::string_view(one.text));
    }
    return shown_;
}

void hold_values(TableColumns& columns, OwnedRows& rows) {
    for (std::size_t c = 0; c < columns.size(); ++c) {
        if (columns[c].second == record::microseconds_type) {
            columns[c].second = "INTEGER";
            for (std::vector<OwnedValue>& row : rows)
                if (const auto us = record::parse_microseconds(row[c].text)) row[c] = own(store::Value::of(*us));
        }
        if (!record::DecimalType::named(columns[c].second)) continue;
        columns[c].second = "TEXT";
        for (std::vector<OwnedValue>& row : rows)
            if (const auto number = record::ExactNumber::parse(row[c].text)) row[c].text = number->held();
    }
}

}  // namespace weir::query
