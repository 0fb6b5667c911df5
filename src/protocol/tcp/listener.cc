#include "tcp/listener.h"

#include <algorithm>

namespace weir::tcp {

const char* format_name(Format format) {
    return format == Format::lines ? "lines" : "syslog";
}

bool Listener::allows(const os::SocketAddress& sender) const {
    return from.empty() || std::ranges::any_of(from, [&](const Network& network) { return network.contains(sender); });
}

}  // namespace weir::tcp
