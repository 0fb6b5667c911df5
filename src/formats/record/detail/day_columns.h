// Proposes DATE and TIME for columns whose other types have been tried, and finds a day and a time of day that belong
// together (proposal.h).
#pragma once

#include "record/detail/sampled_values.h"
#include "record/proposal.h"

namespace weir::record {

// Adds the choices DATE and TIME to the columns that have such values, and takes them if `sample` asks for that. Runs
// before the event time is chosen.
void propose_days(const Sample& sample, const SampledValues& sampled, Proposal& proposal);

// If the event time is a day and another column has its time of day, adds that column to the event time.
void propose_event_clock(Proposal& proposal);

}  // namespace weir::record
