// What ListOffsets and OffsetForLeaderEpoch share: check each partition, catch up, and read beside the loop.
#pragma once

#include "kafka/detail/call.h"
#include "kafka/detail/tables.h"
#include "kafka/wire.h"

#include <cstdint>
#include <functional>
#include <vector>

namespace weir::kafka {

struct OffsetLookUp {
    PartitionNo partition = 0;
    std::int32_t current_epoch = -1;
    std::int64_t wanted = 0;  // a time, or an epoch
    Code code = Code::none;   // an error that is there at the start stays
    query::FoundRecord found = {};
};
using OffsetLookUps = std::vector<Topic<OffsetLookUp>>;

using FindOffset = Result<query::FoundRecord>(const Call& call, os::Disk& disk, const query::StoredPartition& stored,
                                              std::int64_t wanted, std::int32_t current_epoch);
using WriteLookUps = void(Call& call, const OffsetLookUps& topics);

// `find` and `answer` run on a thread that reads.
void look_up_offsets(const CallPtr& call, OffsetLookUps topics, FindOffset* find, WriteLookUps* answer);

}  // namespace weir::kafka
