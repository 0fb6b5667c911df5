// ALTER SINK ... VERIFY. The sink's own run compares, between two batches: then it knows exactly what the target must
// have, and nothing is written meanwhile. A lossless sink must go on writing, so the check of its files has a thread of
// its own (file_check.h). Owner: the process's main thread.
#pragma once

#include "connect/worker/sinks/file_check.h"
#include "connect/worker/sinks/readers.h"

#include <atomic>
#include <cstdint>
#include <thread>

namespace weir::connect {

class Verifier {
  public:
    explicit Verifier(Job& job) : job_(job) {}  // which outlives it
    ~Verifier() { is_cancelled_ = true; }

    Result<bool> is_asked();                      // also saves the outcome of a finished file check
    Status begin_file_check(FileCheckPlan plan);  // after is_asked()
    bool is_checking_files() const { return thread_.joinable(); }
    // After is_asked(). The target has everything up to `position`, and every change of a view that the run was told
    // of. Saves the outcome, also a failure. Returns what Job::wait() has said meanwhile.
    Result<message::News> verify(const adapters::Sink& sink, adapters::Target& target,
                                 const adapters::Position& position);

  private:
    Result<Verification> begin();
    Status end(const Verification& begun, const Status& compared, Verification outcome);

    Job& job_;
    std::int64_t asked_ = 0, answered_ = 0;  // numbers of requests
    Verification begun_;                     // the file check, as saved when it began
    std::atomic<bool> is_cancelled_{false}, has_checked_{false};
    // `thread_` owns `found_` and `checked_` until it sets `has_checked_`.
    Verification found_;
    Status checked_;
    std::jthread thread_;
};

}  // namespace weir::connect
