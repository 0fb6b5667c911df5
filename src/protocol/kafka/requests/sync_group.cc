#include "kafka/detail/broker.h"
#include "kafka/requests/readers.h"

#include <memory>
#include <utility>

namespace weir::kafka {
namespace {

void answer_sync(Call& call, const Synced& synced) {
    Writer out = call.response();
    if (out.since(1)) out.i32(call.throttle_ms);
    out.code(synced.code);
    if (out.since(5)) {
        out.string_or_null(synced.protocol_type);
        out.string_or_null(synced.protocol);
    }
    out.bytes(synced.assignment);
    call.answer(std::move(out));
}

}  // namespace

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

}  // namespace weir::kafka
