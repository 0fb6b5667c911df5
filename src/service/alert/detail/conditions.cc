#include "alert/detail/conditions.h"

#include "base/encodings.h"
#include "base/text.h"
#include "base/utf8.h"
#include "binder/tokens.h"

#include <set>
#include <string_view>
#include <utility>

namespace weir::alert {
namespace {

constexpr BuiltIn paused_condition{"sys.paused", "A sink or source is paused", Subject::server, Screen::connector,
                                   nullptr};
constexpr BuiltIn not_current_condition{"sys.not_current", "Rows are not current", Subject::relation, Screen::relation,
                                        nullptr};

Condition pause_of(const Consumer& connector) {
    const bool is_sink = connector.kind == Consumer::Kind::sink;
    const std::string text =
        concat(is_sink ? "Sink " : "Source ", connector.name, " is paused, so ",
               is_sink ? "its target gets nothing new" : "what it fills is behind", ". To continue: RESUME ",
               is_sink ? "SINK " : "SOURCE ", sql::quoted_if_needed(connector.name));
    return {paused_condition.name,
            {.object = connector.name, .text = text, .kind = is_sink ? "sink" : "source"},
            &paused_condition};
}

// The relations whose health has a cause that a condition names already.
std::set<std::string> explained_relations(const std::vector<Condition>& alerted, const Health& health) {
    std::set<std::string> relations, sources;
    for (const Condition& one : alerted) {
        if (one.name == view_stopped_alert || one.name == view_lag_alert || one.name == incomplete_alert)
            relations.insert(one.finding.object);
        if (one.name == connector_failing_alert || one.name == source_lag_alert) sources.insert(one.finding.object);
    }
    for (const Consumer& one : health.consumers)
        if (one.is_paused || sources.contains(one.name)) relations.insert(one.fills.begin(), one.fills.end());
    return relations;
}

bool needs_action(const catalog::Fault& fault) {
    return fault.health != catalog::Health::current && !fault.is_expected;
}

// Leaves out what a source has skipped or a flow has left out, because those have their own conditions.
catalog::Fault worst_unreported(const catalog::HealthReport& report, std::string_view relation) {
    for (const catalog::Fault& fault : report.faults_of(relation))
        if (fault.fails < catalog::Fails::none) return fault;
    return {};
}

}  // namespace

std::vector<Condition> conditions_without_alerts(const std::vector<Condition>& alerted, const Health& health,
                                                 const catalog::HealthReport& report, const apply::Definitions& visible,
                                                 const sql::StreamScope& scope) {
    std::vector<Condition> found;
    for (const Consumer& one : health.consumers)
        if (one.is_paused) found.push_back(pause_of(one));
    if (report.is_all_current()) return found;

    const std::set<std::string> explained = explained_relations(alerted, health);
    const auto is_visible = [&visible](std::string_view name) { return visible.stream(name) || visible.flow(name); };
    const auto add = [&](const std::string& name) {
        const catalog::Fault fault = worst_unreported(report, name);
        const bool is_inherited =
            fault.origin != name && is_visible(fault.origin) && needs_action(worst_unreported(report, fault.origin));
        if (!needs_action(fault) || is_inherited || explained.contains(name)) return;
        const std::string text = scope.is_limited() ? concat(name, ": ", fault.anonymous_message()) : fault.message();
        found.push_back({not_current_condition.name,
                         {.object = name,
                          .text = printable(cut_utf8(text, 1'000)) + '.',
                          .relation = name,
                          .kind = enum_name(fault.health)},
                         &not_current_condition});
    };
    for (const auto& [name, stream] : visible.streams)
        add(name);
    for (const auto& [name, flow] : visible.views)
        if (flow->kind == apply::FlowKind::view) add(name);
    return found;
}

Place place_of(const Condition& condition, const apply::Definitions& present) {
    const Finding& finding = condition.finding;
    const std::string own_screen = "/alerts/" + percent_encoded(condition.name);
    if (condition.built_in == nullptr) return {own_screen, "alert", condition.name};
    const std::string& relation = finding.relation.empty() ? finding.object : finding.relation;
    const auto of_relation = [&relation](const char* before, const char* after = "") {
        return Place{concat(before, percent_encoded(relation), after), "relation", relation};
    };
    switch (condition.built_in->screen) {
        case Screen::alert:
            break;
        case Screen::cluster:
            return {"/cluster"};
        case Screen::storage:
            return {"/streams?sort=-bytes"};
        case Screen::keys:
            return {"/keys"};
        case Screen::telemetry:
            return {"/manual/telemetry#opentelemetry"};
        case Screen::stream:
            return of_relation("/s/");
        case Screen::relation:
            return of_relation(present.flow(relation) != nullptr ? "/v/" : "/s/");
        case Screen::dead_letters:
            return of_relation("/dead-letters?stream=");
        case Screen::late_rows:
            return of_relation("/v/", "/late");
        case Screen::windows:
            return of_relation("/v/", "/windows");
        case Screen::connector:
            return {"/connectors", "connector", finding.object};
        case Screen::group: {
            // The object is "group/stream", and only a group's name can have a slash.
            std::string group = finding.object.substr(0, finding.object.rfind('/'));
            return {"/consumers/" + percent_encoded(group), "group", std::move(group)};
        }
    }
    return {own_screen};
}

}  // namespace weir::alert
