// Looks up host names on its own thread, because a name server that does not answer can block a look-up for half a
// minute.
#pragma once

#include "base/result.h"
#include "os/address.h"
#include "os/poll_bell.h"

#include <cstddef>
#include <memory>
#include <vector>

namespace weir::cluster {

// Owner: weir-links.
class Resolver {
  public:
    struct Found {
        std::size_t peer = 0;
        Result<std::vector<os::SocketAddress>> addresses;
    };

    explicit Resolver(std::shared_ptr<os::PollBell> bell);
    ~Resolver();  // does not wait for a running look-up

    void ask(std::size_t peer, const os::HostPort& address);
    void take(std::vector<Found>& out);  // appends what was found; the bell rings when there is something

  private:
    struct Shared;
    std::shared_ptr<Shared> shared_;
    bool has_thread_ = false;
};

}  // namespace weir::cluster
