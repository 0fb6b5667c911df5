#include "kafka/detail/broker.h"
#include "kafka/requests/readers.h"

#include <utility>

namespace weir::kafka {
namespace {

struct Coordinated {
    Code code = Code::none;
    std::string message = {};
    BrokerNode node = {-1, {}};
};

Coordinated coordinator_of(const Call& call, std::string_view key, bool is_group, const Brokers& brokers) {
    // Some clients look up the empty name, and only fail when they use it.
    if (is_group && call.check_group(key) == Code::group_authorization_failed)
        return {Code::group_authorization_failed, "this API key may not use the group"};
    if (!is_group && call.check_transaction(key, Need::any) == Code::transactional_id_authorization_failed)
        return {Code::transactional_id_authorization_failed,
                "this API key may only use transactional ids that match its groups"};
    const Format in_force = call.broker.parts.catalog.snapshot()->format;
    const Status format = is_group ? require_format(in_force, Format::v3, "a consumer group")
                                   : require_format(in_force, Format::v4, "a transaction");
    if (brokers.leader.id < 0 || !call.broker.home().ready())
        return {Code::coordinator_not_available, "there is no leader with a Kafka port now"};
    if (!format) return {Code::coordinator_not_available, format.error().detail};
    return {Code::none, "", brokers.leader};
}

}  // namespace

Action read_find_coordinator(Reader& in) {
    std::vector<std::string_view> asked;
    if (!in.since(4)) asked.push_back(in.string());
    const bool is_group = !in.since(1) || in.i8() == 0;
    if (in.since(4)) asked = in.strings();
    return [is_group, keys = std::move(asked)](const CallPtr& call) {
        const Brokers brokers = call->brokers_by_shard()[cluster::first_shard];
        Writer out = call->response();
        const auto write = [&](std::string_view key) {
            const Coordinated found = coordinator_of(*call, key, is_group, brokers);
            const auto write_code = [&] {
                out.code(found.code);
                if (out.since(1)) out.string_or_null(found.message);
            };
            out.since(4) ? out.string(key) : write_code();
            out.i32(found.node.id);
            out.string(found.node.address.host);
            out.i32(found.node.id < 0 ? -1 : found.node.address.port);
            if (out.since(4)) write_code();
        };
        if (out.since(1)) out.i32(call->throttle_ms);
        out.since(4) ? out.structs(keys, write) : write(keys.front());
        call->answer(std::move(out));
    };
}

}  // namespace weir::kafka
