// What must hold at the end of a history. Each check returns what is wrong, or "".
#pragma once

#include "sim/client.h"
#include "sim/one_node.h"

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace weir::sim {

// What the committed entries say, read without any of the code that applies them.
struct Model {
    struct Record {
        std::string value;
        std::int64_t append_ms = 0;
        record::Fingerprint id = {};
    };
    std::map<PartitionNo, std::vector<Record>> partitions;  // by offset
    std::int64_t cut_before_ms = INT64_MIN;                 // by Retain entries
    std::int64_t expired_bucket = INT64_MIN;
    std::uint64_t stored_again = 0, runs_expired = 0;

    std::uint64_t stored() const {
        std::uint64_t count = 0;
        for (const auto& [p, records] : partitions)
            count += p >= 0 ? records.size() : 0;
        return count;
    }
    std::uint64_t dead_letters() const {
        const auto it = partitions.find(dead_letter_partition);
        return it == partitions.end() ? 0 : it->second.size();
    }
    const Record* at(PartitionNo p, std::int64_t offset) const {
        const auto it = partitions.find(p);
        if (it == partitions.end() || offset < 0 || static_cast<std::size_t>(offset) >= it->second.size())
            return nullptr;
        return &it->second[static_cast<std::size_t>(offset)];
    }
};

// Fills `model`. Offsets are dense, no id is stored twice within WITHIN, and retention takes nothing too young.
std::string read_entries(const World& world, bool expiry, Model& model);
// Whatever was acknowledged is where its answer said, and whatever was refused is nowhere.
std::string check_client(const Client& client, const Model& model);
// Segments and counters are those of the entries. `tables`: the node's digest. `retained` counts what retention took.
std::string check_files(Node& node, const std::string& tables, const Model& model, std::uint64_t& retained);
// After Node::checkpoint(): the dedup folder holds the runs that the checkpoint lists, and they have every id.
std::string check_runs(Node& node, const Model& model);
// The tables equal those of a replica that applies the same entries from their bytes, and never crashes.
std::string check_replica(const Node& node, std::uint64_t seed, const std::string& tables);

}  // namespace weir::sim
