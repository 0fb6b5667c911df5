// From the events of a flow's inputs to derived events. Deterministic: nothing but the plan, the events and the joined
// tables decides, and how a batch is cut into calls does not show. Owner: the apply thread.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "durable/checkpoint.h"
#include "flow/joins.h"
#include "flow/terms.h"
#include "log/origins.h"
#include "planner/flow_plan.h"
#include "record/batch.h"
#include "record/json.h"
#include "stream/event_operator.h"
#include "stream/operator.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::apply {

struct DerivedBatch {
    PartitionNo partition = 0;
    std::int64_t base_offset = 0;
    std::int32_t count = 0;
    std::int64_t min_time_ms = 0, max_time_ms = 0;
    std::string bytes;
};

// The events that one entry derives, cut into batches. Batches end with the entry, or after 1 MiB of output, and are
// not compressed. Their bytes must be equal on all nodes, because the ends of segments decide what retention removes.
class DerivedLog {
  public:
    using EndOffset = std::function<std::int64_t(PartitionNo)>;
    using OnBatch = std::function<Status(DerivedBatch&&)>;

    DerivedLog(std::int64_t append_ms, EndOffset end_offset, OnBatch on_batch)
        : append_ms_(append_ms), end_offset_(std::move(end_offset)), on_batch_(std::move(on_batch)) {}

    std::int64_t append_ms() const { return append_ms_; }

    // The origins that follow are events of this partition. Without such a call, they are not traced.
    void read_from(ObjectId stream, PartitionNo partition) { lane_ = log::OriginLane{stream, partition}; }
    std::string take_origins() { return origins_.take(); }  // for log::JournalRecord

    // With the time, key and headers of `origin`. `is_untimed`: that time is only its arrival (record::untimed_bit).
    // Errors, here and below: those of on_batch; corrupt.
    Status add(PartitionNo partition, const record::Record& origin, std::string_view value,
               record::ReaderVersion reader, bool is_untimed);
    // `origin` would have given too much, or no valid value in `column`.
    Status add_dead_letter(const record::Record& origin, std::string_view message,
                           std::string_view reason = record::reject_name(record::Reject::too_large),
                           std::string_view column = {});
    Status end_batches();

  private:
    struct Open {
        record::BatchBuilder builder;
        record::ReaderVersion reader = record::ReaderVersion::plain;
    };
    Status end_batch(PartitionNo partition, Open& open);
    Status count_bytes(std::size_t bytes);
    void trace(PartitionNo partition, const record::Record& origin);

    std::int64_t append_ms_;
    EndOffset end_offset_;
    OnBatch on_batch_;
    std::map<PartitionNo, Open> open_;
    std::size_t open_bytes_ = 0;
    std::optional<log::OriginLane> lane_;
    log::OriginWriter origins_;
};

struct InputRows {
    std::size_t input = 0;  // of FlowPlan::inputs
    stream::PartitionRows rows;
    std::span<const record::Record> records;  // records[i] belongs to rows.rows[i]
};

class Deriver {
  public:
    virtual ~Deriver() = default;
    // Errors: those of the log; corrupt, io.
    virtual Status process(const InputRows& input, DerivedLog& log, FlowCounts& counts) = 0;
    // Once an entry of the log was fed whole. Errors: also too_large (the flow stops).
    virtual Status end_entry(DerivedLog&, FlowCounts&) { return {}; }
    // An input has a new definition, perhaps with more versions of its subject.
    virtual void set_schemas(std::size_t /* input */, const record::Schema&) {}
    // What its state had too much of at the end of the last entry; empty: nothing.
    virtual std::string_view excess() const { return {}; }
};

// For a derived stream whose events wait in an operator, such as a join of two streams.
// Null: the plan's events do not wait. Errors: invalid_argument, forbidden, corrupt.
Result<std::unique_ptr<stream::EventOperator>> open_event_operator(const FlowPlan& plan,
                                                                   const stream::StateBudget& budget,
                                                                   stream::StateReader& state, std::string prefix);

// `joins` and `waiting` are the plan's, or null. They and `late` outlive it. Late events are appended there, with their
// input's number as the window. Errors: as store::Expression::compile().
Result<std::unique_ptr<Deriver>> open_deriver(const FlowPlan& plan, Joins* joins, stream::EventOperator* waiting,
                                              std::vector<stream::LateRow>& late);

}  // namespace weir::apply
