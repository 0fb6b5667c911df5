#include "tls/handshake_thread.h"

#include "os/thread.h"

#include <utility>

namespace weir::tls {

void HandshakeThread::submit(const std::shared_ptr<Session>& session, std::string ciphertext, Done done) {
    thread_.post([weak = std::weak_ptr(session), bytes = std::move(ciphertext), tell = std::move(done)] {
        const std::shared_ptr<Session> held = weak.lock();
        if (held == nullptr) return;
        held->feed(bytes);
        tell(held->handshake());
        os::let_others_run();
    });
}

}  // namespace weir::tls
