// The loop of the door: every limit and every deadline of HTTP is here, on one thread. net::Loop has the sockets.
//
// A connection is in one state at a time and handles one request at a time; what arrives behind it is kept,
// bounded, and reading stops at the bound. States:
//
//   handshake -> idle                                                  (HTTPS only)
//   idle -> head -> body | discarding -> busy -> sending -> idle        (sending: the answer waits for the socket)
//                         body -> upgraded                              (a WebSocket: frames both ways, until its end)
//     any -> lingering -> closed       the last answer is out; what the client still sends is thrown away until
//                                      it stops, so that a reset does not take the answer with it
//
// Owner: the loop's thread; open(), address() and stop() are for the main thread.
#pragma once

#include "auth/authenticator.h"
#include "auth/rate_limiter.h"
#include "base/limits.h"
#include "base/owned.h"
#include "http/detail/browser.h"
#include "http/detail/call.h"
#include "http/detail/mailbox.h"
#include "http/detail/open_ingest.h"
#include "http/detail/parser.h"
#include "http/detail/routes.h"
#include "http/detail/server_metrics.h"
#include "http/detail/short_sql.h"
#include "http/detail/workers.h"
#include "http/foreign/request.h"
#include "http/live/live_server.h"
#include "http/live/ws_frame.h"
#include "http/passing/passing.h"
#include "http/server.h"
#include "http/serving/shared_runs.h"
#include "intake/intake.h"
#include "net/loop.h"

#include <algorithm>
#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace weir::http {

// Kept behind the present request; then reading stops.
inline constexpr std::size_t pending_bytes_max = 64 * limits::kib;

// A TLS session takes several times the memory of a plain connection (tls::session_bytes).
inline constexpr std::size_t tls_connections_max = 4'096;

// A socket takes as much at once from whoever has read what came before; who has not is closed where there is no room.
inline constexpr std::size_t answer_bytes_tried = 64 * limits::kib;

inline constexpr std::size_t pong_unsent_max = 64 * 1024;  // a peer that reads no pongs gets no more of them

enum class ConnectionState : std::uint8_t {
    handshake,
    idle,
    head,
    body,
    discarding,
    busy,
    sending,
    upgraded,
    lingering,
    closed
};

// A write that waits for the client.
struct Unsent {
    bool counts = true;
    intake::Lease bytes;
    intake::Lease answer;  // its memory; 0 of a tail
};

// A connection that has become a WebSocket. What its messages mean is the live thread's.
struct WebSocket {
    WsDecoder decoder{ws_message_bytes_max};
    std::int64_t heard_us = 0;   // when the last bytes came, or some were still on their way to it
    std::int64_t pinged_us = 0;  // or when it began
};

struct Connection {
    void set_reading(bool is_on);
    // Among whom time is shared out fairly: a key and the address that it is used from, or a token's customer.
    std::string who() const;

    net::Connection* link = nullptr;  // its socket, or `guest`. Not to be used in the state closed
    ConnectionId id;
    ConnectionState state = ConnectionState::idle;
    std::unique_ptr<RequestParser> parser;  // made with the first byte
    std::string pending;                    // arrived behind the present request, not looked at
    std::size_t head_bytes = 0;             // of the present request, with the parser
    intake::Lease buffers, session;         // of these accounts
    bool reading = false;
    bool in_drive = false;     // drive() is on the stack: it goes on by itself
    bool half_closed = false;  // the client sends no more
    bool answered = false;     // the whole answer is with the socket
    bool cut_short = false;    // this end closes although the client may have sent more

