// GROUP BY over rows that come and go: the step `group` of a row view.
//
// Counts and sums subtract exactly. The other aggregates keep their values in order, so that the next one is there when
// the first goes. Over events, which never go, min, max and their relatives keep only the first. A
// sketch only grows, unless a row leaves with values that no new row has. Then it is made again from the rows that
// stay.
//
//   key                         name                 value
//   step | group                "a"                  rows i64 | for each aggregate: its words and texts
//                               "r"                  the group's row
//   step | aggregate | group    the value            count i64 | the value    count(DISTINCT), percentiles
//                               row's key            the value                sketches, unless over events
//                               order | row's key    the value                the others
//   step | 'x' | aggregate | group                   the name of the best value that has expired, in a rollup;
//                                                    or the sketch of all that have
#include "base/wire.h"
#include "flow/row_flow.h"
#include "record/exact_number.h"
#include "store/exact_sum.h"
#include "store/hll.h"
#include "store/native_functions.h"
#include "stream/row_key.h"
#include "stream/spread.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

namespace weir::apply {
namespace {

using Aggregate = sql::AggregateKind;
using store::Value;
using store::ValueType;
using stream::Timeline;

constexpr std::size_t joined_values_bytes_max = 4 * limits::mib;  // of string_agg and array_agg, in one group

enum class Keeps : std::uint8_t { count, sum, spread, counted_values, ordered_values, sketch };

Keeps what_it_keeps(const sql::RowAggregate& aggregate) {
    const Aggregate kind = aggregate.kind;
    if (aggregate.separator) return Keeps::ordered_values;
    if (kind == Aggregate::count || kind == Aggregate::count_star) return Keeps::count;
    if (kind == Aggregate::sum || kind == Aggregate::avg) return Keeps::sum;
    if (is_spread(kind)) return Keeps::spread;
    if (gives_hll(kind)) return Keeps::sketch;
    return kind == Aggregate::count_distinct || is_quantile(kind) ? Keeps::counted_values : Keeps::ordered_values;
}

void add_to_sketch(const sql::RowAggregate& aggregate, const Value& value, std::string& sketch) {
    (aggregate.kind == Aggregate::hll ? store::add_to_hll : store::merge_into_hll)(value, sketch);
}

// words[0] counts the values, and words[1] those that are no integers. A sum goes on with its integers in 128 bits and
// the near part of its reals. A sum of DECIMALs is texts[0]. A spread has the words of stream/spread.h.
struct Accumulator {
    static constexpr std::size_t whole_at = 2, near_at = 4;
    std::array<std::uint64_t, stream::spread_words> words{};
    std::array<std::string, stream::spread_texts> texts;
    bool is_changed = false;
    // Sketches of this change, which are not stored: the values that came, and those that went and did not come back.
    std::string came, gone;

    store::int128 whole() const {
        return static_cast<store::int128>(store::uint128{words[whole_at + 1]} << 64 | words[whole_at]);
    }
};

std::size_t words_kept(Keeps keeps) {
    return keeps == Keeps::sum || keeps == Keeps::spread ? stream::spread_words
           : keeps == Keeps::counted_values              ? 2
                                                         : 0;
}

class ChangedGroup {
  public:
    ChangedGroup(const sql::RowStep& step, const std::string& prefix, const std::string& key, Timeline& state)
        : step_(step), state_(state), prefix_(prefix), key_(key), accumulators_(step.aggregates.size()) {}

    bool has_rows() const { return rows_ != 0; }

