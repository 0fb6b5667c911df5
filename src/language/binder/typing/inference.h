// The type of an expression, from the types of its operands and the table of functions. Private to binder/.
#pragma once

#include "binder/typing/typed_tree.h"

#include <functional>
#include <vector>

namespace weir::sql::binder {

// Calls `step` for each node, operands first, after it has inferred the node's type. The operands of a sum are its
// terms. `before` sees a node before its operands.
void walk_typed(TypedTree& typed, Node& node, const std::function<void(Node&)>& step,
                const std::function<void(Node&)>& before = {});
TypeSet infer(const TypedTree& typed, Node& node);

// Of values of which one is chosen.
TypeSet common_type(const Nodes& values);
TypeSet common_type(TypeSet all);  // of their union
// The arguments of which a function gives one, or the results of CASE.
Nodes branches_of(const Node& node);

// The operands of a comparison, which may be rows or queries, column by column.
struct ComparedColumns {
    std::vector<Nodes> parts;    // without those of the queries
    std::vector<TypeSet> types;  // of the parts and the queries together
    Nodes queries;
};
// `is_set`: the last operand is a query behind IN.
ComparedColumns compared_columns(const Nodes& operands, bool is_set);

struct Sum {
    Measure measure = Measure::number;
    bool has_interval = false;   // one that was written as such
    bool counts_days = false;    // it has dates, and no time or interval
    bool has_bare_time = false;  // an interval is added to something of unknown type, which must be a time
};
Sum sum_of(const TypedTree& typed, const std::vector<Term>& terms);
Measure measure_in_sum(const TypedTree& typed, const Node& term);

// The literal '09:30:00' for '9:30', as time() writes it. nullopt: it is not a time of day.
std::optional<std::string> padded_clock(std::string text);

}  // namespace weir::sql::binder
