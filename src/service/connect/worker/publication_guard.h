// Keeps a source's publication from failing the application's statements. PostgreSQL refuses each UPDATE and DELETE of
// a published table that has lost its replica identity, so the publication must go at once. The guard has a thread and
// a connection of its own, because the source can wait for long: for a snapshot, for the log, or for a RESUME.
//
// Owner: the connector's thread.
#pragma once

#include "connect/worker/job.h"
#include "os/bell.h"
#include "os/thread.h"
#include "target/postgres_reader.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <memory>
#include <string>
#include <thread>
#include <utility>

namespace weir::connect {

class PublicationGuard {
  public:
    // `job` outlives it. The thread reads only its constant members.
    explicit PublicationGuard(const Job& job) : job_(job), thread_(os::start_thread("weir-guard", [this] { run(); })) {}
    ~PublicationGuard() { finish(); }

    bool has_unpublished() const { return has_unpublished_; }

    // Ends the thread after one more inspection. Returns why it has dropped the publication, or "" if it has not.
    const std::string& finish() {
        is_ending_ = true;
        bell_.ring();
        if (thread_.joinable()) thread_.join();
        return why_;
    }

  private:
    static constexpr std::chrono::milliseconds inspect_every{400}, reconnect_after_max{10'000};

    void run() {
        for (auto pause = inspect_every;; bell_.wait_for(pause)) {
            const bool is_last = is_ending_;
            const bool has_failed = !inspect();
            if (is_last || has_unpublished_ || (has_failed && is_ending_)) return;
            if (has_failed) reader_.reset();
            pause = has_failed ? std::min(2 * pause, reconnect_after_max) : inspect_every;
        }
    }

    Status inspect() {
        if (!reader_) reader_ = TRY(target::PostgresReader::open(job_.connection, job_.definition.slot, job_.run));
        why_ = TRY(reader_->make_publication_harmless());
        has_unpublished_ = !why_.empty();
        return {};
    }

    const Job& job_;
    std::unique_ptr<target::PostgresReader> reader_;  // the thread owns this and `why_` until it is joined
    std::string why_;
    std::atomic<bool> is_ending_{false}, has_unpublished_{false};
    os::Bell bell_;
    std::jthread thread_;
};

}  // namespace weir::connect
