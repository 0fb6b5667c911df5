// Finds the unqualified names that probably do not mean what their author meant. Any column or alias, even of an outer
// query, comes before the member of an event, so such a name is valid SQL with another meaning.
#pragma once

#include "base/warning.h"
#include "binder/rewrite.h"
#include "syntax/change.h"
#include "syntax/tree.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {

// Its code is one of these:
// - hidden_member: the name hides a member of a stream in the same or a nearer scope.
// - self_comparison: it makes both sides of a comparison the same column or parameter.
// - outer_result: it makes the result of an IN subquery read only outer columns. In an UPDATE or DELETE, also:
// - outer_name: a subquery selects it as its one value, and it is an outer column.
// - unbound_condition: it hides a member, and its condition then says nothing about that stream's events.
// - misleading_syntax: no condition connects a JOIN with the tables before it, or a table with a change's target.
struct DoubtfulName {
    Warning warning;
    // If these are set, the doubt only holds if an event of that relation has that member in its `payload`.
    std::string relation = {}, member = {};
    bool needs_several_matches = false;  // it only holds if a row of the change's target has several matches
};
using DoubtfulNames = std::vector<DoubtfulName>;

// What runs a query. That decides what some of its names mean.
enum class RunBy : std::uint8_t {
    query,
    row_view,
    // A derived stream or table, or a view that only groups a stream. There a member comes before an alias in ON, in
    // WHERE, and inside an expression of GROUP BY.
    event_flow,
};

// Each doubt is listed once. A name has none if a table that `find` does not know could give it another meaning.
// A text that does not parse has no doubts.
DoubtfulNames doubtful_names(std::string_view query, const FindShape& find, RunBy run_by = RunBy::query);
// These take the trees of both dialects. All tokens must be slices of one text.
DoubtfulNames doubtful_names(const syntax::Tree& tree, const syntax::Query& query, const FindShape& find,
                             RunBy run_by = RunBy::query);
DoubtfulNames doubtful_names(const syntax::Tree& tree, const syntax::Change& change, const FindShape& find);

// Returns the members that the query reads by bare names, with the code misspelt_member and no text. Unlike the other
// doubts, such a one only holds if no event has the member.
DoubtfulNames bare_members(const syntax::Tree& tree, const syntax::Query& query, const FindShape& find, RunBy run_by);

}  // namespace weir::sql
