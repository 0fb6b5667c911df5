#include "cluster/shards.h"
#include "kafka/detail/broker.h"
#include "kafka/detail/shown_groups.h"
#include "kafka/requests/readers.h"
#include "statement/groups.h"

#include <algorithm>
#include <memory>
#include <set>
#include <utility>
#include <vector>

namespace weir::kafka {
namespace {

struct OffsetsAsked {
    std::string_view group;
    std::string_view member;
    std::int32_t epoch = -1;
    bool wants_all = false;
    std::vector<Topic<std::int32_t>> topics;
    bool wants_stable = false;
    Code member_code = Code::none;
};

// A restored shard gives out some offsets a second time, and the group must not skip those records.
void follow_restored_shards(const Call& call, ShownOffsets& shown) {
    if (call.survey == nullptr || call.broker.parts.catalog.snapshot()->format < Format::v4) return;
    for (const auto& [id, shard] : call.survey->shards) {
        if (shard.log == 0) continue;
        std::vector<query::GroupPosition> commits;
        for (const auto& [topic, partitions] : shown.by_topic)
            for (const auto& [partition, one] : partitions)
                if (one.stream.shard == id)
                    commits.push_back({{}, topic, {one.stream, partition}, one.offset, 0, {}, {}, {}, one.at_ms});
        if (commits.empty()) continue;
        if (!shard.has_answered || !statement::follow_restores(*call.broker.options.shards, id, commits))
            shown.unnamed.insert(id);
        for (const query::GroupPosition& moved : commits) {
            Committed& one = shown.by_topic[moved.stream][moved.at.partition];
            if (moved.committed != one.offset) one = {moved.committed.value_or(-1), -1, one.metadata};
        }
    }
}

// Whether an offset that has no name now may be one of those asked for. Without it, a consumer would start again.
bool needs_silent_shard(const Call& call, const OffsetsAsked& asked, const ShownOffsets& shown) {
    if (shown.unnamed.empty()) return false;
    const auto directory = call.broker.options.shards->directory();
    const auto is_there = [&](const auto& topic) {
        const auto* owner = directory->owner(topic.name);
        return owner != nullptr && shown.unnamed.contains(owner->shard) && call.client->caller.streams.has(topic.name);
    };
    if (!asked.wants_all) return std::ranges::any_of(asked.topics, is_there);
    for (const auto& owned : directory->names)
        if (is_there(owned)) return true;
    return false;
}

// Where an unfinished transaction will move the group.
Result<std::set<log::GroupPartition>> read_unstable(Tables& tables, const OffsetsAsked& asked) {
    std::set<log::GroupPartition> all;
    if (!asked.wants_stable) return all;
    TRY(tables.select("SELECT stream, partition FROM main._transaction_offsets WHERE group_name = ?1",
                      [&all](const std::vector<store::Value>& row) {
                          all.insert({ObjectId::from_packed(static_cast<std::uint64_t>(row[0].integer)),
                                      static_cast<PartitionNo>(row[1].integer)});
                      },
                      {store::Value::of(asked.group)}));
    return all;
}

void write_group_offsets(Writer& out, const Call& call, Tables& tables, const OffsetReader& offsets,
                         const OffsetsAsked& asked, Code code) {
    if (code == Code::none) code = asked.member_code;
    if (const Code refused = call.check_group(asked.group); refused != Code::none) code = refused;
    Result<ShownOffsets> shown = code == Code::none ? offsets.read(asked.group) : ShownOffsets();
    const auto unstable = read_unstable(tables, asked);
    if (!unstable) shown = unstable.error();
    if (shown)
        follow_restored_shards(call, shown.value());
    else
        tables.report(shown.error());
    if (!shown || needs_silent_shard(call, asked, shown.value())) {
        code = Code::coordinator_not_available;
        shown = ShownOffsets();
    }
    const auto& stored = shown.value().by_topic;
    std::vector<Topic<std::int32_t>> topics = asked.topics;
    for (auto at = stored.begin(); asked.wants_all && at != stored.end(); ++at) {
        topics.push_back({at->first, {}});
        for (const auto& [partition, committed] : at->second)
            topics.back().partitions.push_back(partition);
    }
    if (code != Code::none && out.since(2)) topics.clear();
    if (out.since(8)) out.string(asked.group);
    out.structs(topics, [&](const Topic<std::int32_t>& topic) {
        const Code topic_code = code != Code::none ? code : call.check_topic(topic.name, Need::read);
        const auto known = stored.find(topic.name);
        const record::StreamPtr stream = topic_code == Code::none ? call.names()->stream(topic.name) : nullptr;
        out.string(topic.name);
        out.structs(topic.partitions, [&](std::int32_t partition) {
            const bool is_unstable = stream && unstable.value().contains({stream->id, partition});
            const bool is_known = !is_unstable && known != stored.end() && known->second.contains(partition);
            const Committed committed = is_known ? known->second.at(partition) : Committed();
            out.i32(partition);
            out.i64(committed.offset);
            if (out.since(5)) out.i32(committed.leader_epoch);
            out.string(committed.metadata);
            out.code(is_unstable ? Code::unstable_offset_commit : topic_code);
        });
    });
    if (out.since(2)) out.code(code);
}

}  // namespace

Action read_offset_fetch(Reader& in) {
    const auto read_group = [&in] {
        return OffsetsAsked{in.string(), in.since(9) ? in.string() : "", in.since(9) ? in.i32() : -1, in.is_null(),
                            in.topic_numbers()};
    };
    const auto groups =
        std::make_shared<std::vector<OffsetsAsked>>(in.since(8) ? in.structs(read_group) : std::vector{read_group()});
    const bool wants_stable = in.since(7) && in.boolean();
    for (OffsetsAsked& asked : *groups)
        asked.wants_stable = wants_stable;
    return [groups](const CallPtr& call) {
        const auto answer = [call, groups](Code code) {
            call->broker.read([call, groups, code](Tables& tables) {
                Writer out = call->response(ThrottleSince{3});
                const OffsetReader offsets(*call, tables);
                const auto write = [&](const OffsetsAsked& asked) {
                    write_group_offsets(out, *call, tables, offsets, asked, code);
                };
                out.since(8) ? out.structs(*groups, write) : write(groups->front());
                call->answer(std::move(out));
            });
        };
        call->broker.groups.coordinate([call, groups, answer](Code code, Coordinator* coordinator) {
            if (code != Code::none) return answer(code);
            for (OffsetsAsked& asked : *groups)
                asked.member_code =
                    coordinator->check_fetch({std::string(asked.group), asked.epoch, std::string(asked.member)});
            call->broker.catch_up([answer](Freshness freshness) {
                answer(freshness == Freshness::current ? Code::none : Code::coordinator_load_in_progress);
            });
        });
    };
}

}  // namespace weir::kafka
