// Whether the definition in a file is the one that a flow has. Expressions are compared as trees (same_sql.h). The
// flow's name, the clauses that say how to create or replace it, and what the server adds to a definition do not count.
//
// `stored` comes from stored_view(), and `wanted` from parse(). A stored flow has the bare names of members written out
// unless it is a row view, so call write_members() for `wanted` first.
#pragma once

#include "sql/flow.h"
#include "sql/view_statements.h"

#include <cstdint>

namespace weir::sql {

enum class ViewDifference : std::uint8_t {
    none,
    columns,  // it has the same groups, and only its SELECT list differs. A row view never gets this answer
    rows,
};

// `has_bare_members`: a source of a row view has a `payload`, so the letter case of names counts.
ViewDifference view_difference(const CreateView& stored, const CreateView& wanted, bool has_bare_members = true);

// These compare one item of each of two views that group a stream.
bool has_same_expression(const CreateView& stored, const ViewItem& stored_item, const CreateView& wanted,
                         const ViewItem& wanted_item);
// A column without an alias is named after its text, so it keeps its stored name if only the spelling differs.
bool has_same_name(const CreateView& stored, const ViewItem& stored_item, const ViewItem& wanted_item);

// Compares the terms of GROUP BY in their order, except the bounds of the window.
bool has_same_group_terms(const CreateView& stored, const CreateView& wanted);

// Compares what follows AS in a derived stream or table, except RETAIN, MAX and FROM NOW.
bool is_same_flow(const FlowQuery& stored, const FlowQuery& wanted);

}  // namespace weir::sql