    // The present request.
    const Route* route = nullptr;
    auth::Caller caller;
    std::shared_ptr<const auth::Grant> grant;  // of its token; null: it has none
    std::string origin;                        // a configured one that it came from, else ""
    std::string cors;                          // answer lines for it
    record::Fingerprint body_print;            // of a retry, while its first answer is read
    bool keep_alive = true;
    bool http10 = false;
    bool head_only = false;
    int status = 0;
    std::int64_t began_us = 0;
    Answer refusal;                           // discarding: what to say when the body is through
    std::unique_ptr<ForeignRequest> foreign;  // null: the request is of our own API
    std::unique_ptr<OpenRequest> open;        // null: it is not for a hook or with a public key
    intake::Plan plan;                        // of events, until their body is complete
    intake::Ticket ticket;                    // from then on
    bool is_held_back = false;                // its events wait for its key's rate limit
    std::unique_ptr<IngestTrace> trace;       // null: it is not sampled
    std::unique_ptr<Call> call;               // until it is handed to the pool
    std::shared_ptr<Flow> flow;               // while a worker answers
    intake::Lease body;                       // Account::bodies
    bool is_live = false;        // a tail or a WebSocket: the live thread answers, for as long as the client stays
    std::string live_parameter;  // of the path, until then
    std::unique_ptr<WebSocket> socket;
    std::vector<std::uint64_t> passes;  // of it, or of its subscriptions, to other shards
    Guest* guest = nullptr;             // set if another node has the client

    // Deadlines: since when, and how much had been done then.
    std::int64_t mark_us = 0;
    std::size_t mark_bytes = 0;
    std::list<Unsent> unsent;
    std::size_t unsent_bytes = 0;  // of those
};

class Loop final : private net::Protocol {
  public:
    // Errors: invalid_argument (the address), io (cannot listen; says what to do).
    static Result<std::unique_ptr<Loop>> open(const ServerOptions& options, ServerParts parts,
                                              auth::Authenticator& auth, LiveServer& live,
                                              std::shared_ptr<Mailbox> mailbox);
    const std::string& address() const { return address_; }
    // Serves until the drain of stop() is over. `workers` outlives the call.
    void run(Workers& workers);
    void stop(std::int64_t drain_ms) { net_->stop(std::max<std::int64_t>(drain_ms, 0)); }  // does not wait

    // For Passes and Guests
    bool is_draining() const { return draining_; }
    Connection* find(ConnectionId id);    // null: it is closed
    Connection* add_guest(Guest& guest);  // null: there are too many connections
    std::size_t drive(Connection& c, std::string_view bytes);
    void resume(Connection& c);
    void answer(Connection& c, Answer answer);
    void on(ReplyPart&& mail);
    // `counts`: the worker or the live thread that sent it hears of it through c.flow.
    void write(Connection& c, std::string&& bytes, bool counts = true);
    void close_socket(Connection& c, WsClose code, std::string_view reason);
    void close(Connection& c);
    void forget(ConnectionId id);  // once its link is closed, and nothing on the stack uses it
    // The key's usage and the trace of a request with events (metering.cc)
    void count_body(Connection& c, std::size_t bytes);
    void count_receipt(Connection& c, const intake::Receipt& receipt);
    void end_trace(Connection& c, int status);  // if it has one

  private:
    Loop(const ServerOptions& options, ServerParts parts, auth::Authenticator& auth, LiveServer& live,
         std::shared_ptr<Mailbox> mailbox);

    // net::Protocol
    void on_accept(net::Connection& link) override;
    void on_handshake(net::Connection& link) override;
    std::string answer_to_plain_text() const override;
    void on_refused(net::Connection& link, net::Refusal reason, const std::string& why) override;
    void on_open(net::Connection& link) override;
    std::span<char> read_space(net::Connection& link) override;
    void on_bytes(net::Connection& link, std::string_view bytes) override;
    void on_end(net::Connection& link, bool is_cut) override;
    void on_sent(net::Connection& link, bool is_ok) override;
    void on_closed(net::Connection& link) override { forget(ConnectionId(link.id())); }
    std::optional<std::uint64_t> before_sleep() override;
    void on_tick() override;
    void on_drain() override;
    std::uint64_t on_drain_timeout() override;
    bool is_idle() const override { return connections_.empty(); }

    // Connections
    Connection& add_connection(net::Connection& link);
    void repay_memory();  // after many answers have waited
    void linger(Connection& c);
    void check_deadlines(Connection& c, std::int64_t now_us);
    std::size_t connection_limit() const;
    std::int64_t idle_limit_us() const;
    std::int64_t stall_us_max(const Connection& c, std::int64_t now_us) const;

