#include "stream/detail/frames.h"

#include "stream/detail/aggregate.h"
#include "stream/detail/aggregate_value.h"
#include "stream/detail/time.h"

#include <cmath>

namespace weir::stream::detail {
namespace {

store::Value value_of_item(const Timeline::Item& item) {
    WireReader in(item.value);
    return read_frame_value(in);
}

}  // namespace

void write_frame_value(WireWriter& out, const store::Value& value) {
    std::uint64_t tag = 0, number = 0;
    if (value.type != store::ValueType::null) hold_value(value, tag, number);
    out.u8(static_cast<std::uint8_t>(tag));
    if (value.type == store::ValueType::text || value.type == store::ValueType::blob)
        out.bytes(value.text);
    else if (tag != 0)
        out.u64(number);
}

store::Value read_frame_value(WireReader& in) {
    const std::uint8_t tag = in.u8();
    if (tag == 0 || tag > held_tag_max) return {};
    const auto type = static_cast<store::ValueType>(tag - 1);
    const bool is_text = type == store::ValueType::text || type == store::ValueType::blob;
    return is_text ? held_value(tag, 0, in.bytes()) : held_value(tag, in.u64(), {});
}

Result<bool> Frame::load() {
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
    if (in.ok() && (reals_ == 0 || real_.add_encoded(in.bytes()))) return true;
    return Error{Errc::corrupt, "a frame in the state of OVER is malformed"};
}

void Frame::count(const store::Value& value, int times) {
    values_ += times;
    if (value.type == store::ValueType::integer) whole_ += store::int128{value.integer} * times;
    if (value.type != store::ValueType::real) return;
    reals_ += times;
    real_.add(value.real, times);
}

Status Frame::drop_old_values() {
    while (const std::optional<Timeline::Item> item = TRY(first())) {
        const Moment moment = item->moment;
        if (call_.is_range ? moment.time_ms >= saturating_subtract(last_ms_, call_.preceding)
                           : rows_ - moment.tie <= static_cast<std::uint64_t>(call_.preceding))
            break;
        if (is_sum()) count(value_of_item(*item), -1);
        TRY(frames_.erase(key_, moment));
    }
    return {};
}

// True: no value is left.
Result<bool> Frame::drop_beaten_values(const store::Value& value) {
    // Ends: each turn erases one.
    for (;;) {
        const std::optional<Timeline::Item> last = TRY(frames_.at_or_before(key_, {INT64_MAX, UINT64_MAX}));
        if (!last || last->moment == first_moment) return true;
        const int order = compare_values(value, value_of_item(*last));
        if (call_.function == OverFunction::min ? order >= 0 : order <= 0) return false;
        TRY(frames_.erase(key_, last->moment));
    }
}

Status Frame::add(std::int64_t time_ms, const store::Value& value) {
    ++rows_;
    last_ms_ = time_ms;
    const bool slides = call_.preceding >= 0;
    if (slides) TRY(drop_old_values());
    bool is_kept = false;
    if (call_.function == OverFunction::lag || call_.function == OverFunction::first_value) {
        is_kept = slides || rows_ == 1;
    } else if (value.type != store::ValueType::null) {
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
    if (reals_ != 0) out.bytes(real_.encode());
    TRY(frames_.put(key_, first_moment, bytes));
    return {};
}

Result<store::Value> Frame::result(const store::Value& fallback) {
    if (call_.function == OverFunction::count) return store::Value::of(values_);
    if (is_sum()) {
        if (values_ == 0) return store::Value::null();
        const bool is_mean = call_.function == OverFunction::avg;
        if (!is_mean && reals_ == 0 && whole_ >= INT64_MIN && whole_ <= INT64_MAX)
            return store::Value::of(static_cast<std::int64_t>(whole_));
        const double real = real_.read(whole_, is_mean ? static_cast<std::uint64_t>(values_) : 1);
        return std::isnan(real) ? store::Value::null() : store::Value::of(real);
    }
    if (call_.function == OverFunction::lag && rows_ <= static_cast<std::uint64_t>(call_.preceding)) return fallback;
    const std::optional<Timeline::Item> item = TRY(first());
    return item ? value_of_item(*item) : store::Value::null();
}

}  // namespace weir::stream::detail
