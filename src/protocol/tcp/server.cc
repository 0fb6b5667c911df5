#include "tcp/server.h"

#include "os/thread.h"
#include "tcp/detail/loop.h"

#include <utility>

namespace weir::tcp {

Server::Server(std::unique_ptr<Loop> loop) : loop_(std::move(loop)) {}

Server::~Server() {
    stop(0);
}

Result<std::unique_ptr<Server>> Server::open(Options options, const intake::Parts& parts, intake::Ledger& ledger) {
    auto loop = std::make_unique<Loop>(std::move(options), parts, ledger);
    TRY(loop->listen());
    return std::unique_ptr<Server>(new Server(std::move(loop)));
}

void Server::start() {
    thread_ = os::start_thread("weir-tcp", [this] { loop_->run(); });
}

const std::vector<Listener>& Server::listeners() const {
    return loop_->listeners();
}

void Server::set_certificate(tls::ContextPtr certificate) {
    loop_->net().set_certificate(std::move(certificate));
}

void Server::stop(std::int64_t drain_ms) {
    if (!thread_.joinable()) return;
    loop_->net().stop(drain_ms);
    thread_.join();
}

}  // namespace weir::tcp
