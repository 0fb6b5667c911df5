// The protocol of the TCP listeners, on a net::Loop. loop.cc has the ports and the way to the intake; sender.cc has one
// connection.
//
//   opening -> reading -> storing -> closing
//
//   storing   nothing more is read, because the input has ended or the server stops; the backlog is still stored
//   closing   the last acknowledgement is on its way
//
// Owner: weir-tcp, except where noted.
#pragma once

#include "intake/intake.h"
#include "net/loop.h"
#include "tcp/detail/backlog.h"
#include "tcp/detail/framer.h"
#include "tcp/server.h"

#include <array>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace weir::auth {
class Meter;
}

namespace weir::tcp {

// The door's part of the budget for bodies, so that senders whose stream is stuck leave the rest to HTTP. Above it, or
// when that budget is used up, memory is short. Only senders that hold less than small_bytes are read then, and one
// sender with a long line. Above twice the share, only that one is.
inline constexpr std::size_t share_bytes = 24 * limits::mib;
inline constexpr std::size_t small_bytes = 4 * limits::kib;

struct Port;

// What a connection and a UDP socket have in common.
struct Source {
    std::uint64_t id = 0;
    Port* port = nullptr;
    Backlog backlog;
    intake::Ticket ticket;
    intake::Lease memory;
};

struct Port {
    const Listener* listener = nullptr;
    Source datagrams;  // also the messages that ended syslog connections have left behind
    obs::Counter received, dropped, retries, resets;
    std::int64_t next_warning_us = 0;
    auth::Meter* meter = nullptr;  // null: it has no rate limit
};

enum class SenderState : std::uint8_t { opening, reading, storing, closing };

struct Sender : Source {
    Sender(net::Connection& accepted, Format format) : connection(accepted), framer(format) {}

    net::Connection& connection;
    SenderState state = SenderState::opening;
    std::int64_t since_us = 0;  // of the unfinished line
    std::string address;        // without the port
    intake::Lease session;      // of TLS
    Framer framer;
    std::string opening;  // its first bytes
    std::uint64_t acknowledged = 0;
};

enum class Refusal : std::uint8_t { address, connections, tls, protocol, memory };

class Loop final : private net::Protocol {
  public:
    Loop(Options options, const intake::Parts& parts, intake::Ledger& ledger);
    Status listen();  // on the main thread, before run()
    void run();       // until net() is stopped and its drain is over

    // Any thread.
    const std::vector<Listener>& listeners() const { return options_.listeners; }
    net::Loop& net() { return *net_; }

  private:
    // loop.cc
    void on_datagram(std::size_t port_index, std::string_view bytes, const os::SocketAddress& from) override;
    std::size_t next_read_bytes() const override;
    void on_tick() override;
    std::optional<std::uint64_t> before_sleep() override;
    void on_drain() override;
    bool is_idle() const override;
    Status open_port(Listener& listener);
    void on_receipts();
    Status settle(Source& source, const Status& outcome);   // an error: the sender has to be told
    void store(Source& source);                             // submits a batch if one is due
    bool account(Source& source, std::size_t other_bytes);  // false: memory is short
    void charge(Port& port, std::string_view lines, std::size_t received_bytes);
    bool is_over_limit(const Port& port) const;
    void leave_to_port(Sender& sender);
    void give_up(Source& source);
    void warn(Port& port, std::string_view event, const std::string& why);
    void refuse(Port& port, Refusal reason, const std::string& why);

    // sender.cc
    void on_accept(net::Connection& connection) override;
    void on_handshake(net::Connection& connection) override;
    void on_open(net::Connection& connection) override;
    void on_bytes(net::Connection& connection, std::string_view bytes) override;
    void on_end(net::Connection& connection, bool is_cut) override;
    void on_progress(net::Connection& connection) override;
    void on_reset(net::Connection& connection) override;
    void on_refused(net::Connection& connection, net::Refusal reason, const std::string& why) override;
    void on_closed(net::Connection& connection) override;
    std::uint64_t id_of(const net::Connection& connection) const { return ports_.size() + connection.id(); }
    Sender& sender_of(const net::Connection& connection) { return senders_.at(id_of(connection)); }
    void stop_reading(Sender& sender, bool is_cut);
    void advance(Sender& sender);
    bool may_read(const Sender& sender, bool has_room);
    void check_deadline(Sender& sender);
    void drain(Sender& sender);
    void fail(Sender& sender, const Error& error);
    void begin_closing(Sender& sender, const std::string& error_members);
    void acknowledge(Sender& sender, const std::string& error_members);

    Options options_;
    const intake::Parts parts_;
    intake::Budget budget_;
    intake::Intake intake_;
    std::array<obs::Counter, static_cast<std::size_t>(Refusal::memory) + 1> refused_;
    obs::Gauge connections_;
    bool is_draining_ = false;
    std::deque<Port> ports_;  // the id of a port's datagrams is its position, from 1; those of senders follow
    std::unordered_map<std::uint64_t, Sender> senders_;
    std::vector<intake::Receipt> receipts_;
    std::size_t held_bytes_ = 0;  // by all sources
    std::uint64_t favoured_ = 0;  // the sender that may finish a long line while memory is short
    std::unique_ptr<net::Loop> net_;
};

}  // namespace weir::tcp
