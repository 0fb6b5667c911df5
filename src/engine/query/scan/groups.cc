#include "query/scan/groups.h"

#include "base/prefetch.h"
#include "base/wire.h"
#include "query/row_source.h"
#include "query/wire.h"
#include "store/native_functions.h"

#include <algorithm>
#include <cmath>
#include <cstring>

namespace weir::query {
namespace {

using OutputKind = sql::PushedScan::Output::Kind;

constexpr std::uint32_t other_pass = UINT32_MAX;  // in the place of a group

bool is_sum(OutputKind kind) {
    return kind >= OutputKind::sum && kind <= OutputKind::avg;
}

bool fits_integer(store::int128 whole) {
    return whole >= store::int128{INT64_MIN} && whole <= store::int128{INT64_MAX};
}

// The entries of a vector as integers, which are all to be multiplied by one power of ten.
struct ScaledDecimals {
    std::vector<std::int64_t> units;  // by code
    int exponent = 0;
};

// Returns nothing if 64 bits are not enough for that.
std::optional<ScaledDecimals> scale_decimals(const Vector& values) {
    ScaledDecimals scaled{std::vector<std::int64_t>(values.entries.size())};
    // Ends: the second pass begins with the least exponent.
    for (bool is_done = false; !std::exchange(is_done, true);) {
        for (std::size_t code = 1; code < scaled.units.size(); ++code) {
            std::int64_t& units = scaled.units[code];
            int exponent = 0;
            if (!record::read_short_held(values.text(code), units, exponent)) return std::nullopt;
            if (exponent < scaled.exponent) {
                scaled.exponent = exponent;
                is_done = is_done && code == 1;
            }
            for (; exponent > scaled.exponent && units != 0; exponent -= 2)
                if (__builtin_mul_overflow(units, 100, &units)) return std::nullopt;
        }
    }
    return scaled;
}

// For each local group, the code of its first least or greatest value.
template <class IsBetter>
std::vector<Code> best_codes(const Vector& values, const Selection& rows, const Combination& local,
                             const IsBetter& is_better) {
    std::vector<Code> best(local.firsts.size());
    for (const Code row : rows) {
        const Code code = values.codes[row];
        Code& known = best[local.ids[row]];
        if (code != 0 && (known == 0 || is_better(code, known))) known = code;
    }
    return best;
}

// Calls `use` with a function that says whether one entry is less than another. With a `sign` of -1: greater.
template <class Use>
auto with_order(const Vector& values, int sign, const Use& use) {
    const std::int64_t* const numbers = values.entries.data();
    if (values.holds_only(store::ValueType::integer))
        return use([=](Code a, Code b) { return sign > 0 ? numbers[a] < numbers[b] : numbers[a] > numbers[b]; });
    if (values.holds_only(store::ValueType::text))
        return use([&](Code a, Code b) {
            return sign > 0 ? values.text(a) < values.text(b) : values.text(a) > values.text(b);
        });
    return use([&](Code a, Code b) { return a != b && sign * store::order_of(values.entry(a), values.entry(b)) < 0; });
}

// The rows that first(), last(), arg_min() or arg_max() may pick: no other row of their group has a better first key.
Selection pickable_rows(const sql::PushedScan::Output& pick, const FilteredBlocks& blocks, Selection rows,
                        const Combination& local) {
    const Vector& keys = blocks.values(pick.arguments[1]);
    const Vector& needed = pick.function.starts_with("arg") ? keys : blocks.values(pick.arguments[0]);
    std::erase_if(rows, [&](Code row) { return needed.codes[row] == 0; });
    with_order(keys, pick.function == "first" || pick.function == "arg_min" ? 1 : -1, [&](const auto& is_before) {
        const std::vector<Code> best = best_codes(keys, rows, local, is_before);
        std::erase_if(
            rows, [&](Code row) { return keys.codes[row] != 0 && is_before(best[local.ids[row]], keys.codes[row]); });
    });
    return rows;
}

}  // namespace

bool make_whole(store::Value& value) {
    if (value.type != store::ValueType::real || value.real != std::floor(value.real) || value.real < -0x1p63 ||
        value.real >= 0x1p63)
        return false;
    value = store::Value::of(static_cast<std::int64_t>(value.real));
    return true;
}

void append_key_value(std::string& out, const store::Value& value) {
    char head[9] = {static_cast<char>(value.type)};
    const le64 bits(value.type == store::ValueType::real      ? std::bit_cast<std::uint64_t>(value.real)
                    : value.type == store::ValueType::integer ? static_cast<std::uint64_t>(value.integer)
                                                              : value.text.size());
    std::memcpy(head + 1, &bits, sizeof bits);
    out.append(head, value.is_number() ? 9 : value.type == store::ValueType::null ? 1 : 5).append(value.text);
}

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

Groups::Groups(const sql::PushedScan& scan, const std::vector<double>& shares, record::FingerprintKey key,
               HashRange range)
    : is_final_(scan.mode == sql::PushedScan::Mode::groups),
      key_(key),
      range_(range),
      aggregates_(scan.outputs.size()) {
    for (std::size_t i = 0; i < scan.outputs.size(); ++i) {
        aggregates_[i].output = &scan.outputs[i];
        aggregates_[i].share = shares[i];
        if (scan.outputs[i].kind == OutputKind::function)
            aggregates_[i].states = store::GroupStates::make(scan.outputs[i].function);
        if (scan.outputs[i].kind == OutputKind::key) key_terms_.push_back(scan.outputs[i].term);
    }
    // Without GROUP BY there is one group, even of no rows.
    if (is_final_ && key_terms_.empty()) (void)keys_.insert("", record::fingerprint(key_, "").hi);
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
        if (is_sum(kind) && each.output->is_exact) each.decimals.resize(size());
        if (is_sum(kind) || kind >= OutputKind::percentile_cont) each.has_reals.resize(size());
        if (kind >= OutputKind::percentile_cont) each.numbers.resize(size());
    }
}

