#include "kafka/detail/broker.h"
#include "kafka/requests/readers.h"

#include <memory>
#include <optional>
#include <set>
#include <utility>

namespace weir::kafka {
namespace {

struct Forgetting {
    PartitionNo partition = 0;
    Code code = Code::none;
};
using Forgettings = std::vector<Topic<Forgetting>>;

void answer_offset_delete(Call& call, const Forgettings& topics, Code code) {
    Writer out = call.response();
    out.code(code);
    out.i32(call.throttle_ms);
    out.topics(code == Code::none ? topics : Forgettings(), [&out](const Forgetting& one) {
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
        if (!names || group.protocol_type != consumer_protocol_type) return std::nullopt;
        all.insert(names->begin(), names->end());
    }
    return all;
}

}  // namespace

Action read_offset_delete(Reader& in) {
    const std::string group(in.string());
    const auto topics = std::make_shared<Forgettings>(in.topics([&in] { return Forgetting{in.i32()}; }));
    return [group, topics](const CallPtr& call) {
        if (const Code refused = call->check_group(group, Need::write); refused != Code::none)
            return answer_offset_delete(*call, *topics, refused);
        call->broker.groups.coordinate([=](Code code, Coordinator* coordinator) {
            if (coordinator == nullptr) return answer_offset_delete(*call, *topics, code);
            const GroupDescription now = coordinator->describe(group, true).value_or(GroupDescription{});
            const auto in_use = topics_in_use(now.group);
            if (!in_use) return answer_offset_delete(*call, *topics, Code::non_empty_group);
            log::GroupDrop section{group};
            for (Topic<Forgetting>& topic : *topics) {
                FoundTopic found = call->find_topic(topic.name, Need::read);
                if (found.stream && in_use->contains(topic.name)) found = {Code::group_subscribed_to_topic};
                for (Forgetting& one : topic.partitions) {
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
