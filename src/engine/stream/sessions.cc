// The operator of a view over SESSION(stream, gap).
//
// Events of a group that are at most the gap apart belong to one session, which runs from its first event to its last
// plus the gap. An event is late if it is more than the lateness behind its partition's watermark. A session closes,
// in fit(), when the least watermark is beyond its end plus the lateness: no event that is not late can reach it then.
//
// A row's identity is its start and its group. When a start moves or sessions merge, the old rows are gone.
//
// A batch is first summed by group in tumbling windows as long as the gap: the events of such a run surely share a
// session. Then each run is merged into the sessions that it reaches.

#include "base/check.h"
#include "base/wire.h"
#include "stream/detail/aggregate.h"
#include "stream/detail/compiled_plan.h"
#include "stream/detail/distinct.h"
#include "stream/detail/picked_rows.h"
#include "stream/detail/row_expressions.h"
#include "stream/detail/session_store.h"
#include "stream/detail/view_meta.h"
#include "stream/detail/watermarks.h"
#include "stream/row_key.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>
#include <vector>
#include <xxhash.h>

namespace weir::stream::detail {

namespace {

constexpr std::uint32_t no_row = UINT32_MAX;

class Sessions final : public Operator {
  public:
    Sessions(AggregationPlan plan, CompiledPlan compiled, std::string prefix)
        : plan_(std::move(plan)),
          prefix_(std::move(prefix)),
          compiled_(std::move(compiled)),
          distinct_(distinct_inputs(compiled_.aggregates)),
          picked_(plan_.windows, plan_.lateness_ms, std::move(compiled_.where),
                  {compiled_.aggregates.has_positions, false}),
          watermarks_(plan_.partitions, plan_.delay_ms),
          timelines_({prefix_, plan_.cache_bytes, plan_.shared_cache}, plan_.drafts),
          store_(plan_, compiled_.aggregates, timelines_),
          table_(compiled_.aggregates.words, compiled_.aggregates.texts) {}

    Status load(StateReader& state) {
        TRY(store_.open(state));
        const std::optional<std::string> stored = TRY(state.get(prefix_ + view_meta_letter));
        if (!stored) return {};
        ViewMeta meta;
        TRY(decode_meta(*stored, shape(), false, meta, watermarks_));
        counts_ = meta.counts;
        store_.last_id = meta.groups_created;
        picked_.closed_before_ms = meta.closed_before_ms;
        return {};
    }

    Status process(const PartitionRows& rows, std::vector<LateRow>& late) override {
        CHECK(rows.partition >= 0 && rows.partition < plan_.partitions);
        if (rows.rows.empty()) return {};
        const std::size_t late_before = late.size();
        PartitionWatermark watermark = watermarks_.at(rows.partition);
        ViewCounts counted = counts_;
        TRY(picked_.pick(rows, watermarks_, watermark, counted, late));
        if (picked_.size() > 0) {
            Status added = add_picked(rows);
            if (!added) late.resize(late_before);
            TRY(std::move(added));
        }
        watermarks_.at(rows.partition) = watermark;
        counts_ = counted;
        return {};
    }

    Result<std::string> fit() override {
        TRY(Status(discarded_));
        watermarks_.take_arrivals();
        if (plan_.lateness_ms != never_late_ms)
            TRY(store_.close_before(saturating_subtract(watermarks_.least(), plan_.lateness_ms)));
        close_to(TRY(store_.close_before(keep_from_ms_)));
        TRY(store_.remove_rows_before(std::exchange(keep_from_ms_, INT64_MIN)));
        std::string had = excess();
        while (!excess().empty())
            close_to(TRY(store_.close_oldest()));
        return had;
    }

    // Windows of a millisecond that start before it end at or before it.
    void remove_before(std::int64_t start_ms) override { keep_from_ms_ = saturating_add(start_ms, 1); }
    std::int64_t removed_before_ms() const override { return INT64_MIN; }
    std::int64_t rows_from_ms() const override {
        const std::int64_t end_ms = std::min(store_.first_open_end_ms(), store_.first_kept_end_ms());
        return end_ms == INT64_MAX ? end_ms : end_ms - 1;
    }

    void raise_watermark(PartitionNo partition, std::int64_t to_ms) override { watermarks_.raise(partition, to_ms); }
    void set_delay(std::int64_t delay_ms) override { watermarks_.set_delay(delay_ms); }
    bool on_append_time(std::int64_t) override { return false; }
    std::int64_t rows_due_at_ms() const override { return INT64_MAX; }
    void release_rows() override {}

