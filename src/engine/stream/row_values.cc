#include "stream/row_values.h"

#include "base/wire.h"
#include "stream/row_key.h"

#include <array>
#include <cmath>
#include <cstring>

namespace weir::stream {

void append_row_value(std::string& row, const store::Value& value) {
    const bool is_nan = value.type == store::ValueType::real && std::isnan(value.real);
    const store::ValueType type = is_nan ? store::ValueType::null : value.type;
    if (type == store::ValueType::null) return row.push_back(static_cast<char>(type));
    const bool is_text = type >= store::ValueType::text;
    // The first four bytes of the number are also a length.
    const le64 number(is_text ? std::uint64_t{value.text.size()}
                      : type == store::ValueType::real
                          ? std::bit_cast<std::uint64_t>(value.real == 0 ? 0.0 : value.real)
                          : static_cast<std::uint64_t>(value.integer));
    std::array<char, 1 + sizeof number> head{static_cast<char>(type)};
    std::memcpy(head.data() + 1, &number, sizeof number);
    row.append(head.data(), is_text ? 1 + sizeof(le32) : head.size());
    if (is_text) row += value.text;
}

Status read_row(std::string_view row, std::vector<store::Value>& values) {
    WireReader in(row);
    while (!in.at_end()) {
        store::Value& value = values.emplace_back();
        value.type = static_cast<store::ValueType>(in.u8());
        if (value.type == store::ValueType::integer) value.integer = in.i64();
        if (value.type == store::ValueType::real) value.real = std::bit_cast<double>(in.u64());
        if (value.type >= store::ValueType::text) value.text = in.bytes();
    }
    return in.ok() ? Status() : Error{Errc::corrupt, "a row in the state of a view is malformed"};
}

store::Value whole_if_possible(const store::Value& value) {
    const bool is_whole =
        value.type == store::ValueType::real && value.real == std::floor(value.real) && std::abs(value.real) < 0x1p63;
    return is_whole ? store::Value::of(static_cast<std::int64_t>(value.real)) : value;
}

std::string affinity_in_row_view(const std::string& type) {
    return type == "TEXT" || type == "INTEGER" || type == "REAL" || type == "TIMESTAMP" || type == "BOOLEAN" ? type
                                                                                                             : "";
}

store::Value as_stored(const store::Value& value, std::string_view type) {
    if (type.empty()) return value;
    if (type != "REAL") return whole_if_possible(value);
    return value.type == store::ValueType::integer ? store::Value::of(static_cast<double>(value.integer)) : value;
}

std::string key_of_columns(RowValues row, const std::vector<std::size_t>& columns) {
    std::string key;
    for (const std::size_t c : columns)
        append_key_value(key, whole_if_possible(row[c]));
    return key;
}

}  // namespace weir::stream
