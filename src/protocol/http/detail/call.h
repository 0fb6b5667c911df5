// A request of the control plane on its way through a pool thread, and the way its answer takes back.
#pragma once

#include "auth/authenticator.h"
#include "auth/token.h"
#include "base/ids.h"
#include "http/detail/answer_spool.h"
#include "http/detail/mailbox.h"
#include "http/detail/media_type.h"
#include "http/detail/problem.h"
#include "http/detail/routes.h"
#include "http/server.h"
#include "statement/context.h"
#include "statement/write_turns.h"

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace weir::http {

struct BoundQuery;

struct Call {
    ConnectionId connection;
    const Route* route = nullptr;
    std::string method;
    std::string path;       // raw, up to '?'
    std::string parameter;  // of the path: a stream's name, checked
    std::string query;      // raw, behind '?'
    std::string content_type;
    Coding coding = Coding::identity;  // of `body`, until a pool thread inflates it
    std::string body;
    std::optional<Error> unreadable{};  // why `body` could not be inflated
    std::string headers;                // further lines for the answer (CORS)
    bool keep_alive = true;
    bool http10 = false;
    bool is_browser = false;            // who sends what was answered 408 again, by itself
    bool was_passed = false;            // by the node that has the client
    bool is_own_page = false;           // browser.h
    std::string cookies, host, origin;  // its headers, if its route is about logins
    auth::Caller caller;
    std::shared_ptr<const AccessRules> rules;
    std::string who;              // Connection::who()
    std::int64_t arrived_us = 0;  // with its whole body; monotonic
    // Of a query of a user: when its time is over, and with it the wait for a thread. Monotonic.
    std::int64_t query_deadline_us = INT64_MAX;
    bool is_query() const { return query_deadline_us != INT64_MAX; }
    std::int64_t usual_deadline_us() const { return arrived_us + limits::sql_timeout_ms_default * 1000; }
    std::optional<statement::Write> write;  // of an INSERT, UPDATE or DELETE
    LogIndex committed;  // of the home shard at arrival: a read waits a little for its caller's own writes
    std::shared_ptr<Flow> flow;
    std::shared_ptr<const auth::Grant> grant;  // of its token; null: it has none
    std::string run;                           // its name in SharedRuns, which gets the answer; "": it has none
    std::shared_ptr<const BoundQuery> bound;   // null: the handler binds the parameters
};

// What handlers may use. Outlives the pool.
struct RouteContext {
    const ServerOptions& options;
    ServerParts parts;
    const std::atomic<bool>& stopping;
    const statement::Context& statements;
    std::string address;
    query::Pool& own_queries() const { return statements.own_queries; }
};

// Writes one answer from a worker thread, blocking while more than `unsent_max` bytes wait for the client.
// Owner: the worker that handles the call, and after it the thread that calls send_rest().
class Reply {
  public:
    static constexpr std::int64_t unsent_max = 1 << 20;

    Reply(Mailbox& mailbox, const Call& call, Clock& clock, SpoolSpace& space)
        : mailbox_(mailbox), call_(call), clock_(clock), space_(space) {}

    // From then on nothing waits for the client any more: a query's worker is not held longer than the query may run,
    // however slowly its rows are read. Monotonic.
    void wait_until(std::int64_t deadline_us) { deadline_us_ = deadline_us; }
    // Once the client has kept the worker waiting for a second, further pieces go into a spool, if there is room.
    void allow_spool() { may_spool_ = true; }
    // Whether the handler has ended the answer while its spool had bytes. Then send_rest() must follow, which blocks.
    bool has_rest() const { return spool_ != nullptr && last_bytes_.has_value(); }
    void send_rest();

    void send(Answer&& answer);                 // a whole one
    void pass_to(ShardId shard, bool is_read);  // none: the loop sends the request there
    void unshare();  // none: the result is too large for SharedRuns, so each request must run on its own
    // A streamed one: begin, any number of pieces, end (or cut). The bools are false once the client is gone, or is not
    // waited for any longer. `trailers`: names of the fields that end() may bring ("A, B"), and then the fields, each
    // line ended by CRLF. Some clients fail on them, and HTTP/1.0 has none. `more_fields`: further ones of the head.
    bool begin(std::string_view content_type, std::string_view trailers, std::string_view more_fields);
    bool piece(std::string& bytes);  // sends and clears
    void end(std::string_view trailers);
    void cut();  // an error after begin(): the connection ends without the last chunk, in HTTP/1.0 with a reset
    bool began() const { return began_; }
    // The client's end is closed. It may be so only halfway, with the client listening: what costs nothing more is
    // still to be answered.
    bool hung_up() const { return call_.flow->hung_up.load(); }

  private:
    enum class Part : std::uint8_t { more, last, last_and_close, cut };
    void deliver(std::string&& bytes, Part part);  // to the loop
    // These return false if the client is gone, or is not waited for any longer.
    bool post(std::string&& bytes);  // a part that is not the last
    bool take_credits();
    bool wait_for_client();
    bool send_spooled();  // as much as the client has room for
    bool empty_spool();

    Mailbox& mailbox_;
    const Call& call_;
    Clock& clock_;
    SpoolSpace& space_;
    std::unique_ptr<AnswerSpool> spool_;
    std::optional<std::string> last_bytes_;  // that follow those of the spool
    std::int64_t unsent_ = 0, waited_us_ = 0;
    std::int64_t deadline_us_ = INT64_MAX;
    int status_ = 200;
    bool began_ = false, gone_ = false, may_spool_ = false;
};

// Sets `query_deadline_us` if the call is a query of a user, which may compute until then, and `write` if it is one.
void classify(Call& call);
void classify_sql(Call& call, const Parameters& parameters);  // reads the statement

Result<std::string> answer_streams(const RouteContext& context, std::string_view bytes);  // for another shard's list

// Returns the shard that the request is about, unless it is this node's. Errors: invalid_argument, not_found.
Result<std::optional<ShardId>> other_shard_asked(const RouteContext& context, const Parameters& parameters);

// Runs the handler of the call's route, and sends its answer.
void handle_call(const RouteContext& context, const Call& call, Reply& reply);

}  // namespace weir::http
