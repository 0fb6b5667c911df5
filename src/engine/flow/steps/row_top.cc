// The step `top` of a row view: it keeps the first rows of each partition.
#include "flow/row_flow.h"
#include "stream/row_key.h"

#include <algorithm>
#include <map>

namespace weir::apply {

std::string top_key(const sql::RowStep& step, std::string_view partition, std::string_view own_key, std::size_t place) {
    std::string key(step.is_ranked || step.count == 1 ? partition : own_key);
    if (step.is_ranked && step.count > 1)
        stream::append_key_value(key, store::Value::of(static_cast<std::int64_t>(place + 1)));
    return key;
}

Status RowFlow::top(Step& step, std::span<const RowChange> changes) {
    struct Move {
        std::string name;
        const RowChange* comes = nullptr;  // null: it goes
    };
    std::map<std::string, std::vector<Move>> partitions;
    const auto has_partition = [&](const std::string& key) -> Result<bool> {
        return partitions.contains(key) || TRY(state_->at_or_after_name(step.prefix + key, "")).has_value();
    };
    for (const RowChange& change : changes) {
        for (const std::string* row : {&change.before, &change.after}) {
            if (row->empty()) continue;
            values_.clear();
            TRY(read_row(*row, values_));
            std::string key = key_of_columns(values_, step.plan.keys);
            if (!partitions.contains(key))
                key = TRY(stream::known_spelling(std::move(key), step.plan.members, has_partition));
            Move& move = partitions[key].emplace_back();
            append_order(move.name, values_, step.plan.order);
            move.name += change.key;
            move.comes = row == &change.after ? &change : nullptr;
        }
    }
    const std::size_t count = step.plan.count;
    for (const auto& [partition, moves] : partitions) {
        const std::string key = step.prefix + partition;
        const StateItems before = TRY(read_items(*state_, key, "", count, top_bytes_max));
        bool is_changed = false;
        for (const Move& move : moves) {
            const bool is_beyond = before.size() == count && move.name > before.back().first;
            is_changed = is_changed || !is_beyond;
            if (move.comes == nullptr)
                TRY(state_->erase_name(key, move.name));
            else if (!is_beyond || !step.plan.only_grows)
                TRY(state_->put_name(key, move.name, with_key(move.comes->key, move.comes->after)));
        }
        if (!is_changed) continue;
        const StateItems after = TRY(read_items(*state_, key, "", count, top_bytes_max));
        // Events never go, so those beyond the first are never needed again.
        const std::string beyond = after.empty() ? "" : after.back().first + '\0';
        const OversizedGroups::Place own{step.prefix, 0, partition};
        if (after.size() < count && TRY(state_->at_or_after_name(key, beyond)))
            TRY(oversized_.add(own, {Errc::too_large, "its first rows have more than 16 MiB together"}));
        else if (!step.plan.only_grows || after.empty() || after.size() == count)
            TRY(oversized_.remove(own));
        while (step.plan.only_grows) {
            const auto extra = TRY(state_->at_or_after_name(key, beyond));
            if (!extra) break;
            TRY(state_->erase_name(key, std::string(extra->name)));
        }
        TRY(pass_top(step, partition, before, after));
    }
    return {};
}

Status RowFlow::pass_top(Step& step, const std::string& partition, const StateItems& before, const StateItems& after) {
    std::map<std::string, RowChange> changes;
    for (const StateItems* items : {&before, &after}) {
        for (std::size_t i = 0; i < items->size(); ++i) {
            if (i < std::min(before.size(), after.size()) && before[i] == after[i]) continue;
            const auto [own_key, row] = key_and_row((*items)[i].second);
            std::string key = top_key(step.plan, partition, own_key, i);
            RowChange& change = changes[key];
            change.key = std::move(key);
            std::string& shown = items == &before ? change.before : change.after;
            shown = row;
            if (step.plan.is_ranked) append_row_value(shown, store::Value::of(static_cast<std::int64_t>(i + 1)));
        }
    }
    for (auto& [key, change] : changes)
        TRY(emit(step, std::move(change)));
    return {};
}

}  // namespace weir::apply