    Status load(RowValues row) {
        const std::string whole = step_.members.empty() ? "" : stream::row_key_from(0) + key_;
        std::vector<Value> parts;
        std::vector<std::string> texts;
        if (!whole.empty() && !stream::row_key_values(whole, parts, texts)) return malformed();
        for (std::size_t part = 0; part < step_.keys.size(); ++part) {
            const std::size_t c = step_.keys[part];
            const bool is_real = step_.schema.columns[c].type == record::ColumnType::real;
            append_row_value(shown_key_, std::ranges::binary_search(step_.members, part) ? parts.at(part)
                                         : is_real                                       ? row[c]
                                                                                         : whole_if_possible(row[c]));
        }
        const auto stored = TRY(state_.get_name(own_key(), "a"));
        if (!stored) return {};
        WireReader in(*stored);
        rows_ = in.i64();
        for (std::size_t a = 0; a < accumulators_.size(); ++a) {
            const std::size_t words = words_kept(what_it_keeps(step_.aggregates[a]));
            for (std::size_t w = 0; w < std::max<std::size_t>(words, 1); ++w)
                accumulators_[a].words[w] = in.u64();
            for (std::size_t t = 0; words == stream::spread_words && t < stream::spread_texts; ++t)
                if (!store::is_far_part(accumulators_[a].texts[t] = in.bytes()) && !step_.aggregates[a].is_exact)
                    return malformed();
        }
        return in.ok() && in.at_end() ? Status() : malformed();
    }

    // `times`: 1 for a row that comes, -1 for one that goes.
    Status count(std::string_view row_key, RowValues row, int times) {
        rows_ += times;
        for (std::size_t a = 0; a < accumulators_.size(); ++a) {
            const sql::RowAggregate& aggregate = step_.aggregates[a];
            if (row[aggregate.needed].type == ValueType::null) continue;
            Accumulator& to = accumulators_[a];
            const Value& value = row[aggregate.value];
            const Keeps keeps = what_it_keeps(aggregate);
            const std::int64_t repeats = aggregate.repeats ? whole_count(row[*aggregate.repeats]) : 1;
            const std::int64_t summed = aggregate.summed ? row[*aggregate.summed].integer : 1;
            to.is_changed = true;
            if (keeps == Keeps::count || keeps == Keeps::sum)
                to.words[0] += static_cast<std::uint64_t>(times * repeats) * static_cast<std::uint64_t>(summed);
            if (keeps == Keeps::sum && aggregate.is_exact) add_to_decimal_sum(to, value, times, repeats);
            if (keeps == Keeps::sum && !aggregate.is_exact) add_to_sum(to, value, times, repeats);
            if (keeps == Keeps::spread)
                stream::add_to_spread(static_cast<double>(wide(value)), to.words.data(), to.texts.data(), times);
            if (keeps == Keeps::counted_values) TRY(count_value(a, value, times * repeats));
            if (keeps == Keeps::ordered_values) TRY(order_value(a, row_key, row, times));
            if (keeps == Keeps::sketch) TRY(sketch_value(a, row_key, value, times));
        }
        return {};
    }

    Result<RowChange> finish(OversizedGroups& oversized) {
        RowChange change{key_, std::string(TRY(state_.get_name(own_key(), "r")).value_or("")), {}};
        if (rows_ == 0 && !step_.keys.empty()) {
            TRY(state_.erase_all(own_key()));
            TRY(leave(oversized));
            return change;
        }
        std::vector<Value> before;
        TRY(read_row(change.before, before));
        change.after = shown_key_;
        std::string numbers;
        WireWriter out(numbers);
        out.i64(rows_);
        for (std::size_t a = 0; a < accumulators_.size(); ++a) {
            const std::size_t words = words_kept(what_it_keeps(step_.aggregates[a]));
            for (std::size_t w = 0; w < std::max<std::size_t>(words, 1); ++w)
                out.u64(accumulators_[a].words[w]);
            for (std::size_t t = 0; words == stream::spread_words && t < stream::spread_texts; ++t)
                out.bytes(accumulators_[a].texts[t]);
            const std::size_t column = step_.keys.size() + a;
            if (!accumulators_[a].is_changed && column < before.size())
                append_row_value(change.after, before[column]);
            else if (gives_hll(step_.aggregates[a].kind))
                TRY(append_sketch(a, column < before.size() ? before[column] : Value(), change.after));
            else if (step_.aggregates[a].separator)
                TRY(append_joined_or_null(a, oversized, change.after));
            else
                TRY(append_result(a, change.after));
        }
        TRY(state_.put_name(own_key(), "a", numbers));
        if (change.after != change.before) TRY(state_.put_name(own_key(), "r", change.after));
        return change;
    }

