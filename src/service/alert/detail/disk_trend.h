// When this node's disk will be full at the rate of the last days, what grows, and which retention would fit. No I/O.
//
// Each large object has its own rate, and the rest of the disk has one more. A stream grows only until its RETAIN or
// MAX holds it, and what its MIN lets the server cut counts as free.
#pragma once

#include "record/stream.h"

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::alert {

inline constexpr double disk_warning_days = 15;        // two weeks, and a day for the error of the forecast
inline constexpr double known_disk_warning_days = 21;  // an alert that fires lasts until more than this is left
inline constexpr double disk_free_bytes_min = 512 << 20;
inline constexpr std::size_t disk_sample_objects_max = 50;

struct DiskSample {
    struct Object {
        std::int64_t id = 0;
        std::int64_t bytes = 0;
        std::int64_t oldest_ms = 0;        // when its oldest event arrived; 0: it has none
        std::int64_t plain_bytes = 0;      // what MAX counts
        std::string kind = {}, name = {};  // only the newest sample has them
    };
    std::int64_t at_ms = 0, free_bytes = 0;
    std::vector<Object> objects = {};  // the largest first
};

struct DiskForecast {
    struct Growth {
        std::string kind, name;  // as in sys.storage
        double bytes_per_day = 0;
    };
    double free_bytes = 0;
    std::optional<double> bytes_per_day = {};  // nothing: the samples cover less than a day
    std::optional<double> days_left = {};      // until ingest stops; nothing: not within ten years
    std::vector<Growth> growing = {};          // the fastest few, fastest first
    std::string advice = {};                   // statements after which the data fits; "": none is needed or known
};

// Keeps the samples of two weeks: hourly ones for two days, and then two to four a day.
class DiskTrend {
  public:
    // Returns the present definition of a stream or table, or null if it was dropped.
    using FindStream = std::function<record::StreamPtr(std::int64_t id)>;
    static constexpr std::size_t encoded_bytes_max = 1 << 20;

    // Damaged bytes give an empty trend.
    static DiskTrend decode(std::string_view bytes);
    std::string encode() const;

    std::size_t size() const { return samples_.size(); }
    bool wants_sample(std::int64_t now_ms) const;
    void add(DiskSample sample);
    DiskForecast forecast(double free_bytes, std::uint64_t capacity_bytes, const FindStream& find_stream) const;

  private:
    std::deque<DiskSample> samples_;  // in the order of their times, which all differ
};

}  // namespace weir::alert
