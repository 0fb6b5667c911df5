// What would become of a request's events, by the rules of admission, without any of it happening.
#pragma once

#include "record/json.h"
#include "replica/ingest.h"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

namespace weir::replica {

// Costs a sort of the events' ids where the stream has any: not for a loop that others wait for.
std::unique_ptr<DryRun> make_dry_run(const record::DecodedEvents& events, bool has_dedup);

// Judges the good events of a request in their order, then the rest. `outcome` gets counts, lists and verdicts.
class DryRunJudge {
  public:
    // All outlive this object.
    DryRunJudge(const record::DecodedEvents& events, const DryRun& dry_run, IngestOutcome& outcome);
    // What the dedup index says of an event.
    struct First {
        bool is_known = false;
        PartitionNo partition = 0;
        std::int64_t offset = 0;
    };
    // Rows [begin, begin + rows), next to the rows before. `first`: of each; empty: there is no index.
    void judge(std::size_t begin, std::size_t rows, const std::vector<First>& first);
    void finish();

  private:
    void tell_rejected_before(std::uint32_t index);

    const record::DecodedEvents& events_;
    const DryRun& dry_run_;
    IngestOutcome& outcome_;
    std::size_t rejected_told_ = 0;
};

// The rejected ones of `events`, counted and listed as far as an answer lists them.
void list_rejected(const record::DecodedEvents& events, IngestOutcome& outcome);

}  // namespace weir::replica
