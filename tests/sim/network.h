// The links between simulated machines. Each direction is a queue of its own, which can be cut, delayed, or lose
// single packets. It never reorders: real links drop what an earlier connection still delivers.
#pragma once

#include "base/prng.h"
#include "cluster/cluster_view.h"

#include <array>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>

namespace weir::sim {

constexpr std::size_t machines_count = 5;  // at most; the first three found the cluster

struct RaftPacket {
    consensus::NodeId from = 0, to = 0;
    std::string bytes;
};
struct BehindPacket {
    LogIndex log_start;
};
using ReportPacket = std::shared_ptr<const cluster::SeenNode>;
using Packet = std::variant<RaftPacket, BehindPacket, ReportPacket>;

class Network {
  public:
    struct Trouble {
        std::uint64_t until = 0;  // in steps, like the delay
        double loss = 0;          // 1: the link is cut
        std::uint64_t delay = 0;
    };

    Network(std::uint64_t seed, const std::uint64_t& now) : prng_(seed), now_(now) {}

    void disturb(std::size_t from, std::size_t to, Trouble trouble) { links_[from][to].trouble = trouble; }
    bool loses(std::size_t from, std::size_t to) { return prng_.chance(trouble_of(from, to).loss); }

    void send(std::size_t from, std::size_t to, Packet packet) {
        if (!loses(from, to)) links_[from][to].queue.emplace_back(now_ + trouble_of(from, to).delay, std::move(packet));
    }
    std::optional<Packet> receive(std::size_t from, std::size_t to) {
        auto& queue = links_[from][to].queue;
        if (queue.empty() || queue.front().first > now_) return std::nullopt;
        Packet packet = std::move(queue.front().second);
        queue.pop_front();
        return packet;
    }
    // A connection that ends takes along what was on its way, in both directions.
    void disconnect(std::size_t machine) {
        for (std::size_t other = 0; other < machines_count; other++) {
            links_[machine][other].queue.clear();
            links_[other][machine].queue.clear();
        }
    }
    void heal() {
        for (auto& from : links_)
            for (Link& link : from)
                link.trouble = {};
    }

  private:
    struct Link {
        Trouble trouble;
        std::deque<std::pair<std::uint64_t, Packet>> queue;  // with the step from which each may arrive
    };

    Trouble trouble_of(std::size_t from, std::size_t to) const {
        const Trouble& trouble = links_[from][to].trouble;
        return now_ < trouble.until ? trouble : Trouble();
    }

    Prng prng_;
    const std::uint64_t& now_;
    std::array<std::array<Link, machines_count>, machines_count> links_;
};

}  // namespace weir::sim
