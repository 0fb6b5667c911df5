// What to write in the place of the functions and the syntax of other databases that we lack. Both dialects read this
// one table. tests/system/postgres/test_advice.py runs the SQL of each row, and compares the result with PostgreSQL's.
#pragma once

#include "syntax/tokens.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace weir::syntax {

enum class Dialect : std::uint8_t { weir, postgres };

// Returns "write ...", for a function's name in lower case, or for the key of a row about an operator or a cast.
// Empty: there is no advice.
std::string advice_on(std::string_view name, Dialect dialect);

// For an unknown name that the statement has in double quotes where a value would stand, as in country = "DE".
// Empty: it does not.
std::string advice_on_quotes(std::string_view statement, std::string_view name);
std::string advice_on_quotes(std::span<const Token> tokens, std::string_view name);

struct MissingSyntax {
    std::size_t token = 0;  // where it begins
    std::string message;    // names it, and gives the advice
};

// Returns the syntax that made a parser stop at the token `stop`, if the table has it. An `end` token is last.
std::optional<MissingSyntax> missing_syntax(std::span<const Token> tokens, std::size_t stop, Dialect dialect);

}  // namespace weir::syntax
