#include "cluster/detail/resolver.h"

#include "os/inbox.h"
#include "os/thread.h"

#include <chrono>
#include <utility>

namespace weir::cluster {

struct Resolver::Shared {
    struct Question {
        std::size_t peer = 0;
        os::HostPort address;
    };
    explicit Shared(std::shared_ptr<os::PollBell> of_loop) : bell(std::move(of_loop)) {}
    // Unbounded, but the loop asks at most one question for each peer at a time.
    os::Inbox<Question> questions{0};
    os::Inbox<Found> answers{0};
    std::shared_ptr<os::PollBell> bell;
};

Resolver::Resolver(std::shared_ptr<os::PollBell> bell) : shared_(std::make_shared<Shared>(std::move(bell))) {}
Resolver::~Resolver() {
    shared_->questions.close();
}

void Resolver::ask(std::size_t peer, const os::HostPort& address) {
    if (!has_thread_) {
        has_thread_ = true;
        // Detached, because getaddrinfo() cannot be interrupted. The thread owns everything it uses.
        os::start_thread("weir-names", [shared = shared_] {
            std::vector<Shared::Question> questions;
            while (!shared->questions.closed()) {
                shared->questions.wait_for(std::chrono::hours(1));
                questions.clear();
                shared->questions.drain(questions);
                for (const Shared::Question& question : questions) {
                    shared->answers.post({question.peer, os::look_up(question.address)});
                    shared->bell->ring();
                }
            }
        }).detach();
    }
    shared_->questions.post({peer, address});
}

void Resolver::take(std::vector<Found>& out) {
    shared_->answers.drain(out);
}

}  // namespace weir::cluster
