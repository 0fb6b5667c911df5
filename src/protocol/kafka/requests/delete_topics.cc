#include "auth/activity.h"
#include "kafka/detail/broker.h"
#include "kafka/detail/topics.h"
#include "kafka/requests/readers.h"
#include "sql/tokens.h"

#include <utility>

namespace weir::kafka {
namespace {

struct Deleting {
    std::string_view name;  // empty: by its id
    Uuid id{};
};

Refusal refusal_of_drop(const Call& call, const Error& error) {
    // The catalog's message names them, and a limited key may not see them all. Another shard says `forbidden` then.
    if ((error.code == Errc::conflict || error.code == Errc::forbidden) && call.client->caller.streams.is_limited())
        return refusal_of(Error{Errc::conflict, "flows depend on this topic; drop them first (see sys.lineage)"});
    return error.code == Errc::not_found ? refusal_of(Code::unknown_topic_or_partition) : refusal_of(error);
}

// A stream that views read stays: no Kafka client knows of them, so none can have meant to drop them.
Refusal delete_topic(const Call& call, std::string_view name) {
    if (const Code code = call.check_topic(name, Need::admin); code != Code::none) return refusal_of(code);
    if (call.broker.is_stopping()) return {Code::request_timed_out, "the server is stopping"};
    if (!call.sees(name)) return refusal_of(Code::unknown_topic_or_partition);
    if (call.survey) {
        const FoundTopic found = call.find_topic(name, Need::admin);
        if (!found.stream) return refusal_of(found.code);
        if (const ShardId shard = found.stream->id.shard; shard != call.broker.home().id()) {
            const Status gone = change_elsewhere(call, shard, "DROP STREAM " + sql::quoted_if_needed(name));
            return gone ? Refusal() : refusal_of_drop(call, gone.error());
        }
    }
    sql::DropObject drop;
    drop.name = name;
    drop.sent.key = call.client->caller.name;
    const auto dropped = call.broker.parts.catalog.drop(drop);
    if (dropped) {
        call.audit("statement", name, "DROP STREAM " + sql::quoted_if_needed(name));
        call.broker.auth.activity().store();
        return {};
    }
    return refusal_of_drop(call, dropped.error());
}

}  // namespace

Action read_delete_topics(Reader& in) {
    std::vector<Deleting> asked = in.since(6) ? in.structs([&in] {
        return Deleting{in.string(), in.uuid()};
    })
                                              : in.array([&in] { return Deleting{in.string()}; });
    return [topics = std::move(asked)](const CallPtr& call) {
        call->broker.change([call, topics] {
            const auto by_id = call->broker.topics_by_id(*call->names());
            const auto visible = catalog::within(call->names(), call->client->caller.streams);
            Writer out = call->response();
            out.i32(call->throttle_ms);
            out.structs(topics, [&](Deleting topic) {
                const bool is_by_id = topic.name.empty() && out.since(6);
                const auto known = by_id.find(topic.id);
                if (is_by_id && known != by_id.end() && visible->stream(known->second->name) != nullptr)
                    topic.name = known->second->name;
                const Refusal refusal =
                    is_by_id && topic.name.empty() ? Refusal{Code::unknown_topic_id} : delete_topic(*call, topic.name);
                is_by_id ? out.string_or_null(topic.name) : out.string(topic.name);
                if (out.since(6)) out.uuid(topic.id);
                out.code(refusal.code);
                if (out.since(5)) out.string_or_null(refusal.message);
            });
            call->answer(std::move(out));
        });
    };
}

}  // namespace weir::kafka
