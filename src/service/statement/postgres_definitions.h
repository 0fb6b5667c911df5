// A definition whose query is in PostgreSQL's SQL becomes one in ours, which remembers its origin (sql/origin.h). The
// PostgreSQL port needs that for each CREATE, and a plan for the objects that came from that port.
#pragma once

#include "auth/authenticator.h"
#include "pgsql/definition.h"
#include "sql/view_statements.h"
#include "statement/context.h"

#include <string_view>

namespace weir::statement {

// `sql` is the whole new statement. It may ask shard 0 for plain views, so it blocks.
pgsql::Translation translate_definition(const Context& context, const auth::Caller& caller, std::string_view statement,
                                        const pgsql::Definition& definition, const pgsql::Session& session);

// The same for the columns that an ALTER adds to a materialized view, whose stored query is `view_query`.
pgsql::Translation translate_added_columns(sql::AlterView alter, std::string_view view_query,
                                           const pgsql::Session& session);

}  // namespace weir::statement
