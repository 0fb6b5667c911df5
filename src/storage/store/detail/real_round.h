// round(x, digits) as SQLite 3.40 computes it, but from code of our own: later versions round some numbers the other
// way (round(2.675, 2) is 2.68 in 3.40 and 2.67 in 3.46), and a view's rows must follow from the log alone. Private to
// store/.
#pragma once

namespace weir::store::detail {

// `digits` behind the decimal point: 0 to 30; others count as the nearer of the two.
double real_round(double value, int digits);

}  // namespace weir::store::detail
