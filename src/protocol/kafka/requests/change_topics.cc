// CreateTopics, CreatePartitions and DeleteTopics.
#include "auth/activity.h"
#include "base/reason.h"
#include "binder/tokens.h"
#include "catalog/unwritten_events.h"
#include "kafka/detail/broker.h"
#include "kafka/detail/topics.h"
#include "kafka/requests/readers.h"
#include "statement/customers.h"
#include "statement/execute.h"

#include <map>
#include <memory>
#include <utility>

namespace weir::kafka {
namespace {

struct Creating {
    std::string_view name;
    std::int32_t partitions = -1;   // -1: the default
    std::int16_t replication = -1;  // every node has every partition, whatever this says
    std::size_t assignments = 0;
    std::vector<sql::ConfigChange> configs = {};
};

Refusal create_asked_topic(Call& call, Creating& topic, bool only_checks) {
    if (const Code code = call.check_topic(topic.name, Need::write); code != Code::none) return refusal_of(code);
    if (topic.assignments > 0 && (topic.partitions != -1 || topic.replication != -1))
        return {Code::invalid_request, "give either replica assignments, or partitions and a replication factor"};
    if (topic.replication == 0 || topic.replication < -1)
        return {Code::invalid_replication_factor, "the replication factor must be -1 or at least 1"};
    if (topic.assignments > 0)
        topic.partitions = static_cast<std::int32_t>(topic.assignments);
    else if (topic.partitions == -1)
        topic.partitions = call.broker.options.listener.partitions;
    Refusal refusal = create_topic(call, {topic.name, topic.partitions, topic.configs, only_checks});
    call.survey_again();
    return refusal;
}

void write_created(Writer& out, const Call& call, const Creating& topic, const Refusal& refusal) {
    const bool is_made = refusal.code == Code::none;
    const record::StreamPtr stream = is_made ? call.names()->stream(topic.name) : nullptr;
    out.string(topic.name);
    if (out.since(7)) out.uuid(stream ? call.broker.topic_id(*stream) : Uuid{});
    out.code(refusal.code);
    out.string_or_null(refusal.message);
    if (!out.since(5)) return;
    out.i32(is_made ? topic.partitions : -1);
    out.i16(static_cast<std::int16_t>(is_made ? std::ssize(call.broker.brokers(*call.client).replicas) : -1));
    out.structs(stream ? sql::topic_configs(*stream) : std::vector<sql::TopicConfig>(),
                [&out](const sql::TopicConfig& config) {
                    out.string(config.name);
                    out.string(config.value);
                    out.boolean(false);  // read-only
                    out.i8(config.is_default ? default_config : dynamic_topic_config);
                    out.boolean(false);  // sensitive
                });
}

struct Growing {
    std::string_view name;
    std::int32_t count = 0;
};

struct Deleting {
    std::string_view name;  // empty: by its id
    Uuid id{};
};

Refusal refusal_of_drop(const Call& call, const Error& error) {
    if (error.reason == Reason::is_protected) return refusal_of(error);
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
    const Status is_safe =
        statement::check_rows_stay_protected(call.broker.parts.catalog.snapshot(), call.client->caller.streams, drop);
    if (!is_safe) return refusal_of_drop(call, is_safe.error());
    const auto unwritten = catalog::count_unwritten_events(call.broker.parts.catalog, drop.name);
    const auto dropped = call.broker.parts.catalog.drop(drop);
    if (!dropped)
        return refusal_of_drop(call, statement::report_if_protected(call.broker.parts.catalog, call.broker.auth,
                                                                    call.client->caller, dropped.error()));
    catalog::report_unwritten_events(call.broker.parts.catalog, drop.name, unwritten);
    call.audit("statement", name, "DROP STREAM " + sql::quoted_if_needed(name));
    call.broker.auth.activity().store();
    return {};
}

}  // namespace

Action read_create_topics(Reader& in) {
    const auto topics = std::make_shared<std::vector<Creating>>(in.structs([&in] {
        Creating topic{in.string(), in.i32(), in.i16()};
        topic.assignments = in.structs([&in] { return std::pair{in.i32(), in.i32s()}; }).size();
        topic.configs = read_config_changes(in);
        return topic;
    }));
    in.i32();  // timeout: the response always waits until the topics exist
    return [topics, only_checks = in.boolean()](const CallPtr& call) {
        call->broker.change([=] {
            std::map<std::string_view, int> mentions;
            for (const Creating& topic : *topics)
                mentions[topic.name]++;
            Writer out = call->response();
            out.structs(*topics, [&](Creating& topic) {
                write_created(out, *call, topic,
                              mentions[topic.name] > 1 ? Refusal{Code::invalid_request, "the topic is named twice"}
                                                       : create_asked_topic(*call, topic, only_checks));
            });
            call->answer(std::move(out));
        });
    };
}

// Every node has all partitions, so the replicas that a request names do not matter.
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

Action read_delete_topics(Reader& in) {
    const auto read_topic = [&in] { return Deleting{in.string(), in.since(6) ? in.uuid() : Uuid{}}; };
    return [topics = in.since(6) ? in.structs(read_topic) : in.array(read_topic)](const CallPtr& call) {
        call->broker.change([call, topics] {
            const auto by_id = call->broker.topics_by_id(*call->names());
            const auto visible = catalog::within(call->names(), call->client->caller.streams);
            Writer out = call->response();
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