    Status leave(OversizedGroups& oversized) const {
        for (std::size_t a = 0; a < accumulators_.size(); ++a)
            if (step_.aggregates[a].separator) TRY(oversized.remove(place_of(a)));
        return {};
    }

    Status erase() {
        for (std::size_t a = 0; a < accumulators_.size(); ++a)
            for (const char letter : {'v', 'x'})
                TRY(state_.erase_all(values_key(a, letter)));
        return state_.erase_all(own_key());
    }

    Status expire(std::string_view row_key, RowValues row) {
        for (std::size_t a = 0; a < accumulators_.size(); ++a) {
            const sql::RowAggregate& aggregate = step_.aggregates[a];
            if (row[aggregate.needed].type == ValueType::null) continue;
            if (what_it_keeps(aggregate) == Keeps::sketch) TRY(expire_sketch(a, row_key, row[aggregate.value]));
            if (what_it_keeps(aggregate) != Keeps::ordered_values || aggregate.separator) continue;
            const std::string name = ordered_name(aggregate, row_key, row);
            const std::optional<std::string> best(TRY(state_.get_name(values_key(a, 'x'), "")));
            if (best) TRY(state_.erase_name(values_key(a), std::max(*best, name)));
            if (!best || name < *best) TRY(state_.put_name(values_key(a, 'x'), "", name));
        }
        return {};
    }

    Result<std::string> result(std::size_t a) {
        std::string value;
        TRY(append_result(a, value));
        return value;
    }

  private:
    static std::string ordered_name(const sql::RowAggregate& aggregate, std::string_view row_key, RowValues row) {
        std::string name;
        append_order(name, row, aggregate.order);
        name += row_key;
        if (aggregate.kind == Aggregate::last) reverse_order(name, 0);
        return name;
    }
    static Error malformed() { return {Errc::corrupt, "a group in the state of a view is malformed"}; }
    static long double wide(const Value& number) {
        return number.type == ValueType::real ? static_cast<long double>(number.real)
                                              : static_cast<long double>(number.integer);
    }
    OversizedGroups::Place place_of(std::size_t a) const { return {prefix_, step_.keys.size() + a, key_}; }
    std::string own_key() const { return prefix_ + 'g' + key_; }
    std::string values_key(std::size_t a, char letter = 'v') const {
        return concat(prefix_, letter, bytes_of(le32(static_cast<std::uint32_t>(a))), key_);
    }

    // The product of the counts of several streams is a REAL if it exceeds 64 bits.
    static std::int64_t whole_count(const Value& count) {
        return count.type == ValueType::integer ? count.integer : INT64_MAX;
    }

    static void add_to_decimal_sum(Accumulator& to, const Value& value, int times, std::int64_t repeats) {
        record::DecimalSum sum(to.texts[0]);
        if (repeats == 1)
            sum.add(value.text, times);
        else if (const std::optional<record::ExactNumber> number = record::ExactNumber::of_held(value.text))
            sum.add(*number * record::ExactNumber(times * repeats));
        to.texts[0] = sum.encode();
    }

    static void append_decimal_sum(Aggregate kind, const Accumulator& from, std::string& row) {
        const record::DecimalSum sum(from.texts[0]);
        const auto count = static_cast<std::int64_t>(from.words[0]);
        const std::optional<std::string> held = kind == Aggregate::avg ? sum.mean(count) : sum.total();
        append_row_value(row, count > 0 && held ? Value::of(std::string_view(*held)) : Value());
    }

    static void add_to_sum(Accumulator& sum, const Value& value, int times, std::int64_t repeats) {
        if (value.type != ValueType::real)
            return store::detail::add_at(&sum.words[Accumulator::whole_at], 2, 0,
                                         store::int128{value.integer} * times * repeats);
        sum.words[1] += static_cast<std::uint64_t>(std::int64_t{times});
        const double real = value.real * static_cast<double>(repeats);
        if (!store::add_near(&sum.words[Accumulator::near_at], real, times)) store::add_far(sum.texts[0], real, times);
    }

