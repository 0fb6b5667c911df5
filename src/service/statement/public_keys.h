// The check of a new public key against the streams that it names, in any shard (catalog/public_streams.h).
#pragma once

#include "auth/authenticator.h"
#include "base/result.h"
#include "sql/stream_scope.h"
#include "statement/context.h"

namespace weir::statement {

// `caller` is an unlimited admin. Blocks. Errors: conflict (a stream has no limit), and those of a query.
Status check_public_key(const Context& context, const auth::Caller& caller, const sql::StreamScope& streams);

}  // namespace weir::statement
