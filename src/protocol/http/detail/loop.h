// The loop of the door: every socket, every limit and every deadline of HTTP is here, on one thread.
//
// A connection is in one state at a time and handles one request at a time; what arrives behind it is kept,
// bounded, and reading stops at the bound. States:
//
//   handshake -> idle                                                  (HTTPS only)
//   idle -> head -> body | discarding -> busy -> sending -> idle        (sending: the answer waits for the socket)
//                         body -> upgraded                              (a WebSocket: frames both ways, until its end)
//     any -> lingering -> closed       the last answer is out; what the client still sends is thrown away for a
//                                      moment, so that a reset does not take the answer with it
//
// Owner: the loop's thread; open() and address() are for the main thread before run().
#pragma once

#include "auth/authenticator.h"
#include "base/limits.h"
#include "base/owned.h"
#include "base/wire.h"
#include "http/detail/browser.h"
#include "http/detail/call.h"
#include "http/detail/mailbox.h"
#include "http/detail/parser.h"
#include "http/detail/routes.h"
#include "http/detail/server_metrics.h"
#include "http/detail/short_sql.h"
#include "http/detail/workers.h"
#include "http/foreign/request.h"
#include "http/live/live_server.h"
#include "http/live/web_socket.h"
#include "http/passing/passing.h"
#include "http/server.h"
#include "intake/intake.h"
#include "tls/handshake_thread.h"

#include <uv.h>

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

namespace weir::http {

class Loop;

// Kept behind the present request; then reading stops.
inline constexpr std::size_t pending_bytes_max = 64 * limits::kib;

// A TLS session takes several times the memory of a plain connection (tls::session_bytes).
inline constexpr std::size_t tls_connections_max = 4'096;

// A socket takes as much at once from whoever has read what came before; who has not is closed where there is no room.
inline constexpr std::size_t answer_bytes_tried = 64 * limits::kib;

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

struct Connection {
    uv_tcp_t tcp{};
    Loop* loop = nullptr;
    ConnectionId id;
    ConnectionState state = ConnectionState::idle;
    std::shared_ptr<tls::Session> tls;      // null: plain HTTP. In the state handshake, weir-tls may be using it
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
    std::string origin;              // a configured one that it came from, else ""
    std::string cors;                // answer lines for it
    record::Fingerprint body_print;  // of a retry, while its first answer is read
    bool keep_alive = true;
    bool http10 = false;
    bool head_only = false;
    int status = 0;
    std::int64_t began_us = 0;
    Answer refusal;                           // discarding: what to say when the body is through
    std::unique_ptr<ForeignRequest> foreign;  // null: the request is of our own API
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
    Guest* guest = nullptr;             // set if another node has the client; `tcp` has no socket then

    // Deadlines: since when, and how much had been done then.
    std::int64_t mark_us = 0;
    std::size_t mark_bytes = 0;
    std::size_t unsent_bytes = 0;  // with libuv
    std::size_t lingered_bytes = 0;
};

class Loop {
  public:
    // Errors: invalid_argument (the address), io (cannot listen; says what to do).
    static Result<std::unique_ptr<Loop>> open(const ServerOptions& options, ServerParts parts,
                                              auth::Authenticator& auth, LiveServer& live,
                                              std::shared_ptr<Mailbox> mailbox);
    ~Loop();
    const std::string& address() const { return address_; }
    // Serves until a StopRequested has come and its drain is over. `workers` outlives the call.
    void run(Workers& workers);

  private:
    Loop(const ServerOptions& options, ServerParts parts, auth::Authenticator& auth, LiveServer& live,
         std::shared_ptr<Mailbox> mailbox);
    Status listen();