    Status count_value(std::size_t a, const Value& value, std::int64_t times) {
        const std::string key = values_key(a);
        std::string name, counted;
        stream::append_key_value(name, whole_if_possible(value));
        const std::int64_t before = WireReader(TRY(state_.get_name(key, name)).value_or("")).i64();
        const bool is_distinct = step_.aggregates[a].kind == Aggregate::count_distinct;
        const auto by = static_cast<std::uint64_t>(times);
        if (!is_distinct || before == 0 || before + times == 0) accumulators_[a].words[0] += by;
        if (value.type == ValueType::real) accumulators_[a].words[1] += by;
        WireWriter(counted).i64(before + times);
        if (!is_distinct) append_row_value(counted, whole_if_possible(value));
        TRY(before + times == 0 ? state_.erase_name(key, name) : state_.put_name(key, name, counted));
        return {};
    }

    Status order_value(std::size_t a, std::string_view row_key, RowValues row, int times) {
        const sql::RowAggregate& aggregate = step_.aggregates[a];
        const std::string key = values_key(a), name = ordered_name(aggregate, row_key, row);
        std::string value;
        if (step_.only_grows && !aggregate.separator) {
            const auto first = TRY(state_.at_or_after_name(key, ""));
            if (first && first->name < name) return {};
            if (first) TRY(state_.erase_all(key));
        }
        append_row_value(value, row[aggregate.value]);
        TRY(times > 0 ? state_.put_name(key, name, value) : state_.erase_name(key, name));
        return {};
    }

    Status sketch_value(std::size_t a, std::string_view row_key, const Value& value, int times) {
        const sql::RowAggregate& aggregate = step_.aggregates[a];
        Accumulator& to = accumulators_[a];
        add_to_sketch(aggregate, value, times > 0 ? to.came : to.gone);
        if (step_.only_grows) return {};
        if (times < 0) {
            TRY(state_.erase_name(values_key(a), row_key));
            return {};
        }
        std::string own, kept;
        add_to_sketch(aggregate, value, own);
        if (!to.gone.empty()) store::merge_hlls(own, to.gone);
        if (to.gone == own) to.gone.clear();
        append_row_value(kept, value);
        TRY(state_.put_name(values_key(a), row_key, kept));
        return {};
    }

    Result<std::string> expired_sketch(std::size_t a) {
        std::string sketch(TRY(state_.get_name(values_key(a, 'x'), "")).value_or(""));
        if (!store::is_hll(sketch)) return malformed();
        return sketch;
    }

    Status expire_sketch(std::size_t a, std::string_view row_key, const Value& value) {
        std::string sketch = TRY(expired_sketch(a));
        add_to_sketch(step_.aggregates[a], value, sketch);
        TRY(state_.put_name(values_key(a, 'x'), "", sketch));
        TRY(state_.erase_name(values_key(a), row_key));
        return {};
    }

    Status append_sketch(std::size_t a, const Value& before, std::string& row) {
        std::string sketch;
        if (accumulators_[a].gone.empty()) {
            sketch = std::move(accumulators_[a].came);
            store::merge_into_hll(before, sketch);
        } else {
            sketch = TRY(expired_sketch(a));
            std::vector<Value> values;
            TRY(state_.for_each_name(values_key(a), "", [&](const Timeline::Item& item) -> Result<bool> {
                values.clear();
                TRY(read_row(item.value, values));
                add_to_sketch(step_.aggregates[a], values.at(0), sketch);
                return true;
            }));
        }
        append_row_value(row, store::hll_value(sketch));
        return {};
    }

    static Value number_of(Aggregate kind, const Accumulator& from) {
        const std::uint64_t count = from.words[0];
        if (kind == Aggregate::count || kind == Aggregate::count_star || kind == Aggregate::count_distinct)
            return Value::of(static_cast<std::int64_t>(count));
        if (kind == Aggregate::sum || kind == Aggregate::avg) {
            if (count == 0) return {};
            const auto whole = static_cast<std::int64_t>(from.whole());
            if (kind == Aggregate::sum && from.words[1] == 0 && whole == from.whole()) return Value::of(whole);
            return Value::of(store::read_sum(&from.words[Accumulator::near_at], from.texts[0], from.whole(),
                                             kind == Aggregate::avg ? count : 1));
        }
        const bool is_sample = kind == Aggregate::var_samp || kind == Aggregate::stddev_samp;
        const std::optional<double> variance = stream::variance_of(from.words.data(), from.texts.data(), is_sample);
        return !variance ? Value() : Value::of(kind >= Aggregate::stddev_samp ? std::sqrt(*variance) : *variance);
    }

