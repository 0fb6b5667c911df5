// Keeps an expression from giving one thing here and another there, where its functions alone would not: a walk over
// its tree puts calls of guards around the operands that need one.
//
//   a number where text is wanted     how SQLite writes a REAL has changed with its version: written by real_text()
//     (||, CAST, LIKE, TEXT compared with what has no affinity, text and JSON functions); by SQLite only where BETWEEN
//     or CASE compares the same number with TEXT and with numbers
//   a time or modifier of date() ...  'now', 'localtime' and their like, whatever way they come, read the machine's
//                                     clock or zone: NULL in a view, else an error
//   a path of json_set() ...          SQLite makes its members one within the other, until the stack ends: an error
//   a patch of json_patch()           takes SQLite its members times the document's: an error where it is long
//
// What says so itself, such as date('now') or printf('%f') in a view, is refused with its position. So is whatever
// the walk has no rule for. Private to store/.
#pragma once

#include "base/result.h"
#include "base/semantics_rules.h"
#include "record/schema.h"
#include "store/detail/sqlite.h"
#include "store/expression.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace weir::store::detail {

inline constexpr std::string_view no_subquery = "a subquery is not allowed here: only columns of the event";

enum class Guard : std::uint8_t { text, json, moment, modifier, time_format, path, patch };

// As the text calls it.
std::string_view guard_name(Guard guard);
bool is_guard(std::string_view name);

// Why `text` may not be what `guard` stands around, for people; empty: it may.
std::string guard_fault(Guard guard, std::string_view text);

// `sql`, which SQLite has compiled over `columns`, with its guards. Errors: forbidden, with the position in `sql`.
Result<std::string> with_guards(const std::vector<record::Column>& columns, std::string_view sql, Use use);

// Makes the guards known to a connection. Only once the caller's texts have compiled: guards are not theirs to call.
Status register_guards(sqlite3* db, Use use);

// known_functions.cc

// How a function reads its arguments: where a REAL becomes text, and where a text can mean the clock.
enum class Takes : unsigned char {
    values,       // as they are
    text,         // all as text
    first_text,   // the first as text
    json,         // each as a value of JSON
    json_pairs,   // name, value, name, value ...
    json_edits,   // document, path, value, path, value ...
    json_patch,   // document, patch
    time,         // a time, then modifiers
    time_format,  // a format, a time, then modifiers
    format,       // printf's format and what it writes
    size,         // how many bytes to make
};

enum class GivesReal : unsigned char {
    never,
    maybe,
    passes,  // where an argument is one
};

struct KnownFunction {
    std::string_view name;
    Takes takes;
    GivesReal gives;
};

// `name` in lower case. Null: not one whose result depends on nothing but its arguments.
const KnownFunction* known_function(std::string_view name);

// Why an expression may not call `name`, for people; empty: it may.
std::string why_refused(std::string_view name, Use use, int semantics = since::common_functions);

}  // namespace weir::store::detail
