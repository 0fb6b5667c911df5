#include "flow/waiting_rows.h"

#include "flow/row_changes.h"

#include <algorithm>
#include <utility>

namespace weir::apply {

void WaitingRows::add(std::string_view key, std::span<const store::Value> row) {
    const std::size_t begin = bytes_.size();
    bytes_ += key;
    for (const store::Value& value : row)
        append_row_value(bytes_, value);
    places_.push_back({begin, static_cast<std::uint32_t>(key.size()),
                       static_cast<std::uint32_t>(bytes_.size() - begin - key.size())});
}

Status WaitingRows::take(const OnRow& on_row) {
    const std::string bytes = std::exchange(bytes_, {});
    std::vector<Place> places = std::exchange(places_, {});
    const auto key_of = [&bytes](const Place& place) { return std::string_view(&bytes[place.begin], place.key_bytes); };
    std::ranges::stable_sort(places, {}, key_of);
    std::vector<store::Value> row;
    for (std::size_t i = 0; i < places.size(); ++i) {
        const std::string_view key = key_of(places[i]);
        if (i + 1 < places.size() && key_of(places[i + 1]) == key) continue;
        row.clear();
        TRY(read_row({key.end(), places[i].row_bytes}, row));
        TRY(on_row(key, row));
    }
    return {};
}

}  // namespace weir::apply
