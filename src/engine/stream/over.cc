// State, by its letter after the prefix:
//
//   w   -                  (time, partition and offset)  a waiting event (detail/joined_batch.h), then the plan's
//   values f   call u16, its key  a frame (detail/frames.h) x   -                  (time, a running number)      the
//   key of a RANGE frame that may be empty after that time m                      counts u64 x 3 | running number u64 |
//   late-before and watermarks (detail/view_meta.h)
#include "stream/over.h"

#include "base/number_text.h"
#include "record/json.h"
#include "record/json_string.h"
#include "stream/detail/distinct.h"
#include "stream/detail/frames.h"
#include "stream/detail/joined_batch.h"
#include "stream/detail/timelines.h"
#include "stream/detail/view_meta.h"
#include "stream/detail/waiting_input.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <numeric>
#include <optional>
#include <utility>

namespace weir::stream {
namespace {

using store::Value;
using store::ValueType;

// Appends it as a cell of this column (detail/joined_batch.h).
void write_result(WireWriter& out, const record::Column& column, const Value& value, std::string& token) {
    const bool is_real = value.type == ValueType::real, is_number = is_real || value.type == ValueType::integer;
    token.clear();
    if (column.is_untyped && value.type == ValueType::text && record::is_utf8(value.text))
        record::append_json_string(value.text, token);
    if (record::is_sliced(column.type) && is_real && std::isfinite(value.real)) append_real(token, value.real);
    if (record::is_sliced(column.type) && value.type == ValueType::integer) append_integer(token, value.integer);
    if (!token.empty() || (record::is_sliced(column.type) && !column.is_untyped && !is_number)) {
        out.u8(value.type == ValueType::null ? 0 : 1);
        if (value.type != ValueType::null) out.bytes(token.empty() ? value.text : token);
    } else if (record::is_sliced(column.type) || !is_number) {
        out.u8(0);
    } else {
        out.u8(1);
        const double real = is_real ? value.real : static_cast<double>(value.integer);
        out.i64(column.type == record::ColumnType::real ? std::bit_cast<std::int64_t>(real)
                : is_real                               ? std::llround(real)
                                                        : value.integer);
    }
}

class Over final : public EventOperator, private detail::WaitingInput {
  public:
    Over(OverPlan plan, std::unique_ptr<store::Expression> where, const StateBudget& budget, std::string prefix)
        : WaitingInput(plan.source, plan.lateness_ms, std::move(where)),
          plan_(std::move(plan)),
          items_max_(budget.items_max),
          prefix_(std::move(prefix)),
          timelines_({prefix_, limits::views_cache_bytes, budget.shared_cache}, budget.drafts),
          batch_(plan_.joined, plan_.columns) {}

    Status load(StateReader& state) {
        waiting_ = TRY(timelines_.open('w', state));
        frames_ = TRY(timelines_.open('f', state));
        expiries_ = TRY(timelines_.open('x', state));
        expressions_ = TRY(detail::compile_inputs(plan_.source, plan_.values, store::Semantics::fourth));
        TRY(read_first());
        const std::optional<std::string> stored = TRY(state.get(prefix_ + detail::view_meta_letter));
        if (!stored) return {};
        WireReader in(*stored);
        counts_ = {.seen = in.u64(), .late = in.u64(), .filtered = in.u64()};
        expiry_number_ = in.u64();
        return decode(in.bytes()) ? Status() : malformed();
    }

    Status process(const JoinInput& input, std::vector<LateRow>& late, const OnJoined&) override {
        TRY(pick(input.rows, counts_, late));
        return for_each_picked(input.rows, expressions_.get(), evaluated_,
                               [&](std::size_t at, std::size_t i) { return add_event(input, at, i); });
    }

    Result<std::string> end_entry(const OnJoined& on_joined) override {
        const std::int64_t complete_before_ms = detail::saturating_subtract(marks.least(), plan_.lateness_ms);
        while (first_ms_ < complete_before_ms)
            TRY(release_first_time(on_joined));
        std::string had = excess(*waiting_, " waiting events");
        while (!excess(*waiting_, "").empty()) {
            picked.closed_before_ms = detail::saturating_add(first_ms_, 1);
            TRY(release_first_time(on_joined));
        }
        TRY(write_batch(on_joined));
        TRY(expire_frames(std::max(complete_before_ms, picked.closed_before_ms)));
        const std::string held = excess(*frames_, " keys and values");
        if (held.empty()) return had;
        return Error{Errc::too_large, "the frames of OVER hold more than " + held +
                                          "; DROP it, and CREATE it with fewer keys or with a frame such as RANGE 1h "
                                          "PRECEDING, which forgets quiet keys"};
    }

    Status forget_events(std::size_t, const IsRemoved& is_removed) override {
        TRY(waiting_->take_if({}, [&is_removed](const Timeline::Item& item) {
            return is_removed(detail::partition_of(item.moment), detail::offset_of(item.moment));
        }));
        TRY(read_first());
        return {};
    }

