#include "server/tcp_server.h"

#include <algorithm>
#include <utility>

namespace weir::server {

Result<std::unique_ptr<tcp::Server>> open_tcp_server(const Settings& settings, http::ServerOptions& http,
                                                     const intake::Parts& parts, intake::Ledger& ledger,
                                                     auth::Activity& activity) {
    if (settings.tcp_listeners.empty()) return std::unique_ptr<tcp::Server>();
    tcp::Options options;
    options.listeners = settings.tcp_listeners;
    options.certificate = http.rules.tls;
    options.undeclared_streams = settings.undeclared_streams;
    options.memory = http.memory;
    options.activity = &activity;
    options.connections_max = std::min(tcp::connections_max, http.connections_max / 2);
    http.connections_max -= options.connections_max;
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
