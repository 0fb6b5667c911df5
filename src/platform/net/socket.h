// Bound sockets, before a loop serves them.
#pragma once

#include "base/result.h"
#include "os/address.h"

#include <utility>

namespace weir::net {

inline constexpr int listen_backlog = 1024;

// Owns a descriptor.
class Socket {
  public:
    explicit Socket(int descriptor = -1) : descriptor_(descriptor) {}
    Socket(Socket&& other) noexcept : descriptor_(other.release()) {}
    Socket& operator=(Socket&& other) noexcept {
        std::swap(descriptor_, other.descriptor_);
        return *this;
    }
    ~Socket();

    int descriptor() const { return descriptor_; }  // -1: none
    int release() { return std::exchange(descriptor_, -1); }

  private:
    int descriptor_;
};

struct Bound {
    os::HostPort address;  // with the real port
    Socket tcp;            // listens already, so connections queue until a loop accepts them
    Socket udp;
};

// `address`: an IP address or localhost; port 0: any. No other program can bind the port afterwards.
// Errors: io (says what to do), invalid_argument.
Result<Bound> bind_port(const os::HostPort& address, bool takes_udp);

}  // namespace weir::net
