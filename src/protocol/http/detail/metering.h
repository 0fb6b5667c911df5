// What the loop measures of a request with events: its key's usage, and its trace.
// Owner: the loop.
#pragma once

#include "base/clock.h"
#include "http/server.h"
#include "intake/intake.h"

#include <cstddef>
#include <cstdint>

namespace weir::http {

struct Connection;

class Metering {
  public:
    Metering(const ServerOptions& options, Clock& clock) : options_(options), clock_(clock) {}

    void begin_trace(Connection& c);
    void count_body(Connection& c, std::size_t bytes);
    void count_receipt(Connection& c, const intake::Receipt& receipt);
    void end_trace(Connection& c, int status);  // if it has one

  private:
    const ServerOptions& options_;
    Clock& clock_;
    std::uint64_t requests_without_parent_ = 0;
};

}  // namespace weir::http
