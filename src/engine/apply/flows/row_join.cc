#include "apply/flows/row_join.h"

#include "apply/flows/event_json.h"
#include "apply/flows/follower.h"
#include "apply/flows/terms.h"
#include "base/reason.h"
#include "base/wire.h"
#include "os/thread.h"
#include "stream/row_key.h"

#include <algorithm>
#include <array>
#include <map>
#include <numeric>
#include <optional>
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
    JoinSlice(const JoinStep& step, std::size_t side)
        : step_(step), join_(step.plan.join), state_(step.state), side_(side), other_(1 - side) {}

    Status change(std::span<RowChange> changes) {
        std::vector<Keys> keys;
        keys.reserve(changes.size());
        for (const RowChange& one : changes) {
            std::string before = TRY(join_key(one.before));
            keys.push_back({std::move(before), TRY(join_key(one.after))});
        }
        if (join_.kind != Kind::look_up) TRY(count_rows(keys));
        for (std::size_t i = 0; i < changes.size(); ++i) {
            TRY(join_.kind != Kind::look_up ? change_pairs(changes[i], keys[i])
                : side_ == 0                ? look_up(changes[i], keys[i])
                                            : change_partner(changes[i], keys[i]));
            step_.on_visited(std::exchange(visited_, 0));
        }
        return {};
    }

  private:
    using Kind = sql::RowJoin::Kind;
    // The join keys of a row before and after its change. Empty: it can have no partner, or there is no row.
    struct Keys {
        std::string before, after;
    };

    std::string place_of(std::size_t side, const std::string& key) const {
        return concat(step_.prefix, side == 0 ? "l" : "r", key);
    }

    Result<std::string> join_key(std::string_view row) {
        values_.clear();
        TRY(read_row(row, values_));
        std::string key = row.empty() ? "" : "=", text;
        for (std::size_t part = 0; !row.empty() && part < step_.plan.keys.size(); ++part) {
            const std::size_t right = step_.plan.right_keys[part];
            const store::Value value = as_join_key(values_.at(side_ == 0 ? step_.plan.keys[part] : right),
                                                   step_.plan.right_schema.columns[right], text);
            if (value.type == store::ValueType::null) return std::string();
            stream::append_key_value(key, value);
        }
        return key;
    }

    // Returns a row of the result. An empty side is filled with NULLs.
    std::string joined(std::string_view left, std::string_view right, bool has_partner) const {
        std::string row(left);
        for (std::size_t c = 0; left.empty() && c < step_.plan.schema.columns.size(); ++c)
            append_row_value(row, {});
        row += right;
        for (std::size_t c = 0; right.empty() && c < step_.plan.right_schema.columns.size(); ++c)
            append_row_value(row, {});
        append_row_value(row, has_partner ? store::Value::of(std::int64_t{1}) : store::Value());
        return row;
    }

    // ---- A left row has one partner at most

    // Should two right rows have the key, as 1 and '1' do, the first is the partner. Empty: there is none.
    Result<std::string> partner(const std::string& key) {
        const auto found = key.empty() ? std::nullopt : TRY(state_.at_or_after_name(place_of(1, key), ""));
        return std::string(found ? found->value : std::string_view());
    }

    Status look_up(RowChange& change, const Keys& keys) {
        if (!keys.before.empty() && keys.before != keys.after)
            TRY(state_.erase_name(place_of(0, keys.before), change.key));
        if (!keys.after.empty()) TRY(state_.put_name(place_of(0, keys.after), change.key, change.after));
        for (std::string* row : {&change.before, &change.after}) {
            if (row->empty()) continue;
            const std::string right = TRY(partner(row == &change.before ? keys.before : keys.after));
            *row = joined(*row, right, !right.empty());
        }
        return step_.on_change(std::move(change));
    }

    Status change_partner(const RowChange& change, const Keys& keys) {
        for (const std::string* key : {&keys.before, &keys.after}) {
            const bool leaves = key == &keys.before;
            if (key->empty() || (leaves && keys.before == keys.after)) continue;
            const std::string before = TRY(partner(*key)), place = place_of(1, *key);
            TRY(leaves ? state_.erase_name(place, change.key) : state_.put_name(place, change.key, change.after));
            const std::string after = TRY(partner(*key));
            if (before == after) continue;
            TRY(for_each_item(
                state_, step_.drafts, place_of(0, *key), [&](StateItems::value_type& left) -> Result<bool> {
                    ++visited_;
                    TRY(step_.on_change({std::move(left.first), joined(left.second, before, !before.empty()),
                                         joined(left.second, after, !after.empty())}));
                    return true;
                }));
        }
        return {};
    }

    // ---- Limits

    // Counts the rows of each join key as they will be after the slice, so that no pair is made beyond a limit.
    Status count_rows(const std::vector<Keys>& all) {
        std::map<std::string_view, std::int64_t> growth;
        for (const Keys& keys : all) {
            if (keys.before == keys.after) continue;
            if (!keys.before.empty()) --growth[keys.before];
            if (!keys.after.empty()) ++growth[keys.after];
        }
        const std::uint64_t pairs_before = TRY(count_pairs(state_));
        std::uint64_t pairs = pairs_before;
        for (const auto& [key, more] : growth) {
            const std::string place = concat(step_.prefix, "n", key);
            WireReader in(TRY(state_.get_name(place, "")).value_or(""));
            std::array<std::uint64_t, 2> rows{in.u64(), in.u64()};
            rows[side_] += static_cast<std::uint64_t>(more);
            if (rows[0] > 1 && rows[1] > 1 && rows[0] * rows[1] > key_pairs_max)
                return too_many(concat("has ", rows[0], " and ", rows[1], " rows with one join key, and the limit is ",
                                       key_pairs_max, " pairs"));
            if (join_.kind == Kind::pairs) pairs += static_cast<std::uint64_t>(more) * rows[other_];
            TRY(put_numbers(place, rows));
        }
        if (pairs > pairs_before && pairs + state_.items() > step_.items_max)
            return too_many(concat("takes the view beyond ", step_.items_max, " rows, values and pairs"));
        return pairs == pairs_before ? Status() : put_numbers(all_pairs_key, {&pairs, 1});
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

    // ---- A row has any number of partners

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
        TRY(state_.put_name(place_of(side, join_key), name, value.append(kept.row)));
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
            return side == 0 ? joined(kept.row, {}, kept.partners > 0) : joined({}, kept.row, true);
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
        for (std::size_t i = 0; i < others.size(); ++i)
            passes[i] = evaluated_.values[i].integer != 0;
        return passes;
    }

    // Visits the other side's rows with this join key, passes on what becomes of their pairs with the changed row, and
    // counts its partners. Either of its two rows may be empty.
    Status meet(const std::string& join_key, const std::string& name, Kept& before, Kept& after) {
        if (join_key.empty()) return {};
        const std::string place = place_of(other_, join_key);
        for (std::string from;;) {
            const StateItems others = TRY(read_items(state_, place, from, slice_rows_max, slice_bytes_max));
            if (others.empty()) return {};
            from = others.back().first + '\0';
            visited_ += others.size();
            const std::vector<bool> was = TRY(test_pairs(before.row, others)), is = TRY(test_pairs(after.row, others));
            for (std::size_t i = 0; i < others.size(); ++i) {
                if (!was[i] && !is[i]) continue;
                before.partners += was[i] ? 1 : 0;
                after.partners += is[i] ? 1 : 0;
                const Kept other = kept_of(other_, others[i].second);
                if (join_.kind == Kind::pairs)
                    TRY(pass_pair(name, was[i] ? before.row : "", is[i] ? after.row : "", others[i].first, other.row));
                if (was[i] == is[i] || !counts_partners(other_)) continue;
                const Kept counted{other.row, is[i] ? other.partners + 1 : other.partners - 1};
                TRY(keep(other_, join_key, others[i].first, counted));
                if (other.partners == 0 || counted.partners == 0)
                    TRY(pass_alone(other_, others[i].first, other, counted));
            }
            os::let_others_run();
            TRY(spill_if_large(state_, step_.drafts));
        }
    }

    Status pass_pair(std::string_view name, std::string_view before, std::string_view after,
                     std::string_view other_name, std::string_view other) {
        const auto shown = [&](std::string_view row) {
            return row.empty() ? std::string() : side_ == 0 ? joined(row, other, true) : joined(other, row, true);
        };
        std::array<std::optional<std::string_view>, 2> keys;
        keys[side_] = name;
        keys[other_] = other_name;
        return step_.on_change({result_key(keys), shown(before), shown(after)});
    }

    Status change_pairs(const RowChange& change, const Keys& keys) {
        Kept before{change.before}, after{change.after}, none;
        if (keys.before == keys.after) {
            TRY(meet(keys.after, change.key, before, after));
        } else {
            TRY(meet(keys.before, change.key, before, none));
            TRY(meet(keys.after, change.key, none, after));
            if (!keys.before.empty()) TRY(state_.erase_name(place_of(side_, keys.before), change.key));
        }
        if (!keys.after.empty()) TRY(keep(side_, keys.after, change.key, after));
        return counts_partners(side_) ? pass_alone(side_, change.key, before, after) : Status();
    }

    const JoinStep& step_;
    const sql::RowJoin& join_;
    stream::Timeline& state_;
    std::size_t side_, other_;
    std::uint64_t visited_ = 0;  // by the current change
    std::vector<store::Value> values_;
    store::Evaluated evaluated_;
};

}  // namespace

Status change_join(const JoinStep& step, std::size_t side, std::span<RowChange> changes) {
    return JoinSlice(step, side).change(changes);
}

Result<std::uint64_t> count_pairs(stream::Timeline& state) {
    return WireReader(TRY(state.get_name(all_pairs_key, "")).value_or("")).u64();
}

}  // namespace weir::apply
