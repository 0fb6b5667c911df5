// The TCP door: ports that take lines of JSON or syslog messages, each for one stream.
//
//   net/ --> framer --> backlog --> intake --> receipt --> {"received":N}
//
// There are no API keys here: a listener's `from` says who may send. When the server cannot keep up, it stops reading,
// and TCP slows the sender down. Only UDP is dropped, and counted.
//
// Owner: the thread weir-tcp. open(), start() and stop() are for the main thread.
#pragma once

#include "base/result.h"
#include "intake/intake.h"
#include "tcp/listener.h"
#include "tls/context.h"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <thread>
#include <vector>

namespace weir::auth {
class Activity;
}

namespace weir::tcp {

inline constexpr std::size_t connections_max = 2'048;

struct Options {
    std::vector<Listener> listeners;
    tls::ContextPtr certificate;  // needed if a listener uses TLS
    bool undeclared_streams = true;
    intake::Limits memory;
    std::size_t connections_max = tcp::connections_max;  // above: accepted and closed
    auth::Activity* activity = nullptr;                  // outlives the door; needed if a listener has a rate limit
};

class Loop;

class Server {
  public:
    // Binds all ports, but does not serve before start(). `ledger` outlives the door. Errors: io, invalid_argument.
    static Result<std::unique_ptr<Server>> open(Options options, const intake::Parts& parts, intake::Ledger& ledger);
    ~Server();

    void start();
    const std::vector<Listener>& listeners() const;     // with their real ports. Any thread
    void set_certificate(tls::ContextPtr certificate);  // for new connections. Any thread
    // Stops accepting, stores what has arrived, and tells `lines` clients how far they got. Gives up after `drain_ms`.
    void stop(std::int64_t drain_ms);

  private:
    explicit Server(std::unique_ptr<Loop> loop);

    std::unique_ptr<Loop> loop_;
    std::jthread thread_;
};

}  // namespace weir::tcp