    Status take_dirty_rows(const OnRow& on_row, const OnGone& on_gone) override {
        RowWriter& writer = *compiled_.row_writer;
        writer.begin(on_row, on_gone);
        std::vector<store::Value> row;
        TRY(store_.for_each_due([&](std::int64_t start_ms, std::string_view group, const Session* session) {
            const std::string key = row_key_from(start_ms).append(group);
            if (session == nullptr) return on_gone(key);
            read_keys(key, store::Value::of(store_.end_of(session->last_ms)), row);
            read_aggregates(compiled_.aggregates, session->accumulators.view(), row);
            return writer.write(key, row);
        }));
        TRY(writer.flush());
        return store_.forget_due();
    }
    bool has_dirty_rows() const override { return store_.has_due(); }
    Status take_changed_windows(const std::function<Status(std::int64_t, std::uint64_t)>&) override { return {}; }
    void discard_dirty_rows() override {
        if (discarded_) discarded_ = store_.forget_due();
    }

    Status collect_checkpoint(StateChanges& changes) override {
        TRY(timelines_.collect_checkpoint(changes));
        const ViewMeta meta{counts_, store_.last_id, {}, picked_.closed_before_ms};
        return changes.add({prefix_ + view_meta_letter, encode_meta(shape(), meta, watermarks_, false)});
    }
    void checkpoint_done() override { timelines_.checkpoint_done(); }
    Status spill(StateDrafts& drafts) override { return timelines_.spill(drafts); }
    Status list_keys(const OnKey& on_key) override {
        std::vector<store::Value> row;
        return store_.erase_open([&](const std::string& key) -> Result<bool> {
            read_keys(key, store::Value::null(), row);
            TRY(on_key(key, row));
            return false;
        });
    }
    Status erase(const IsErased& is_erased, StateDrafts&) override {
        TRY(store_.erase_open([&is_erased](const std::string& key) -> Result<bool> { return is_erased(key); }));
        return store_.erase_kept(is_erased);
    }
    std::uint64_t dirty_bytes() const override { return timelines_.dirty_bytes(); }
    std::size_t group_bytes() const override { return 2 * compiled_.aggregates.words * sizeof(std::uint64_t); }

    ViewCounts counts() const override { return counts_; }
    std::int64_t watermark_ms(PartitionNo partition) const override { return watermarks_.of(partition); }
    const std::vector<PartitionWatermark>& partitions() const override { return watermarks_.all(); }
    std::int64_t least_watermark_ms() const override { return watermarks_.least(); }
    std::int64_t next_close_ms() const override {
        return saturating_add(saturating_add(store_.first_open_end_ms(), plan_.lateness_ms), 1);
    }
    Result<std::int64_t> next_result_ms() override {
        return plan_.emit == Emit::final_rows ? next_close_ms() : INT64_MAX;
    }
    LimitUse limit_use() const override {
        return nearest_limit({{open_groups(), plan_.groups_max, "open sessions"},
                              {distinct_values(), plan_.distinct_max, "distinct values"},
                              {state_bytes(), plan_.state_bytes_max}});
    }
    std::uint64_t open_groups() const override { return store_.count(); }
    std::uint64_t distinct_values() const override { return store_.distinct_values(); }
    std::uint64_t state_bytes() const override { return store_.bytes(); }
    std::uint64_t groups_created() const override { return store_.last_id; }

  private:
    // The picked rows of one group of `table_`.
    struct Run {
        std::uint32_t group = 0;
        std::int64_t first_ms = 0, last_ms = 0;
        std::uint32_t last_row = no_row;  // the others are linked by earlier_rows_
    };

    std::string shape() const {
        const GroupLayout layout{compiled_.aggregates};
        return state_shape(plan_, layout, compiled_.keys.parts().size()).append(bytes_of(lei64(plan_.session_gap_ms)));
    }

    Status add_picked(const PartitionRows& rows) {
        if (compiled_.values != nullptr) TRY(picked_.evaluate(*compiled_.values, *rows.columns, evaluated_));
        find_runs(*rows.columns);
        const GroupedRows grouped = picked_.grouped(rows, row_groups_, accumulators_, evaluated_);
        update_aggregates(compiled_.aggregates, grouped, table_);
        Status added;
        for (const Run& run : runs_) {
            const GroupState state = group_state(table_, run.group);
            hash_values(run, grouped);
            if (added) added = add_run(run, state);
            table_.unlink(run.group);
            table_.release(run.group);
        }
        return added;
    }

    Status add_run(const Run& run, const GroupState& state) {
        const std::string key =
            TRY(known_spelling(std::string(state.key.substr(window_bytes)), compiled_.keys.members(),
                               [this](const std::string& one) { return store_.has_open(one); }));
        return store_.add({key, run.first_ms, run.last_ms, state.first(), values_});
    }

