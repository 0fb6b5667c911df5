#include "kafka/detail/shown_groups.h"

#include "kafka/detail/consumer_bytes.h"

#include <utility>
#include <vector>

namespace weir::kafka {

OffsetReader::OffsetReader(const Call& call, Tables& tables) : call_(call), tables_(tables) {
    const auto present = call.names();
    const auto visible = catalog::within(present, call.client->caller.streams);
    for (const auto& stream : present->streams)
        names_.emplace(stream.value->id, visible->stream(stream.name) ? stream.name : "");
}

Result<ShownOffsets> OffsetReader::read(std::string_view group) const {
    ShownOffsets shown;
    TRY(tables_.select(
        "SELECT stream, partition, committed, leader_epoch, metadata, committed_at FROM main._group_offsets WHERE name "
        "= ?1",
        [&](const std::vector<store::Value>& row) {
            const ObjectId id = ObjectId::from_packed(static_cast<std::uint64_t>(row[0].integer));
            const auto name = names_.find(id);
            if (name == names_.end()) {
                // A stream that is older than the shard's last answer, and was not in it, has been dropped.
                const Survey* survey = call_.survey.get();
                if (survey != nullptr && survey->is_silent(id.shard) &&
                    id.index >= survey->shards.at(id.shard).names->index)
                    shown.unnamed.insert(id.shard);
            } else if (name->second.empty()) {
                shown.has_hidden = true;
            } else {
                shown.by_topic[name->second][static_cast<PartitionNo>(row[1].integer)] = {
                    row[2].integer, static_cast<std::int32_t>(row[3].integer), std::string(row[4].text), id,
                    row[5].integer};
            }
        },
        {store::Value::of(group)}));
    return shown;
}

void hide_other_topics(const Call& call, log::GroupGeneration& group) {
    if (!call.client->caller.streams.is_limited()) return;
    const auto visible = catalog::within(call.names(), call.client->caller.streams);
    const bool is_understood = group.protocol_type == log::consumer_protocol_type;
    for (log::GroupMember& member : group.members) {
        const std::string metadata = std::exchange(member.metadata, {});
        const std::string assignment = std::exchange(member.assignment, {});
        if (auto names = subscribed_topics(metadata); names && is_understood) {
            std::erase_if(*names, [&](std::string_view name) { return !visible->stream(name); });
            member.metadata = subscription_bytes(*names);
        }
        if (auto topics = assigned_partitions(assignment); topics && is_understood) {
            std::erase_if(*topics, [&](const Topic<std::int32_t>& topic) { return !visible->stream(topic.name); });
            member.assignment = assignment_bytes(*topics);
        }
    }
}

}  // namespace weir::kafka
