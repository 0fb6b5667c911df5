// InitProducerId. The id comes from an entry of its own, so any node can give one. A producer that asks again gets a
// new id instead of a higher epoch, as Kafka does it outside of transactions.
#include "base/format.h"
#include "kafka/detail/broker.h"
#include "kafka/requests/readers.h"
#include "log/producers.h"

#include <functional>
#include <string>
#include <utility>

namespace weir::kafka {
namespace {

void answer_producer_id(Call& call, Code code, std::int64_t id = -1) {
    Writer out = call.response();
    out.i32(call.throttle_ms);
    out.code(code);
    out.i64(id);
    out.i16(code == Code::none ? 0 : -1);
    call.answer(std::move(out));
}

}  // namespace

Action read_init_producer_id(Reader& in) {
    const bool is_transactional = in.nullable_string().has_value();
    in.i32();  // the transaction's timeout
    if (in.since(3)) {
        in.i64();  // the id and the epoch that it had
        in.i16();
    }
    return [is_transactional](const CallPtr& call) {
        // After the other codes that clients retry, they look for a transaction coordinator.
        constexpr Code try_again = Code::coordinator_load_in_progress;
        Broker& broker = call->broker;
        if (is_transactional) return answer_producer_id(*call, Code::transactional_id_authorization_failed);
        if (const Code code = call->check(Need::send); code != Code::none) return answer_producer_id(*call, code);
        if (!broker.home().ready() || broker.parts.catalog.snapshot()->format < Format::v3)
            return answer_producer_id(*call, try_again);
        const auto done = [call](LogIndex index, const Status& status) {
            if (!status) return answer_producer_id(*call, try_again);
            const shard::Handle& home = call->broker.home();
            // Producers outlive a server that is emptied, and its new log has the same number and indexes.
            const auto salt = static_cast<std::uint32_t>(std::hash<std::string>()(call->broker.cluster_id()));
            answer_producer_id(*call, Code::none, log::producer_id(current_log(home.logs()) + salt, home.id(), index));
        };
        broker.propose(log::NewProducer{}, done, /*gives_id=*/true);
    };
}

}  // namespace weir::kafka
