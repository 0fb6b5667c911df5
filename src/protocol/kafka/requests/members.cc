// What a classic member of a consumer group sends: JoinGroup, SyncGroup, Heartbeat and LeaveGroup.
#include "kafka/detail/broker.h"
#include "kafka/requests/readers.h"

#include <algorithm>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

namespace weir::kafka {
namespace {

constexpr std::size_t member_protocols_max = 32;

void answer_join(Call& call, const Joined& joined) {
    Writer out = call.response(ThrottleSince{2});
    out.code(joined.code);
    out.i32(joined.code == Code::none ? joined.group.generation : -1);
    if (out.since(7)) out.string_or_null(joined.group.protocol_type);
    out.string(joined.group.protocol);
    out.string(joined.group.leader);
    if (out.since(9)) out.boolean(joined.skips_assignment);
    out.string(joined.member_id);
    out.structs(joined.group.members, [&out](const log::GroupMember& member) {
        out.string(member.id);
        if (out.since(5)) out.string_or_null(member.instance_id);
        out.bytes(member.metadata);
    });
    call.answer(std::move(out));
}

void answer_sync(Call& call, const Synced& synced) {
    Writer out = call.response(ThrottleSince{1});
    out.code(synced.code);
    if (out.since(5)) {
        out.string_or_null(synced.protocol_type);
        out.string_or_null(synced.protocol);
    }
    out.bytes(synced.assignment);
    call.answer(std::move(out));
}

struct Leaving {
    std::string_view id, instance_id;
};

}  // namespace

Action read_join_group(Reader& in) {
    const auto join = std::make_shared<Join>();
    join->group = in.string();
    join->member.session_timeout_ms = in.i32();
    join->member.rebalance_timeout_ms = in.since(1) ? in.i32() : join->member.session_timeout_ms;
    join->member.id = in.string();
    if (in.since(5)) join->member.instance_id = in.string();
    join->protocol_type = in.string();
    auto listed = in.structs([&in] { return std::pair<std::string_view, std::string_view>{in.string(), in.bytes()}; });
    join->gets_id_first = in.since(4);
    join->can_skip_assignment = in.since(9);
    return [join, protocols = std::move(listed)](const CallPtr& call) {
        const std::size_t names_max = limits::name_bytes_max;
        if (call->body.size() > member_bytes_max) return answer_join(*call, {Code::message_too_large});
        if (protocols.size() > member_protocols_max || join->protocol_type.size() > names_max ||
            join->member.instance_id.size() > names_max)
            return answer_join(*call, {Code::invalid_request});
        for (const auto& [name, metadata] : protocols) {
            if (std::ranges::count(join->protocols, name, &MemberProtocol::name) == 0)
                join->protocols.push_back({std::string(name), std::string(metadata)});
        }
        join->member.client_id = call->header.client_id;
        join->member.host = call->client->host;
        join->scope = call->client->caller.streams;
        call->broker.groups.coordinate(*call, join->group, [call, join](Code code, Coordinator* coordinator) {
            if (coordinator == nullptr) return answer_join(*call, {code, join->member.id});
            call->drop_body();
            coordinator->join(std::move(*join), [call](const Joined& joined) { answer_join(*call, joined); });
        });
    };
}

Action read_sync_group(Reader& in) {
    const auto sync = std::make_shared<Sync>(Sync{read_claim(in, 3)});
    if (in.since(5)) {
        sync->protocol_type = in.string();
        sync->protocol = in.string();
    }
    auto listed = in.structs([&in] { return std::pair<std::string_view, std::string_view>{in.string(), in.bytes()}; });
    return [sync, assignments = std::move(listed)](const CallPtr& call) {
        call->broker.groups.coordinate(*call, sync->member.group, [=](Code code, Coordinator* coordinator) {
            if (coordinator == nullptr) return answer_sync(*call, {code});
            for (const auto& [member, assignment] : assignments)
                sync->assignments[std::string(member)] = assignment;
            call->drop_body();
            coordinator->sync(std::move(*sync), [call](const Synced& synced) { answer_sync(*call, synced); });
        });
    };
}

Action read_heartbeat(Reader& in) {
    return [claim = read_claim(in, 3)](const CallPtr& call) {
        call->broker.groups.coordinate(*call, claim.group, [call, claim](Code code, Coordinator* coordinator) {
            Writer out = call->response(ThrottleSince{1});
            out.code(coordinator == nullptr ? code : coordinator->heartbeat(claim, call->client->caller.streams));
            call->answer(std::move(out));
        });
    };
}

Action read_leave_group(Reader& in) {
    const std::string_view group = in.string();
    const auto read_member = [&in] {
        const Leaving member{in.string(), in.since(3) ? in.string() : ""};
        if (in.since(5)) in.string();  // its reason
        return member;
    };
    std::vector<Leaving> listed = in.since(3) ? in.structs(read_member) : std::vector{read_member()};
    return [group, members = std::move(listed)](const CallPtr& call) {
        call->broker.groups.coordinate(*call, group, [=](Code code, Coordinator* coordinator) {
            const auto leave = [&](const Leaving& member) {
                if (coordinator == nullptr) return code;
                return coordinator->leave(
                    {std::string(group), -1, std::string(member.id), std::string(member.instance_id)});
            };
            Writer out = call->response(ThrottleSince{1});
            out.code(out.since(3) ? code : leave(members.front()));
            if (out.since(3)) {
                out.structs(coordinator == nullptr ? std::vector<Leaving>() : members, [&](const Leaving& member) {
                    out.string(member.id);
                    out.string_or_null(member.instance_id);
                    out.code(leave(member));
                });
            }
            call->answer(std::move(out));
        });
    };
}

}  // namespace weir::kafka
