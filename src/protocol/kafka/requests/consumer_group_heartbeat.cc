// ConsumerGroupHeartbeat (KIP-848) is offered only to refuse it, as by a Kafka that has this protocol switched off.
// Otherwise librdkafka sends nothing, and its consumer waits for ever without an error.
#include "base/text.h"
#include "base/utf8.h"
#include "kafka/detail/broker.h"
#include "kafka/requests/readers.h"
#include "obs/log.h"

#include <string>
#include <string_view>
#include <utility>

namespace weir::kafka {

Action read_consumer_group_heartbeat(Reader& in) {
    return [group = in.string()](const CallPtr& call) {
        constexpr std::string_view why = "group.protocol=consumer is not supported: set group.protocol=classic";
        if (call->broker.may_warn())
            obs::log(obs::Level::warning, "kafka_group_refused",
                     {{"group", printable(cut_utf8(group, 255))},
                      {"peer", call->client->caller.peer},
                      {"why", std::string(why)}});
        Writer out = call->response();
        out.i32(call->throttle_ms);
        out.code(Code::unsupported_version);
        out.string(why);
        out.string_or_null("");  // the member's id
        out.i32(0);              // its epoch
        out.i32(0);              // the heartbeat interval
        out.i8(-1);              // no assignment
        call->answer(std::move(out));
    };
}

}  // namespace weir::kafka
