// Lets a transaction's queries and changes read the rows that it holds (held_rows.h). A statement passes the held rows
// in one table, which has separate columns for each stream or table. A subquery unites them with the stored rows.
#pragma once

#include "statement/execute.h"

#include <cstddef>
#include <functional>
#include <optional>
#include <span>
#include <string>

namespace weir::statement {

// Returns a subquery in parentheses with these columns of the stream or table, as a COMMIT of `rows` would leave them.
// `part` is the place of `rows` in the call of held_table(). It returns nothing for another shard's stream, and for one
// with a DEDUP KEY, because only COMMIT finds the duplicates.
std::optional<std::string> held_source(const Context& context, const HeldRows& rows, std::size_t part,
                                       std::span<const std::string> columns);

// Returns a subquery in parentheses that equals this plain view in `zone`, except that it reads `source_of(name)`
// instead of each relation for which `source_of` returns a value. Returns nothing, without calling `source_of`, if
// `view` is not a plain view of this shard, or if some of its relations cannot be replaced.
std::optional<std::string> view_with_sources(
    const Context& context, const std::string& view, const std::string& zone,
    const std::function<std::optional<std::string>(const std::string& name)>& source_of);

// Whether a COMMIT of `rows` may change what this relation shows, because it is or reads their stream or table.
bool may_show_held(const Context& context, const std::string& relation, const HeldRows& rows);

// Returns the Request::table of a query with such subqueries. Errors: conflict (a stream has been dropped or renamed).
Result<query::TableRows> held_table(const Context& context, std::span<const HeldRows* const> parts);

}  // namespace weir::statement
