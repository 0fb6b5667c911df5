#include "kafka/detail/broker.h"
#include "kafka/requests/readers.h"

#include <utility>

namespace weir::kafka {
namespace {

struct Leaving {
    std::string_view id, instance_id;
};

}  // namespace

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
            Writer out = call->response();
            if (out.since(1)) out.i32(call->throttle_ms);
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
