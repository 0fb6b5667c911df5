// Runs the steps of a row view (sql/row_plan.h). Owner: the apply thread.
//
// A step takes the changes of its input in slices, and passes on how its own rows change. Each step keeps what it needs
// of its inputs. So the state and the result follow from what the sources hold, in whichever order and slices that
// came. That is why a new view can take the rows of tables at once, and the events of streams over time.
//
// All state is in one Timeline. A key begins with the number of its step:
//
//   step     then                  name               value
//   source   `_k` of the source                       the row's key and the row. With windows `_k` is the name.
//                                                     Nothing if the step gets the old rows
//   group    see row_groups.cc
//   top      the partition         order | row's key  the row's key and the row
//   join     see row_join.h
//   clock    see row_clock.cc
//   over     see row_over.cc
//
// The empty key has the view's rows, by their keys, while it is built. The key ff fe has its Progress, and ff fd
// its oversized groups (row_oversized.h).
#pragma once

#include "base/limits.h"
#include "flow/follower.h"
#include "flow/row_changes.h"
#include "flow/row_oversized.h"
#include "flow/sql_row.h"
#include "sql/row_plan.h"
#include "store/expression.h"
#include "stream/operator.h"
#include "stream/timeline.h"

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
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
                     OversizedGroups& oversized, std::span<const RowChange> changes,
                     const std::function<Status(RowChange&&)>& on_change);
// Removes all state of the group with this key.
Status erase_group(const sql::RowStep& step, const std::string& prefix, const std::string& key, stream::Timeline& state,
                   OversizedGroups& oversized);
// The `before` rows stay in their groups for good. Of the values that only one can win, the others are forgotten.
Status expire_in_groups(const sql::RowStep& step, const std::string& prefix, stream::Timeline& state,
                        std::span<const RowChange> rows);

// Some rows of a partition, without the row `end`.
struct RowFrame {
    std::size_t begin = 0, end = 0;
    bool operator==(const RowFrame&) const = default;
};
// Gives each row the call's aggregate over its frame. Neither end of a frame lies before that of an earlier row.
Status aggregate_frames(const sql::RowWindowCall& call, const std::string& prefix, stream::Timeline& state,
                        std::span<const std::string_view> rows,
                        const std::function<RowFrame(std::size_t row)>& frame_of,
                        const std::function<Status(std::size_t row, std::string_view value)>& on_result);

