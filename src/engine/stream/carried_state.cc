#include "stream/carried_state.h"

#include "base/wire.h"
#include "stream/detail/aggregate.h"
#include "stream/detail/compiled_plan.h"
#include "stream/detail/distinct.h"
#include "stream/detail/group_cache.h"
#include "stream/detail/group_key.h"
#include "stream/detail/view_meta.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::stream {
namespace {

Error uncarried_state() {
    return {Errc::corrupt, "the state of a view does not match the view's definition"};
}

// One group, as GroupTable::encode() stores it.
struct CarriedGroup {
    std::vector<std::uint64_t> words;
    std::vector<std::string> texts;
};

// One of the two views. The letters of its keys are those of view_meta.h.
struct CarriedSide {
    const AggregationPlan& plan;
    std::string prefix;
    detail::CompiledPlan compiled;
    detail::GroupLayout layout;
    std::vector<detail::DistinctInput> sets;
    detail::Watermarks watermarks;
    detail::ViewMeta meta = {};

    static Result<CarriedSide> open(const StoredAggregation& view, StateDrafts& drafts) {
        const AggregationPlan& own = view.over.plan;
        detail::CompiledPlan made = TRY(detail::compile_plan(view.over.schema, own));
        const detail::GroupLayout places = detail::plan_layout(own, made.aggregates);
        CarriedSide side{own,
                         view.prefix,
                         std::move(made),
                         places,
                         detail::distinct_inputs(places.aggregates),
                         {own.partitions, own.delay_ms}};
        if (const std::optional<std::string> stored = TRY(drafts.get(view.prefix + detail::view_meta_letter)))
            TRY(decode_meta(*stored, side.shape(), own.emit_every_ms > 0, side.meta, side.watermarks));
        return side;
    }

    std::string shape() const { return detail::state_shape(plan, layout, compiled.keys.parts().size()); }

    Result<std::optional<CarriedGroup>> group(StateDrafts& drafts, std::string_view key) const {
        const std::optional<std::string> stored = TRY(drafts.get(concat(prefix, 'g', key)));
        if (!stored) return std::optional<CarriedGroup>();
        CarriedGroup found = empty_group();
        if (!detail::decode_group(*stored, found.words, found.texts)) return uncarried_state();
        return std::optional(std::move(found));
    }
    CarriedGroup empty_group() const {
        return {std::vector<std::uint64_t>(layout.words), std::vector<std::string>(layout.texts)};
    }

    // Returns what begins the keys of a group's distinct values.
    std::string values_of(std::string_view key, const CarriedGroup& group) const {
        return concat(prefix, 'd', key.substr(0, detail::window_bytes), bytes_of(beu64(group.words[layout.id_word])));
    }
};

class StateCarrier {
  public:
    StateCarrier(CarriedSide old, CarriedSide next, StateDrafts& drafts)
        : old_(std::move(old)),
          next_(std::move(next)),
          drafts_(drafts),
          closed_before_ms_(std::max(old_.meta.closed_before_ms, next_.meta.closed_before_ms)),
          last_id_(next_.meta.groups_created) {
        const std::vector<AggregateTerm>& before = old_.plan.aggregates;
        for (const AggregateTerm& term : next_.plan.aggregates) {
            const auto same = std::ranges::find(before, term);
            sources_.push_back(same == before.end() ? std::nullopt
                                                    : std::optional(static_cast<std::size_t>(same - before.begin())));
        }
    }

    Status run(const IsCarried& is_carried, const OnRow& on_row) {
        TRY(put_in_drafts(drafts_, [&](StateChanges& changes) {
            return walk_state(drafts_, next_.prefix + 'g', [&](std::string&& key) {
                return is_carried(std::string_view(key).substr(next_.prefix.size() + 1)) ? clear(key, changes)
                                                                                         : Status();
            });
        }));
        const OnGone ignore = [](std::string_view) { return Status(); };
        next_.compiled.row_writer->begin(on_row, ignore);
        TRY(put_in_drafts(drafts_, [&](StateChanges& changes) {
            return walk_state(drafts_, old_.prefix + 'g', [&](std::string&& key) {
                const std::string_view group = std::string_view(key).substr(old_.prefix.size() + 1);
                return is_carried(group) ? carry(group, changes) : Status();
            });
        }));
        TRY(next_.compiled.row_writer->flush());
        TRY(count_windows('g', 'w', next_.layout.texts));
        TRY(count_windows('d', 'e', 0));
        detail::ViewMeta meta = old_.meta;
        meta.closed_before_ms = closed_before_ms_;
        meta.groups_created = std::max(meta.groups_created, last_id_);
        return drafts_.add({{next_.prefix + detail::view_meta_letter,
                             encode_meta(next_.shape(), meta, old_.watermarks, next_.plan.emit_every_ms > 0)}});
    }

  private:
    // The build may have closed a window at a limit. It stays closed, because the new accumulators of it are gone.
    bool is_closed(std::string_view key) const { return detail::key_window_start(key) < closed_before_ms_; }

    static std::string set_number(std::size_t set) {
        return std::string(bytes_of(be16(static_cast<std::int16_t>(set))));
    }

