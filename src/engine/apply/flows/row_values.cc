#include "apply/flows/row_values.h"

#include "apply/flows/follower.h"
#include "base/wire.h"
#include "stream/operator.h"
#include "stream/row_key.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <cstdint>
#include <cstring>

namespace weir::apply {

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

std::string with_key(std::string_view key, std::string_view row) {
    std::string both;
    WireWriter(both).bytes(key);
    return both.append(row);
}

std::pair<std::string_view, std::string_view> key_and_row(std::string_view both) {
    WireReader in(both);
    const std::string_view key = in.bytes();
    return {key, in.take(in.left())};
}

Result<StateItems> read_items(stream::Timeline& state, const std::string& key, std::string_view from,
                              std::size_t count_max, std::size_t bytes_max) {
    StateItems items;
    std::size_t bytes = 0;
    TRY(state.for_each_name(key, from, [&](const stream::Timeline::Item& item) -> Result<bool> {
        items.emplace_back(item.name, item.value);
        bytes += item.name.size() + item.value.size();
        return items.size() < count_max && bytes < bytes_max;
    }));
    return items;
}

Status for_each_item(stream::Timeline& state, stream::StateDrafts& drafts, const std::string& key,
                     const std::function<Result<bool>(StateItems::value_type&)>& on_item, std::string from) {
    for (std::size_t count = 2;; count = std::min(4 * count, slice_rows_max)) {
        StateItems items = TRY(read_items(state, key, from, count, slice_bytes_max));
        if (items.empty()) return {};
        from = items.back().first + '\0';
        for (StateItems::value_type& item : items)
            if (!TRY(on_item(item))) return {};
        TRY(spill_if_large(state, drafts));
    }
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
        stream::append_key_value(key, whole_if_possible(row[c]));
    return key;
}

void reverse_order(std::string& key, std::size_t from) {
    for (; from < key.size(); ++from)
        key[from] = static_cast<char>(~key[from]);
}

void append_order(std::string& key, RowValues row, const std::vector<sql::RowSort>& order) {
    for (const sql::RowSort& sort : order) {
        if (row[sort.column].type == store::ValueType::null) {
            key += sort.has_nulls_first ? '\x00' : '\xff';
            continue;
        }
        const std::size_t from = key.size();
        stream::append_key_value(key, whole_if_possible(row[sort.column]));
        if (sort.is_descending) reverse_order(key, from);
    }
}

Status view_key_values(const record::Stream& view, std::string_view stored, std::vector<store::Value>& values,
                       std::vector<std::string>& scratch) {
    const bool is_key = stream::row_key_values(stored, values, scratch);
    if (view.view && view.view->has_windows)
        values.insert(values.begin(), store::Value::of(stream::row_window_start(stored).value_or(0)));
    if (is_key && values.size() == view.primary_key.size()) return {};
    return make_error(Errc::corrupt, "a key of view ", view.name, " cannot be read");
}

}  // namespace weir::apply
