// The views that a stream joins, each as a Table of the flow's own. Owner: the apply thread.
//
// While the flow is built, changes of the views wait under the index of their entry, and the build takes them as it
// reaches that. So an event sees a view as it would see a table.
//
//   key            name               value
//   'q'            index | view | _k  the row; empty: there is none
//   'k' | view     _k                          of a view with windows, which KEEP may remove
#pragma once

#include "flow/follower.h"
#include "flow/table.h"
#include "record/stream.h"

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

namespace weir::apply {

class JoinedViews final : public Follower {
  public:
    // The index under which a change must wait; nothing: it need not.
    using WaitsAt = std::function<std::optional<LogIndex>()>;

    // `drafts` outlives it. Errors, here and below: corrupt, io.
    static Result<std::unique_ptr<JoinedViews>> open(const std::vector<record::StreamPtr>& views,
                                                     const stream::Timeline::Options& options,
                                                     stream::StateDrafts& drafts, WaitsAt waits_at);

    Status put(ObjectId source, std::string_view key, const std::vector<store::Value>* row) override;
    Status remove_before(ObjectId source, std::string_view key) override;
    Status catch_up(LogIndex through);
    // Joins `next` in the place of a view that has no rows any more. Returns the prefix of the state that is left over.
    Result<std::string> replace(ObjectId old, const record::StreamPtr& next);

    Table& table(ObjectId view) { return *views_.at(view); }
    const std::vector<stream::Timeline*>& timelines() const { return timelines_; }

    // Hears of the key of each row that it puts into a table. It may be empty.
    std::function<Status(ObjectId view, std::span<const store::Value> key)> on_new_row;

  private:
    JoinedViews(stream::StateDrafts& drafts, WaitsAt waits_at) : drafts_(drafts), waits_at_(std::move(waits_at)) {}
    Status open_table(const record::StreamPtr& view);
    Status change(ObjectId source, std::string_view key, const std::vector<store::Value>* row);

    stream::StateDrafts& drafts_;
    WaitsAt waits_at_;
    stream::Timeline::Options options_;
    std::map<ObjectId, std::unique_ptr<Table>> views_;
    std::unique_ptr<stream::Timeline> notes_;
    std::vector<stream::Timeline*> timelines_;
};

}  // namespace weir::apply
