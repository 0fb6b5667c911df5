// CreatePartitions. Every node has all partitions, so the replicas that a request names do not matter.
#include "kafka/detail/broker.h"
#include "kafka/detail/topics.h"
#include "kafka/requests/readers.h"

#include <utility>

namespace weir::kafka {
namespace {

struct Growing {
    std::string_view name;
    std::int32_t count = 0;
};

}  // namespace

Action read_create_partitions(Reader& in) {
    std::vector<Growing> asked = in.structs([&in] {
        const Growing topic{in.string(), in.i32()};
        in.structs([&in] { return in.i32s(); });
        return topic;
    });
    in.i32();  // the timeout
    return [topics = std::move(asked), only_checks = in.boolean()](const CallPtr& call) {
        call->broker.catch_up([=](Freshness) {
            call->broker.change([=] {
                Writer out = call->response();
                out.i32(call->throttle_ms);
                out.structs(topics, [&](const Growing& topic) {
                    const FoundTopic found = call->find_topic(topic.name, Need::admin);
                    const Refusal refusal = found.stream ? grow_topic(*call, *found.stream, topic.count, only_checks)
                                                         : refusal_of(found.code);
                    out.string(topic.name);
                    out.code(refusal.code);
                    out.string_or_null(refusal.message);
                });
                call->answer(std::move(out));
            });
        });
    };
}

}  // namespace weir::kafka
