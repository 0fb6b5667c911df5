// DescribeGroups and ListGroups. The coordinator knows the groups that have members; view.db also has those that only
// have offsets, and tells which of the empty ones still exist.
#include "kafka/detail/broker.h"
#include "kafka/detail/shown_groups.h"
#include "kafka/requests/readers.h"
#include "sql/tokens.h"

#include <algorithm>
#include <map>
#include <utility>

namespace weir::kafka {
namespace {

using StoredGroups = std::map<std::string, std::string, std::less<>>;  // name, protocol type
using WithGroups = std::function<void(Code code, Coordinator* coordinator, const StoredGroups& stored)>;

Result<StoredGroups> read_stored_groups(Tables& tables) {
    StoredGroups all;
    TRY(tables.select("SELECT name, protocol_type FROM main._groups",
                      [&all](const std::vector<store::Value>& row) { all.emplace(row[0].text, row[1].text); }));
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

std::optional<GroupDescription> describe_group(const Coordinator& coordinator, const StoredGroups& stored,
                                               std::string_view name, bool with_members) {
    std::optional<GroupDescription> now = coordinator.describe(std::string(name), with_members);
    if (now && now->state != GroupState::empty) return now;
    const auto known = stored.find(name);
    if (known == stored.end()) return std::nullopt;
    return GroupDescription{GroupState::empty, {known->first, {}, 0, known->second}};
}

void write_description(Writer& out, std::string_view name, Code code, const std::optional<GroupDescription>& now) {
    const GroupDescription shown = now.value_or(GroupDescription{});
    const bool is_stable = shown.state == GroupState::stable;
    out.code(code);
    out.string(name);
    out.string(now ? state_name(shown.state) : code == Code::none ? "Dead" : "");
    out.string(shown.group.protocol_type);
    out.string(is_stable ? shown.group.protocol : "");
    out.structs(shown.group.members, [&](const log::GroupMember& member) {
        out.string(member.id);
        if (out.since(4)) out.string_or_null(member.instance_id);
        out.string(member.client_id);
        out.string("/" + member.host);  // as Java prints an address, which tools expect
        out.bytes(is_stable ? member.metadata : "");
        out.bytes(is_stable ? member.assignment : "");
    });
    if (out.since(3)) out.i32(operations_unknown);
}

using ListedGroups = std::map<std::string, GroupDescription>;

// Clients ask every broker and add the lists up. So an empty list is right if another node coordinates, but without a
// coordinator it would say that there are no groups.
bool is_whole_list(const Call& call, Code code, Freshness freshness) {
    const Broker& broker = call.broker;
    if (broker.home().ready() && broker.parts.catalog.snapshot()->format < Format::v3) return true;
    if (broker.home().id() == cluster::first_shard && freshness == Freshness::unknown) return false;
    if (code != Code::not_coordinator) return code == Code::none;
    const std::int32_t coordinator = call.brokers_by_shard()[cluster::first_shard].leader.id;
    return coordinator >= 0 && coordinator != broker.node_number();
}

ListedGroups list_groups(const Call& call, const Coordinator& coordinator, const StoredGroups& stored,
                         const std::vector<std::string_view>& states) {
    ListedGroups listed;
    if (call.check(Need::read) != Code::none) return listed;
    const auto add = [&](const std::string& name) {
        const auto now = describe_group(coordinator, stored, name, false);
        const auto is_it = [&](std::string_view state) { return sql::same_word(state, state_name(now->state)); };
        if (now && call.client->caller.groups.has(name) && (states.empty() || std::ranges::any_of(states, is_it)))
            listed.emplace(name, *now);
    };
    for (const std::string& name : coordinator.names())
        add(name);
    for (const auto& [name, type] : stored)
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

Action read_list_groups(Reader& in) {
    return [states = in.since(4) ? in.strings() : std::vector<std::string_view>()](const CallPtr& call) {
        call->broker.catch_up([call, states](Freshness freshness) {
            with_groups(call->broker, [=](Code code, Coordinator* coordinator, const StoredGroups& stored) {
                const bool is_whole = is_whole_list(*call, code, freshness);
                answer_list(*call, is_whole ? Code::none : Code::coordinator_load_in_progress,
                            is_whole && coordinator != nullptr ? list_groups(*call, *coordinator, stored, states)
                                                               : ListedGroups());
            });
        });
    };
}

}  // namespace weir::kafka
