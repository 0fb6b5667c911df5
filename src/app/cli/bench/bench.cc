#include "cli/bench/bench.h"

#include "cli/bench/bench_parts.h"
#include "cli/bench/load_run.h"
#include "cli/client/rows.h"
#include "cli/command.h"
#include "cli/demo/own_nodes.h"
#include "cli/detail/json.h"
#include "record/time.h"

#include <algorithm>
#include <array>
#include <cstdio>
#include <cstdlib>
#include <iterator>

namespace weir::cli {
namespace {

constexpr int query_samples = 20;

struct Figures {
    double events_per_s = 0;
    double mb_per_s = 0;
    std::vector<double> ack_ms, lag_ms;  // sorted
    double view_caught_up_ms = 0;        // from the last acknowledgement to the view that holds everything
    double query_p50_ms = 0;             // the view's sum, with nothing to wait for: part of every lag
    double server_cpu_ns = 0;            // an event; 0: not known
    double client_cpu_ns = 0;
    double cpu_share = 0;  // of the machine, both together
    double seconds = 0;
    std::int64_t refused = 0;
    std::int64_t out_of_order = 0;      // of the events whose order was looked at
    std::vector<ProcessUse> processes;  // cpu_ns is of this run
    std::vector<std::string> differences;
};

struct Context {
    const Console& console;
    const BenchOptions& options;
    const Load& load;
    double fdatasync_ms = 0;
    std::size_t nodes = 1;  // how many to start
};

std::string groups_sql(const std::string& stream) {
    return "SELECT window_start, status, n, bytes FROM " + stream + "_1h";
}

void compare(const Context& context, const LoadRunResult& run, const GroupSums& view, std::vector<std::string>& out) {
    compare_counts(context.load, run, out);
    if (view == context.load.groups) return;
    GroupSum got, want;
    for (const auto& [key, sum] : view)
        got = {got.count + sum.count, got.bytes + sum.bytes};
    for (const auto& [key, sum] : context.load.groups)
        want = {want.count + sum.count, want.bytes + sum.bytes};
    compare_count("rows of the view", std::ssize(view), std::ssize(context.load.groups), out);
    compare_count("the view's events", got.count, want.count, out);
    compare_count("the view's sum of bytes", got.bytes, want.bytes, out);
    if (got == want) out.push_back("the view's totals are right, but its sums per window and status are not");
}

// One line that is written over, for whoever waits.
void show_load_progress(const Console& console, const Load& load, std::size_t requests, double seconds) {
    constexpr std::size_t width = 30;
    const std::size_t done = requests * width / load.requests();
    const double events =
        static_cast<double>(load.events) * static_cast<double>(requests) / static_cast<double>(load.requests());
    const std::string line =
        concat("[", std::string(done, '#'), std::string(width - done, '-'), "]  ", people_duration_ms(seconds * 1000),
               "   ", people_count(std::llround(events / std::max(seconds, 0.001))), " ev/s");
    std::fprintf(console.err, "\r%s\033[K", line.c_str());
    std::fflush(console.err);
}

Result<std::int64_t> find_out_of_order(Client& client, const Load& load, const LoadRunResult& run,
                                       const std::string& stream) {
    const RowSet rows = TRY(bench_rows(client, load_followed_sql(stream), run.applied_index));
    std::vector<StoredEvent> stored;
    for (const std::vector<Cell>& row : rows.rows) {
        if (row.size() != 2) return Error{Errc::corrupt, "the stream's rows have unexpected columns"};
        stored.push_back({row[0].text, row[1].text});
    }
    return out_of_order(load, run, stored);
}

// Every node of a cluster must hold what the leader acknowledged. Waits until each has applied it.
Status compare_nodes(const Context& context, const OwnNodes& nodes, const LoadRunResult& run, const std::string& stream,
                     std::vector<std::string>& out) {
    for (std::size_t i = 0; i < nodes.size(); ++i) {
        Client client({nodes[i].address(), ""});
        client.set_read_timeout_ms(bench_deadline_ms + 10'000);
        const std::string name = OwnNodes::name_of(i);
        if (TRY(parse_groups(TRY(bench_query(client, groups_sql(stream), run.applied_index)))) != context.load.groups)
            out.push_back(name + ": the view's rows differ from what was sent");
        const RowSet count = TRY(bench_rows(client, "SELECT count(*) FROM " + stream, run.applied_index));
        const std::int64_t stored = count.rows.empty() ? 0 : std::strtoll(count.rows[0][0].text.c_str(), nullptr, 10);
        if (stored != context.load.distinct)
            out.push_back(concat(name, ": ", people_count_of(stored, "event"), " instead of ",
                                 people_count(context.load.distinct)));
    }
    return {};
}

Result<Figures> one_run(const Context& context, std::int64_t number) {
    const BenchOptions& options = context.options;
    Clock& clock = *context.console.clock;
    std::optional<OwnNodes> own;
    std::size_t leader = 0;
    ServerChoice server = options.server.value_or(ServerChoice());
    if (!options.server) {
        own.emplace(TRY(OwnNodes::start(bench_server_options(context.console, options), context.nodes)));
        leader = TRY(own->wait_for_leader());
        server.address = (*own)[leader].address();
    }
    // On a server that goes on living each run needs a stream of its own.
    std::string stream = "bench";
    if (options.server) stream += concat("_", clock.wall_ms(), "_", number);
    Client client(server);
    client.set_read_timeout_ms(bench_deadline_ms + 10'000);
    TRY(bench_query(client, load_stream_sql(stream)));
    TRY(bench_query(client, load_view_sql(stream)));
    TRY(bench_query(client, "SELECT count(*) FROM " + stream + "_1h"));  // the query worker starts now, not in the run

    const std::string view_sum = "SELECT sum(n) FROM " + stream + "_1h";
    LoadRunOptions run_options = sending_to(stream, options);
    run_options.events_per_s = options.events_per_s;
    if (options.kind == BenchKind::e2e) run_options.lag_query = view_sum;
    if (context.console.err_is_terminal) {
        run_options.progress = [&context](std::size_t requests, double seconds) {
            show_load_progress(context.console, context.load, requests, seconds);
        };
    }
    std::vector<ProcessUse> before;
    if (own) before = own->processes();
    const std::int64_t own_before = own_cpu_ns();
    Result<LoadRunResult> ran = run_load(server, context.load, run_options, clock);
    if (run_options.progress) std::fputs("\r\033[K", context.console.err);
    if (!ran) {
        Error error = std::move(ran).error();
        if (own && error.code != Errc::cancelled)
            error.detail += "\nthe end of the server's log:\n" + (*own)[leader].log_tail();
        return error;
    }
    LoadRunResult run = std::move(ran).value();
    const std::int64_t own_cpu = own_cpu_ns() - own_before;
    const std::int64_t loaded_us = clock.monotonic_us();
    const std::string rows = TRY(bench_query(client, groups_sql(stream), run.applied_index));

    Figures figures;
    figures.view_caught_up_ms = ms_since(clock, loaded_us);
    if (own) {
        figures.processes = own->processes();
        subtract_cpu(figures.processes, before);
    }
    compare(context, run, TRY(parse_groups(rows)), figures.differences);
    if (own && own->size() > 1) TRY(compare_nodes(context, *own, run, stream, figures.differences));
    std::vector<double> queries;
    for (int i = 0; i < query_samples; ++i) {
        const std::int64_t start_us = clock.monotonic_us();
        TRY(bench_query(client, view_sum));
        queries.push_back(ms_since(clock, start_us));
    }
    // Last: it reads the whole stream, and no figure is to know of that.
    figures.out_of_order = TRY(find_out_of_order(client, context.load, run, stream));
    if (figures.out_of_order > 0)
        figures.differences.push_back(concat(people_count_of(figures.out_of_order, "event"), " out of order, of ",
                                             people_count(std::ssize(context.load.followed)), " checked"));
    for (std::vector<double>* values : {&run.ack_ms, &run.lag_ms, &queries})
        std::ranges::sort(*values);

    const auto events = static_cast<double>(context.load.events);
    figures.seconds = run.seconds;
    figures.events_per_s = events / run.seconds;
    figures.mb_per_s = static_cast<double>(context.load.bodies.size()) / 1e6 / run.seconds;
    figures.ack_ms = std::move(run.ack_ms);
    figures.lag_ms = std::move(run.lag_ms);
    figures.query_p50_ms = percentile(queries, 0.5);
    figures.refused = run.refused;
    const double server_cpu = cpu_ns_of(figures.processes);
    figures.server_cpu_ns = server_cpu / events;
    figures.client_cpu_ns = static_cast<double>(own_cpu) / events;
    const double wall_ns = run.seconds * 1e9 + figures.view_caught_up_ms * 1e6;
    figures.cpu_share = (server_cpu + static_cast<double>(own_cpu)) / wall_ns / static_cast<double>(core_count());
    return figures;
}

std::string bound_by(const Context& context, const Figures& figures) {
    if (context.options.server) return "unknown: the server's processes are not measured";
    if (figures.cpu_share >= cpu_bound_share) return "cpu";
    if (context.options.events_per_s > 0 && figures.events_per_s >= 0.98 * context.options.events_per_s) return "rate";
    // The cpu idles: what is left to wait for is the flush under way and the one behind it, and their queue.
    if (percentile(figures.ack_ms, 0.5) < flushes_max * context.fdatasync_ms) return "fdatasync";
    return "latency: more connections or larger batches would use the idle cpu";
}

std::int64_t per_event(const Context& context, std::int64_t total) {
    return std::llround(static_cast<double>(total) / static_cast<double>(context.load.events));
}

double megabytes(std::int64_t bytes) {
    const std::int64_t hundredths = bytes / 10'000;
    return static_cast<double>(hundredths) / 100;
}

void add_percentiles(Json& out, const std::string& prefix, const std::vector<double>& ms) {
    for (const auto& [name, share] :
         {std::pair{"p50", 0.5}, {"p95", 0.95}, {"p99", 0.99}, {"p999", 0.999}, {"max", 1.0}})
        out[prefix + name + "_ms"] = rounded(percentile(ms, share));
}

Json document(const Context& context, const Figures& figures, const std::vector<double>& rates) {
    const BenchOptions& options = context.options;
    Json out = Json::object();
    out["bench"] = options.kind == BenchKind::e2e ? "e2e" : context.nodes > 1 ? "cluster" : "ingest";
    out["ok"] = figures.differences.empty();
    out["events_per_s"] = std::llround(figures.events_per_s);
    out["mb_per_s"] = rounded(figures.mb_per_s);
    add_percentiles(out, "", figures.ack_ms);
    if (!figures.lag_ms.empty()) {
        add_percentiles(out, "view_lag_", figures.lag_ms);
        out["view_lag_samples"] = figures.lag_ms.size();
    }
    out["view_caught_up_ms"] = rounded(figures.view_caught_up_ms);
    out["query_p50_ms"] = rounded(figures.query_p50_ms);
    if (!figures.processes.empty()) {
        out["cpu_ns_per_event"] = std::llround(figures.server_cpu_ns);
        out["rss_mb"] = resident_mb(figures.processes);
        for (const ProcessUse& use : figures.processes)
            out["processes"].push_back({{"name", use.name},
                                        {"cpu_ns_per_event", per_event(context, use.cpu_ns)},
                                        {"rss_mb", megabytes(use.rss_bytes)},
                                        {"rss_peak_mb", megabytes(use.rss_peak_bytes)}});
    }
    out["client_cpu_ns_per_event"] = std::llround(figures.client_cpu_ns);
    out["fdatasync_p50_ms"] = rounded(context.fdatasync_ms);
    out["refused"] = figures.refused;
    out["out_of_order"] = figures.out_of_order;
    out["differences"] = figures.differences;
    Json conditions = bench_conditions();
    if (!options.server) conditions["nodes"] = context.nodes;
    conditions["events"] = context.load.events;
    conditions["distinct"] = context.load.distinct;
    const auto body_bytes = static_cast<double>(context.load.bodies.size());
    conditions["event_bytes"] = rounded(body_bytes / static_cast<double>(context.load.events));
    conditions["batch"] = options.load.batch;
    conditions["connections"] = options.connections;
    conditions["rate"] = options.events_per_s;
    conditions["duplicates_percent"] = options.load.duplicates_percent;
    conditions["seed"] = options.load.seed;
    conditions["cpu_share"] = rounded(figures.cpu_share);
    conditions["runs_events_per_s"] = rates;
    out["conditions"] = std::move(conditions);
    out["bound_by"] = bound_by(context, figures);
    return out;
}

std::string table(const Context& context, const Figures& figures) {
    const BenchOptions& options = context.options;
    Latencies latency{{"acknowledged", &figures.ack_ms}};
    if (!figures.lag_ms.empty()) latency.emplace_back("durable to visible", &figures.lag_ms);
    std::string out = concat(
        people_count(std::llround(figures.events_per_s)), " ev/s   ", milliseconds(figures.mb_per_s), " MB/s   ",
        people_count_of(context.load.events, "event"), " of about ",
        per_event(context, std::ssize(context.load.bodies)), " B in ", people_duration_ms(figures.seconds * 1000), "\n",
        people_count(options.load.batch), " per request, ", people_count_of(options.connections, "connection"), ", ",
        options.events_per_s > 0 ? "open loop at " + people_count(std::llround(options.events_per_s)) + " ev/s"
                                 : std::string("closed loop"),
        "\n\n");
    out += latency_table({{"p50 ms", 0.5}, {"p95 ms", 0.95}, {"p99 ms", 0.99}, {"p99.9 ms", 0.999}, {"max ms", 1}},
                         latency) +
           "\n";
    for (const ProcessUse& use : figures.processes)
        append_all(out, "cpu ", people_count(per_event(context, use.cpu_ns)), " ns/event   ", memory_line(use));
    out += "cpu " + people_count(std::llround(figures.client_cpu_ns)) + " ns/event   generator\n";
    out += concat("view caught up ", people_duration_ms(figures.view_caught_up_ms),
                  " after the last answer; its query alone takes ", people_duration_ms(figures.query_p50_ms), "\n");
    if (context.fdatasync_ms > 0)
        out += "bare fdatasync p50 " + people_duration_ms(context.fdatasync_ms) + " on the same disk\n";
    if (figures.refused > 0) out += people_count_of(figures.refused, "request") + " answered 503 and sent again\n";
    out += "bound by " + bound_by(context, figures) + "\n";
    if (!figures.differences.empty()) return out;
    return concat(out, "counts agree: ", people_count(context.load.distinct), " accepted, ",
                  people_count_of(context.load.events - context.load.distinct, "duplicate"), ", ",
                  people_count_of(std::ssize(context.load.groups), "row"), " of the view;\n0 out of order, of ",
                  people_count_of(std::ssize(context.load.followed), "event"), " checked\n");
}

// The runs against one number of nodes.
struct RunSeries {
    Context context;
    std::vector<Figures> runs;

    bool is_wrong() const { return !runs.empty() && !runs.back().differences.empty(); }
    // The median, or of two in the middle the slower. A wrong run is shown instead: it is the news.
    Figures shown() const {
        if (is_wrong()) return runs.back();
        std::vector<Figures> sorted = runs;
        std::ranges::sort(sorted, {}, &Figures::events_per_s);
        return sorted[(sorted.size() - 1) / 2];
    }
    Json as_json() const {
        std::vector<double> rates;
        for (const Figures& run : runs)
            rates.push_back(static_cast<double>(std::llround(run.events_per_s)));
        return document(context, shown(), rates);
    }
};

std::string cluster_comparison(const RunSeries& one, const RunSeries& three, bool as_json) {
    const double ratio = three.shown().events_per_s / one.shown().events_per_s;
    if (as_json) {
        Json out = three.as_json();
        out["ok"] = !one.is_wrong() && !three.is_wrong();
        out["ratio"] = rounded(ratio);
        out["single_node"] = one.as_json();
        return to_text(out) + "\n";
    }
    return concat("ONE NODE: an acknowledgement waits for its disk\n", table(one.context, one.shown()),
                  "\nTHREE NODES: an acknowledgement waits for the disks of two\n", table(three.context, three.shown()),
                  three.is_wrong() ? "" : "n1, n2 and n3 each hold all events and the same view\n",
                  "\nthree nodes reach ", milliseconds(ratio), " of one node's throughput; all share this machine's ",
                  people_count_of(core_count(), "core"), " and one disk\n");
}

Result<Exit> run_load_bench(const Console& console, const BenchOptions& options) {
    if (options.server) {
        // Before the events are made, which takes seconds.
        const Client::Outcome there = Client(*options.server).get("/v1/streams?limit=1");
        if (!there.ok()) return tell_problem(console, there.problem);
    }
    console.say("generating " + people_count_of(options.load.events, "event") + " ...");
    const Load load = make_load(options.load);
    TRY(check_stop(options.stop_fd));
    Context context{console, options, load};
    if (!options.server) {
        const auto floor = fdatasync_ms(options.dir, 4096, 200, *console.clock);
        if (!floor) return console.fail(Exit::disk, floor.error().detail, "weir bench ingest --dir DIR");
        context.fdatasync_ms = percentile(floor.value(), 0.5);
    }
    std::vector<RunSeries> all{{context, {}}};
    if (options.kind == BenchKind::cluster) {
        context.nodes = 3;
        all.push_back({context, {}});
    }
    // In turn, so that a machine that gets busier slows both alike.
    for (std::int64_t i = 0; i < options.runs && std::ranges::none_of(all, &RunSeries::is_wrong); ++i) {
        for (RunSeries& series : all) {
            const Figures& run = series.runs.emplace_back(TRY(one_run(series.context, i)));
            const auto nodes = static_cast<std::int64_t>(series.context.nodes);
            if (options.runs > 1 || all.size() > 1) {
                console.say("run ", i + 1, all.size() > 1 ? ", " + people_count_of(nodes, "node") : "", ": ",
                            people_count(std::llround(run.events_per_s)), " ev/s, p99 ",
                            people_duration_ms(percentile(run.ack_ms, 0.99)));
            }
        }
    }
    std::vector<std::string> differences;
    for (const RunSeries& series : all)
        std::ranges::copy(series.runs.back().differences, std::back_inserter(differences));
    if (all.size() > 1) return bench_done(console, cluster_comparison(all[0], all[1], options.json), differences);
    return bench_done(console, options.json ? to_text(all[0].as_json()) : table(context, all[0].shown()), differences);
}

struct Measurement {
    BenchKind kind;
    std::int64_t events;  // unless the user says. Of wal, events are appends
    Result<Exit> (*run)(const Console&, const BenchOptions&);
};
constexpr auto measurements = std::to_array<Measurement>({
    {BenchKind::ingest, 1'000'000, run_load_bench},
    {BenchKind::e2e, 1'000'000, run_load_bench},
    {BenchKind::sql, 4'000'000, run_sql_bench},
    {BenchKind::dedup, 10'000'000, run_dedup_bench},
    {BenchKind::wal, 2'000, run_wal_bench},
    {BenchKind::nexmark, 1'000'000, run_nexmark_bench},
    {BenchKind::cluster, 1'000'000, run_load_bench},
    {BenchKind::kafka, 4'000'000, run_kafka_bench},
});

}  // namespace

Result<GroupSums> parse_groups(std::string_view answer_body) {
    const RowSet rows = TRY(parse_sql_answer(answer_body));
    GroupSums groups;
    for (const std::vector<Cell>& row : rows.rows) {
        if (row.size() != 4) return Error{Errc::corrupt, "the view's rows have unexpected columns"};
        const auto number = [&](std::size_t column) { return std::strtoll(row[column].text.c_str(), nullptr, 10); };
        const std::optional<std::int64_t> start = row[0].kind == Cell::Kind::number
                                                      ? std::optional<std::int64_t>(number(0))
                                                      : record::parse_rfc3339(row[0].text);
        if (!start) return make_error(Errc::corrupt, "window_start is not a time: ", printable(row[0].text));
        groups[{*start, number(1)}] = {number(2), number(3)};
    }
    return groups;
}

Exit run_bench(const Console& console, const BenchOptions& chosen) {
    BenchOptions options = chosen;
    const Measurement& measurement = *std::ranges::find(measurements, options.kind, &Measurement::kind);
    if (options.load.events <= 0) options.load.events = measurement.events;
    if (options.load.duplicates_percent < 0) options.load.duplicates_percent = options.kind == BenchKind::dedup ? 5 : 2;
    options.load.stop_fd = options.stop_fd;
    if (!options.server) {
        // Before the events are made, which takes seconds.
        const auto wrote = fdatasync_ms(options.dir, 4096, 1, *console.clock);
        if (!wrote) return console.fail(Exit::disk, wrote.error().detail + "; choose another folder with --dir");
    }
    const Result<Exit> exit = measurement.run(console, options);
    return exit ? exit.value() : console.fail(exit_of(exit.error().code), exit.error().detail);
}

void declare_bench(Command& weir) {
    Command& bench = weir.add("bench", "benchmark a server, check counts");
    bench.help = {"ingest | e2e | sql | dedup | wal | cluster | nexmark | kafka",
                  "  weir bench ingest --runs 5 --json       throughput of a new server on this disk, median of five\n"
                  "  weir bench kafka --broker host:9092     the same Kafka client against another broker\n",
                  "The exit code is 1 if a count differs from what was sent.\n"};
    bench.is_minor = true;
    auto& options = bench.keep<BenchOptions>();
    const auto add = [&](BenchKind kind, const char* name, const char* summary, const char* events) {
        Command& part = bench.add(name, summary, Effect::write);
        part.option("--events", &options.load.events, "N", events).between(1, load_events_max);
        part.option("--dir", &options.dir, "DIR", "folder on the disk to measure; default .");
        part.flag("--json", &options.json, "print the result as one JSON object");
        part.action = [&options, kind](const Call& call) -> Result<Exit> {
            options.kind = kind;
            // Only the flag: a WEIR_SERVER left in the environment must not turn a bench loose on a server in use.
            if (!call.command.shared.server.empty()) options.server = TRY(call.server());
            os::StopSignals stop = TRY(take_stop_signals());
            options.stop_fd = stop.fd();
            return unless_stopped(stop, run_bench(call.console, options));
        };
        return &part;
    };
    const char* const million = "events to send (about 264 bytes each, held in memory); default 1000000";
    Command* ingest = add(BenchKind::ingest, "ingest", "measure ingest throughput and latency", million);
    Command* e2e = add(BenchKind::e2e, "e2e", "measure the time until an event is visible in a view", million);
    Command* sql = add(BenchKind::sql, "sql", "measure stream scans, and view queries during ingest",
                       "events to send (about 264 bytes each, held in memory); default 4000000");
    Command* dedup = add(BenchKind::dedup, "dedup", "measure deduplication against many ids, after a restart",
                         "ids to store first (a fifth as many events follow); default 10000000");
    Command* nexmark = add(BenchKind::nexmark, "nexmark", "run the supported queries of the Nexmark benchmark",
                           "bids to send (about 260 bytes each, held in memory); default 1000000");
    add(BenchKind::wal, "wal", "compare the write-ahead log with plain disk writes", "appends per size; default 2000");
    Command* cluster = add(BenchKind::cluster, "cluster", "compare ingest on three nodes with ingest on one", million);
    Command* kafka = add(BenchKind::kafka, "kafka", "measure Kafka producers and consumers",
                         "records to produce and consume; default 4000000");
    kafka->option("--bytes", &options.record_bytes, "N", "size of a record's value; default 250").between(40, 100'000);
    kafka->flag("--web-events", &options.sends_events, "send JSON events instead of random letters");
    kafka->option("--batch", &options.load.batch, "N", "records per batch; default 1000").between(1, 10'000);
    kafka
        ->option("--connections", &options.connections, "N",
                 "partitions, each with its producer and consumer; default 8")
        .between(1, 256);
    kafka->option("--broker", &options.broker, "HOST:PORT",
                  "use this Kafka broker; a bench_ topic is created and deleted");
    kafka->option("--topic-config", &options.topic_configs, "K=V", "a config of that topic; can be repeated");
    for (Command* part : {ingest, e2e, cluster, sql, dedup, nexmark}) {
        part->option("--batch", &options.load.batch, "N", "events per request; default 1000").between(1, 100'000);
        part->option("--connections", &options.connections, "N", "parallel connections; default 8").between(1, 10'000);
        part->option("--seed", &options.load.seed, "N", "seed for the events; default 42");
    }
    for (Command* part : {ingest, e2e, cluster, dedup}) {
        const std::string text = concat("percentage of duplicate events; default ", part == dedup ? "5" : "2");
        part->option("--duplicates", &options.load.duplicates_percent, "P", text).between(0, 99);
    }
    for (Command* part : {ingest, e2e, cluster}) {
        part->option("--rate", &options.events_per_s, "N", "events per second; default unlimited").between(0, 1e9);
        part->option("--runs", &options.runs, "N", "report the median of N runs; default 1").between(1, 100);
    }
    for (Command* part : {ingest, e2e}) {
        part->option("--server", &part->shared.server, "URL", "use this server; a bench_ stream remains on it");
        part->option("--ca", &part->shared.ca_file, "FILE", "https: certificates to trust for --server (WEIR_CA)");
        part->option("--api-key", &part->shared.api_key, "KEY", "API key for --server (WEIR_API_KEY)");
        part->option("--api-key-file", &part->shared.api_key_file, "FILE",
                     "read that key from FILE (WEIR_API_KEY_FILE)");
    }
    sql->option("--rate", &options.events_per_s, "N", "events per second during the view queries; default 200000")
        .between(1, 1e9);
}

}  // namespace weir::cli
