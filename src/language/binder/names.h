// Finds the unqualified names that probably do not mean what their author meant. Any column or alias, even of an outer
// query, comes before the member of an event, so such a name is valid SQL with another meaning.
#pragma once

#include "base/warning.h"
#include "binder/rewrite.h"
#include "syntax/change.h"
#include "syntax/tree.h"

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
struct DoubtfulName {
    Warning warning;
    // If these are set, the doubt only holds if an event of that relation has that member in its `payload`.
    std::string relation = {}, member = {};
};
using DoubtfulNames = std::vector<DoubtfulName>;

// Each doubt is listed once. A name has none if a table that `find` does not know could give it another meaning.
// `is_view`: the query is that of a flow. A text that does not parse has no doubts.
DoubtfulNames doubtful_names(std::string_view query, const FindShape& find, bool is_view = false);
// These take the trees of both dialects. All tokens must be slices of one text.
DoubtfulNames doubtful_names(const syntax::Tree& tree, const syntax::Query& query, const FindShape& find,
                             bool is_view = false);
DoubtfulNames doubtful_names(const syntax::Tree& tree, const syntax::Change& change, const FindShape& find);

}  // namespace weir::sql
