// State, by its letter after the prefix. Each side has two timelines, whose moments are (time, partition and offset):
//
//   l, r   the join's key    the event (detail/joined_batch.h)
//   a, b   -                 matched u8 | the join's key. The order in which events are forgotten
//   m                        counts u64 x 4 | each side's late-before i64 and watermarks (detail/view_meta.h)
//
// A key with a NULL is empty. Only a LEFT JOIN keeps such events, on the left, and nothing looks for them.
#include "stream/interval_join.h"

#include "base/check.h"
#include "base/wire.h"
#include "store/expression.h"
#include "stream/detail/distinct.h"
#include "stream/detail/joined_batch.h"
#include "stream/detail/time.h"
#include "stream/detail/timelines.h"
#include "stream/detail/view_meta.h"
#include "stream/detail/waiting_input.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace weir::stream {

namespace {

using detail::moment_of;
using detail::partition_of;
using detail::saturating_add;

constexpr std::size_t prefetched_events = 32;

Error malformed_join() {
    return {Errc::corrupt, "the state of a join does not match the join's definition"};
}

struct JoinSide final : detail::WaitingInput {
    // A partner's time minus the event's own is from `from` to `to`.
    JoinSide(const record::Schema& schema, std::int64_t from, std::int64_t to, std::int64_t lateness)
        : WaitingInput(schema, lateness, nullptr), from_ms(from), to_ms(to), lateness_ms(lateness) {}

    std::int64_t next_close_ms() const override {
        return other->first_ms == INT64_MAX ? INT64_MAX : saturating_add(other->waits_until_ms(other->first_ms), 1);
    }
    Anchor* anchor() override {
        const bool is_needed = is_optional && other->first_ms != INT64_MAX;
        return is_needed && std::ranges::none_of(marks.all(), &PartitionWatermark::any) ? &first_silence : nullptr;
    }
    // An event is kept until the other side's least watermark is beyond this.
    std::int64_t waits_until_ms(std::int64_t time_ms) const {
        return saturating_add(saturating_add(time_ms, to_ms), lateness_ms);
    }

    std::int64_t from_ms, to_ms, lateness_ms;
    std::unique_ptr<store::Expression> keys;  // those that are no columns; null: all are
    Timeline *events = nullptr, *order = nullptr;
    std::int64_t first_ms = INT64_MAX;    // of the events that wait
    Moment matched_before{INT64_MIN, 0};  // all earlier events have had a partner
    JoinSide* other = nullptr;
    bool is_optional = false;  // the right side of a LEFT JOIN
    Anchor first_silence;
};

class TimelineJoin final : public EventOperator {
  public:
    TimelineJoin(IntervalJoinPlan plan, std::string prefix)
        : plan_(std::move(plan)),
          prefix_(std::move(prefix)),
          sides_{JoinSide(plan_.sides[left_side].schema, plan_.lower_ms, plan_.upper_ms, plan_.lateness_ms),
                 JoinSide(plan_.sides[right_side].schema, -plan_.upper_ms, -plan_.lower_ms, plan_.lateness_ms)},
          timelines_({prefix_, plan_.cache_bytes, plan_.shared_cache}, plan_.drafts),
          batch_(plan_.joined, plan_.columns) {}

    Status load(StateReader& state) {
        for (const std::size_t s : {left_side, right_side}) {
            JoinSide& side = sides_[s];
            side.other = &sides_[1 - s];
            side.is_optional = plan_.is_left_join && s == right_side;
            side.events = TRY(timelines_.open(s == left_side ? 'l' : 'r', state));
            side.order = TRY(timelines_.open(s == left_side ? 'a' : 'b', state));
            TRY(find_first(side));
            side.keys = TRY(detail::compile_inputs(plan_.sides[s].schema, plan_.sides[s].keys, plan_.semantics));
        }
        condition_ = TRY(detail::compile_condition(plan_.joined, plan_.condition_sql, plan_.semantics));
        const std::optional<std::string> stored = TRY(state.get(prefix_ + detail::view_meta_letter));
        return stored ? decode_meta(*stored) : Status();
    }

    Status process(const JoinInput& input, std::vector<LateRow>& late, const OnJoined& on_joined) override {
        JoinSide& side = sides_.at(input.side);
        TRY(side.pick(input.rows, counts_, late));
        TRY(side.for_each_picked(input.rows, side.keys.get(), evaluated_, [&](std::size_t at, std::size_t i) {
            if (at % prefetched_events == 0 && !side.keys) prefetch_keys(input, at);
            return add_event(input, at, key_of(input, side.picked.rows[at], i), on_joined);
        }));
        return write_pairs(on_joined);
    }

