// Notices when a query's own lower bound of time reaches into events that MIN has cut and RETAIN would still keep.
#pragma once

#include "base/result.h"
#include "base/warning.h"
#include "query/scan_range.h"
#include "record/stream.h"
#include "store/reader.h"

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

namespace weir::query {

// For one stream in one query. Any thread.
class CutWatch {
  public:
    // Returns null if MIN has cut no events that RETAIN would still keep. Errors: corrupt, io.
    static Result<std::shared_ptr<CutWatch>> open(store::Reader& reader, const record::StreamPtr& stream,
                                                  std::int64_t now_ms);
    CutWatch(record::StreamPtr stream, std::int64_t kept_since_ms, IntegerRange cut_times_ms, std::int64_t now_ms)
        : stream_(std::move(stream)), kept_since_ms_(kept_since_ms), now_ms_(now_ms), cut_times_ms_(cut_times_ms) {}

    // Records that a scan reads these ranges of the stream's event time and of `_append_time`.
    void note_scan(IntegerRange event_times, const IntegerRange& append_times);
    std::optional<Warning> warning() const;

  private:
    const record::StreamPtr stream_;
    const std::int64_t kept_since_ms_, now_ms_;
    const IntegerRange cut_times_ms_;  // the event times of what was cut
    std::atomic<bool> is_reached_{false};
};

}  // namespace weir::query
