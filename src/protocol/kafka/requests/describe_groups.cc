// DescribeGroups, ConsumerGroupDescribe and ListGroups. The coordinator knows the groups that have members; view.db
// also has those that only have offsets, and tells which of the empty ones still exist.
#include "binder/tokens.h"
#include "kafka/detail/broker.h"
#include "kafka/detail/shown_groups.h"
#include "kafka/requests/readers.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

namespace weir::kafka {
namespace {

using StoredGroups = std::map<std::string, GroupDescription, std::less<>>;  // each as if it were empty
using WithGroups = std::function<void(Code code, Coordinator* coordinator, const StoredGroups& stored)>;

Result<StoredGroups> read_stored_groups(Tables& tables) {
    StoredGroups all;
    const char* sql =
        "SELECT name, generation, protocol_type, name IN (SELECT name FROM main._consumer_groups) FROM main._groups";
    TRY(tables.select(sql, [&all](const std::vector<store::Value>& row) {
        const log::GroupGeneration group{std::string(row[0].text), Term(), static_cast<std::int32_t>(row[1].integer),
                                         std::string(row[2].text)};
        all.emplace(group.group, GroupDescription{GroupState::empty, group, row[3].integer != 0});
    }));
    return all;
}

void with_groups(Broker& broker, const WithGroups& then) {
    if (!broker.leadership().is_here) return then(Code::not_coordinator, nullptr, {});
    broker.read([&broker, then](Tables& tables) {
        broker.post([&broker, then, stored = read_stored_groups(tables)] {
            if (!stored) return then(Code::coordinator_not_available, nullptr, {});
            broker.groups.coordinate(
                [then, stored](Code code, Coordinator* coordinator) { then(code, coordinator, stored.value()); });
        });
    });
}

std::optional<GroupDescription> describe_group(Coordinator& coordinator, const StoredGroups& stored,
                                               std::string_view name, bool with_members) {
    std::optional<GroupDescription> now = coordinator.describe(std::string(name), with_members);
    if (now && now->state != GroupState::empty) return now;
    const auto known = stored.find(name);
    if (known == stored.end()) return std::nullopt;
    return known->second;
}

void write_description(Writer& out, std::string_view name, Code code, const std::optional<GroupDescription>& now) {
    const GroupDescription shown = now.value_or(GroupDescription{});
    const bool has_assignments = shown.state == GroupState::stable || shown.state == GroupState::reconciling;
    out.code(code);
    out.string(name);
    out.string(now ? state_name(shown.state) : code == Code::none ? "Dead" : "");
    out.string(shown.group.protocol_type);
    out.string(has_assignments ? shown.group.protocol : "");
    out.structs(shown.group.members, [&](const log::GroupMember& member) {
        out.string(member.id);
        if (out.since(4)) out.string_or_null(member.instance_id);
        out.string(member.client_id);
        out.string("/" + member.host);  // as Java prints an address, which tools expect
        out.bytes(has_assignments ? member.metadata : "");
        out.bytes(has_assignments ? member.assignment : "");
    });
    if (out.since(3)) out.i32(operations_unknown);
}

// nullopt: there is no such group of the consumer protocol.
std::optional<ConsumerDescription> describe_consumer_group(Coordinator& coordinator, const StoredGroups& stored,
                                                           std::string_view name) {
    if (auto now = coordinator.describe_consumers(std::string(name))) return now;
    const std::optional<GroupDescription> empty = describe_group(coordinator, stored, name, false);
    if (!empty || !empty->uses_consumer_protocol) return std::nullopt;
    return ConsumerDescription{GroupState::empty, empty->group.generation};
}

bool names_hidden_topics(const Call& call, const ConsumerDescription& group) {
    const sql::StreamScope& scope = call.client->caller.streams;
    if (!scope.is_limited()) return false;
    const auto is_outside = [&scope](const std::string& name) { return !scope.has(name); };
    std::set<std::string_view> matched;
    for (const ConsumerDescription::Member& member : group.members) {
        if (std::ranges::any_of(member.stored.topics, is_outside)) return true;
        for (const log::GroupTopic& stream : member.stored.streams)
            matched.insert(stream.name);
    }
    return !std::ranges::all_of(matched, [&call](std::string_view name) { return call.sees(name); });
}

void write_consumer(Writer& out, const Broker& broker, const ConsumerDescription::Member& one) {
    const log::ConsumerMember& member = one.stored;
    out.string(member.id);
    out.string_or_null(member.instance_id);
    out.string_or_null("");  // its rack
    out.i32(member.is_away ? away_epoch : member.epoch);
    out.string(member.client_id);
    out.string("/" + member.host);
    out.count(member.topics.size());
    for (const std::string& topic : member.topics)
        out.string(topic);
    out.string_or_null(member.pattern);
    for (const std::vector<AssignedTopic>* topics : {&one.assignment, &one.target}) {
        out.structs(*topics, [&](const AssignedTopic& assigned) {
            out.uuid(broker.topic_id(assigned.topic.stream, assigned.topic.created_at_ms));
            out.string(assigned.topic.name);
            out.i32s(assigned.partitions);
        });
        out.tags();
    }
    if (out.since(1)) out.i8(member.is_classic() ? 0 : 1);
}

// Admin clients ask with DescribeGroups after GROUP_ID_NOT_FOUND.
void write_consumer_group(Writer& out, const Call& call, std::string_view name, Code code,
                          const std::optional<ConsumerDescription>& now) {
    if (code == Code::none && !now) code = Code::group_id_not_found;
    if (code == Code::none && names_hidden_topics(call, *now)) code = Code::topic_authorization_failed;
    const ConsumerDescription nothing;
    const ConsumerDescription& shown = code == Code::none ? *now : nothing;
    out.code(code);
    out.string_or_null(code == Code::group_id_not_found           ? "there is no such group of the consumer protocol"
                       : code == Code::topic_authorization_failed ? "the group reads topics that this API key may not"
                                                                  : "");
    out.string(name);
    out.string(code == Code::none ? state_name(shown.state) : "");
    out.i32(shown.epoch);
    out.i32(shown.epoch);  // that of the target
    out.string(code == Code::none ? shown.assignor : "");
    out.structs(shown.members, [&](const auto& member) { write_consumer(out, call.broker, member); });
    out.i32(operations_unknown);
}

const char* group_type_name(const GroupDescription& group) {
    return group.uses_consumer_protocol ? "consumer" : "classic";
}

// An empty filter lets everything pass.
struct GroupFilter {
    std::vector<std::string_view> states, types;
};

bool passes_filter(const std::vector<std::string_view>& wanted, std::string_view word) {
    return wanted.empty() ||
           std::ranges::any_of(wanted, [word](std::string_view one) { return sql::same_word(one, word); });
}

using ListedGroups = std::map<std::string, GroupDescription>;

// Clients ask every broker and add the lists up. So an empty list is right if another node coordinates, but without a
// coordinator it would say that there are no groups.
bool is_whole_list(const Call& call, Code code, Freshness freshness) {
    const Broker& broker = call.broker;
    if (broker.home().id() == cluster::first_shard && freshness == Freshness::unknown) return false;
    if (code != Code::not_coordinator) return code == Code::none;
    const std::int32_t coordinator = call.brokers_by_shard()[cluster::first_shard].leader.id;
    return coordinator >= 0 && coordinator != broker.node_number();
}

ListedGroups list_groups(const Call& call, Coordinator& coordinator, const StoredGroups& stored,
                         const GroupFilter& filter) {
    ListedGroups listed;
    if (call.check(Need::read) != Code::none) return listed;
    const auto add = [&](const std::string& name) {
        const auto now = describe_group(coordinator, stored, name, false);
        if (now && call.client->caller.groups.has(name) && passes_filter(filter.states, state_name(now->state)) &&
            passes_filter(filter.types, group_type_name(*now)))
            listed.emplace(name, *now);
    };
    for (const std::string& name : coordinator.names())
        add(name);
    for (const auto& [name, group] : stored)
        add(name);
    return listed;
}

void answer_list(Call& call, Code code, const ListedGroups& listed) {
    Writer out = call.response(ThrottleSince{1});
    out.code(code);
    out.structs(listed, [&out](const auto& one) {
        out.string(one.first);
        out.string(one.second.group.protocol_type);
        if (out.since(4)) out.string(state_name(one.second.state));
        if (out.since(5)) out.string(group_type_name(one.second));
    });
    call.answer(std::move(out));
}

}  // namespace

Action read_describe_groups(Reader& in) {
    return [names = in.strings()](const CallPtr& call) {
        with_groups(call->broker, [call, names](Code refused, Coordinator* coordinator, const StoredGroups& stored) {
            Writer out = call->response(ThrottleSince{1});
            out.structs(names, [&](std::string_view name) {
                const Code checked = call->check_group(name), code = checked == Code::none ? refused : checked;
                auto now = code == Code::none ? describe_group(*coordinator, stored, name, true) : std::nullopt;
                if (now) hide_other_topics(*call, now->group);
                write_description(out, name, code, now);
            });
            call->answer(std::move(out));
        });
    };
}

Action read_consumer_group_describe(Reader& in) {
    return [names = in.strings()](const CallPtr& call) {
        with_groups(call->broker, [call, names](Code refused, Coordinator* coordinator, const StoredGroups& stored) {
            Writer out = call->response();
            out.structs(names, [&](std::string_view name) {
                const Code checked = call->check_group(name), code = checked == Code::none ? refused : checked;
                write_consumer_group(
                    out, *call, name, code,
                    code == Code::none ? describe_consumer_group(*coordinator, stored, name) : std::nullopt);
            });
            call->answer(std::move(out));
        });
    };
}

Action read_list_groups(Reader& in) {
    GroupFilter filter;
    if (in.since(4)) filter.states = in.strings();
    if (in.since(5)) filter.types = in.strings();
    return [filter](const CallPtr& call) {
        call->broker.catch_up([call, filter](Freshness freshness) {
            with_groups(call->broker, [=](Code code, Coordinator* coordinator, const StoredGroups& stored) {
                const bool is_whole = is_whole_list(*call, code, freshness);
                answer_list(*call, is_whole ? Code::none : Code::coordinator_load_in_progress,
                            is_whole && coordinator != nullptr ? list_groups(*call, *coordinator, stored, filter)
                                                               : ListedGroups());
            });
        });
    };
}

}  // namespace weir::kafka