    // Sockets
    Connection& add_connection();
    void on_connection();
    void start_ticking();
    void on_read(Connection& c, const char* data, ssize_t size);
    static std::span<char> space_for(Connection& c, std::vector<char>& buffer);  // for its next plaintext
    void on_bytes(Connection& c, std::string_view bytes);                        // plaintext
    void on_end_of_input(Connection& c);
    void on_request_bytes(Connection& c, std::string_view bytes);
    void read_on(Connection& c);
    void pause(Connection& c);
    // `counts`: the worker or the live thread that sent it hears of it through c.flow.
    void write(Connection& c, std::string&& bytes, bool counts = true);
    // `bytes` go to the socket as they are, and count as `size`, which is less if they were encrypted.
    void send(Connection& c, std::string&& bytes, std::size_t size, bool counts);
    void on_written(Connection& c, std::size_t bytes, bool counts, bool ok);
    void repay_memory();  // after many answers have waited
    void linger(Connection& c);
    void close(Connection& c);
    void on_closed(ConnectionId id);
    void on_before_sleep();
    void on_tick();
    void return_memory();
    void check_deadlines(Connection& c, std::int64_t now_us);
    std::int64_t stall_us_max(const Connection& c, std::int64_t now_us) const;

    // TLS (https.cc)
    void on_handshake_bytes(Connection& c, std::string_view bytes);
    void decrypt(Connection& c);
    void send_tls_output(Connection& c);

    // Requests
    std::size_t drive(Connection& c, std::string_view bytes);
    void resume(Connection& c);
    void on_head(Connection& c);
    void on_complete(Connection& c);
    bool hold(Connection& c);  // accounts for its buffers. False: over the budget
    void turn_away(Connection& c);
    void refuse(Connection& c, const Problem& problem, Refusal reason);
    void fail(Connection& c, const Problem& problem, Refusal reason);  // answer and end the connection
    void answer(Connection& c, Answer answer);
    void finish(Connection& c);
    bool authenticate(Connection& c);  // false: refused
    static bool may_last(const Connection& c);
    bool is_welcome(const Connection& c, const AccessRules& before) const;  // still, as it came in under other rules
    // Among whom time is shared out fairly: a key and the address that it is used from.
    static std::string who(const Connection& c);
    void probe(Connection& c);
    void start_call(Connection& c);
    void turn_call_away(Connection& c);             // too many wait
    void drop_reply(Connection& c, bool is_whole);  // too much waits for clients
    void drop_line(const Connection& c);            // what would be made in vain, as its answer was
    void submit_events(Connection& c);
    void on_receipts();
    void on_receipt(Connection& c, const intake::Receipt& receipt);
    void replay(Connection& c, const ReadAnswer& kept);
    void replay_applied();

    // Rate limits, usage and traces of requests with events (metering.cc)
    bool is_over_limit(Connection& c);  // at the head. True: refused
    bool is_held_back(Connection& c);   // with the whole body. True: ask again at the next tick
    void meter_body(Connection& c, std::size_t bytes);
    void meter_receipt(Connection& c, const intake::Receipt& receipt);
    void begin_trace(Connection& c);
    void end_trace(Connection& c, int status);

    // Connections that stay (socket.cc)
    void start_live(Connection& c);
    void on_socket_bytes(Connection& c, std::string_view bytes);
    void close_socket(Connection& c, WsClose code, std::string_view reason);
    void end_socket(Connection& c);
    void tick_socket(Connection& c, std::int64_t now_us);

    // Requests for other shards (passing/pass.cc). The first two return false if this shard serves it.
    bool pass_request(Connection& c);
    bool pass_message(Connection& c, std::string_view message);
    void begin_pass(Connection& c, Pass pass, std::string_view head, std::string_view body,
                    std::string_view message = {});
    void advance_passes();
    void open_guest(std::uint64_t number, Pass& pass);
    void call_guest(std::uint64_t number, const Pass& pass, std::string call);
    void send_credit(std::uint64_t number, Pass& pass);
    void pass_hang_up(const Connection& c);
    void retry_pass(std::uint64_t number, Pass& pass, const Error& error);
    void fail_pass(std::uint64_t number, const Error& error);
    std::pair<Pass*, Connection*> find_pass(std::uint64_t number);
    void end_pass(std::uint64_t number);
    void stop_passed_tails();
    void on(StatementElsewhere&& mail);
    void on(PassRefreshed&& mail);
    void on(PassAnswered&& mail);