constexpr std::size_t partition_bytes_max = 64 * limits::mib;  // of the step `over`: its rows, and also its results
constexpr std::size_t top_bytes_max = 16 * limits::mib;        // of the first rows of one partition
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

    // Lets joins on the key of a table look into that table (row_tables.cc). Call it before the first change, or never.
    struct RowQuestion {
        ObjectId table;
        std::string_view key;  // `_k`
        bool is_told = false;  // the step has got the latest change of this row, if there is one
    };
    // Reads the row as the step knows it, which is valid until the next call. False: there is none.
    using FindRow = std::function<Result<bool>(const RowQuestion& question, SqlRow& row)>;
    void look_into_tables(FindRow find);
    // Each table gives its rows or changes in the order of their `_k`. This ends such a series.
    void end_changes();

    Status start(std::int64_t clock_ms);  // once, when the view is created
    Status add_events(ObjectId source, const stream::PartitionRows& events);
    Status put(ObjectId source, std::string_view key, const std::vector<store::Value>* row) override;
    // Of a table, once for each change. Null: there was no row, or there is none. put() gives a table's rows only once.
    Status change(ObjectId source, std::string_view key, const std::vector<store::Value>* before,
                  const std::vector<store::Value>* row);
    Status remove_before(ObjectId source, std::string_view key) override;
    Status drain() override;
    // Of a rollup: the rows that change() has given it for expired windows stay in its totals for good.
    Status expire_rows();
    // Does what waits for the end of an entry: it moves the clock, computes window functions, and applies a rollup's
    // KEEP by the watermark of its source. INT64_MIN leaves either where it is.
    Status end_entry(std::int64_t clock_ms, std::int64_t watermark_ms);
    // From now on put() gets the rows of this table with these columns. All that the view reads are among them.
    void follow_columns(const record::StreamPtr& table);
    // Goes on with the steps of `other`, which differ only in a source of which this one has no rows. After drain().
    void take_steps(RowFlow&& other);

    // Until release(), rows stay in the state. A build may pass other rows after a restart than it did before, and
    // nothing would delete the earlier ones from view.db.
    void hold() { holds_ = true; }
    Status release();

    // For DELETE, as those of stream::Stateful. They are about what the first step with state keeps of a stream's
    // events, because all else follows from that and from the rows of sources. Where such an item gives one row of the
    // view, it has the `_k` of that row.
    // `group` is a JSON array for a group: the number of its step, then its key. Else it is empty.
    using OnListed =
        std::function<Status(std::string_view key, const std::vector<store::Value>& row, std::string_view group)>;
    Status list_keys(const OnListed& on_key);
    Status erase(const stream::IsErased& is_erased);
    bool shows_events() const;  // each row is an event, and has its key
    using IsRemoved = std::function<bool(PartitionNo partition, std::int64_t offset)>;
    Status forget_events(ObjectId stream, const IsRemoved& is_removed);  // that a step `clock` keeps

    struct Progress {
        std::int64_t clock_ms = INT64_MIN;
        // The others are of a rollup. It ignores the windows and has removed the buckets that start before these.
        std::int64_t expired_before_ms = INT64_MIN, kept_from_ms = INT64_MIN;
        bool has_expired_rows = false;  // it has counted rows that it could not read again
        bool operator==(const Progress&) const = default;
    };
    const Progress& progress() const { return progress_; }
    bool reads_clock() const { return reads_clock_; }
    const sql::RowRollup* rollup() const {  // null: it is none
        return rollup_step_ == SIZE_MAX ? nullptr : &*steps_[rollup_step_].plan.rollup;
    }
    // The clock at which a row enters or leaves next, and the watermark at which a group goes next. INT64_MAX: never.
    std::int64_t due_ms() const { return due_ms_; }
    std::int64_t removal_watermark_ms() const { return removal_watermark_ms_; }

    // The changes that visited more than 1,000 rows each, and those rows.
    struct Cost {
        std::uint64_t changes = 0, rows = 0;
    };
    Cost take_cost() { return std::exchange(cost_, {}); }

    OversizedGroups& oversized() { return oversized_; }
    // Returns the view's columns that oversized groups affect, or nothing if they may also decide which rows it has.
    std::optional<std::set<std::size_t>> oversized_columns() const;

    stream::Timeline& state() { return *state_; }
    Result<std::uint64_t> items();  // those of the state, and the pairs of its joins
    Result<stream::LimitUse> limit_use();

  private:
    // A side of a join that is not stored.
    struct TableSide {
        std::vector<std::size_t> steps;  // the source, and the `map` steps up to the join
        std::vector<std::size_t> parts;  // for each column of the table's key: its place in the join key
    };
    struct Step {
        sql::RowStep plan;
        std::string prefix;
        std::size_t reader = SIZE_MAX;  // the step that takes its changes; none for the last
        std::unique_ptr<store::Expression> where = {}, terms = {};
        std::vector<RowChange> waiting = {};  // for the reader
        std::size_t waiting_bytes = 0;
        std::array<std::optional<TableSide>, 2> tables = {};  // of a join
        std::string told_key = {};                            // of a source: the last `_k` since end_changes()
    };

    RowFlow(stream::StateDrafts& drafts, std::uint64_t items_max, Output output)
        : drafts_(drafts), items_max_(items_max), output_(std::move(output)) {}
    Status emit(Step& step, RowChange&& change);
    Status pass_on(Step& step);
    Status give_to(Step& reader, std::size_t input, std::span<RowChange> changes);
    Status show(std::string_view key, std::string_view row);
    Status load_progress();
    Status save_progress();
    Status find_what_is_due();
    void count_cost(std::uint64_t visited_rows);

    // `item` has the row as `before`, and its key in the step.
    using OnKept = std::function<Status(Step& step, const std::string& view_key, RowChange&& item)>;
    Step* keeper_of(const Step& source);  // returns the first step after it that has state, or null
    Status for_each_kept(const OnKept& on_kept);
    Status for_each_kept_by(Step& step, const OnKept& on_kept);
    bool follow_row(const Step& from, std::vector<store::Value>& row) const;

    Status read_source_row(const Step& step, std::string_view stored_key, const std::vector<store::Value>& row,
                           std::string& key, std::string& used);
    Status emit_source(Step& step, RowChange&& old, std::string key, std::string row);
    Status change_source(Step& step, std::string_view stored_key, std::string key, std::string row);
    Status map(Step& step, std::span<RowChange> changes);
    Result<std::vector<std::string>> mapped(Step& step, std::span<const RowChange> changes);
    void count_failure(const Step& step, std::string_view key, record::Omission why, int change) const;
    Status top(Step& step, std::span<const RowChange> changes);
    Status pass_top(Step& step, const std::string& partition, const StateItems& before, const StateItems& after);
    Status unite(Step& step, std::size_t input, std::span<RowChange> changes);
    Status expand(Step& step, std::span<const RowChange> changes);
    Status add_windows(Step& step, std::span<const RowChange> changes);

    // ---- row_tables.cc

    std::optional<TableSide> table_side_of(const sql::RowStep& join, std::size_t side) const;
    Result<KeyedRow> find_in_table(const TableSide& side, std::string_view join_key);
    Status change_side(Step& step, std::size_t side, std::span<RowChange> changes);

    // ---- row_over.cc

    Status change_partitions(Step& step, std::span<const RowChange> changes);
    Status pass_results(Step& step, const std::string& place, const StateItems::value_type& item,
                        std::string_view results);
    Status compute_partition(Step& step, const std::string& partition);
    Status compute_partitions(Step& step);

    // ---- row_clock.cc

    Status end_group(const Step& clock, std::string_view key);
    // These two return whether the row passes the step.
    Result<bool> take_from_clock(Step& step, const std::string& key, const std::string& row);
    Result<bool> give_to_clock(Step& step, std::string_view key, std::string_view row);
    Status change_clock(Step& step, std::span<RowChange> changes);
    Status follow_clock(Step& step);
    Result<std::int64_t> next_due_ms(const Step& step);
    Status for_each_timed(Step& step, const std::function<Status(RowChange&& item)>& on_item);

    // ---- row_rollup.cc

    using OnSourceRows = std::function<Status(std::span<RowChange> rows)>;
    Result<std::string> windowed_key(std::string_view key);  // returns the source's `_k`, beginning with its window
    Status roll_up(Step& group, std::span<RowChange> changes);
    Status index_group(const RowChange& change);  // that comes or goes
    // Gives `on_rows` the source's rows as the group step would get them if they went. With an `end`, these are the
    // rows below that `_k`, and the source step forgets them. Without one they are all, and have their `_k` as their
    // key.
    Status pass_source_rows(const std::string& end, const OnSourceRows& on_rows);
    Status expire_windows(std::int64_t before_ms);
    Status forget_rows_of(const std::set<std::string>& groups);
    Result<std::int64_t> bucket_of(std::int64_t ms);  // INT64_MIN: it has none
    Status remove_old_groups(Step& group, std::int64_t watermark_ms);
    Status find_next_removal();

    stream::StateDrafts& drafts_;
    std::uint64_t items_max_;
    Output output_;
    FindRow find_row_;
    SqlRow found_row_;
    std::vector<store::Value> key_parts_;
    std::unique_ptr<stream::Timeline> state_;
    OversizedGroups oversized_;
    std::vector<Step> steps_;
    bool holds_ = false, reads_clock_ = false;
    Progress progress_, saved_progress_;
    std::int64_t due_ms_ = INT64_MAX;
    Cost cost_;
    std::size_t rollup_step_ = SIZE_MAX;
    std::unique_ptr<store::Expression> bucket_;
    OnSourceRows on_source_rows_;  // during pass_source_rows()
    std::int64_t oldest_bucket_ms_ = INT64_MAX, removal_watermark_ms_ = INT64_MAX;
    std::vector<store::Value> values_;  // of one row, between two calls of other steps
    std::vector<std::string> scratch_;
    std::string used_;  // a source's row grows here, so that it is allocated only once
};

}  // namespace weir::apply
