// What makes a query a tile of a dashboard: its range ends exactly, its buckets fit that range, and its rate ends at
// the last sample. None of this needs a catalog. A query that does not parse is left as it is, and fails when it runs.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace weir::sql {

// :to is the last millisecond of a range. Returns the query with comparisons that include all of that millisecond, so
// that no TIMESTAMP(6) falls between two adjacent ranges.
std::string with_whole_last_millisecond(std::string_view query);

// Writes `values` into each `IN (:name)`, or NULL if there are none. Unlike the rows of a subquery, literals take the
// type of what they are compared with, and a scan can test them.
std::string with_listed_values(std::string_view query, std::string_view name, std::span<const std::string> values);

// Returns the smallest usual size that cuts `span_ms` into at most 90 buckets. It is `least` or a multiple of it.
std::string fitting_bucket(std::int64_t span_ms, std::string_view least);
// Replaces each size that is marked as in bucket(ts, '1m' /* auto */) or bucket(ts, '1h' /* auto, at least 1h */).
std::string with_fitting_buckets(std::string_view query, std::int64_t span_ms);

// A query with one counter_rate() by buckets of time. A rate divides by the whole length of its bucket, so the last
// bucket of a counter that has stopped is too low unless the range ends where the samples do.
class RateOverTime {
  public:
    static std::optional<RateOverTime> find(std::string_view query);

    // These return SELECTs of one row. They have the query's WHERE, and so some of its parameters. `more_items` is
    // empty, or begins with a comma.
    //
    // The milliseconds of the newest sample. NULL if there is none, or if a counter sends deltas: it is silent while
    // it does not grow.
    std::string newest_sample_query(std::string_view more_items) const;
    // Series are sampled at different times. Of those that ran until `newest_ms`, this finds the oldest last sample.
    std::string common_end_query(std::int64_t newest_ms, std::string_view more_items) const;

    std::string query_until(std::int64_t end_ms) const;

  private:
    std::string before_, after_;  // the query around its WHERE clause
    std::string from_, condition_, time_;

    std::string samples() const;
};

}  // namespace weir::sql
