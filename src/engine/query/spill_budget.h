// The disk space that the queries of a node share for their spill files. The server opens a worker's file and reserves
// each step of it, so the worker needs no right to write anything else, and the kernel holds it to what it was given.
#pragma once

#include "base/limits.h"
#include "base/result.h"
#include "os/process.h"
#include "os/unnamed_file.h"

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

namespace weir::query {

constexpr std::uint64_t spill_step_bytes = 4 * limits::mib;

// Thread-safe.
struct SpillBudget {
    std::string dir;
    std::uint64_t bytes_max = 0;
    std::uint64_t free_bytes_min = 1'024 * limits::mib;  // left for ingest, and above what makes the disk's alert fire
    std::atomic<std::uint64_t> bytes{0}, bytes_total{0}, refusals{0};
};

// One worker's file. Owner: the thread that talks to the worker.
class SpillGrant {
  public:
    SpillGrant(std::shared_ptr<SpillBudget> budget, os::UnnamedFile file)
        : budget_(std::move(budget)), file_(std::move(file)) {}
    SpillGrant(const SpillGrant&) = delete;
    SpillGrant& operator=(const SpillGrant&) = delete;
    ~SpillGrant() { budget_->bytes -= bytes_; }

    int fd() const { return file_.fd(); }
    Result<std::uint64_t> grow(os::Child& worker);  // by one step; its new size. Errors: too_large
    Status clear(os::Child& worker);                // after a query. Errors: io

  private:
    Status reserve(os::Child& worker, std::uint64_t all_bytes) const;

    std::shared_ptr<SpillBudget> budget_;
    os::UnnamedFile file_;
    std::uint64_t bytes_ = 0;
};

}  // namespace weir::query
