// What flows have left out although their statements do not say so: values that an expression could not compute, and
// events without a partner or an open window. These are the tables _omissions and _omitted_events, which are committed
// with the flows' rows. They hold the places of events and none of their values, so DELETE has nothing to erase there.
// Owner: the apply thread.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "log/entry.h"
#include "record/overflows.h"
#include "store/database.h"

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::apply {

// What a flow's UnmatchedEvents hold.
struct KeptEvents {
    struct Event {
        LogIndex entry;
        ObjectId stream;
        PartitionNo partition = 0;
        std::int64_t offset = 0, append_ms = 0, waits_until_ms = 0;
        auto operator<=>(const Event&) const = default;
    };
    std::int64_t count = 0, given_up = 0;
    std::vector<Event> oldest = {};
};

class Omissions {
  public:
    Status load(store::Database& database);           // errors, here and below: corrupt, io, disk_full
    std::uint64_t total(record::Omission why) const;  // of all flows
    bool has_any(ObjectId flow) const { return !keys_of(flow).empty(); }
    // Returns what the readers of a flow must know (ViewDefinition::wrong_results). `alter` is "ALTER STREAM name"
    // or the like.
    std::vector<std::string> warnings(ObjectId flow, std::string_view alter, bool keeps_unmatched) const;

    // These change tables, so a transaction is open. They return whether warnings() has changed.
    Result<bool> add(store::Database& database, ObjectId flow, const record::Omitted& found, std::int64_t append_ms);
    // Takes the place of all that the flow has for `no_partner` and `given_up`.
    Result<bool> show(store::Database& database, ObjectId flow, KeptEvents kept, std::int64_t append_ms);
    // Forgets each reason that the flow last met before this append time, except those of show().
    Result<bool> expire(store::Database& database, ObjectId flow, std::int64_t before_ms);
    Result<bool> forget_events(store::Database& database, ObjectId flow, const log::Remove& removed);
    Status inherit(store::Database& database, ObjectId flow, ObjectId old);  // it keeps rows of the view `old`

    void forget(ObjectId flow);  // the caller removes its rows from both tables

  private:
    struct Count {
        std::int64_t listed = 0, unlisted = 0, last_ms = 0;
    };
    using Key = std::pair<std::uint64_t, record::Omission>;  // begins with the flow's packed id

    std::vector<Key> keys_of(ObjectId flow) const;
    Status store(store::Database& database, const Key& key);  // after a change of its count or its events

    std::map<Key, Count> counts_;
    std::map<ObjectId, std::vector<KeptEvents::Event>> shown_;  // since the start, as _omitted_events has them
};

}  // namespace weir::apply
