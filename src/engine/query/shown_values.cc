#include "query/shown_values.h"

namespace weir::query {

const std::vector<store::Value>& ShownValues::of(const std::vector<store::Value>& held) {
    if (decimals_.empty()) return held;
    shown_ = held;
    for (Decimal& decimal : decimals_) {
        store::Value& value = shown_.at(decimal.column);
        if (value.type == store::ValueType::text)
            value.text = decimal.digits = record::shown_decimal(value.text, decimal.type);
    }
    return shown_;
}

void hold_values(TableColumns& columns, OwnedRows& rows) {
    for (std::size_t c = 0; c < columns.size(); ++c) {
        if (!record::DecimalType::named(columns[c].second)) continue;
        columns[c].second = "TEXT";
        for (std::vector<OwnedValue>& row : rows)
            if (const auto number = record::ExactNumber::parse(row[c].text)) row[c].text = number->held();
    }
}

}  // namespace weir::query
