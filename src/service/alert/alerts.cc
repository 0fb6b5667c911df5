// What operators see of alerts: sys.alerts, sys.conditions and metrics. Every node computes them from its copy of the
// catalog.
#include "alert/alerts.h"

#include "alert/detail/conditions.h"
#include "alert/detail/watcher.h"
#include "base/json.h"
#include "cluster/shard_calls.h"
#include "definitions/customer_rows.h"
#include "definitions/plain_view.h"
#include "record/time.h"
#include "statement/visible.h"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

namespace weir::alert {
namespace {

struct AlertStatus {
    State state;  // of all nodes together
    Silences silences;
    const BuiltIn* built_in = nullptr;
    std::optional<Definition> definition = std::nullopt;
};

std::vector<AlertStatus> alert_statuses(const Parts& parts, const Watcher& watcher, const apply::ObjectMap& objects) {
    Watcher::Texts texts = *watcher.unlogged();
    for (const std::string& name : stored_names(objects, state_kind))
        texts.try_emplace(name, find_object(objects, state_kind, name).text);
    std::map<std::string, State> states;  // by id
    for (const auto& [name, text] : texts) {
        State one = decode_state(text);
        State& all = states[name.substr(0, name.find('@'))];
        all.instances.merge(one.instances);
        all.outbox.insert(all.outbox.end(), one.outbox.begin(), one.outbox.end());
        all.past.insert(all.past.end(), one.past.begin(), one.past.end());
        all.delivery_error = std::max(all.delivery_error, one.delivery_error);
        all.warnings += one.warnings;
        all.resolved_ms = std::max(all.resolved_ms, one.resolved_ms);
    }
    std::vector<AlertStatus> statuses;
    const auto add = [&](const std::string& id, const std::string& silence_id, const std::string& name,
                         const std::string& connection) -> AlertStatus& {
        statuses.push_back(
            {std::move(states[id]), decode_silences(find_object(objects, silence_kind, silence_id).text)});
        statuses.back().state.alert = name;
        statuses.back().state.connection = connection;
        return statuses.back();
    };
    for (const Definition& one : definitions_in(objects))
        add(one.id, one.silence_id, one.said.name, one.said.connection).definition = one;
    const std::string to = parts.reloadable().settings.to;
    for (const BuiltIn& one : built_in_alerts())
        add(one.name, one.name, one.name, to).built_in = &one;
    return statuses;
}

using query::text_or_null;

query::OwnedValue time_or_null(std::int64_t ms) {
    return {ms == 0 ? store::ValueType::null : store::ValueType::integer, ms, 0, {}};
}

std::string clauses_json(const sql::ChangeAlert& said) {
    return json_text({{"query", said.query},
                      {"each", said.each},
                      {"every", record::format_duration(said.every_ms)},
                      {"for", said.for_ms > 0 ? record::format_duration(said.for_ms) : ""},
                      {"form", json_or_null(said.form)}});
}

std::vector<query::OwnedValue> alert_row(const AlertStatus& status, const std::string& object, std::int64_t now_ms) {
    const State& state = status.state;
    const auto at = state.instances.find(object);
    const Instance* const found = at == state.instances.end() ? nullptr : &at->second;
    const std::int64_t until_ms = silenced_until_ms(status.silences, object);
    return {text_or_null(state.alert),
            text_or_null(object),
            text_or_null(found == nullptr   ? "ok"
                         : found->is_firing ? "firing"
                                            : "pending"),
            time_or_null(found != nullptr ? found->since_ms
                         : object.empty() ? state.resolved_ms
                                          : 0),
            text_or_null(found != nullptr ? found->finding.text : ""),
            text_or_null(state.connection),
            time_or_null(until_ms > now_ms ? until_ms : 0),
            query::number_or_null(std::ssize(state.outbox)),
            text_or_null(state.delivery_error),
            text_or_null(status.built_in != nullptr ? status.built_in->about : ""),
            text_or_null(status.definition ? status.definition->key : ""),
            text_or_null(status.definition ? status.definition->statement() : ""),
            text_or_null(status.definition ? json_text(OrderedJson(status.definition->reads)) : ""),
            text_or_null(status.definition ? clauses_json(status.definition->said) : ""),
            text_or_null(state.warnings)};
}

// Leaves only what is about the streams and views that a limited key sees.
void limit_built_in(AlertStatus& status, const catalog::CatalogSnapshot& visible) {
    const auto is_hidden = [&visible](const std::string& name) { return !visible.stream(name) && !visible.flow(name); };
    std::erase_if(status.state.instances, [&](const auto& item) { return is_hidden(item.second.finding.relation); });
    std::erase_if(status.silences, [&](const auto& item) { return !item.first.empty() && is_hidden(item.first); });
    std::erase_if(status.state.past, [&](const PastFiring& one) { return is_hidden(one.relation); });
    status.state.outbox.clear();
    status.state.delivery_error.clear();
    status.state.resolved_ms = 0;
}

// The errors of flows, sinks and sources can quote a row. A source of many tables has no relation.
void hide_quoted_rows(const catalog::CatalogSnapshot& all, const sql::StreamScope& scope, Finding& finding) {
    if (!scope.is_for_no_customer()) return;
    const std::string& relation = finding.relation.empty() ? finding.object : finding.relation;
    if (finding.kind == "source" ? apply::has_any_customer_rows(*all.objects)
                                 : apply::hides_quotes(all, scope, relation))
        finding.text = concat(finding.object, " needs attention: ", apply::hidden_quote, '.');
}

// An alert's messages and objects are the rows of its query. System tables and those of other shards can have any rows.
// If no shard has customers' rows, the query asks with a scope for all customers (statement/reading/gather.cc).
bool shows_customer_rows(const Parts& parts, const catalog::CatalogSnapshot& all, const Definition& alert) {
    return (cluster::is_sharded(parts.statements.shards) || apply::has_any_customer_rows(*all.objects)) &&
           std::ranges::any_of(
               statement::tables_behind(alert.said.query, *all.objects), [&all](const std::string& table) {
                   return all.source(table) != nullptr ? apply::has_customer_rows(all, table, apply::Shown::rows)
                                                       : !apply::find_plain_view(*all.objects, table);
               });
}

std::vector<AlertStatus> visible_statuses(const Parts& parts, const Watcher& watcher, const sql::StreamScope& scope) {
    const auto all = parts.statements.catalog.snapshot(), visible = catalog::within(all, scope);
    std::vector<AlertStatus> statuses;
    for (AlertStatus& status : alert_statuses(parts, watcher, *all->objects)) {
        if (status.definition && !status.definition->is_visible(scope, *visible)) continue;
        if (status.definition && scope.is_for_no_customer() && shows_customer_rows(parts, *all, *status.definition))
            continue;
        if (status.built_in != nullptr)
            for (auto& [object, instance] : status.state.instances)
                hide_quoted_rows(*all, scope, instance.finding);
        if (status.built_in != nullptr && scope.is_limited()) {
            if (status.built_in->subject != Subject::relation) continue;
            limit_built_in(status, *visible);
        }
        statuses.push_back(std::move(status));
    }
    return statuses;
}

query::OwnedRows firing_rows(const Parts& parts, const Watcher& watcher, const sql::StreamScope& scope) {
    query::OwnedRows rows;
    for (const AlertStatus& status : visible_statuses(parts, watcher, scope)) {
        const auto add = [&](const std::string& object, std::int64_t since_ms, std::int64_t resolved_ms) {
            rows.push_back({text_or_null(status.state.alert), text_or_null(object), time_or_null(since_ms),
                            time_or_null(resolved_ms)});
        };
        for (const PastFiring& one : status.state.past)
            add(one.object, one.since_ms, one.resolved_ms);
        for (const auto& [object, instance] : status.state.instances)
            if (instance.is_firing) add(object, instance.since_ms, 0);
    }
    return rows;
}

// A row for each object that is pending, firing or silenced, and one for each alert that has no such object.
query::OwnedRows alert_rows(const Parts& parts, const Watcher& watcher, const sql::StreamScope& scope) {
    const std::int64_t now_ms = parts.statements.clock.wall_ms();
    query::OwnedRows rows;
    for (const AlertStatus& status : visible_statuses(parts, watcher, scope)) {
        std::set<std::string> objects;
        for (const auto& [object, instance] : status.state.instances)
            objects.insert(object);
        for (const auto& [object, until_ms] : status.silences)
            if (until_ms > now_ms) objects.insert(object);
        if (status.state.instances.empty()) objects.insert("");
        for (const std::string& object : objects)
            rows.push_back(alert_row(status, object, now_ms));
    }
    return rows;
}

// What the alerts find now. `health` is current_health().
std::vector<Condition> alerted_conditions(const Parts& parts, const Watcher& watcher, const Health& health,
                                          const sql::StreamScope& scope) {
    const std::int64_t now_ms = parts.statements.clock.wall_ms();
    const auto objects = parts.statements.catalog.snapshot()->objects;
    const auto silences_of = [&objects](const BuiltIn& one) {
        return decode_silences(find_object(*objects, silence_kind, one.name).text);
    };
    std::vector<Condition> all;
    for (const AlertStatus& status : visible_statuses(parts, watcher, scope)) {
        if (status.built_in != nullptr && status.built_in->onset != Onset::lasting) continue;
        const Silences silences = status.built_in != nullptr ? silences_of(*status.built_in) : status.silences;
        for (const auto& [object, instance] : status.state.instances)
            if (instance.is_firing)
                all.push_back({status.state.alert, instance.finding, status.built_in,
                               silenced_until_ms(silences, object) > now_ms});
    }
    for (const BuiltIn& one : built_in_alerts()) {
        if (one.onset == Onset::lasting) continue;
        const Silences silences = silences_of(one);
        for (const Finding& finding : one.check(health, {}).value_or(std::vector<Finding>()))
            all.push_back({one.name, finding, &one, silenced_until_ms(silences, finding.object) > now_ms});
    }
    return all;
}

// Scripts that act on sys.conditions rely on a silence to empty it, so the silenced conditions have their own table.
query::OwnedRows condition_rows(const Parts& parts, const Watcher& watcher, const sql::StreamScope& scope,
                                bool are_silenced) {
    const Health health = current_health(parts, scope);
    const catalog::HealthReport::Ptr report = parts.statements.catalog.health();
    const auto visible = catalog::within(report->definitions(), scope);
    std::vector<Condition> all = alerted_conditions(parts, watcher, health, scope);
    for (Condition& one : conditions_without_alerts(all, health, *report, *visible, scope))
        all.push_back(std::move(one));
    query::OwnedRows rows;
    for (Condition& one : all) {
        if (one.is_silenced != are_silenced) continue;
        if (one.built_in != nullptr) hide_quoted_rows(*report->definitions(), scope, one.finding);
        const Place place = place_of(one, *visible);
        rows.push_back({text_or_null(one.name), text_or_null(one.finding.object), text_or_null(one.finding.kind),
                        text_or_null(one.finding.text),
                        text_or_null(one.built_in != nullptr ? one.built_in->about : ""), text_or_null(place.link),
                        text_or_null(place.subject_kind), text_or_null(place.subject)});
    }
    return rows;
}

query::OwnedRows disk_rows(const Parts& parts, const Watcher& watcher) {
    const auto forecast = watcher.disk_forecast();
    if (forecast == nullptr) return {};
    const auto whole = [](std::optional<double> number) {
        return number ? query::number_or_null(std::llround(*number)) : query::OwnedValue();
    };
    OrderedJson growing = OrderedJson::array();
    for (const DiskForecast::Growth& one : forecast->growing)
        growing.push_back({{"name", one.name}, {"kind", one.kind}, {"bytes_per_day", std::llround(one.bytes_per_day)}});
    query::OwnedValue days_left, full_at;
    if (const std::optional<double> days = forecast->days_left) {
        days_left = {store::ValueType::real, 0, std::floor(*days * 10) / 10, {}};
        full_at = time_or_null(parts.statements.clock.wall_ms() + std::llround(*days * 86'400'000));
    }
    return {{text_or_null(parts.node), whole(forecast->free_bytes), whole(forecast->bytes_per_day), days_left, full_at,
             text_or_null(json_text(growing)), text_or_null(forecast->advice)}};
}

// The groups of a user's alert are only counted, because there can be many, and their names contain event data.
std::vector<obs::Metrics::Sample> condition_samples(const Parts& parts, const Watcher& watcher) {
    std::map<obs::Labels, double> counts;
    for (const BuiltIn& one : built_in_alerts())
        counts[{{"name", one.name}}] = 0;
    for (const Condition& one : alerted_conditions(parts, watcher, current_health(parts, {}), {})) {
        if (one.is_silenced) continue;
        obs::Labels labels{{"name", one.name}};
        if (one.built_in != nullptr) labels["object"] = one.finding.object;
        if (one.built_in != nullptr && one.built_in->subject == Subject::own_node && one.finding.object == parts.node)
            labels["local"] = "true";
        if (!one.finding.kind.empty()) labels["kind"] = one.finding.kind;
        ++counts[labels];
    }
    std::vector<obs::Metrics::Sample> samples;
    samples.reserve(counts.size());
    for (const auto& [labels, count] : counts)
        samples.push_back({labels, count});
    return samples;
}

void register_alert_metrics(const Parts& parts, const Watcher& watcher) {
    using Samples = std::vector<obs::Metrics::Sample>;
    const auto statuses = [&parts, &watcher] {
        return alert_statuses(parts, watcher, *parts.statements.catalog.snapshot()->objects);
    };
    parts.metrics.on_scrape("weir_condition", "Above 0 for each finding of an alert in sys.conditions.", false,
                            [&parts, &watcher] { return condition_samples(parts, watcher); });
    parts.metrics.on_scrape("weir_alerts_firing", "Objects for which an alert fires.", false, [statuses] {
        Samples samples;
        for (const AlertStatus& status : statuses()) {
            const auto fires = [](const auto& item) { return item.second.is_firing; };
            const auto firing = std::ranges::count_if(status.state.instances, fires);
            samples.push_back({{{"alert", status.state.alert}}, static_cast<double>(firing)});
        }
        return samples;
    });
    parts.metrics.on_scrape("weir_disk_full_in_seconds",
                            "Time until the disk is full, at the rate of the last days. Absent if it does not fill.",
                            false, [&watcher] {
                                const auto forecast = watcher.disk_forecast();
                                if (forecast == nullptr || !forecast->days_left) return Samples();
                                return Samples{{{}, std::round(*forecast->days_left * 86'400)}};
                            });
    parts.metrics.on_scrape("weir_alert_messages_waiting", "Messages of alerts that are not delivered yet.", false,
                            [statuses] {
                                Samples samples(1);
                                for (const AlertStatus& status : statuses())
                                    samples[0].value += static_cast<double>(status.state.outbox.size());
                                return samples;
                            });
}

}  // namespace

Alerts::Alerts(Parts parts) : parts_(std::move(parts)), watcher_(std::make_unique<Watcher>(parts_)) {
    register_alert_metrics(parts_, *watcher_);
}

Alerts::~Alerts() = default;

void Alerts::start() {
    watcher_->start();
}

void Alerts::stop() {
    watcher_->stop();
}

std::vector<query::ServerTable> Alerts::tables(const std::function<const Alerts&()>& alerts) {
    const auto within = [alerts](const sql::StreamScope& scope) {
        return alert_rows(alerts().parts_, *alerts().watcher_, scope);
    };
    const auto firings = [alerts](const sql::StreamScope& scope) {
        return firing_rows(alerts().parts_, *alerts().watcher_, scope);
    };
    const auto conditions = [&alerts](const char* name, bool are_silenced) -> query::ServerTable {
        const auto rows = [alerts, are_silenced](const sql::StreamScope& scope) {
            return condition_rows(alerts().parts_, *alerts().watcher_, scope, are_silenced);
        };
        return {name, query::RowsFrom::every_shard,
                query::typed_columns("name TEXT, object TEXT, kind TEXT, message TEXT, about TEXT, link TEXT, "
                                     "subject_kind TEXT, subject TEXT"),
                [rows] { return rows({}); }, rows};
    };
    return {{"sys.alerts", query::RowsFrom::every_shard,
             query::typed_columns(
                 "name TEXT, object TEXT, state TEXT, since TIMESTAMP, message TEXT, connection TEXT, silenced_until "
                 "TIMESTAMP, undelivered INTEGER, delivery_error TEXT, about TEXT, key TEXT, statement TEXT, reads "
                 "JSON, clauses JSON, warnings TEXT"),
             [within] { return within({}); }, within},
            {"sys.alert_firings", query::RowsFrom::every_shard,
             query::typed_columns("name TEXT, object TEXT, since TIMESTAMP, resolved_at TIMESTAMP"),
             [firings] { return firings({}); }, firings},
            conditions("sys.conditions", false),
            conditions("sys.silenced_conditions", true),
            {"sys.disk", query::RowsFrom::this_node,
             query::typed_columns("node TEXT, free_bytes INTEGER, bytes_per_day INTEGER, days_left REAL, full_at "
                                  "TIMESTAMP, growing JSON, advice TEXT"),
             [alerts] { return disk_rows(alerts().parts_, *alerts().watcher_); }}};
}

}  // namespace weir::alert
