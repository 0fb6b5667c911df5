// Every node has every partition, so none is ever being moved. `kafka-topics --describe` asks.
#include "kafka/detail/call.h"
#include "kafka/requests/readers.h"

#include <utility>

namespace weir::kafka {

Action read_list_partition_reassignments(Reader& /*in*/) {
    return [](const CallPtr& call) {
        Writer out = call->response();
        out.i32(call->throttle_ms);
        out.code(call->check(Need::read));
        out.string_or_null("");
        out.count(0);
        call->answer(std::move(out));
    };
}

}  // namespace weir::kafka
