#include "kafka/detail/broker.h"
#include "kafka/requests/readers.h"

#include <map>
#include <memory>
#include <utility>

namespace weir::kafka {
namespace {

struct OffsetsAsked {
    std::string_view group;
    bool wants_all = false;
    std::vector<Topic<std::int32_t>> topics;
};

struct Committed {
    std::int64_t offset = -1;
    std::int32_t leader_epoch = -1;
    std::string metadata = {};
};
using CommittedByTopic = std::map<std::string, std::map<PartitionNo, Committed>, std::less<>>;

// Only of the streams that the caller may read.
Result<CommittedByTopic> read_committed(const Call& call, Tables& tables, std::string_view group) {
    CommittedByTopic all;
    const auto present = call.names();
    const auto visible = catalog::within(present, call.client->caller.streams);
    std::map<ObjectId, std::string_view> names;
    for (const auto& stream : present->streams)
        names.emplace(stream.value->id, stream.name);
    bool lacks_name = false;
    store::Reader* reader = TRY(tables.snapshot());
    TRY(reader->query_internal(
        "SELECT stream, partition, committed, leader_epoch, metadata FROM main._group_offsets WHERE name = ?1",
        [&](const std::vector<store::Value>& row) {
            const ObjectId id = ObjectId::from_packed(static_cast<std::uint64_t>(row[0].integer));
            const auto name = names.find(id);
            lacks_name |= name == names.end() && call.survey && call.survey->is_silent(id.shard);
            if (name == names.end() || visible->stream(name->second) == nullptr) return;
            all[std::string(name->second)][static_cast<PartitionNo>(row[1].integer)] = {
                row[2].integer, static_cast<std::int32_t>(row[3].integer), std::string(row[4].text)};
        },
        {store::Value::of(group)}));
    // Without its offset, a consumer would start again.
    if (lacks_name) return Error{Errc::not_leader, "a group has offsets in a shard that does not answer"};
    return all;
}

void write_group_offsets(Writer& out, const Call& call, Tables& tables, const OffsetsAsked& asked, Code code) {
    if (const Code refused = call.check_group(asked.group); refused != Code::none) code = refused;
    CommittedByTopic stored;
    if (code == Code::none) {
        auto read = read_committed(call, tables, asked.group);
        if (read) {
            stored = std::move(read).value();
        } else {
            tables.report(read.error());
            code = Code::coordinator_not_available;
        }
    }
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
        out.string(topic.name);
        out.structs(topic.partitions, [&](std::int32_t partition) {
            const bool is_known = known != stored.end() && known->second.contains(partition);
            const Committed committed = is_known ? known->second.at(partition) : Committed();
            out.i32(partition);
            out.i64(committed.offset);
            if (out.since(5)) out.i32(committed.leader_epoch);
            out.string(committed.metadata);
            out.code(topic_code);
        });
    });
    if (out.since(2)) out.code(code);
}

}  // namespace

Action read_offset_fetch(Reader& in) {
    const auto read_group = [&in] { return OffsetsAsked{in.string(), in.is_null(), in.topic_numbers()}; };
    const auto groups =
        std::make_shared<std::vector<OffsetsAsked>>(in.since(8) ? in.structs(read_group) : std::vector{read_group()});
    return [groups](const CallPtr& call) {
        const auto answer = [call, groups](Code code) {
            call->broker.read([call, groups, code](Tables& tables) {
                Writer out = call->response();
                const auto write = [&](const OffsetsAsked& asked) {
                    write_group_offsets(out, *call, tables, asked, code);
                };
                if (out.since(3)) out.i32(call->throttle_ms);
                out.since(8) ? out.structs(*groups, write) : write(groups->front());
                call->answer(std::move(out));
            });
        };
        call->broker.groups.coordinate([call, answer](Code code, Coordinator*) {
            if (code != Code::none) return answer(code);
            call->broker.catch_up([answer](Freshness freshness) {
                answer(freshness == Freshness::current ? Code::none : Code::coordinator_load_in_progress);
            });
        });
    };
}

}  // namespace weir::kafka
