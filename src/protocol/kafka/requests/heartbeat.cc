#include "kafka/detail/broker.h"
#include "kafka/requests/readers.h"

#include <utility>

namespace weir::kafka {

Action read_heartbeat(Reader& in) {
    return [claim = read_claim(in, 3)](const CallPtr& call) {
        call->broker.groups.coordinate(*call, claim.group, [call, claim](Code code, Coordinator* coordinator) {
            Writer out = call->response();
            if (out.since(1)) out.i32(call->throttle_ms);
            out.code(coordinator == nullptr ? code : coordinator->heartbeat(claim));
            call->answer(std::move(out));
        });
    };
}

}  // namespace weir::kafka
