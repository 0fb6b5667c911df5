#include "flow/steps/row_join.h"

#include "base/reason.h"
#include "base/wire.h"
#include "flow/event_json.h"
#include "flow/follower.h"
#include "flow/steps/row_ranges.h"
#include "flow/terms.h"
#include "os/thread.h"
#include "stream/row_key.h"

#include <algorithm>
#include <array>
#include <map>
#include <numeric>
#include <optional>
#include <set>
#include <utility>
#include <vector>

namespace weir::apply {
namespace {

constexpr std::string_view all_pairs_key = "\xff\xff";  // no step has this number

// Keys are compared in the type of the right side's column, or as text if it has none. NULL: it equals no such value.
store::Value as_join_key(const store::Value& value, const record::Column& column, std::string& scratch) {
    const bool is_number = value.type == store::ValueType::integer || value.type == store::ValueType::real;
    if (is_number && record::is_sliced(column.type)) {
        scratch.clear();
        append_json_number(scratch, column.is_untyped ? whole_if_possible(value) : value);
        return store::Value::of(std::string_view(scratch));
    }
    const bool is_parsed = value.type == store::ValueType::text && !record::is_sliced(column.type);
    return whole_if_possible(is_parsed ? key_number(value, column.type) : value);
}

// Takes one slice of changes of one side.
class JoinSlice {
  public:
    // `moves_key`: the changes take the rows of a key out of the join, or bring them back.
    JoinSlice(const JoinStep& step, std::size_t side, bool moves_key = false)
        : step_(step),
          join_(step.plan.join),
          state_(step.state),
          side_(side),
          other_(1 - side),
          sets_keys_aside_(!moves_key && step.oversized.allows_join_keys()) {}

    Status change(std::span<RowChange> changes) {
        std::vector<Slots> slots;
        slots.reserve(changes.size());
        for (const RowChange& one : changes) {
            Slot before = TRY(slot_of(one.before));
            slots.push_back({std::move(before), TRY(slot_of(one.after))});
        }
        if (join_.kind != Kind::look_up) return change_rows(changes, slots);
        for (std::size_t i = 0; i < changes.size(); ++i) {
            TRY(side_ == 0 ? look_up(changes[i], slots[i].before.key, slots[i].after.key)
                           : change_partner(changes[i], slots[i].before.key, slots[i].after.key));
            step_.on_visited(std::exchange(visited_, 0));
        }
        return {};
    }

  private:
    using Kind = sql::RowJoin::Kind;
    // Where a row is stored. Both parts are empty if it can have no partner, or if there is no row.
    struct Slot {
        std::string key;
        std::string range = {};  // empty if the join has no ranges
        bool operator==(const Slot&) const = default;
    };
    struct Slots {
        Slot before, after;
    };

    Result<Slot> slot_of(std::string_view row) {
        Slot slot{TRY(step_.join_key(side_, row, values_))};
        if (slot.key.empty() || !join_.ranges) return slot;
        if (values_.size() != (side_ == 0 ? step_.plan.schema : step_.plan.right_schema).columns.size())
            return Error{Errc::corrupt, "the state of a view does not match its definition"};
        slot.range = range_name(values_, (*join_.ranges)[side_]);
        if (slot.range.empty()) slot.key.clear();
        return slot;
    }

    // ---- A left row has one partner at most

    // Of the side that is not changing.
    Result<KeyedRow> find_in_table(const std::string& key) {
        KeyedRow found = key.empty() ? KeyedRow() : TRY(step_.find_row[other_](key));
        // The join key may have further parts, and the table converts some values that are not equal here.
        if (TRY(step_.join_key(other_, found.row, values_)) != key) found.row.clear();
        return found;
    }

    // Should two right rows have the key, as 1 and '1' do, the first is the partner. Empty: there is none.
    // The row is valid until the next use of the state.
    Result<std::string_view> partner(const std::string& key) {
        if (step_.find_row[1]) return std::string_view(partner_ = TRY(find_in_table(key)).row);
        const auto found = key.empty() ? std::nullopt : TRY(state_.at_or_after_name(step_.place_of(1, key), ""));
        return found ? found->value : std::string_view();
    }

