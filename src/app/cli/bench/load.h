// Events like those of a web server's access log, made from a seed, and what a correct server must say about them.
//
// Bodies are made before the run, so that the generator costs little while it is measured against.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::cli {

struct LoadOptions {
    std::int64_t events = 1'000'000;
    std::int64_t batch = 1000;      // events a request
    double duplicates_percent = 2;  // share of events that repeat an earlier one, byte for byte
    std::uint64_t seed = 42;
    std::int64_t first = 0;  // events before the first one: a load that begins where another ended goes on in its time
    int stop_fd = -1;        // readable: making ends early, and what was made is good for nothing
};

// For loops whose steps are shorter than is_stopped(): it is asked every so many of them.
constexpr std::int64_t stop_looked_at_every = 4096;

struct GroupSum {
    std::int64_t count = 0;
    std::int64_t bytes = 0;
    bool operator==(const GroupSum&) const = default;
};
// (window start in epoch ms, status) -> what the hourly view must hold.
using GroupSums = std::map<std::pair<std::int64_t, std::int64_t>, GroupSum>;

// Where an event stands in what is sent.
struct SentPlace {
    std::size_t request = 0;
    std::int64_t position = 0;
};

struct Load {
    std::string bodies;           // all requests' NDJSON, one behind the other
    std::vector<std::size_t> at;  // request i is [at[i], at[i + 1])
    std::int64_t events = 0;
    // what must be accepted; the rest are duplicates, whatever the order of arrival
    std::int64_t distinct = 0;
    GroupSums groups;
    // By event_id: those of a few users (`load_followed_sql`) that are sent once. Whoever of two is stored, of an event
    // that is sent twice, says nothing about order.
    std::map<std::string, SentPlace, std::less<>> followed;
    std::size_t requests() const { return at.size() - 1; }
    std::string_view body(std::size_t request) const {
        return std::string_view(bodies).substr(at[request], at[request + 1] - at[request]);
    }
};

// The same options give the same bytes on every machine. About 260 bytes an event, held in memory.
Load make_load(const LoadOptions& options);

// 24 hex digits that identify an event; unlike a number they also say which seed's it is.
std::string event_id_of(std::uint64_t seed, std::uint64_t number);

// The stream and the hourly view over it that `make_load` fits.
std::string load_stream_sql(const std::string& stream);
std::string load_view_sql(const std::string& stream);
// Asks for user_id and event_id of the followed users' events, in the order in which each partition has them.
std::string load_followed_sql(const std::string& stream);

constexpr std::int64_t load_events_max = 20'000'000;  // 5 GB of memory

}  // namespace weir::cli