    Result<std::string> end_entry(const OnJoined& on_joined) override {
        for (JoinSide& side : sides_) {
            side.other->marks.take_arrivals();
            const std::int64_t least_ms = side.other->marks.least();
            while (side.order->items() > 0 && side.waits_until_ms(side.first_ms) < least_ms)
                TRY(forget_first(side, least_ms, on_joined));
        }
        std::string had = excess();
        while (!excess().empty()) {
            const bool is_left =
                sides_[left_side].order->items() > 0 && sides_[left_side].first_ms <= sides_[right_side].first_ms;
            JoinSide& side = sides_[is_left ? left_side : right_side];
            std::int64_t& late_before_ms = side.other->picked.closed_before_ms;
            late_before_ms = std::max(late_before_ms, saturating_add(saturating_add(side.first_ms, side.to_ms), 1));
            TRY(forget_first(side, INT64_MIN, on_joined));
        }
        TRY(batch_.write_all(on_joined));
        return had;
    }

    Result<std::int64_t> next_result_ms() override {
        std::int64_t result_ms = INT64_MAX;
        if (!plan_.is_left_join) return result_ms;
        JoinSide& left = sides_[left_side];
        TRY(left.order->for_each({}, left.matched_before, [&](const Timeline::Item& item) -> Result<bool> {
            left.matched_before = item.moment;
            if (item.value.starts_with('\1')) return true;
            result_ms = saturating_add(left.waits_until_ms(item.moment.time_ms), 1);
            return false;
        }));
        return result_ms;
    }

    Status forget_events(std::size_t s, const IsRemoved& is_removed) override {
        JoinSide& side = sides_.at(s);
        const Timeline::Taken gone = TRY(side.order->take_if({}, [&is_removed](const Timeline::Item& item) {
            return !item.value.empty() && is_removed(partition_of(item.moment), detail::offset_of(item.moment));
        }));
        for (const auto& [moment, listed] : gone)
            TRY(side.events->erase(std::string_view(listed).substr(1), moment));
        return find_first(side);
    }

    InputWatermarks& watermarks(std::size_t side) override { return sides_.at(side); }

    Status collect_checkpoint(StateChanges& changes) override {
        TRY(timelines_.collect_checkpoint(changes));
        return changes.add({prefix_ + detail::view_meta_letter, encode_meta()});
    }
    void checkpoint_done() override { timelines_.checkpoint_done(); }
    Status spill(StateDrafts& drafts) override { return timelines_.spill(drafts); }
    std::uint64_t dirty_bytes() const override { return timelines_.dirty_bytes(); }

    JoinCounts counts() const override { return counts_; }
    LimitUse limit_use() const override {
        return nearest_limit(
            {{waiting(), plan_.waiting_max, "waiting events"}, {state_bytes(), plan_.state_bytes_max}});
    }
    std::uint64_t waiting() const override {
        return sides_[left_side].order->items() + sides_[right_side].order->items();
    }

  private:
    // A left event that is matched if its row of the batch passes the condition.
    struct Candidate {
        Moment moment;
        std::size_t key_at = 0, key_size = 0;  // in candidate_keys_
    };
    struct Partner {
        Moment moment;
        std::size_t end = 0;  // in partner_bytes_
    };

    // `row` of the batch is row i of `evaluated_`. Valid until the next call.
    std::string_view key_of(const JoinInput& input, std::uint32_t row, std::size_t i) {
        const IntervalJoinPlan::Side& side = plan_.sides[input.side];
        std::size_t expression = i * evaluated_.expressions;
        writer_.begin(0);
        for (const Input& key : side.keys) {
            const store::Value value =
                detail::value_of(key, side.schema, *input.rows.columns, row, evaluated_, expression);
            if (value.type == store::ValueType::null) return {};
            const store::Value plain = detail::one_of_equals(value);
            if (plain.type == store::ValueType::integer) {
                writer_.add_whole(plain.integer);
            } else {
                writer_.add_value(plain);
            }
        }
        return writer_.key().substr(detail::window_bytes);
    }

