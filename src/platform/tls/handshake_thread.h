// Runs TLS handshakes for an event loop. Signing takes milliseconds, and a few hundred clients that reconnect at once
// would otherwise stall every open connection.
//
// A connection has at most one step here, so the loop's limit of connections bounds the queue. Owner: the loop.
#pragma once

#include "base/result.h"
#include "os/task_pool.h"
#include "os/thread.h"
#include "tls/session.h"

#include <functional>
#include <memory>
#include <string>
#include <utility>

namespace weir::tls {

class HandshakeThread {
  public:
    using Done = std::function<void(Result<bool>)>;

    // Feeds `ciphertext` to the session, and calls `done` on this thread with the result of handshake(). Until then the
    // caller must not use the session. It may let go of it: the step is then skipped, and `done` may not be called.
    void submit(const std::shared_ptr<Session>& session, std::string ciphertext, Done done) {
        thread_.post([weak = std::weak_ptr(session), bytes = std::move(ciphertext), tell = std::move(done)] {
            const std::shared_ptr<Session> held = weak.lock();
            if (held == nullptr) return;
            held->feed(bytes);
            tell(held->handshake());
            os::let_others_run();
        });
    }

  private:
    os::TaskPool thread_{"weir-tls", {}};  // at its end, it drops the steps that wait
};

}  // namespace weir::tls
