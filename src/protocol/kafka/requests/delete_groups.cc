#include "kafka/detail/broker.h"
#include "kafka/detail/shown_groups.h"
#include "kafka/requests/readers.h"

#include <map>
#include <memory>
#include <utility>

namespace weir::kafka {
namespace {

struct GroupDeletions {
    CallPtr call;
    std::map<std::string_view, Code> codes;
    std::size_t open = 1;  // entries, and the loop that proposes them

    void end_one() {
        if (--open > 0) return;
        Writer out = call->response();
        out.i32(call->throttle_ms);
        out.structs(codes, [&out](const auto& one) {
            out.string(one.first);
            out.code(one.second);
        });
        call->answer(std::move(out));
    }
};

void drop_groups(const std::shared_ptr<GroupDeletions>& all) {
    all->call->broker.groups.coordinate([all](Code refused, Coordinator* coordinator) {
        for (auto& [name, code] : all->codes) {
            if (code == Code::none) code = refused;
            if (code != Code::none) continue;
            const auto now = coordinator->describe(std::string(name), false);
            if (now && now->state != GroupState::empty) code = Code::non_empty_group;
            if (all->open > log::groups_max) code = Code::invalid_request;
            if (code != Code::none) continue;
            all->open++;
            all->call->broker.groups.drop({std::string(name)}, [all, group = name, result = &code](Code stored) {
                if (stored == Code::none) all->call->audit("drop_group", group);
                *result = stored;
                all->end_one();
            });
        }
        all->end_one();
    });
}

// A limited key must not delete offsets in streams that it does not see.
void spare_hidden_offsets(GroupDeletions& all, Tables& tables, Freshness freshness) {
    const OffsetReader offsets(*all.call, tables);
    for (auto& [name, code] : all.codes) {
        if (code != Code::none) continue;
        const Result<ShownOffsets> shown = offsets.read(name);
        if (!shown) tables.report(shown.error());
        if (!shown || !shown.value().unnamed.empty() || freshness != Freshness::current)
            code = Code::coordinator_not_available;
        else if (shown.value().has_hidden)
            code = Code::group_authorization_failed;
    }
}

}  // namespace

Action read_delete_groups(Reader& in) {
    return [names = in.strings()](const CallPtr& call) {
        const auto all = std::make_shared<GroupDeletions>(GroupDeletions{call, {}});
        for (const std::string_view name : names)
            all->codes[name] = call->check_group(name, Need::write);
        if (!call->client->caller.streams.is_limited()) return drop_groups(all);
        call->broker.catch_up([all](Freshness freshness) {
            all->call->broker.read([all, freshness](Tables& tables) {
                spare_hidden_offsets(*all, tables, freshness);
                all->call->broker.post([all] { drop_groups(all); });
            });
        });
    };
}

}  // namespace weir::kafka
