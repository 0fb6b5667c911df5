// ListOffsets and OffsetForLeaderEpoch. Both check each partition, catch up, and read beside the loop.
#include "kafka/detail/broker.h"
#include "kafka/requests/readers.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <utility>
#include <vector>

namespace weir::kafka {
namespace {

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
void look_up_offsets(const CallPtr& call, OffsetLookUps topics, FindOffset* find, WriteLookUps* answer) {
    const auto all = std::make_shared<OffsetLookUps>(std::move(topics));
    call->broker.catch_up_and_read([=](Tables& tables, Freshness freshness) {
        const Leadership now = call->broker.leadership();
        for (Topic<OffsetLookUp>& topic : *all) {
            const FoundTopic found = call->find_topic(topic.name, Need::read);
            for (OffsetLookUp& one : topic.partitions) {
                if (const Code code = found.code_at(one.partition); code != Code::none) one.code = code;
                if (one.code == Code::none) one.code = Broker::check_leader(now, one.current_epoch);
                const bool gives_up = freshness != Freshness::current || call->broker.is_stopping();
                if (one.code == Code::none && gives_up) one.code = Code::not_leader_or_follower;
                if (one.code != Code::none) continue;
                const auto stored = tables.partition(found.stream->id, one.partition);
                const Result<query::FoundRecord> record =
                    stored ? find(*call, tables.disk, *stored.value(), one.wanted, now.epoch()) : stored.error();
                if (record)
                    one.found = record.value();
                else
                    one.code = tables.report(record.error());
            }
        }
        answer(*call, *all);
    });
}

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
    Writer out = call.response(ThrottleSince{2});
    out.topics(topics, [&out](const OffsetLookUp& one) {
        out.i32(one.partition);
        out.code(one.code);
        out.i64(one.found.timestamp_ms);
        out.i64(one.found.offset);
        if (out.since(4)) out.i32(one.found.leader_epoch);
    });
    call.answer(std::move(out));
}

// Kafka Streams restores a changelog up to its end, which it asks for as `read_uncommitted`. If a transaction of the
// task's former owner committed afterwards, the new owner would pair new offsets with old state (KAFKA-10167). So that
// end waits for each transaction with offsets, unless the coordinator knows that the owner has not changed.
struct EndWait {
    CallPtr call;
    OffsetLookUps topics;
    std::int64_t deadline_us = 0;
    std::int64_t started_ms_max = INT64_MAX;  // transactions that start after the first look are not waited for
    // By producer and start: the transactions that the coordinator was asked about, and whether it has cleared them.
    std::map<std::pair<std::int64_t, std::int64_t>, bool> is_cleared = {};
};
using EndWaitPtr = std::shared_ptr<EndWait>;

// Calls `visit` for each look-up of an end that a changelog's reader may be asking for.
void each_changelog_end(EndWait& wait, const std::function<void(OffsetLookUp&, log::GroupPartition)>& visit) {
    const auto names = wait.call->names();
    for (Topic<OffsetLookUp>& topic : wait.topics) {
        const record::StreamPtr stream = names->stream(topic.name);
        if (!stream || !(stream->schema.needs_keys() || topic.name.ends_with("-changelog"))) continue;
        for (OffsetLookUp& one : topic.partitions)
            if (one.wanted == wants_end) visit(one, {stream->id, one.partition});
    }
}

// Gives an error code to the look-ups that have to wait, and returns the transactions that they wait for.
std::vector<log::StagingStep> mark_waiting(EndWait& wait, const std::vector<log::StagedTransaction>& staged) {
    std::set<log::GroupPartition> asked, busy;
    each_changelog_end(wait, [&asked](OffsetLookUp&, log::GroupPartition at) { asked.insert(at); });
    std::vector<log::StagingStep> awaited;
    wait.started_ms_max = 0;
    for (const log::StagedTransaction& one : staged) {
        wait.started_ms_max = std::max(wait.started_ms_max, one.started_ms);
        const auto known = wait.is_cleared.find({one.producer, one.started_ms});
        if (known != wait.is_cleared.end() && known->second) continue;
        bool is_awaited = false;
        for (const auto& [at, partition] : one.partitions) {
            if (partition.records == 0 || !asked.contains(at)) continue;
            busy.insert(at);
            is_awaited = true;
        }
        if (is_awaited) awaited.push_back({log::StagingStep::Kind::opened, one.producer, one.started_ms, one.name});
    }
    const Code not_yet = wait.call->header.version >= 5 ? Code::offset_not_available : Code::leader_not_available;
    each_changelog_end(
        wait, [&](OffsetLookUp& one, log::GroupPartition at) { one.code = busy.contains(at) ? not_yet : Code::none; });
    return awaited;
}

void ask_coordinator(const EndWaitPtr& wait, const log::StagingStep& step) {
    const std::pair transaction(step.producer, step.started_ms);
    if (!wait->is_cleared.try_emplace(transaction, false).second) return;
    Participant& participant = wait->call->broker.participant;
    participant.ask(cluster::first_shard, Participant::Request::owner, step,
                    [&participant, waiting = std::weak_ptr(wait), transaction](const Result<std::string>& answer) {
                        const EndWaitPtr unanswered = waiting.lock();
                        if (!unanswered || !answer || answer.value() != Participant::has_same_owner) return;
                        unanswered->is_cleared[transaction] = true;
                        participant.wake();
                    });
}

void wait_for_transactions(const EndWaitPtr& wait) {
    Broker& broker = wait->call->broker;
    const auto on_read = [&broker, wait](Code code, const std::vector<log::StagedTransaction>& staged) {
        const std::vector<log::StagingStep> awaited = mark_waiting(*wait, staged);
        if (code != Code::none) each_changelog_end(*wait, [code](OffsetLookUp& one, auto) { one.code = code; });
        if (awaited.empty() || broker.is_stopping() || broker.parts.clock.monotonic_us() >= wait->deadline_us)
            return look_up_offsets(wait->call, std::move(wait->topics), find_by_time, answer_list_offsets);
        broker.participant.after_end([wait] { wait_for_transactions(wait); });
        for (const log::StagingStep& step : awaited)
            ask_coordinator(wait, step);
    };
    broker.catch_up_and_read([&broker, on_read, until_ms = wait->started_ms_max](Tables& tables, Freshness freshness) {
        auto read = tables.staged("has_offsets AND started_at <= ?1", until_ms);
        Code code = freshness == Freshness::current ? Code::none : Code::not_leader_or_follower;
        if (!read) code = tables.report(read.error());
        std::vector<log::StagedTransaction> found;
        if (code == Code::none) found = std::move(read).value();
        broker.post([on_read, code, staged = std::move(found)] { on_read(code, staged); });
    });
}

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
    out.topics(topics, [&out](const OffsetLookUp& one) {
        out.code(one.code);
        out.i32(one.partition);
        out.i32(one.found.leader_epoch);
        out.i64(one.found.offset);
    });
    call.answer(std::move(out));
}

}  // namespace