    Status look_up(RowChange& change, const std::string& old_key, const std::string& new_key) {
        if (!step_.find_row[0]) {
            if (!old_key.empty() && old_key != new_key) TRY(state_.erase_name(step_.place_of(0, old_key), change.key));
            if (!new_key.empty()) TRY(state_.put_name(step_.place_of(0, new_key), change.key, change.after));
        }
        std::string_view right = TRY(partner(old_key));
        if (!change.before.empty()) change.before = step_.joined(change.before, right);
        if (new_key != old_key) right = TRY(partner(new_key));
        if (!change.after.empty()) change.after = step_.joined(change.after, right);
        return step_.on_change(std::move(change));
    }

    Status change_partner(const RowChange& change, const std::string& old_key, const std::string& new_key) {
        if (step_.find_row[1]) {
            if (old_key == new_key) return pass_partner(new_key, change.before, change.after);
            TRY(pass_partner(old_key, change.before, {}));
            return pass_partner(new_key, {}, change.after);
        }
        if (!old_key.empty() && old_key != new_key) TRY(put_partner(old_key, change.key, {}));
        return new_key.empty() ? Status() : put_partner(new_key, change.key, change.after);
    }

    // Stores a right row, or erases it if `row` is empty, and passes on what becomes of the left rows with its key.
    Status put_partner(const std::string& key, std::string_view name, std::string_view row) {
        const std::string place = step_.place_of(1, key);
        const auto first = TRY(state_.at_or_after_name(place, ""));
        const bool stays_hidden = first && first->name < name;
        const std::string before(first ? first->value : std::string_view());
        TRY(row.empty() ? state_.erase_name(place, name) : state_.put_name(place, name, row));
        if (stays_hidden) return {};
        const std::string after(row.empty() ? TRY(partner(key)) : row);
        return pass_partner(key, before, after);
    }

    Status pass_partner(const std::string& key, std::string_view before, std::string_view after) {
        if (key.empty() || before == after) return {};
        if (step_.find_row[0]) {
            KeyedRow left = TRY(find_in_table(key));
            if (left.row.empty()) return {};
            return step_.on_change(
                {std::move(left.key), step_.joined(left.row, before), step_.joined(left.row, after)});
        }
        return for_each_item(
            state_, step_.drafts, step_.place_of(0, key), [&](StateItems::value_type& left) -> Result<bool> {
                ++visited_;
                TRY(step_.on_change(
                    {std::move(left.first), step_.joined(left.second, before), step_.joined(left.second, after)}));
                return true;
            });
    }

    // ---- Limits

    using RowCounts = std::array<std::uint64_t, 2>;

    bool is_beyond_limit(RowCounts rows) const {
        return rows[0] > 1 && rows[1] > 1 && rows[0] * rows[1] > join_.key_pairs_max;
    }

    Result<RowCounts> read_counts(const std::string& place) {
        WireReader in(TRY(state_.get_name(place, "")).value_or(""));
        return RowCounts{in.u64(), in.u64()};
    }

    static std::map<std::string, std::int64_t> growth_of(const std::vector<Slots>& all) {
        std::map<std::string, std::int64_t> growth;
        for (const Slots& slots : all) {
            if (slots.before == slots.after) continue;
            if (!slots.before.key.empty()) --growth[slots.before.key];
            if (!slots.after.key.empty()) ++growth[slots.after.key];
        }
        return growth;
    }

