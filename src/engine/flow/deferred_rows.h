// The changes of tables and views that wait until a row view is live. Owner: the apply thread.
//
// Each replica builds a view at its own pace. If the build took these changes at once, they would meet different events
// on each replica, and only some replicas might reach a limit and stop the view.
//
//   key            name   value
//   'c' | source   _k     the row before its first change, and the row after its last one
//   'r' | source          the _k below which KEEP has removed the source's rows
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "store/value.h"
#include "stream/state_drafts.h"
#include "stream/timeline.h"

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::apply {

// Errors of all functions: corrupt, io.
class DeferredRows {
  public:
    using Row = const std::vector<store::Value>*;  // null: there is none
    using OnChange = std::function<Status(std::string_view key, Row before, Row after)>;

    // `drafts` outlives it.
    DeferredRows(std::unique_ptr<stream::Timeline> state, stream::StateDrafts& drafts)
        : state_(std::move(state)), drafts_(drafts) {}

    Status add(ObjectId source, std::string_view key, Row before, Row after);
    Status remove_before(ObjectId source, std::string_view key);

    // Reads the row before its first change, which is valid until the next call. False: it has not changed.
    Result<bool> find_before(ObjectId source, std::string_view key, std::vector<store::Value>& row);
    Status for_each_change(ObjectId source, const OnChange& on_change);  // in the order of the keys
    Result<std::string> removed_before(ObjectId source);                 // empty: KEEP has removed nothing

    stream::Timeline& state() { return *state_; }

  private:
    std::unique_ptr<stream::Timeline> state_;
    stream::StateDrafts& drafts_;
};

}  // namespace weir::apply
