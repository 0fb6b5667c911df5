// Stored SQL and flows from before since::corrected_results, and stored SQL that is now refused.
//
// A stored text whose binding has no SEMANTICS runs by the old rules. Once the format allows it, the leader's review
// settles each such text: it gets the clause SEMANTICS 11 if the new rules could change its result, and else stays as
// it is. So no result changes at any moment, whether or not the review has run.
#pragma once

#include "base/format.h"
#include "base/result.h"
#include "catalog/catalog.h"
#include "definitions/stored_sql.h"
#include "query/tables.h"
#include "statement/context.h"

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

namespace weir::statement {

// Settles the texts whose tables are all known, and keeps the object's tokens. Returns whether it has changed one.
bool settle_semantics(apply::StoredSql& object, apply::Relations& relations);

// Errors: invalid_argument, if each run of the text is refused for what it says.
Status check_not_refused(const sql::BoundSql& text, apply::Relations& relations);

// How a text differs from the stored one, if only in its SEMANTICS.
enum class RuleChange : std::uint8_t {
    none,
    stated,   // it states another one
    omitted,  // it lacks the stored SEMANTICS 11, as a file from before the upgrade does
};
RuleChange rule_change(std::string_view stored, std::string_view wanted);

// What a plan says of RuleChange::omitted: as a note, and as the reason of a refusal.
inline constexpr std::string_view keeps_semantics_note =
    "it keeps its old results with SEMANTICS 11, which the file lacks. End the query in the file with SEMANTICS 11 to "
    "keep them, or with SEMANTICS 12 for the new ones";

// Whether the stored text of this encoded binding has not been settled. False if there is no binding.
bool has_old_rules(std::string_view binding);

// Adds the clause of the old rules to a query that `is_old` and states no SEMANTICS.
std::string query_as_it_runs(std::string_view query, bool is_old);
// Returns the statement as a worker must get it. Queries keep their old rules until the format is raised.
std::string by_rules_of(Format in_force, std::string statement);

// Whether sys.outdated_sql lists this flow with an old result.
bool keeps_old_result(const catalog::CatalogSnapshot& present, const catalog::ViewDefinition& flow);

// Its rows wait briefly for the columns of other shards. A query gets them before it takes a worker.
query::ServerTable outdated_sql_table(std::function<const Context&()> context);

}  // namespace weir::statement
