// Which functions an expression over events may call, what they do with their arguments, and why others are refused.
// All of it follows from types/functions.h. Private to store/.
#pragma once

#include "store/expression.h"

#include <string>
#include <string_view>

namespace weir::store::detail {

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
std::string why_refused(std::string_view name, Use use, Semantics semantics = present_semantics);

}  // namespace weir::store::detail