// All keys of a block first, so that what each needs is on its way into the cache before it is looked up.
template <class Encode>
void Groups::encode_keys(std::size_t count, const Encode& encode) {
    encoded_.clear();
    encoded_ends_.assign(1, {0, 0});
    for (std::size_t i = 0; i < count; ++i) {
        const std::size_t begin = encoded_.size();
        encode(i);
        encoded_ends_.emplace_back(encoded_.size(),
                                   record::fingerprint(key_, std::string_view(encoded_).substr(begin)).hi);
    }
}

std::pair<std::uint32_t, bool> Groups::insert_encoded(KeyTable& table, std::size_t i) const {
    const auto hash_after = [&](std::size_t keys) {
        return encoded_ends_[std::min(i + 1 + keys, encoded_ends_.size() - 1)].second;
    };
    table.prefetch(hash_after(24), hash_after(16), hash_after(8));
    const std::size_t begin = encoded_ends_[i].first;
    return table.insert({encoded_.data() + begin, encoded_ends_[i + 1].first - begin}, hash_after(0));
}

std::vector<std::uint32_t> Groups::find_groups(const FilteredBlocks& blocks, const Combination& local) {
    std::vector<std::uint32_t> groups(local.firsts.size(), other_pass);
    std::vector<bool> was_real(groups.size());
    encode_keys(groups.size(), [&](std::size_t id) {
        for (const std::size_t term : key_terms_) {
            store::Value part = blocks.values(term).at(local.firsts[id]);
            if (is_final_ && make_whole(part)) was_real[id] = true;
            append_key_value(encoded_, part);
        }
    });
    for (std::size_t id = 0; id < groups.size(); ++id) {
        const std::uint64_t hash = encoded_ends_[id + 1].second;
        if (has_keys() && !range_.has(hash)) continue;
        const auto [group, is_new] = insert_encoded(keys_, id);
        groups[id] = group;
        if (!is_new || !was_real[id]) continue;
        for (const std::size_t term : key_terms_)
            append_key_value(first_keys_[group], blocks.values(term).at(local.firsts[id]));
    }
    make_room();
    return groups;
}

Status Groups::add(const FilteredBlocks& blocks) {
    const Selection& passed = blocks.block().rows;
    Combination local(blocks.block().stretch.rows(), passed);
    for (const std::size_t term : key_terms_)
        local.refine(blocks.values(term), passed, key_.seed);
    const std::vector<std::uint32_t> groups = find_groups(blocks, local);
    Selection chosen;
    for (Aggregate& each : aggregates_) {
        const Output& output = *each.output;
        if (output.kind == OutputKind::key) continue;
        const Vector* filter = output.filter == sql::PushedScan::none ? nullptr : &blocks.values(output.filter);
        const bool takes_all = filter == nullptr && (!has_keys() || range_.is_whole());
        if (!takes_all) {
            chosen = passed;
            std::erase_if(chosen, [&](Code row) {
                return groups[local.ids[row]] == other_pass || (filter != nullptr && filter->codes[row] == 0);
            });
        }
        const bool is_distinct = output.distinct != sql::PushedScan::none;
        if (is_distinct)
            chosen = new_values(each, blocks.values(output.distinct), {takes_all ? passed : chosen, local, groups});
        const Grouped block{takes_all && !is_distinct ? passed : chosen, local, groups};
        if (block.rows.empty()) continue;
        if (each.states) {
            add_to_states(each, blocks, block);
        } else if (output.term == sql::PushedScan::none && groups.size() == 1) {
            each.counts[groups[0]] += static_cast<std::int64_t>(block.rows.size());
        } else if (output.kind == OutputKind::count) {
            // Two counters for each group: neighbouring rows often share one, and would wait for each other.
            std::vector<std::uint32_t> counts(groups.size() * 2);
            const Code* const codes =
                output.term == sql::PushedScan::none ? nullptr : blocks.values(output.term).codes.data();
            for (const Code row : block.rows)
                counts[local.ids[row] * 2U + (row & 1U)] += codes == nullptr || codes[row] != 0 ? 1 : 0;
            for (std::size_t id = 0; id < groups.size(); ++id)
                if (groups[id] != other_pass) each.counts[groups[id]] += counts[id * 2] + counts[id * 2 + 1];
        } else if (is_sum(output.kind)) {
            add_sums(each, blocks.values(output.term), block);
        } else if (output.kind == OutputKind::count_distinct) {
            for (const Code row : new_values(each, blocks.values(output.term), block))
                ++each.counts[block.of(row)];
        } else if (output.kind >= OutputKind::percentile_cont) {
            TRY(add_numbers(each, blocks.values(output.term), block));
        } else {
            add_extremes(each, blocks.values(output.term), block);
        }
    }
    return {};
}