    // Cost: O(distinct values up to the percentile).
    Result<Value> percentile(std::size_t a) {
        const Accumulator& from = accumulators_[a];
        if (from.words[0] == 0) return Value();
        Status read;
        const auto at = [&](std::uint64_t place) {
            std::vector<Value> found;
            const Status walked =
                state_.for_each_name(values_key(a), "", [&](const Timeline::Item& item) -> Result<bool> {
                    WireReader in(item.value);
                    const std::uint64_t count = in.u64();
                    if (place < count) TRY(read_row(in.take(in.left()), found));
                    return std::exchange(place, place - count) >= count;
                });
            if (!walked || found.empty()) read = walked ? malformed() : walked.error();
            return found.empty() ? 0.0L : wide(found[0]);
        };
        const Aggregate kind = step_.aggregates[a].kind;
        const store::Rank rank = kind == Aggregate::percentile_cont   ? store::Rank::continuous
                                 : kind == Aggregate::percentile_disc ? store::Rank::discrete
                                                                      : store::Rank::discrete_real;
        const Value result =
            store::percentile_of(rank, step_.aggregates[a].quantile, from.words[0], from.words[1] == 0, at);
        TRY(std::move(read));
        return result;
    }

    Status append_joined(std::size_t a, std::string& row) {
        const sql::RowAggregate& aggregate = step_.aggregates[a];
        std::string text;
        std::vector<Value> values;
        std::set<std::string> seen;
        bool is_empty = true;
        TRY(state_.for_each_name(values_key(a), "", [&](const Timeline::Item& item) -> Result<bool> {
            values.clear();
            TRY(read_row(item.value, values));
            if (aggregate.is_distinct && !seen.emplace(values.at(0).text).second) return true;
            text.append(std::exchange(is_empty, false) ? "" : aggregate.separator.value_or(""))
                .append(values.at(0).text);
            if (text.size() <= joined_values_bytes_max) return true;
            return Error{Errc::too_large, "string_agg or array_agg has more than 4 MiB in one group"};
        }));
        if (aggregate.is_array) text = '[' + text + ']';
        append_row_value(row, is_empty && !aggregate.is_array ? Value() : Value::of(std::string_view(text)));
        return {};
    }

    // Events never leave a group, so its result can never fit again, and its values need not be kept.
    Status append_joined_or_null(std::size_t a, OversizedGroups& oversized, std::string& row) {
        if (!step_.only_grows || !TRY(oversized.has(place_of(a)))) {
            Status joined = append_joined(a, row);
            if (joined) return oversized.remove(place_of(a));
            if (joined.error().code != Errc::too_large) return joined;
            TRY(oversized.add(place_of(a), joined.error()));
        }
        append_row_value(row, {});
        return step_.only_grows ? state_.erase_all(values_key(a)) : Status();
    }

    Status append_result(std::size_t a, std::string& row) {
        const sql::RowAggregate& aggregate = step_.aggregates[a];
        const Keeps keeps = what_it_keeps(aggregate);
        if (aggregate.separator) return append_joined(a, row);
        if (aggregate.is_exact) {
            append_decimal_sum(aggregate.kind, accumulators_[a], row);
        } else if (keeps != Keeps::ordered_values) {
            const bool is_percentile = keeps == Keeps::counted_values && aggregate.kind != Aggregate::count_distinct;
            append_row_value(row, is_percentile ? TRY(percentile(a)) : number_of(aggregate.kind, accumulators_[a]));
        } else if (const auto first = TRY(state_.at_or_after_name(values_key(a), ""))) {
            row += first->value;
        } else {
            append_row_value(row, {});
        }
        return {};
    }

