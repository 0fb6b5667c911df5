// State, by its letter after the prefix:
//
//   w   -                  (time, partition and offset)  a waiting event (detail/joined_batch.h), and the plan's values
//                          (time, a running number)      the same if ties go by arrival, then partition and offset u64
//   f   call u16, its key  a Frame
//   x   -                  (time, a running number)      the key of a RANGE frame that may be empty after that time
//   m                      counts u64 x 3 | running number u64 | late-before and watermarks (detail/view_meta.h)
#include "stream/over.h"

#include "base/number_text.h"
#include "base/reason.h"
#include "base/result.h"
#include "base/semantics_rules.h"
#include "base/wire.h"
#include "record/exact_number.h"
#include "record/json.h"
#include "record/json_string.h"
#include "store/exact_sum.h"
#include "store/json_key.h"
#include "store/value.h"
#include "stream/detail/aggregate.h"
#include "stream/detail/aggregate_value.h"
#include "stream/detail/distinct.h"
#include "stream/detail/joined_batch.h"
#include "stream/detail/time.h"
#include "stream/detail/timelines.h"
#include "stream/detail/view_meta.h"
#include "stream/detail/waiting_input.h"
#include "stream/row_key.h"
#include "stream/timeline.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace weir::stream {
namespace {

using store::Value;
using store::ValueType;

// type u8 | i64, or length u32 and bytes. Text that is read points into the reader's bytes.
void write_frame_value(WireWriter& out, const Value& value) {
    std::uint64_t tag = 0, number = 0;
    if (value.type != ValueType::null) detail::hold_value(value, tag, number);
    out.u8(static_cast<std::uint8_t>(tag));
    if (value.type == ValueType::text || value.type == ValueType::blob)
        out.bytes(value.text);
    else if (tag != 0)
        out.u64(number);
}

Value read_frame_value(WireReader& in) {
    const std::uint8_t tag = in.u8();
    if (tag == 0 || tag > detail::held_tag_max) return {};
    const auto type = static_cast<ValueType>(tag - 1);
    const bool is_text = type == ValueType::text || type == ValueType::blob;
    return is_text ? detail::held_value(tag, 0, in.bytes()) : detail::held_value(tag, in.u64(), {});
}

Value value_of_item(const Timeline::Item& item) {
    WireReader in(item.value);
    return read_frame_value(in);
}

// The frames of calls with OVER, one for each call and key. A frame is a key of a timeline:
//
//   first_moment          rows u64 | last time i64 | of count, sum and avg: values i64 | reals i64 | whole sum 2 x u64
//                         | exact sum of the reals, or of DECIMALs
//   (time, row's number)  a value that the frame still needs
//
// A sum needs its values only to subtract them when they leave. min and max keep only values that no later one beats,
// so the first is the result. Each event therefore costs a few seeks, however large the frame is.
class Frame {
  public:
    // All three outlive it. Errors, here and below: corrupt, io.
    Frame(Timeline& frames, const OverPlan::Call& call, std::string_view key)
        : frames_(frames), call_(call), key_(key) {}

    // False: it is new.
    Result<bool> load() {
        const std::optional<Timeline::Item> head = TRY(frames_.at_or_before(key_, first_moment));
        if (!head) return false;
        WireReader in(head->value);
        rows_ = in.u64();
        last_ms_ = in.i64();
        if (is_sum()) {
            values_ = in.i64();
            reals_ = in.i64();
            const store::uint128 low = in.u64();
            whole_ = static_cast<store::int128>(store::uint128{in.u64()} << 64 | low);
        }
        if (call_.is_exact) decimals_.add(in.bytes());
        if (in.ok() && (reals_ == 0 || real_.add_encoded(in.bytes()))) return true;
        return Error{Errc::corrupt, "a frame in the state of OVER is malformed"};
    }

