#include "kafka/server.h"

#include "kafka/detail/connections.h"
#include "os/thread.h"

#include <utility>

namespace weir::kafka {

Server::Server(std::unique_ptr<Connections> connections, os::HostPort address)
    : connections_(std::move(connections)), address_(std::move(address)) {}

Server::~Server() {
    stop(0);
}

Result<std::unique_ptr<Server>> Server::open(Options options, const Parts& parts) {
    Result<net::Bound> bound = net::bind_port(options.listener.address.value(), false);
    if (!bound) return make_error(bound.error().code, "kafka.listen: ", bound.error().detail);
    os::HostPort real_address = bound.value().address;
    auto connections = std::make_unique<Connections>(parts);
    TRY(connections->listen(std::move(options), std::move(bound).value()));
    return std::unique_ptr<Server>(new Server(std::move(connections), std::move(real_address)));
}

void Server::start() {
    thread_ = os::start_thread("weir-kafka", [this] { connections_->run(); });
}

void Server::change(std::vector<auth::ApiKey> keys, tls::ContextPtr certificate) {
    connections_->net().set_certificate(std::move(certificate));
    connections_->net().post([this, now = std::move(keys)] { connections_->change_keys(now); });
}

void Server::stop(std::int64_t drain_ms) {
    if (!thread_.joinable()) return;
    connections_->net().stop(drain_ms);
    thread_.join();
}

}  // namespace weir::kafka
