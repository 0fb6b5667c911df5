// Sinks and sources, and what they have done so far; alerts, their states and their silences. connect/ and alert/ read
// and write the text; here it is opaque, except for the query of an alert (stored_sql.h).
#include "base/limits.h"
#include "base/number_text.h"
#include "definitions/kinds/kinds.h"
#include "definitions/stored_sql.h"

#include <cstdint>

namespace weir::apply {
namespace {

// A change must be based on the object as it is now. So two statements cannot overwrite each other, and a connector
// that was replaced cannot move its successor's position.
bool is_next_revision(const ObjectBody* present, const ObjectBody& next) {
    if (present == nullptr) return next[0] == "1";
    const auto revision = leading_number<std::uint64_t>((*present)[0]);
    return next[0] == std::to_string(revision + 1) && next[1] == (*present)[1];
}

// A kind with the members revision, id and text, where each put must have the next revision and the same id.
CatalogKind revised_kind(const char* name, const char* noun, const char* nouns, std::size_t count_max) {
    return {.name = name,
            .noun = noun,
            .nouns = nouns,
            .members = {{.name = "revision", .bytes_max = 20},
                        {.name = "id", .bytes_max = 16},
                        {.name = "text", .bytes_max = limits::mib}},
            .count_max = count_max,
            .bytes_max = 512 * limits::mib,  // out of reach: a position must never be refused for its size
            .may_follow = is_next_revision};
}

}  // namespace

CatalogKinds revised_kinds() {
    CatalogKind connector = revised_kind("connector", "sink or source", "sinks and sources", 100);
    CatalogKind alert = revised_kind("alert", "definition of an alert", "alerts", 200);
    connector.is_claimed = alert.is_claimed = true;
    alert.members.push_back(binding_member());
    // connect/ keeps them well below these limits, so that one can always be replaced.
    CatalogKind dead_letter = revised_kind("sink_dead_letter", "sink's dead letter", "dead letters of sinks", 20'000);
    dead_letter.members.back().bytes_max = 64 * limits::mib;
    const CatalogKind flow_fault{
        .name = "flow_fault",  // catalog/flow_faults.h
        .noun = "fault of a flow",
        .nouns = "faults of flows",
        .members = {{.name = "stream", .bytes_max = 20}, {.name = "partition", .bytes_max = 20}},
        .count_max = 100'000,
        .bytes_max = 64 * limits::mib,
        .is_bookkeeping = true};
    CatalogKind connector_state = revised_kind("connector_state", "connector's state", "states of connectors", 20'000);
    connector_state.is_bookkeeping = true;  // it can quote rows, but a DELETE of those asks for the rewrite itself
    return {connector,
            connector_state,
            alert,
            revised_kind("alert_state", "state of an alert", "states of alerts", 2'000),
            revised_kind("alert_silence", "silence", "alerts with silences", 1'000),
            dead_letter,
            flow_fault};
}

}  // namespace weir::apply
