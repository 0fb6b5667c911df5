// A left event waits with an envelope of what its derived events take over:
//
//   time i64 | offset i64 | reader version u8 | has a key u8 | key | headers | with SELECT *: its bytes
//
// Each of the last three is a length (u32) and bytes.
#include "apply/flows/join_deriver.h"

#include "base/wire.h"

#include <span>
#include <string>
#include <utility>

namespace weir::apply {
namespace {

class JoinDeriver final : public Deriver {
  public:
    JoinDeriver(std::unique_ptr<Projection> projection, bool keeps_bytes, stream::EventOperator& join,
                std::vector<stream::LateRow>& late)
        : projection_(std::move(projection)), keeps_bytes_(keeps_bytes), join_(join), late_(late) {}

    Status process(const InputRows& input, DerivedLog& log, FlowCounts& counts) override {
        const auto write_envelope = [this, &input](std::size_t i, std::string& out) { encode(input.records[i], out); };
        const auto on_over_limit = [&input, &log](std::size_t i) {
            return log.add_dead_letter(input.records[i],
                                       "this event has more than 10000 possible partners, or 16 MiB of them");
        };
        const std::size_t late_before = late_.size();
        TRY(join_.process({input.input, input.rows, write_envelope, on_over_limit}, late_, writer(log)));
        for (stream::LateRow& row : std::span(late_).subspan(late_before))
            row.window_start_ms = static_cast<std::int64_t>(input.input);
        counts.seen += input.rows.rows.size();
        return {};
    }

    Status end_entry(DerivedLog& log, FlowCounts& counts) override {
        Result<std::string> had = join_.end_entry(writer(log));
        counts.unmatched = join_.counts().unmatched;
        counts.filtered = join_.counts().filtered;
        excess_ = TRY(std::move(had));
        return {};
    }

    void set_schemas(std::size_t input, const record::Schema& source) override {
        if (input == stream::left_side) projection_->set_schemas(source);
    }
    std::string_view excess() const override { return excess_; }

  private:
    void encode(const record::Record& event, std::string& out) const {
        WireWriter bytes(out);
        bytes.i64(event.timestamp_ms);
        bytes.i64(event.offset);
        bytes.u8(static_cast<std::uint8_t>(event.reader));
        bytes.u8(event.has_key ? 1 : 0);
        bytes.bytes(event.key);
        bytes.bytes(event.headers);
        bytes.bytes(keeps_bytes_ ? event.value : std::string_view());
    }

    static Status decode(std::string_view envelope, record::Record& event) {
        WireReader bytes(envelope);
        event.timestamp_ms = bytes.i64();
        event.offset = bytes.i64();
        event.reader = static_cast<record::ReaderVersion>(bytes.u8());
        event.has_key = bytes.u8() != 0;
        event.key = bytes.bytes();
        event.headers = bytes.bytes();
        event.has_value = true;
        event.value = bytes.bytes();
        return bytes.ok() ? Status() : Error{Errc::corrupt, "an event in the state of a join is cut short"};
    }

    stream::OnJoined writer(DerivedLog& log) {
        return [this, &log](const stream::JoinedRows& joined) { return write(joined, log); };
    }

    // Each row is an origin of its own: the join has seen to the limits of one event.
    Status write(const stream::JoinedRows& joined, DerivedLog& log) {
        origins_.resize(joined.left.size());
        for (const std::uint32_t row : joined.rows)
            TRY(decode(joined.left[row].envelope, origins_[row]));
        for (std::size_t first = 0, end = 0; first < joined.rows.size(); first = end) {
            const PartitionNo partition = joined.left[joined.rows[first]].partition;
            while (end < joined.rows.size() && joined.left[joined.rows[end]].partition == partition)
                ++end;
            const std::span<const std::uint32_t> rows = joined.rows.subspan(first, end - first);
            TRY(projection_->write(*joined.columns, rows, rows, origins_, partition, log));
        }
        return {};
    }

    std::unique_ptr<Projection> projection_;
    bool keeps_bytes_;
    stream::EventOperator& join_;
    std::vector<stream::LateRow>& late_;
    std::string excess_;
    std::vector<record::Record> origins_;
};

}  // namespace

Result<std::unique_ptr<stream::EventOperator>> open_event_operator(const FlowPlan& plan,
                                                                   const stream::StateBudget& budget,
                                                                   stream::StateReader& state, std::string prefix) {
    if (plan.over) return stream::open_over(*plan.over, budget, state, std::move(prefix));
    if (!plan.stream_join) return std::unique_ptr<stream::EventOperator>();
    stream::IntervalJoinPlan join = *plan.stream_join;
    join.waiting_max = budget.items_max;
    join.shared_cache = budget.shared_cache;
    join.drafts = budget.drafts;
    return stream::open_interval_join(std::move(join), state, std::move(prefix));
}

Result<std::unique_ptr<Deriver>> open_join_deriver(const FlowPlan& plan, stream::EventOperator& join,
                                                   std::vector<stream::LateRow>& late) {
    auto projection = TRY(Projection::open(plan.joins.schema, plan.projection));
    return std::unique_ptr<Deriver>(
        std::make_unique<JoinDeriver>(std::move(projection), plan.projection.keeps_bytes, join, late));
}

}  // namespace weir::apply
