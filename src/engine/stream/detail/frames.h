// The frames of calls with OVER, one for each call and key. A frame is a key of a timeline:
//
//   first_moment          rows u64 | last time i64 | of count, sum and avg: values i64 | reals i64 | whole sum 2 x u64
//   |
//                         exact sum of the reals
//   (time, row's number)  a value that the frame still needs
//
// A sum needs its values only to subtract them when they leave. min and max keep only values that no later one beats,
// so the first is the result. Each event therefore costs a few seeks, however large the frame is. Private to stream/.
#pragma once

#include "base/result.h"
#include "base/wire.h"
#include "store/exact_sum.h"
#include "store/value.h"
#include "stream/over.h"
#include "stream/timeline.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace weir::stream::detail {

// type u8 | i64, or length u32 and bytes. Text that is read points into the reader's bytes.
void write_frame_value(WireWriter& out, const store::Value& value);
store::Value read_frame_value(WireReader& in);

class Frame {
  public:
    // All three outlive it. Errors, here and below: corrupt, io.
    Frame(Timeline& frames, const OverPlan::Call& call, std::string_view key)
        : frames_(frames), call_(call), key_(key) {}
    Result<bool> load();  // false: it is new

    // Times never fall.
    Status add(std::int64_t time_ms, const store::Value& value);
    // Valid until the next call of the timeline. `fallback`: of lag.
    Result<store::Value> result(const store::Value& fallback);
    std::int64_t last_ms() const { return last_ms_; }

  private:
    bool is_sum() const { return call_.function >= OverFunction::count && call_.function <= OverFunction::avg; }
    Result<std::optional<Timeline::Item>> first() { return frames_.at_or_after(key_, {INT64_MIN, 1}); }
    void count(const store::Value& value, int times);
    Status drop_old_values();
    Result<bool> drop_beaten_values(const store::Value& value);

    Timeline& frames_;
    const OverPlan::Call& call_;
    std::string_view key_;
    std::uint64_t rows_ = 0;
    std::int64_t last_ms_ = 0, values_ = 0, reals_ = 0;
    store::int128 whole_ = 0;
    store::ExactSum real_;
};

}  // namespace weir::stream::detail
