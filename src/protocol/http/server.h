// The HTTP door: one loop (net/loop.h) has every socket, limit and deadline; Boost.Beast parses; the control plane runs
// on a bounded pool of threads. Bodies of events go to the intake (intake/intake.h).
//
// Owner: one loop thread that start() makes. start, stop and the constructor are for the main thread.
#pragma once

#include "auth/authenticator.h"
#include "base/clock.h"
#include "base/limits.h"
#include "base/result.h"
#include "catalog/catalog.h"
#include "cluster/state.h"
#include "http/access_rules.h"
#include "http/ingest_trace.h"
#include "intake/budget.h"
#include "obs/history.h"
#include "obs/metrics.h"
#include "os/disk.h"
#include "query/pool.h"
#include "query/short_reads.h"
#include "record/fingerprint.h"
#include "replica/ingest.h"
#include "sql/connector_statements.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace weir::auth {
class Activity;
}
namespace weir::cluster {
class Shards;
}
namespace weir::feed {
class Feed;
}

namespace weir::login {
class Keyring;
}
namespace weir::statement {
struct Context;
}

namespace weir::http {

// Something that starts when the hold of a restored shard ends.
struct HeldBack {
    std::string kind, name, effect;
};

// The body and the parameters of PUT /v1/connections/NAME.
struct ConnectionWish {
    std::string url = {}, secret = {}, ca = {};
    std::vector<std::string> headers = {};
    bool is_tested = true, is_dry_run = false;
};

struct ConnectionOutcome {
    std::string kind, address;
    bool existed = false;
    std::vector<std::string> users = {};  // the sinks, sources and alerts that use the connection
    std::string found = {};               // what the connection test found
    std::vector<std::string> warnings = {};
};

struct ServerOptions {
    cluster::ReadState cluster_state;            // empty: this node is alone
    cluster::RunCommand cluster_command;         // the same
    std::function<void(shard::ScrubAsk)> scrub;  // may be null
    cluster::Shards* shards = nullptr;           // null: the same
    std::string listen = "127.0.0.1:8080";       // host:port, port 0: any
    int socket = -1;                             // already listens there (starting_server.h); open() duplicates it
    AccessRules rules;                           // at first
    bool undeclared_streams = true;
    std::string node_id = "n1";
    std::string version;
    intake::Limits memory;                                  // above them: 503
    std::uint32_t pool_threads = 5;                         // for users' queries, and as many again for everything else
    std::uint32_t pool_waiting_max = 256;                   // for each of the two
    std::size_t connections_max = limits::connections_max;  // above: accepted and closed
    std::uint32_t tails_max = 2'048;                        // tails and subscriptions; above: 503
    // Reads the settings again, on a thread of the pool; empty: there are none. Errors: invalid_argument, with a line a
    // mistake: nothing has changed then; deadline, shutting_down.
    std::function<Result<Reloaded>()> reload = {};
    // Says what the end of a restored shard's hold would start, and ends the hold if `is_confirmed`. It runs on a
    // thread of the pool; empty: this server has no archive. Errors: conflict (there is no hold), and those of the
    // catalog.
    std::function<Result<std::vector<HeldBack>>(const auth::Caller& caller, bool is_confirmed, bool detaches)> resume =
        {};
    // Returns what it found out, on a thread of the pool; empty: this server has no connectors.
    std::function<Result<std::string>(const std::string& name)> test_connection = {};
    // These two also run on a thread of the pool, and may be empty. See server/requested_connections.h.
    std::function<Result<ConnectionOutcome>(const auth::Caller&, const std::string& name, const ConnectionWish&)>
        set_connection = {};
    std::function<Result<ConnectionOutcome>(const auth::Caller&, const std::string& name)> remove_connection = {};
    // The same; it returns the sink's Iceberg table for the catalog (connect::Connectors::load_table()).
    std::function<Result<std::string>(const sql::ChangeConnector& sink, std::int64_t written, std::int64_t deadline_us)>
        load_table = {};
    // Gets the sampled requests with events, on the loop; empty: none is sampled.
    std::function<void(IngestTrace&&)> on_trace = {};
    std::uint32_t trace_one_in = 0;     // of the requests without a `traceparent`; 0: none
    login::Keyring* keyring = nullptr;  // null: there are only the keys of `rules`, and no logins
    std::string own_token_secret = {};  // signs tokens, unless `rules` have a secret; "": there is none
    // See server/first_key.h; empty: this server offers no first key. The second returns the secret, on a pool thread.
    std::function<Result<std::string>()> first_key_token_file = {};
    std::function<Result<std::string>(std::string_view token, const std::string& name)> make_first_key = {};
};

struct ServerParts {
    catalog::Catalog& catalog;
    query::Pool& queries;
    obs::Metrics& metrics;
    os::Disk& disk;
    Clock& clock;
    // For the expressions of filtered tails, which would take the workers of `queries` for days; null: `queries`.
    query::Pool* tail_queries = nullptr;
    obs::History* history = nullptr;  // null: there is none
    // For the door's own statements (lists, SHOW), which users' queries must not hold up; null: `queries`.
    query::Pool* own_queries = nullptr;
    query::ShortReads* short_reads = nullptr;  // the loop's, from start() to stop(); null: workers read everything
    intake::Ledger* ledger = nullptr;          // shared with other doors; null: this door has its own
    feed::Feed* feed = nullptr;          // shared with whatever else follows commits; null: this server has its own
    auth::Activity* activity = nullptr;  // shared with other doors; null: this door has its own
};

class Server {
  public:
    // Binds and listens; does not serve before start(). Errors: io (address in use: says so and what to do),
    // invalid_argument. `statements` outlives the server, and its authenticator has the keys of `options.rules`.
    static Result<std::unique_ptr<Server>> open(ServerOptions options, ServerParts parts,
                                                const statement::Context& statements);
    virtual ~Server() = default;
    virtual void start() = 0;
    // For every request that comes later. Bodies, queries and tails are cut off whose key is gone or another now, or
    // whose origin is. Any thread.
    virtual void change(AccessRules rules) = 0;
    // Stops accepting and lets requests in flight finish up to `drain_ms`. Then stops all statements: what still runs
    // is answered `shutting_down` (or, if its rows have begun, cut off), within a second more. Closes everything, joins
    // its threads. The pool is stopped in any case.
    virtual void stop(std::int64_t drain_ms) = 0;
    virtual std::string address() const = 0;  // "127.0.0.1:8080", the real port
};

// What the log keeps as the answer to a request with an Idempotency-Key. `body`: the fingerprint of its bytes.
std::string kept_answer(std::string_view stream, const record::Fingerprint& body,
                        const replica::IngestOutcome& outcome);

}  // namespace weir::http