    // Times never fall.
    Status add(std::int64_t time_ms, const Value& value) {
        ++rows_;
        last_ms_ = time_ms;
        const bool slides = call_.preceding >= 0;
        if (slides) TRY(drop_old_values());
        bool is_kept = false;
        if (call_.function == OverFunction::lag || call_.function == OverFunction::first_value) {
            is_kept = slides || rows_ == 1;
        } else if (value.type != ValueType::null) {
            if (is_sum()) count(value, 1);
            is_kept = (!is_sum() && TRY(drop_beaten_values(value))) || slides;
        }
        std::string bytes;
        WireWriter out(bytes);
        if (is_kept) {
            write_frame_value(out, value);
            TRY(frames_.put(key_, {time_ms, rows_}, bytes));
            bytes.clear();
        }
        out.u64(rows_);
        out.i64(last_ms_);
        if (is_sum()) {
            out.i64(values_);
            out.i64(reals_);
            out.u64(static_cast<std::uint64_t>(whole_));
            out.u64(static_cast<std::uint64_t>(whole_ >> 64));
        }
        if (call_.is_exact) out.bytes(decimals_.encode());
        if (reals_ != 0) out.bytes(real_.encode());
        TRY(frames_.put(key_, first_moment, bytes));
        return {};
    }

    // Valid until the next call of the timeline or of this frame. `fallback`: of lag.
    Result<Value> result(const Value& fallback) {
        if (call_.function == OverFunction::count) return Value::of(values_);
        if (is_sum()) {
            if (values_ == 0) return Value::null();
            const bool is_mean = call_.function == OverFunction::avg;
            if (call_.is_exact) {
                held_ = is_mean ? decimals_.mean(values_) : decimals_.total();
                return held_ ? Value::of(std::string_view(*held_)) : Value::null();
            }
            if (!is_mean && reals_ == 0 && whole_ >= INT64_MIN && whole_ <= INT64_MAX)
                return Value::of(static_cast<std::int64_t>(whole_));
            const double real = real_.read(whole_, is_mean ? static_cast<std::uint64_t>(values_) : 1);
            return std::isnan(real) ? Value::null() : Value::of(real);
        }
        if (call_.function == OverFunction::lag && rows_ <= static_cast<std::uint64_t>(call_.preceding))
            return fallback;
        const std::optional<Timeline::Item> item = TRY(first());
        if (!item) return Value::null();
        return call_.is_keyed ? store::value_of_json_key(value_of_item(*item).text) : value_of_item(*item);
    }

    std::int64_t last_ms() const { return last_ms_; }

  private:
    bool is_sum() const { return call_.function >= OverFunction::count && call_.function <= OverFunction::avg; }
    Result<std::optional<Timeline::Item>> first() { return frames_.at_or_after(key_, {INT64_MIN, 1}); }

    void count(const Value& value, int times) {
        values_ += times;
        if (call_.is_exact) return decimals_.add(value.text, times);
        if (value.type == ValueType::integer) whole_ += store::int128{value.integer} * times;
        if (value.type != ValueType::real) return;
        reals_ += times;
        real_.add(value.real, times);
    }

    Status drop_old_values() {
        while (const std::optional<Timeline::Item> item = TRY(first())) {
            const Moment moment = item->moment;
            if (call_.is_range ? moment.time_ms >= detail::saturating_subtract(last_ms_, call_.preceding)
                               : rows_ - moment.tie <= static_cast<std::uint64_t>(call_.preceding))
                break;
            if (is_sum()) count(value_of_item(*item), -1);
            TRY(frames_.erase(key_, moment));
        }
        return {};
    }

    // True: no value is left.
    Result<bool> drop_beaten_values(const Value& value) {
        // Ends: each turn erases one.
        for (;;) {
            const std::optional<Timeline::Item> last = TRY(frames_.at_or_before(key_, {INT64_MAX, UINT64_MAX}));
            if (!last || last->moment == first_moment) return true;
            const int order = detail::compare_values(value, value_of_item(*last));
            if (call_.function == OverFunction::min ? order >= 0 : order <= 0) return false;
            TRY(frames_.erase(key_, last->moment));
        }
    }

