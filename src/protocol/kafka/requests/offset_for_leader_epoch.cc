// A consumer asks where an epoch ended, to learn whether records that it has read were lost (KIP-320). It only sees
// committed records, so that can only happen through a restore or `weir node force-reconfigure`.
#include "kafka/detail/broker.h"
#include "kafka/detail/look_up.h"
#include "kafka/requests/readers.h"

#include <utility>

namespace weir::kafka {
namespace {

Result<query::FoundRecord> find_end_of_epoch(const Call& call, os::Disk& disk, const query::StoredPartition& stored,
                                             std::int64_t epoch, std::int32_t current_epoch) {
    if (epoch < 0 || epoch > current_epoch) return query::FoundRecord{};
    std::int64_t low = stored.bound.start_offset, high = stored.bound.end_offset;
    if (call.broker.home().logs().empty()) low = high;
    while (low < high) {  // the first record of a later epoch
        const std::int64_t middle = low + (high - low) / 2;
        if (TRY(query::batch_at(disk, stored, middle)).leader_epoch > epoch)
            high = middle;
        else
            low = middle + 1;
    }
    return query::FoundRecord{low, -1, static_cast<std::int32_t>(epoch)};
}

void answer_epoch_ends(Call& call, const OffsetLookUps& topics) {
    Writer out = call.response();
    out.i32(call.throttle_ms);
    out.topics(topics, [&out](const OffsetLookUp& one) {
        out.code(one.code);
        out.i32(one.partition);
        out.i32(one.found.leader_epoch);
        out.i64(one.found.offset);
    });
    call.answer(std::move(out));
}

}  // namespace

Action read_offset_for_leader_epoch(Reader& in) {
    if (in.since(3)) in.i32();  // replica
    OffsetLookUps asked = in.topics([&in] { return OffsetLookUp{in.i32(), in.i32(), in.i32()}; });
    return [topics = std::move(asked)](const CallPtr& call) {
        look_up_offsets(call, topics, find_end_of_epoch, answer_epoch_ends);
    };
}

}  // namespace weir::kafka
