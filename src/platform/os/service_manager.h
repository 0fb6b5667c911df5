// What systemd, or another manager that speaks its protocol, hears of this process: datagrams of VARIABLE=VALUE lines
// to a socket that it names in the environment (sd_notify(3), sd_watchdog_enabled(3)).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace weir::os {

class ServiceManager {
  public:
    // From $NOTIFY_SOCKET ("" for none: nobody is told anything), $WATCHDOG_USEC and $WATCHDOG_PID.
    ServiceManager(std::string notify_socket, std::string_view watchdog_us, std::string_view watchdog_pid);

    // "READY=1", or several such lines. False: there is no manager, or it did not take the message. Never blocks.
    bool tell(std::string_view lines) const;
    // The manager restarts a service that does not say "WATCHDOG=1" within this time; 0: it does not watch.
    std::int64_t watchdog_ms() const { return watchdog_ms_; }

  private:
    std::string notify_socket_;
    std::int64_t watchdog_ms_ = 0;
};

}  // namespace weir::os
