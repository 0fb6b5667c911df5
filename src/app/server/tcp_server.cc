#include "server/tcp_server.h"

#include <utility>

namespace weir::server {

Result<std::unique_ptr<tcp::Server>> open_tcp_server(const Settings& settings, Doors& doors, const intake::Parts& parts,
                                                     intake::Ledger& ledger, auth::Activity& activity) {
    if (settings.tcp_listeners.empty()) return std::unique_ptr<tcp::Server>();
    tcp::Options options;
    options.listeners = settings.tcp_listeners;
    options.certificate = doors.certificate;
    options.undeclared_streams = settings.undeclared_streams;
    options.memory = doors.memory;
    options.activity = &activity;
    options.connections_max = doors.take_connections(tcp::connections_max);
    return tcp::Server::open(std::move(options), parts, ledger);
}

std::string tcp_banner(const tcp::Server* door) {
    if (door == nullptr) return {};
    std::string text;
    for (const tcp::Listener& listener : door->listeners()) {
        const char* protocol = listener.uses_tls ? "TLS" : listener.takes_udp() ? "TCP and UDP" : "TCP";
        text += (listener.format == tcp::Format::lines ? "  Lines      " : "  Syslog     ") + listener.address.text() +
                " (" + protocol + ") to stream " + listener.stream + '\n';
    }
    return text;
}

}  // namespace weir::server
