// A request in the ingest protocol of another system: which stream it is for, how its body is translated, and how that
// system responds. Senders decide by the status whether to retry, so every temporary failure is a 503,
// except for a rate limit (metering.cc).
//
// Owner: the loop.
#pragma once

#include "auth/authenticator.h"
#include "http/access_rules.h"
#include "http/detail/parser.h"
#include "http/detail/problem.h"
#include "http/detail/routes.h"
#include "intake/intake.h"

#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace weir::http {

struct SenderAccess {
    auth::Authenticator& keys;
    const auth::Caller& caller;
    const AccessRules& rules;
    const catalog::Catalog& catalog;
    std::int64_t now_ms = 0;
};

class ForeignRequest {
  public:
    virtual ~ForeignRequest() = default;
    // Null for our own routes, and if there is no route.
    static std::unique_ptr<ForeignRequest> of(const Route* route, const RequestHead& head);

    // Sets Plan::translate if the request brings events. Otherwise handshake() answers it.
    std::optional<Problem> begin(const RequestHead& head, const SenderAccess& access, intake::Plan& plan);
    virtual Answer handshake(std::string_view /*body*/) const { return {}; }
    // Sees every receipt. Returns the plan for the next stream of the same body, which is submitted without a body.
    virtual std::optional<intake::Plan> next_plan(const intake::Receipt&) { return std::nullopt; }
    virtual Answer answer(const intake::Receipt& last) const = 0;
    Answer refusal(Problem problem) const;

  private:
    virtual bool reads_snappy() const { return false; }  // Plan::translate then decompresses the body itself
    virtual std::optional<Problem> make_plan(const RequestHead& head, const SenderAccess& access,
                                             intake::Plan& plan) = 0;
    // Adds the protocol's own headers and body to a response that has its status.
    virtual void describe(const Problem& problem, Answer& out) const = 0;
};

// rsyslog drops its messages after any error response, but sends them again after a lost connection. So the connection
// is closed in place of a 503.
bool retries_only_after_close(const RequestHead& head);

std::unique_ptr<ForeignRequest> otlp_request(const RequestHead& head);
std::unique_ptr<ForeignRequest> elastic_request();
std::unique_ptr<ForeignRequest> influx_request();
std::unique_ptr<ForeignRequest> push_request(RouteId route);  // Prometheus or Loki

// Whether the name can be a stream's, and the key may use it. Any thread. Errors: invalid_argument, not_found.
Status check_destination(auth::Authenticator& keys, const auth::Caller& caller, std::string_view stream);
// "2 of 10 records were rejected; the first, number 3: ..."
std::string rejected_text(const replica::IngestOutcome& outcome);

}  // namespace weir::http