    // Requests
    void on_head(Connection& c, std::int64_t now_us);
    void await_body(Connection& c);
    void on_complete(Connection& c, std::int64_t now_us);
    bool hold(Connection& c);  // accounts for its buffers. False: over the budget
    void turn_away(Connection& c);
    void refuse(Connection& c, const Problem& problem, Refusal reason);
    void fail(Connection& c, const Problem& problem, Refusal reason);  // answer and end the connection
    void refuse_http2(Connection& c);
    void finish(Connection& c);
    bool authenticate(Connection& c);  // false: refused
    void probe(Connection& c);
    void start_call(Connection& c);
    void turn_call_away(Connection& c);             // too many wait
    void drop_reply(Connection& c, bool is_whole);  // too much waits for clients
    void drop_line(const Connection& c);            // what would be made in vain, as its answer was
    void submit_events(Connection& c);
    void on_receipts();
    void on_receipt(Connection& c, const intake::Receipt& receipt);
    void replay_applied();

    // Hooks and public keys (open_ingest.cc)
    void on_open_head(Connection& c, const Match& match);
    bool verify_open_body(Connection& c);  // false: refused

    // Rate limits and traces of requests with events (metering.cc)
    void begin_trace(Connection& c);
    bool is_over_limit(Connection& c);  // at the head. True: refused
    bool is_held_back(Connection& c);   // with the whole body. True: ask again at the next tick

    // Tokens and saved queries (serving/token_check.cc)
    bool authenticate_token(Connection& c, std::string_view token);  // false: refused
    Result<auth::Grant> verified(std::string_view token, const auth::Caller& caller, std::string_view route);
    bool may_run_queries(Connection& c);  // of a request for /openapi.json
    Answer embed_page(const Connection& c);
    void start_run(Connection& c);
    void run_unshared(Connection& c, const Call& equal);
    void send_rows(Connection& c, const TaggedAnswer& rows, std::int64_t age_s = 0);

    // Connections that stay (live/web_socket.cc)
    void start_live(Connection& c);
    void on_socket_bytes(Connection& c, std::string_view bytes);
    void end_socket(Connection& c);
    void tick_socket(Connection& c, std::int64_t now_us);

    // Mail
    void on_mail();
    void on(AnswerRead&& mail);
    void on(QueryFound&& mail);
    void on(RunEnded&& mail);
    void on(WorkerFree&& mail) { workers_->on_free(mail.worker); }
    void on(WriteEnded&& mail) { workers_->on_written(*mail.call); }
    void on(SocketRoom&& mail);
    void on(TailsWait&& mail);
    void on(RulesChanged&& mail);

    ThreadOwned owned_;
    const ServerOptions& options_;
    ServerParts parts_;
    std::shared_ptr<Mailbox> mailbox_;
    Workers* workers_ = nullptr;
    std::shared_ptr<const AccessRules> rules_;
    auth::Authenticator& auth_;
    LiveServer& live_;
    intake::Ledger own_ledger_;  // unless ServerParts has one
    intake::Budget budget_;
    intake::Intake intake_;
    ShortSql short_sql_;
    SharedRuns runs_;
    auth::RateLimiter token_rates_;
    ServerMetrics metrics_;
    OpenIngest open_ingest_;
    Passes passes_;
    Guests guests_;

    bool draining_ = false, has_stopped_queries_ = false;
    std::uint64_t requests_without_parent_ = 0;  // for sampling traces
    std::string address_;
    std::string date_;
    std::vector<Mail> mail_;
    std::vector<intake::Receipt> receipts_;
    std::unordered_map<std::uint64_t, std::unique_ptr<Connection>> connections_;
    // Lately a body found no room: who holds much must be quick.
    std::int64_t short_since_us_ = 0, short_until_us_ = 0;
    std::int64_t answers_short_us_ = 0;  // until then who holds some must be quick: lately one found no room
    std::int64_t tails_short_us_ = 0;    // likewise, who follows something and has more than this on its way
    std::size_t tails_short_holders_ = 0;
    std::int64_t next_limit_warning_us_ = 0, next_http2_warning_us_ = 0;
    std::int64_t next_return_us_ = 0;  // of memory to the system, while there is little room
    bool owes_memory_ = false;         // many have waited: their memory goes back to the system when they are gone
    struct Unapplied {
        ReadAnswer kept;
        std::int64_t until_us = 0;
    };
    std::vector<Unapplied> unapplied_;  // retries whose first request is in the log, and not yet in files
    std::unique_ptr<net::Loop> net_;    // last, because it watches descriptors of the others
};

}  // namespace weir::http
