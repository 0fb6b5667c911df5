// ALLOW STALE at the end of a statement. It says nothing about the rows, so no tree has it, and SQLite never gets it.
#pragma once

#include "syntax/tokens.h"

#include <span>
#include <string>
#include <string_view>

namespace weir::syntax {

inline constexpr std::string_view misplaced_allow_stale =
    "a view, a stream or a table cannot have ALLOW STALE: leave it out here, and end the queries that read it with "
    "those words";

// Whether the clause is the last thing apart from ';'. In `FROM allow stale`, the words are a table and its alias.
bool ends_with_allow_stale(std::span<const Token> tokens);
bool ends_with_allow_stale(std::string_view text);

// Replaces the clause with spaces, so that all positions stay. Returns whether the text had it.
bool remove_allow_stale(std::string& text);

}  // namespace weir::syntax