    // Counts the rows of each join key as they will be after the slice, so that no pair is made beyond a limit.
    Status count_rows(std::span<RowChange> changes, std::vector<Slots>& all) {
        std::map<std::string, std::int64_t> growth = growth_of(all);
        for (const auto& [key, more] : growth) {
            if (!sets_keys_aside_ || more <= 0) continue;
            RowCounts rows = TRY(read_counts(concat(step_.prefix, "n", key)));
            rows[side_] += static_cast<std::uint64_t>(more);
            if (is_beyond_limit(rows)) TRY(set_aside(key));
        }
        for (std::size_t i = 0; i < changes.size(); ++i)
            TRY(take_rows_aside(changes[i], all[i]));
        if (!keys_aside_.empty()) growth = growth_of(all);
        const std::uint64_t pairs_before = TRY(count_pairs(state_));
        std::uint64_t pairs = pairs_before;
        for (const auto& [key, more] : growth) {
            const std::string place = concat(step_.prefix, "n", key);
            RowCounts rows = TRY(read_counts(place));
            rows[side_] += static_cast<std::uint64_t>(more);
            if (is_beyond_limit(rows))
                return too_many(concat("has ", rows[0], " and ", rows[1], " rows with one join key, and the limit is ",
                                       join_.key_pairs_max, " pairs"));
            if (join_.kind == Kind::pairs) pairs += static_cast<std::uint64_t>(more) * rows[other_];
            TRY(put_numbers(place, rows));
        }
        if (pairs > pairs_before) TRY(check_view_pairs(pairs));
        return pairs == pairs_before ? Status() : put_numbers(all_pairs_key, {&pairs, 1});
    }

    Status check_view_pairs(std::uint64_t pairs) const {
        if (pairs + state_.items() <= step_.items_max) return {};
        return too_many(concat("takes the view beyond ", step_.items_max, " rows, values and pairs"));
    }

    // With `counts_passing`, pairs are counted as they are found, and stored at the end of the slice.

    struct Pairs {
        std::uint64_t passing = 0, compared = 0;
    };
    struct KeyCounts {
        std::array<std::uint64_t, 2> rows = {};
        Pairs pairs;
    };

    Result<KeyCounts*> counts_of(const std::string& key) {
        if (counts_.empty()) view_pairs_ = view_pairs_before_ = TRY(count_pairs(state_));
        const auto [counts, is_new] = counts_.try_emplace(key);
        if (!is_new) return &counts->second;
        WireReader in(TRY(state_.get_name(concat(step_.prefix, "n", key), "")).value_or(""));
        counts->second = {{in.u64(), in.u64()}, {in.u64(), in.u64()}};
        return &counts->second;
    }

    // The step's `count` is what any key may compare. A view of older SEMANTICS has none.
    std::uint64_t compared_max(RowCounts rows) const {
        const std::uint64_t least =
            step_.plan.count > 0 ? step_.plan.count : compared_pairs_factor * join_.key_pairs_max;
        return std::max(least, compared_pairs_factor * row_pairs_max * (rows[0] + rows[1]));
    }

    // Without ranges all pairs of a key are compared, so their number is known before the slice compares any.
    Status set_costly_keys_aside(const std::vector<Slots>& all) {
        if (join_.ranges || step_.plan.count == 0 || !sets_keys_aside_) return {};
        for (const auto& [key, more] : growth_of(all)) {
            if (more <= 0) continue;
            RowCounts rows = TRY(read_counts(concat(step_.prefix, "n", key)));
            rows[side_] += static_cast<std::uint64_t>(more);
            if (rows[0] * rows[1] > compared_max(rows)) TRY(set_aside(key));
        }
        return {};
    }

    Status count_pairs_of(const std::string& key, Pairs lost, Pairs won) {
        KeyCounts& counts = *TRY(counts_of(key));
        const std::uint64_t pairs_max =
            std::max(join_.key_pairs_max, row_pairs_max * (counts.rows[0] + counts.rows[1]));
        const auto beyond = [&](std::uint64_t limit, std::string_view what) -> Status {
            if (sets_keys_aside_) {
                key_beyond_limit_ = key;
                return {};
            }
            return too_many(concat("has ", counts.rows[0], " and ", counts.rows[1],
                                   " rows with one join key, and the limit is ", limit, what));
        };
        counts.pairs.compared += won.compared - lost.compared;
        if (won.compared > lost.compared && counts.pairs.compared > compared_max(counts.rows))
            TRY(beyond(compared_max(counts.rows), " comparisons of them"));
        if (join_.kind != Kind::pairs) return {};
        counts.pairs.passing += won.passing - lost.passing;
        view_pairs_ += won.passing - lost.passing;
        if (won.passing <= lost.passing) return {};
        return counts.pairs.passing > pairs_max ? beyond(pairs_max, " pairs") : check_view_pairs(view_pairs_);
    }

