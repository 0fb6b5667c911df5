// `weir demo`: a server, or a cluster of three, with the live traffic of a web shop.
#pragma once

#include "cli/client/client.h"
#include "cli/console.h"

#include <cstddef>
#include <cstdint>
#include <string>

namespace weir::cli {

constexpr std::int64_t demo_rate_max = 100'000;

struct DemoOptions {
    std::size_t nodes = 1;  // or 3
    std::int64_t events_per_s = 200;
    std::uint64_t seed = 42;
    std::string data_dir{};     // "": a fresh folder below `parent_dir`, removed at the end
    std::string http_listen{};  // "": 127.0.0.1:8080, or another port where that is in use
    bool open = true;           // show the page in a browser, where there are both and this is a terminal
    std::string parent_dir = "/tmp";
    std::string program = "/proc/self/exe";
    int stop_fd = -1;  // readable: end
};

// Ends when `stop_fd` is readable: 0. 1 when a server does not start, when the only one ends, or when events are
// refused; 6 when the data directory holds other streams than the demo's.
Exit run_demo(const Console& console, const DemoOptions& options);

// How many events are due, at a steady rate. What a machine that was asleep or slow owes is dropped, not made up for.
class DemoPace {
  public:
    explicit DemoPace(std::int64_t events_per_s) : events_per_s_(events_per_s) {}
    // `passed_us`: since the start, never less than before. At most what one second brings.
    std::int64_t due(std::int64_t passed_us);

  private:
    std::int64_t events_per_s_;
    std::int64_t told_ = 0;
};

}  // namespace weir::cli