Action read_list_offsets(Reader& in) {
    in.i32();  // replica
    const bool reads_committed = in.since(2) && in.i8() != 0;
    OffsetLookUps asked = in.topics([&in] { return OffsetLookUp{in.i32(), in.since(4) ? in.i32() : -1, in.i64()}; });
    return [reads_committed, topics = std::move(asked)](const CallPtr& call) {
        const std::int64_t deadline_us = call->broker.parts.clock.monotonic_us() + transactions_wait_us;
        const auto wait = std::make_shared<EndWait>(EndWait{call, topics, deadline_us});
        bool may_restore = false;
        if (!reads_committed) each_changelog_end(*wait, [&may_restore](OffsetLookUp&, auto) { may_restore = true; });
        if (may_restore) return wait_for_transactions(wait);
        look_up_offsets(call, std::move(wait->topics), find_by_time, answer_list_offsets);
    };
}

// A consumer asks where an epoch ended, to learn whether records that it has read were lost (KIP-320). It only sees
// committed records, so that can only happen through a restore or `weir node force-reconfigure`.
Action read_offset_for_leader_epoch(Reader& in) {
    if (in.since(3)) in.i32();  // replica
    OffsetLookUps asked = in.topics([&in] { return OffsetLookUp{in.i32(), in.i32(), in.i32()}; });
    return [topics = std::move(asked)](const CallPtr& call) {
        look_up_offsets(call, topics, find_end_of_epoch, answer_epoch_ends);
    };
}

}  // namespace weir::kafka
