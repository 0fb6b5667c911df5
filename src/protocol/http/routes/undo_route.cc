// POST /v1/undo: one step of `weir archive undo` (definitions/undo_step.h). Without a body, it describes the shard
// (catalog/undo.h).
#include "catalog/undo.h"
#include "http/detail/call.h"
#include "http/detail/read_wait.h"

#include <chrono>

namespace weir::http {

Result<Answer> handle_undo(const RouteContext& context, const Call& call, const Parameters& parameters, Reply& reply) {
    TRY(check_known(parameters, {"shard"}));
    const bool is_read = call.body.empty();
    if (const std::optional<ShardId> other = TRY(other_shard_asked(context, parameters))) {
        reply.pass_to(*other, is_read);
        return Answer();
    }
    TRY(statement::check_ready(context.statements));
    catalog::Catalog& catalog = context.parts.catalog;
    if (!is_read) {
        TRY(catalog.undo(call.body, call.caller.name));
        return Answer{200, "application/octet-stream"};
    }
    if (!TRY(catalog.home().catch_up(std::chrono::seconds(3))))
        return Error{Errc::recovering, "this node is behind the leader: send it again, or to another node"};
    return Answer{200, "application/octet-stream", "",
                  TRY(catalog::describe_for_undo(catalog, context.statements.clock)).encode()};
}

}  // namespace weir::http
