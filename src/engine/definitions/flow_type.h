// The types of flows, and what each type implies.
//
// Code that treats types differently switches over FlowType without a default, so that the compiler names every place
// where a new type needs a decision. Code that depends on a property shared by several types reads it from FlowTraits.
#pragma once

#include <cstdint>

namespace weir::apply {

// What a flow gives to its readers. Stored in checkpoints and sent between nodes, so the values never change.
enum class FlowKind : std::uint8_t { view = 0, stream = 1, table = 2 };

constexpr const char* flow_kind_name(FlowKind kind) {
    return kind == FlowKind::view ? "view" : kind == FlowKind::stream ? "stream" : "table";
}

// How a flow is computed. flow_type() in planner/flow_plan.h derives it from the definition, and it is never stored.
enum class FlowType : std::uint8_t {
    aggregation,     // a view that groups the events of one stream
    row_view,        // a view with a tree of steps
    refreshed_view,  // a view with REFRESH EVERY
    derived_stream,  // a stream whose SELECT handles each event when it arrives
    waiting_stream,  // a stream whose events wait for later ones, in a join of two streams or in OVER
    declared_table,  // a table without a SELECT
    derived_table,   // a table that a stream feeds
    change_stream,   // a stream of the changes of a view or a table
};

struct FlowTraits {
    FlowKind kind;
    // Its rows follow from the present rows of its sources (sql/row_plan.h). Other flows join a row only once, when an
    // event arrives.
    bool follows_rows = false;
    // The leader computes all its rows again with a query. Apply does not feed it, and it has no state to build.
    bool is_recomputed = false;
};

constexpr FlowTraits traits_of(FlowType type) {
    switch (type) {
        case FlowType::aggregation:
            return {.kind = FlowKind::view};
        case FlowType::row_view:
            return {.kind = FlowKind::view, .follows_rows = true};
        case FlowType::refreshed_view:
            return {.kind = FlowKind::view, .follows_rows = true, .is_recomputed = true};
        case FlowType::derived_stream:
        case FlowType::waiting_stream:
        case FlowType::change_stream:
            return {.kind = FlowKind::stream};
        case FlowType::declared_table:
        case FlowType::derived_table:
            return {.kind = FlowKind::table};
    }
    return {.kind = FlowKind::view};
}

}  // namespace weir::apply
