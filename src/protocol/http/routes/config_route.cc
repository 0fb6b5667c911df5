// POST /v1/config/reload: the settings are read again, and what may change while a node runs counts from then on.
#include "base/json_text.h"
#include "http/detail/call.h"

namespace weir::http {
namespace {

void append_names(std::string& out, std::string_view member, const std::vector<std::string>& names) {
    append_name(out, member);
    out += '[';
    for (const std::string& name : names) {
        append_comma(out);
        append_json_string(out, name);
    }
    out += ']';
}

}  // namespace

Answer handle_reload(const RouteContext& context, const Call&, const Parameters&, Reply&) {
    if (!context.options.reload) return refused({Errc::unsupported, "this server has no settings to reload"});
    const auto reloaded = context.options.reload();
    if (!reloaded) return refused(reloaded.error());
    Answer answer;
    answer.body = "{";
    append_names(answer.body, "changed", reloaded.value().changed);
    append_names(answer.body, "at_next_start", reloaded.value().waiting);
    answer.body += "}\n";
    return answer;
}

}  // namespace weir::http
