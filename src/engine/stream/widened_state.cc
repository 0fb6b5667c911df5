#include "stream/widened_state.h"

#include "base/check.h"
#include "base/wire.h"
#include "store/exact_sum.h"
#include "stream/detail/aggregate.h"
#include "stream/detail/aggregate_value.h"
#include "stream/detail/compiled_plan.h"
#include "stream/detail/group_key.h"
#include "stream/detail/sketch.h"
#include "stream/detail/view_meta.h"
#include "stream/timeline.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <optional>
#include <utility>
#include <vector>

namespace weir::stream {
namespace {

using detail::Shape;

constexpr std::uint64_t listed_key_bytes_max = 32 * limits::mib;
constexpr std::size_t group_head_bytes = 1, session_head_bytes = 32;  // before the words

Error unwidened_state() {
    return {Errc::corrupt, "the state of a view does not match the view's definition"};
}

// Adds a sum of integers to one of REALs. An exact sum takes it in parts that a double holds, so nothing is rounded.
void add_whole_sum(store::int128 whole, bool is_exact, std::uint64_t* reals, std::string* far) {
    if (!is_exact) return detail::add_real(reals[0], static_cast<double>(whole));
    constexpr int part_bits = 43;
    constexpr store::int128 part_end = store::int128{1} << part_bits;
    for (int shift = 0; whole != 0; shift += part_bits, whole /= part_end) {
        const double part = std::ldexp(static_cast<double>(whole % part_end), shift);
        if (!store::add_near(reals, part)) store::add_far(*far, part);
    }
}

std::uint64_t real_bits_of(std::uint64_t whole) {
    return std::bit_cast<std::uint64_t>(static_cast<double>(static_cast<std::int64_t>(whole)));
}

void make_held_real(std::uint64_t& tag, std::uint64_t& number) {
    const store::Value held = detail::held_value(tag, number, {});
    if (held.type == store::ValueType::integer)
        detail::hold_value(store::Value::of(static_cast<double>(held.integer)), tag, number);
}

class StateWidener {
  public:
    StateWidener(detail::GroupLayout from, detail::GroupLayout to, std::vector<bool> becomes_real)
        : from_(std::move(from)), to_(std::move(to)), becomes_real_(std::move(becomes_real)) {}

    // Returns a stored group or session with its new words and texts. Errors: corrupt.
    Result<std::string> convert(std::string_view stored, std::size_t head_bytes) const {
        WireReader in(stored);
        std::string out(in.take(head_bytes));
        std::vector<std::uint64_t> words(from_.words), new_words(to_.words);
        std::vector<std::string> texts(from_.texts), new_texts(to_.texts);
        for (std::uint64_t& word : words)
            word = in.u64();
        for (std::string& text : texts)
            text = in.bytes();
        if (!in.ok() || !in.at_end()) return unwidened_state();
        const detail::AggregateLayout &from = from_.aggregates, &to = to_.aggregates;
        const std::size_t sets = from_.has_second ? 2 : 1;
        for (std::size_t set = 0; set < sets; ++set)
            for (std::size_t a = 0; a < from.aggregates.size(); ++a)
                convert_one(a, {words.data() + set * from.words, texts.data() + set * from.texts},
                            new_words.data() + set * to.words, new_texts.data() + set * to.texts);
        std::copy(words.data() + sets * from.words, words.data() + words.size(), new_words.data() + sets * to.words);
        WireWriter writer(out);
        for (const std::uint64_t word : new_words)
            writer.u64(word);
        for (const std::string& text : new_texts)
            writer.bytes(text);
        return out;
    }

    // What a group weighs more, without the rare sum that needs its far part.
    std::uint64_t more_bytes() const { return std::uint64_t{to_.words - from_.words} * sizeof(std::uint64_t); }

  private:
    void convert_one(std::size_t a, detail::Accumulators set, std::uint64_t* new_words, std::string* new_texts) const {
        const detail::PlannedAggregate &old = from_.aggregates.aggregates[a], &now = to_.aggregates.aggregates[a];
        if (old.is_shared) return;
        const std::uint64_t* const from = set.words + old.word;
        std::uint64_t* const to = new_words + now.word;
        const bool is_exact = to_.aggregates.exact_sums;
        if (old.shape == Shape::sum_whole && now.shape != Shape::sum_whole) {
            to[0] = from[0];
            return add_whole_sum(detail::read128(from + 1), is_exact, to + 1, new_texts + now.text);
        }
        std::copy_n(from, detail::words_of(old.shape, from_.aggregates.partitions), to);
        std::copy_n(set.texts + old.text, detail::texts_of(old.shape), new_texts + now.text);
        if (!becomes_real_[a] || to[0] == 0) return;
        if (now.shape == Shape::sum_value || now.shape == Shape::exact_value) to[1] = to[0];
        if (now.shape == Shape::extreme_real) to[1] = real_bits_of(to[1]);
        if (now.shape == Shape::extreme_value) make_held_real(to[0], to[1]);
        if (now.shape == Shape::position_number || now.shape == Shape::position_value || now.shape == Shape::argument)
            make_held_real(to[0], to[detail::position_words - 1]);
        if (now.shape == Shape::percentiles) to[detail::sketch_words] = 1;
    }

