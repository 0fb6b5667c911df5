// The client of a simulation: what it sends, and what it remembers of the answers.
#pragma once

#include "sim/one_node.h"

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace weir::sim {

// Of the stream that stream_sql() declares.
constexpr std::int64_t within_ms = 3'600'000;
constexpr std::int64_t short_retain_ms = 2 * 3'600'000;  // with expiry
constexpr std::int64_t long_retain_ms = 7 * 86'400'000;
constexpr PartitionNo partitions_count = 3;

std::string stream_sql(bool expiry);
const char* view_sql(std::uint64_t seed);  // one of several
std::string id_of(const std::string& line);

struct Client {
    struct Range {
        replica::PartitionRange range;
        std::set<std::string> ids;  // of the request
    };

    std::uint64_t next_id = 1;
    std::vector<std::string> lines;       // every good line ever made
    std::vector<std::string> unanswered;  // whose fate is unknown: sent again
    std::map<std::string, int> sent;      // by id: how often, except in requests of which "nothing was stored"
    std::set<std::string> acked;          // ids
    std::set<std::string> acked_bad;      // lines
    std::vector<std::pair<std::string, std::pair<PartitionNo, std::int64_t>>> places;  // that answers named, by id
    std::vector<Range> ranges;
    std::uint64_t duplicates = 0;
    bool sends_large_events = false;  // every tenth, so that format 6 compresses its batch

    // New events, a few of them bad, mixed with unanswered and with acknowledged ones.
    std::vector<std::string> next_request(Prng& prng);
    void send(Node& node, const std::vector<std::string>& request);

  private:
    std::string new_event(Prng& prng);
    void on_answer(World& world, const std::vector<std::string>& request, const replica::IngestOutcome& outcome);
};

}  // namespace weir::sim
