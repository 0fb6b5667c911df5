// Makes each random() of a query one value for a row, however often the statement that SQLite gets spells it out.
//
// SQLite copies an expression to wherever its alias, its position in GROUP BY or its column of a subquery is named. The
// translator of PostgreSQL's dialect and the binder also print some operands twice. So before either of them runs,
// each call becomes a *draw*, `ifnull(random(), 7)`, whose number tells its copies from other calls. After binding, a
// draw with several uses moves into FROM, as an argument of the table weir_once (store/once_table.cc):
//
//   SELECT random() AS r FROM t WHERE r > 0
//   SELECT ifnull(d.v, random()) AS r FROM t CROSS JOIN weir_once(random()) AS d WHERE r > 0
//
// The second random() gives a value to an aggregate of no rows. It also keeps scans from grouping the rows.
#pragma once

#include "binder/edits.h"
#include "syntax/tree.h"

#include <cstddef>
#include <map>
#include <vector>

namespace weir::sql {

// Whether it calls a function that gives another value each time.
bool is_chance_call(const syntax::Expr& expr);

// Returns the numbers of the draws, by the tokens of their calls. A repeated term of GROUP BY has the draws of that
// term, and a term of ORDER BY or DISTINCT ON that repeats an item has those of the item. The tree may be of any
// grammar.
using DrawNumbers = std::map<std::size_t, std::size_t>;
DrawNumbers draw_numbers(const syntax::Tree& tree);

// Returns the edits that make draws of the calls that are none yet.
std::vector<Edit> number_draws(const syntax::Tree& tree);

// Whether a bound query repeats a draw in an ON, where draw_once() has no place to compute it.
bool draws_twice_in_join(const syntax::Tree& tree);

// Returns the edits that make SQLite compute each draw of a bound query once for a row.
std::vector<Edit> draw_once(const syntax::Tree& tree);

}  // namespace weir::sql