    detail::GroupLayout from_, to_;
    std::vector<bool> becomes_real_;  // by aggregate
};

Status widen_groups(const StateWidener& widener, StateDrafts& drafts, const std::string& prefix) {
    return put_in_drafts(drafts, [&](StateChanges& changes) -> Status {
        TRY(walk_state(drafts, prefix + 'g', [&](std::string&& key) -> Status {
            std::string value = TRY(widener.convert(TRY(drafts.get(key)).value_or(""), group_head_bytes));
            return changes.add({std::move(key), std::move(value)});
        }));
        return walk_state(drafts, prefix + 'w', [&](std::string&& key) -> Status {
            const std::string stored = TRY(drafts.get(key)).value_or("");
            WireReader in(stored);
            const std::uint64_t groups = in.u64(), bytes = in.u64();
            if (!in.ok()) return unwidened_state();
            std::string value;
            WireWriter out(value);
            out.u64(groups);
            out.u64(bytes + groups * widener.more_bytes());
            out.raw(in.take(in.left()));
            return changes.add({std::move(key), std::move(value)});
        });
    });
}

Status widen_sessions(const StateWidener& widener, StateDrafts& drafts, const std::string& prefix) {
    const std::unique_ptr<Timeline> sessions = TRY(Timeline::open({prefix + 's', listed_key_bytes_max}, drafts));
    TRY(sessions->walk_keys("", [&](const std::string& key) -> Status {
        // Ends: each turn goes on to a later session.
        for (Moment from = first_moment;;) {
            const std::optional<Timeline::Item> session = TRY(sessions->at_or_after(key, from));
            if (!session) break;
            const Moment start = session->moment;
            TRY(sessions->put(key, start, TRY(widener.convert(session->value, session_head_bytes))));
            from = {start.time_ms, start.tie + 1};
        }
        return sessions->dirty_bytes() > listed_key_bytes_max ? sessions->spill(drafts) : Status();
    }));
    return put_in_drafts(drafts, [&](StateChanges& changes) { return sessions->collect_checkpoint(changes); });
}

Result<detail::GroupLayout> layout_over(PlanOver over) {
    detail::AggregateLayout aggregates = TRY(detail::compile_plan(over.schema, over.plan)).aggregates;
    if (over.plan.session_gap_ms == 0) return detail::plan_layout(over.plan, std::move(aggregates));
    detail::GroupLayout layout{aggregates};
    layout.words = aggregates.words;
    layout.texts = aggregates.texts;
    return layout;
}

}  // namespace

// The state cannot change during a scan, so each pass lists a share of the keys that fits in memory.
Status walk_state(StateDrafts& drafts, const std::string& prefix, const std::function<Status(std::string&&)>& on_key) {
    std::uint64_t bytes = 0;
    TRY(drafts.scan(prefix, [&bytes](std::string_view key, std::string_view) {
        bytes += sizeof(std::string) + key.size();
        return true;
    }));
    const std::uint64_t passes = bytes / listed_key_bytes_max + 1;
    for (std::uint64_t pass = 0; pass < passes; ++pass) {
        std::vector<std::string> keys;
        TRY(drafts.scan(prefix, [&](std::string_view key, std::string_view) {
            if (detail::hash_key(key) % passes == pass) keys.emplace_back(key);
            return true;
        }));
        for (std::string& key : keys)
            TRY(on_key(std::move(key)));
    }
    return {};
}

Status erase_state(StateDrafts& drafts, const std::string& prefix) {
    StateChanges changes(&drafts);
    TRY(walk_state(drafts, prefix, [&changes](std::string&& key) { return changes.add({std::move(key)}); }));
    return drafts.add(changes.take_rest());
}

Status put_in_drafts(StateDrafts& drafts, const std::function<Status(StateChanges&)>& collect) {
    StateChanges changes(&drafts);
    TRY(collect(changes));
    std::vector<StateChange> rest = changes.take_rest();
    for (const StateChange& change : rest)
        if (change.is_prefix) TRY(erase_state(drafts, change.key));
    std::erase_if(rest, [](const StateChange& change) { return change.is_prefix; });
    return drafts.add(std::move(rest));
}

Status widen_state(PlanOver before, PlanOver after, StateDrafts& drafts, const std::string& prefix) {
    std::optional<std::string> meta = TRY(drafts.get(prefix + detail::view_meta_letter));
    if (!meta) return {};
    const detail::GroupLayout from = TRY(layout_over(before)), to = TRY(layout_over(after));
    CHECK(from.aggregates.aggregates.size() == to.aggregates.aggregates.size());
    std::vector<bool> becomes_real;
    becomes_real.reserve(after.plan.aggregates.size());
    for (std::size_t a = 0; a < after.plan.aggregates.size(); ++a)
        becomes_real.push_back((after.plan.aggregates[a].takes_reals && !before.plan.aggregates[a].takes_reals) ||
                               from.aggregates.aggregates[a].shape != to.aggregates.aggregates[a].shape);
    if (std::ranges::count(becomes_real, true) == 0) return {};
    const StateWidener widener(from, to, std::move(becomes_real));
    TRY(before.plan.session_gap_ms > 0 ? widen_sessions(widener, drafts, prefix)
                                       : widen_groups(widener, drafts, prefix));
    const std::size_t keys = TRY(detail::compile_plan(after.schema, after.plan)).keys.parts().size();
    const std::string old_shape = detail::state_shape(before.plan, from, keys);
    const std::size_t at = meta->find(old_shape);
    if (at == std::string::npos) return unwidened_state();
    meta->replace(at, old_shape.size(), detail::state_shape(after.plan, to, keys));
    return drafts.add({{prefix + detail::view_meta_letter, std::move(meta)}});
}

}  // namespace weir::stream