    Timeline& frames_;
    const OverPlan::Call& call_;
    std::string_view key_;
    std::uint64_t rows_ = 0;
    std::int64_t last_ms_ = 0, values_ = 0, reals_ = 0;
    store::int128 whole_ = 0;
    store::ExactSum real_;
    record::DecimalSum decimals_;
    std::optional<std::string> held_;  // what result() points to
};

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
        expressions_ = TRY(detail::compile_inputs(plan_.source, plan_.values, semantics_newest));
        TRY(read_first());
        const std::optional<std::string> stored = TRY(state.get(prefix_ + detail::view_meta_letter));
        if (!stored) return {};
        WireReader in(*stored);
        counts_ = {.seen = in.u64(), .late = in.u64(), .filtered = in.u64()};
        running_number_ = in.u64();
        return decode(in.bytes()) ? Status() : malformed();
    }

    Status process(const JoinInput& input, std::vector<LateRow>& late, const OnJoined&) override {
        TRY(pick(input.rows, counts_, late));
        return for_each_picked(input.rows, expressions_.get(), evaluated_,
                               [&](std::size_t at, std::size_t i) { return add_event(input, at, i); });
    }

    Result<std::string> end_entry(const OnJoined& on_joined) override {
        marks.take_arrivals();
        const std::int64_t complete_before_ms = detail::saturating_subtract(marks.least(), plan_.lateness_ms);
        while (first_ms_ < complete_before_ms)
            TRY(release_first_time(on_joined));
        std::string had = excess(*waiting_, " waiting events");
        while (!excess(*waiting_, "").empty()) {
            picked.closed_before_ms = detail::saturating_add(first_ms_, 1);
            TRY(release_first_time(on_joined));
        }
        TRY(batch_.write_all(on_joined));
        TRY(expire_frames(std::max(complete_before_ms, picked.closed_before_ms)));
        const std::string held = excess(*frames_, " keys and values");
        if (held.empty()) return had;
        return with_reason(Reason::has_advice,
                           make_error(Errc::too_large, "the frames of OVER hold more than ", held,
                                      "; DROP it, and CREATE it with fewer keys or with a frame such as RANGE 1h "
                                      "PRECEDING, which forgets quiet keys"));
    }

    Status forget_events(std::size_t, const IsRemoved& is_removed) override {
        TRY(waiting_->take_if({}, [this, &is_removed](const Timeline::Item& item) {
            return parse_event(item) && is_removed(detail::partition_of(place_), detail::offset_of(place_));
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
            if (!row_key_values(whole, values_, texts)) return malformed();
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
        for (const std::uint64_t count : {counts_.seen, counts_.late, counts_.filtered, running_number_})
            out.u64(count);
        out.bytes(encode());
        return changes.add({prefix_ + detail::view_meta_letter, std::move(meta)});
    }
    void checkpoint_done() override { timelines_.checkpoint_done(); }
    Status spill(StateDrafts& drafts) override { return timelines_.spill(drafts); }
    std::uint64_t dirty_bytes() const override { return timelines_.dirty_bytes(); }
    JoinCounts counts() const override { return counts_; }
    std::uint64_t waiting() const override { return waiting_->items(); }
    LimitUse limit_use() const override {
        return nearest_limit({{frames_->items(), items_max_, "keys and values of OVER", true},
                              {frames_->bytes(), limits::view_state_bytes_max, nullptr, true},
                              {waiting_->items(), items_max_, "waiting events"},
                              {waiting_->bytes(), limits::view_state_bytes_max}});
    }

  private:
    std::int64_t next_close_ms() const override { return detail::saturating_add(first_ms_, plan_.lateness_ms + 1); }
    Result<std::int64_t> next_result_ms() override { return next_close_ms(); }
    std::int64_t flush_lag_ms(std::int64_t delay_ms) const override {
        return plan_.flushes_all ? -detail::saturating_add(plan_.lateness_ms, 1) : delay_ms;
    }
    static Error malformed() { return {Errc::corrupt, "the state of OVER does not match its definition"}; }

    std::string excess(const Timeline& timeline, const char* items) const {
        if (timeline.items() > items_max_) return concat(items_max_, items);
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
        for (const Input& value : plan_.values)
            write_frame_value(out,
                              detail::value_of(value, plan_.source, batch, picked.rows[at], evaluated_, expression));
        Moment moment = detail::moment_of(picked.times_ms[at], input.rows.partition, offset);
        // Events come in the order of their ranks and offsets, which together do not fit into a tie.
        if (input.rows.entry.value != 0) out.u64(std::exchange(moment.tie, ++running_number_));
        TRY(waiting_->put({}, moment, item_));
        first_ms_ = std::min(first_ms_, picked.times_ms[at]);
        return timelines_.step();
    }

    // Reads a waiting event into event_, values_ and place_. False: it is malformed.
    bool parse_event(const Timeline::Item& item) {
        item_ = item.value;
        WireReader in(item_);
        event_ = in.bytes();
        values_.resize(plan_.values.size());
        for (Value& value : values_)
            value = read_frame_value(in);
        place_ = item.moment;
        if (!in.at_end()) place_.tie = in.u64();
        return in.ok() && in.at_end();
    }

    // Parses the first waiting event from `from` on. Nothing: there is none.
    Result<std::optional<Moment>> read_event(Moment from) {
        const std::optional<Timeline::Item> item = TRY(waiting_->at_or_after({}, from));
        if (!item) return std::optional<Moment>();
        if (!parse_event(*item)) return malformed();
        return std::optional(item->moment);
    }
    Result<Moment> read_first() {
        const Moment first = TRY(read_event(first_moment)).value_or(Moment{INT64_MAX, 0});
        first_ms_ = first.time_ms;
        return first;
    }

    // Of the event in values_.
    Result<Frame> frame_of(const OverPlan::Call& call, std::int64_t time_ms, bool adds) {
        key_.begin(0);
        key_.add_raw16(static_cast<std::uint16_t>(&call - plan_.calls.data()));
        for (const std::size_t key : call.keys)
            key_.add_value(detail::one_of_equals(values_[key]));
        const std::string_view key = key_.key().substr(detail::window_bytes);
        Frame frame(*frames_, call, key);
        if (!TRY(frame.load()) && call.is_range && call.preceding >= 0)
            TRY(expiries_->put({}, {detail::saturating_add(time_ms, call.preceding), ++running_number_}, key));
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
                Frame frame = TRY(frame_of(call, time_ms, !has_peers || !call.is_range));
                const Value result = TRY(frame.result(call.fallback == SIZE_MAX ? Value() : values_[call.fallback]));
                write_result(out, plan_.joined.columns[column++], result, scratch_);
            }
            TRY(batch_.add(detail::partition_of(place_), time_ms, event_, cells_));
            TRY(waiting_->erase({}, moment));
            if (batch_.is_full()) TRY(batch_.write_all(on_joined));
            TRY(timelines_.step());
        }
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
            Frame frame(*frames_, plan_.calls[number], key);
            TRY(frame.load());
            const std::int64_t until_ms = detail::saturating_add(frame.last_ms(), plan_.calls[number].preceding);
            if (until_ms < next_ms)
                TRY(frames_->erase_all(key));
            else
                TRY(expiries_->put({}, {until_ms, ++running_number_}, key));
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
    std::uint64_t running_number_ = 0;
    JoinCounts counts_;

    // Of one call; members so that their memory is kept.
    detail::JoinedBatch batch_;
    std::string item_, cells_, scratch_;
    std::string_view event_;     // in item_
    std::vector<Value> values_;  // their text is in item_
    Moment place_;               // its tie has the partition and offset of event_
    store::Evaluated evaluated_;
    detail::KeyWriter key_;
};

}  // namespace

Result<std::unique_ptr<EventOperator>> open_over(OverPlan plan, const StateBudget& budget, StateReader& state,
                                                 std::string prefix) {
    auto where = TRY(detail::compile_condition(plan.source, plan.where_sql, semantics_newest));
    auto over = std::make_unique<Over>(std::move(plan), std::move(where), budget, std::move(prefix));
    TRY(over->load(state));
    return std::unique_ptr<EventOperator>(std::move(over));
}

}  // namespace weir::stream
