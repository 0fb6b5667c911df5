// The step `join` with ASOF: a left row's partner is the last right row up to its time.
//
// Both sides are stored in the order of their times, which is reversed if the join looks ahead. So a left row finds its
// partner with one seek, and the left rows of a right row lie between its time and that of the next right row.
//
//   key                    name                   value
//   'l' or 'r' | join key  time | the row's key   the time and the row
#include "flow/steps/row_join.h"
#include "stream/row_key.h"

#include <map>
#include <optional>
#include <utility>
#include <vector>

namespace weir::apply {
namespace {

constexpr char above_row_keys = '\xff';

class AsOfSlice {
  public:
    explicit AsOfSlice(const JoinStep& step) : step_(step), as_of_(*step.plan.join.as_of), state_(step.state) {}

    Status change_left(std::span<RowChange> changes) {
        for (RowChange& change : changes) {
            const Slot before = TRY(slot_of(0, change.before)), after = TRY(slot_of(0, change.after));
            if (!before.key.empty() && before != after)
                TRY(state_.erase_name(step_.place_of(0, before.key), before.time + change.key));
            if (!after.key.empty())
                TRY(state_.put_name(step_.place_of(0, after.key), after.time + change.key,
                                    with_key(after.time, change.after)));
            std::string partner = TRY(partner_of(before));
            if (!change.before.empty()) change.before = step_.joined(change.before, partner);
            if (after != before) partner = TRY(partner_of(after));
            if (!change.after.empty()) change.after = step_.joined(change.after, partner);
            TRY(step_.on_change(std::move(change)));
        }
        return {};
    }

    // Rows leave from the earliest on, and come from the latest on. In any other order, a left row could change its
    // partner once for each row of the slice.
    Status change_right(std::span<const RowChange> changes) {
        std::map<std::pair<Slot, std::string_view>, std::string_view> rows;
        for (const RowChange& change : changes) {
            if (Slot slot = TRY(slot_of(1, change.before)); !slot.key.empty()) rows[{std::move(slot), change.key}] = {};
            if (Slot slot = TRY(slot_of(1, change.after)); !slot.key.empty())
                rows[{std::move(slot), change.key}] = change.after;
        }
        for (const auto& [where, row] : rows)
            if (row.empty()) TRY(put_right(where.first, where.second, row));
        for (auto one = rows.rbegin(); one != rows.rend(); ++one)
            if (!one->second.empty()) TRY(put_right(one->first.first, one->first.second, one->second));
        return {};
    }

  private:
    // A row's join key and time. Both are empty if it can have no partner, or if there is no row.
    struct Slot {
        std::string key, time;
        auto operator<=>(const Slot&) const = default;
    };

    Result<Slot> slot_of(std::size_t side, std::string_view row) {
        Slot slot{TRY(step_.join_key(side, row, values_)), {}};
        if (slot.key.empty() || values_.at(as_of_.times[side]).type == store::ValueType::null) return Slot();
        stream::append_key_value(slot.time, whole_if_possible(values_[as_of_.times[side]]));
        if (!as_of_.looks_back) reverse_order(slot.time, 0);
        return slot;
    }

    // Returns the last right row before this name. Empty: there is none.
    Result<std::string> right_before(const std::string& place, const std::string& name) {
        const auto found = TRY(state_.at_or_before_name(place, name, true));
        return std::string(found ? key_and_row(found->value).second : std::string_view());
    }

    Result<std::string> partner_of(const Slot& left) {
        if (left.key.empty()) return std::string();
        return right_before(step_.place_of(1, left.key), as_of_.is_strict ? left.time : left.time + above_row_keys);
    }

    // Returns the name from which left rows can have a partner with this time.
    std::string first_left_name(std::string_view time) const {
        return as_of_.is_strict ? concat(time, above_row_keys) : std::string(time);
    }

    // Stores a right row, or erases it if `row` is empty, and passes on what becomes of its left rows.
    Status put_right(const Slot& slot, std::string_view key, std::string_view row) {
        const std::string place = step_.place_of(1, slot.key), name = concat(slot.time, key);
        std::string before(key_and_row(TRY(state_.get_name(place, name)).value_or("")).second), after(row);
        if (before == after) return {};
        TRY(row.empty() ? state_.erase_name(place, name) : state_.put_name(place, name, with_key(slot.time, row)));
        if (before.empty() || after.empty()) (before.empty() ? before : after) = TRY(right_before(place, name));
        const auto next = TRY(state_.at_or_after_name(place, name + '\0'));
        const std::string end = next ? first_left_name(key_and_row(next->value).first) : "";
        std::uint64_t visited = 0;
        const auto pass_on = [&](StateItems::value_type& left) -> Result<bool> {
            if (!end.empty() && left.first >= end) return false;
            ++visited;
            const auto [time, own] = key_and_row(left.second);
            TRY(step_.on_change({left.first.substr(time.size()), step_.joined(own, before), step_.joined(own, after)}));
            return true;
        };
        TRY(for_each_item(state_, step_.drafts, step_.place_of(0, slot.key), pass_on, first_left_name(slot.time)));
        step_.on_visited(visited);
        return {};
    }

    const JoinStep& step_;
    const sql::RowAsOf& as_of_;
    stream::Timeline& state_;
    std::vector<store::Value> values_;
};

}  // namespace

Status change_asof_join(const JoinStep& step, std::size_t side, std::span<RowChange> changes) {
    return side == 0 ? AsOfSlice(step).change_left(changes) : AsOfSlice(step).change_right(changes);
}

}  // namespace weir::apply
