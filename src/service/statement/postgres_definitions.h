// A definition whose query is in PostgreSQL's SQL becomes one in ours, which remembers its origin (sql/origin.h). The
// PostgreSQL port needs that for each CREATE, and a plan for the objects that came from that port.
#pragma once

#include "auth/authenticator.h"
#include "pgsql/definition.h"
#include "statement/context.h"

#include <string_view>

namespace weir::statement {

// `sql` is the whole new statement. It may ask shard 0 for plain views, so it blocks.
pgsql::Translation translate_definition(const Context& context, const auth::Caller& caller, std::string_view statement,
                                        const pgsql::Definition& definition, const pgsql::Session& session);

}  // namespace weir::statement
