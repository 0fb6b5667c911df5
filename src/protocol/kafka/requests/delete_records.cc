// DeleteRecords: an entry for each partition moves its start. While a view is being built from the stream, the entry
// does nothing, and is proposed again until the request's timeout.
#include "kafka/detail/broker.h"
#include "kafka/requests/readers.h"
#include "planner/protection.h"
#include "sql/topic.h"

#include <algorithm>
#include <memory>
#include <utility>

namespace weir::kafka {
namespace {

constexpr std::int32_t trim_wait_ms_max = 120'000;

struct TrimmedPartition {
    PartitionNo number = 0;
    std::int64_t offset = 0;  // -1: the end
    ObjectId stream = {};
    Code code = Code::none;
    std::string mark = {};  // only the first partition of a topic has one
};

struct Trimming {
    std::vector<Topic<TrimmedPartition>> topics;
    CallPtr call = nullptr;
    std::int64_t until_us = 0;
    std::size_t open = 1;  // partitions without an answer, and one until all have been proposed
};
using TrimmingPtr = std::shared_ptr<Trimming>;

void end_trim(const TrimmingPtr& trimming) {
    if (--trimming->open > 0) return;
    for (const Topic<TrimmedPartition>& topic : trimming->topics)
        if (std::ranges::count(topic.partitions, Code::none, &TrimmedPartition::code) > 0)
            trimming->call->audit("delete_records", topic.name);
    trimming->call->broker.read([trimming](Tables& tables) {
        Writer out = trimming->call->response();
        out.topics(trimming->topics, [&](const TrimmedPartition& partition) {
            Code code = partition.code;
            std::int64_t start = -1;
            if (code == Code::none) {
                const auto stored = tables.partition(partition.stream, partition.number);
                if (stored) start = stored.value()->bound.start_offset;
                if (!stored) code = tables.report(stored.error());
            }
            out.i32(partition.number);
            out.i64(start);
            out.code(code);
        });
        trimming->call->answer(std::move(out));
    });
}

void propose_trim(const TrimmingPtr& trimming, TrimmedPartition& partition) {
    const auto done = [trimming, &partition](LogIndex, const Status& status) {
        Broker& broker = trimming->call->broker;
        if (status) return end_trim(trimming);
        const Errc why = status.error().code;
        if (why == Errc::building && !trimming->call->is_abandoned &&
            broker.parts.clock.monotonic_us() < trimming->until_us)
            return broker.soon([trimming, &partition] { propose_trim(trimming, partition); });
        partition.code = why == Errc::invalid_argument ? Code::offset_out_of_range
                         : why == Errc::building       ? Code::request_timed_out
                                                       : code_of(why);
        end_trim(trimming);
    };
    trimming->call->broker.propose(log::Trim{partition.stream, partition.number, partition.offset}, done, false,
                                   std::exchange(partition.mark, {}));
}

Code check_trim(const Call& call, const FoundTopic& topic, PartitionNo partition) {
    if (const Code code = topic.code_at(partition); code != Code::none) return code;
    if (sql::only_compacts(topic.stream->schema)) return Code::policy_violation;
    const auto present = call.broker.parts.catalog.snapshot();
    if (const record::StreamPtr guard = apply::guard_of(*present, topic.stream)) {
        call.broker.auth.note_protected(call.client->caller, guard->name);
        return Code::policy_violation;
    }
    return Broker::check_leader(call.broker.leadership(), -1);
}

}  // namespace

Action read_delete_records(Reader& in) {
    auto trimming = std::make_shared<Trimming>();
    trimming->topics = in.topics([&in] { return TrimmedPartition{in.i32(), in.i64()}; });
    return [trimming, wait_ms = std::min(in.i32(), trim_wait_ms_max)](const CallPtr& call) {
        trimming->call = call;
        trimming->until_us = call->broker.parts.clock.monotonic_us() + std::int64_t{wait_ms} * 1000;
        for (Topic<TrimmedPartition>& topic : trimming->topics) {
            const FoundTopic found = call->find_topic(topic.name, Need::write);
            bool is_marked = false;
            for (TrimmedPartition& partition : topic.partitions) {
                partition.code = check_trim(*call, found, partition.number);
                if (partition.code != Code::none) continue;
                partition.stream = found.stream->id;
                if (!std::exchange(is_marked, true))
                    partition.mark = catalog::mark_for_archive(
                        *call->broker.parts.catalog.snapshot(),
                        {log::Mark::Kind::trim, "Kafka's DeleteRecords of " + found.stream->name, partition.stream});
                ++trimming->open;
                propose_trim(trimming, partition);
            }
        }
        end_trim(trimming);
    };
}

}  // namespace weir::kafka
