// Which program has the port that a node wanted.
#pragma once

#include <string>

namespace weir::cli {

// "kafka (pid 812)", of whoever listens where `listen` (host:port) cannot any more. "": nobody does, or it belongs to
// another user and the kernel does not say. Reads /proc, all processes of this machine: for an error, not for a path.
std::string port_holder(const std::string& listen);

}  // namespace weir::cli
