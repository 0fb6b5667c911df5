// The two routes that take events from the internet without an API key:
//
//   POST /v1/hooks/{hook}             a webhook, which proves its sender with a signature (auth/hook.h)
//   POST /v1/public/{stream}?key=     a web page with a public key (auth/public_key.h); JSON or OTLP/JSON
//
// The second one also takes the calls of RudderStack's SDK (analytics_call_of()), whose write key is a public key.
//
// The node that has the client makes every check. A node of the stream's shard only stores the events.
//
// Owner: the loop.
#pragma once

#include "auth/authenticator.h"
#include "auth/hook.h"
#include "auth/rate_limiter.h"
#include "base/limits.h"
#include "http/access_rules.h"
#include "http/detail/problem.h"
#include "http/detail/routes.h"
#include "intake/intake.h"
#include "obs/metrics.h"

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>

namespace weir::http {

struct Connection;

// The memory of bodies that are still arriving on these routes. A stranger can take only a part of it, and all
// strangers together only a part of what senders with an API key have.
struct OpenBodies {
    static constexpr std::size_t bytes_max = 16 * limits::mib, sender_bytes_max = 6 * limits::mib;
    std::size_t bytes = 0;
    std::map<std::string, std::size_t> by_sender;  // at most one for each connection
};

inline bool is_open_ingest(const Route* route) {
    return route != nullptr && (route->id == RouteId::hook || route->id == RouteId::public_events);
}

// How a request ended, as the metrics label it.
enum class OpenOutcome : std::uint8_t {
    accepted,
    failed,  // it was let in, but its answer was an error
    no_signature,
    wrong_signature,
    old_timestamp,
    wrong_origin,
    wrong_stream,
    rate_limited,
};

// One request on these routes.
class OpenRequest {
  public:
    OpenRequest(bool of_hook, OpenBodies& bodies) : is_hook(of_hook), bodies_(bodies) {}
    OpenRequest(const OpenRequest&) = delete;
    OpenRequest& operator=(const OpenRequest&) = delete;
    ~OpenRequest() { hold(0); }

    bool hold(std::size_t body_bytes);  // false: above a limit of OpenBodies
    Answer answer(const intake::Receipt& receipt) const;
    // A server error may name nodes and paths, which a public key must not learn.
    void hide_details(Answer& reply) const;

    const bool is_hook;
    std::string name;  // of the hook or key; "": it is not counted
    std::optional<OpenOutcome> refusal;
    auth::HookSignature signature;
    std::string sender;             // os::subscriber_of() its address
    std::uint64_t per_address = 0;  // of its public key

  private:
    OpenBodies& bodies_;
    std::size_t held_bytes_ = 0;
};

class OpenIngest {
  public:
    // All three outlive this object.
    OpenIngest(auth::Authenticator& auth, obs::Metrics& metrics, Clock& clock);

    // With the head. Sets `c.open`, `c.caller`, `c.cors` and `c.plan`. `parameter` is that of the path.
    std::optional<Problem> begin(Connection& c, const AccessRules& rules, const std::string& parameter);
    // With the whole body. Completes `c.plan`. `rules` may have changed since the head.
    std::optional<Problem> verify(Connection& c, const AccessRules& rules);
    void charge(const OpenRequest& request, std::uint32_t events);
    void count(const OpenRequest& request, int status);

  private:
    std::optional<Problem> begin_hook(Connection& c, const AccessRules& rules, const std::string& name);
    std::optional<Problem> begin_public(Connection& c, const AccessRules& rules, const std::string& stream);
    std::optional<Problem> charge_bytes(Connection& c, const auth::PublicKey& key);
    Problem refuse_signature(Connection& c, OpenOutcome outcome, const std::string& why);

    auth::Authenticator& auth_;
    obs::Metrics& metrics_;
    Clock& clock_;
    auth::RateLimiter addresses_, address_bytes_;
    OpenBodies bodies_;
    // By whether it is a hook, its name and the outcome. Only admins can add names.
    std::map<std::tuple<bool, std::string, OpenOutcome>, obs::Counter> counters_;
};

}  // namespace weir::http
