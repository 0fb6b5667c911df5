// `weir bench nexmark`: the queries of Nexmark that run here, over bids from the generator. Each view has a fresh
// server and all the bids to itself, as Nexmark counts a query; the stateless queries scan a stream that is there.
#include "cli/bench/bench_parts.h"
#include "cli/bench/nexmark_queries.h"
#include "cli/client/rows.h"

#include <algorithm>
#include <cmath>

namespace weir::cli {
namespace {

constexpr int nexmark_scan_samples = 5;
constexpr double behind_share = 1.1;  // a view that takes so much longer than the answers is what bounds

struct ViewFigures {
    const NexmarkQuery* query = nullptr;
    std::int64_t events = 0;  // that the flow read
    std::size_t rows = 0;
    double acknowledged_s = 0;
    double visible_s = 0;          // until the view held everything
    std::vector<double> ack_ms{};  // sorted
    double cpu_ns = 0;             // the server's, an event
    double cpu_share = 0;          // of the machine, with the generator
    double rss_mb = 0;
    double rss_peak_mb = 0;
};

struct ScanFigures {
    const NexmarkQuery* query = nullptr;
    std::size_t rows = 0;
    std::vector<double> ms{};  // sorted
};

struct NexmarkFigures {
    double fdatasync_ms = 0;  // p50, bare
    std::vector<ViewFigures> views;
    std::vector<ScanFigures> scans;
    std::vector<std::string> differences;
};

std::string difference_of(const std::string& name, const NexmarkRows& got, const NexmarkRows& want) {
    std::string text = name + ": " + people_count_of(std::ssize(got), "row");
    if (got.size() != want.size()) return text + " instead of " + people_count(std::ssize(want));
    const auto [wrong, right] = std::ranges::mismatch(got, want);
    return concat(text, ", of which one is ", printable(*wrong), "instead of ", printable(*right));
}

class NexmarkBench {
  public:
    NexmarkBench(const Console& console, const BenchOptions& options, const NexmarkLoad& made)
        : console_(console), options_(options), made_(made) {}

    Result<NexmarkFigures> run() {
        figures_.fdatasync_ms = percentile(TRY(fdatasync_ms(options_.dir, 4096, 200, *console_.clock)), 0.5);
        for (const NexmarkQuery& query : nexmark_views()) {
            console_.say(query.name, ": ", query.asks, " ...");
            TRY(measure_view(query));
        }
        console_.say("scanning ...");
        TRY(measure_scans());
        return std::move(figures_);
    }

  private:
    struct House {
        OwnServer server;
        Client client;
    };

