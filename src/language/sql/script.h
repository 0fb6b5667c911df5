// The statements of a script, and checks that find a typo in a later one before an earlier one has changed anything.
#pragma once

#include "base/result.h"
#include "sql/statement.h"

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {

// As parse(), and it also checks the syntax of the statement's query or condition, which parse() leaves to its run.
Result<Statement> parse_whole(std::string_view text);

// `weir definitions` puts it before a statement, so that the PostgreSQL port does not give that its own meaning.
inline constexpr std::string_view own_dialect_mark = "/* Weirhouse SQL */";

// A statement of a script, without its ';' and without the comments around it.
struct ScriptStatement {
    std::string_view text;
    std::size_t position = 0;  // in the script
};
std::vector<ScriptStatement> statements_of(std::string_view script);

// Returns the statement with one space in the place of each comment and each run of white space.
std::string on_one_line(std::string_view statement);

// These return a CREATE that parse() accepts, with its own OR REPLACE or IF NOT EXISTS left out, and the rest as it was
// written. The second begins with CREATE OR REPLACE.
std::string as_create(std::string_view create);
std::string as_replacement(std::string_view create);
// Returns a CREATE OR REPLACE VIEW with KEEP RESULTS.
std::string keeping_results(std::string replacement);

}  // namespace weir::sql
