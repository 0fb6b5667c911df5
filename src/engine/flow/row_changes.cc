#include "flow/row_changes.h"

#include "base/wire.h"
#include "flow/follower.h"
#include "stream/operator.h"
#include "stream/row_key.h"

#include <algorithm>
#include <cstdint>

namespace weir::apply {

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
