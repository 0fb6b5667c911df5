#include "sim/client.h"

#include <iterator>

namespace weir::sim {
namespace {

constexpr const char* view_sqls[] = {
    "CREATE MATERIALIZED VIEW v AS SELECT window_start, kind, count(*) AS c, sum(n) AS total, max(n) AS top, "
    "avg(n * 0.1) AS mean FROM TUMBLE(s, 10m) WHERE n < 90 GROUP BY window_start, kind LATENESS 10m EMIT CHANGES",
    "CREATE MATERIALIZED VIEW v AS SELECT window_start, kind, count(*) AS c, count(DISTINCT n % 10) AS tens, "
    "last(id) AS newest, sum(n * 0.1) AS tenth, arg_max(id, n % 10) AS best, approx_quantile(n, 0.5) AS middle "
    "FROM TUMBLE(s, 10m) GROUP BY window_start, kind LATENESS 10m EMIT FINAL",
    "CREATE MATERIALIZED VIEW v AS SELECT window_start, kind, count(*) AS c, first(n) AS oldest FROM TUMBLE(s, 10m) "
    "GROUP BY window_start, kind HAVING c % 3 > 0 AND max(n) > 20 LATENESS 10m EMIT CHANGES",
    "CREATE MATERIALIZED VIEW v AS SELECT window_start, kind, count(DISTINCT id) AS ids, arg_min(n, id) AS earliest "
    "FROM TUMBLE(s, 10m) "
    "GROUP BY window_start, kind HAVING ids % 4 < 3 LATENESS 10m EMIT CHANGES EVERY 200ms",
};
constexpr std::int64_t first_event_ms = 1'700'000'000'000;

// A line whose CHECK fails; it ends as a dead letter each time that it is sent.
bool is_bad(const std::string& line) {
    return line.find("\"n\":-1") != std::string::npos;
}

}  // namespace

std::string stream_sql(bool expiry) {
    return std::string(
               "CREATE STREAM s (id TEXT, n INTEGER CHECK (n >= 0), kind TEXT, ts TIMESTAMP, EVENT TIME ts DELAY 5m "
               "MAX FUTURE 36500d, DEDUP KEY (id) WITHIN 1h) PARTITIONS 3 RETAIN ") +
           (expiry ? "2h" : "7d");
}

std::string id_of(const std::string& line) {
    const auto begin = line.find("\"id\":\"") + 6;
    return line.substr(begin, line.find('"', begin) - begin);
}

const char* view_sql(std::uint64_t seed) {
    return view_sqls[seed % std::size(view_sqls)];
}

std::string Client::new_event(Prng& prng) {
    const std::uint64_t id = next_id++;
    // Event times wander: mostly forward, some far back.
    const std::int64_t at = first_event_ms + static_cast<std::int64_t>(id) * 20'000 -
                            static_cast<std::int64_t>(prng.below(prng.chance(0.1) ? 4'000'000 : 200'000));
    const char* kinds[] = {"a", "b", "c"};
    const bool bad = prng.chance(0.03);
    return "{\"id\":\"e" + std::to_string(id) + "\",\"n\":" + (bad ? "-1" : std::to_string(prng.below(100))) +
           ",\"kind\":\"" + kinds[prng.below(3)] + "\",\"ts\":" + std::to_string(at) +
           std::string(sends_large_events && id % 10 == 0 ? 8'500 : 0, ' ') + "}";
}

std::vector<std::string> Client::next_request(Prng& prng) {
    std::vector<std::string> request;
    for (std::size_t n = prng.below(8) + 1; n > 0; n--) {
        if (!unanswered.empty() && prng.chance(0.3)) {
            request.push_back(unanswered[prng.below(unanswered.size())]);
        } else if (!lines.empty() && prng.chance(0.1)) {
            request.push_back(lines[prng.below(lines.size())]);
        } else {
            request.push_back(new_event(prng));
            unanswered.push_back(request.back());
            if (!is_bad(request.back())) lines.push_back(request.back());
        }
    }
    return request;
}

void Client::send(Node& node, const std::vector<std::string>& request) {
    std::string body;
    for (const auto& line : request) {
        body += line + "\n";
        sent[id_of(line)]++;
    }
    node.send(body, [this, world = &node.world, request](replica::IngestOutcome&& outcome) {
        on_answer(*world, request, outcome);
    });
}

void Client::on_answer(World& world, const std::vector<std::string>& request, const replica::IngestOutcome& outcome) {
    if (!outcome.status) {  // the lines stay unanswered
        if (outcome.status.error().code != Errc::not_leader) return;
        for (const auto& line : request)
            sent[id_of(line)]--;
        return;
    }
    if (outcome.accepted + outcome.duplicates + outcome.rejected != request.size())
        return world.fail("an answer that does not count its lines");
    std::set<std::string> ids;
    for (const auto& line : request) {
        std::erase(unanswered, line);
        if (is_bad(line)) {
            acked_bad.insert(line);
        } else {
            acked.insert(id_of(line));
            ids.insert(id_of(line));
        }
    }
    duplicates += outcome.duplicates;
    for (const auto& d : outcome.duplicate_of) {
        const std::string id = id_of(request.at(d.index));
        if (sent[id] < 2) world.fail(id + " was sent once and is answered as a duplicate");
        places.push_back({id, {d.partition, d.offset}});
    }
    for (const auto& range : outcome.partitions)
        ranges.push_back({range, ids});
}

}  // namespace weir::sim
