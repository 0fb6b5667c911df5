#include "flow/steps/row_ranges.h"

#include "stream/row_key.h"

#include <algorithm>
#include <array>
#include <utility>

namespace weir::apply {
namespace {

constexpr RangeEnd highest_range_end = ~RangeEnd{0};
constexpr unsigned size_class_bits = 4;  // with fewer, a scan needs more seeks; with more, it skips more rows
constexpr unsigned size_class_max = 8 * sizeof(RangeEnd) / size_class_bits;

// Missing bytes count as zeros.
RangeEnd read_range_end(std::string_view bytes) {
    RangeEnd end = 0;
    for (std::size_t i = 0; i < sizeof end; ++i)
        end = end << 8 | (i < bytes.size() ? static_cast<std::uint8_t>(bytes[i]) : 0u);
    return end;
}

void append_range_end(std::string& name, RangeEnd end) {
    for (std::size_t i = sizeof end; i-- > 0;)
        name += static_cast<char>(end >> (8 * i));
}

std::string start_of_size_class(unsigned size_class, RangeEnd low) {
    std::string name(1, static_cast<char>(size_class));
    append_range_end(name, low);
    return name;
}

}  // namespace

std::string range_name(RowValues row, const sql::RowRange& range) {
    std::array<RangeEnd, 2> ends{0, highest_range_end};
    for (std::size_t i = 0; i < ends.size(); ++i) {
        if (range[i].column < 0) continue;
        const store::Value& value = row[static_cast<std::size_t>(range[i].column)];
        if (value.type == store::ValueType::null) {
            if (range[i].is_open) continue;
            return {};
        }
        std::string key;
        stream::append_key_value(key, whole_if_possible(value));
        ends[i] = read_range_end(key);
    }
    unsigned size_class = 0;
    for (RangeEnd length = ends[1] - std::min(ends[0], ends[1]); length > 0; length >>= size_class_bits)
        ++size_class;
    std::string name = start_of_size_class(size_class, ends[0]);
    append_range_end(name, ends[1]);
    return name;
}

OverlapScan::OverlapScan(stream::Timeline& state, const std::string& place, std::string_view name)
    : state_(state),
      place_(place),
      low_(read_range_end(name.substr(1))),
      high_(read_range_end(name.substr(1 + sizeof(RangeEnd)))) {}

// Returns the lowest end at which a range of this class can begin and still reach this one.
RangeEnd OverlapScan::lowest_in(unsigned size_class) const {
    if (size_class >= size_class_max) return 0;
    return low_ - std::min(low_, (RangeEnd{1} << (size_class * size_class_bits)) - 1);
}

// Returns whether to go on with the next item. If not, it sets the name from which the scan goes on.
Result<bool> OverlapScan::visit(const stream::Timeline::Item& item, StateItems& found) {
    if (item.name.size() < range_name_bytes) return Error{Errc::corrupt, "a range in the state of a view is malformed"};
    ++visited_;
    const unsigned size_class = static_cast<std::uint8_t>(item.name[0]);
    const RangeEnd low = read_range_end(item.name.substr(1));
    if (low > high_ || low < lowest_in(size_class)) {
        const unsigned next_class = low > high_ ? size_class + 1 : size_class;
        if (next_class <= size_class_max) from_ = start_of_size_class(next_class, lowest_in(next_class));
        return false;
    }
    if (read_range_end(item.name.substr(1 + sizeof(RangeEnd))) < low_) return true;
    found.emplace_back(item.name, item.value);
    found_bytes_ += item.name.size() + item.value.size();
    if (found.size() < slice_rows_max && found_bytes_ < slice_bytes_max) return true;
    from_ = found.back().first + '\0';
    return false;
}

Result<StateItems> OverlapScan::next() {
    StateItems found;
    found_bytes_ = 0;
    // Ends: each turn goes on from a higher name.
    while (from_ && found.size() < slice_rows_max && found_bytes_ < slice_bytes_max) {
        const std::string from = std::move(*from_);
        from_.reset();
        TRY(state_.for_each_name(place_, from, [&](const stream::Timeline::Item& item) { return visit(item, found); }));
    }
    return found;
}

}  // namespace weir::apply
