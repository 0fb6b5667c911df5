#include "alert/detail/transitions.h"

#include "base/json.h"
#include "base/text.h"
#include "connection/webhook.h"
#include "record/time.h"

#include <algorithm>
#include <map>
#include <string_view>
#include <utility>

namespace weir::alert {
namespace {

// Events come from outside. In a chat, `<!channel>` or `@all` in one would notify everybody.
std::string for_chat(std::string_view text) {
    std::string escaped;
    for (const char c : text) {
        escaped += c == '&' ? "&amp;" : c == '<' ? "&lt;" : c == '>' ? "&gt;" : std::string(1, c);
        if (c == '@') escaped += "\u200b";
    }
    return escaped;
}

// `state` as the body has it, and `heading` as the text has it.
Message make_message(const std::string& alert, const char* state, const char* heading, const Instance& instance,
                     const Moment& moment) {
    const Finding& finding = instance.finding;
    const std::string id = "alert_" + catalog::random_id();
    const std::string text = concat(heading, ' ', moment.label.empty() ? "" : moment.label + ": ", alert,
                                    finding.object.empty() ? "" : " (" + finding.object + ")", ": ", finding.text);
    return {id,
            json_text({{"text", for_chat(text)},
                       {"id", id},
                       {"alert", alert},
                       {"object", finding.object.empty() ? OrderedJson() : OrderedJson(finding.object)},
                       {"state", state},
                       {"since", record::format_rfc3339(instance.since_ms)},
                       {"at", record::format_rfc3339(moment.now_ms)},
                       {"node", moment.node},
                       {"message", finding.text},
                       {"rows", json_or_null(finding.rows)}}),
            moment.now_ms};
}

Message resolved_message(const std::string& alert, const Instance& instance, const Moment& moment) {
    const auto lasted_ms = static_cast<double>(std::max<std::int64_t>(moment.now_ms - instance.since_ms, 0));
    const Finding finding{instance.finding.object, "Resolved after " + people_duration_ms(lasted_ms) + "."};
    return make_message(alert, "resolved", "[RESOLVED]", {finding, instance.since_ms}, moment);
}

}  // namespace

std::vector<Transition> advance(State& state, const std::vector<Finding>& findings, std::int64_t for_ms,
                                const Moment& moment) {
    std::vector<Transition> transitions;
    std::erase_if(state.instances, [&](const auto& item) {
        if (std::ranges::count(findings, item.first, &Finding::object) > 0) return false;
        const Instance& gone = item.second;
        if (gone.is_announced) state.outbox.push_back(resolved_message(state.alert, gone, moment));
        if (gone.is_firing) {
            transitions.push_back({false, gone.finding});
            state.resolved_ms = moment.now_ms;
        }
        return true;
    });
    for (const Finding& finding : findings) {
        if (state.instances.size() >= instances_max && !state.instances.contains(finding.object)) continue;
        Instance& instance =
            state.instances.try_emplace(finding.object, Instance{finding, moment.now_ms}).first->second;
        const bool fires = !instance.is_firing && (for_ms == 0 || moment.now_ms - instance.since_ms >= for_ms);
        // Otherwise the text stays, or each check would be a write to the log.
        if (fires || finding.is_failure != instance.finding.is_failure) instance.finding = finding;
        if (fires) transitions.push_back({true, finding});
        instance.is_firing = instance.is_firing || fires;
    }
    return transitions;
}

bool announce(State& state, const Silences& silences, const Moment& moment) {
    const std::size_t before = state.outbox.size();
    for (auto& [object, instance] : state.instances) {
        if (!instance.is_firing || instance.is_announced || state.connection.empty()) continue;
        if (silenced_until_ms(silences, object) > moment.now_ms) continue;
        instance.is_announced = true;
        state.outbox.push_back(make_message(state.alert, "firing", "[FIRING]", instance, moment));
    }
    return state.outbox.size() > before;
}

std::size_t trim_outbox(State& state, std::int64_t now_ms) {
    std::size_t bytes = 0;
    for (const Message& message : state.outbox)
        bytes += message.body.size();
    std::size_t dropped = 0;
    for (const Message& message : state.outbox) {
        if (!state.connection.empty() && bytes <= outbox_bytes_max && now_ms - message.at_ms < message_age_ms_max)
            break;
        bytes -= message.body.size();
        ++dropped;
    }
    state.outbox.erase(state.outbox.begin(), state.outbox.begin() + static_cast<std::ptrdiff_t>(dropped));
    return dropped;
}

Message test_message(const Moment& moment) {
    return make_message("sys.test", "test", "[TEST]", {{"", "Alerts of Weirhouse arrive here."}, moment.now_ms},
                        moment);
}

std::string body_for(const connection::Connection& webhook, const Message& message) {
    if (webhook.alert_body.empty()) return message.body;
    const OrderedJson members = json_or_null(message.body);
    std::map<std::string, std::string> values;
    for (const auto& member : members.items())
        values[member.key()] = json_text(member.value());
    values["action"] = values["state"] == R"("resolved")" ? R"("resolve")" : R"("trigger")";
    const Result<std::string> body = connection::fill_alert_body(webhook, std::move(values));
    return body ? body.value() : message.body;  // the settings were checked
}

}  // namespace weir::alert
