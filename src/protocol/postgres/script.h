// A simple query of several statements. Our changes cannot be undone, so what is wrong with a later statement is looked
// for before an earlier one runs. Positions in these errors count characters in the script.
#pragma once

#include "pgsql/translate.h"
#include "postgres/engine.h"

#include <cstdint>
#include <string_view>

namespace weir::postgres {

// Goes through the statements of a script, and passes over empty ones.
class ScriptCursor {
  public:
    // `character`: where `text` begins in the script.
    ScriptCursor(std::string_view text, std::int64_t character) : rest_(text), character_(character) { next(); }

    bool at_end() const { return statement_.empty(); }
    bool is_last() const { return is_blank(rest_); }
    std::string_view statement() const { return statement_; }
    std::int64_t character() const { return character_; }  // where the statement begins
    void next();

  private:
    std::string_view statement_, rest_;
    std::int64_t character_;
};

// It also refuses a ROLLBACK without BEGIN after a statement that would have destroyed something by then.
Checked<> check_syntax(ScriptCursor script);

// Checks the names in the statements after the cursor's, as they will be when the statements before each have run. The
// columns of what the script creates or alters are not known yet, so a statement that reads those is not checked.
Checked<> check_later_names(ScriptCursor script, Engine& engine, const Job& job, const pgsql::Session& session);
Checked<> check_definition_syntax(const Command& command);  // it must have a definition

}  // namespace weir::postgres
