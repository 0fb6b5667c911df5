// The servers that a demo or a benchmark starts for itself: one, or a cluster of three on loopback.
//
// Owner: one thread; the servers die with it.
#pragma once

#include "cli/demo/own_server.h"

#include <cstddef>
#include <string>
#include <vector>

namespace weir::cli {

class OwnNodes {
  public:
    // `count` is 1 or 3. In a cluster the nodes are n1, n2 and n3, each with its own folder below `options.data_dir`.
    // The last one gets `options.http_listen`, because the first one usually leads and is the one that a demo kills.
    // Returns when all are ready. Errors: those of OwnServer::start().
    static Result<OwnNodes> start(const OwnServer::Options& options, std::size_t count);
    OwnNodes(OwnNodes&&) noexcept = default;
    OwnNodes& operator=(OwnNodes&&) = delete;
    ~OwnNodes();

    // Stops all, and starts them again on their data and addresses. Errors: those of start().
    Status restart();

    std::size_t size() const { return servers_.size(); }
    OwnServer& operator[](std::size_t index) { return servers_[index]; }
    const OwnServer& operator[](std::size_t index) const { return servers_[index]; }
    static std::string name_of(std::size_t index) { return concat("n", index + 1); }

    // Waits until all nodes name the same leader and all can vote. Errors: timed_out.
    Result<std::size_t> wait_for_leader();
    // Of all servers, with their workers. In a cluster each name begins with that of its node.
    std::vector<ProcessUse> processes() const;

  private:
    explicit OwnNodes(const OwnServer::Options& options) : clock_(options.clock), wait_ms_(options.ready_within_ms) {}
    Status wait_until_ready();

    Clock* clock_;
    std::int64_t wait_ms_;
    std::vector<OwnServer> servers_;
};

}  // namespace weir::cli
