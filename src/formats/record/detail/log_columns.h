// What a proposal says about a log: its key=value pairs, and which columns are its level and its message.
#pragma once

#include "record/detail/sampled_values.h"
#include "record/proposal.h"

#include <cstdint>
#include <string>
#include <vector>

namespace weir::record {

// Adds a field for each frequent key. The lines are at `path` in the rows `rows`.
void add_pair_fields(const std::vector<std::string>& lines, const std::vector<std::int64_t>& rows,
                     const std::vector<PathStep>& path, SampledValues& sampled);

// Chooses the columns for LOG LEVEL and LOG MESSAGE. The proposal must have a column for each sampled field.
void propose_log_roles(const Sample& sample, const SampledValues& sampled, Proposal& proposal);

}  // namespace weir::record