    Status store_counts() {
        for (const auto& [key, counts] : counts_)
            TRY(put_numbers(concat(step_.prefix, "n", key),
                            std::array{counts.rows[0], counts.rows[1], counts.pairs.passing, counts.pairs.compared}));
        counts_.clear();
        if (view_pairs_ == view_pairs_before_) return {};
        // Later joins may have changed the view's number during the slice.
        const std::uint64_t pairs = TRY(count_pairs(state_)) + view_pairs_ - view_pairs_before_;
        view_pairs_before_ = view_pairs_;
        return put_numbers(all_pairs_key, {&pairs, 1});
    }

    // Stores the numbers as one item, or none if all are 0.
    Status put_numbers(std::string_view place, std::span<const std::uint64_t> numbers) {
        std::string value;
        for (const std::uint64_t number : numbers)
            WireWriter(value).u64(number);
        TRY(std::ranges::max(numbers) == 0 ? state_.erase_name(place, "") : state_.put_name(place, "", value));
        return {};
    }

    Error too_many(const std::string& why) const {
        return with_reason(
            Reason::has_advice,
            make_error(Errc::too_large, "too many pairs: ", join_.name, " ", why,
                       "; DROP it, and CREATE it with more equalities in that join, or group one side first"));
    }

    // ---- Oversized keys

    OversizedGroups::Place oversized_place(const std::string& key) const { return {step_.prefix, 0, key}; }
    std::string place_aside(std::size_t side, const std::string& key) const {
        return concat(step_.prefix, side == 0 ? "L" : "R", key);
    }

    // Stores a row of an oversized key, or erases it if `row` is empty.
    Status put_aside(std::size_t side, const std::string& key, std::string_view name, std::string_view row) {
        const std::string place = place_aside(side, key), counts = concat(step_.prefix, "N", key);
        if (!TRY(row.empty() ? state_.erase_name(place, name) : state_.put_name(place, name, row))) return {};
        RowCounts rows = TRY(read_counts(counts));
        rows[side] = row.empty() ? rows[side] - 1 : rows[side] + 1;
        return put_numbers(counts, rows);
    }

    // If the old or the new version of the row has an oversized key, moves it from the change to the rows set aside.
    Status take_rows_aside(RowChange& change, Slots& slots) {
        const auto take = [&](Slot& slot, std::string& row, bool comes) -> Status {
            if (slot.key.empty() || !TRY(step_.oversized.has(oversized_place(slot.key)))) return {};
            TRY(put_aside(side_, slot.key, change.key, comes ? row : ""));
            keys_aside_.insert(std::exchange(slot, {}).key);
            row.clear();
            return {};
        };
        if (!sets_keys_aside_) return {};
        TRY(take(slots.before, change.before, false));
        return take(slots.after, change.after, true);
    }

    // Calls `take` with slices of the items at a place, which it must remove.
    Status drain(const std::string& place, const std::function<Status(StateItems& items)>& take) {
        for (;;) {
            StateItems items = TRY(read_items(state_, place, "", slice_rows_max, slice_bytes_max));
            if (items.empty()) return {};
            TRY(take(items));
            TRY(spill_if_large(state_, step_.drafts));
        }
    }

