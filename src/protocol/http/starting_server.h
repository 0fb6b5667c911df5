// Answers on the HTTP port while a node waits for others or copies their data, and so has nothing to serve: /livez with
// 200, everything else with 503 and the reason. Without it, a liveness probe would kill a node during a long copy.
//
// Owner: the main thread. The requests are answered on weir-starting.
#pragma once

#include "base/clock.h"
#include "base/result.h"
#include "http/access_rules.h"

#include <memory>
#include <string>

namespace weir::http {

class StartingServer {
  public:
    // Uses the certificate and base path of `rules`. Errors: io, invalid_argument.
    static Result<std::unique_ptr<StartingServer>> open(const std::string& listen, const AccessRules& rules,
                                                        Clock& clock);
    virtual ~StartingServer() = default;

    virtual void set_reason(std::string reason) = 0;
    // Stops answering, and returns the listening socket for ServerOptions::socket. It stays open as long as this object
    // lives, so clients that connect in between wait instead of being refused.
    virtual int hand_over() = 0;
};

}  // namespace weir::http
