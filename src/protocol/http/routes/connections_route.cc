// PUT and DELETE /v1/connections/{name}. No response repeats a secret from the request body. The table sys.connections
// lists the connections.
#include "base/json_text.h"
#include "base/text.h"
#include "http/detail/call.h"
#include "http/detail/json_object.h"
#include "http/detail/read_wait.h"

#include <algorithm>
#include <map>

namespace weir::http {
namespace {

Status check_manages_connections(const RouteContext& context, const Call& call) {
    auth::Authenticator& keys = context.statements.auth;
    TRY(keys.check_manages_keys(call.caller, call.route->pattern));
    TRY(keys.check_changes(call.caller, call.route->pattern));
    if (call.is_browser && !call.is_own_page)
        return Error{Errc::forbidden, "another web site cannot change connections, even if it is in http.origins"};
    if (!context.options.set_connection) return Error{Errc::unsupported, "this server has no connections"};
    return {};
}

Result<ConnectionWish> read_connection_wish(std::string_view text) {
    constexpr const char* wanted =
        R"(the body must be {"url": "..."}, and can also have the strings secret and ca, and the list headers. )"
        "A connection that needs more belongs in the settings";
    const Result<Json> body = read_json_object(text, wanted);
    if (!body) return bad_input(wanted);  // the parser's message may quote a secret
    ConnectionWish wish;
    const std::map<std::string, std::string*> texts{{"url", &wish.url}, {"secret", &wish.secret}, {"ca", &wish.ca}};
    for (const auto& item : body.value().items()) {
        const Json& value = item.value();
        if (texts.contains(item.key()) && value.is_string())
            *texts.at(item.key()) = value.get<std::string>();
        else if (item.key() == "headers" && value.is_array() &&
                 std::all_of(value.begin(), value.end(), [](const Json& one) { return one.is_string(); }))
            wish.headers = value.get<std::vector<std::string>>();
        else
            return bad_input(wanted);
    }
    if (wish.url.empty()) return bad_input(wanted);
    return wish;
}

}  // namespace

Result<Answer> handle_set_connection(const RouteContext& context, const Call& call, const Parameters& parameters,
                                     Reply&) {
    TRY(check_manages_connections(context, call));
    TRY(check_known(parameters, {"dry_run", "test"}));
    ConnectionWish wish = TRY(read_connection_wish(call.body));
    wish.is_dry_run = TRY(flag_parameter(parameters, "dry_run"));
    if (parameter(parameters, "test")) wish.is_tested = TRY(flag_parameter(parameters, "test"));
    const ConnectionOutcome done = TRY(context.options.set_connection(call.caller, call.parameter, wish));
    return json_answer({{"name", call.parameter},
                        {"kind", done.kind},
                        {"address", done.address},
                        {"replaced", done.existed},
                        {"users", RawJson{json_strings(done.users)}},
                        JsonMember("found", done.found).only_if(wish.is_tested),
                        JsonMember("warning", join_with(done.warnings, ". ")).only_if(!done.warnings.empty())});
}

Result<Answer> handle_remove_connection(const RouteContext& context, const Call& call, const Parameters& parameters,
                                        Reply&) {
    TRY(check_manages_connections(context, call));
    TRY(check_known(parameters, {}));
    const ConnectionOutcome done = TRY(context.options.remove_connection(call.caller, call.parameter));
    return json_answer({{"name", call.parameter},
                        JsonMember("warning", join_with(done.warnings, ". ")).only_if(!done.warnings.empty())});
}

}  // namespace weir::http