    // Those of frames. A row has the columns of the source.
    Status list_keys(const OnKey& on_key) override {
        std::vector<std::string> texts;
        return frames_->walk_keys("", [&](const std::string& key) -> Status {
            const std::size_t number = key.size() < 2 ? SIZE_MAX : static_cast<std::uint8_t>(key[1]);
            if (number >= plan_.calls.size()) return malformed();
            const std::string whole = row_key_from(0) + key.substr(2);  // the values point into it
            if (!detail::decode_key(whole, values_, texts)) return malformed();
            std::vector<Value> row(plan_.source.columns.size());
            for (std::size_t part = 0; part < values_.size(); ++part) {
                const int column = plan_.values[plan_.calls[number].keys.at(part)].column;
                if (column >= 0) row[static_cast<std::size_t>(column)] = values_[part];
            }
            return on_key(key, row);
        });
    }
    Status erase(const IsErased& is_erased, StateDrafts&) override {
        TRY(expiries_->take_if({}, [&is_erased](const Timeline::Item& item) { return is_erased(item.value); }));
        return frames_->walk_keys(
            "", [&](const std::string& key) { return is_erased(key) ? frames_->erase_all(key) : Status(); });
    }

    InputWatermarks& watermarks(std::size_t) override { return *this; }
    Status collect_checkpoint(StateChanges& changes) override {
        TRY(timelines_.collect_checkpoint(changes));
        std::string meta;
        WireWriter out(meta);
        for (const std::uint64_t count : {counts_.seen, counts_.late, counts_.filtered, expiry_number_})
            out.u64(count);
        out.bytes(encode());
        return changes.add({prefix_ + detail::view_meta_letter, std::move(meta)});
    }
    void checkpoint_done() override { timelines_.checkpoint_done(); }
    Status spill(StateDrafts& drafts) override { return timelines_.spill(drafts); }
    std::uint64_t dirty_bytes() const override { return timelines_.dirty_bytes(); }
    JoinCounts counts() const override { return counts_; }
    std::uint64_t waiting() const override { return waiting_->items(); }

  private:
    std::int64_t next_close_ms() const override { return detail::saturating_add(first_ms_, plan_.lateness_ms + 1); }
    static Error malformed() { return {Errc::corrupt, "the state of OVER does not match its definition"}; }

    std::string excess(const Timeline& timeline, const char* items) const {
        if (timeline.items() > items_max_) return std::to_string(items_max_) + items;
        return timeline.bytes() > limits::view_state_bytes_max ? "4 GiB" : "";
    }

    // Picked row `at`, which is row i of `evaluated_`.
    Status add_event(const JoinInput& input, std::size_t at, std::size_t i) {
        const record::ColumnBatch& batch = *input.rows.columns;
        const std::int64_t offset = picked.offsets[at];
        scratch_.clear();
        input.write_envelope(static_cast<std::size_t>(offset - input.rows.base_offset), scratch_);
        cells_.clear();
        WireWriter(cells_).bytes(scratch_);
        batch_.encode(left_side, batch, picked.rows[at], cells_);
        item_.clear();
        WireWriter out(item_);
        out.bytes(cells_);
        std::size_t expression = i * evaluated_.expressions;
        for (const Input& value : plan_.values) {
            detail::write_frame_value(
                out, value.column < 0 ? evaluated_.values[expression++]
                                      : detail::column_value(plan_.source, batch, value.column, picked.rows[at]));
        }
        TRY(waiting_->put({}, detail::moment_of(picked.times_ms[at], input.rows.partition, offset), item_));
        first_ms_ = std::min(first_ms_, picked.times_ms[at]);
        return timelines_.step();
    }

    // The first waiting event from `from` on, into event_ and values_. Nothing: there is none.
    Result<std::optional<Moment>> read_event(Moment from) {
        const std::optional<Timeline::Item> item = TRY(waiting_->at_or_after({}, from));
        if (!item) return std::optional<Moment>();
        item_ = item->value;
        WireReader in(item_);
        event_ = in.bytes();
        values_.resize(plan_.values.size());
        for (Value& value : values_)
            value = detail::read_frame_value(in);
        if (!in.ok() || !in.at_end()) return malformed();
        return std::optional(item->moment);
    }
    Result<Moment> read_first() {
        const Moment first = TRY(read_event(first_moment)).value_or(Moment{INT64_MAX, 0});
        first_ms_ = first.time_ms;
        return first;
    }

    // Of the event in values_.
    Result<detail::Frame> frame_of(const OverPlan::Call& call, std::int64_t time_ms, bool adds) {
        key_.begin(0);
        key_.add_raw16(static_cast<std::uint16_t>(&call - plan_.calls.data()));
        for (const std::size_t key : call.keys)
            key_.add_value(detail::one_of_equals(values_[key]));
        const std::string_view key = key_.key().substr(detail::window_bytes);
        detail::Frame frame(*frames_, call, key);
        if (!TRY(frame.load()) && call.is_range && call.preceding >= 0)
            TRY(expiries_->put({}, {detail::saturating_add(time_ms, call.preceding), ++expiry_number_}, key));
        if (adds) TRY(frame.add(time_ms, values_[call.argument]));
        return frame;
    }

