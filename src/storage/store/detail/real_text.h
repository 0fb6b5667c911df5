// REAL as text: what SQLite 3.40 writes, but from code of our own, because SQLite's digits have changed with its
// version and two replicas could store different rows from one log. 15 significant digits, rounded half up, without
// trailing zeros but for one behind the point: 1.5, 100.0, 1.0e+15, 1.0e-05. Private to store/.
#pragma once

#include <string>

namespace weir::store::detail {

// Infinities are Inf and -Inf.
std::string real_text(double value);

// The same as a number of JSON, which has no infinity: one is written as a number too large for a REAL.
std::string real_json(double value);

// The same as a literal of SQL that reads as this very number: with 21 digits where 15 are too few.
std::string real_literal(double value);

// round(x, digits) as SQLite 3.40 computes it, but from code of our own: later versions round some numbers the other
// way (round(2.675, 2) is 2.68 in 3.40 and 2.67 in 3.46), and a view's rows must follow from the log alone.
// `digits` behind the decimal point: 0 to 30; others count as the nearer of the two.
double real_round(double value, int digits);

}  // namespace weir::store::detail