    // Removes a built group that the old view lacks, and the distinct values that the old view's will replace.
    Status clear(const std::string& stored_key, StateChanges& changes) {
        const std::string_view key = std::string_view(stored_key).substr(next_.prefix.size() + 1);
        const bool stays = !is_closed(key) && TRY(drafts_.get(concat(old_.prefix, 'g', key))).has_value();
        for (std::size_t set = 0; set < next_.sets.size(); ++set) {
            if (stays && !sources_[next_.sets[set].aggregate]) continue;
            const CarriedGroup built = TRY(next_.group(drafts_, key)).value_or(next_.empty_group());
            TRY(walk_state(drafts_, next_.values_of(key, built) + set_number(set),
                           [&changes](std::string&& value) { return changes.add({std::move(value)}); }));
        }
        return stays ? Status() : changes.add({stored_key});
    }

    Status carry(std::string_view key, StateChanges& changes) {
        if (is_closed(key)) return {};
        const CarriedGroup old = TRY(old_.group(drafts_, key)).value_or(old_.empty_group());
        std::optional<CarriedGroup> built = TRY(next_.group(drafts_, key));
        const detail::GroupLayout &from = old_.layout, &to = next_.layout;
        CarriedGroup group = built ? std::move(*built) : next_.empty_group();
        if (!built && to.id_word != detail::no_word) group.words[to.id_word] = ++last_id_;
        if (to.epoch_word != detail::no_word) group.words[to.epoch_word] = old.words[from.epoch_word];
        if (to.has_second) group.words[to.sets_word] |= old.words[from.sets_word];
        for (std::size_t a = 0; a < sources_.size(); ++a)
            if (const std::optional<std::size_t> source = sources_[a]) copy_accumulator(old, *source, group, a);
        TRY(copy_values(key, old, group, changes));
        TRY(changes.add({concat(next_.prefix, 'g', key), detail::encode_group(group.words, group.texts)}));
        return write_row({key, group.words.data(), group.texts.data()});
    }

    void copy_accumulator(const CarriedGroup& old, std::size_t source, CarriedGroup& group, std::size_t a) const {
        const detail::AggregateLayout &from = old_.layout.aggregates, &to = next_.layout.aggregates;
        const detail::PlannedAggregate &before = from.aggregates[source], &after = to.aggregates[a];
        for (std::size_t set = 0; set < (next_.layout.has_second ? 2U : 1U); ++set) {
            std::copy_n(old.words.data() + set * from.words + before.word, words_of(after.shape, to.partitions),
                        group.words.data() + set * to.words + after.word);
            std::copy_n(old.texts.data() + set * from.texts + before.text, texts_of(after.shape),
                        group.texts.data() + set * to.texts + after.text);
        }
    }

    Status copy_values(std::string_view key, const CarriedGroup& old, const CarriedGroup& group,
                       StateChanges& changes) {
        for (std::size_t set = 0; set < next_.sets.size(); ++set) {
            const std::optional<std::size_t> source = sources_[next_.sets[set].aggregate];
            if (!source) continue;
            const auto before = std::ranges::find(old_.sets, *source, &detail::DistinctInput::aggregate);
            const std::string from =
                old_.values_of(key, old) + set_number(static_cast<std::size_t>(before - old_.sets.begin()));
            const std::string to = next_.values_of(key, group) + set_number(set);
            TRY(walk_state(drafts_, from, [&](std::string&& value) -> Status {
                return changes.add({to + value.substr(from.size()), TRY(drafts_.get(value))});
            }));
        }
        return {};
    }

    Status write_row(const detail::GroupState& state) {
        const detail::GroupLayout& layout = next_.layout;
        row_.clear();
        next_.compiled.keys.read(state.key, row_);
        if (layout.has_second) merge_aggregates(layout.aggregates, state.first(), state.second(layout), merged_);
        read_aggregates(layout.aggregates, layout.has_second ? merged_.view() : state.first(), row_);
        return next_.compiled.row_writer->write(state.key, row_);
    }

    // Writes the records of GroupCache that count the groups of each window, or its distinct values.
    Status count_windows(char group_letter, char window_letter, std::uint32_t texts) {
        std::map<std::string, detail::WindowRecord, std::less<>> windows;
        TRY(drafts_.scan(next_.prefix + group_letter, [&](std::string_view key, std::string_view value) {
            key.remove_prefix(next_.prefix.size() + 1);
            detail::WindowRecord& window = windows[std::string(key.substr(0, detail::window_bytes))];
            ++window.groups;
            window.bytes += detail::stored_group_bytes(key, value, texts);
            return true;
        }));
        TRY(erase_state(drafts_, next_.prefix + window_letter));
        // No rows are held back, so the last epoch of a window does not matter.
        return put_in_drafts(drafts_, [&](StateChanges& changes) -> Status {
            for (const auto& [start, window] : windows)
                TRY(changes.add({concat(next_.prefix, window_letter, start), window.encode()}));
            return {};
        });
    }

    CarriedSide old_, next_;
    StateDrafts& drafts_;
    const std::int64_t closed_before_ms_;
    std::uint64_t last_id_;
    std::vector<std::optional<std::size_t>> sources_;  // by aggregate of the new plan: the same one of the old plan
    std::vector<store::Value> row_;
    detail::MergedAccumulators merged_;
};

}  // namespace

Status carry_state(const StoredAggregation& old, const StoredAggregation& next, StateDrafts& drafts,
                   const IsCarried& is_carried, const OnRow& on_row) {
    CarriedSide from = TRY(CarriedSide::open(old, drafts));
    return StateCarrier(std::move(from), TRY(CarriedSide::open(next, drafts)), drafts).run(is_carried, on_row);
}

}  // namespace weir::stream