    // Removes all rows of the key from the join, as if they were deleted, and stores them for bring_back().
    Status set_aside(const std::string& key) {
        TRY(store_counts());
        for (std::size_t side = 0; side < 2; ++side) {
            TRY(drain(step_.place_of(side, key), [&](StateItems& items) -> Status {
                std::vector<RowChange> removals;
                for (const auto& [name, value] : items) {
                    const RowChange& removal = removals.emplace_back(RowChange{
                        name.substr(join_.ranges ? range_name_bytes : 0), std::string(kept_of(side, value).row), {}});
                    TRY(put_aside(side, key, removal.key, removal.before));
                }
                return JoinSlice(step_, side, true).change(removals);
            }));
        }
        keys_aside_.insert(key);
        return step_.oversized.add(oversized_place(key), too_many("has a key with too many rows"));
    }

    Status bring_back(const std::string& key) {
        TRY(step_.oversized.remove(oversized_place(key)));
        for (std::size_t side = 0; side < 2; ++side) {
            TRY(drain(place_aside(side, key), [&](StateItems& items) -> Status {
                std::vector<RowChange> additions;
                for (auto& [name, row] : items) {
                    TRY(put_aside(side, key, name, ""));
                    additions.push_back({std::move(name), {}, std::move(row)});
                }
                return JoinSlice(step_, side, true).change(additions);
            }));
        }
        return {};
    }

    // ---- A row has any number of partners

    Status change_rows(std::span<RowChange> changes, std::vector<Slots>& slots) {
        TRY(join_.counts_passing ? set_costly_keys_aside(slots) : count_rows(changes, slots));
        for (std::size_t i = 0; i < changes.size(); ++i) {
            if (join_.counts_passing) TRY(take_rows_aside(changes[i], slots[i]));
            if (changes[i].before.empty() && changes[i].after.empty()) continue;
            TRY(change_pairs(changes[i], slots[i]));
            step_.on_visited(std::exchange(visited_, 0));
            if (!key_beyond_limit_.empty()) TRY(set_aside(std::exchange(key_beyond_limit_, {})));
        }
        TRY(store_counts());
        for (const std::string& key : keys_aside_)
            if (!is_beyond_limit(TRY(read_counts(concat(step_.prefix, "N", key))))) TRY(bring_back(key));
        return {};
    }

    // A row as it is stored. `partners` is only known on a side that counts them.
    struct Kept {
        std::string_view row;
        std::uint64_t partners = 0;
    };

    bool counts_partners(std::size_t side) const {
        return join_.kind == Kind::exists ? side == 0 : join_.can_be_alone[side];
    }

    Kept kept_of(std::size_t side, std::string_view value) const {
        WireReader in(value);
        const std::uint64_t partners = counts_partners(side) ? in.u64() : 0;
        return {in.take(in.left()), partners};
    }

    Status keep(std::size_t side, const std::string& join_key, std::string_view name, const Kept& kept) {
        std::string value;
        if (counts_partners(side)) WireWriter(value).u64(kept.partners);
        TRY(state_.put_name(step_.place_of(side, join_key), name, value.append(kept.row)));
        return {};
    }

    // Returns the key of a row of the result. A side that is not there has no key.
    std::string result_key(const std::array<std::optional<std::string_view>, 2>& keys) const {
        std::string key;
        for (std::size_t side = 0; side < 2; ++side) {
            key += keys[side].value_or("");
            for (std::size_t part = 0; !keys[side] && part < join_.key_parts[side]; ++part)
                stream::append_key_value(key, {});
        }
        if (join_.can_be_alone[0] || join_.can_be_alone[1])
            stream::append_key_value(key, store::Value::of(std::int64_t{(keys[0] ? 1 : 0) + (keys[1] ? 2 : 0)}));
        return key;
    }

    // Passes on the row of the result that depends on whether this one has partners.
    Status pass_alone(std::size_t side, std::string_view name, const Kept& before, const Kept& after) {
        const auto shown = [&](const Kept& kept) {
            if (kept.row.empty() || (join_.kind == Kind::pairs && kept.partners > 0)) return std::string();
            return side == 0 ? step_.joined(kept.row, {}, kept.partners > 0) : step_.joined({}, kept.row);
        };
        std::array<std::optional<std::string_view>, 2> keys;
        keys[side] = name;
        return step_.on_change(
            {join_.kind == Kind::pairs ? result_key(keys) : std::string(name), shown(before), shown(after)});
    }

