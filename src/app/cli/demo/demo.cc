#include "cli/demo/demo.h"

#include "base/json_text.h"
#include "cli/client/rows.h"
#include "cli/command.h"
#include "cli/demo/demo_failover.h"
#include "cli/demo/demo_traffic.h"
#include "cli/demo/own_nodes.h"
#include "cli/detail/json.h"
#include "cli/shell/sql_command.h"
#include "net/socket.h"
#include "os/temp_folder.h"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <optional>
#include <sys/wait.h>
#include <unistd.h>

namespace weir::cli {
namespace {

constexpr std::uint16_t usual_port = 8080, usual_kafka_port = 9092, usual_postgres_port = 5432;
constexpr std::int64_t tick_ms = 100;
constexpr std::int64_t retry_ms = 200;
constexpr std::int64_t next_node_after_ms = 5'000;  // of silence: a node may be suspended instead of killed
constexpr std::int64_t show_every_us = 1'000'000;
// The demo's consumer group catches up once a minute, as a batch job would.
constexpr const char* catch_up_path = "/v1/groups/billing/reset?stream=orders&to=end";
constexpr std::int64_t catch_up_every_us = 60'000'000;
// The demo begins with a past, so that views have final windows at first sight. It runs at the live rate, or charts
// would show a jump. At a high rate it is shorter, so that the demo starts quickly.
constexpr std::int64_t history_s_max = 900;
constexpr std::int64_t history_events_max = 120'000;
constexpr std::int64_t history_batch = 3'600;

// What one may ask of the shop: told to whoever started it, and kept on the server for the page.
struct Question {
    const char* name;
    const char* description;
    const char* sql;
};
constexpr std::array<Question, 6> questions{{
    {"requests_by_minute", "requests per minute, and the highest latency",
     "SELECT window_start, sum(n) AS n, max(max_ms) AS worst FROM requests_1m GROUP BY 1 ORDER BY 1 DESC LIMIT 5"},
    {"busiest_paths", "the ten most requested paths, which a view keeps current",
     "SELECT * FROM top_paths ORDER BY requests DESC"},
    {"revenue_by_country", "revenue per country",
     "SELECT country, sum(cents) / 100 AS total FROM revenue_1m GROUP BY country ORDER BY 2 DESC"},
    {"dead_letters_by_reason", "why requests became dead letters",
     "SELECT reason, count(*) FROM requests_dead_letters GROUP BY reason"},
    {"late_requests", "requests that arrived after their window was closed", "SELECT * FROM requests_1m_late LIMIT 5"},
    {"events_by_outcome", "events by outcome: stored, duplicate, dead letter or refused", "SELECT * FROM sys.counters"},
}};

Status status_of(const Client::Outcome& outcome) {
    return outcome.ok() ? Status() : Error{Errc::io, outcome.problem.detail};
}

bool port_is_free(std::uint16_t port) {
    return net::bind_port({"127.0.0.1", port}, false).has_value();
}

// Nothing but system calls between the forks and exec. The browser is nobody's child: it may live on.
void show_in_browser(const std::string& url) {
    const char* const words[] = {"xdg-open", url.c_str(), nullptr};
    const int pid = fork();
    if (pid == 0) {
        if (fork() == 0) {
            setsid();
            sigset_t none;
            sigemptyset(&none);
            sigprocmask(SIG_SETMASK, &none, nullptr);
            dup2(STDIN_FILENO, STDOUT_FILENO);
            execvp(words[0], const_cast<char* const*>(words));
        }
        _exit(0);
    }
    if (pid > 0) waitpid(pid, nullptr, 0);
}

// A temporary folder for the demo's sink, and in it the settings that name it as the connection `lake`.
class DemoLake {
  public:
    explicit DemoLake(const std::string& parent_dir) {
        std::error_code ignored;
        auto made =
            os::TempFolder::make((std::filesystem::absolute(parent_dir, ignored) / "").parent_path(), "demo-lake");
        if (!made) return;
        folder_.emplace(std::move(made).value());
        std::ofstream(settings_file()) << "[connections.lake]\nurl = " << to_text(Json("file://" + folder())) << "\n";
    }

    std::string folder() const { return folder_ ? folder_->path() : ""; }  // "": it could not be made
    std::string settings_file() const { return folder() + "/weir.toml"; }

