// Decides what follows from a statement's doubts, which are its warnings of the class `doubt`. Nothing else does.
//
// Thread-safe. All but check_doubts() run queries, so they block.
#pragma once

#include "auth/authenticator.h"
#include "base/result.h"
#include "base/warning.h"
#include "binder/names.h"
#include "definitions/catalog_kind.h"
#include "statement/context.h"
#include "statement/execute.h"

#include <cstdint>
#include <functional>
#include <string>

namespace weir::statement {

enum class SqlUse : std::uint8_t {
    query,
    token,  // a saved query that a token's holder runs
    definition,
    change,  // of rows or events
};

// Whether every doubt is an error for this caller, except in a query.
inline bool is_careful(const Context& context, const auth::Caller& caller) {
    return caller.careful.value_or(context.is_careful);
}

// Errors: invalid_argument, for the first doubt that refuses the statement.
Status check_doubts(const Context& context, const auth::Caller& caller, SqlUse use, const Warnings& warnings);
// The same for a change. For EXPLAIN it adds the refusal to the warnings instead.
Status check_change(const Context& context, const auth::Caller& caller, const Request& request, Warnings& warnings);

// Returns the doubts that `find_names` gives for the tables that the caller sees, without those about members that no
// event has. It asks all events for a change, and before it lets a definition be refused. Otherwise it asks the sample.
// Errors: those of queries.
using FindNames = std::function<sql::DoubtfulNames(const sql::FindShape&)>;
Result<Warnings> name_doubts(const Context& context, const auth::Caller& caller, const Request& request, SqlUse use,
                             const FindNames& find_names);

// As save_sql() (stored_sql.h), for a saved query or a dashboard. Errors: also those of check_doubts().
Result<catalog::Changed> save_checked_sql(const Context& context, const auth::Caller& caller,
                                          const apply::CatalogKind& kind, const std::string& name,
                                          apply::ObjectBody body);

}  // namespace weir::statement
