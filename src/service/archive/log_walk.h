// Joins the objects of a history's log, in the order of their first entries. Where two leaders have uploaded the same
// entries, it compares them and passes them on once.
#pragma once

#include "archive/listing.h"
#include "archive/objects.h"

#include <cstdint>
#include <deque>
#include <functional>
#include <utility>

namespace weir::archive {

class LogWalk {
  public:
    // `before`: that of the base which the walk begins from.
    explicit LogWalk(LogIndex after, log::History before = {}) : last_(after), history_(std::move(before)) {}

    LogIndex last() const { return last_; }  // that was taken or skipped
    // Checks that no entry is missing before an object.
    // Errors: not_found (the leader has left a gap), corrupt (an object is missing).
    Status check_joins(const LogHead& head) const;
    // Goes on after a hole.
    void skip_to(LogIndex after);
    // Calls `take` with each new entry, until that returns false. From then on the walk only compares.
    // Errors: corrupt, and those of `take`.
    Status add(const LogName& name, const LogObject& object, const std::function<Result<bool>(const LogEntry&)>& take);
    bool has_stopped() const { return has_stopped_; }

  private:
    LogIndex last_;
    log::History history_;              // of the object before
    std::deque<std::uint64_t> hashes_;  // of the entries up to last_ that a later object can have too
    bool has_stopped_ = false;
};

}  // namespace weir::archive
