// Compares what a request presents with the keys there are, and what its key may with what is asked. Attempts that fail
// are counted, and logged at most once a second, with the peer and never with what was presented.
#pragma once

#include "base/clock.h"
#include "http/auth.h"
#include "http/detail/parser.h"
#include "http/detail/problem.h"
#include "http/detail/routes.h"
#include "obs/metrics.h"

#include <array>
#include <atomic>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::http {

// Longer ones are wrong without a look: hashing is work for somebody who is not known yet.
inline constexpr std::size_t key_bytes_max = 1024;

// Why an attempt failed, as the metric says it.
enum class AuthFailure : std::uint8_t { missing, malformed, wrong_key, role };
inline constexpr std::size_t auth_failures = 4;

// Whose request it is. Without keys everybody is an admin.
struct Caller {
    std::string peer;  // address and port, of the connection
    std::string name;  // of the key, "" where there are none
    Role role = Role::reader;
    sql::StreamScope streams = {};
    bool only_reads = false;  // a page that may change nothing, whatever its key may
};

class Authenticator {
  public:
    // `metrics` and `clock` outlive this object.
    Authenticator(std::vector<ApiKey> keys, obs::Metrics& metrics, Clock& clock);

    // Other keys from now on. Owner: the loop.
    void change(std::vector<ApiKey> keys) { keys_ = std::move(keys); }
    // Whether the request may go where `needs` is wanted; `caller` is set, but for its peer, unless the answer is a
    // problem (401, 403; 404 for a stream outside of the key's scope). `route` is for the log only. Takes as long for a
    // wrong key as for a right one. Owner: the loop.
    std::optional<Problem> check(const RequestHead& head, Permission needs, std::string_view route, Caller& caller);
    // 403 where the caller's role is less than `needed`; `what` completes "... needs the role X". Any thread.
    std::optional<Problem> demand(const Caller& caller, Role needed, std::string_view what);
    // 403 where the caller only reads. `what` changes something. Any thread.
    std::optional<Problem> refuse_change(const Caller& caller, std::string_view what);
    // 403 where the caller's key is limited to some streams; `what` completes "... is not allowed". Any thread.
    std::optional<Problem> refuse_limited(const Caller& caller, std::string_view what);

  private:
    std::optional<Problem> check_scope(const Caller& caller, const Match& match);
    const ApiKey* find(std::string_view presented);
    void note(AuthFailure reason, const Caller& caller, std::string_view what);

    std::vector<ApiKey> keys_;
    Clock& clock_;
    os::Sha256 sha256_;
    std::array<obs::Counter, auth_failures> failures_;
    std::atomic<std::int64_t> next_line_us_{0};
    std::atomic<std::uint64_t> unlogged_{0};
};

}  // namespace weir::http
