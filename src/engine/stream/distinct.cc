#include "stream/detail/distinct.h"

#include <cmath>

namespace weir::stream::detail {

using store::Value;
using store::ValueType;

namespace {

// Where a value counts.
enum ValueSet : std::uint64_t { counts_nowhere = 0, counts_in_first = 1, counts_in_second = 2 };

}  // namespace

std::vector<DistinctInput> distinct_inputs(const AggregateLayout& layout) {
    std::vector<DistinctInput> inputs;
    for (std::size_t i = 0; i < layout.aggregates.size(); ++i) {
        const PlannedAggregate& aggregate = layout.aggregates[i];
        if (aggregate.shape != Shape::distinct) continue;
        PlannedInput argument = aggregate.input;
        argument.text_bytes_max = SIZE_MAX;  // its text is in no row
        inputs.push_back({static_cast<std::uint16_t>(i), aggregate.word, argument});
    }
    return inputs;
}

Value one_of_equals(const Value& value) {
    constexpr double limit = 9223372036854775808.0;
    if (value.type != ValueType::real || value.real < -limit || value.real >= limit) return value;
    return std::trunc(value.real) == value.real ? Value::of(static_cast<std::int64_t>(value.real)) : value;
}

bool write_distinct(KeyWriter& writer, const DistinctInput& input, const GroupedRows& rows, std::size_t i) {
    if (input.argument.expression >= 0) {
        const Value& value = input.argument.result(*rows.evaluated, i);
        if (value.type == ValueType::null) return false;
        writer.add_value(one_of_equals(value));
        return true;
    }
    if (rows.batch->columns[input.argument.column].present[rows.rows[i]] == 0) return false;
    write_part(writer, input.argument, *rows.batch, rows.rows[i], nullptr, i);
    return true;
}

DistinctSets::DistinctSets(const AggregationPlan& plan, const GroupLayout& layout, std::string prefix,
                           StateReader& state, std::uint64_t& state_bytes)
    : layout_(layout),
      sets_(distinct_inputs(layout.aggregates)),
      values_({.prefix = std::move(prefix),
               .window_letter = 'e',
               .group_letter = 'd',
               .words = layout.has_second ? 1U : 0U,
               .cache_bytes = plan.shared_cache ? plan.cache_bytes : plan.cache_bytes / 2,
               .shared_cache = plan.shared_cache,
               .fingerprint_key = layout.has_second ? std::nullopt : std::optional(plan.fingerprint_key)},
              state, state_bytes) {}

Status DistinctSets::find(const GroupedRows& rows, GroupTable& groups) {
    found_.clear();
    for (std::uint32_t s = 0; s < sets_.size(); ++s) {
        const DistinctInput& set = sets_[s];
        std::uint32_t last = no_group;
        for (std::size_t i = 0; i < rows.rows.size(); ++i) {
            const std::uint32_t group = rows.groups[i];
            const std::int64_t start_ms = groups.group(group).window->start_ms;
            writer_.begin(start_ms);
            writer_.add_raw64(groups.words(group)[layout_.id_word]);
            writer_.add_raw16(static_cast<std::uint16_t>(s));
            if (!write_distinct(writer_, set, rows, i)) continue;
            const std::string_view key = writer_.key();
            std::uint32_t value = last;
            bool is_new = false;
            if (last == no_group || values_.table().group(last).key() != key) {
                const std::uint64_t hash = hash_key(key);
                value = values_.table().find(hash, key);
                if (value == no_group) {
                    Window& window = values_.window_at(start_ms);
                    if (values_.is_known(key, window)) continue;
                    const std::size_t created = values_.created().size();
                    value = TRY(values_.load_or_create(hash, key, window));
                    is_new = values_.created().size() > created;
                }
                last = value;
            }
            if (is_new || layout_.has_second) found_.push_back({static_cast<std::uint32_t>(i), s, value});
            values_.table().group(value).flags |= touched;
        }
    }
    return {};
}

void DistinctSets::keep(const GroupedRows& rows, GroupTable& groups) {
    values_.keep_created();
    for (const auto& [i, s, value] : found_) {
        std::uint64_t* first = groups.words(rows.groups[i]) + sets_[s].word;
        if (!layout_.has_second) {
            ++*first;
            values_.mark_changed(value);
            continue;
        }
        std::uint64_t* second = first + layout_.aggregates.words;
        std::uint64_t& where = *values_.table().words(value);
        const bool in_time = rows.second[i] == 0;
        if (where == counts_in_first || (where == counts_in_second && !in_time)) continue;
        if (where == counts_in_second) --*second;
        ++*(in_time ? first : second);
        where = in_time ? counts_in_first : counts_in_second;
        values_.mark_changed(value);
    }
}

}  // namespace weir::stream::detail
