#include "kafka/detail/look_up.h"
#include "kafka/requests/readers.h"

#include <utility>

namespace weir::kafka {
namespace {

constexpr std::int64_t wants_end = -1, wants_start = -2, wants_latest_timestamp = -3;

Result<query::FoundRecord> find_by_time(const Call& /*call*/, os::Disk& disk, const query::StoredPartition& stored,
                                        std::int64_t time_ms, std::int32_t current_epoch) {
    if (time_ms == wants_end) return query::FoundRecord{stored.bound.end_offset, -1, current_epoch};
    if (time_ms == wants_latest_timestamp) return query::latest_record(disk, stored);
    if (time_ms != wants_start) return query::first_record_since(disk, stored, time_ms);
    const query::FoundRecord first = TRY(query::batch_at(disk, stored, stored.bound.start_offset));
    return query::FoundRecord{stored.bound.start_offset, -1, first.offset < 0 ? current_epoch : first.leader_epoch};
}

void answer_list_offsets(Call& call, const OffsetLookUps& topics) {
    Writer out = call.response();
    if (out.since(2)) out.i32(call.throttle_ms);
    out.topics(topics, [&out](const OffsetLookUp& one) {
        out.i32(one.partition);
        out.code(one.code);
        out.i64(one.found.timestamp_ms);
        out.i64(one.found.offset);
        if (out.since(4)) out.i32(one.found.leader_epoch);
    });
    call.answer(std::move(out));
}

}  // namespace

Action read_list_offsets(Reader& in) {
    in.i32();                  // replica
    if (in.since(2)) in.i8();  // isolation
    OffsetLookUps asked = in.topics([&in] { return OffsetLookUp{in.i32(), in.since(4) ? in.i32() : -1, in.i64()}; });
    return [topics = std::move(asked)](const CallPtr& call) {
        look_up_offsets(call, topics, find_by_time, answer_list_offsets);
    };
}

}  // namespace weir::kafka
