#include "http/foreign/request.h"

#include "base/ascii.h"
#include "http/detail/ingest_plan.h"
#include "http/detail/media_type.h"
#include "sql/relation_statements.h"

#include <algorithm>

namespace weir::http {

std::unique_ptr<ForeignRequest> ForeignRequest::of(const Route* route, const RequestHead& head) {
    const RouteId id = route != nullptr ? route->id : RouteId::none;
    if (id == RouteId::otlp) return otlp_request(head);
    if (id == RouteId::elastic) return elastic_request();
    if (id == RouteId::influx || id == RouteId::influx_ping) return influx_request();
    if (id == RouteId::prometheus || id == RouteId::loki) return push_request(id);
    return nullptr;
}

std::optional<Problem> ForeignRequest::begin(const RequestHead& head, const SenderAccess& access, intake::Plan& plan) {
    const bool is_snappy = reads_snappy() && same_text(head.content_encoding, "snappy");
    const std::optional<Coding> coding = is_snappy ? Coding::identity
                                         : same_text(head.content_encoding, "deflate")
                                             ? Coding::deflate
                                             : coding_of(head.content_encoding);
    if (!coding) return unsupported_coding(head.content_encoding);
    plan.coding = *coding;
    plan.content_type = head.content_type.substr(0, 200);
    plan.shape = record::BodyShape::ndjson;
    plan.may_pass = true;
    return make_plan(head, access, plan);
}

Answer ForeignRequest::refusal(Problem problem) const {
    if (problem.status == 408 || problem.status >= 500) {
        problem.status = 503;
        problem.retry_after_s = std::max(problem.retry_after_s, 1);
    }
    Answer out = answer_of(problem);
    out.content_type = "application/json";
    out.body.clear();
    describe(problem, out);
    return out;
}

bool retries_only_after_close(const RequestHead& head) {
    return head.target.starts_with("/es/") && !head.has_user_agent &&
           head.content_type == "application/json; charset=utf-8";
}

Status check_destination(auth::Authenticator& keys, const auth::Caller& caller, std::string_view stream) {
    TRY(sql::check_name(stream));
    return keys.check_stream(caller, stream, "sending events");
}

std::string rejected_text(const replica::IngestOutcome& outcome) {
    std::string text = concat(outcome.rejected, " of ", outcome.accepted + outcome.duplicates + outcome.rejected,
                              " records were rejected");
    if (outcome.errors.empty()) return text;
    return concat(text, "; the first, number ", outcome.errors[0].index + 1, ": ", outcome.errors[0].message);
}

}  // namespace weir::http
