#include "kafka/detail/call.h"
#include "kafka/requests/readers.h"

#include <utility>

namespace weir::kafka {

// The request has only the client's name and version, which decide nothing.
Action read_api_versions(Reader& /*in*/) {
    return [](const CallPtr& call) {
        Writer out = call->response();
        out.code(call->header.is_offered() ? Code::none : Code::unsupported_version);
        out.structs(apis(), [&out](const Api& api) {
            out.i16(static_cast<std::int16_t>(api.key));
            out.i16(api.version_min);
            out.i16(api.version_max);
        });
        if (out.since(1)) out.i32(call->throttle_ms);
        call->answer(std::move(out));
    };
}

}  // namespace weir::kafka
