// InitProducerId. Without a transactional id, any node can answer. A producer that asks again then gets a new id
// instead of a higher epoch, as in Kafka.
#include "base/format.h"
#include "kafka/detail/broker.h"
#include "kafka/requests/readers.h"

#include <optional>
#include <string>
#include <utility>

namespace weir::kafka {
namespace {

void answer_producer_id(Call& call, Code code, std::int64_t id = -1, std::int16_t epoch = 0) {
    Writer out = call.response();
    out.i32(call.throttle_ms);
    out.code(fenced_as(code, out.since(4)));
    out.i64(code == Code::none ? id : -1);
    out.i16(code == Code::none ? epoch : std::int16_t{-1});
    call.answer(std::move(out));
}

void init_idempotent(const CallPtr& call) {
    // After the other codes that clients retry, they look for a transaction coordinator.
    constexpr Code try_again = Code::coordinator_load_in_progress;
    Broker& broker = call->broker;
    if (const Code code = call->check(Need::send); code != Code::none) return answer_producer_id(*call, code);
    if (!broker.home().ready() || broker.parts.catalog.snapshot()->format < Format::v3)
        return answer_producer_id(*call, try_again);
    broker.new_producer([call](std::int64_t id) { answer_producer_id(*call, id < 0 ? try_again : Code::none, id); });
}

}  // namespace

Action read_init_producer_id(Reader& in) {
    const std::optional<std::string_view> name = in.nullable_string();
    const std::int32_t timeout_ms = in.i32();
    const ProducerClaim claim{std::string(name.value_or("")), in.since(3) ? in.i64() : -1,
                              in.since(3) ? in.i16() : std::int16_t{-1}};
    if (!name) return init_idempotent;
    return [claim, timeout_ms](const CallPtr& call) {
        if (const Code code = call->check_transaction(claim.name, Need::send); code != Code::none)
            return answer_producer_id(*call, code);
        if (timeout_ms <= 0 || timeout_ms > transaction_timeout_ms_max)
            return answer_producer_id(*call, Code::invalid_transaction_timeout);
        call->broker.transactions.init(claim, timeout_ms, [call](Code code, const log::Transaction& now) {
            answer_producer_id(*call, code, now.producer, now.epoch);
        });
    };
}

}  // namespace weir::kafka