    // Returns for each of the other side's rows whether it is a partner of `row`.
    Result<std::vector<bool>> test_pairs(std::string_view row, const StateItems& others) {
        std::vector<bool> passes(others.size(), !row.empty());
        if (row.empty() || step_.condition == nullptr) return passes;
        values_.clear();
        for (const auto& [name, value] : others) {
            const std::string_view other = kept_of(other_, value).row;
            TRY(read_row(side_ == 0 ? row : other, values_));
            TRY(read_row(side_ == 0 ? other : row, values_));
        }
        if (values_.size() !=
            others.size() * (step_.plan.schema.columns.size() + step_.plan.right_schema.columns.size()))
            return Error{Errc::corrupt, "the state of a view does not match its definition"};
        std::vector<std::uint32_t> rows(others.size());
        std::iota(rows.begin(), rows.end(), 0);
        TRY(step_.condition->evaluate_values(values_, rows, evaluated_));
        evaluated_.count_failures();
        for (std::size_t i = 0; i < others.size(); ++i)
            passes[i] = evaluated_.values[i].integer != 0;
        return passes;
    }

    // Visits the other side's rows that may be partners of a row in this slot. Either of the changed row's two versions
    // may be empty.
    Status meet(const Slot& slot, const std::string& name, Kept& before, Kept& after) {
        if (slot.key.empty()) return {};
        if (join_.counts_passing) {
            std::uint64_t& rows = TRY(counts_of(slot.key))->rows[side_];
            rows = rows + (after.row.empty() ? 0 : 1) - (before.row.empty() ? 0 : 1);
        }
        const std::string place = step_.place_of(other_, slot.key);
        std::optional<OverlapScan> scan;
        if (join_.ranges) scan.emplace(state_, place, slot.range);
        for (std::string from;;) {
            const StateItems others =
                TRY(scan ? scan->next() : read_items(state_, place, from, slice_rows_max, slice_bytes_max));
            if (others.empty()) break;
            if (!scan) {
                from = others.back().first + '\0';
                visited_ += others.size();
            }
            TRY(meet_rows(slot.key, name, before, after, others));
            os::let_others_run();
            TRY(spill_if_large(state_, step_.drafts));
        }
        if (scan) visited_ += scan->visited();
        return {};
    }

    // Passes on what becomes of the pairs of these rows with the changed row, and counts the partners of all.
    Status meet_rows(const std::string& join_key, const std::string& name, Kept& before, Kept& after,
                     const StateItems& others) {
        const std::vector<bool> was = TRY(test_pairs(before.row, others)), is = TRY(test_pairs(after.row, others));
        const auto lost = static_cast<std::uint64_t>(std::count(was.begin(), was.end(), true));
        const auto won = static_cast<std::uint64_t>(std::count(is.begin(), is.end(), true));
        before.partners += lost;
        after.partners += won;
        if (join_.counts_passing)
            TRY(count_pairs_of(join_key, {lost, before.row.empty() ? 0 : others.size()},
                               {won, after.row.empty() ? 0 : others.size()}));
        for (std::size_t i = 0; i < others.size(); ++i) {
            if (!was[i] && !is[i]) continue;
            const Kept other = kept_of(other_, others[i].second);
            const std::string_view other_name =
                std::string_view(others[i].first).substr(join_.ranges ? range_name_bytes : 0);
            if (join_.kind == Kind::pairs)
                TRY(pass_pair(name, was[i] ? before.row : "", is[i] ? after.row : "", other_name, other.row));
            if (was[i] == is[i] || !counts_partners(other_)) continue;
            const Kept counted{other.row, is[i] ? other.partners + 1 : other.partners - 1};
            TRY(keep(other_, join_key, others[i].first, counted));
            if (other.partners == 0 || counted.partners == 0) TRY(pass_alone(other_, other_name, other, counted));
        }
        return {};
    }