    // Of the picked rows from `from` on. The keys must be columns.
    void prefetch_keys(const JoinInput& input, std::size_t from) {
        const std::span<const std::uint32_t> rows = sides_[input.side].picked.rows;
        for (std::size_t at = from; at < std::min(from + prefetched_events, rows.size()); ++at) {
            const std::string_view key = key_of(input, rows[at], 0);
            for (JoinSide& side : sides_)
                side.events->expect(key);
        }
        for (JoinSide& side : sides_)
            side.events->prefetch();
    }

    // The side's picked row `at`.
    Status add_event(const JoinInput& input, std::size_t at, std::string_view key, const OnJoined& on_joined) {
        JoinSide& side = sides_[input.side];
        const bool is_left = input.side == left_side;
        const bool may_be_unmatched = is_left && plan_.is_left_join;
        if (key.empty() && !may_be_unmatched) return {};
        const std::int64_t offset = side.picked.offsets[at];
        const auto i = static_cast<std::size_t>(offset - input.rows.base_offset);
        const Moment moment = moment_of(side.picked.times_ms[at], input.rows.partition, offset);
        if (!TRY(find_partners(side, key, moment.time_ms))) {
            ++counts_.over_limit;
            TRY(write_pairs(on_joined));
            return input.on_over_limit(i);
        }
        envelope_.clear();
        if (is_left) input.write_envelope(i, envelope_);
        event_.clear();
        WireWriter(event_).bytes(envelope_);
        batch_.encode(input.side, *input.rows.columns, side.picked.rows[at], event_);
        TRY(side.events->put(key, moment, event_));
        TRY(list(side, moment, key, false));
        side.first_ms = std::min(side.first_ms, moment.time_ms);
        side.matched_before = std::min(side.matched_before, moment);

        std::size_t begin = 0;
        for (const Partner& partner : partners_) {
            const std::string_view bytes = std::string_view(partner_bytes_).substr(begin, partner.end - begin);
            begin = partner.end;
            const Moment left = is_left ? moment : partner.moment;
            TRY(batch_.add(partition_of(left), left.time_ms, is_left ? event_ : bytes, is_left ? bytes : event_));
            if (plan_.is_left_join) {
                candidates_.push_back({left, candidate_keys_.size(), key.size()});
                candidate_keys_.append(key);
            }
            if (batch_.is_full() || candidate_keys_.size() > limits::mib) TRY(write_pairs(on_joined));
        }
        return timelines_.step();
    }

    // Copies them, so that an event with too many leaves no trace. False: it has.
    Result<bool> find_partners(const JoinSide& side, std::string_view key, std::int64_t time_ms) {
        partners_.clear();
        partner_bytes_.clear();
        if (partner_bytes_.capacity() > limits::mib) partner_bytes_.shrink_to_fit();
        if (key.empty()) return true;
        const std::int64_t last_ms = saturating_add(time_ms, side.to_ms);
        const Moment from{saturating_add(time_ms, side.from_ms), 0};
        TRY(side.other->events->for_each(key, from, [this, last_ms](const Timeline::Item& item) -> Result<bool> {
            if (item.moment.time_ms > last_ms) return false;
            partner_bytes_.append(item.value);
            partners_.push_back({item.moment, partner_bytes_.size()});
            return are_partners_few();
        }));
        return are_partners_few();
    }
    bool are_partners_few() const {
        return partners_.size() <= plan_.partners_max && partner_bytes_.size() <= plan_.partner_bytes_max;
    }

    Status list(JoinSide& side, Moment moment, std::string_view key, bool is_matched) {
        listed_.assign(1, is_matched ? '\1' : '\0').append(key);
        TRY(side.order->put({}, moment, listed_));
        return {};
    }

    // The rows of the batch that pass the condition.
    Status write_pairs(const OnJoined& on_joined) {
        std::vector<std::uint32_t>& rows = batch_.select_all();
        if (condition_ != nullptr && !rows.empty()) {
            TRY(condition_->evaluate(batch_.columns(), rows, passes_));
            passes_.count_failures();
            std::erase_if(rows, [this](std::uint32_t row) { return passes_.values[row].integer == 0; });
        }
        for (std::size_t i = 0; plan_.is_left_join && i < rows.size(); ++i) {
            const Candidate& left = candidates_[rows[i]];
            const std::string_view key = std::string_view(candidate_keys_).substr(left.key_at, left.key_size);
            TRY(list(sides_[left_side], left.moment, key, true));
        }
        candidates_.clear();
        candidate_keys_.clear();
        return batch_.write_selected(on_joined);
    }

