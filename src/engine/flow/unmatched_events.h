// The events that an inner join on arrival has found no partner for, so that their flow can try them again. It has only
// their places in their stream, and none of their values. It is state of its flow, so all nodes keep the same events.
//
//   timeline  key  name                        value
//   'e'       ""   entry | partition | offset  stream | append time | event time | {path | key | deadline}...
//   'i'       'k'  key | the event's name      deadline
//             'n'  ""                          the number of events that were given up
//
// Owner: the apply thread.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "flow/omissions.h"
#include "log/entry.h"
#include "stream/state_drafts.h"
#include "stream/timeline.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace weir::apply {

// Of one flow. Beyond them, it gives up the oldest.
constexpr std::uint64_t unmatched_events_max = 100'000;
constexpr std::uint64_t unmatched_bytes_max = 32 * limits::mib;

// One row of an event that lacks its partner. Only json_each gives an event several rows.
struct MissingPartner {
    std::uint64_t path = 0;     // tells the elements of an event apart; 0: the whole event
    std::uint64_t key = 0;      // with WAIT: a hash of the join and the key that it has looked for
    std::int64_t until_ms = 0;  // the append time at which that WAIT ends; 0: the join has none
};

struct UnmatchedEvent {
    ObjectId stream;
    LogIndex entry;
    PartitionNo partition = 0;
    std::int64_t offset = 0, append_ms = 0, event_time_ms = 0;
    std::vector<MissingPartner> missing = {};
};

class UnmatchedEvents {
  public:
    // `drafts` outlives it. Errors, here and below: corrupt, io, disk_full.
    static Result<std::unique_ptr<UnmatchedEvents>> open(const stream::Timeline::Options& options,
                                                         stream::StateDrafts& drafts);

    Status keep(const UnmatchedEvent& event);
    Status give_up(std::uint64_t count);  // of those that take_due() has returned

    // These two hold for the next take_due(), which must follow before the next checkpoint.
    Status note_partner(std::uint64_t key);
    void make_all_due() { is_all_due_ = true; }
    // Returns the events to try again, in the order of the log, and forgets them.
    Result<std::vector<UnmatchedEvent>> take_due(std::int64_t append_ms);

    Status forget(const log::Remove& removed);
    Status clear();  // also the number of those that were given up
    // Its view has taken the results of `old` for the event times before `before_ms`, so it lacks the same events.
    Status inherit(UnmatchedEvents& old, std::int64_t before_ms);

    bool has_waiting_events() const { return index_->items() > (given_up_ > 0 ? 1U : 0U); }
    // Returns what sys.omissions must show. Nothing: it is as the last call has said.
    Result<std::optional<KeptEvents>> take_news();
    std::vector<stream::Timeline*> timelines() const { return {events_.get(), index_.get()}; }

  private:
    using OnEvent = std::function<bool(UnmatchedEvent&& event)>;  // false: stop
    using IsWanted = std::function<bool(const UnmatchedEvent& event)>;

    explicit UnmatchedEvents(stream::StateDrafts& drafts) : drafts_(drafts) {}
    Status for_each(const OnEvent& on_event);
    Result<std::vector<UnmatchedEvent>> select(const IsWanted& is_wanted);
    Result<std::vector<UnmatchedEvent>> take_if(const IsWanted& is_wanted);
    Status erase(const UnmatchedEvent& event);
    Status set_given_up(std::uint64_t count);

    stream::StateDrafts& drafts_;
    std::unique_ptr<stream::Timeline> events_, index_;
    std::uint64_t given_up_ = 0;
    std::set<std::uint64_t> arrived_;  // keys that events wait for
    bool is_all_due_ = false, has_news_ = true;
};

}  // namespace weir::apply