  private:
    std::optional<os::TempFolder> folder_;
};

struct Counts {
    std::int64_t accepted = 0, duplicates = 0, rejected = 0;
};

class Demo {
  public:
    Demo(const Console& console, const DemoOptions& options, const DemoLake& lake, OwnNodes nodes)
        : console_(console),
          options_(options),
          lake_(lake),
          clock_(*console.clock),
          nodes_(std::move(nodes)),
          asked_(nodes_.size() - 1),
          client_(ServerChoice{nodes_[asked_].address(), ""}),
          traffic_(options.seed, 0) {}

    Exit run();

  private:
    Result<RowSet> ask(const std::string& statement);
    Result<Exit> prepare();
    Status show_around();
    void print_banner(const std::string& url, std::size_t leader) const;
    void turn_to(std::size_t node);
    Status look_at_nodes();
    void show_counts(bool last);
    bool stopped(std::int64_t within_ms) const { return is_stopped(options_.stop_fd, within_ms); }
    // Sends until it is stored; ok also when it was told to stop.
    Status send(const std::string& stream, const std::string& body);
    Status send(const DemoLines& lines);
    Status save_questions();
    Status add_group_and_schema();
    Status save_dashboard();
    std::string first_screen(const std::string& url) const { return url + (failover_ ? "/cluster" : "/"); }
    Status send_history();
    Status send_live();