    // A RANGE frame has all events of its time, so they are added before the first comes out. False: it is alone.
    Result<bool> add_peers(std::int64_t time_ms) {
        if (std::ranges::none_of(plan_.calls, &OverPlan::Call::is_range)) return false;
        const std::optional<Timeline::Item> second =
            TRY(waiting_->at_or_after({}, {time_ms, TRY(read_first()).tie + 1}));
        if (!second || second->moment.time_ms != time_ms) return false;
        for (auto at = TRY(read_event({time_ms, 0})); at && at->time_ms == time_ms;
             at = TRY(read_event({time_ms, at->tie + 1}))) {
            for (const OverPlan::Call& call : plan_.calls)
                if (call.is_range) TRY(frame_of(call, time_ms, true));
            TRY(timelines_.step());
        }
        return true;
    }

    Status release_first_time(const OnJoined& on_joined) {
        const std::int64_t time_ms = first_ms_;
        const bool has_peers = TRY(add_peers(time_ms));
        for (Moment moment = TRY(read_first()); moment.time_ms == time_ms; moment = TRY(read_first())) {
            cells_.clear();
            WireWriter out(cells_);
            out.bytes({});
            std::size_t column = plan_.source.columns.size();
            for (const OverPlan::Call& call : plan_.calls) {
                detail::Frame frame = TRY(frame_of(call, time_ms, !has_peers || !call.is_range));
                const Value result = TRY(frame.result(call.fallback == SIZE_MAX ? Value() : values_[call.fallback]));
                write_result(out, plan_.joined.columns[column++], result, scratch_);
            }
            TRY(batch_.add(detail::partition_of(moment), time_ms, event_, cells_));
            TRY(waiting_->erase({}, moment));
            if (batch_.is_full()) TRY(write_batch(on_joined));
            TRY(timelines_.step());
        }
        return {};
    }

    Status write_batch(const OnJoined& on_joined) {
        rows_.resize(batch_.columns().rows);
        std::iota(rows_.begin(), rows_.end(), 0);
        if (!rows_.empty()) TRY(on_joined({&batch_.columns(), rows_, std::span(batch_.left()).first(rows_.size())}));
        batch_.clear();
        return {};
    }

    // Forgets the RANGE frames that no event from `next_ms` on can see anything of.
    Status expire_frames(std::int64_t next_ms) {
        while (const std::optional<Timeline::Item> due = TRY(expiries_->at_or_after({}, first_moment))) {
            if (due->moment.time_ms >= next_ms) break;
            const std::string key(due->value);
            TRY(expiries_->erase({}, due->moment));
            const std::size_t number = key.size() < 2 ? SIZE_MAX : static_cast<std::uint8_t>(key[1]);
            if (number >= plan_.calls.size()) return malformed();
            detail::Frame frame(*frames_, plan_.calls[number], key);
            TRY(frame.load());
            const std::int64_t until_ms = detail::saturating_add(frame.last_ms(), plan_.calls[number].preceding);
            if (until_ms < next_ms)
                TRY(frames_->erase_all(key));
            else
                TRY(expiries_->put({}, {until_ms, ++expiry_number_}, key));
            TRY(timelines_.step());
        }
        return {};
    }

    OverPlan plan_;
    std::uint64_t items_max_;
    std::string prefix_;
    detail::Timelines timelines_;
    Timeline *waiting_ = nullptr, *frames_ = nullptr, *expiries_ = nullptr;
    std::unique_ptr<store::Expression> expressions_;  // the values that are no columns; null: all are
    std::int64_t first_ms_ = INT64_MAX;               // of the events that wait
    std::uint64_t expiry_number_ = 0;
    JoinCounts counts_;

    // Of one call; members so that their memory is kept.
    detail::JoinedBatch batch_;
    std::string item_, cells_, scratch_;
    std::string_view event_;     // in item_
    std::vector<Value> values_;  // their text is in item_
    std::vector<std::uint32_t> rows_;
    store::Evaluated evaluated_;
    detail::KeyWriter key_;
};

}  // namespace

Result<std::unique_ptr<EventOperator>> open_over(OverPlan plan, const StateBudget& budget, StateReader& state,
                                                 std::string prefix) {
    std::unique_ptr<store::Expression> where;
    if (!plan.where_sql.empty()) {
        where = TRY(store::Expression::compile(plan.source, {"(" + plan.where_sql + "\n) IS TRUE"}, store::Use::again,
                                               {}, store::Semantics::fourth));
    }
    auto over = std::make_unique<Over>(std::move(plan), std::move(where), budget, std::move(prefix));
    TRY(over->load(state));
    return std::unique_ptr<EventOperator>(std::move(over));
}

}  // namespace weir::stream
