#include "kafka/detail/broker.h"
#include "kafka/detail/look_up.h"
#include "kafka/requests/readers.h"
#include "query/transactions.h"

#include <algorithm>
#include <memory>
#include <set>
#include <utility>

namespace weir::kafka {
namespace {

constexpr std::int64_t wants_end = -1, wants_start = -2, wants_latest_timestamp = -3;

constexpr std::int64_t transactions_wait_us = 5'000'000;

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

// The end of a partition is not told while a transaction that is committing, or that has offsets of a group, has
// records for it. Kafka Streams restores a changelog up to that end, and would pair new offsets with old state
// (KAFKA-10167).
struct EndWait {
    CallPtr call;
    OffsetLookUps topics;
    std::int64_t deadline_us = 0;
    std::int64_t started_ms_max = INT64_MAX;  // transactions that start after the first look are not waited for
};

// True: the code of some partitions says that they have to wait.
bool mark_waiting(EndWait& wait, const std::vector<log::StagedTransaction>& staged) {
    std::set<log::GroupPartition> busy;
    wait.started_ms_max = 0;
    for (const log::StagedTransaction& one : staged) {
        wait.started_ms_max = std::max(wait.started_ms_max, one.started_ms);
        for (const auto& [at, partition] : one.partitions)
            if (partition.records > 0) busy.insert(at);
    }
    const Code not_yet = wait.call->header.version >= 5 ? Code::offset_not_available : Code::leader_not_available;
    bool waits = false;
    for (Topic<OffsetLookUp>& topic : wait.topics) {
        const record::StreamPtr stream = wait.call->names()->stream(topic.name);
        for (OffsetLookUp& one : topic.partitions) {
            const bool is_busy = stream && one.wanted == wants_end && busy.contains({stream->id, one.partition});
            one.code = is_busy ? not_yet : Code::none;
            waits = waits || is_busy;
        }
    }
    return waits;
}

void wait_for_transactions(const std::shared_ptr<EndWait>& wait) {
    Broker& broker = wait->call->broker;
    broker.catch_up([&broker, wait](Freshness freshness) {
        broker.read([&broker, wait, freshness](Tables& tables) {
            const Result<store::Reader*> reader = tables.snapshot();
            const auto staged =
                reader ? query::read_staged(*reader.value(), "(has_offsets OR is_committing) AND started_at <= ?1",
                                            wait->started_ms_max)
                       : reader.error();
            const bool is_known = staged && freshness == Freshness::current;
            const bool waits = is_known && mark_waiting(*wait, staged.value());
            for (Topic<OffsetLookUp>& topic : wait->topics)
                for (OffsetLookUp& one : topic.partitions)
                    if (!is_known) one.code = staged ? Code::not_leader_or_follower : tables.report(staged.error());
            broker.post([&broker, wait, waits] {
                if (waits && !broker.is_stopping() && broker.parts.clock.monotonic_us() < wait->deadline_us)
                    return broker.participant.after_end([wait] { wait_for_transactions(wait); });
                look_up_offsets(wait->call, std::move(wait->topics), find_by_time, answer_list_offsets);
            });
        });
    });
}

}  // namespace

Action read_list_offsets(Reader& in) {
    in.i32();                  // replica
    if (in.since(2)) in.i8();  // isolation
    OffsetLookUps asked = in.topics([&in] { return OffsetLookUp{in.i32(), in.since(4) ? in.i32() : -1, in.i64()}; });
    return [topics = std::move(asked)](const CallPtr& call) {
        const std::int64_t deadline_us = call->broker.parts.clock.monotonic_us() + transactions_wait_us;
        wait_for_transactions(std::make_shared<EndWait>(EndWait{call, topics, deadline_us}));
    };
}

}  // namespace weir::kafka