    Status pass_pair(std::string_view name, std::string_view before, std::string_view after,
                     std::string_view other_name, std::string_view other) {
        const auto shown = [&](std::string_view row) {
            return row.empty() ? std::string() : side_ == 0 ? step_.joined(row, other) : step_.joined(other, row);
        };
        std::array<std::optional<std::string_view>, 2> keys;
        keys[side_] = name;
        keys[other_] = other_name;
        return step_.on_change({result_key(keys), shown(before), shown(after)});
    }

    Status change_pairs(const RowChange& change, const Slots& slots) {
        Kept before{change.before}, after{change.after}, none;
        if (slots.before == slots.after) {
            TRY(meet(slots.after, change.key, before, after));
        } else {
            TRY(meet(slots.before, change.key, before, none));
            TRY(meet(slots.after, change.key, none, after));
            if (!slots.before.key.empty())
                TRY(state_.erase_name(step_.place_of(side_, slots.before.key), slots.before.range + change.key));
        }
        if (!slots.after.key.empty()) TRY(keep(side_, slots.after.key, slots.after.range + change.key, after));
        return counts_partners(side_) ? pass_alone(side_, change.key, before, after) : Status();
    }

    const JoinStep& step_;
    const sql::RowJoin& join_;
    stream::Timeline& state_;
    std::size_t side_, other_;
    const bool sets_keys_aside_;        // else a key beyond its limit stops the view
    std::set<std::string> keys_aside_;  // the oversized keys that this slice has changed
    std::string key_beyond_limit_;      // by the current change
    std::uint64_t visited_ = 0;         // by the current change
    std::map<std::string, KeyCounts> counts_;
    std::uint64_t view_pairs_ = 0, view_pairs_before_ = 0;
    std::vector<store::Value> values_;
    store::Evaluated evaluated_;
    std::string partner_;  // from a table
};

}  // namespace

std::string JoinStep::place_of(std::size_t side, std::string_view key) const {
    return concat(prefix, side == 0 ? "l" : "r", key);
}

Result<std::string> JoinStep::join_key(std::size_t side, std::string_view row,
                                       std::vector<store::Value>& values) const {
    values.clear();
    if (row.empty()) return std::string();
    TRY(read_row(row, values));
    std::string key = "=", text;
    for (std::size_t part = 0; part < plan.keys.size(); ++part) {
        const std::size_t right = plan.right_keys[part];
        const store::Value value =
            as_join_key(values.at(side == 0 ? plan.keys[part] : right), plan.right_schema.columns[right], text);
        if (value.type == store::ValueType::null) return std::string();
        stream::append_key_value(key, value);
    }
    return key;
}

std::string JoinStep::joined(std::string_view left, std::string_view right, bool has_partner) const {
    std::string row;
    row.reserve((left.empty() ? plan.schema.columns.size() : left.size()) +
                (right.empty() ? plan.right_schema.columns.size() : right.size()) + 1 + sizeof(std::int64_t));
    row += left;
    for (std::size_t c = 0; left.empty() && c < plan.schema.columns.size(); ++c)
        append_row_value(row, {});
    row += right;
    for (std::size_t c = 0; right.empty() && c < plan.right_schema.columns.size(); ++c)
        append_row_value(row, {});
    append_row_value(row, has_partner ? store::Value::of(std::int64_t{1}) : store::Value());
    return row;
}

Status change_join(const JoinStep& step, std::size_t side, std::span<RowChange> changes) {
    if (step.plan.join.as_of) return change_asof_join(step, side, changes);
    return JoinSlice(step, side).change(changes);
}

Result<std::uint64_t> count_pairs(stream::Timeline& state) {
    return WireReader(TRY(state.get_name(all_pairs_key, "")).value_or("")).u64();
}

}  // namespace weir::apply
