// `weir archive resume`: says what the end of a restored shard's hold would start, and ends it.
#pragma once

#include "auth/authenticator.h"
#include "base/result.h"
#include "connect/connectors.h"
#include "http/server.h"
#include "statement/context.h"

#include <vector>

namespace weir::server {

// It is about this node's shard, and blocks. Without `is_confirmed` it changes nothing. With `detaches`,
// the copy leaves the original's targets, slots and webhooks alone.
// Errors: conflict (the shard is not on hold), and those of statement::execute() and Catalog::drop_object().
Result<std::vector<http::HeldBack>> resume(const statement::Context& context, connect::Connectors& connectors,
                                           const auth::Caller& caller, bool is_confirmed, bool detaches);

}  // namespace weir::server
