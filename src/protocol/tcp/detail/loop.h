// The loop of the TCP door. loop.cc has the ports and the way to the intake; sender.cc has one connection.
//
//   handshake -> reading -> storing -> closing -> closed
//
//   storing   nothing more is read, because the input has ended or the server stops; the backlog is still stored
//   closing   the last acknowledgement is sent. Input is discarded for a moment, so that no reset overtakes it
//
// Owner: weir-tcp, except where noted.
#pragma once

#include "intake/intake.h"
#include "os/inbox.h"
#include "os/poll_bell.h"
#include "os/snapshot.h"
#include "tcp/detail/backlog.h"
#include "tcp/detail/framer.h"
#include "tcp/server.h"
#include "tls/handshake_thread.h"

#include <uv.h>

#include <array>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <variant>
#include <vector>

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
    uv_tcp_t tcp{};
    uv_udp_t udp{};
    Source datagrams;  // also the messages that ended syslog connections have left behind
    obs::Counter received, dropped, retries, resets;
    std::int64_t next_warning_us = 0;
};

enum class SenderState : std::uint8_t { handshake, reading, storing, closing, closed };

struct Sender : Source {
    explicit Sender(Format format) : framer(format) {}

    uv_tcp_t tcp{};
    SenderState state = SenderState::reading;
    std::int64_t since_us = 0;          // of the state; in `reading`, of the unfinished line
    std::string address;                // without the port
    std::shared_ptr<tls::Session> tls;  // in the state handshake, weir-tls may be using it
    intake::Lease session;
    Framer framer;
    std::string opening;  // its first bytes
    bool is_reading = false, has_ended = false;

    // One write at a time. Acknowledgements that come up during it collapse into the latest, so a client that never
    // reads them costs nothing.
    uv_write_t write{};
    std::string writing, to_write;  // as they go to the socket
    std::string error;              // members of its last line
    std::uint64_t acknowledged = 0;
    bool can_write = true;
};

struct HandshakeStep {
    std::uint64_t sender = 0;
    Result<bool> is_complete;
};
struct StopRequested {
    std::int64_t drain_ms = 0;
};
using Mail = std::variant<HandshakeStep, StopRequested>;

enum class Refusal : std::uint8_t { address, connections, tls, protocol, memory };

class Loop {
  public:
    Loop(Options options, const intake::Parts& parts, intake::Ledger& ledger);
    ~Loop();
    Status listen();  // on the main thread, before run()
    void run();       // until a StopRequested has come and its drain is over

    // Any thread.
    const std::vector<Listener>& listeners() const { return options_.listeners; }
    void set_certificate(tls::ContextPtr certificate) { certificate_.set(std::move(certificate)); }
    void post(Mail mail) { mail_.post(std::move(mail)); }

  private:
    // loop.cc
    Status open_port(Listener& listener);
    void on_datagram(Port& port, std::string_view bytes, const sockaddr* from);
    void on_mail();
    void on_tick();
    void on_before_sleep();
    void on_receipts();
    Status settle(Source& source, const Status& outcome);   // an error: the sender has to be told
    void store(Source& source);                             // submits a batch if one is due
    bool account(Source& source, std::size_t other_bytes);  // false: memory is short
    void leave_to_port(Sender& sender);
    void give_up(Source& source);
    void warn(Port& port, std::string_view event, const std::string& why);
    void refuse(Port& port, Refusal reason, const std::string& why);
    void begin_drain(std::int64_t drain_ms);
    void end_run();

    // sender.cc
    void on_connection(Port& port);
    void on_read(Sender& sender, const char* data, ssize_t size);
    void on_reset(const Sender& sender);
    void on_handshake_bytes(Sender& sender, std::string_view bytes);
    void on_handshake_step(Sender& sender, const Result<bool>& is_complete);
    void decrypt(Sender& sender);
    void on_bytes(Sender& sender, std::string_view bytes);
    void stop_reading(Sender& sender, bool is_cut);
    void advance(Sender& sender);
    bool may_read(const Sender& sender, bool has_room);
    void set_reading(Sender& sender, bool is_on);
    void check_deadline(Sender& sender);
    void drain(Sender& sender);
    void fail(Sender& sender, const Error& error);
    void begin_closing(Sender& sender);
    void flush(Sender& sender);
    void close(Sender& sender);
    Sender* find(std::uint64_t id);

    Options options_;
    const intake::Parts parts_;
    os::Snapshot<tls::Context> certificate_;
    intake::Budget budget_;
    intake::Intake intake_;
    os::PollBell bell_;
    os::Inbox<Mail> mail_{SIZE_MAX};  // at most one step for each sender
    tls::HandshakeThread handshakes_;
    std::array<obs::Counter, static_cast<std::size_t>(Refusal::memory) + 1> refused_;
    obs::Gauge connections_;

    uv_loop_t loop_{};
    uv_poll_t mail_poll_{}, intake_poll_{};
    uv_prepare_t before_sleep_{};
    uv_timer_t tick_{}, poll_{}, drain_{};
    bool is_open_ = false, is_draining_ = false;
    std::deque<Port> ports_;  // the id of a port's datagrams is its position, from 1
    std::unordered_map<std::uint64_t, std::unique_ptr<Sender>> senders_;
    std::uint64_t last_id_ = 0;
    std::vector<char> buffer_, plaintext_;
    std::vector<intake::Receipt> receipts_;
    std::size_t held_bytes_ = 0;  // by all sources
    std::uint64_t favoured_ = 0;  // the sender that may finish a long line while memory is short
};

}  // namespace weir::tcp
