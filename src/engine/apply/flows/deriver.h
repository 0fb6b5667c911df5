// From the events of a flow's inputs to derived events. Deterministic: nothing but the plan, the events and the joined
// tables decides, and how a batch is cut into calls does not show. Owner: the apply thread.
#pragma once

#include "apply/checkpoint.h"
#include "apply/flow_plan.h"
#include "apply/flows/derived_log.h"
#include "apply/flows/joins.h"
#include "apply/flows/terms.h"
#include "record/batch.h"
#include "stream/operator.h"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::apply {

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

// `joins` outlives it; null: the plan has none. Errors: as store::Expression::compile().
Result<std::unique_ptr<Deriver>> open_deriver(const FlowPlan& plan, Joins* joins);

// WHERE and the SELECT list of a derived stream, and the limits of what one event may give.
class Projection {
  public:
    static constexpr std::size_t events_max = 10'000;
    static constexpr std::size_t bytes_max = 16 * limits::mib;

    // Errors: as store::Expression::compile().
    static Result<std::unique_ptr<Projection>> open(const record::Schema& schema, ProjectionPlan plan);

    // rows[i] was made of origins[origin_of[i]], and the rows of one origin are neighbours. `origin_of` empty: of
    // origins[i]. Answers how many origins had a row that passed WHERE. Errors: those of the log.
    Result<std::size_t> write(const record::ColumnBatch& batch, std::span<const std::uint32_t> rows,
                              std::span<const std::uint32_t> origin_of, std::span<const record::Record> origins,
                              PartitionNo partition, DerivedLog& log);

    void set_schemas(const record::Schema& source) {
        if (plan_.keeps_bytes) plan_.registered = source.registered;
    }

  private:
    Projection(record::Schema schema, ProjectionPlan plan) : schema_(std::move(schema)), plan_(std::move(plan)) {}
    void add_event(const record::ColumnBatch& batch, std::size_t i, std::uint32_t row, const record::Record& origin,
                   PartitionNo partition);
    Status end_origin(const record::Record& origin, PartitionNo partition, DerivedLog& log);

    record::Schema schema_;
    ProjectionPlan plan_;
    Terms where_, values_;
    std::vector<std::string> members_;  // `{"a":`, `,"b":` ...
    std::vector<std::uint32_t> passed_, passed_origins_;
    // What the present origin has given so far.
    std::string events_, decoded_;
    std::vector<std::size_t> ends_;
    std::size_t bytes_ = 0;
    bool is_too_much_ = false;
    std::string overflowed_;  // the name of an INTEGER column
};

}  // namespace weir::apply
