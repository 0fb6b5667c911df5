#include "query/scan/groups.h"

#include "base/prefetch.h"
#include "query/row_source.h"
#include "query/scan/partial_groups.h"
#include "store/native_functions.h"

#include <algorithm>
#include <cmath>

namespace weir::query {
namespace {

using OutputKind = sql::PushedScan::Output::Kind;

constexpr std::uint32_t no_group = UINT32_MAX;  // of a slot that belongs to another pass, or repeats a distinct value

bool fits_integer(store::int128 whole) {
    return whole >= store::int128{INT64_MIN} && whole <= store::int128{INT64_MAX};
}

}  // namespace

std::pair<std::uint32_t, bool> KeyTable::insert(std::string_view wanted, std::uint64_t hash) {
    if (size() * 2 >= slots_.size()) {
        const std::vector<std::uint64_t> old = std::exchange(slots_, std::vector<std::uint64_t>(slots_.size() * 2));
        for (const std::uint64_t slot : old) {
            if (slot == 0) continue;
            std::size_t at = slot >> 32;
            while (slots_[at &= slots_.size() - 1] != 0)
                ++at;
            slots_[at] = slot;
        }
    }
    const std::uint64_t short_hash = hash & UINT32_MAX;
    std::size_t at = short_hash;
    for (; slots_[at &= slots_.size() - 1] != 0; ++at) {
        const auto number = static_cast<std::uint32_t>(slots_[at] - 1);
        if (slots_[at] >> 32 == short_hash && key(number) == wanted) return {number, false};
    }
    bytes_ += wanted;
    starts_.push_back(static_cast<std::uint32_t>(bytes_.size()));
    slots_[at] = short_hash << 32 | size();
    return {static_cast<std::uint32_t>(size() - 1), true};
}

std::uint32_t KeyTable::find(std::string_view wanted, std::uint64_t hash) const {
    const std::uint64_t short_hash = hash & UINT32_MAX;
    for (std::size_t at = short_hash; slots_[at &= slots_.size() - 1] != 0; ++at)
        if (const auto found = static_cast<std::uint32_t>(slots_[at]);
            slots_[at] >> 32 == short_hash && key(found - 1) == wanted)
            return found;
    return 0;
}

void KeyTable::prefetch(std::uint64_t late, std::uint64_t middle, std::uint64_t early) const {
    const std::size_t mask = slots_.size() - 1;
    const auto likely_start = [&](std::uint64_t hash) {
        const std::uint64_t first = slots_[hash & mask], second = slots_[(hash + 1) & mask];
        const auto number = static_cast<std::uint32_t>(first >> 32 == (hash & UINT32_MAX) ? first : second);
        return &starts_[number - (number > 0 ? 1 : 0)];
    };
    prefetch_line(&slots_[late & mask]);
    prefetch_line(likely_start(middle));
    const std::uint32_t* const start = likely_start(early);
    prefetch_line(bytes_.data() + *start);
    prefetch_line(bytes_.data() + std::min<std::size_t>(*start + 31, bytes_.size()));
}

Groups::Groups(const sql::PushedScan& scan, const std::vector<double>& shares, HashRange range)
    : is_final_(scan.mode == sql::PushedScan::Mode::groups),
      has_keys_(std::ranges::count(scan.outputs, OutputKind::key, &Output::kind) > 0),
      range_(range),
      aggregates_(scan.outputs.size()) {
    for (std::size_t i = 0; i < scan.outputs.size(); ++i) {
        aggregates_[i].output = &scan.outputs[i];
        aggregates_[i].share = shares[i];
        if (scan.outputs[i].kind == OutputKind::function)
            aggregates_[i].states = store::GroupStates::make(scan.outputs[i].function);
    }
    // Without GROUP BY there is one group, even of no rows.
    if (is_final_ && !has_keys_) (void)keys_.insert("", 0);
    make_room();
}

void Groups::make_room() {
    for (Aggregate& each : aggregates_) {
        const OutputKind kind = each.output->kind;
        const bool is_extreme = kind == OutputKind::min || kind == OutputKind::max;
        if (each.states) each.states->resize(size());
        if (kind == OutputKind::key || each.states) continue;
        if (is_extreme) each.extremes.resize(size());
        if (!is_extreme) each.counts.resize(size());
        if (is_sum(kind)) each.wholes.resize(size());
        if (is_sum(kind) || kind >= OutputKind::percentile_cont) each.has_reals.resize(size());
        if (kind >= OutputKind::percentile_cont) each.numbers.resize(size());
    }
}

// All keys are read first, so that what each needs is on its way into the cache before it is looked up.
Groups::Numbers Groups::add_keys(std::string_view keys) {
    if (!has_keys_) {
        (void)keys_.insert("", 0);
        return {0};
    }
    std::vector<std::pair<PartialKey, const char*>> read;
    while (!keys.empty()) {
        const auto key = take_record<PartialKey>(keys);
        read.emplace_back(key, take_bytes(keys, key.bytes + key.first_bytes).data());
    }
    Numbers groups(read.size(), no_group);
    for (std::size_t i = 0; i < read.size(); ++i) {
        const auto hash_after = [&](std::size_t others) {
            return read[std::min(i + others, read.size() - 1)].first.hash;
        };
        keys_.prefetch(hash_after(24), hash_after(16), hash_after(8));
        const auto& [key, bytes] = read[i];
        if (!range_.has(key.hash)) continue;
        const auto [group, is_new] = keys_.insert({bytes, key.bytes}, key.hash);
        groups[i] = group;
        if (is_new && key.first_bytes > 0) first_keys_[group].assign(bytes + key.bytes, key.first_bytes);
    }
    return groups;
}

void Groups::add(std::span<const std::string_view> sections) {
    const Numbers groups = add_keys(sections[0]);
    make_room();
    for (std::size_t i = 0; i < aggregates_.size(); ++i) {
        Aggregate& each = aggregates_[i];
        const std::string_view entries = sections[2 * i + 1], values = sections[2 * i + 2];
        if (each.output->kind == OutputKind::count_distinct) {
            for (const std::uint32_t group : add_distinct(each, entries, groups))
                if (group != no_group) ++each.counts[group];
        } else if (each.output->distinct != sql::PushedScan::none) {
            add_values(each, values, add_distinct(each, entries, groups));
        } else if (each.output->kind != OutputKind::key) {
            add_values(each, values, groups);
        }
    }
}

// Returns the group of each entry whose value it has not had yet.
Groups::Numbers Groups::add_distinct(Aggregate& distinct, std::string_view entries, const Numbers& groups) const {
    constexpr std::size_t prefetched = 16;
    const bool divides_values = !has_keys_ && distinct.output->kind == OutputKind::count_distinct;
    const auto entry_at = [&](std::size_t i) {
        std::string_view bytes = entries.substr(i * sizeof(DistinctSet::Entry));
        auto entry = take_record<DistinctSet::Entry>(bytes);
        entry.group = divides_values && !range_.has(entry.hash) ? no_group : groups[entry.group];
        return entry;
    };
    Numbers fresh(entries.size() / sizeof(DistinctSet::Entry), no_group);
    for (std::size_t i = 0; i < fresh.size(); ++i) {
        if (i + prefetched < fresh.size()) distinct.distinct.prefetch(entry_at(i + prefetched));
        const DistinctSet::Entry entry = entry_at(i);
        if (entry.group != no_group && distinct.distinct.insert(entry)) fresh[i] = entry.group;
    }
    return fresh;
}

void Groups::add_values(Aggregate& aggregate, std::string_view values, const Numbers& groups) {
    const OutputKind kind = aggregate.output->kind;
    if (aggregate.states) return add_to_states(aggregate, values, groups);
    if (is_sum(kind)) return add_sums(aggregate, values, groups);
    if (kind >= OutputKind::percentile_cont) return add_numbers(aggregate, values, groups);
    if (kind != OutputKind::count) return add_extremes(aggregate, values, groups);
    for (const std::uint32_t group : groups)
        if (const auto count = take_record<std::uint32_t>(values); group != no_group) aggregate.counts[group] += count;
}

void Groups::add_sums(Aggregate& sums, std::string_view values, const Numbers& groups) {
    for (const std::uint32_t group : groups) {
        const auto part = take_record<PartialSum>(values);
        const std::string_view rest = take_bytes(values, part.bytes);
        if (group == no_group || part.count == 0) continue;
        sums.counts[group] += part.count;
        const store::int128 whole = store::int128{part.high} * (store::int128{1} << 64) + part.low;
        if (!sums.output->is_exact) {
            sums.wholes[group] += whole;
            if (rest.empty()) continue;
            if (group >= sums.reals.size()) sums.reals.resize(sums.wholes.size());
            (void)sums.reals[group].add_encoded(rest);
            sums.has_reals[group] = 1;
        } else if (rest.empty() && sums.exponent.value_or(part.exponent) == part.exponent) {
            sums.exponent = part.exponent;
            sums.wholes[group] += whole;
        } else {
            if (group >= sums.decimals.size()) sums.decimals.resize(sums.wholes.size());
            sums.decimals[group].add(record::ExactNumber(whole, part.exponent));
            sums.decimals[group].add(rest);
        }
    }
}

std::optional<std::string> Groups::decimal_of(const Aggregate& sums, std::size_t group) {
    const record::ExactNumber whole(sums.wholes[group], sums.exponent.value_or(0));
    const bool is_average = sums.output->kind == OutputKind::avg;
    if (sums.decimals.empty() && !is_average && whole.fits()) return whole.held();
    record::DecimalSum sum = group < sums.decimals.size() ? sums.decimals[group] : record::DecimalSum();
    sum.add(whole);
    return is_average ? sum.mean(sums.counts[group]) : sum.total();
}

void Groups::add_extremes(Aggregate& extremes, std::string_view values, const Numbers& groups) {
    const int sign = extremes.output->kind == OutputKind::min ? 1 : -1;
    for (const std::uint32_t group : groups) {
        const store::Value found = take_key_value(values);
        if (group == no_group || found.type == store::ValueType::null) continue;
        OwnedValue& known = extremes.extremes[group];
        if (known.type != store::ValueType::null && sign * store::order_of(found, borrow(known)) >= 0) continue;
        extremes.more_bytes = extremes.more_bytes + found.text.size() - known.text.size();
        known = own(found);
    }
}

void Groups::add_to_states(Aggregate& function, std::string_view values, const Numbers& groups) {
    constexpr std::size_t step_rows = 128;  // whose values stay in the cache
    const std::size_t width = function.output->arguments.size();
    Numbers of_rows(step_rows);
    std::vector<store::Value> arguments(step_rows * width);
    while (!values.empty()) {
        std::size_t rows = 0;
        while (rows < step_rows && !values.empty()) {
            of_rows[rows] = groups[take_record<std::uint32_t>(values)];
            for (std::size_t a = 0; a < width; ++a)
                arguments[rows * width + a] = take_key_value(values);
            if (of_rows[rows] != no_group) ++rows;
        }
        function.states->add(std::span(of_rows).first(rows), std::span(arguments).first(rows * width));
    }
}

void Groups::add_numbers(Aggregate& numbers, std::string_view values, const Numbers& groups) {
    while (!values.empty()) {
        const auto part = take_record<PartialNumber>(values);
        const std::uint32_t group = groups[part.slot];
        if (group == no_group) continue;
        if (part.is_real != 0) numbers.has_reals[group] = 1;
        numbers.numbers[group].push_back({part.number, part.times});
        numbers.more_bytes += sizeof(Repeated) * 3 / 2;
    }
}

void Groups::continue_from(const Groups& earlier) {
    for (std::size_t i = 0; i < aggregates_.size(); ++i)
        if (aggregates_[i].output->kind == OutputKind::count_distinct)
            aggregates_[i].counts[0] += earlier.aggregates_[i].counts[0];
}

std::size_t Groups::distinct_bytes() const {
    std::size_t bytes = 0;
    for (const Aggregate& each : aggregates_)
        bytes += each.output->kind == OutputKind::count_distinct ? each.distinct.memory_bytes() : 0;
    return bytes;
}

Status Groups::spill_distinct(store::SpillSpace& space, bool only_due) {
    for (Aggregate& each : aggregates_)
        if (each.output->kind == OutputKind::count_distinct)
            TRY(only_due ? each.distinct.spill_if_due() : each.distinct.spill(space));
    return {};
}

bool Groups::has_spilled() const {
    return std::ranges::any_of(aggregates_, [](const Aggregate& each) { return each.distinct.has_spilled(); });
}

std::size_t Groups::memory_bytes() const {
    constexpr std::size_t first_key_bytes = 96;
    const auto bytes_in = [](const auto& vector) { return vector.capacity() * sizeof(*vector.data()); };
    std::size_t bytes = keys_.memory_bytes() + first_keys_.size() * first_key_bytes;
    for (const Aggregate& each : aggregates_)
        bytes += bytes_in(each.counts) + bytes_in(each.decimals) + bytes_in(each.wholes) + bytes_in(each.reals) +
                 bytes_in(each.extremes) + bytes_in(each.numbers) * 2 + each.distinct.memory_bytes() + each.more_bytes +
                 (each.states ? each.states->memory_bytes() : 0);
    return bytes;
}

void Groups::compact() {
    for (Aggregate& each : aggregates_) {
        if (each.numbers.empty()) continue;
        each.more_bytes = 0;
        for (std::vector<Repeated>& numbers : each.numbers) {
            std::ranges::sort(numbers, {}, &Repeated::number);
            std::size_t kept = 0;
            for (const Repeated& next : numbers) {
                if (kept > 0 && numbers[kept - 1].number == next.number)
                    numbers[kept - 1].times += next.times;
                else
                    numbers[kept++] = next;
            }
            numbers.resize(kept);
            numbers.shrink_to_fit();
            each.more_bytes += kept * sizeof(Repeated);
        }
    }
}

Status Groups::finish(std::size_t bytes_max, const std::function<Status()>& go_on) {
    constexpr int safe_exponent_min = -record::decimal_digits_max / 2;
    for (Aggregate& each : aggregates_) {
        if (each.distinct.has_spilled()) TRY(each.distinct.count(each.counts, bytes_max, go_on));
        each.distinct = {};
        const bool may_overflow = !each.decimals.empty() || each.exponent.value_or(0) < safe_exponent_min;
        for (std::size_t group = 0; may_overflow && group < size(); ++group)
            if (each.counts[group] != 0 && !decimal_of(each, group))
                return Error{Errc::unsupported, "numeric overflow"};
        if (each.output->kind != OutputKind::sum || each.output->is_exact) continue;
        for (std::size_t group = 0; group < size(); ++group)
            if (each.has_reals[group] == 0 && !fits_integer(each.wholes[group]))
                return Error{Errc::unsupported, "integer overflow"};
    }
    return {};
}

store::Value Groups::sum_of(const Aggregate& sums, std::size_t group) {
    const OutputKind kind = sums.output->kind;
    store::int128 whole = sums.wholes[group];
    const bool is_total = is_final_ && kind == OutputKind::total, is_average = kind == OutputKind::avg;
    if (sums.counts[group] == 0 && !is_total) return store::Value::null();
    if (sums.output->is_exact)
        return store::Value::of(std::string_view(encoded_ = decimal_of(sums, group).value_or("")));
    if (sums.has_reals[group] == 0 && fits_integer(whole) && !is_total && !is_average)
        return store::Value::of(static_cast<std::int64_t>(whole));
    store::ExactSum sum = group < sums.reals.size() ? sums.reals[group] : store::ExactSum();
    if (is_final_) {
        const double real = sum.read(whole, is_average ? static_cast<std::uint64_t>(sums.counts[group]) : 1);
        return std::isnan(real) ? store::Value::null() : store::Value::of(real);
    }
    constexpr store::int128 step = store::int128{1} << 32;
    for (int exponent = 0; whole != 0; whole /= step, exponent += 32)
        sum.add(std::ldexp(static_cast<double>(whole % step), exponent));
    encoded_ = sum.encode();
    return store::Value::of_blob(encoded_);
}

// Only now, because SQLite does not ask for the groups that a LIMIT leaves out.
store::Value Groups::percentile_of(Aggregate& numbers, std::size_t group) {
    std::vector<Repeated>& all = numbers.numbers[group];
    if (all.empty()) return store::Value::null();
    std::ranges::sort(all, {}, &Repeated::number);
    std::uint64_t count = 0;
    for (const Repeated& each : all)
        count += each.times;
    const auto at = [&](std::uint64_t place) {
        if (numbers.output->is_descending) place = count - 1 - place;
        auto found = all.begin();
        for (; place >= found->times; ++found)
            place -= found->times;
        return static_cast<long double>(found->number);
    };
    const OutputKind kind = numbers.output->kind;
    const store::Rank rank = kind == OutputKind::percentile_cont   ? store::Rank::continuous
                             : kind == OutputKind::percentile_disc ? store::Rank::discrete
                                                                   : store::Rank::discrete_real;
    return store::percentile_of(rank, numbers.share, count, numbers.has_reals[group] == 0, at);
}

void Groups::keep_first(const sql::PushedScan::Top& top, std::size_t count) {
    if (size() <= 2 * count) return;
    const auto is_before = [&top](const store::Value& a, const store::Value& b) {
        const bool is_null = a.type == store::ValueType::null;
        if (is_null != (b.type == store::ValueType::null)) return is_null == top.has_nulls_first;
        return (top.is_descending ? store::order_of(b, a) : store::order_of(a, b)) < 0;
    };
    const auto is_owned_before = [&](const OwnedValue& a, const OwnedValue& b) {
        return is_before(borrow(a), borrow(b));
    };
    std::vector<OwnedValue> best;  // a heap with the last of them in front
    Numbers candidates;
    for (std::uint32_t group = 0; group < size(); ++group) {
        const store::Value found = value(group, top.term);
        if (best.size() == count && is_before(borrow(best.front()), found)) continue;
        candidates.push_back(group);
        if (best.size() == count) {
            if (!is_before(found, borrow(best.front()))) continue;
            std::ranges::pop_heap(best, is_owned_before);
            best.pop_back();
        }
        best.push_back(own(found));
        std::ranges::push_heap(best, is_owned_before);
    }
    std::erase_if(candidates,
                  [&](std::uint32_t group) { return is_before(borrow(best.front()), value(group, top.term)); });
    firsts_ = std::move(candidates);
}

store::Value Groups::value(std::size_t row, std::size_t output) {
    const std::size_t group = firsts_.empty() ? row : firsts_[row];
    Aggregate& wanted = aggregates_[output];
    const OutputKind kind = wanted.output->kind;
    if (kind == OutputKind::count || kind == OutputKind::count_distinct) return store::Value::of(wanted.counts[group]);
    if (wanted.states) return wanted.states->result(group);
    if (is_sum(kind)) return sum_of(wanted, group);
    if (kind >= OutputKind::percentile_cont) return percentile_of(wanted, group);
    if (kind != OutputKind::key) return borrow(wanted.extremes[group]);
    const auto first = first_keys_.find(static_cast<std::uint32_t>(group));
    std::string_view parts = first == first_keys_.end() ? keys_.key(group) : first->second;
    store::Value part;
    for (std::size_t i = 0; i <= output; ++i)
        if (aggregates_[i].output->kind == OutputKind::key) part = take_key_value(parts);
    return part;
}

}  // namespace weir::query
