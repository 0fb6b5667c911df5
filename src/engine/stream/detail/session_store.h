// The sessions of a view: how they merge and close, and which rows are due. Private to stream/. Owner: the apply
// thread.
//
// Everything is in timelines, including the rows that are due, because one watermark can close more sessions than
// memory holds. The timelines, by their letter after the view's prefix:
//
//   letter   key          moment            value
//   s        group's key  start             last i64 | listed i64 | id u64 | set u64 | words | texts
//   c        -            listed end, id    the group's key
//   v        set u64      hash of a value   which count(DISTINCT) it is of, u16
//   k        -            end, id           start i64 | the group's key. With KEEP: closed sessions that have a row
//   r        -            start, id         the group's key (length u32, bytes) | as in s, or nothing: the row is gone
//
// An event that extends a session does not move it in `c`. It is moved when its listed end comes up, so that most
// events change one item. Ids and listed ends depend on how events were cut into batches, so they differ
// between replicas. No row, limit or order of rows may depend on them.
#pragma once

#include "base/result.h"
#include "stream/aggregation.h"
#include "stream/detail/aggregate.h"
#include "stream/detail/timelines.h"
#include "stream/timeline.h"

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::stream::detail {

struct Session {
    std::int64_t start_ms = 0;
    std::int64_t last_ms = 0;    // its latest event
    std::int64_t listed_ms = 0;  // one of its events; that plus the gap is its listed end
    std::uint64_t id = 0;
    std::uint64_t set = 0;  // of its distinct values; 0: it has none
    MergedAccumulators accumulators;
};

// An argument of a count(DISTINCT), known by its 128-bit hash.
struct SessionValue {
    Moment hash;
    std::uint16_t aggregate = 0;  // index into the layout's
};

// Events of one group that are at most the gap apart.
struct SessionRun {
    std::string_view key;
    std::int64_t first_ms = 0, last_ms = 0;
    Accumulators accumulators;
    std::span<const SessionValue> values;
};

class SessionStore {
  public:
    // The references must outlive it. Errors, here and below: corrupt, io.
    SessionStore(const AggregationPlan& plan, const AggregateLayout& layout, Timelines& timelines)
        : plan_(plan), layout_(layout), timelines_(timelines) {}
    Status open(StateReader& state);

    Status add(const SessionRun& run);
    Result<bool> has_open(std::string_view key) { return TRY(sessions_->at_or_after(key, {INT64_MIN, 0})).has_value(); }
    // Closes the sessions that end before a time. Answers the latest of their ends; INT64_MIN: there was none.
    Result<std::int64_t> close_before(std::int64_t time_ms);
    // Closes those with the earliest end, which it answers.
    Result<std::int64_t> close_oldest();
    // With KEEP: the rows of closed sessions that end before a time are gone.
    Status remove_rows_before(std::int64_t time_ms);
    // Calls on_session with the key of each open session's row, and erases the session if that answers true.
    Status erase_open(const std::function<Result<bool>(const std::string& row_key)>& on_session);
    Status erase_kept(const IsErased& is_erased);  // what KEEP remembers of closed ones

    // No open session, and no closed one with a row that KEEP is to remove, ends earlier. INT64_MAX: there is none.
    std::int64_t first_open_end_ms() const { return first_open_end_ms_; }
    std::int64_t first_kept_end_ms() const { return first_kept_end_ms_; }
    std::int64_t end_of(std::int64_t last_ms) const;

    // Each row that is due once, by start. `session` null: the row is gone.
    using OnDue = std::function<Status(std::int64_t start_ms, std::string_view key, const Session* session)>;
    Status for_each_due(const OnDue& on_due);
    Status forget_due() { return due_->erase_all({}); }
    bool has_due() const { return due_->items() > 0; }

    std::uint64_t count() const { return sessions_->items(); }
    std::uint64_t distinct_values() const { return values_ == nullptr ? 0 : values_->items(); }
    std::uint64_t bytes() const;  // of open sessions

    std::uint64_t last_id = 0;  // of sessions and sets; the operator stores it

  private:
    Status decode(std::int64_t start_ms, std::string_view stored, Session& session) const;
    void encode(const Session& session, std::string& out) const;
    Status absorb(Session& other);
    Status merge_sets(Session& other);
    Status count_values(std::span<const SessionValue> values);
    std::uint64_t set_size(const Session& session) const;
    Status make_due(std::string_view key, std::int64_t start_ms, std::uint64_t id, const Session* session);
    Status list(std::string_view key, const Session& session);
    Result<bool> settle_first();
    Status close_first();
    Status find_first_ends();

    const AggregationPlan& plan_;
    const AggregateLayout& layout_;
    Timelines& timelines_;
    Timeline *sessions_ = nullptr, *closing_ = nullptr, *due_ = nullptr;
    Timeline *values_ = nullptr, *kept_ = nullptr;  // null: the view needs none
    std::int64_t first_open_end_ms_ = INT64_MAX, first_kept_end_ms_ = INT64_MAX;

    // Members so that their memory is kept.
    Session session_, other_;
    MergedAccumulators merged_;
    std::string key_, bytes_;
};

}  // namespace weir::stream::detail
