#include "definitions/table_key.h"

#include "base/number_text.h"
#include "stream/row_values.h"

#include <bit>
#include <cmath>

namespace weir::apply {

using record::ColumnType;

bool add_to_table_key(const record::Stream& table, TableKey& key, std::size_t part, const store::Value& value) {
    if (part == 0) {
        key.bytes.clear();
        key.moment = {};
    }
    key.last_at = key.bytes.size();
    const ColumnType type = table.schema.columns[static_cast<std::size_t>(table.primary_key[part])].type;
    if (value.type == store::ValueType::null) return false;
    if (value.type == store::ValueType::real && !std::isfinite(value.real)) return false;
    if (record::is_sliced(type)) {
        if (value.type == store::ValueType::integer) append_integer(key.bytes, value.integer);
        if (value.type == store::ValueType::real) append_real(key.bytes, value.real);
        // A zero byte is 00 FF, and 00 00 ends the text.
        std::string_view text = value.text;
        for (std::size_t zero = text.find('\0'); zero != std::string_view::npos; zero = text.find('\0')) {
            key.bytes.append(text.substr(0, zero + 1)).push_back('\xff');
            text.remove_prefix(zero + 1);
        }
        key.bytes.append(text).append(2, '\0');
        return true;
    }
    store::Value number = stream::key_number(value, type);
    if (number.type == store::ValueType::null) return false;
    if (type == ColumnType::real) {
        const double real = number.type == store::ValueType::real ? number.real : static_cast<double>(number.integer);
        append_key_integer(key.bytes, std::bit_cast<std::int64_t>(real == 0 ? 0.0 : real));
        return true;
    }
    if (number.type == store::ValueType::real) {
        if (number.real != std::floor(number.real) || std::abs(number.real) >= 9.2e18) return false;
        number.integer = static_cast<std::int64_t>(number.real);
    }
    if (type == ColumnType::timestamp && part + 1 == table.primary_key.size())
        key.moment.time_ms = number.integer;
    else
        append_key_integer(key.bytes, number.integer);
    return true;
}

bool read_table_key(const record::Stream& table, const record::ColumnBatch& batch, std::uint32_t row, TableKey& key,
                    std::string& scratch) {
    for (std::size_t part = 0; part < table.primary_key.size(); ++part) {
        const auto c = static_cast<std::size_t>(table.primary_key[part]);
        if (!add_to_table_key(table, key, part, stream::cell_value(table.schema.columns[c], batch, c, row, scratch)))
            return false;
    }
    return true;
}

bool table_key_values(const record::Stream& table, std::string_view key, std::vector<store::Value>& values,
                      std::deque<std::string>& scratch) {
    values.clear();
    for (const int column : table.primary_key) {
        const ColumnType type = table.schema.columns[static_cast<std::size_t>(column)].type;
        if (!record::is_sliced(type)) {
            if (key.size() < sizeof(beu64)) return false;
            const std::int64_t number = split_key(key.substr(0, sizeof(beu64))).moment.time_ms;
            values.push_back(type == ColumnType::real ? store::Value::of(std::bit_cast<double>(number))
                                                      : store::Value::of(number));
            key.remove_prefix(sizeof(beu64));
            continue;
        }
        std::string& text = scratch.emplace_back();
        for (bool goes_on = true; goes_on;) {
            const std::size_t zero = key.find('\0');
            if (zero == std::string_view::npos || zero + 1 == key.size()) return false;
            goes_on = key[zero + 1] != '\0';
            text += key.substr(0, zero + (goes_on ? 1 : 0));
            key.remove_prefix(zero + 2);
        }
        values.push_back(type == ColumnType::blob ? store::Value::of_blob(text)
                                                  : store::Value::of(std::string_view(text)));
    }
    return true;
}

std::string table_row_key(const record::Stream& table, const record::ColumnBatch& changes) {
    TableKey key;
    std::string scratch;
    return read_table_key(table, changes, 0, key, scratch) ? whole_key(key) : "";
}

}  // namespace weir::apply