    const sql::RowStep& step_;
    Timeline& state_;
    const std::string& prefix_;
    std::string key_, shown_key_;
    std::int64_t rows_ = 0;
    std::vector<Accumulator> accumulators_;
};

// Returns the key of the row's group. The groups in `changed` are newer than the state.
Result<std::string> key_of_group(const sql::RowStep& step, const std::string& prefix, Timeline& state, RowValues row,
                                 const std::map<std::string, ChangedGroup>& changed = {}) {
    std::string own = key_of_columns(row, step.keys);
    if (step.members.empty()) return own;
    if (const auto group = changed.find(own); group != changed.end() && group->second.has_rows()) return own;
    return stream::known_spelling(std::move(own), step.members, [&](const std::string& key) -> Result<bool> {
        const auto group = changed.find(key);
        return group != changed.end() ? group->second.has_rows()
                                      : TRY(state.get_name(prefix + 'g' + key, "a")).has_value();
    });
}

}  // namespace

Status erase_group(const sql::RowStep& step, const std::string& prefix, const std::string& key, Timeline& state,
                   OversizedGroups& oversized) {
    ChangedGroup group(step, prefix, key, state);
    TRY(group.leave(oversized));
    return group.erase();
}

Status expire_in_groups(const sql::RowStep& step, const std::string& prefix, Timeline& state,
                        std::span<const RowChange> rows) {
    std::vector<Value> row;
    for (const RowChange& expired : rows) {
        row.clear();
        TRY(read_row(expired.before, row));
        const std::string key = TRY(key_of_group(step, prefix, state, row));
        TRY(ChangedGroup(step, prefix, key, state).expire(expired.key, row));
    }
    return {};
}

// One group follows the frame: it gains the rows that come into it, and loses those that go.
Status aggregate_frames(const sql::RowWindowCall& call, const std::string& prefix, Timeline& state,
                        std::span<const std::string_view> rows,
                        const std::function<RowFrame(std::size_t row)>& frame_of,
                        const std::function<Status(std::size_t row, std::string_view value)>& on_result) {
    const sql::RowStep step{.only_grows = call.first == -sql::unbounded_rows, .aggregates = {call.aggregate}};
    ChangedGroup group(step, prefix, {}, state);
    std::vector<Value> values;
    const auto count = [&](std::size_t row, int times) -> Status {
        values.clear();
        TRY(read_row(rows[row], values));
        return group.count(stream::row_key_from(static_cast<std::int64_t>(row)), values, times);
    };
    RowFrame counted;
    Result<std::string> result = std::string();
    Status given;
    for (std::size_t row = 0; given && row < rows.size(); ++row) {
        if (const RowFrame frame = frame_of(row); row == 0 || frame != counted) {
            for (; counted.end < frame.end; ++counted.end)
                TRY(count(counted.end, 1));
            for (; counted.begin < frame.begin; ++counted.begin)
                TRY(count(counted.begin, -1));
            result = group.result(0);
        }
        given = result ? on_result(row, result.value()) : Status(result.error());
    }
    TRY(group.erase());  // also after too_large, because the next partition uses the same keys
    return given;
}

Status change_groups(const sql::RowStep& step, const std::string& prefix, Timeline& state, OversizedGroups& oversized,
                     std::span<const RowChange> changes, const std::function<Status(RowChange&&)>& on_change) {
    std::map<std::string, ChangedGroup> groups;
    std::vector<Value> row;
    const auto group_of_row = [&]() -> Result<ChangedGroup*> {
        const std::string key = TRY(key_of_group(step, prefix, state, row, groups));
        const auto [group, is_new] = groups.try_emplace(key, step, prefix, key, state);
        if (is_new) TRY(group->second.load(row));
        return &group->second;
    };
    if (step.keys.empty()) TRY(group_of_row());
    for (const RowChange& change : changes) {
        for (const std::string* bytes : {&change.before, &change.after}) {
            if (bytes->empty()) continue;
            row.clear();
            TRY(read_row(*bytes, row));
            TRY(TRY(group_of_row())->count(change.key, row, bytes == &change.after ? 1 : -1));
        }
    }
    for (auto& [key, group] : groups)
        TRY(on_change(TRY(group.finish(oversized))));
    return {};
}

}  // namespace weir::apply