// Most values are added as integers, in units of the last place that any of them has.
void Groups::add_decimals(Aggregate& sums, const Vector& values, const Grouped& block) {
    if (!values.holds_only(store::ValueType::text)) return;
    const std::optional<ScaledDecimals> scaled = scale_decimals(values);
    std::vector<store::int128> units(block.groups.size());
    for (const Code row : block.rows) {
        const Code code = values.codes[row];
        if (code == 0) continue;
        ++sums.counts[block.of(row)];
        if (scaled)
            units[block.local.ids[row]] += scaled->units[code];
        else
            sums.decimals[block.of(row)].add(values.text(code));
    }
    for (std::size_t id = 0; id < units.size(); ++id)
        if (scaled && units[id] != 0)
            sums.decimals[block.groups[id]].add(record::ExactNumber(units[id], scaled->exponent));
}

std::optional<std::string> Groups::decimal_of(const Aggregate& sums, std::size_t group) {
    const record::DecimalSum& sum = sums.decimals[group];
    return sums.output->kind == OutputKind::avg ? sum.mean(sums.counts[group]) : sum.total();
}

void Groups::add_sums(Aggregate& sums, const Vector& values, const Grouped& block) {
    if (sums.output->is_exact) return add_decimals(sums, values, block);
    if (values.holds_only(store::ValueType::integer)) {
        struct Partial {
            store::int128 whole = 0;
            std::int64_t count = 0;
        };
        std::vector<Partial> partials(block.groups.size());
        for (const Code row : block.rows) {
            Partial& partial = partials[block.local.ids[row]];
            partial.whole += values.entries[values.codes[row]];  // of NULL it is 0
            partial.count += values.codes[row] != 0 ? 1 : 0;
        }
        for (std::size_t id = 0; id < partials.size(); ++id) {
            if (partials[id].count == 0) continue;
            sums.wholes[block.groups[id]] += partials[id].whole;
            sums.counts[block.groups[id]] += partials[id].count;
        }
        return;
    }
    sums.reals.resize(sums.wholes.size());
    for (const Code row : block.rows) {
        if (values.codes[row] == 0) continue;
        const store::Value number = values.at(row);
        const std::uint32_t group = block.of(row);
        ++sums.counts[group];
        sums.wholes[group] += number.integer;
        if (number.type != store::ValueType::real) continue;
        sums.reals[group].add(number.real);
        sums.has_reals[group] = 1;
    }
}

void Groups::add_extremes(Aggregate& extremes, const Vector& values, const Grouped& block) {
    const int sign = extremes.output->kind == OutputKind::min ? 1 : -1;
    const auto is_better = [sign](const store::Value& a, const store::Value& b) {
        return sign * store::order_of(a, b) < 0;
    };
    const std::vector<Code> best = with_order(
        values, sign, [&](const auto& is_before) { return best_codes(values, block.rows, block.local, is_before); });
    for (std::size_t id = 0; id < best.size(); ++id) {
        if (best[id] == 0) continue;
        OwnedValue& known = extremes.extremes[block.groups[id]];
        const store::Value found = values.entry(best[id]);
        if (known.type != store::ValueType::null && !is_better(found, borrow(known))) continue;
        extremes.more_bytes = extremes.more_bytes + found.text.size() - known.text.size();
        known = own(found);
    }
}

