// Requests for another shard. The node that has the client checks its key and passes the request on, with its caller.
// A node of that shard serves it as a guest: a connection without a socket. The first node fetches the response's bytes
// as fast as its client takes them.
//
//   client --> pass --open, next, next...--> guest --> the same routes, pool and tails as for any connection
//
// Each subscription of a WebSocket is a pass of its own. Events in other systems' formats can name several streams, so
// the intake passes those on.
//
//   call:    PassStep u8 | number u64 | of open: is placed u8 | name | caller | CORS lines | message | the request
//                                     | of credit: i64
//   answer:  PassEnd u8 | status u16 | shard i32 | events u32 | bytes of the response
//
// Owner: the loop.
#pragma once

#include "auth/authenticator.h"
#include "base/ids.h"
#include "base/wire.h"
#include "cluster/shards.h"
#include "http/detail/mailbox.h"
#include "http/detail/server_metrics.h"
#include "http/server.h"
#include "intake/budget.h"
#include "intake/intake.h"
#include "net/loop.h"

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

namespace weir::http {

struct Connection;
class LiveServer;
class Loop;

enum class PassStep : std::uint8_t { open, next, credit, hang_up, close };

enum class PassEnd : std::uint8_t {
    more,
    done,
    done_and_close,  // the client's connection ends with the response
    cut,             // the response cannot be finished
    moved,           // nothing was done: the request belongs to `shard`, or with -1 to one that shard 0 knows
};

struct Pass {
    ConnectionId connection;
    std::shared_ptr<Flow> flow;  // the connection's, for as long as it waits for this response
    std::optional<std::uint64_t> subscription = std::nullopt;
    std::string name = {};     // that decides the shard; empty: something else does
    bool is_read = false;      // it may be sent again after a lost call
    bool is_placed = false;    // shard 0 was asked, so the guest does not doubt it
    std::string request = {};  // the call `open` from the name on, until the response begins
    std::optional<ShardId> shard = std::nullopt;
    std::string node = {};  // of the guest; empty: there is none now
    int attempts = 0;
    bool is_open = false;     // the guest has answered
    bool has_output = false;  // the client has got some of the response
    std::int64_t credit = 0;  // of a subscription, not sent yet
    std::int64_t due_us = 0;  // of the next attempt
};

// All of it outlives Passes and Guests.
struct PassingParts {
    Loop& loop;
    const ServerOptions& options;
    catalog::Catalog& catalog;
    Clock& clock;
    intake::Budget& budget;
    const std::shared_ptr<Mailbox>& mailbox;
};

// On the node that has the client.
class Passes {
  public:
    Passes(const PassingParts& parts, ServerMetrics& metrics);

    // These two return false if this shard serves it.
    bool take_request(Connection& c);
    bool take_message(Connection& c, std::string_view message);
    void on(StatementElsewhere&& mail);
    void on(PassRefreshed&& mail);
    void on(PassAnswered&& mail);
    void advance();  // before the loop sleeps
    bool has_due() const { return !due_passes_.empty(); }
    void hang_up(const Connection& c);
    void end_all(const Connection& c);
    void stop_tails();

  private:
    void begin_pass(Connection& c, Pass pass, std::string_view head, std::string_view body,
                    std::string_view message = {});
    void open_guest(std::uint64_t number, Pass& pass);
    void call_guest(std::uint64_t number, const Pass& pass, std::string call);
    void send_credit(std::uint64_t number, Pass& pass);
    void retry_pass(std::uint64_t number, Pass& pass, const Error& error);
    void fail_pass(std::uint64_t number, const Error& error);
    std::pair<Pass*, Connection*> find_pass(std::uint64_t number);
    void end_pass(std::uint64_t number);

    const PassingParts parts_;
    ServerMetrics& metrics_;
    std::unordered_map<std::uint64_t, Pass> passes_;
    std::vector<std::uint64_t> due_passes_;  // have no call on its way
    std::uint64_t next_pass_;
};

using GuestId = std::pair<std::string, std::uint64_t>;  // the node that passed it, and its number there

class Guests;

// Takes all output at once, and stays after its close until that has been fetched. Its input comes whole.
struct Guest final : net::Connection {
    Guest(Guests& all, GuestId own) : guests(all), key(std::move(own)) {}

    std::uint64_t id() const override { return connection.value; }
    std::size_t port() const override { return 0; }
    const os::SocketAddress& peer() const override { return nowhere; }
    os::SocketAddress local() const override { return nowhere; }
    bool is_open() const override { return !is_closed; }
    void set_reading(bool /*is_on*/) override {}
    void write(std::string_view bytes) override { send(std::string(bytes)); }
    void write_owned(std::string&& bytes) override { send(std::move(bytes)); }
    net::Sent send(std::string&& bytes) override;
    void end_output() override {}
    void finish() override { close(); }
    bool start_tls(std::string_view /*consent*/) override { return false; }
    std::size_t unsent_bytes() const override { return output.size(); }
    std::size_t untaken_bytes() const override { return output.size(); }
    bool has_unacknowledged_output() const override { return false; }
    bool has_unread_input() const override { return false; }
    void close_with(net::Farewell farewell) override;

    void move_to(std::int32_t shard);  // and closes its connection

    static constexpr os::SocketAddress nowhere{};  // the caller of the request has the client's address
    Guests& guests;
    GuestId key;
    bool is_closed = false;
    ConnectionId connection;
    std::string name = {};
    std::string request_fields = {};  // of a hook or a public key; they come as the call's message
    std::uint64_t subscription = 0;
    std::string output = {};
    intake::Lease memory = {};    // of `output`
    std::int64_t uncredited = 0;  // bytes of it that the connection's Flow counts
    PassEnd end = PassEnd::more;
    int status = 0;
    std::int32_t moved_to = -1;
    std::uint32_t events = 0;          // for the rate limit of the caller's key
    cluster::Shards::Done reply = {};  // of the call that waits for output
    bool is_first_reply = true;
    std::int64_t called_us = 0;
};

// On the node that serves the request.
class Guests {
  public:
    Guests(const PassingParts& parts, auth::Authenticator& auth, LiveServer& live)
        : parts_(parts), auth_(auth), live_(live) {}

    void invite();
    void dismiss();  // after the loop has ended
    void on(GuestCalled&& mail);
    void identify(Connection& c);
    // True: another shard has created the stream first, and the request goes there.
    bool on_receipt(Connection& c, const intake::Receipt& receipt);
    void advance();  // before the loop sleeps
    void tick(std::int64_t now_us);

  private:
    friend struct Guest;
    Status admit(const GuestId& id, WireReader& in, const cluster::Shards::Done& reply);
    void drop(const GuestId& id);

    const PassingParts parts_;
    auth::Authenticator& auth_;
    LiveServer& live_;
    std::map<GuestId, Guest> guests_;
    std::vector<GuestId> ready_guests_;  // may have something for their call
    std::vector<ConnectionId> closed_;   // that the loop has not forgotten yet
};

}  // namespace weir::http
