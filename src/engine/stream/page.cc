#include "stream/detail/page.h"

namespace weir::stream::detail {

std::string Page::without_items(std::uint8_t level) {
    std::string bytes(head_bytes, '\0');
    bytes[0] = static_cast<char>(level);
    return bytes;
}

bool Page::is_sound() const {
    if (bytes_.size() < head_bytes || count() == 0 || values_at() > bytes_.size()) return false;
    for (std::uint32_t i = 0; i < count(); ++i) {
        const std::uint32_t end = slots()[i].end;
        if (end < begin_of(i) || (level() > 0 && end - begin_of(i) < sizeof(le64))) return false;
    }
    return values_at() + begin_of(count()) == bytes_.size();
}

std::uint32_t Page::place_of(Moment wanted, const std::optional<std::string>& wanted_name) const {
    const bool is_leaf = level() == 0;
    std::uint32_t low = is_leaf ? 0 : 1, high = count();
    while (low < high) {
        const std::uint32_t middle = low + (high - low) / 2;
        const std::strong_ordering order = compare(middle, wanted, wanted_name);
        if (is_leaf ? std::is_lt(order) : std::is_lteq(order)) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return is_leaf ? low : low - 1;
}

void Page::insert(std::uint32_t index, Moment at, std::string_view bytes) {
    const Slot slot{at.time_ms, at.tie, begin_of(index)};
    bytes_.reserve(bytes_.size() + sizeof slot + bytes.size());
    bytes_.insert(slot_at(index), bytes_of(slot));
    set_count(count() + 1);
    replace(index, bytes);
}

void Page::replace(std::uint32_t index, std::string_view bytes) {
    const std::size_t size = value(index).size();
    bytes_.replace(values_at() + begin_of(index), size, bytes);
    if (bytes.size() == size) return;
    for (std::uint32_t i = index, end = count(); i < end; ++i)
        slots()[i].end = static_cast<std::uint32_t>(slots()[i].end - size + bytes.size());
}

void Page::erase(std::uint32_t index) {
    if (count() == 1) return bytes_.clear();
    replace(index, {});
    bytes_.erase(slot_at(index), sizeof(Slot));
    set_count(count() - 1);
}

std::string Page::split(std::uint32_t index) {
    std::string bytes = without_items(level());
    Page rest(bytes);
    const std::uint32_t cut = begin_of(index);
    for (std::uint32_t i = index; i < count(); ++i)
        bytes.append(bytes_of(Slot{slots()[i].time_ms, slots()[i].tie, slots()[i].end - cut}));
    bytes.append(bytes_, values_at() + cut);
    rest.set_count(count() - index);
    bytes_.resize(values_at() + cut);
    bytes_.erase(slot_at(index), values_at() - slot_at(index));
    set_count(index);
    return bytes;
}

}  // namespace weir::stream::detail