    const Console& console_;
    const DemoOptions& options_;
    const DemoLake& lake_;
    Clock& clock_;
    OwnNodes nodes_;
    std::size_t asked_;  // the node that client_ talks to
    Client client_;
    std::optional<DemoFailover> failover_;  // of a cluster, once its traffic is live
    DemoAcknowledged acknowledged_;
    DemoTraffic traffic_;
    Counts counts_;
    std::int64_t shown_us_ = 0;
};

Result<RowSet> Demo::ask(const std::string& statement) {
    const Client::Outcome outcome = client_.post("/v1/sql", "application/json", sql_request(statement, {}));
    TRY(status_of(outcome));
    return parse_sql_answer(outcome.answer.body);
}

// The directory is the demo's or empty, the streams and views are there, the traffic knows where it was.
Result<Exit> Demo::prepare() {
    const RowSet streams = TRY(ask("SELECT name FROM sys.streams"));
    for (const std::vector<Cell>& row : streams.rows) {
        const std::string& name = row.front().text;
        if (std::ranges::find(demo_streams, name) != demo_streams.end()) continue;
        console_.error(concat(options_.data_dir, " holds the stream ", printable(name),
                              ", which no demo created: the demo would mix its events with yours"),
                       "weir demo --data ./weir-demo");
        return Exit::conflict;
    }
    for (const std::string& statement : demo_statements())
        TRY(ask(statement));
    TRY(ask("DROP SINK IF EXISTS history"));  // of an earlier run, whose lake is gone
    TRY(ask("CREATE SINK history FROM orders INTO lake('orders') FORMAT ICEBERG EVERY 3s"));
    if (TRY(ask("SELECT 1 FROM countries LIMIT 1")).rows.empty()) TRY(send("countries", demo_countries()));
    counts_ = {};  // of the traffic alone
    const RowSet counters = TRY(ask("SELECT received FROM sys.counters WHERE stream = 'requests'"));
    if (!counters.rows.empty()) {
        traffic_ = DemoTraffic(options_.seed, std::strtoull(counters.rows[0][0].text.c_str(), nullptr, 10));
    }
    const RowSet stored = TRY(ask("SELECT coalesce(sum(stored), 0) FROM sys.counters"));
    if (!stored.rows.empty()) acknowledged_.stored = std::strtoll(stored.rows[0][0].text.c_str(), nullptr, 10);
    return Exit::ok;
}

void Demo::print_banner(const std::string& url, std::size_t leader) const {
    const std::string server = url == default_server ? "" : " --server " + url;
    const std::string fresh = failover_ ? "in " + options_.parent_dir : nodes_[0].folder() + "/data";
    const std::string data =
        options_.data_dir.empty() ? fresh + " (removed at the end)" : options_.data_dir + " (kept)";
    console_.say("weir " WEIR_VERSION "  demo  " + people_count(options_.events_per_s) + " events/s  seed " +
                 std::to_string(options_.seed) + "  data " + data + "\n");
    std::string brokers;
    for (std::size_t i = 0; i < nodes_.size(); ++i)
        brokers += (i == 0 ? "" : ",") + nodes_[i].kafka_address();
    console_.say("  Page       ", first_screen(url), "\n  Dashboard  ", url, "/dashboards/", demo_dashboard_name,
                 "\n  Log        ", url, "/s/app_log\n  HTTP       ", url, "/v1/streams/requests/events\n  Kafka      ",
                 brokers, "\n  PostgreSQL psql postgresql://demo@", nodes_[nodes_.size() - 1].postgres_address(),
                 "/weir", "\n  Streams    requests, orders, app_log, otel_traces, otel_logs\n",
                 "  Table      countries\n"
                 "  Views      requests_1m, paths_10m, revenue_1m, regions_1m (joins countries), visits (sessions),\n"
                 "             top_paths (the top ten of paths_10m)\n"
                 "  Alert      checkout_fails\n"
                 "  Group      billing, which catches up with orders once a minute\n"
                 "  Sink       history: orders as an Iceberg table in ",
                 lake_.folder(), "/orders\n\n  Try, in another terminal:");
    for (const Question& question : questions)
        console_.say("    weir sql", server, " \"", question.sql, "\"");
    console_.say("    weir tail requests -f", server, " --where 'status >= 500'\n    weir status", server);
    if (failover_) {
        console_.say("\n  Nodes (each accepts any request):");
        for (std::size_t i = 0; i < nodes_.size(); ++i) {
            console_.say("    ", OwnNodes::name_of(i), "  ", nodes_[i].address().text(), "  pid ", nodes_[i].pid(),
                         i == leader ? "  leader" : "  follower");
        }
        console_.say("\n  Now kill the leader, ", OwnNodes::name_of(leader), ":\n    ", failover_->kill_command(),
                     "\n  The other two elect a new leader. Writes pause for about a second, and no event is lost.\n"
                     "  After ",
                     demo_restart_after_s, " seconds the demo starts the node again, and it catches up.\n");
    }
    console_.say("  Ctrl-C to stop\n");
}

void Demo::turn_to(std::size_t node) {
    asked_ = node;
    client_ = Client({nodes_[node].address(), ""});
    client_.set_read_timeout_ms(next_node_after_ms);
}

Status Demo::look_at_nodes() {
    if (failover_) return failover_->look(acknowledged_);
    for (std::size_t i = 0; i < nodes_.size(); ++i)
        if (nodes_[i].has_ended()) return make_error(Errc::io, "the server has ended:\n", nodes_[i].log_tail());
    return {};
}

void Demo::show_counts(bool last) {
    const std::int64_t now_us = clock_.monotonic_us();
    if (!last && (!console_.err_is_terminal || now_us - shown_us_ < show_every_us)) return;
    shown_us_ = now_us;
    const std::string line =
        concat(people_count(counts_.accepted), " events, ", people_count_of(counts_.duplicates, "duplicate"), ", ",
               people_count_of(counts_.rejected, "dead letter"));
    if (console_.err_is_terminal) {
        std::fprintf(console_.err, "\r\x1b[K%s%s", line.c_str(), last ? "\n" : "");
        std::fflush(console_.err);
    } else {
        console_.say(line);
    }
}

Status Demo::send(const std::string& stream, const std::string& body) {
    if (body.empty()) return {};
    for (;;) {
        TRY(look_at_nodes());
        const Client::Outcome outcome = client_.post("/v1/streams/" + stream + "/events", "application/x-ndjson", body);
        const Json answer = parse_or_null(outcome.answer.body);
        // A batch of which every line is bad is answered 400, with counts.
        if (outcome.answered && member(answer, "accepted").is_number_integer()) {
            counts_.accepted += integer_of(member(answer, "accepted"));
            counts_.duplicates += integer_of(member(answer, "duplicates"));
            counts_.rejected += integer_of(member(answer, "rejected"));
            acknowledged_.stored += integer_of(member(answer, "accepted"));
            acknowledged_.at_us = clock_.monotonic_us();
            if (outcome.ok()) acknowledged_.index = string_of(member(answer, "applied_index"));
            return {};
        }
        // The outcome may be unknown. The streams have dedup keys, so sending it again is safe.
        const bool transient = !outcome.answered || outcome.answer.status == 503 || outcome.answer.status == 504;
        if (!transient) return Error{Errc::io, outcome.problem.detail};
        if (failover_) turn_to((asked_ + 1) % nodes_.size());
        // A living node is tried at once: the pause that the demo reports is to be the cluster's.
        const bool is_elsewhere = failover_ && !outcome.answered && !nodes_[asked_].has_ended();
        if (stopped(is_elsewhere ? 1 : retry_ms)) return {};
    }
}

Status Demo::send(const DemoLines& lines) {
    TRY(send("requests", lines.requests));
    TRY(send("app_log", lines.app_log));
    TRY(send("otel_traces", lines.spans));
    TRY(send("otel_logs", lines.logs));
    return send("orders", lines.orders);
}

Status Demo::save_questions() {
    for (const Question& question : questions) {
        const std::string body = json_object({{"sql", question.sql}, {"description", question.description}});
        TRY(status_of(client_.put(concat("/v1/queries/", question.name), "application/json", body)));
    }
    return {};
}

// What a Kafka client of the orders would have left: its offsets, and the schema that it reads.
Status Demo::add_group_and_schema() {
    Json schema = Json::object();
    schema["schemaType"] = "JSON";
    schema["schema"] = R"({"type":"object","required":["order_id","total_cents"],"properties":{)"
                       R"("order_id":{"type":"string"},"items":{"type":"integer"},"total_cents":{"type":"integer"}}})";
    TRY(status_of(client_.post("/registry/subjects/orders-value/versions", "application/json", to_text(schema))));
    return status_of(client_.post(catch_up_path, "application/json", ""));
}

// Unless it is there: a kept data directory keeps the user's changes to it.
Status Demo::save_dashboard() {
    TRY(nodes_.wait_for_leader());
    const std::string path = concat("/v1/dashboards/", demo_dashboard_name);
    return client_.get(path).ok() ? Status() : status_of(client_.put(path, "application/json", demo_dashboard));
}

Status Demo::send_history() {
    const std::int64_t history_events = std::min(options_.events_per_s * history_s_max, history_events_max);
    if (history_events == 0) return {};
    const std::int64_t history_ms = history_events * 1000 / options_.events_per_s;
    const std::int64_t begin_ms = clock_.wall_ms() - history_ms;
    for (std::int64_t sent = 0; sent < history_events && !stopped(0);) {
        DemoLines lines;
        for (const std::int64_t end = std::min(sent + history_batch, history_events); sent < end; ++sent)
            traffic_.append(begin_ms + sent * history_ms / history_events, lines);
        TRY(send(lines));
    }
    return {};
}

Status Demo::send_live() {
    const std::int64_t begin_us = clock_.monotonic_us();
    DemoPace pace(options_.events_per_s);
    std::int64_t catch_up_us = begin_us;
    while (!stopped(tick_ms)) {
        if (clock_.monotonic_us() >= catch_up_us) {
            (void)client_.post(catch_up_path, "application/json", "");  // refused while a real consumer is in the group
            catch_up_us = clock_.monotonic_us() + catch_up_every_us;
        }
        DemoLines lines;
        for (std::int64_t left = pace.due(clock_.monotonic_us() - begin_us); left > 0; --left)
            traffic_.append(clock_.wall_ms(), lines);
        TRY(send(lines));
        show_counts(false);
    }
    return {};
}

Status Demo::show_around() {
    const std::size_t leader = TRY(nodes_.wait_for_leader());
    if (nodes_.size() > 1) {
        // The page and the suggested commands must outlive the leader.
        turn_to(asked_ == leader ? 0 : asked_);
        failover_.emplace(nodes_, leader, console_);
        acknowledged_.at_us = clock_.monotonic_us();
    }
    const std::string url = nodes_[asked_].address().text();
    print_banner(url, leader);
    const bool has_screen = std::getenv("DISPLAY") != nullptr || std::getenv("WAYLAND_DISPLAY") != nullptr;
    if (options_.open && console_.err_is_terminal && has_screen) show_in_browser(first_screen(url));
    return send_live();
}

Exit Demo::run() {
    const Result<Exit> prepared = prepare();
    if (!prepared)
        return console_.fail(Exit::failed, "cannot create the demo's streams: " + printable(prepared.error().detail));
    if (prepared.value() != Exit::ok) return prepared.value();
    Status sent;
    if (traffic_.next() == 0) {
        sent = save_questions();
        if (sent) sent = send_history();
        if (sent && !stopped(0)) sent = add_group_and_schema();
        // All of it within one second: beside that peak the page's charts would show the live traffic as a flat line.
        if (sent && !stopped(0)) sent = nodes_.restart();
    }
    if (sent && !stopped(0)) sent = save_dashboard();
    if (sent && !stopped(0)) sent = show_around();
    show_counts(true);
    if (!sent) return console_.fail(Exit::failed, sent.error().detail);
    console_.say("stopping");
    return Exit::ok;
}

}  // namespace

std::int64_t DemoPace::due(std::int64_t passed_us) {
    const std::int64_t target =
        passed_us / 1'000'000 * events_per_s_ + passed_us % 1'000'000 * events_per_s_ / 1'000'000;
    const std::int64_t owed = target - told_;
    told_ = target;
    return std::min(owed, events_per_s_);
}

Exit run_demo(const Console& console, const DemoOptions& options) {
    const DemoLake lake(options.parent_dir);
    if (lake.folder().empty())
        return console.fail(Exit::failed, "cannot create a folder in " + printable(options.parent_dir),
                            "TMPDIR=/var/tmp weir demo");
    OwnServer::Options start;
    start.arguments = {"--config", lake.settings_file()};
    start.name = "demo";
    start.parent_dir = options.parent_dir;
    start.data_dir = options.data_dir;
    start.http_listen = options.http_listen;
    start.program = options.program;
    start.clock = console.clock;
    start.kafka_listen = start.postgres_listen = "127.0.0.1:0";
    if (start.http_listen.empty()) {
        start.http_listen = concat("127.0.0.1:", port_is_free(usual_port) ? usual_port : 0);
        if (port_is_free(usual_kafka_port)) start.kafka_listen = concat("127.0.0.1:", usual_kafka_port);
        if (port_is_free(usual_postgres_port)) start.postgres_listen = concat("127.0.0.1:", usual_postgres_port);
    }
    Result<OwnNodes> nodes = OwnNodes::start(start, options.nodes);
    if (!nodes) return console.fail(Exit::failed, nodes.error().detail);
    return Demo(console, options, lake, std::move(nodes).value()).run();
}

void declare_demo(Command& weir) {
    Command& demo = weir.add("demo", "run a server with generated live traffic", Effect::write);
    demo.help = {"",
                 "  weir demo\n"
                 "  weir demo --nodes 3                         a cluster: kill the leader and watch the failover\n"
                 "  weir demo --rate 5000 --seed 7\n"
                 "  weir demo --data ./weir-demo                keep the data for the next run\n",
                 "Sends the requests and orders of a web shop, including duplicates, late events and invalid events.\n"
                 "The same seed generates the same events. Ctrl-C stops the demo and its servers.\n"};
    auto& options = demo.keep<DemoOptions>();
    auto& stays_closed = demo.keep<bool>();
    demo.option("--nodes", &options.nodes, "N", "1 (default), or 3 for a cluster").check = [](const std::string& said) {
        return said == "1" || said == "3" ? std::string() : "expected 1 or 3, not \"" + said + "\"";
    };
    demo.option("--rate", &options.events_per_s, "N", "events per second; default 200").between(1, demo_rate_max);
    demo.option("--seed", &options.seed, "N", "seed for the generated events; default 42");
    demo.option("--data", &options.data_dir, "DIR",
                "keep the data in DIR and reuse it next time; default: a temporary folder");
    demo.option("--http", &options.http_listen, "HOST:PORT",
                "HTTP address; default 127.0.0.1:8080, or a free port if that is in use");
    demo.flag("--no-open", &stays_closed, "do not open the web UI in a browser");
    demo.action = [&](const Call& call) -> Result<Exit> {
        options.open = !stays_closed;
        if (const std::string folder = call.variable("TMPDIR"); !folder.empty()) options.parent_dir = folder;
        os::StopSignals stop = TRY(take_stop_signals());
        options.stop_fd = stop.fd();
        const Exit exit = run_demo(call.console, options);
        (void)TRY(unless_stopped(stop, exit));  // Ctrl-C is how a demo ends well
        return exit;
    };
}

}  // namespace weir::cli