    // Requests from other shards (passing/guest.cc)
    void serve_guests();
    void dismiss_guests();
    Status admit_guest(const GuestId& id, WireReader& in, const cluster::Shards::Done& reply);
    void identify_guest(Connection& c);
    bool on_guest_receipt(Connection& c, const intake::Receipt& receipt);
    void move_guest(Connection& c, std::int32_t shard);
    void write_to_guest(Connection& c, std::string&& bytes, bool counts);
    void end_guest(Connection& c, PassEnd end);
    void drop_guest(const GuestId& id);
    void answer_guests();
    void tick_guests(std::int64_t now_us);
    void on(GuestCalled&& mail);

    // Mail
    void on_mail();
    void on(AnswerRead&& mail);
    void on(ReplyPart&& mail);
    void on(QueryFound&& mail);
    void on(WorkerFree&& mail);
    void on(SocketRoom&& mail);
    void on(TailsWait&& mail);
    void on(HandshakeStep&& mail);
    void on(RulesChanged&& mail);
    void on(StopRequested&& mail);
    void on_drained();
    void end_run();
    Connection* find(ConnectionId id);

    ThreadOwned owned_;
    const ServerOptions& options_;
    ServerParts parts_;
    std::shared_ptr<Mailbox> mailbox_;
    Workers* workers_ = nullptr;
    std::shared_ptr<const AccessRules> rules_;
    auth::Authenticator& auth_;
    LiveServer& live_;
    BrowserRules browsers_;
    intake::Ledger own_ledger_;  // unless ServerParts has one
    intake::Budget budget_;
    intake::Intake intake_;
    ShortSql short_sql_;
    std::unique_ptr<tls::HandshakeThread> handshakes_;  // while run() runs with HTTPS
    ServerMetrics metrics_;

    uv_loop_t loop_{};
    uv_tcp_t listener_{};
    uv_poll_t mail_poll_{}, intake_poll_{};
    uv_prepare_t before_sleep_{};
    uv_timer_t tick_{};
    uv_timer_t poll_{};   // ends a wait while something waits for memory or for apply
    uv_timer_t drain_{};  // the drain time, then a moment for queries that were stopped
    bool loop_open_ = false, draining_ = false, ended_ = false, ticking_ = false;
    std::string address_;
    std::string date_;
    std::vector<char> buffer_;     // what libuv reads into; used up within the read callback
    std::vector<char> plaintext_;  // what `buffer_` is decrypted into
    std::vector<Mail> mail_;
    std::vector<intake::Receipt> receipts_;
    std::unordered_map<std::uint64_t, std::unique_ptr<Connection>> connections_;
    std::uint64_t next_id_ = 1;
    std::unordered_map<std::uint64_t, Pass> passes_;
    std::vector<std::uint64_t> due_passes_;  // have no call on its way
    std::uint64_t next_pass_ = 1;
    std::map<GuestId, Guest> guests_;
    std::vector<GuestId> ready_guests_;  // may have something for their call
    std::uint64_t requests_without_parent_ = 0;
    // Lately a body found no room: who holds much must be quick.
    std::int64_t short_since_us_ = 0, short_until_us_ = 0;
    std::int64_t answers_short_us_ = 0;  // until then who holds some must be quick: lately one found no room
    std::int64_t tails_short_us_ = 0;    // likewise, who follows something and has more than this on its way
    std::size_t tails_short_holders_ = 0;
    std::int64_t next_return_us_ = 0;  // of memory to the system, while there is little room
    bool owes_memory_ = false;         // many have waited: their memory goes back to the system when they are gone
    struct Unapplied {
        ReadAnswer kept;
        std::int64_t until_us = 0;
    };
    std::vector<Unapplied> unapplied_;  // retries whose first request is in the log, and not yet in files
};

}  // namespace weir::http
