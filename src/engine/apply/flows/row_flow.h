// Runs the steps of a row view (sql/row_plan.h). Private to the room. Owner: the apply thread.
//
// A step takes the changes of its input in slices, and passes on how its own rows change. Each step keeps what it needs
// of its inputs. So the state and the result follow from what the sources hold, in whichever order and slices that
// came. That is why a new view can take the rows of tables at once, and the events of streams over time.
//
// All state is in one Timeline. A key begins with the number of its step:
//
//   step     then                  name               value
//   source   `_k` of the source                       the row's key and the row. With windows `_k` is the name
//   group    see row_groups.cc
//   top      the partition         order | row's key  the row's key and the row
//   join     see row_join.h
//
// and under the empty key, by their keys, the view's rows while it is built.
#pragma once

#include "apply/flows/follower.h"
#include "apply/flows/row_values.h"
#include "base/limits.h"
#include "sql/row_plan.h"
#include "store/expression.h"
#include "stream/operator.h"
#include "stream/timeline.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::apply {

// The step `group` (row_groups.cc).
// `prefix` begins the step's keys in `state`. `on_change` may use `state`. Without keys there is always one row, which
// the first call makes. Errors: too_large, corrupt, io, and those of on_change.
Status change_groups(const sql::RowStep& step, const std::string& prefix, stream::Timeline& state,
                     std::span<const RowChange> changes, const std::function<Status(RowChange&&)>& on_change);
// Removes all state of the group with this key.
Status erase_group(const sql::RowStep& step, const std::string& prefix, const std::string& key,
                   stream::Timeline& state);

constexpr std::size_t top_bytes_max = 16 * limits::mib;  // of the first rows of one partition
// Returns the key of a row that the step `top` passes on (row_top.cc).
std::string top_key(const sql::RowStep& step, std::string_view partition, std::string_view own_key, std::size_t place);

class RowFlow final : public Follower {
  public:
    // The view is to have this row under this `_k`, or none.
    using Output = std::function<Status(std::string_view key, const std::vector<store::Value>* row)>;

    // `drafts` outlives it. A join fails before it takes items() beyond `items_max`.
    // Errors: as store::Expression::compile(); corrupt, io.
    static Result<std::unique_ptr<RowFlow>> open(sql::RowPlan plan, stream::Timeline::Options options,
                                                 stream::StateDrafts& drafts, std::uint64_t items_max, Output output);

    Status start();  // once, when the view is created
    Status add_events(ObjectId source, const stream::PartitionRows& events);
    Status put(ObjectId source, std::string_view key, const std::vector<store::Value>* row) override;
    Status remove_before(ObjectId source, std::string_view key) override;
    Status drain() override;
    // From now on put() gets the rows of this table with these columns. All that the view reads are among them.
    void follow_columns(const record::StreamPtr& table);
    // Goes on with the steps of `other`, which differ only in a source of which this one has no rows. After drain().
    void take_steps(RowFlow&& other) { steps_ = std::move(other.steps_); }

    // Until release(), rows stay in the state. A build may pass other rows after a restart than it did before, and
    // nothing would delete the earlier ones from view.db.
    void hold() { holds_ = true; }
    Status release();

    // For DELETE, as those of stream::Stateful. They are about what the first step with state keeps of a stream's
    // events, because all else follows from that and from the rows of sources. Where such an item gives one row of the
    // view, it has the `_k` of that row.
    Status list_keys(const stream::OnKey& on_key);
    Status erase(const stream::IsErased& is_erased);
    bool shows_events() const;  // each row is an event, and has its key

    stream::Timeline& state() { return *state_; }
    Result<std::uint64_t> items();  // those of the state, and the pairs of its joins

  private:
    struct Step {
        sql::RowStep plan;
        std::string prefix;
        std::size_t reader = SIZE_MAX;  // the step that takes its changes; none for the last
        std::unique_ptr<store::Expression> where = {}, terms = {};
        std::vector<RowChange> waiting = {};  // for the reader
        std::size_t waiting_bytes = 0;
    };

    RowFlow(stream::StateDrafts& drafts, std::uint64_t items_max, Output output)
        : drafts_(drafts), items_max_(items_max), output_(std::move(output)) {}
    Status emit(Step& step, RowChange&& change);
    Status pass_on(Step& step);
    Status show(std::string_view key, std::string_view row);

    // `item` has the row as `before`, and its key in the step.
    using OnKept = std::function<Status(Step& step, const std::string& view_key, RowChange&& item)>;
    Status for_each_kept(const OnKept& on_kept);
    Status for_each_kept_by(Step& step, const OnKept& on_kept);
    bool follow_row(const Step& from, std::vector<store::Value>& row) const;

    Status change_source(Step& step, std::string_view stored_key, std::string key, std::string row);
    Status map(Step& step, std::span<RowChange> changes);
    Result<std::vector<std::string>> mapped(Step& step, std::span<const RowChange> changes);
    Status top(Step& step, std::span<const RowChange> changes);
    Status pass_top(Step& step, const std::string& partition, const StateItems& before, const StateItems& after);

    stream::StateDrafts& drafts_;
    std::uint64_t items_max_;
    Output output_;
    std::unique_ptr<stream::Timeline> state_;
    std::vector<Step> steps_;
    bool holds_ = false;
    std::vector<store::Value> values_;  // of one row, between two calls of other steps
    std::vector<std::string> scratch_;
};

}  // namespace weir::apply