    // The first event, and some of those after it that wait for less than `least_ms`.
    Status forget_first(JoinSide& side, std::int64_t least_ms, const OnJoined& on_joined) {
        due_.clear();
        listed_.clear();
        TRY(side.order->for_each({}, first_moment, [&](const Timeline::Item& item) -> Result<bool> {
            if (!due_.empty() && side.waits_until_ms(item.moment.time_ms) >= least_ms) return false;
            if (item.value.empty()) return malformed_join();
            due_.push_back({item.moment, listed_.append(item.value).size()});
            side.events->expect(item.value.substr(1));
            return due_.size() < prefetched_events && listed_.size() < limits::mib;
        }));
        if (due_.empty()) return malformed_join();
        side.events->prefetch();
        std::size_t begin = 0;
        for (const auto& [moment, end] : due_) {
            const std::string_view key = std::string_view(listed_).substr(begin + 1, end - begin - 1);
            if (plan_.is_left_join && &side == &sides_[left_side] && listed_[begin] == '\0') {
                const std::optional<Timeline::Item> event = TRY(side.events->at_or_after(key, moment));
                if (!event || event->moment != moment) return malformed_join();
                TRY(batch_.add(partition_of(moment), moment.time_ms, event->value, std::nullopt));
                ++counts_.unmatched;
            }
            TRY(side.events->erase(key, moment));
            if (batch_.is_full()) TRY(batch_.write_all(on_joined));
            TRY(timelines_.step());
            begin = end;
        }
        TRY(side.order->erase_first({}, due_.size()));
        return find_first(side);
    }

    static Status find_first(JoinSide& side) {
        side.first_ms = TRY(side.order->first_time_ms());
        return {};
    }

    std::uint64_t state_bytes() const {
        std::uint64_t bytes = 0;
        for (const JoinSide& side : sides_)
            bytes += side.events->bytes() + side.order->bytes();
        return bytes;
    }

    // What the join has too much of; empty: nothing.
    std::string excess() const {
        if (waiting() > plan_.waiting_max) return concat(plan_.waiting_max, " waiting events");
        return state_bytes() > plan_.state_bytes_max ? concat(plan_.state_bytes_max, " bytes of state") : "";
    }

    std::string encode_meta() const {
        std::string out;
        WireWriter writer(out);
        for (const std::uint64_t count : {counts_.seen, counts_.late, counts_.over_limit, counts_.unmatched})
            writer.u64(count);
        for (const JoinSide& side : sides_)
            writer.bytes(side.encode());
        writer.i64(sides_[right_side].first_silence.event_time_ms);
        writer.i64(sides_[right_side].first_silence.append_ms);
        return out;
    }

    Status decode_meta(std::string_view bytes) {
        WireReader reader(bytes);
        counts_ = {reader.u64(), reader.u64(), reader.u64(), reader.u64()};
        for (JoinSide& side : sides_)
            if (!side.decode(reader.bytes())) return malformed_join();
        if (!reader.at_end()) sides_[right_side].first_silence = {reader.i64(), reader.i64()};
        return {};
    }

    IntervalJoinPlan plan_;
    std::string prefix_;
    std::array<JoinSide, 2> sides_;
    detail::Timelines timelines_;
    std::unique_ptr<store::Expression> condition_;
    JoinCounts counts_;

    // Of one call; members so that their memory is kept.
    detail::JoinedBatch batch_;
    std::vector<Candidate> candidates_;    // of a LEFT JOIN: one for each row of the batch
    std::vector<Partner> partners_, due_;  // those of `due_` end in listed_
    std::string candidate_keys_, partner_bytes_, envelope_, event_, listed_;
    store::Evaluated evaluated_, passes_;
    detail::KeyWriter writer_;
};

}  // namespace

Result<std::unique_ptr<EventOperator>> open_interval_join(IntervalJoinPlan plan, StateReader& state,
                                                          std::string prefix) {
    CHECK(!plan.sides[left_side].keys.empty());
    CHECK(plan.sides[left_side].keys.size() == plan.sides[right_side].keys.size());
    CHECK(plan.columns.size() == plan.joined.columns.size());
    auto join = std::make_unique<TimelineJoin>(std::move(plan), std::move(prefix));
    TRY(join->load(state));
    return std::unique_ptr<EventOperator>(std::move(join));
}

}  // namespace weir::stream
