// The server of `weir test`: a node in the caller's process, with temporary data and a clock that stands still.
//
// Only the calls below move that clock or close a last window. No setting, route or statement does, so neither can
// happen on an ordinary server.
//
// Owner: one thread.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "os/clock.h"
#include "os/temp_folder.h"

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>

namespace weir::server {

class Node;

class TestNode {
  public:
    // Returns when it is ready. It has the default settings whatever the environment says, and so no connections.
    // Errors: those of Node::start(), timed_out.
    static Result<std::unique_ptr<TestNode>> start(const std::string& parent_dir, std::int64_t now_ms);
    ~TestNode();

    std::string url() const;
    const std::string& folder() const { return folder_.path(); }
    std::int64_t now_ms() const { return clock_.now_ms; }
    ObjectId id_of(const std::string& stream) const;  // null: there is no such stream

    // Errors: invalid_argument (an earlier time, or one after the year 9999).
    Status set_clock(std::int64_t time_ms);
    // Closes every window, and ends the wait of every event in a join or in OVER. Errors: timed_out.
    Status close_windows();
    // Waits until all builds have ended, and all flows show what is due at the clock's time. Errors: timed_out.
    Status settle();

  private:
    // Deadlines use the monotonic clock, which keeps running.
    struct StillClock final : Clock {
        std::int64_t wall_ms() override { return now_ms; }
        std::int64_t elapsed_us() override { return now_ms * 1000; }
        std::int64_t monotonic_us() override { return os::RealClock().monotonic_us(); }
        std::atomic<std::int64_t> now_ms{0};
    };

    explicit TestNode(os::TempFolder data);

    os::TempFolder folder_;
    StillClock clock_;
    std::unique_ptr<Node> node_;
};

}  // namespace weir::server