    Result<House> open_house() {
        OwnServer server = TRY(OwnServer::start(bench_server_options(console_, options_)));
        Client client({server.address(), ""});
        client.set_read_timeout_ms(build_deadline_ms + 10'000);
        for (const std::string& statement : nexmark_streams_sql())
            TRY(bench_query(client, statement));
        return House{std::move(server), std::move(client)};
    }

    Result<LoadRunResult> send(const House& house, const char* stream, const Load& load) {
        LoadRunResult sent = TRY(run_load(house.client.choice(), load, sending_to(stream, options_), *console_.clock));
        compare_count("accepted", sent.accepted, load.events, figures_.differences);
        return sent;
    }

    void compare(const NexmarkQuery& query, const RowSet& answer, NexmarkRows want) {
        std::ranges::sort(want);
        const NexmarkRows got = nexmark_rows(answer);
        if (got != want) figures_.differences.push_back(difference_of(query.name, got, want));
    }

    Status create_flow(House& house, const NexmarkQuery& query) {
        if (query.parts) {
            for (const char* statement : *query.parts)
                TRY(bench_query(house.client, statement));
            TRY(bench_query(house.client, concat("CREATE MATERIALIZED VIEW result AS ", query.sql)));
            return {};
        }
        const bool joins_table = query.reads == NexmarkQuery::Reads::bids_and_table;
        if (joins_table) {
            TRY(bench_query(house.client, "CREATE TABLE side_input (id INTEGER PRIMARY KEY, label TEXT)"));
            TRY(send(house, "side_input", made_.side_input_load));
        }
        const std::string kind = query.reads == NexmarkQuery::Reads::bids ? "MATERIALIZED VIEW" : "STREAM";
        TRY(bench_query(house.client,
                        concat("CREATE ", kind, " result AS ", query.sql, joins_table ? "" : " LATENESS 1h")));
        return {};
    }

    // Of two streams the auctions come first, all of them.
    Result<LoadRunResult> send_inputs(const House& house, const NexmarkQuery& query) {
        const bool reads_persons = query.reads == NexmarkQuery::Reads::persons_and_auctions;
        LoadRunResult first;
        if (reads_persons || query.reads == NexmarkQuery::Reads::bids_and_auctions)
            first = TRY(send(house, "auction", made_.auction_load));
        LoadRunResult sent =
            TRY(reads_persons ? send(house, "person", made_.person_load) : send(house, "bid", made_.load));
        sent.accepted += first.accepted;
        sent.seconds += first.seconds;
        sent.ack_ms.insert(sent.ack_ms.end(), first.ack_ms.begin(), first.ack_ms.end());
        return sent;
    }

    Status measure_view(const NexmarkQuery& query) {
        House house = TRY(open_house());
        TRY(create_flow(house, query));
        TRY(bench_query(house.client, "SELECT count(*) FROM result"));  // the query worker starts now
        const std::vector<ProcessUse> before = processes_of(house.server.pid());
        const std::int64_t own_before = own_cpu_ns();
        const std::int64_t begin_us = console_.clock->monotonic_us();
        LoadRunResult sent = TRY(send_inputs(house, query));
        TRY(wait_until_visible(house.client, sent.applied_index, *console_.clock));
        ViewFigures seen{&query};
        seen.events = sent.accepted;
        seen.acknowledged_s = sent.seconds;
        seen.visible_s = static_cast<double>(console_.clock->monotonic_us() - begin_us) / 1e6;
        std::vector<ProcessUse> processes = processes_of(house.server.pid());
        const auto own_ns = static_cast<double>(own_cpu_ns() - own_before);
        subtract_cpu(processes, before);
        const double server_ns = cpu_ns_of(processes);
        for (const ProcessUse& use : processes)
            seen.rss_peak_mb += static_cast<double>(use.rss_peak_bytes) / 1e6;
        seen.cpu_ns = server_ns / static_cast<double>(seen.events);
        seen.cpu_share = (server_ns + own_ns) / (seen.visible_s * 1e9) / static_cast<double>(core_count());
        seen.rss_mb = resident_mb(processes);
        seen.ack_ms = std::move(sent.ack_ms);
        std::ranges::sort(seen.ack_ms);
        const RowSet answer = TRY(bench_rows(house.client, query.answer, sent.applied_index));
        seen.rows = answer.rows.size();
        compare(query, answer, query.oracle(made_));
        figures_.views.push_back(std::move(seen));
        return {};
    }

    Status measure_scans() {
        House house = TRY(open_house());
        const LoadRunResult sent = TRY(send(house, "bid", made_.load));
        TRY(wait_until_visible(house.client, sent.applied_index, *console_.clock));
        for (const NexmarkQuery& query : nexmark_scans()) {
            const NexmarkRows want = query.oracle(made_);
            ScanFigures scan{&query};
            for (int i = 0; i < nexmark_scan_samples; ++i) {
                const std::int64_t begin_us = console_.clock->monotonic_us();
                const std::string body = TRY(bench_query(house.client, query.sql, sent.applied_index));
                scan.ms.push_back(ms_since(*console_.clock, begin_us));
                if (i > 0) continue;
                const RowSet answer = TRY(parse_sql_answer(body));
                scan.rows = answer.rows.size();
                compare(query, answer, want);
            }
            std::ranges::sort(scan.ms);
            figures_.scans.push_back(std::move(scan));
        }
        return {};
    }

    const Console& console_;
    const BenchOptions& options_;
    const NexmarkLoad& made_;
    NexmarkFigures figures_;
};

double per_second(const NexmarkLoad& made, double seconds) {
    return static_cast<double>(made.load.events) / std::max(seconds, 1e-9);
}

double per_second(const ViewFigures& view, double seconds) {
    return static_cast<double>(view.events) / std::max(seconds, 1e-9);
}

double median_of(const NexmarkFigures& figures, double (*of)(const ViewFigures&)) {
    std::vector<double> values;
    for (const ViewFigures& view : figures.views)
        values.push_back(of(view));
    std::ranges::sort(values);
    return percentile(values, 0.5);
}

const char* bound_by(const NexmarkFigures& figures, const ViewFigures& view) {
    if (view.cpu_share >= cpu_bound_share) return "cpu";
    if (view.visible_s > behind_share * view.acknowledged_s) return "apply, one thread per shard";
    return percentile(view.ack_ms, 0.5) < flushes_max * figures.fdatasync_ms ? "fdatasync" : "latency";
}

Json view_document(const NexmarkFigures& figures, const ViewFigures& view) {
    return {{"query", view.query->name},
            {"rewritten", view.query->rewritten},
            {"events", view.events},
            {"events_per_s", std::llround(per_second(view, view.acknowledged_s))},
            {"visible_events_per_s", std::llround(per_second(view, view.visible_s))},
            {"view_caught_up_ms", rounded((view.visible_s - view.acknowledged_s) * 1000)},
            {"p50_ms", rounded(percentile(view.ack_ms, 0.5))},
            {"p99_ms", rounded(percentile(view.ack_ms, 0.99))},
            {"cpu_ns_per_event", std::llround(view.cpu_ns)},
            {"rss_mb", rounded(view.rss_mb)},
            {"rss_peak_mb", rounded(view.rss_peak_mb)},
            {"rows", view.rows},
            {"cpu_share", rounded(view.cpu_share)},
            {"bound_by", bound_by(figures, view)}};
}

std::string document(const BenchOptions& options, const NexmarkLoad& made, const NexmarkFigures& figures) {
    Json out = {{"bench", "nexmark"}, {"ok", figures.differences.empty()}};
    // The medians of the views' runs.
    const double seconds = median_of(figures, [](const ViewFigures& view) { return view.acknowledged_s; });
    out["events_per_s"] = std::llround(per_second(made, seconds));
    out["mb_per_s"] = rounded(static_cast<double>(made.load.bodies.size()) / 1e6 / std::max(seconds, 1e-9));
    out["p50_ms"] = rounded(median_of(figures, [](const ViewFigures& view) { return percentile(view.ack_ms, 0.5); }));
    out["p99_ms"] = rounded(median_of(figures, [](const ViewFigures& view) { return percentile(view.ack_ms, 0.99); }));
    out["cpu_ns_per_event"] = std::llround(median_of(figures, [](const ViewFigures& view) { return view.cpu_ns; }));
    out["rss_mb"] = rounded(median_of(figures, [](const ViewFigures& view) { return view.rss_mb; }));
    for (const ViewFigures& view : figures.views)
        out["views"].push_back(view_document(figures, view));
    for (const ScanFigures& scan : figures.scans)
        out["scans"].push_back({{"query", scan.query->name},
                                {"rewritten", scan.query->rewritten},
                                {"rows_per_s", std::llround(per_second(made, percentile(scan.ms, 0.5) / 1000))},
                                {"p50_ms", rounded(percentile(scan.ms, 0.5))},
                                {"max_ms", rounded(percentile(scan.ms, 1))},
                                {"rows", scan.rows}});
    out["fdatasync_p50_ms"] = rounded(figures.fdatasync_ms);
    out["differences"] = figures.differences;
    const double event_bytes = static_cast<double>(made.load.bodies.size()) / static_cast<double>(made.load.events);
    out["conditions"] = bench_conditions({{"events", made.load.events},
                                          {"event_bytes", rounded(event_bytes)},
                                          {"batch", options.load.batch},
                                          {"connections", options.connections},
                                          {"seed", options.load.seed},
                                          {"samples_a_scan", nexmark_scan_samples}});
    out["bound_by"] = "views: see each view's bound_by; scans: cpu";
    return to_text(out);
}

std::string table(const BenchOptions& options, const NexmarkLoad& made, const NexmarkFigures& figures) {
    std::string out = concat(people_count_of(made.load.events, "bid"), " of about ",
                             made.load.bodies.size() / static_cast<std::size_t>(made.load.events), " B, ",
                             people_count(options.load.batch), " a request, ",
                             people_count_of(options.connections, "connection"), "; each view on a fresh server\n\n");
    RowSet views{.names = {"view", "acknowledged ev/s", "visible ev/s", "cpu ns/event", "rss MB", "rows", "bound by"}};
    for (const ViewFigures& view : figures.views)
        views.rows.push_back({text_cell(view.query->name), count_cell(per_second(view, view.acknowledged_s)),
                              count_cell(per_second(view, view.visible_s)), count_cell(view.cpu_ns),
                              figure_cell(view.rss_mb), count_cell(static_cast<double>(view.rows)),
                              text_cell(bound_by(figures, view))});
    out += format_table(views, 0) + "\nvisible: until the view or stream held every event\n\n";
    RowSet scans{.names = {"scan", "rows/s", "p50 ms", "max ms"}};
    for (const ScanFigures& scan : figures.scans) {
        const double p50_ms = percentile(scan.ms, 0.5);
        scans.rows.push_back({text_cell(scan.query->name), count_cell(per_second(made, p50_ms / 1000)),
                              figure_cell(p50_ms), figure_cell(percentile(scan.ms, 1))});
    }
    out += format_table(scans, 0) + "\nscans are bound by cpu\n";
    out += "bare fdatasync p50 " + people_duration_ms(figures.fdatasync_ms) + " on the same disk\n\n";
    for (const auto* queries : {&nexmark_views(), &nexmark_scans()}) {
        for (const NexmarkQuery& query : *queries) {
            out += concat(query.name, "  ", query.asks);
            out += query.rewritten[0] == '\0' ? "\n" : concat("; here: ", query.rewritten, "\n");
        }
    }
    if (figures.differences.empty()) out += "\nall views and scans have the expected rows\n";
    return out;
}

}  // namespace

Result<Exit> run_nexmark_bench(const Console& console, const BenchOptions& options) {
    console.say("making " + people_count_of(options.load.events, "bid") + " ...");
    const NexmarkLoad made = make_nexmark(options.load);
    TRY(check_stop(options.stop_fd));
    const NexmarkFigures figures = TRY(NexmarkBench(console, options, made).run());
    return bench_done(console, options.json ? document(options, made, figures) : table(options, made, figures),
                      figures.differences);
}

}  // namespace weir::cli
