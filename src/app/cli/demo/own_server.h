// A server of a command's own, for a measurement or a demonstration: started from this very binary on a fresh folder,
// watched through /proc, stopped and removed.
//
// Owner: one thread; the server dies with it.
#pragma once

#include "base/clock.h"
#include "base/result.h"
#include "cli/client/client.h"
#include "os/temp_folder.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::cli {

struct ProcessUse {
    int pid = 0;
    std::string name;         // "weir"; "weir sql-worker"
    std::int64_t cpu_ns = 0;  // user and system since its start; kernel ticks of 10 ms
    std::int64_t rss_bytes = 0;
    std::int64_t rss_peak_bytes = 0;
};

class OwnServer {
  public:
    struct Options {
        std::string program = "/proc/self/exe";
        std::string name = "bench";    // the fresh folder is weir-NAME-XXXXXX
        std::string parent_dir = ".";  // where the fresh folder is made: the disk that is measured
        std::string data_dir{};        // kept at the end; "" in the fresh folder
        std::string http_listen = "127.0.0.1:0";
        std::string kafka_listen{};            // "": off
        std::string postgres_listen{};         // "": off
        std::vector<std::string> arguments{};  // of `weir serve`, beside --data and --http
        std::int64_t ready_within_ms = 30'000;
        Clock* clock = nullptr;  // borrowed, not null
    };
    // Returns when it says that it is ready. It gets this process's environment, except WEIR_CONFIG and the variables
    // for keys, TLS and clusters: it needs no key and joins nothing, whatever the user has set up. Errors: io (no
    // folder, no process; it ended: with the last lines that it wrote), disk_full (it ended with the exit code of
    // that), timed_out (never ready).
    static Result<OwnServer> start(const Options& options);
    // The same without waiting: is_ready() says when it is, and has the errors of start().
    static Result<OwnServer> begin(const Options& options);
    Result<bool> is_ready();
    Status wait_until_ready();
    static constexpr int look_every_ms = 5;
    OwnServer(OwnServer&& other) noexcept;
    OwnServer& operator=(OwnServer&&) = delete;
    ~OwnServer();  // SIGTERM, after 10 s SIGKILL; removes the fresh folder
    // The same again, on the data that is there and at the same address, without waiting.
    Status begin_again();
    void ask_to_stop();  // SIGTERM, once
    void stop();         // and waits for its end

    const ServerAddress& address() const { return address_; }
    int pid() const { return pid_; }
    const std::string& kafka_address() const { return kafka_address_; }  // "": the port is off
    const std::string& postgres_address() const { return postgres_address_; }
    std::string log_tail() const;
    const std::string& folder() const { return dir_.path(); }  // the fresh one
    bool has_ended();                                          // by itself, or killed by somebody; reaps it

  private:
    OwnServer(const Options& options, os::TempFolder dir) : options_(options), dir_(std::move(dir)) {}
    Status launch();

    Options options_;
    os::TempFolder dir_;
    int pid_ = -1;
    ServerAddress address_;
    std::string kafka_address_, postgres_address_;
    std::int64_t give_up_us_ = 0;  // of the wait for "ready"
    bool is_stopping_ = false;
};

// `pid` and every process below it, itself first.
std::vector<ProcessUse> processes_of(int pid);

// The first http://host:port in `log`, once "ready in" stands there too; "" until then.
std::string ready_address(std::string_view log);

}  // namespace weir::cli
