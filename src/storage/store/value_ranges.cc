#include "store/detail/value_ranges.h"

#include "store/native_functions.h"

#include <algorithm>

namespace weir::store::detail {
namespace {

constexpr std::size_t extreme_text_bytes_max = 64;

// Returns a BLOB in the place of text that may be compared as a number.
Value in_certain_order(const Value& value) {
    return value.type == ValueType::text && looks_like_number(value.text) ? Value::of_blob({}) : value;
}

// Numbers are in order with numbers, and texts with texts. Between the two, the types of the columns decide.
bool are_in_order(const Value& a, const Value& b) {
    return a.is_number() ? b.is_number() : a.type == ValueType::text && b.type == ValueType::text;
}

bool may_hold(const Value& value, Comparison op, const Value& wanted) {
    if (value.type == ValueType::blob) return true;
    if (value.type == ValueType::null || wanted.type == ValueType::null) return false;
    if (!are_in_order(value, wanted)) return true;
    const int order = order_of(value, wanted);
    if (order == 0) return op == Comparison::le || op == Comparison::ge;
    return (order < 0) == (op == Comparison::le || op == Comparison::lt);
}

}  // namespace

void ValueRanges::widen(Extreme& extreme, Comparison op, const Value& value) {
    const Value known = extreme.get();
    if (value.type == ValueType::null || known.type == ValueType::blob) return;
    const bool is_first = known.type == ValueType::null;
    if (value.text.size() > extreme_text_bytes_max || (!is_first && !are_in_order(known, value)))
        extreme = {Value::of_blob({}), ""};
    else if (is_first || may_hold(value, op, known))
        extreme = {{value.type, value.integer, value.real, {}}, std::string(value.text)};
}

void ValueRanges::begin_zone(std::uint64_t start) {
    starts_.push_back(start);
    levels_[0].resize(starts_.size() * tests_.size());
}

void ValueRanges::add(const std::vector<Value>& row) {
    for (std::size_t t = 0; t < tests_.size(); ++t)
        widen(levels_[0][(starts_.size() - 1) * tests_.size() + t], tests_[t].op,
              in_certain_order(row[static_cast<std::size_t>(tests_[t].column)]));
}

void ValueRanges::finish(std::uint64_t end) {
    const std::size_t width = tests_.size();
    for (std::size_t nodes = starts_.size(); nodes > 1; nodes = (nodes + 1) / 2) {
        std::vector<Extreme> above((nodes + 1) / 2 * width);
        for (std::size_t i = 0; i < nodes * width; ++i)
            widen(above[i / width / 2 * width + i % width], tests_[i % width].op, levels_.back()[i].get());
        levels_.push_back(std::move(above));
    }
    starts_.push_back(end);
}

void ValueRanges::prepare(std::vector<Value>& wanted) {
    std::ranges::transform(wanted, wanted.begin(), in_certain_order);
}

void ValueRanges::find(Bytes within, const std::vector<Value>& wanted, std::vector<Bytes>& found) const {
    found.clear();
    if (within.first < within.second) search(levels_.size() - 1, 0, within, wanted, found);
}

// Recurses once for each level.
void ValueRanges::search(std::size_t level, std::size_t node, Bytes within, const std::vector<Value>& wanted,
                         std::vector<Bytes>& found) const {
    const std::size_t zones = starts_.size() - 1;
    const std::uint64_t from = std::max(within.first, starts_[std::min(node << level, zones)]);
    const std::uint64_t to = std::min(within.second, starts_[std::min((node + 1) << level, zones)]);
    if (from >= to) return;
    for (std::size_t t = 0; t < tests_.size(); ++t)
        if (!may_hold(levels_[level][node * tests_.size() + t].get(), tests_[t].op, wanted[t])) return;
    if (level > 0) {
        search(level - 1, node * 2 + 1, within, wanted, found);
        search(level - 1, node * 2, within, wanted, found);
    } else if (!found.empty() && found.back().first == to) {
        found.back().first = from;
    } else {
        found.emplace_back(from, to);
    }
}

bool ValueRanges::may_pass(const std::vector<Value>& row, const std::vector<Value>& wanted) const {
    for (std::size_t t = 0; t < tests_.size(); ++t)
        if (!may_hold(in_certain_order(row[static_cast<std::size_t>(tests_[t].column)]), tests_[t].op, wanted[t]))
            return false;
    return true;
}

}  // namespace weir::store::detail
