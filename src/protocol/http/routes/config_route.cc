// POST /v1/config/reload: the settings are read again, and what may change while a node runs counts from then on.
// POST /v1/connections/{name}/test: this node tries a connection of its settings.
// POST /v1/archive/resume: lists what the end of a restored shard's hold would start, and with `yes` ends it.
#include "base/json_text.h"
#include "http/detail/call.h"
#include "http/detail/read_wait.h"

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

Result<Answer> handle_resume(const RouteContext& context, const Call& call, const Parameters& parameters, Reply&) {
    TRY(check_known(parameters, {"yes", "detach"}));
    const bool is_confirmed = TRY(flag_parameter(parameters, "yes"));
    if (!context.options.resume) return Error{Errc::conflict, "this server is not on hold"};
    std::string starts = "[";
    const std::vector<HeldBack> held =
        TRY(context.options.resume(call.caller, is_confirmed, TRY(flag_parameter(parameters, "detach"))));
    for (const HeldBack& one : held)
        append_object(starts, {{"kind", one.kind}, {"name", one.name}, {"effect", one.effect}});
    starts += ']';
    return json_answer({{"resumed", is_confirmed}, {"starts", RawJson{starts}}});
}

}  // namespace weir::http
