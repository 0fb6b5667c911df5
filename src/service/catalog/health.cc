#include "catalog/health.h"

#include "base/ascii.h"
#include "base/format_rules.h"
#include "base/text.h"
#include "binder/reads.h"
#include "catalog/flow_faults.h"
#include "catalog/refresh_faults.h"
#include "catalog/schema_faults.h"
#include "definitions/customer_rows.h"
#include "definitions/tables.h"
#include "planner/widening.h"
#include "record/time.h"
#include "sql/relation_statements.h"

#include <algorithm>
#include <utility>

namespace weir::catalog {
namespace {

std::string oversized_reason(const std::string& view, const apply::OversizedColumn& oversized) {
    if (oversized.is_text)
        return concat("some texts are too long for the view ", view,
                      ", so they count as NULL. The texts of a row have equal shares of 15 MiB. DELETE those events "
                      "and REBUILD the view, or replace it with one that shortens them with left()");
    const std::string& column = oversized.name;
    return concat("some groups of the view ", view, " are too large, so ",
                  column.empty() ? "they lack values or rows" : concat("its column ", column, " lacks their values"),
                  ". The limits are 4 MiB for string_agg and array_agg, 100,000 rows or 64 MiB for window functions, "
                  "16 MiB for a group's first rows, 100,000 rows or 32 MiB for json_each of one row, "
                  "and 1 million pairs or MAX PAIRS PER KEY for one key of a join, which may compare 10 times as many. "
                  "DELETE those groups' data, or replace the view with one that has smaller groups");
}

Fault stopped_flow(const apply::ViewDefinition& flow) {
    return {
        .relation = flow.name,
        .health = Health::stopped,
        .since_ms = flow.state.stopped_ms,
        .why = concat("the ", apply::flow_kind_name(flow.kind), ' ', flow.name, " has stopped: ", flow.state.reason),
        .has_no_rows = flow.state.has_no_rows};
}

// Adds the faults that a relation's own definition shows.
void own_faults(const apply::Definitions& present, std::vector<Fault>& faults) {
    for (const auto& [name, flow] : present.views) {
        for (const apply::OversizedColumn& column : flow->oversized)
            faults.push_back(
                lost_column(name, column.name, column.since_ms, oversized_reason(name, column), Fails::deletes));
        if (!flow->wrong_results.empty() && !flow->traits().is_recomputed)
            faults.push_back(lost_column(
                name, "", 0, concat(name, " may have wrong values: ", join_with(flow->wrong_results, ". Also, ")),
                Fails::omission));
        if (!flow->state.is_stopped()) continue;
        faults.push_back(stopped_flow(*flow));
        if (flow->state.has_no_rows) faults.back().why += ". Its first build did not end";
    }
}

void add_faults_of_type(const apply::Definitions& present, const apply::ViewDefinition& flow,
                        std::vector<Fault>& faults) {
    switch (flow.type) {
        case apply::FlowType::refreshed_view:
            add_refresh_faults(present, flow, faults);
            break;
        // Apply feeds these in the entry that changes their sources, so they cannot fall behind by themselves.
        case apply::FlowType::aggregation:
        case apply::FlowType::row_view:
        case apply::FlowType::derived_stream:
        case apply::FlowType::waiting_stream:
        case apply::FlowType::change_stream:
        case apply::FlowType::declared_table:
        case apply::FlowType::derived_table:
            break;
    }
}

// A flow whose statement cannot be bound may read any column.
bool is_affected(const apply::Definitions& present, const apply::ViewDefinition& flow, const Fault& fault) {
    if (fault.column.empty()) return true;
    const auto reads = apply::reads_of(flow, [&present](std::string_view name) { return present.source(name); });
    return !reads || std::ranges::any_of(reads.value(), [&fault](const sql::ColumnRead& read) {
        return same_text(relation_of_table(read.table), fault.relation) && same_text(read.column, fault.column);
    });
}

// Keeps the worst fault of each column, and of the whole relation. One that only warns can last long, so it must not
// hide that the relation is behind.
void add_fault(std::vector<Fault>& faults, Fault fault) {
    const auto known = std::ranges::find_if(
        faults, [&fault](const Fault& one) { return one.column == fault.column && one.fails == fault.fails; });
    if (known == faults.end()) {
        faults.push_back(std::move(fault));
    } else {
        fault.is_copying = known->is_copying = fault.is_copying || known->is_copying;
        if (is_worse(fault, *known)) *known = std::move(fault);
    }
    std::ranges::stable_sort(faults, is_worse);
}

template <class Value>
bool has_same_values(const NameMap<Value>& a, const NameMap<Value>& b) {
    return std::ranges::equal(a, b, {}, &Named<Value>::value, &Named<Value>::value);
}

std::string since_text(std::int64_t since_ms) {
    return since_ms == 0 ? "" : " since " + record::format_rfc3339(since_ms);
}

}  // namespace

std::string Fault::message() const {
    if (has_no_rows) return concat(relation, " has no rows to show, because ", why);
    return concat(relation, since_ms == 0 ? " is " : " has been ",
                  health == Health::stopped ? "out of date" : enum_name(health), since_text(since_ms), ", because ",
                  why);
}

std::string Fault::anonymous_message() const {
    return concat("these rows are not current: their health ", since_ms == 0 ? "is '" : "has been '", enum_name(health),
                  '\'', since_text(since_ms), ". An administrator can see the cause in sys.health");
}

Fault lost_column(std::string relation, std::string column, std::int64_t since_ms, std::string why, Fails fails) {
    Fault fault{std::move(relation), Health::incomplete, since_ms, std::move(why), std::move(column)};
    fault.fails = fails;
    return fault;
}

void add_rows_of_other_nodes(const apply::Definitions& present, std::string_view own_node, std::vector<Fault>& faults) {
    for (const auto& [name, flow] : present.views) {
        const apply::FlowState& state = flow->state;
        if (state.shown_by.empty() || state.shown_by == own_node || state.has_no_rows) continue;
        Fault& fault = faults.emplace_back(stopped_flow(*flow));
        append_all(fault.why, ". Each node has got to another point, so only node ", state.shown_by, " shows its rows");
        fault.has_no_rows = true;
    }
}

std::uint8_t packed_health(const Fault& fault, Format format) {
    if (format < since::faults_that_warn)
        return static_cast<std::uint8_t>(fault.fails >= Fails::none ? Health::behind : fault.health);
    return static_cast<std::uint8_t>(static_cast<unsigned>(fault.health) | static_cast<unsigned>(fault.fails) << 4U);
}

void unpack_health(std::uint8_t packed, Fault& fault) {
    fault.health = std::min(static_cast<Health>(packed & 0xFU), Health::stopped);
    fault.fails = std::min(static_cast<Fails>(packed >> 4U), Fails::omission);
}

bool is_worse(const Fault& a, const Fault& b) {
    if (a.health != b.health) return a.health > b.health;
    if (a.fails != b.fails) return a.fails < b.fails;
    if (a.has_no_rows != b.has_no_rows) return a.has_no_rows;
    if (a.since_ms != b.since_ms) return a.since_ms < b.since_ms;
    // One migration can concern both a flow and a column that it reads. The flow's own fault has its cure.
    if (a.health == Health::incomplete) return a.origin.empty() && !b.origin.empty();
    // A flow stops in the same entry as the one that it reads, and that one has the cause.
    return !a.origin.empty() && b.origin.empty();
}

std::string_view relation_of_table(std::string_view table) {
    for (const std::string_view suffix : {apply::changes_suffix, sql::late_suffix})
        if (table.size() > suffix.size() && same_text(table.substr(table.size() - suffix.size()), suffix))
            return table.substr(0, table.size() - suffix.size());
    return table;
}

HealthReport::Ptr HealthReport::of(std::shared_ptr<const apply::Definitions> present, Findings findings,
                                   const HealthReport* last) {
    std::vector<Fault>& faults = findings.faults;
    own_faults(*present, faults);
    add_flow_faults(*present, faults);
    const bool has_same_relations = last != nullptr && has_same_values(last->present_->views, present->views) &&
                                    has_same_values(last->present_->streams, present->streams);
    auto report = std::make_shared<HealthReport>();
    report->schemas_ = has_same_relations && last->schemas_->holds_for(*present)
                           ? last->schemas_
                           : std::make_shared<const SchemaFaults>(*present);
    faults.insert(faults.end(), report->schemas_->of_relations().begin(), report->schemas_->of_relations().end());
    for (const auto& [name, flow] : present->views)
        add_faults_of_type(*present, *flow, faults);
    if (!faults.empty()) {
        const bool is_same =
            has_same_relations && last->origins_.faults == faults && last->origins_.links == findings.links;
        report->by_relation_ =
            is_same ? last->by_relation_ : std::make_shared<const ByRelation>(follow_lineage(*present, findings));
    }
    report->present_ = std::move(present);
    report->origins_ = std::move(findings);
    return report;
}

HealthReport::ByRelation HealthReport::follow_lineage(const apply::Definitions& present, const Findings& origins) {
    ByRelation all;
    std::map<ObjectId, std::vector<Fault>*> by_id;
    for (const Fault& fault : origins.faults) {
        const auto* const stream = present.streams.find(fault.relation);
        const auto* const flow = present.views.find(fault.relation);
        if (stream == nullptr && flow == nullptr) continue;
        add_fault(*(by_id[stream != nullptr ? stream->value->id : flow->value->id] = &all[fault.relation]), fault);
    }
    // `flow` is null for a link, which passes whole events on.
    const auto pass_on = [&](ObjectId from, ObjectId to, const std::string& name, const apply::ViewDefinition* flow) {
        const auto upstream = by_id.find(from);
        if (upstream == by_id.end() || from == to) return;  // a declared table reads its own changes
        for (const Fault& fault : *upstream->second) {
            if (flow != nullptr && !is_affected(present, *flow, fault)) continue;
            add_fault(*(by_id[to] = &all[name]), {.relation = name,
                                                  .health = fault.health,
                                                  .since_ms = fault.since_ms,
                                                  .why = fault.why,
                                                  .origin = fault.origin.empty() ? fault.relation : fault.origin,
                                                  .is_copying = fault.is_copying,
                                                  .fails = fault.fails});
        }
    };
    // Links have no place in the order of flows, so each round may pass only one of them.
    const std::vector<apply::ViewPtr> flows = present.flows_in_order();
    ByRelation before;
    do {
        for (const apply::ViewPtr& flow : flows)
            for (const ObjectId source : flow->sources)
                pass_on(source, flow->id, flow->name, flow.get());
        for (const Link& link : origins.links)
            pass_on(link.from, link.to, link.to_name, nullptr);
    } while (!origins.links.empty() && std::exchange(before, all) != all);
    return all;
}

std::span<const Fault> HealthReport::faults_of(std::string_view relation) const {
    if (by_relation_ == nullptr) return {};
    const auto found = by_relation_->find(relation);
    return found == by_relation_->end() ? std::span<const Fault>() : std::span<const Fault>(found->second);
}

Fault HealthReport::worst_of(std::string_view relation) const {
    const std::span<const Fault> faults = faults_of(relation);
    return faults.empty() ? Fault() : faults.front();
}

Fault HealthReport::shown_to(const sql::StreamScope& scope, Fault fault) const {
    // It comes last among the incomplete faults, so the next one is the worst that remains.
    if (fault.fails == Fails::omission && scope.has_customers()) {
        const std::span<const Fault> all = faults_of(fault.relation);
        const auto next = std::ranges::find_if(all, [](const Fault& one) { return one.health < Health::incomplete; });
        return next == all.end() ? Fault() : *next;
    }
    if (fault.health != Health::current && apply::hides_quotes(*present_, scope, fault.relation))
        fault.why = concat("of a fault in customers' rows: ", apply::hidden_quote);
    return fault;
}

std::size_t HealthReport::count(Health health) const {
    if (by_relation_ == nullptr) return 0;
    return static_cast<std::size_t>(std::ranges::count_if(*by_relation_, [health](const auto& item) {
        return item.second.front().health == health && !item.second.front().is_expected;
    }));
}

}  // namespace weir::catalog
