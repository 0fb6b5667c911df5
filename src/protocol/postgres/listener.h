// The PostgreSQL port, as it is configured. Plain values.
#pragma once

#include "os/address.h"

#include <cstdint>
#include <optional>

namespace weir::postgres {

struct Listener {
    std::optional<os::HostPort> address;     // port 0: any. nullopt: the port is off
    bool uses_tls = true;                    // if the server has a certificate. Clients must then use it
    bool uses_scram = false;                 // otherwise clients send their key as it is
    bool is_strict = false;                  // sessions begin with weir.strict on
    std::int64_t timeout_ms = 60'000;        // of a statement. Only an admin's statement_timeout can be longer
    std::uint64_t spool_bytes = 1ULL << 30;  // of all results that wait in files
};

}  // namespace weir::postgres
