// The conversions from and to TIMESTAMP(6). It is held as microseconds, and every other time as milliseconds, so the
// two must never meet unconverted. They belong to the second step of steps.h, from SEMANTICS 5 on. Private to binder/.
//
//   a TIMESTAMP(6) is in     what happens
//   a comparison             the other side becomes a TIMESTAMP(6), with all digits of a literal or a parameter
//   a choice of branches     the same. Beside text or JSON it becomes text
//   a sum                    it is computed in microseconds. A difference is milliseconds with a fraction
//   a change of the zone or the month    the result keeps the microseconds
//   what takes text          RFC 3339, with six digits if it needs them
//   anything else            milliseconds, rounded down
#pragma once

#include "binder/typing/typed_tree.h"

#include <string_view>

namespace weir::sql::binder {

// A TIMESTAMP(6) that has become text among other values. It is still compared as a time.
inline constexpr TypeSet time_among_text = of::instant | of::timely | of::unsure;

// Rewrites `node` if it has a TIMESTAMP(6) among its operands. These have their types. The arguments of printf() are
// left to the caller, who knows their format.
void convert_microseconds(TypedTree& typed, Node& node);
// Makes a TIMESTAMP(6) of any value.
void to_microseconds(TypedTree& typed, Node& value);
// Returns the form that does so for a value of this type that the binder cannot look into.
std::string_view microseconds_form(TypeSet type);
// These leave other types than TIMESTAMP(6) alone.
void microseconds_to_timestamp(TypedTree& typed, Node& value);
void microseconds_to_text(TypedTree& typed, Node& value, TypeSet type = of::text);
// Says whether branches with these types together are TIMESTAMP(6).
bool are_microsecond_branches(TypeSet all);

}  // namespace weir::sql::binder