// The first row with each value that its group has not had yet.
Selection Groups::new_values(Aggregate& distinct, const Vector& values, const Grouped& block) {
    const bool only_counts = distinct.output->kind == OutputKind::count_distinct;
    Combination pairs = block.local;
    pairs.refine(values, block.rows, key_.seed);
    if (only_counts) std::erase_if(pairs.firsts, [&](Code row) { return values.codes[row] == 0; });
    encode_keys(pairs.firsts.size(), [&](std::size_t i) {
        store::Value found = values.at(pairs.firsts[i]);
        (void)make_whole(found);
        if (has_keys()) WireWriter(encoded_).u32(block.of(pairs.firsts[i]));
        append_key_value(encoded_, found);
    });
    Selection rows;
    for (std::size_t i = 0; i < pairs.firsts.size(); ++i) {
        const bool is_of_this_pass = has_keys() || !only_counts || range_.has(encoded_ends_[i + 1].second);
        if (is_of_this_pass && insert_encoded(distinct.distinct, i).second) rows.push_back(pairs.firsts[i]);
    }
    return rows;
}

void Groups::add_to_states(Aggregate& function, const FilteredBlocks& blocks, const Grouped& block) {
    constexpr std::size_t step_rows = 128;  // whose values stay in the cache
    const Output& output = *function.output;
    const std::size_t width = output.arguments.size();
    const bool picks = output.function == "first" || output.function == "last" || output.function.starts_with("arg");
    const Selection rows = picks && width > 1 ? pickable_rows(output, blocks, block.rows, block.local) : block.rows;
    std::vector<std::uint32_t> groups;
    std::vector<store::Value> arguments;
    for (std::size_t first = 0; first < rows.size(); first += step_rows) {
        groups.resize(std::min(step_rows, rows.size() - first));
        arguments.resize(groups.size() * width);
        for (std::size_t i = 0; i < groups.size(); ++i)
            groups[i] = block.of(rows[first + i]);
        for (std::size_t a = 0; a < width; ++a) {
            const Vector& values = blocks.values(output.arguments[a]);
            for (std::size_t i = 0; i < groups.size(); ++i)
                arguments[i * width + a] = values.at(rows[first + i]);
        }
        function.states->add(groups, arguments);
    }
}

void Groups::continue_from(const Groups* earlier) {
    for (std::size_t i = 0; i < aggregates_.size(); ++i) {
        if (aggregates_[i].output->kind != OutputKind::count_distinct) continue;
        aggregates_[i].distinct = {};
        if (earlier != nullptr) aggregates_[i].counts[0] += earlier->aggregates_[i].counts[0];
    }
}

Status Groups::add_numbers(Aggregate& numbers, const Vector& values, const Grouped& block) const {
    constexpr std::int64_t exact_max = std::int64_t{1} << 53;
    Combination pairs = block.local;
    pairs.refine(values, block.rows, key_.seed);
    std::vector<std::uint32_t> times(pairs.firsts.size());
    for (const Code row : block.rows)
        ++times[pairs.ids[row]];
    for (std::size_t id = 0; id < times.size(); ++id) {
        const store::Value number = values.at(pairs.firsts[id]);
        if (number.type == store::ValueType::null) continue;
        if (number.integer > exact_max || number.integer < -exact_max)
            return Error{Errc::unsupported, "a percentile of integers that are too large"};
        const std::uint32_t group = block.of(pairs.firsts[id]);
        if (number.type == store::ValueType::real) numbers.has_reals[group] = 1;
        numbers.numbers[group].push_back({number.as_double(), times[id]});
    }
    numbers.more_bytes += times.size() * sizeof(Repeated) * 3 / 2;
    return {};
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

bool Groups::fits(std::size_t bytes_max) {
    if (memory_bytes() <= bytes_max) return true;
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
    return memory_bytes() <= bytes_max / 4 * 3;  // with room for more, so that this is not repeated after each block
}

Status Groups::finish() {
    for (const Aggregate& each : aggregates_) {
        for (std::size_t group = 0; group < each.decimals.size(); ++group)
            if (each.counts[group] != 0 && !decimal_of(each, group))
                return Error{Errc::unsupported, "numeric overflow"};
        if (each.output->kind != OutputKind::sum) continue;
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

store::Value Groups::value(std::size_t group, std::size_t output) {
    Aggregate& wanted = aggregates_[output];
    const OutputKind kind = wanted.output->kind;
    if (kind == OutputKind::count || kind == OutputKind::count_distinct) return store::Value::of(wanted.counts[group]);
    if (wanted.states) return wanted.states->result(group);
    if (is_sum(kind)) return sum_of(wanted, group);
    if (kind >= OutputKind::percentile_cont) return percentile_of(wanted, group);
    if (kind != OutputKind::key) return borrow(wanted.extremes[group]);
    const auto first = first_keys_.find(static_cast<std::uint32_t>(group));
    WireReader parts(first == first_keys_.end() ? keys_.key(group) : first->second);
    store::Value part;
    bool is_read = true;
    for (std::size_t i = 0; i <= output; ++i)
        if (aggregates_[i].output->kind == OutputKind::key) part = get_value(parts, is_read);
    return part;
}

}  // namespace weir::query
