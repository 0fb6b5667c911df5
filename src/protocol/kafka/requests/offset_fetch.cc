#include "catalog/mirrored_topics.h"
#include "cluster/shards.h"
#include "kafka/detail/broker.h"
#include "kafka/detail/moving_groups.h"
#include "kafka/detail/shown_groups.h"
#include "kafka/requests/readers.h"
#include "statement/groups.h"

#include <algorithm>
#include <memory>
#include <set>
#include <string>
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
    std::set<std::string> sources = {};  // the ids of those that have yet to copy the group's position
    std::set<std::string> closed = {};   // those among them that have not promoted a topic that it asks for
    std::set<std::string> left = {};     // those among them in whose topics it has committed here
};
using GroupsAsked = std::shared_ptr<std::vector<OffsetsAsked>>;

// A restored shard gives out some offsets a second time, and the group must not skip those records.
void follow_restored_shards(const Call& call, ShownOffsets& shown) {
    if (call.survey == nullptr) return;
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
    // librdkafka retries only UNSTABLE_OFFSET_COMMIT, which came with version 7.
    if (code == Code::none && !asked.sources.empty() && !out.since(7)) code = Code::coordinator_load_in_progress;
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
            const bool is_unstable =
                stream && (!asked.sources.empty() || unstable.value().contains({stream->id, partition}));
            const bool is_known = !is_unstable && known != stored.end() && known->second.contains(partition);
            const Committed committed = is_known ? known->second.at(partition) : Committed();
            out.i32(partition);
            out.i64(committed.offset);
            if (out.since(5)) out.i32(committed.leader_epoch == log::copied_offset_epoch ? -1 : committed.leader_epoch);
            out.string(committed.metadata);
            out.code(is_unstable ? Code::unstable_offset_commit : topic_code);
        });
    });
    if (out.since(2)) out.code(code);
}

void answer_offsets(const CallPtr& call, const GroupsAsked& groups, Code code) {
    call->broker.read([call, groups, code](Tables& tables) {
        Writer out = call->response(ThrottleSince{3});
        const OffsetReader offsets(*call, tables);
        const auto write = [&](const OffsetsAsked& asked) {
            write_group_offsets(out, *call, tables, offsets, asked, code);
        };
        out.since(8) ? out.structs(*groups, write) : write(groups->front());
        call->answer(std::move(out));
    });
}

void await_sources(const CallPtr& call, const GroupsAsked& groups) {
    const auto open = std::make_shared<std::size_t>(1);
    const auto end_one = [call, groups, open] {
        if (--*open > 0) return;
        call->broker.catch_up([call, groups](Freshness freshness) {
            answer_offsets(call, groups,
                           freshness == Freshness::current ? Code::none : Code::coordinator_load_in_progress);
        });
    };
    for (OffsetsAsked& asked : *groups) {
        for (const std::string& source : asked.sources) {
            if (*open > catalog::group_requests_max) break;
            ++*open;
            await_copied_position(call->broker, source, std::string(asked.group), asked.left.contains(source),
                                  [&asked, source, end_one](bool is_copied) {
                                      if (is_copied) asked.sources.erase(source);
                                      end_one();
                                  });
        }
    }
    end_one();
}

// Consumers name their topics. A tool that asks for all offsets gets the last copy, and does not wait.
void answer_current_offsets(const CallPtr& call, const GroupsAsked& groups) {
    const auto present = call->broker.parts.catalog.snapshot();
    for (OffsetsAsked& asked : *groups) {
        for (const Topic<std::int32_t>& topic : asked.topics) {
            const auto mark = catalog::find_topic_mark(*present, topic.name);
            if (mark && mark->has_groups && call->check_group(asked.group) == Code::none &&
                call->check_topic(topic.name, Need::read) == Code::none) {
                asked.sources.insert(mark->source_id);
                if (mark->is_closed) asked.closed.insert(mark->source_id);
            }
        }
    }
    if (std::ranges::all_of(*groups, [](const OffsetsAsked& asked) { return asked.sources.empty(); }))
        return answer_offsets(call, groups, Code::none);
    call->broker.read([call, groups, present](Tables& tables) {
        const OffsetReader offsets(*call, tables);
        for (OffsetsAsked& asked : *groups) {
            if (const Result<ShownOffsets> shown = offsets.read(asked.group))
                drop_sources_left(*present, shown.value(), asked.sources);
            for (const std::string& source : asked.closed)
                if (asked.sources.insert(source).second) asked.left.insert(source);
        }
        call->broker.post([call, groups] { await_sources(call, groups); });
    });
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
        call->broker.groups.coordinate([call, groups](Code code, Coordinator* coordinator) {
            if (code != Code::none) return answer_offsets(call, groups, code);
            for (OffsetsAsked& asked : *groups)
                asked.member_code =
                    coordinator->check_fetch({std::string(asked.group), asked.epoch, std::string(asked.member)});
            call->broker.catch_up([call, groups](Freshness freshness) {
                if (freshness == Freshness::current) return answer_current_offsets(call, groups);
                answer_offsets(call, groups, Code::coordinator_load_in_progress);
            });
        });
    };
}

}  // namespace weir::kafka
