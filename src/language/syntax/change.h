// The tree of a statement that changes rows. parser.cc reads it, in our grammar and in PostgreSQL's.
//
//   INSERT [OR REPLACE] INTO target [AS alias] [(columns)] rows or query [ON CONFLICT ...] [RETURNING items]
//   UPDATE target [alias] SET assignments [FROM tables] [WHERE condition] [RETURNING items]
//   [EXPLAIN] DELETE FROM target [alias] [USING tables] [WHERE condition] [CASCADE] [FORGET IDS] [ALLOW STALE]
//       [REBUILD] [KEEP RESULTS [OF flows]] [KEEP HISTORY] [RETURNING items]
//   TRUNCATE target [CASCADE | REBUILD | KEEP RESULTS]
//   SELECT items FROM target [alias] [WHERE condition] [ORDER BY ...] [LIMIT ...] FOR UPDATE
//
// Each of them can end with ALLOW STALE.
#pragma once

#include "base/result.h"
#include "syntax/parser.h"
#include "syntax/tree.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace weir::syntax {

struct Assignment {
    std::string column = {};
    const Expr* value = nullptr;  // null: DEFAULT

    bool is_excluded() const {  // the value is EXCLUDED.column
        return value != nullptr && value->path.size() == 2 && same_word(value->path[0].text, "excluded") &&
               same_word(value->path[1].text, column);
    }
};

struct InsertedRow {
    TokenSpan span = {};                   // with its parentheses
    std::vector<const Expr*> values = {};  // null: DEFAULT
};

struct Change {
    enum class Verb : std::uint8_t { insert, update, deletion, truncate, select };
    enum class OnConflict : std::uint8_t { unsaid, nothing, update, replace };

    Verb verb = Verb::insert;
    Table target = {};
    std::vector<Assignment> assignments = {};  // also those of ON CONFLICT DO UPDATE
    std::vector<Table> from = {};              // or USING
    TokenSpan from_span = {};
    const Expr* where = nullptr;       // also that of ON CONFLICT DO UPDATE
    std::vector<Item> returning = {};  // also the items of a SELECT
    std::size_t returning_token = 0;   // where RETURNING stands, or would
    const Query* query = nullptr;      // all of a SELECT, or the source of an INSERT that has no `rows`
    bool allows_stale = false;
    // Of an INSERT:
    std::vector<std::string> columns = {};
    std::vector<InsertedRow> rows = {};  // if its source is only VALUES
    TokenSpan source_span = {};
    OnConflict on_conflict = OnConflict::unsaid;
    std::vector<std::string> conflict_key = {};
    // Of a DELETE:
    bool is_explained = false, cascades = false, forgets_ids = false, keeps_history = false;
    bool rebuilds = false, keeps_results = false;
    std::vector<std::string> kept_flows = {};  // after KEEP RESULTS OF, which leaves `keeps_results` false
};

// Skipped rows have only their spans. That is enough to divide an INSERT that is too long for one tree.
enum class InsertedRows : std::uint8_t { parsed, skipped };

// The change that all tokens make, apart from ';' at the end. Errors: invalid_argument or unsupported, with position.
Result<Change> parse_change(Tree& tree, Grammar grammar, InsertedRows rows = InsertedRows::parsed);

// Returns the SELECT of a query that is no more than SELECT * FROM name [WHERE condition], or else null.
const Select* whole_rows_of(const Query& query);

}  // namespace weir::syntax
