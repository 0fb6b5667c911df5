// POST /v1/connections/{name}/test: this node tries a connection of its settings.
#include "base/json_text.h"
#include "http/detail/call.h"

namespace weir::http {

Answer handle_test_connection(const RouteContext& context, const Call& call, const Parameters&, Reply&) {
    if (!context.options.test_connection) return refused({Errc::not_found, "this server has no connections"});
    const auto found = context.options.test_connection(call.parameter);
    if (!found) return refused(found.error());
    Answer answer;
    answer.body = "{";
    append_member(answer.body, "name", call.parameter);
    append_member(answer.body, "found", found.value());
    answer.body += "}\n";
    return answer;
}

}  // namespace weir::http
