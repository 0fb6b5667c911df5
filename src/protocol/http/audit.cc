#include "http/detail/audit.h"

#include "auth/activity.h"
#include "base/text.h"
#include "shard/copy.h"

#include <string>

namespace weir::http {
namespace {

// Of a request that succeeded, and whose method is not GET.
bool changes_nothing(const Call& call, const Parameters& parameters, const Answer& answer) {
    switch (call.route->id) {
        case RouteId::sql:
        case RouteId::test_connection:
        case RouteId::iceberg:
        case RouteId::sso:  // these two know their caller only in the handler
        case RouteId::logout:
            return true;
        case RouteId::registry:  // look-ups and compatibility checks are POSTs too
            return call.method == "POST" &&
                   (!call.path.starts_with("/registry/subjects/") || !call.path.ends_with("/versions"));
        case RouteId::resend:
            return answer.body.find("\"dry_run\":true") != std::string::npos;
        case RouteId::reset_group:
            return parameter(parameters, "dry_run") == "true";
        case RouteId::backup: {  // one backup is many requests
            const auto request = shard::CopyRequest::decode(call.body);
            using Kind = shard::CopyRequest::Kind;
            return answer.status != 200 || !request ||
                   (request.value().kind != Kind::open && request.value().kind != Kind::open_with_log);
        }
        default:
            return false;
    }
}

}  // namespace

void audit_call(const RouteContext& context, const Call& call, const Parameters& parameters, const Answer& answer) {
    auth::Activity& activity = context.statements.auth.activity();
    const RouteId id = call.route->id;
    const bool is_unknown = answer.status == 504;
    if (answer.status >= 300 && !is_unknown) return;
    if (call.method == "GET" || call.method == "HEAD") {
        if (id == RouteId::events || id == RouteId::event || id == RouteId::histogram)
            activity.note_read(call.caller, "read", call.parameter);
        return;
    }
    if (changes_nothing(call, parameters, answer)) return;
    std::string detail = call.method + ' ' + call.path + (call.query.empty() ? "" : '?' + call.query);
    if (id == RouteId::reload) detail = answer.body.substr(0, answer.body.find('\n'));
    activity.note_change(call.caller, call.route->name, printable(call.parameter),
                         (is_unknown ? "outcome unknown: " : "") + printable(detail));
    if (!is_unknown) activity.store();
}

}  // namespace weir::http
