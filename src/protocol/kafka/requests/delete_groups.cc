// DeleteGroups, and OffsetDelete for some offsets of a group.
#include "kafka/detail/broker.h"
#include "kafka/detail/consumer_bytes.h"
#include "kafka/detail/shown_groups.h"
#include "kafka/requests/readers.h"

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>

namespace weir::kafka {
namespace {

struct GroupDeletions {
    CallPtr call;
    std::map<std::string_view, Code> codes;
    std::size_t open = 1;  // entries, and the loop that proposes them

    void end_one() {
        if (--open > 0) return;
        Writer out = call->response();
        out.structs(codes, [&out](const auto& one) {
            out.string(one.first);
            out.code(one.second);
        });
        call->answer(std::move(out));
    }
};

void drop_groups(const std::shared_ptr<GroupDeletions>& all) {
    all->call->broker.groups.coordinate([all](Code refused, Coordinator* coordinator) {
        for (auto& [name, code] : all->codes) {
            if (code == Code::none) code = refused;
            if (code != Code::none) continue;
            const auto now = coordinator->describe(std::string(name), false);
            if (now && now->state != GroupState::empty) code = Code::non_empty_group;
            if (all->open > log::groups_max) code = Code::invalid_request;
            if (code != Code::none) continue;
            all->open++;
            all->call->broker.groups.drop({std::string(name)}, [all, group = name, result = &code](Code stored) {
                if (stored == Code::none) all->call->audit("drop_group", group);
                *result = stored;
                all->end_one();
            });
        }
        all->end_one();
    });
}

// A limited key must not delete offsets in streams that it does not see.
void spare_hidden_offsets(GroupDeletions& all, Tables& tables, Freshness freshness) {
    const OffsetReader offsets(*all.call, tables);
    for (auto& [name, code] : all.codes) {
        if (code != Code::none) continue;
        const Result<ShownOffsets> shown = offsets.read(name);
        if (!shown) tables.report(shown.error());
        if (!shown || !shown.value().unnamed.empty() || freshness != Freshness::current)
            code = Code::coordinator_not_available;
        else if (shown.value().has_hidden)
            code = Code::group_authorization_failed;
    }
}

void answer_offset_delete(Call& call, const CheckedPartitions& topics, Code code) {
    Writer out = call.response(no_throttle);
    out.code(code);
    out.i32(call.throttle_ms);
    out.topics(code == Code::none ? topics : CheckedPartitions(), [&out](const CheckedPartition& one) {
        out.i32(one.partition);
        out.code(one.code);
    });
    call.answer(std::move(out));
}

// nullopt: a member may be reading any topic.
std::optional<std::set<std::string_view>> topics_in_use(const log::GroupGeneration& group) {
    std::set<std::string_view> all;
    for (const log::GroupMember& member : group.members) {
        const auto names = subscribed_topics(member.metadata);
        if (!names || group.protocol_type != log::consumer_protocol_type) return std::nullopt;
        all.insert(names->begin(), names->end());
    }
    return all;
}

}  // namespace

Action read_delete_groups(Reader& in) {
    return [names = in.strings()](const CallPtr& call) {
        const auto all = std::make_shared<GroupDeletions>(GroupDeletions{call, {}});
        for (const std::string_view name : names)
            all->codes[name] = call->check_group(name, Need::write);
        if (!call->client->caller.streams.is_limited()) return drop_groups(all);
        call->broker.catch_up_and_read([all](Tables& tables, Freshness freshness) {
            spare_hidden_offsets(*all, tables, freshness);
            all->call->broker.post([all] { drop_groups(all); });
        });
    };
}

Action read_offset_delete(Reader& in) {
    const std::string group(in.string());
    const auto topics = std::make_shared<CheckedPartitions>(in.topics([&in] { return CheckedPartition{in.i32()}; }));
    return [group, topics](const CallPtr& call) {
        if (const Code refused = call->check_group(group, Need::write); refused != Code::none)
            return answer_offset_delete(*call, *topics, refused);
        call->broker.groups.coordinate([=](Code code, Coordinator* coordinator) {
            if (coordinator == nullptr) return answer_offset_delete(*call, *topics, code);
            const GroupDescription now = coordinator->describe(group, true).value_or(GroupDescription{});
            const auto in_use = topics_in_use(now.group);
            if (!in_use) return answer_offset_delete(*call, *topics, Code::non_empty_group);
            log::GroupDrop section{group};
            for (Topic<CheckedPartition>& topic : *topics) {
                FoundTopic found = call->find_topic(topic.name, Need::read);
                if (found.stream && in_use->contains(topic.name)) found = {Code::group_subscribed_to_topic};
                for (CheckedPartition& one : topic.partitions) {
                    one.code = found.code_at(one.partition);
                    if (one.code == Code::none) section.partitions.push_back({found.stream->id, one.partition});
                }
            }
            if (section.partitions.empty()) return answer_offset_delete(*call, *topics, Code::none);
            call->broker.groups.drop(std::move(section), [call, group, topics](Code stored) {
                if (stored == Code::none) call->audit("reset_group", group);
                answer_offset_delete(*call, *topics, stored);
            });
        });
    };
}

}  // namespace weir::kafka
