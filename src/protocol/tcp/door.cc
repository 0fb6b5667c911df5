#include "tcp/door.h"

#include "os/thread.h"
#include "tcp/detail/loop.h"

#include <utility>

namespace weir::tcp {

Door::Door(std::unique_ptr<Loop> loop) : loop_(std::move(loop)) {}

Door::~Door() {
    stop(0);
}

Result<std::unique_ptr<Door>> Door::open(Options options, const intake::Parts& parts, intake::Ledger& ledger) {
    auto loop = std::make_unique<Loop>(std::move(options), parts, ledger);
    TRY(loop->listen());
    return std::unique_ptr<Door>(new Door(std::move(loop)));
}

void Door::start() {
    thread_ = os::start_thread("weir-tcp", [this] { loop_->run(); });
}

const std::vector<Listener>& Door::listeners() const {
    return loop_->listeners();
}

void Door::set_certificate(tls::ContextPtr certificate) {
    loop_->set_certificate(std::move(certificate));
}

void Door::stop(std::int64_t drain_ms) {
    if (!thread_.joinable()) return;
    loop_->post(StopRequested{drain_ms});
    thread_.join();
}

}  // namespace weir::tcp
