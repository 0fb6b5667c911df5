// `weir bench dedup`: many live ids, a restart, then events of which some repeat ids drawn from all of them. The
// generator knows which; the answers' counts must say the same.
#include "base/prng.h"
#include "cli/bench/bench_parts.h"
#include "os/temp_folder.h"

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <optional>

namespace weir::cli {
namespace {

constexpr std::int64_t again_share = 5;  // the second load is a fifth of the ids

// {"event_id":"<24 hex digits>","n":N}: short, so that ids are what is measured.
void append_id_event(std::string& out, std::uint64_t seed, std::uint64_t number) {
    append_all(out, "{\"event_id\":\"", event_id_of(seed, number), "\",\"n\":", number, "}\n");
}

// `events` events; each is new with a number from `first_new` on, or repeats one below it.
Load make_ids(std::int64_t events, std::uint64_t first_new, double percent, const LoadOptions& options) {
    Load load;
    load.events = events;
    load.bodies.reserve(static_cast<std::size_t>(events) * 52);
    load.at.push_back(0);
    Prng chance(options.seed + first_new);
    for (std::int64_t i = 0; i < events; ++i) {
        if (i % stop_looked_at_every == 0 && is_stopped(options.stop_fd)) break;
        const bool repeats = first_new > 0 && chance.chance(percent / 100);
        append_id_event(load.bodies, options.seed,
                        repeats ? chance.below(first_new) : first_new + static_cast<std::uint64_t>(load.distinct));
        load.distinct += repeats ? 0 : 1;
        if ((i + 1) % options.batch == 0 || i + 1 == events) load.at.push_back(load.bodies.size());
    }
    return load;
}

struct DedupFigures {
    double filled_per_s = 0;
    double ready_ms = 0;  // of the restart
    double events_per_s = 0;
    std::vector<double> ack_ms;  // sorted
    double cpu_ns = 0;           // the server's, an event of the second load
    double index_bytes = 0;      // as the server's gauge says
    std::vector<ProcessUse> processes;
    std::vector<std::string> differences;
};

double gauge(Client& client, const std::string& name) {
    const Client::Outcome outcome = client.get("/metrics");
    if (!outcome.ok()) return std::nan("");
    const std::size_t at = outcome.answer.body.find("\n" + name + " ");
    if (at == std::string::npos) return std::nan("");
    return std::strtod(outcome.answer.body.c_str() + at + name.size() + 2, nullptr);
}

Result<DedupFigures> measure(const Console& console, const BenchOptions& options, const Load& ids, const Load& again) {
    DedupFigures figures;
    const os::TempFolder folder = TRY(os::TempFolder::make(options.dir, "bench"));
    OwnServer::Options start = bench_server_options(console, options);
    start.parent_dir = folder.path();
    start.data_dir = folder.path() + "/data";
    std::optional<OwnServer> server;
    ServerChoice choice;
    const auto start_it = [&]() -> Status {
        const std::int64_t begin_us = console.clock->monotonic_us();
        server.emplace(TRY(OwnServer::start(start)));
        figures.ready_ms = ms_since(*console.clock, begin_us);
        choice.address = server->address();
        return {};
    };
    const auto send = [&](const Load& load) -> Result<LoadRunResult> {
        LoadRunResult sent = TRY(run_load(choice, load, sending_to("bench", options), *console.clock));
        compare_counts(load, sent, figures.differences);
        return sent;
    };
    TRY(start_it());
    {
        Client client(choice);
        TRY(bench_query(client, "CREATE STREAM bench (event_id TEXT, n INTEGER, DEDUP KEY (event_id) WITHIN 7d)"));
    }
    console.say("sending " + people_count_of(ids.events, "id") + " ...");
    figures.filled_per_s = static_cast<double>(ids.events) / TRY(send(ids)).seconds;
    console.say("restarting ...");
    server.reset();  // SIGTERM, and its end
    TRY(start_it());
    console.say("sending " + people_count_of(again.events, "event") + ", including duplicates ...");
    std::vector<ProcessUse> before = processes_of(server->pid());
    LoadRunResult sent = TRY(send(again));
    figures.processes = processes_of(server->pid());
    subtract_cpu(figures.processes, before);
    std::ranges::sort(sent.ack_ms);
    figures.events_per_s = static_cast<double>(again.events) / sent.seconds;
    figures.ack_ms = std::move(sent.ack_ms);
    figures.cpu_ns = cpu_ns_of(figures.processes) / static_cast<double>(again.events);
    Client client(choice);
    figures.index_bytes = gauge(client, "weir_dedup_memory_bytes");
    return figures;
}

std::string document(const BenchOptions& options, const Load& ids, const Load& again, const DedupFigures& figures) {
    Json out = {{"bench", "dedup"}, {"ok", figures.differences.empty()}};
    out["events_per_s"] = std::llround(figures.events_per_s);
    out["mb_per_s"] = rounded(figures.events_per_s * static_cast<double>(again.bodies.size()) /
                              static_cast<double>(again.events) / 1e6);
    out["p50_ms"] = rounded(percentile(figures.ack_ms, 0.5));
    out["p99_ms"] = rounded(percentile(figures.ack_ms, 0.99));
    out["cpu_ns_per_event"] = std::llround(figures.cpu_ns);
    out["rss_mb"] = resident_mb(figures.processes);
    if (!std::isnan(figures.index_bytes)) out["index_mb"] = rounded(figures.index_bytes / 1e6);
    out["fill_events_per_s"] = std::llround(figures.filled_per_s);
    out["restart_ms"] = rounded(figures.ready_ms);
    out["differences"] = figures.differences;
    out["conditions"] = bench_conditions({{"ids", ids.events},
                                          {"events", again.events},
                                          {"duplicates", again.events - again.distinct},
                                          {"batch", options.load.batch},
                                          {"connections", options.connections},
                                          {"seed", options.load.seed}});
    out["bound_by"] = "cpu and fdatasync, as ingest";
    return to_text(out);
}

std::string table(const Load& ids, const Load& again, const DedupFigures& figures) {
    std::string out = concat(people_count(std::llround(figures.events_per_s)), " ev/s with ", people_count(ids.events),
                             " live ids after a restart; ", people_count_of(again.events - again.distinct, "duplicate"),
                             " of ", people_count(again.events), " drawn from all of them\n\n");
    out += latency_table({{"p50 ms", 0.5}, {"p99 ms", 0.99}}, {{"acknowledged", &figures.ack_ms}}) + "\n";
    out += concat("filled at ", people_count(std::llround(figures.filled_per_s)), " ev/s, ready again in ",
                  people_duration_ms(figures.ready_ms), "\n");
    if (!std::isnan(figures.index_bytes))
        out += "the index holds " + people_bytes(figures.index_bytes) + " in memory\n";
    for (const ProcessUse& use : figures.processes)
        out += memory_line(use);
    out += "cpu " + people_count(std::llround(figures.cpu_ns)) + " ns/event, the server\n";
    if (figures.differences.empty()) out += "counts agree\n";
    return out;
}

}  // namespace

Result<Exit> run_dedup_bench(const Console& console, const BenchOptions& options) {
    console.say("making " + people_count_of(options.load.events, "id") + " ...");
    const Load ids = make_ids(options.load.events, 0, 0, options.load);
    const Load again =
        make_ids(std::max<std::int64_t>(options.load.events / again_share, 1),
                 static_cast<std::uint64_t>(options.load.events), options.load.duplicates_percent, options.load);
    TRY(check_stop(options.stop_fd));
    const DedupFigures figures = TRY(measure(console, options, ids, again));
    return bench_done(console, options.json ? document(options, ids, again, figures) : table(ids, again, figures),
                      figures.differences);
}

}  // namespace weir::cli