    void find_runs(const record::ColumnBatch& batch) {
        runs_.clear();
        row_groups_.resize(picked_.size());
        accumulators_.resize(picked_.size());
        earlier_rows_.resize(picked_.size());
        std::int64_t from_ms = 0, to_ms = 0;
        for (std::uint32_t i = 0; i < picked_.size(); ++i) {
            const std::int64_t time_ms = picked_.starts_ms[i];
            if (time_ms < from_ms || time_ms >= to_ms) {
                from_ms = window_start(time_ms, plan_.session_gap_ms, 0);
                to_ms = store_.end_of(from_ms);
            }
            writer_.begin(from_ms);
            for (const PlannedInput& part : compiled_.keys.parts())
                write_part(writer_, part, batch, picked_.rows[i], &evaluated_, i);
            const std::uint64_t hash = hash_key(writer_.key());
            std::uint32_t group = table_.find(hash, writer_.key());
            if (group == no_group) {
                group = table_.insert(hash, writer_.key(), window_);
                run_of_group_.resize(table_.index_end());
                run_of_group_[group] = static_cast<std::uint32_t>(runs_.size());
                runs_.push_back({group, time_ms, time_ms, no_row});
            }
            Run& run = runs_[run_of_group_[group]];
            run.first_ms = std::min(run.first_ms, time_ms);
            run.last_ms = std::max(run.last_ms, time_ms);
            earlier_rows_[i] = std::exchange(run.last_row, i);
            row_groups_[i] = group;
            accumulators_[i] = table_.words(group);
        }
    }

    void hash_values(const Run& run, const GroupedRows& rows) {
        values_.clear();
        for (const DistinctInput& input : distinct_) {
            for (std::uint32_t i = run.last_row; i != no_row; i = earlier_rows_[i]) {
                writer_.begin(input.aggregate);
                if (!write_distinct(writer_, input, rows, i)) continue;
                const XXH128_hash_t hash = XXH3_128bits(writer_.key().data(), writer_.key().size());
                values_.push_back({{static_cast<std::int64_t>(hash.high64), hash.low64}, input.aggregate});
            }
        }
    }

    // `end`: of the session, which the key does not have.
    void read_keys(std::string_view key, const store::Value& end, std::vector<store::Value>& row) {
        row.clear();
        compiled_.keys.read(key, row);
        for (std::size_t i = 0; i < plan_.keys.size(); ++i)
            if (plan_.keys[i].kind == GroupTerm::Kind::window_end) row[i] = end;
    }

    // A session with this end was closed before its time, so events that might reach it are late. INT64_MIN: none was.
    void close_to(std::int64_t end_ms) {
        if (end_ms == INT64_MIN) return;
        picked_.closed_before_ms = std::max(picked_.closed_before_ms, saturating_add(end_ms, 1));
    }

    // What the view has too much of; empty: nothing.
    std::string excess() const {
        if (open_groups() > plan_.groups_max) return concat(plan_.groups_max, " open sessions");
        if (distinct_values() > plan_.distinct_max) return concat(plan_.distinct_max, " distinct values");
        if (state_bytes() > plan_.state_bytes_max) return concat(plan_.state_bytes_max, " bytes of state");
        return {};
    }

    AggregationPlan plan_;
    std::string prefix_;
    CompiledPlan compiled_;
    std::vector<DistinctInput> distinct_;
    PickedRows picked_;  // its windows are a millisecond long, so their starts are the event times
    Watermarks watermarks_;
    Timelines timelines_;
    SessionStore store_;
    ViewCounts counts_;
    std::int64_t keep_from_ms_ = INT64_MIN;  // for the next fit(): sessions that end before it lose their rows
    Status discarded_;                       // an error of discard_dirty_rows(), for the next fit()

    // Of one batch; members so that their memory is kept.
    GroupTable table_;
    Window window_;
    std::vector<Run> runs_;
    std::vector<std::uint32_t> run_of_group_, row_groups_, earlier_rows_;
    std::vector<std::uint64_t*> accumulators_;
    std::vector<SessionValue> values_;
    store::Evaluated evaluated_;
    KeyWriter writer_;
};

}  // namespace

Result<std::unique_ptr<Operator>> open_sessions(AggregationPlan plan, CompiledPlan compiled, StateReader& state,
                                                std::string prefix) {
    if (plan.windows.size != 1 || plan.emit_every_ms > 0 || !plan.exact_sums)
        return Error{Errc::invalid_argument, "sessions need windows of 1 ms and exact sums, and cannot have EVERY"};
    auto view = std::make_unique<Sessions>(std::move(plan), std::move(compiled), std::move(prefix));
    TRY(view->load(state));
    return std::unique_ptr<Operator>(std::move(view));
}

}  // namespace weir::stream::detail
