// Refuses a change, a definition or a token for its doubts: for those of base/doubts.h, or for any if the caller is
// careful. A query is refused by its worker.
//
// Thread-safe. name_doubts() and save_checked_sql() run queries, so they block.
#pragma once

#include "auth/authenticator.h"
#include "base/doubts.h"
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

inline constexpr std::string_view nothing_changed = "Nothing was changed";

// Whether every doubt is an error for this caller, except in a query.
inline bool is_careful(const Context& context, const auth::Caller& caller) {
    return caller.careful.value_or(context.is_careful);
}

// Errors: invalid_argument, for the first doubt that refuses the statement.
Status check_doubts(const Context& context, const auth::Caller& caller, SqlUse use, const Warnings& warnings);
// The same for the query of a new token.
Status check_token_query(const Context& context, const auth::Caller& caller, Warnings warnings);
// The same for a run of a token's query. The query was checked when the token was created, so only a doubt about a
// changed definition refuses it now. Doubts about values never do, because any sender's event could then break all
// tokens.
Status check_token_run(const Context& context, const auth::Caller& caller, Warnings warnings);
// The same for a change. For EXPLAIN it adds the refusal to the warnings instead. An INSERT that has already stored a
// batch sets `has_stored_rows`, so that the error does not claim that nothing was changed.
Status check_change(const Context& context, const auth::Caller& caller, const Request& request, Warnings& warnings,
                    bool has_stored_rows = false);

// Calls `find_names` with the tables that the caller sees, and returns its doubts, except those about members that no
// event has. For a change, and for a doubt that would refuse a definition, it searches all events for the member.
// Otherwise it uses the sample behind sys.fields. Errors: those of queries.
using FindNames = std::function<sql::DoubtfulNames(const sql::FindShape&)>;
Result<Warnings> name_doubts(const Context& context, const auth::Caller& caller, const Request& request, SqlUse use,
                             const FindNames& find_names);

// As save_sql() (stored_sql.h), for a saved query or a dashboard. Errors: also those of check_doubts().
Result<catalog::Changed> save_checked_sql(const Context& context, const auth::Caller& caller,
                                          const apply::CatalogKind& kind, const std::string& name,
                                          apply::ObjectBody body);

}  // namespace weir::statement
