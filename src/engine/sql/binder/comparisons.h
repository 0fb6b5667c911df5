// Makes both sides of a comparison what they show. SQLite puts every text above every number, so `ts < 'text'` and
// `'9' > 10` would hold whatever the text says. Private to sql/.
//
//   one side            the other                 conversion
//   a time              text, JSON, a parameter   weir_time(), which fails on text that is no time
//                       a number                  seconds or milliseconds by its size
//   a date              a literal time, JSON      both become times
//   a time of day       a literal                 '9:30' is '09:30:00'
//   JSON                a number                  text is read as a number
//                       text                      a number or true is read as the text that says it
//                       a BOOLEAN                 "true" is true
//                       a parameter               as the value of that parameter asks
//   a number            text                      text is read as a number
//
// What is certain to need no conversion stays as it is, so that scans can prune by it. Other pairs keep SQLite's
// meaning and get a warning. In SEMANTICS 2, what was converted once stays as it is: a CHECK is read again from its
// printed text.
#pragma once

#include "sql/binder/typed_tree.h"

namespace weir::sql::binder {

void convert_comparisons(TypedTree& typed, Node& root);

// `bucket(ts, '1h') = x` says something of ts that a scan can prune by: x <= ts < x + 1h. The comparison stays, and
// gets those bounds beside it, so no row's answer changes.
void add_bucket_bounds(TypedTree& typed, Node& condition);

}  // namespace weir::sql::binder
