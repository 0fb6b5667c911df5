#include "tls/handshake_thread.h"

#include "os/thread.h"

#include <chrono>
#include <utility>
#include <vector>

namespace weir::tls {

HandshakeThread::HandshakeThread() : thread_(os::start_thread("weir-tls", [this] { run(); })) {}

HandshakeThread::~HandshakeThread() {
    steps_.close();
}

void HandshakeThread::submit(const std::shared_ptr<Session>& session, std::string ciphertext, Done done) {
    steps_.post({session, std::move(ciphertext), std::move(done)});
}

void HandshakeThread::run() {
    std::vector<Step> steps;
    while (!steps_.closed()) {
        steps_.wait_for(std::chrono::hours(1));
        steps_.drain(steps);
        for (Step& step : steps) {
            const std::shared_ptr<Session> session = step.session.lock();
            if (session == nullptr || steps_.closed()) continue;
            session->feed(step.ciphertext);
            step.done(session->handshake());
            os::let_others_run();
        }
        steps.clear();
    }
}

}  // namespace weir::tls
