// POST /v1/config/reload: the settings are read again, and what may change while a node runs counts from then on.
// POST /v1/connections/{name}/test: this node tries a connection of its settings.
#include "base/json_text.h"
#include "http/detail/call.h"

namespace weir::http {

Result<Answer> handle_reload(const RouteContext& context, const Call&, const Parameters&, Reply&) {
    if (!context.options.reload) return Error{Errc::unsupported, "this server has no settings to reload"};
    const Reloaded reloaded = TRY(context.options.reload());
    return json_answer({{"changed", RawJson{json_strings(reloaded.changed)}},
                        {"at_next_start", RawJson{json_strings(reloaded.waiting)}}});
}

Result<Answer> handle_test_connection(const RouteContext& context, const Call& call, const Parameters&, Reply&) {
    if (!context.options.test_connection) return Error{Errc::not_found, "this server has no connections"};
    const std::string found = TRY(context.options.test_connection(call.parameter));
    return json_answer({{"name", call.parameter}, {"found", found}});
}

}  // namespace weir::http
